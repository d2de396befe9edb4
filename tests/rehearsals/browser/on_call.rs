//! On-call users who open the link of an approval request in a real browser.
//!
//! Start reading at [`Person::opens`].

use std::path::PathBuf;
use std::time::Duration;

use anyhow::ensure;

use super::web_driver::{Browser, DESKTOP, ENTER, PHONE, SPACE};

/// The wait for content that is already shown or arrives with the next response.
const NOW: Duration = Duration::from_secs(30);
/// Nexus may still have to start.
const RUN: Duration = Duration::from_secs(240);

/// Who opens the link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Person {
    /// Reads the request on a phone, without the right to approve.
    Viewer,
    /// Approves on a phone, follows the run to its end, and opens its report.
    Phone,
    /// The same on a desktop, in Chinese, with the keyboard only.
    Keyboard,
}

impl Person {
    /// Opens `link`, logs in with `token`, and acts as this user.
    ///
    /// # Errors
    /// If expected content is missing. The message has what the page shows instead.
    pub async fn opens(self, link: &str, token: &str) -> anyhow::Result<()> {
        let (screen, language, [log_in, reason, accepted, ended]) = match self {
            Person::Keyboard => (DESKTOP, "zh-CN", ["请登录后答复", "已断电", "答复已被接受", "最近一次运行"]),
            _ => (PHONE, "en-GB", ["Log in to answer", "the power is off", "Your answer was accepted", "Last run"]),
        };
        let browser = &Browser::open(screen, language).await?;
        browser.go(link).await?;
        browser.reads(log_in, NOW).await?;
        self.types(browser, "[name=token]", &format!("{token}{ENTER}")).await?;
        if self == Person::Viewer {
            browser.reads("You may read, but not answer.", NOW).await?;
            ensure!(browser.run(&has("[value=approve]")).await? == false, "a viewer is offered a button");
            return self.check_screen(browser, "question").await;
        }
        browser.until(&has("[value=approve]"), NOW).await?;
        if browser.run(&has("[name=unfenced]")).await? == true {
            self.presses(browser, "[name=unfenced]", SPACE).await?;
        }
        self.types(browser, "[name=reason]", reason).await?;
        self.check_screen(browser, "question").await?;
        self.presses(browser, "[value=approve]", ENTER).await?;
        browser.reads(accepted, NOW).await?;
        self.presses(browser, "main a", ENTER).await?;
        browser.reads(ended, RUN).await?;
        self.check_screen(browser, "run").await?;
        self.presses(browser, "#run a", ENTER).await?;
        browser.until(&has("#timeline"), NOW).await?;
        browser.reads(reason, NOW).await?;
        self.check_screen(browser, "report").await
    }

    async fn presses(self, browser: &Browser, css: &str, key: &str) -> anyhow::Result<()> {
        if self == Person::Keyboard { self.types(browser, css, key).await } else { browser.click(css).await }
    }

    async fn types(self, browser: &Browser, css: &str, text: &str) -> anyhow::Result<()> {
        if self != Person::Keyboard {
            return browser.fill(css, text).await;
        }
        browser.tab_to(css).await?;
        browser.press(text).await
    }

    async fn check_screen(self, browser: &Browser, screen: &str) -> anyhow::Result<()> {
        let fits = "return document.documentElement.scrollWidth <= document.documentElement.clientWidth";
        ensure!(browser.run(fits).await? == true, "the {screen} is wider than the screen");
        let Some(place) = pictures() else { return Ok(()) };
        let name = format!("link-{self:?}-{screen}.png").to_lowercase();
        Ok(std::fs::write(place.join(name), browser.picture(true).await?)?)
    }
}

fn has(css: &str) -> String {
    format!("return document.querySelector('{css}') !== null")
}

/// The directory for screenshots, if they are wanted.
#[must_use]
pub fn pictures() -> Option<PathBuf> {
    std::env::var_os("UNDERSTUDY_PICTURES").map(PathBuf::from)
}
