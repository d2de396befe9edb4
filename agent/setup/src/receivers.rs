//! Turns the URL of a receiver into its entry in the settings.
//!
//! Anyone who knows the URL of a chat room can post there, so the URL goes into a secret file. Start reading at
//! [`written`].

use understudy_config::ChatService;
use url::Url;

/// The entry in `notify` for the `n`th receiver. An Alertmanager is recognized by its port or host name; an unknown
/// service is a webhook.
pub fn written(n: usize, url: &Url) -> String {
    if let Some(chat) = ChatService::at(url).map(ChatService::key) {
        return format!("{{ {chat}: 'file:{}' }}", file(n));
    }
    let is_alertmanager = url.port() == Some(9093) || url.host_str().is_some_and(|host| host.contains("alertmanager"));
    let address = url.as_str().replace('\'', "%27");
    match is_alertmanager {
        true => format!("{{ alertmanager: '{}' }}", address.trim_end_matches('/')),
        false => format!("{{ webhook: {{ url: '{address}' }} }}"),
    }
}

/// The files with the addresses of chat rooms.
pub fn secrets(receivers: &[Url]) -> impl Iterator<Item = (String, &str)> {
    let rooms = receivers.iter().enumerate().filter(|(_, url)| ChatService::at(url).is_some());
    rooms.map(|(n, url)| (file(n), url.as_str()))
}

fn file(n: usize) -> String {
    format!("secrets/notify-{}", n + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_of_a_chat_room_is_a_secret_and_that_of_a_server_is_none() {
        let urls = [
            "http://pager.example.org:9093",
            "https://hooks.slack.com/services/T0/B0/k3y",
            "https://prod-7.westeurope.logic.azure.com/workflows/k3y",
            "https://nothooks.slack.com.example.org/x",
        ]
        .map(|url| url.parse::<Url>().unwrap());

        let all: Vec<String> = urls.iter().enumerate().map(|(n, url)| written(n, url)).collect();

        assert_eq!(
            all,
            [
                "{ alertmanager: 'http://pager.example.org:9093' }",
                "{ slack: 'file:secrets/notify-2' }",
                "{ teams: 'file:secrets/notify-3' }",
                "{ webhook: { url: 'https://nothooks.slack.com.example.org/x' } }",
            ]
        );
        let files: Vec<(String, &str)> = secrets(&urls).collect();
        assert_eq!(files[0], ("secrets/notify-2".into(), "https://hooks.slack.com/services/T0/B0/k3y"));
        assert_eq!(files.len(), 2);
    }
}
