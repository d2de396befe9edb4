//! What holds for every screen: it is as wide as the device, each text stands out from what is behind it, and on the Chinese page
//! nothing is English but what is marked as such.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::on_call::pictures;
use super::web_driver::{Browser, DESKTOP, PHONE, Screen};

const CHECKS: &str = include_str!("checks.js");

/// What is wrong with the page at `address`, on each device, light and dark, in each language. Leaves the browser there in English.
pub async fn check(browser: &Browser, name: &str, address: &str) -> BTreeSet<String> {
    let mut faults = BTreeSet::new();
    for language in ["zh", "en"] {
        browser.go(&format!("{address}?lang={language}")).await.expect("the page opens");
        for screen in [DESKTOP, PHONE] {
            browser.show_on(screen).await.expect("it has a size");
            for scheme in ["dark", "light"] {
                browser.prefer(scheme).await.expect("it has colours");
                let shown = format!("{name}-{}-{scheme}-{language}", screen.name);
                let found = browser.run(CHECKS).await.expect("it can be checked");
                let found = found.as_array().into_iter().flatten().filter_map(|fault| fault.as_str());
                faults.extend(found.map(|fault| format!("{shown}: {fault}")));
                if let Some(place) = pictures() {
                    let picture = browser.picture(true).await.expect("it can be taken");
                    std::fs::write(place.join(format!("{shown}.png")), picture).expect("it can be written");
                }
            }
        }
    }
    faults
}

/// Puts an approval request on a phone beside a protected pair on a desktop, for the front page of the manual, if pictures are wanted.
pub async fn show_both(browser: &Browser) {
    /// Of both, with room around them.
    const TABLE: Screen = Screen { name: "both", width: 1400, height: 900, is_phone: false };
    let Some(place) = pictures() else { return };
    browser.show_on(TABLE).await.expect("it has a size");
    for (language, name) in [("en", "page.png"), ("zh", "page.zh-CN.png")] {
        let shown = [("question-phone", 360), ("protected-desktop", 1000)].map(|(screen, width)| {
            let picture = std::fs::read(place.join(format!("{screen}-light-{language}.png"))).expect("it was taken");
            format!("['data:image/png;base64,{}', {width}]", STANDARD.encode(picture))
        });
        let script = SIDE_BY_SIDE.replace("SHOWN", &shown.join(","));
        browser.run(&script).await.expect("they are shown");
        browser.until("return [...document.images].every(i => i.complete)", super::NOW).await.expect("they are there");
        std::fs::write(place.join(name), browser.picture(false).await.expect("it can be taken"))
            .expect("it can be written");
    }
}

/// The page's own rules allow pictures that are part of it.
const SIDE_BY_SIDE: &str = "
    Object.assign(document.body.style, { display: 'flex', gap: '16px', padding: '12px', background: '#c9ced8' });
    document.body.replaceChildren(...[SHOWN].map(([src, width]) => {
        const picture = Object.assign(new Image(), { src });
        Object.assign(picture.style, { width: width + 'px', height: '876px', objectFit: 'cover', objectPosition: 'top',
            objectViewBox: width > 400 ? 'inset(0 9.5%)' : 'none', borderRadius: '12px' });
        return picture;
    }))";
