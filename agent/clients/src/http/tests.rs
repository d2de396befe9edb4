use std::time::Duration;

use axum::Router;
use axum::routing::get;
use http::Method;

use super::*;
use crate::servers::{nobody, scripted, serve, silent};
use crate::text::chain;

const SOON: Duration = Duration::from_millis(300);

#[tokio::test]
async fn a_refused_connection_is_known_not_to_have_been_sent() {
    let url = url(&format!("http://{}/", nobody().await));

    let error = get_from(&url, None).await.unwrap_err();

    assert!(matches!(error, HttpError::NotSent { .. }), "{error:?}");
}

#[tokio::test]
async fn a_name_that_does_not_resolve_is_known_not_to_have_been_sent() {
    let error = get_from(&url("http://no-such-host.invalid/"), None).await.unwrap_err();

    assert!(matches!(error, HttpError::NotSent { .. }), "{error:?}");
}

#[tokio::test]
async fn a_tls_handshake_that_hangs_is_known_not_to_have_been_sent() {
    let url = url(&format!("https://{}/", silent().await));
    let endpoint = Endpoint::open(Reach { url: &url, connect_to: None, ca: None, proxy: None }, SOON).unwrap();

    let error = endpoint.call(endpoint.request(Method::GET), 100).await.unwrap_err();

    assert!(matches!(error, HttpError::NotSent { .. }), "{error:?}");
}

#[tokio::test]
async fn silence_after_the_request_is_a_lost_answer() {
    let url = url(&format!("http://{}/", silent().await));
    let endpoint = Endpoint::open(Reach { url: &url, connect_to: None, ca: None, proxy: None }, SOON).unwrap();

    let error = endpoint.call(endpoint.request(Method::POST), 100).await.unwrap_err();

    assert!(matches!(error, HttpError::Lost { .. }), "{error:?}");
}

#[tokio::test]
async fn a_connection_that_ends_without_an_answer_is_an_unknown_outcome() {
    let url = url(&format!("http://{}/", scripted(b"").await));

    let error = get_from(&url, None).await.unwrap_err();

    assert!(matches!(error, HttpError::Lost { .. }), "{error:?}");
}

#[tokio::test]
async fn an_answer_that_is_shorter_than_its_length_is_cut() {
    let url = url(&format!("http://{}/", scripted(b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nabc").await));

    let error = get_from(&url, None).await.unwrap_err();

    assert!(matches!(error, HttpError::Cut { received: 3, .. }), "{error:?}");
}

#[tokio::test]
async fn an_endless_answer_is_cut_at_the_limit() {
    let endless = || async {
        let pieces = futures::stream::repeat_with(|| Ok::<_, std::io::Error>(bytes::Bytes::from_static(&[b'x'; 512])));
        axum::body::Body::from_stream(pieces)
    };
    let url = url(&format!("http://{}/", serve(Router::new().route("/", get(endless))).await));

    let error = get_from(&url, None).await.unwrap_err();

    assert_eq!(error.to_string(), format!("the answer of {} is longer than 1024 bytes", shown(&url)));
}

#[tokio::test]
async fn an_endless_row_of_interim_answers_ends_with_the_time_of_the_call_and_so_does_its_connection() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = url(&format!("http://{}/", listener.local_addr().unwrap()));
    let server = tokio::spawn(async move {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};
        let (mut stream, _) = listener.accept().await.unwrap();
        let _asked = stream.read(&mut [0; 1024]).await.unwrap();
        while stream.write_all(b"HTTP/1.1 103 Early Hints\r\nlink: x\r\n\r\n").await.is_ok() {}
    });
    let endpoint = Endpoint::open(Reach { url: &url, connect_to: None, ca: None, proxy: None }, SOON).unwrap();

    let error = endpoint.call(endpoint.request(Method::GET), 1024).await.unwrap_err();

    assert!(matches!(error, HttpError::Lost { .. }), "{error:?}");
    // If the caller is gone, the rest is not read.
    tokio::time::timeout(100 * SOON, server).await.expect("the connection ends").unwrap();
}

#[tokio::test]
async fn redirects_are_not_followed() {
    let away = || async { axum::response::Redirect::temporary("/elsewhere") };
    let url = url(&format!("http://{}/", serve(Router::new().route("/", get(away))).await));

    let answer = get_from(&url, None).await.unwrap();

    assert_eq!(answer.status, StatusCode::TEMPORARY_REDIRECT);
}

#[tokio::test]
async fn connect_to_changes_the_address_and_keeps_the_host_name_of_the_url() {
    let host = |headers: HeaderMap| async move { headers["host"].to_str().unwrap().to_owned() };
    let address = serve(Router::new().route("/{*path}", get(host))).await;
    let to = Some(ConnectTo { ip: address.ip(), port: Some(address.port()) });

    for (written, heard) in [
        ("http://nexus.invalid/a", "nexus.invalid"),
        ("http://nexus.invalid:8081/a", "nexus.invalid:8081"),
        ("http://192.0.2.1:8081/a", "192.0.2.1:8081"),
        ("http://[2001:db8::1]/a", "[2001:db8::1]"),
    ] {
        let answer = get_from(&url(written), to).await.unwrap();

        assert_eq!(answer.body, heard, "{written}");
    }
}

#[tokio::test]
async fn connect_to_without_a_port_keeps_that_of_the_url() {
    let address = serve(Router::new().route("/", get(|| async { "here" }))).await;
    let to = Some(ConnectTo { ip: address.ip(), port: None });

    let answer = get_from(&url(&format!("http://nexus.invalid:{}/", address.port())), to).await.unwrap();

    assert_eq!(answer.body, "here");
}

#[tokio::test]
async fn a_path_below_the_url_keeps_the_urls_own_path() {
    let echo = |uri: http::Uri| async move { uri.to_string() };
    let address = serve(Router::new().route("/{*path}", get(echo))).await;
    let url = url(&format!("http://{address}/nexus/"));
    let endpoint = Endpoint::open(Reach { url: &url, connect_to: None, ca: None, proxy: None }, SOON).unwrap();

    let request = endpoint.request_below(Method::GET, "service/rest/v1/assets", &[("repository", "a b&c")]);
    let answer = endpoint.call(request, 1024).await.unwrap();

    assert_eq!(answer.body, "/nexus/service/rest/v1/assets?repository=a+b%26c");
}

#[tokio::test]
async fn tls_is_checked_against_the_urls_host_and_the_given_roots() {
    let (address, ca) = tls_server("nexus.example.net").await;
    let to = Some(ConnectTo { ip: address.ip(), port: Some(address.port()) });
    let ask = |written: &'static str, ca: Option<std::path::PathBuf>| async move {
        let url = url(written);
        let endpoint =
            Endpoint::open(Reach { url: &url, connect_to: to, ca: ca.as_deref(), proxy: None }, 5 * SOON).unwrap();
        endpoint.call(endpoint.request(Method::GET), 1024).await
    };

    let right = ask("https://nexus.example.net/", Some(ca.path().into())).await;
    let wrong_name = ask("https://other.example.net/", Some(ca.path().into())).await;
    let unknown_roots = ask("https://nexus.example.net/", None).await;

    assert_eq!(right.unwrap().body, "over tls");
    assert!(matches!(wrong_name, Err(HttpError::NotSent { .. })), "{wrong_name:?}");
    assert!(matches!(unknown_roots, Err(HttpError::NotSent { .. })), "{unknown_roots:?}");
}

#[tokio::test]
async fn what_cannot_be_called_is_said_before_anything_is_sent() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let (empty, missing) = (file.path().to_path_buf(), std::path::PathBuf::from("/no/such/ca.pem"));
    let to = Some(ConnectTo { ip: [10, 2, 0, 20].into(), port: None });
    let table = [
        ("ftp://nexus.example.net/", None, None, "its scheme is neither http nor https"),
        ("https://192.0.2.1/", to, None, "needs a host name"),
        (
            "https://nexus.example.net/",
            None,
            Some(missing.as_path()),
            "failed to prepare a call of https://nexus.example.net: TLS",
        ),
        (
            "https://nexus.example.net/",
            None,
            Some(empty.as_path()),
            "failed to prepare a call of https://nexus.example.net: TLS",
        ),
    ];
    for (written, connect_to, ca, expected) in table {
        let url = url(written);

        let error = Endpoint::open(Reach { url: &url, connect_to, ca, proxy: None }, SOON).unwrap_err();

        assert!(error.to_string().contains(expected), "{written}: {error}");
        assert!(matches!(error, HttpError::Unusable { .. }));
    }
}

#[tokio::test]
async fn no_message_shows_path_or_query_of_a_url() {
    let secret = url(&format!("http://{}/hook/SECRET?access_token=SECRET", nobody().await));

    let error = get_from(&secret, None).await.unwrap_err();

    let text = chain(&error);
    assert!(!text.contains("SECRET"), "{text}");
    assert!(text.contains("127.0.0.1"), "{text}");
}

fn url(text: &str) -> Url {
    text.parse().unwrap()
}

async fn get_from(url: &Url, connect_to: Option<ConnectTo>) -> Result<Answer, HttpError> {
    let endpoint = Endpoint::open(Reach { url, connect_to, ca: None, proxy: None }, 10 * SOON)?;
    endpoint.call(endpoint.request(Method::GET), 1024).await
}

#[tokio::test]
async fn a_certificate_that_is_its_own_root_is_trusted_for_its_name_alone() {
    let as_root = |params: &mut rcgen::CertificateParams| {
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    };
    let valid = tls_server_with("nexus.test", as_root).await;
    let expired = tls_server_with("nexus.test", |params| {
        as_root(params);
        params.not_after = rcgen::date_time_ymd(2020, 1, 1);
    })
    .await;
    let get = async |(address, ca): &(SocketAddr, tempfile::NamedTempFile), name: &str| {
        let url: Url = format!("https://{name}/").parse().unwrap();
        let to = ConnectTo { ip: address.ip(), port: Some(address.port()) };
        let reach = Reach { url: &url, connect_to: Some(to), ca: Some(ca.path()), proxy: None };
        let endpoint = Endpoint::open(reach, 10 * SOON).unwrap();
        endpoint.call(endpoint.request(Method::GET), 1024).await
    };

    assert_eq!(get(&valid, "nexus.test").await.unwrap().body, "over tls");
    assert!(get(&valid, "other.test").await.is_err());
    let late = get(&expired, "nexus.test").await.unwrap_err();
    assert!(format!("{late:?}").contains("Expired"), "{late:?}");
}

#[tokio::test]
async fn each_kind_of_refused_certificate_has_its_own_remedy() {
    use rcgen::{BasicConstraints, DnType, ExtendedKeyUsagePurpose, IsCa, SanType, date_time_ymd};
    type Change = fn(&mut rcgen::CertificateParams);
    let (_, other_ca) = tls_server("nexus.test").await;
    let table: [(Change, bool, &str); 8] = [
        (|it| it.subject_alt_names.clear(), true, "issue one with nexus.test in its subjectAltName"),
        (
            |it| it.subject_alt_names = vec![SanType::DnsName("lb.test".try_into().unwrap())],
            true,
            "in the URL (lb.test)",
        ),
        (|it| it.not_after = date_time_ymd(2020, 1, 1), true, "expired on 2020-01-01T00:00:00Z: renew it"),
        (|it| it.not_before = date_time_ymd(3000, 1, 1), true, "set the clocks"),
        (|it| it.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth], true, "usage serverAuth"),
        (|it| it.distinguished_name.push(DnType::CommonName, "private"), false, "set `ca` to that CA's certificate"),
        (|_| (), false, "set `ca` to the current one"),
        (|it| it.is_ca = IsCa::Ca(BasicConstraints::Unconstrained), false, "set `ca` to that very certificate"),
    ];
    for (change, is_trusted, remedy) in table {
        let (address, own_ca) = tls_server_with("nexus.test", change).await;
        let ca = Some(if is_trusted { own_ca.path() } else { other_ca.path() });
        let connect_to = Some(ConnectTo { ip: address.ip(), port: Some(address.port()) });
        let endpoint =
            Endpoint::open(Reach { url: &url("https://nexus.test/"), connect_to, ca, proxy: None }, 10 * SOON).unwrap();

        let text = chain(&endpoint.call(endpoint.request(Method::GET), 1024).await.unwrap_err());

        assert!(text.contains(remedy) && text.contains("`ca`") != is_trusted, "{remedy}: {text}");
    }
}

#[tokio::test]
async fn a_receiver_behind_a_proxy_is_called_through_it() {
    let proxy = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let at: Url = format!("http://{}", proxy.local_addr().unwrap()).parse().unwrap();
    let page = async |asked: axum::extract::Request| asked.uri().to_string();
    tokio::spawn(async move { axum::serve(proxy, axum::Router::new().fallback(page)).await });
    let url: Url = "http://pager.invalid/hook".parse().unwrap();

    let endpoint =
        Endpoint::open(Reach { url: &url, connect_to: None, ca: None, proxy: Some(&at) }, 10 * SOON).unwrap();

    let answer = endpoint.call(endpoint.request(Method::GET), 1024).await.unwrap();
    assert_eq!(answer.body, "http://pager.invalid/hook");
}

/// A server with a certificate for `name`, and the file with its root.
async fn tls_server(name: &str) -> (SocketAddr, tempfile::NamedTempFile) {
    tls_server_with(name, |_| {}).await
}

async fn tls_server_with(
    name: &str,
    change: impl FnOnce(&mut rcgen::CertificateParams),
) -> (SocketAddr, tempfile::NamedTempFile) {
    use std::sync::Arc;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    tls::install_provider();
    let signing_key = rcgen::KeyPair::generate().unwrap();
    let mut params = rcgen::CertificateParams::new([name.to_owned()]).unwrap();
    change(&mut params);
    let cert = params.self_signed(&signing_key).unwrap();
    let key = rustls::pki_types::PrivateKeyDer::Pkcs8(signing_key.serialize_der().into());
    let config = rustls::ServerConfig::builder_with_provider(tls::provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![cert.der().clone()], key)
        .unwrap();
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(mut stream) = acceptor.accept(stream).await else { continue };
            let mut request = [0; 1024];
            let _ = stream.read(&mut request).await;
            let _ = stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 8\r\n\r\nover tls").await;
            let _ = stream.shutdown().await;
        }
    });
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), cert.pem()).unwrap();
    (address, file)
}
