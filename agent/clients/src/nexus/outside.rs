//! The servers that Nexus is configured to call. Start reading at [`NexusApi::outside_servers`].

use std::collections::BTreeSet;

use http::Method;
use serde_json::{Value, json};

use super::{MAX_ANSWER, NexusApi};
use crate::text::brief;

impl NexusApi {
    /// Each as its kind and host, such as `LDAP server ldap.example.net`. What the login may not read is left out.
    pub async fn outside_servers(&self) -> BTreeSet<String> {
        let ldap = self.list("LDAP servers", "service/rest/v1/security/ldap", &[]).await.unwrap_or_default();
        let mail = self.list("mail server", "service/rest/v1/email", &[]).await.unwrap_or_default();
        // Only the API of the web UI has the proxy in every edition. This call changes nothing.
        let read = json!({ "action": "coreui_HttpSettings", "method": "read", "data": null, "type": "rpc", "tid": 1 });
        let request = self.request(Method::POST, "service/extdirect", &[]);
        let request = request.header("content-type", "application/json").body(read.to_string());
        let answer = self.call("HTTP settings", request, MAX_ANSWER).await.ok();
        let http: Value = answer.and_then(|answer| serde_json::from_slice(&answer.body).ok()).unwrap_or_default();
        named(&ldap, &mail, &http["result"]["data"])
    }
}

fn named(ldap: &Value, mail: &Value, http: &Value) -> BTreeSet<String> {
    let switched = [
        ("mail server", &mail["enabled"], &mail["host"]),
        ("proxy", &http["httpEnabled"], &http["httpHost"]),
        ("proxy", &http["httpsEnabled"], &http["httpsHost"]),
    ];
    let enabled = switched.into_iter().filter(|(_, is_on, _)| **is_on == true).map(|(kind, _, host)| (kind, host));
    let all = ldap.as_array().into_iter().flatten().map(|server| ("LDAP server", &server["host"])).chain(enabled);
    all.filter_map(|(kind, host)| Some(format!("{kind} {}", brief(host.as_str()?)))).collect()
}

#[test]
fn only_the_hosts_of_enabled_servers_are_named() {
    let ldap = json!([{ "host": "ldap.example.net", "authPassword": "secret" }]);
    let http = json!({ "httpEnabled": true, "httpHost": "squid", "httpsEnabled": null, "httpsHost": "old" });

    let found = named(&ldap, &json!({ "enabled": false, "host": "localhost" }), &http);

    assert_eq!(Vec::from_iter(found), ["LDAP server ldap.example.net", "proxy squid"]);
}
