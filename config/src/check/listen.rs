//! Checks the global settings: names, the HTTP API, clusters and self-check limits.

use understudy_core::Mode;

use super::lint::Lint;
use crate::{Cluster, Key, Listen};

pub(super) fn check(lint: &mut Lint<'_>) {
    let config = lint.config();
    let root = Key::root();
    if config.site.trim().is_empty() {
        lint.error(&root.key("site"), "the site has no name", "write the name of the site that the daemon runs at");
    }
    check_pairs(lint);
    check_api(lint);
    for (name, cluster) in [("primary", &config.clusters.primary), ("standby", &config.clusters.standby)] {
        if let Some(Cluster::InCluster(false)) = cluster {
            let key = root.key("clusters").key(name).key("in_cluster");
            lint.error(&key, "in_cluster: false has no meaning", "write in_cluster: true, or kubeconfig: PATH");
        }
    }
    if let Some(Cluster::InCluster(true)) = config.clusters.primary {
        let key = root.key("clusters").key("primary");
        lint.error(
            &key,
            format!("in_cluster means the cluster that the daemon runs in, which is not that of {}", lint.active()),
            "write kubeconfig: PATH",
        );
    }
    let doubt = root.key("doubt");
    if config.doubt.stall.0.is_zero() {
        lint.error(&doubt.key("stall"), "every moment would count as a stall", "write 2s, or at least a few ticks");
    }
    if config.doubt.clock_jump.0.is_zero() {
        lint.error(&doubt.key("clock_jump"), "every moment would count as a jump", "write 2s, or at least a few ticks");
    }
    lint.more_than_zero(&doubt.key("automatic_window"), config.doubt.automatic_window);
    if config.mode == Mode::Auto && config.doubt.automatic_max == 0 {
        lint.warn(&doubt.key("automatic_max"), "0 allows no automatic failover", "write 1, or mode: confirm");
    }
    if config.state.segment_bytes < SMALLEST_SEGMENT_BYTES {
        let message = format!("{} bytes hold only a few records", config.state.segment_bytes);
        let remedy = format!("write at least {SMALLEST_SEGMENT_BYTES}");
        lint.error(&root.key("state").key("segment_bytes"), message, remedy);
    }
    match &config.heartbeat {
        Some(heartbeat) if heartbeat.every.0.is_zero() => {
            let key = root.key("heartbeat").key("every");
            lint.error(
                &key,
                "there is no time between two heartbeats",
                "write 30s, as the dead-man service expects it",
            );
        }
        Some(_) => {}
        None => {
            let message = "an outage of the daemon itself would go undetected";
            lint.warn(&root.key("heartbeat"), message, "add heartbeat: { url: … } of a dead-man service");
        }
    }
}

/// Each segment starts with a snapshot record. Smaller segments would contain little else.
const SMALLEST_SEGMENT_BYTES: u64 = 4096;

fn check_pairs(lint: &mut Lint<'_>) {
    let list = Key::root().key("pairs");
    if lint.config().pairs.is_empty() {
        lint.error(&list, "there is no pair to protect", "add a pair; config/example.yaml shows one");
    }
    lint.unique(lint.pairs().map(|(pair, at)| (pair.name.as_str(), at.key("name"))));
    for (pair, at) in lint.pairs() {
        if !is_label(&pair.name) {
            let message = format!("{:?} cannot be part of the name of a run, a Lease or a metric", pair.name);
            lint.error(
                &at.key("name"),
                message,
                "write at most 40 of a-z, 0-9 and -, beginning and ending with a letter or digit",
            );
        }
    }
}

/// A Lease is named after the pair, so Kubernetes' naming rules apply, and the prefix must fit too.
fn is_label(name: &str) -> bool {
    let inner = name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-');
    inner && (1..=40).contains(&name.len()) && !name.starts_with('-') && !name.ends_with('-')
}

fn check_api(lint: &mut Lint<'_>) {
    let Some(listen) = &lint.config().listen else { return };
    let at = Key::root().key("listen");
    let open = !listen.address.ip().is_loopback();
    match (&listen.tls, listen.tokens.is_empty()) {
        (None, false) if open => lint.error(
            &at,
            format!("tokens would cross the network in clear text, since {} is not a loopback address", listen.address),
            "add tls, or listen on 127.0.0.1",
        ),
        (None, false) => lint.error(
            &at.key("tokens"),
            "tokens are of no use without tls",
            "add tls, or remove them and use the socket in the state directory",
        ),
        (Some(_), true) if listen.login_proxy.is_none() => {
            lint.warn(&at.key("tls"), "without tokens only health and metrics are served", "add tokens, or remove tls");
        }
        (None, true) | (Some(_), _) => {}
    }
    check_links(lint, listen, &at);
    check_login_proxy(lint, listen, &at.key("login_proxy"));
    lint.unique(at.key("tokens").each(&listen.tokens).map(|(token, at)| (token.subject.as_str(), at.key("subject"))));
}

fn check_login_proxy(lint: &mut Lint<'_>, listen: &Listen, at: &Key) {
    let Some(proxy) = &listen.login_proxy else { return };
    if listen.tls.is_none() {
        lint.error(at, "the web UI is only served over TLS", "add listen.tls, and let the proxy forward over https");
    }
    if proxy.from.is_empty() {
        lint.error(&at.key("from"), "no proxy is named", "write the address that it connects from");
    }
    let is_name =
        |name: &String| !name.is_empty() && name.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_".contains(&b));
    for (key, header) in [("user_header", Some(&proxy.user_header)), ("groups_header", proxy.groups_header.as_ref())] {
        if !header.is_none_or(is_name) {
            lint.error(&at.key(key), "this is not a valid header name", "write the name alone, like X-Forwarded-User");
        }
    }
    for (key, groups) in [("approver_groups", &proxy.approver_groups), ("operator_groups", &proxy.operator_groups)] {
        if !groups.is_empty() && proxy.groups_header.is_none() {
            lint.error(&at.key(key), "nothing names the groups of a user", "add groups_header");
        }
    }
}

/// The URL in links must reach the web UI, which is only served over TLS, even to a proxy.
fn check_links(lint: &mut Lint<'_>, listen: &Listen, at: &Key) {
    let key = at.key("public_url");
    let Some(url) = &listen.public_url else {
        if listen.answer_by_link {
            let remedy = "add public_url, the address at which users reach the web UI";
            lint.error(&at.key("answer_by_link"), "no notice carries a link", remedy);
        }
        return;
    };
    if url.scheme() != "https" {
        lint.error(&key, "the web UI is only served over TLS", "write https://HOST");
    }
    if !url.username().is_empty() || url.password().is_some() {
        lint.error(&key, "every notice would carry this login", "write https://HOST");
    }
    if url.path() != "/" || url.query().is_some() || url.fragment().is_some() {
        let remedy = "write https://HOST, and let a proxy forward the whole host";
        lint.error(&key, "the web UI cannot be served below a path", remedy);
    }
    if listen.tls.is_none() {
        let remedy = "add tls and tokens; a proxy in front of the web UI must forward over https, too";
        lint.error(&key, "links would not work: the web UI is only served with listen.tls", remedy);
    }
}

#[cfg(test)]
mod tests {
    use crate::check_settings;
    use crate::samples::{changed, load};

    /// What is wrong with the links of a `listen` with these keys.
    fn wrong(keys: &str) -> Vec<String> {
        let text = changed("mode: confirm", &format!("mode: confirm\nlisten: {{ address: '127.0.0.1:7070', {keys} }}"));
        let found = check_settings(&load(&text).unwrap()).into_iter().filter(|f| f.key.starts_with("listen."));
        found
            .filter(|finding| finding.key.ends_with("url") || finding.key.ends_with("link"))
            .map(|f| f.message)
            .collect()
    }

    #[test]
    fn a_login_proxy_is_named_by_its_address_and_each_of_its_mistakes_by_its_key() {
        let with = |keys: &str| {
            load(&changed(
                "mode: confirm",
                &format!("mode: confirm\nlisten: {{ address: '127.0.0.1:7070', login_proxy: {{ {keys} }} }}"),
            ))
        };

        for (from, reported) in
            [("0.0.0.0/0", "anybody could claim any name"), ("proxy.example.net", "is not an address")]
        {
            let error = with(&format!("from: ['{from}'], user_header: X-User")).unwrap_err().to_string();
            assert!(error.contains(reported), "{error}");
        }
        let found = check_settings(&with("from: [], user_header: 'X-User:', approver_groups: [sre]").unwrap());
        let mut keys: Vec<_> =
            found.iter().filter_map(|finding| finding.key.strip_prefix("listen.login_proxy")).collect();
        keys.sort_unstable();
        assert_eq!(keys, ["", ".approver_groups", ".from", ".user_header"]);
    }

    #[test]
    fn links_point_to_the_root_of_a_web_ui_that_is_served() {
        let with_tls =
            |url: &str| wrong(&format!("tls: {{ certificate: c, key: k }}, public_url: '{url}', answer_by_link: true"));

        assert_eq!(with_tls("https://dr.example.net"), Vec::<String>::new());
        assert_eq!(with_tls("https://dr.example.net:8443/"), Vec::<String>::new());
        assert_eq!(with_tls("http://dr.example.net"), ["the web UI is only served over TLS"]);
        assert_eq!(with_tls("https://me:secret@dr.example.net"), ["every notice would carry this login"]);
        for path in ["dr", "?a=b", "#top"] {
            assert_eq!(
                with_tls(&format!("https://dr.example.net/{path}")),
                ["the web UI cannot be served below a path"],
                "{path}"
            );
        }
        assert_eq!(wrong("public_url: 'https://dr.example.net'").len(), 1, "there is no tls");
        assert_eq!(wrong("answer_by_link: true"), ["no notice carries a link"]);
    }
}
