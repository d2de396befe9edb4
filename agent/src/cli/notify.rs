//! `notify test`: a test message to every receiver.

use futures::future::join_all;
use serde_json::json;
use understudy_actions::{Words, notify};
use understudy_config::{Loaded, Notify};
use understudy_words::text::{Page, say};

use super::outcome::{Exit, Failure, Outcome};
use super::preflight::chosen;
use crate::links::page_of;
use crate::notices::words_of;

/// Sends the message to the receivers of `pair`, or of all, and prints what each answers.
pub async fn test(loaded: &Loaded, pair: Option<&str>) -> Outcome {
    let config = &loaded.config;
    let mut receivers: Vec<(&str, &Notify)> = Vec::new();
    for (_, pair) in chosen(config, pair)? {
        for notify in &pair.notify {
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
async fn tell(site: &str, pair: &str, link: String, to: &Notify) -> (Vec<String>, bool) {
    let message =
        format!("{pair}: this is a test of understudy at {site}. Nothing has happened, and nothing is to be done");
    let body = json!({ "site": site, "pair": pair, "message": message });
    let words = Words { link, ..words_of("test", pair, &body) };
    let target = notify::name(to);
    match notify::try_out(to, &words, &body).await {
        Ok(answer) => (vec!["ok".into(), target, answer], true),
        Err(error) => (vec!["FAILED".into(), target, format!("{:#}", anyhow::Error::from(error))], false),
    }
}
