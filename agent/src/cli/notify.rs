//! `notify test`: a test message to every receiver, and one heartbeat.

use futures::future::join_all;
use understudy_actions::notify;
use understudy_clients::http::shown_call;
use understudy_config::{Heartbeat, Loaded, Receiver};
use understudy_words::text::Page;

use super::outcome::{Exit, Failure, Outcome, print};
use super::preflight::chosen;
use crate::notices::links::page_of;
use crate::notices::test_message;

/// Sends the message to the receivers of `pair`, or of all, and prints what each answers.
pub async fn test(loaded: &Loaded, pair: Option<&str>, json: bool) -> Outcome {
    let config = &loaded.config;
    let mut receivers: Vec<(&str, usize, Receiver)> = Vec::new();
    for (_, pair) in chosen(config, pair)? {
        for (n, notify) in Receiver::numbered(&pair.notify) {
            if receivers.iter().all(|(.., known)| *known != notify) {
                receivers.push((&pair.name, n, notify));
            }
        }
    }
    if receivers.is_empty() && config.heartbeat.is_none() {
        return Err(Failure::usage("nobody would be notified of an outage: add a receiver to `notify`"));
    }
    let public = config.listen.as_ref().and_then(|listen| listen.public_url.as_ref());
    let told = receivers.into_iter().map(|(pair, n, notify)| {
        let link = public.map(|public| page_of(public, pair)).unwrap_or_default();
        send_test(&config.site, pair, link, n, notify)
    });
    let (mut told, beat) = tokio::join!(join_all(told), join_all(config.heartbeat.iter().map(send_heartbeat)));
    told.extend(beat);
    print(json, &told, |all| {
        let row = |one: &Delivery| {
            let state = if one.delivered { "ok" } else { "FAILED" };
            vec![state.into(), one.receiver.clone(), one.setting.clone(), one.detail.clone()]
        };
        let mut page = Page::default();
        page.table("", &all.iter().map(row).collect::<Vec<_>>());
        page.into()
    })?;
    Ok(if told.iter().all(|one| one.delivered) { Exit::Done } else { Exit::NotWell })
}

/// What became of the message to one receiver.
#[derive(serde::Serialize)]
struct Delivery {
    /// Its place in the settings, which tells two rooms of one service apart.
    setting: String,
    receiver: String,
    delivered: bool,
    /// Its answer, or the error.
    detail: String,
}

async fn send_heartbeat(heartbeat: &Heartbeat) -> Delivery {
    let failure = notify::beat(heartbeat).await.err().map(|error| understudy_clients::text::chain(&error));
    Delivery {
        setting: "heartbeat".into(),
        receiver: shown_call(&heartbeat.url),
        delivered: failure.is_none(),
        detail: failure.unwrap_or_else(|| "it has taken a heartbeat".into()),
    }
}

async fn send_test(site: &str, pair: &str, link: String, n: usize, to: Receiver) -> Delivery {
    let sent = notify::send(&to.to, &test_message(&to, site, pair, link)).await;
    let delivered = sent.is_ok();
    let detail = sent.unwrap_or_else(|error| understudy_clients::text::chain(&error));
    Delivery { setting: format!("notify[{n}]"), receiver: notify::name(&to.to), delivered, detail }
}
