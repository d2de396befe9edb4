//! Who is paged and asked.

use understudy_core::{Mode, Purpose};

use super::lint::Lint;
use super::webhook;
use crate::{Key, Notify, Pair, Program, Room};

pub(super) fn check(lint: &mut Lint<'_>, pair: &Pair, at: &Key) {
    let list = at.key("notify");
    let mode = pair.effective_mode(lint.config().mode);
    if pair.notify.is_empty() && pair.purpose() == Purpose::Watch {
        lint.error(&list, "nobody would hear of an outage", "add notify: [{ alertmanager: 'http://…:9093' }]");
    } else if pair.notify.is_empty() && mode != Mode::Observe {
        lint.warn(&list, "nobody is notified or asked", "add notify: [{ webhook: { url: … } }]");
    }
    for (notify, at) in list.each(&pair.notify) {
        check_receiver(lint, notify, &at);
    }
}

fn check_receiver(lint: &mut Lint<'_>, notify: &Notify, at: &Key) {
    match notify {
        Notify::Webhook(call) => webhook::check_of_notices(lint, call, &at.key("webhook")),
        Notify::Alertmanager(url) => webhook::check_url(lint, url, &at.key("alertmanager")),
        Notify::Feishu(room) => check_room(lint, room, &at.key("feishu")),
        Notify::Dingtalk(room) => check_room(lint, room, &at.key("dingtalk")),
        Notify::Slack(room) => check_unsigned(lint, room, &at.key("slack")),
        Notify::Teams(room) => check_unsigned(lint, room, &at.key("teams")),
        Notify::Wecom(room) => check_unsigned(lint, room, &at.key("wecom")),
        Notify::Pagerduty(service) => {
            let at = at.key("pagerduty");
            webhook::check_url(lint, &service.url, &at.key("url"));
            service.proxy.iter().for_each(|proxy| webhook::check_proxy(lint, proxy, &at.key("proxy")));
        }
        Notify::Command(Program(hook)) => {
            let at = at.key("command");
            if hook.command.is_empty() {
                lint.error(&at, "there is no program to run", "write [sendmail, on-call@example.org]");
            }
            lint.more_than_zero(&at.key("timeout"), hook.timeout);
        }
    }
}

fn check_room(lint: &mut Lint<'_>, room: &Room, at: &Key) {
    room.proxy.iter().for_each(|proxy| webhook::check_proxy(lint, proxy, &at.key("proxy")));
}

/// One that would refuse no forged message, so that a signing secret is a mistake.
fn check_unsigned(lint: &mut Lint<'_>, room: &Room, at: &Key) {
    check_room(lint, room, at);
    if room.secret.is_some() {
        lint.error(&at.key("secret"), "this service knows no signing secret", "remove the key");
    }
}

#[cfg(test)]
mod tests {
    use crate::samples::{LEAST, load, refusal};
    use crate::{Config, check_settings};

    fn with(receivers: &str) -> String {
        format!("{LEAST}    notify: [{receivers}]\n")
    }

    #[test]
    fn each_receiver_needs_one_key_and_comes_back_as_it_was_written() {
        for receiver in [
            "{ slack: 'file:slack' }",
            "{ slack: { url: 'file:slack', ca: ca.crt } }",
            "{ teams: 'env:TEAMS' }",
            "{ pagerduty: 'file:pagerduty' }",
            "{ pagerduty: { key: 'file:pagerduty', url: 'https://events.eu.pagerduty.com/v2/enqueue' } }",
            "{ feishu: { url: 'file:feishu', secret: 'file:signs' } }",
            "{ dingtalk: { url: 'file:dingtalk', secret: 'file:signs' } }",
            "{ wecom: 'file:wecom' }",
            "{ command: [sendmail, on-call@example.org] }",
            "{ command: { command: [mail, on-call], timeout: 10s } }",
            "{ alertmanager: 'http://alertmanager.example.org:9093' }",
        ] {
            let loaded = load(&with(receiver)).unwrap_or_else(|error| panic!("{receiver}: {error}"));
            let found: Vec<_> = check_settings(&loaded).into_iter().filter(|f| f.key.contains("notify")).collect();
            assert!(found.is_empty(), "{receiver}: {found:?}");

            let again = Config::from_text("effective.yaml", &loaded.effective(), []).unwrap();

            assert_eq!(again.config.pairs[0].notify, loaded.config.pairs[0].notify, "{receiver}");
        }
    }

    #[test]
    fn an_address_in_clear_text_is_refused_and_not_repeated() {
        for receiver in ["{ slack: 'https://hooks.slack.com/k3y' }", "{ pagerduty: k3y }"] {
            let said = refusal(&with(receiver));

            assert!(said.lines().next().unwrap().contains("is a secret: write file:PATH"), "{said}");
        }
    }

    #[test]
    fn what_a_receiver_does_not_know_is_named() {
        let receivers = "{ slack: { url: 'file:slack', secret: 'file:signs' } }, { command: [] }";

        let found = check_settings(&load(&with(receivers)).unwrap());

        let keys: Vec<&str> =
            found.iter().map(|finding| finding.key.as_str()).filter(|k| k.contains("notify")).collect();
        assert_eq!(keys, ["pairs[0].notify[0].slack.secret", "pairs[0].notify[1].command"]);
    }
}
