//! Takes the user's name from the headers of a trusted reverse proxy.
//!
//! Only the web UI accepts it. The proxy adds the name to every request of a browser, and only forms are protected against cross-site
//! requests. The API needs a token. Start reading at [`user`].

use axum::http::HeaderMap;
use understudy_config::{ApiRole, LoginProxy};

use super::auth::{Caller, Peer};

/// The longest e-mail address (RFC 5321).
const MAX_NAME: usize = 254;

/// The user that the request names, if it comes from the proxy.
pub fn user(proxy: Option<&LoginProxy>, peer: Peer, headers: &HeaderMap) -> Option<Caller> {
    let Peer::Remote { address } = peer else { return None };
    let proxy = proxy.filter(|proxy| proxy.from.iter().any(|network| network.contains(address.ip())))?;
    let name = only(headers, &proxy.user_header).filter(|name| (1..=MAX_NAME).contains(&name.len()))?;
    let groups = proxy.groups_header.as_ref().and_then(|header| only(headers, header));
    let groups: Vec<&str> = groups.into_iter().flat_map(|groups| groups.split(',')).map(str::trim).collect();
    let is_in = |users: &[String], of: &[String]| {
        users.iter().any(|user| user == name) || of.iter().any(|group| groups.contains(&group.as_str()))
    };
    let role = if is_in(&proxy.operators, &proxy.operator_groups) {
        ApiRole::Operator
    } else if is_in(&proxy.approvers, &proxy.approver_groups) {
        ApiRole::Approver
    } else {
        ApiRole::Viewer
    };
    Some(Caller { name: format!("user {name}"), role })
}

/// Of two headers with one name the browser may have sent one.
fn only<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    let mut values = headers.get_all(name).iter();
    let (Some(value), None) = (values.next(), values.next()) else { return None };
    std::str::from_utf8(value.as_bytes()).ok().map(str::trim)
}
