//! Checks the receivers of alerts and approval requests.

use understudy_core::{Mode, Purpose};

use super::lint::Lint;
use super::{url, webhook};
use crate::{Alertmanager, ChatRoom, ChatService, EventName, Key, Notify, Pair, Program, Receiver, Span};

/// An alert that is not repeated ends after 15 minutes: two repetitions in a row may fail.
const MAX_REPEAT: Span = Span::secs(300);

pub(super) fn check(lint: &mut Lint<'_>, pair: &Pair, at: &Key) {
    let list = at.key("notify");
    let mode = pair.effective_mode(lint.config().mode);
    if pair.notify.is_empty() && pair.purpose() == Purpose::Watch {
        lint.error(&list, "an outage would not be reported", "add notify: [{ alertmanager: 'http://…:9093' }]");
    } else if pair.notify.is_empty() && mode != Mode::Observe {
        lint.warn(&list, "no receiver gets alerts or approval requests", "add notify: [{ webhook: { url: … } }]");
    }
    let pages = |receiver: &Receiver| receiver.options.events.as_ref().is_none_or(|all| all.contains(&EventName::Page));
    if !pair.notify.is_empty() && !pair.notify.iter().any(pages) {
        lint.warn(&list, "no receiver would get outage alerts", "add page to the events of one");
    }
    for (receiver, at) in list.each(&pair.notify) {
        check_receiver(lint, &receiver.to, &at);
        check_filter(lint, receiver, &at);
    }
}

fn check_filter(lint: &mut Lint<'_>, Receiver { to, options }: &Receiver, at: &Key) {
    if options.zone().is_none() {
        let remedy =
            "write a name such as Asia/Shanghai, which needs the package tzdata, or an offset such as '+08:00'";
        lint.error(&at.key("time_zone"), "this machine does not know that time zone", remedy);
    }
    if matches!(to, Notify::Webhook(_) | Notify::Alertmanager(_) | Notify::Pager(..)) {
        for (key, _) in [("language", options.language.is_some()), ("time_zone", options.time_zone.is_some())]
            .into_iter()
            .filter(|(_, is_set)| *is_set)
        {
            lint.warn(&at.key(key), "only chat rooms and programs have this setting", "remove the key");
        }
    }
}

fn check_alertmanager(lint: &mut Lint<'_>, alertmanager: &Alertmanager, at: &Key) {
    let keys = &alertmanager.0;
    let of_url = if alertmanager.is_plain() { at.clone() } else { at.key("url") };
    for address in &keys.url.0 {
        let remedy = "write alertmanager: { url: 'https://…', user: NAME, password: 'file:PATH' }";
        url::check_with_login(lint, address, &of_url, remedy);
    }
    url::check_login(lint, keys.user.as_ref(), keys.password.as_ref(), at);
    keys.proxy.iter().for_each(|proxy| webhook::check_proxy(lint, proxy, &at.key("proxy")));
    for name in keys.headers.keys().filter(|name| webhook::is_secret_header(name)) {
        let remedy = "write it below secret_headers, as file:PATH or env:NAME";
        lint.error(&at.key("headers").key(name), "a secret is written in clear text", remedy);
    }
    for (name, _) in keys.headers.iter().filter(|(_, value)| value.contains("{{secret:")) {
        lint.error(&at.key("headers").key(name), "an Alertmanager has no variables", "write it below secret_headers");
    }
    for name in keys.labels.keys() {
        let (at, fits) = (at.key("labels").key(name), |c: char| c.is_ascii_alphanumeric() || c == '_');
        if Alertmanager::OWN_LABELS.contains(&name.as_str()) {
            lint.error(&at, format!("the daemon sets the label {name} itself"), "choose another name");
        } else if !name.chars().all(fits) || name.chars().next().is_none_or(|first| first.is_ascii_digit()) {
            lint.error(&at, format!("{name:?} cannot be the name of a label"), "write letters, digits and _");
        }
    }
    if !(Span::secs(1)..=MAX_REPEAT).contains(&alertmanager.repeat()) {
        let message = "an alert must be repeated well before it ends by itself, and not all the time";
        lint.error(&at.key("repeat"), message, format!("write between 1s and {MAX_REPEAT}"));
    }
}

fn check_receiver(lint: &mut Lint<'_>, notify: &Notify, at: &Key) {
    match notify {
        Notify::Webhook(call) => webhook::check_of_notices(lint, call, &at.key("webhook")),
        Notify::Alertmanager(alertmanager) => check_alertmanager(lint, alertmanager, &at.key("alertmanager")),
        Notify::Chat(service, room) => check_room(lint, *service, room, &at.key(service.key())),
        Notify::Pager(service, pager) => {
            let at = at.key(service.key());
            webhook::check_url(lint, &pager.url, &at.key("url"));
            pager.proxy.iter().for_each(|proxy| webhook::check_proxy(lint, proxy, &at.key("proxy")));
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

fn check_room(lint: &mut Lint<'_>, service: ChatService, room: &ChatRoom, at: &Key) {
    room.proxy.iter().for_each(|proxy| webhook::check_proxy(lint, proxy, &at.key("proxy")));
    if room.secret.is_some() && !service.is_signed() {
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
            "{ alertmanager: ['http://one.example.org:9093', 'http://two.example.org:9093'], severity: critical }",
            "{ alertmanager: { url: 'https://am.example.org', user: sender, password: 'file:am', ca: ca.crt } }",
            "{ alertmanager: { url: ['https://am.example.org'], labels: { team: ci }, runbook_url: 'https://wiki/{kind}' } }",
            "{ wecom: 'file:wecom', language: zh, time_zone: '+08:00', events: [page, recovered, run-ended] }",
        ] {
            let loaded = load(&with(receiver)).unwrap_or_else(|error| panic!("{receiver}: {error}"));
            let found: Vec<_> = check_settings(&loaded).into_iter().filter(|f| f.key.contains("notify")).collect();
            assert!(found.is_empty(), "{receiver}: {found:?}");

            let again = Config::from_text("effective.yaml", &loaded.effective(), []).unwrap();

            assert_eq!(again.config.pairs[0].notify, loaded.config.pairs[0].notify, "{receiver}");
        }
    }

    #[test]
    fn a_mistake_in_a_receiver_is_named_by_its_key() {
        let at = |keys: &str| format!("{{ alertmanager: {{ url: 'https://am.example.org', {keys} }} }}");
        for (receiver, key) in [
            ("{ alertmanager: 'https://sender:pw@am.example.org' }".to_owned(), "alertmanager"),
            (at("user: sender"), "alertmanager.user"),
            (at("labels: { severity: P1 }"), "alertmanager.labels.severity"),
            (at("labels: { on-call: ci }"), "alertmanager.labels.on-call"),
            (at("repeat: 1h"), "alertmanager.repeat"),
            ("{ wecom: 'file:wecom', time_zone: Peking }".to_owned(), "time_zone"),
        ] {
            let found = check_settings(&load(&with(&receiver)).unwrap());

            assert!(found.iter().any(|one| one.key == format!("pairs[0].notify[0].{key}")), "{receiver}: {found:?}");
        }
        assert!(refusal(&with(&at("lables: {}"))).contains("did you mean \"labels\""));
        assert!(refusal(&with("{ slack: 'file:a', teams: 'file:b' }")).contains("several services"));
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
