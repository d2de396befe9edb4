//! Where one signal is sent, and the HTTP client that sends it.

use std::path::Path;
use std::pin::Pin;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Request, Response};
use opentelemetry_http::{HttpClient, HttpError};
use percent_encoding::percent_decode_str;
use tokio::runtime::Handle;
use url::Url;

/// The time-out of one export unless a variable sets another. What fails is lost, and nothing else waits for it.
const TIMEOUT: Duration = Duration::from_secs(5);
/// A collector answers with a few bytes.
const MAX_ANSWER_BYTES: usize = 64 * 1024;

/// The collector of one signal. Its address and headers may hold secrets.
#[derive(Clone)]
pub struct Collector {
    pub url: Url,
    pub timeout: Duration,
    /// The SDK reads the same variables for the signals that it exports.
    pub headers: HeaderMap,
    client: reqwest::Client,
    /// The SDK's own threads have no runtime, and an async client panics there.
    runtime: Handle,
}

/// A variable of the environment. An empty one counts as not set.
pub fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.trim().is_empty())
}

impl Collector {
    /// None if `signal` is not exported.
    ///
    /// - `configured`: the collector that the settings name. It goes before the variables.
    pub fn of(
        signal: &str,
        configured: Option<&Url>,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> anyhow::Result<Option<Self>> {
        let name = signal.to_uppercase();
        let own = |what| variable(&format!("OTEL_EXPORTER_OTLP_{name}_{what}"));
        let common = |what| variable(&format!("OTEL_EXPORTER_OTLP_{what}"));
        let either = |what| own(what).or_else(|| common(what));
        let is_off = variable("OTEL_SDK_DISABLED").is_some_and(|value| value.eq_ignore_ascii_case("true"))
            || variable(&format!("OTEL_{name}_EXPORTER"))
                .is_some_and(|all| !all.split(',').any(|one| one.trim() == "otlp"));
        let url = match (configured, own("ENDPOINT"), common("ENDPOINT")) {
            _ if is_off => return Ok(None),
            (Some(url), ..) => traces_url(url),
            (None, Some(url), _) => url,
            (None, None, Some(base)) => format!("{}/v1/{signal}", base.trim_end_matches('/')),
            (None, None, None) => return Ok(None),
        };
        let url = Url::parse(&url).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let url = url.context("the endpoint is not an http:// or https:// URL")?;
        let is_supported =
            configured.is_some() || either("PROTOCOL").is_none_or(|protocol| protocol == "http/protobuf");
        ensure!(is_supported, "only OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf is supported");
        let timeout = either("TIMEOUT").and_then(|ms| ms.parse().ok()).map_or(TIMEOUT, Duration::from_millis);
        let mut client = reqwest::Client::builder().timeout(timeout);
        if let Some(ca) = either("CERTIFICATE") {
            client = client.tls_backend_preconfigured(understudy_clients::tls::trust(Some(Path::new(&ca)))?);
        }
        let headers = headers(&either("HEADERS").unwrap_or_default()).context("its headers are not NAME=VALUE,…")?;
        Ok(Some(Self { url, timeout, headers, client: client.build()?, runtime: Handle::current() }))
    }

    pub async fn send(self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let mut answer = self.client.execute(request.try_into()?).await.map_err(reqwest::Error::without_url)?;
        let mut body = Vec::new();
        while let Some(chunk) = answer.chunk().await? {
            if body.len() + chunk.len() > MAX_ANSWER_BYTES {
                return Err("the collector's answer is too large".into());
            }
            body.extend_from_slice(&chunk);
        }
        Ok(Response::builder().status(answer.status()).body(Bytes::from(body))?)
    }
}

impl std::fmt::Debug for Collector {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Collector").field("host", &self.url.host_str()).finish_non_exhaustive()
    }
}

impl HttpClient for Collector {
    fn send_bytes<'a, 'f>(
        &'a self,
        request: Request<Bytes>,
    ) -> Pin<Box<dyn Future<Output = Result<Response<Bytes>, HttpError>> + Send + 'f>>
    where
        'a: 'f,
        Self: 'f,
    {
        let sending = self.runtime.spawn(self.clone().send(request));
        Box::pin(async move { sending.await? })
    }
}

fn headers(list: &str) -> Option<HeaderMap> {
    let header = |pair: &str| {
        let (name, value) = pair.split_once('=')?;
        let mut value = HeaderValue::from_bytes(&percent_decode_str(value.trim()).collect::<Vec<u8>>()).ok()?;
        value.set_sensitive(true);
        Some((HeaderName::try_from(name.trim()).ok()?, value))
    };
    list.split_terminator(',').map(header).collect()
}

/// Adds the path to a collector's base address, which has no path or, at some providers, one that ends with `otlp`. Any other path is
/// complete, also that of Splunk, `/v2/trace/otlp`.
fn traces_url(endpoint: &Url) -> String {
    let mut url = endpoint.clone();
    let base = url.path().trim_end_matches('/').to_owned();
    if base.is_empty() || base.ends_with("/otlp") && !base.contains("/trace") {
        url.set_path(&format!("{base}/v1/traces"));
    }
    url.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_collector_is_named_by_its_base_or_by_its_whole_path() {
        let url = |url: &str| traces_url(&url.parse().unwrap());

        assert_eq!(["http://c:4318", "http://c:4318/"].map(url), ["http://c:4318/v1/traces"; 2]);
        assert_eq!(["http://c/otlp/", "http://c/otlp/v1/traces"].map(url), ["http://c/otlp/v1/traces"; 2]);
        for whole in ["http://c/v2/trace/otlp", "http://c/behind/a/proxy"] {
            assert_eq!(url(whole), whole);
        }
    }

    #[tokio::test]
    async fn the_variables_of_a_signal_go_before_the_common_ones() {
        understudy_clients::tls::install_provider();
        let logs_go_to = |set: &[(&str, &str)]| {
            let all = [set, &[("OTEL_EXPORTER_OTLP_ENDPOINT", "http://c/base/")]].concat();
            let variable = |name: &str| all.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).to_owned());
            let collector = Collector::of("logs", None, &variable).map_err(|error| error.to_string())?;
            Ok::<_, String>(collector.map(|collector| collector.url.to_string()).unwrap_or_default())
        };

        assert_eq!(logs_go_to(&[]).unwrap(), "http://c/base/v1/logs");
        assert_eq!(logs_go_to(&[("OTEL_EXPORTER_OTLP_LOGS_ENDPOINT", "http://d/own")]).unwrap(), "http://d/own");
        assert_eq!(logs_go_to(&[("OTEL_LOGS_EXPORTER", "none")]).unwrap(), "");
        assert_eq!(logs_go_to(&[("OTEL_SDK_DISABLED", "TRUE")]).unwrap(), "");
        assert!(logs_go_to(&[("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc")]).unwrap_err().contains("http/protobuf"));
        assert!(!logs_go_to(&[("OTEL_EXPORTER_OTLP_HEADERS", "s3cret")]).unwrap_err().contains("s3cret"));
    }
}
