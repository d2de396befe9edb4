//! Selects the proxy for an API server as kubectl does: the kubeconfig's, or else the environment's.
//!
//! Start reading at [`to`].

use std::net::IpAddr;

use ipnet::IpNet;
use url::{Host, Url};

/// A proxy URL that cannot be used. The error does not repeat it, because it may contain a password.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{from} names a proxy that cannot be used{why}: write http://HOST:PORT or socks5://HOST:PORT")]
pub struct ProxyError {
    from: &'static str,
    why: &'static str,
}

/// The HTTP proxy that the environment names for `server`, if it can be used.
#[must_use]
pub fn proxy_of_environment(server: &Url) -> Option<Url> {
    let found = to(server, None, |name| std::env::var(name).ok());
    found.ok().flatten().filter(|proxy| proxy.scheme() == "http")
}

/// The proxy for `server`, if there is one.
///
/// - `own`: the `proxy-url` of its kubeconfig, to which NO_PROXY does not apply.
/// - `variable`: reads a variable of the environment.
///
/// # Errors
/// [`ProxyError`] if the proxy cannot be used. Connecting directly would ignore the configuration.
pub(crate) fn to(
    server: &Url,
    own: Option<&str>,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Option<Url>, ProxyError> {
    if let Some(own) = own.filter(|own| !own.is_empty()) {
        return usable(own, "proxy-url").map(Some);
    }
    let read = |name: &str| {
        [name.to_owned(), name.to_lowercase()].iter().filter_map(|name| variable(name)).find(|value| !value.is_empty())
    };
    let from = if server.scheme() == "https" { "HTTPS_PROXY" } else { "HTTP_PROXY" };
    match read(from) {
        Some(proxy) if !is_direct(server, &read("NO_PROXY").unwrap_or_default()) => usable(&proxy, from).map(Some),
        _ => Ok(None),
    }
}

fn usable(text: &str, from: &'static str) -> Result<Url, ProxyError> {
    let wrong = |why| ProxyError { from, why };
    let text = if text.contains("://") { text.to_owned() } else { format!("http://{text}") };
    let mut proxy: Url = text.parse().map_err(|_| wrong(""))?;
    match proxy.scheme() {
        _ if !proxy.has_host() => return Err(wrong("")),
        "http" => {}
        "socks5" if !proxy.username().is_empty() => {
            return Err(wrong(", since a password is only sent to one of HTTP"));
        }
        // Otherwise the default port of HTTP would be used.
        "socks5" => proxy.set_port(proxy.port().or(Some(1080))).map_err(|()| wrong(""))?,
        _ => return Err(wrong(", since it is of another kind")),
    }
    Ok(proxy)
}

/// Whether `server` is in NO_PROXY, or is this machine.
fn is_direct(server: &Url, excepted: &str) -> bool {
    let ip: Option<IpAddr> = match server.host() {
        Some(Host::Ipv4(ip)) => Some(ip.into()),
        Some(Host::Ipv6(ip)) => Some(ip.into()),
        Some(Host::Domain("localhost")) | None => return true,
        Some(Host::Domain(_)) => None,
    };
    let (host, port) = (server.host_str().unwrap_or_default(), server.port_or_known_default());
    let excepts = |entry: &str| {
        if let Some(ip) = ip
            && (entry.parse() == Ok(ip) || entry.parse().is_ok_and(|net: IpNet| net.contains(&ip)))
        {
            return true;
        }
        let (name, of_port) = entry.rsplit_once(':').map_or((entry, None), |(name, port)| (name, Some(port)));
        let below = |name: &str| host.strip_suffix(name).is_some_and(|before| before.ends_with('.'));
        let named = match name.trim_start_matches('*').strip_prefix('.') {
            Some(domain) => below(domain),
            None => !name.is_empty() && (host == name || ip.is_none() && below(name)),
        };
        named && of_port.is_none_or(|of| of.parse().ok() == port)
    };
    ip.is_some_and(|ip| ip.is_loopback())
        || excepted.to_lowercase().split([',', ' ']).any(|entry| entry == "*" || excepts(entry))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(server: &str, own: Option<&str>, variables: &[(&str, &str)]) -> Result<Option<String>, String> {
        let variable = |name: &str| variables.iter().find(|(n, _)| *n == name).map(|(_, value)| (*value).to_owned());
        let proxy = to(&server.parse().unwrap(), own, variable);
        proxy.map(|proxy| proxy.map(String::from)).map_err(|error| error.to_string())
    }

    #[test]
    fn the_proxy_of_the_kubeconfig_comes_before_that_of_the_environment() {
        let both = [("HTTPS_PROXY", "http://10.9.0.1:3128"), ("NO_PROXY", "*")];
        let lower = [("https_proxy", "proxy.example.net:3128")];

        assert_eq!(
            found("https://10.1.0.1:6443", Some("socks5://10.9.0.2"), &both),
            Ok(Some("socks5://10.9.0.2:1080".into()))
        );
        assert_eq!(found("https://10.1.0.1:6443", Some(""), &lower), Ok(Some("http://proxy.example.net:3128/".into())));
        assert_eq!(found("http://10.1.0.1:6443", None, &lower), Ok(None), "it is for https alone");
    }

    #[test]
    fn no_proxy_excepts_servers_as_kubectl_reads_it() {
        let direct = |server: &str, excepted: &str| {
            found(server, None, &[("HTTPS_PROXY", "http://10.9.0.1:3128"), ("NO_PROXY", excepted)]).unwrap().is_none()
        };

        for (server, excepted) in [
            ("https://10.1.0.1:6443", "localhost, 10.1.0.0/16,"),
            ("https://10.1.0.1:6443", "10.1.0.1"),
            ("https://10.1.0.1:6443", "10.1.0.1:6443"),
            ("https://[fd00::1]:6443", "fd00::/8"),
            ("https://api.gz.example.net", "Example.net"),
            ("https://api.gz.example.net", "*.example.net"),
            ("https://api.gz.example.net", "*"),
            ("https://127.0.0.1:6443", ""),
            ("https://localhost:6443", ""),
        ] {
            assert!(direct(server, excepted), "{server} {excepted:?}");
        }
        for (server, excepted) in [
            ("https://10.1.0.1:6443", ""),
            ("https://10.1.0.1:6443", "10.1.0.1:443,10.2.0.0/16,0.0.1"),
            ("https://example.net", ".example.net"),
            ("https://myexample.net", "example.net,"),
        ] {
            assert!(!direct(server, excepted), "{server} {excepted:?}");
        }
    }

    #[test]
    fn a_proxy_that_cannot_be_used_is_refused_and_its_password_is_not_repeated() {
        for (proxy, why) in [
            (
                "https://u:hunter2@10.9.0.1",
                "proxy-url names a proxy that cannot be used, since it is of another kind: write ",
            ),
            ("socks5://u:hunter2@10.9.0.1", "cannot be used, since a password is only sent to one of HTTP: write "),
            ("http://", "proxy-url names a proxy that cannot be used: write "),
        ] {
            let error = found("https://10.1.0.1:6443", Some(proxy), &[]).unwrap_err();

            assert!(error.contains(why) && !error.contains("hunter2"), "{error}");
        }
    }
}
