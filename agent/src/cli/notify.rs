//! `notify test`: a test message to every receiver.

use futures::future::join_all;
use understudy_actions::notify;
use understudy_config::{Loaded, Receiver};
use understudy_words::text::{Page, say};

use super::outcome::{Exit, Failure, Outcome};
use super::preflight::chosen;
use crate::notices::links::page_of;
use crate::notices::test_message;

/// Sends the message to the receivers of `pair`, or of all, and prints what each answers.
pub async fn test(loaded: &Loaded, pair: Option<&str>) -> Outcome {
    let config = &loaded.config;
    let mut receivers: Vec<(&str, Receiver)> = Vec::new();
    for (_, pair) in chosen(config, pair)? {
        for notify in pair.notify.iter().flat_map(Receiver::each_server) {
            if receivers.iter().all(|(_, known)| *known != notify) {
                receivers.push((&pair.name, notify));
            }
        }
    }
    if receivers.is_empty() {
        return Err(Failure::usage("nobody would be told of an outage: add a receiver to `notify`"));
    }
    let public = config.listen.as_ref().and_then(|listen| listen.public_url.as_ref());
    let told = receivers.into_iter().map(|(pair, notify)| {
        let link = public.map(|public| page_of(public, pair)).unwrap_or_default();
        tell(&config.site, pair, link, notify)
    });
    let told = join_all(told).await;
    let (rows, taken): (Vec<Vec<String>>, Vec<bool>) = told.into_iter().unzip();
    let mut page = Page::default();
    page.table("", &rows);
    say(&page);
    Ok(if taken.iter().all(|taken| *taken) { Exit::Done } else { Exit::NotWell })
}

/// A row about a receiver, and whether it took the message.
async fn tell(site: &str, pair: &str, link: String, to: Receiver) -> (Vec<String>, bool) {
    let target = notify::name(&to.to);
    match notify::send(&to.to, &test_message(&to, site, pair, link)).await {
        Ok(answer) => (vec!["ok".into(), target, answer], true),
        Err(error) => (vec!["FAILED".into(), target, format!("{:#}", anyhow::Error::from(error))], false),
    }
}
