//! A watchdog exports to a collector with a private CA, and the reference library decodes what arrives.

use std::sync::Arc;
use std::time::Duration;

use http_body_util::{BodyExt as _, Empty};
use hyper::body::{Bytes, Incoming};
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::tonic::collector::metrics::v1::ExportMetricsServiceRequest;
use opentelemetry_proto::tonic::common::v1::{AnyValue, KeyValue, any_value};
use opentelemetry_proto::tonic::metrics::v1::metric::Data;
use prost::Message as _;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::sync::mpsc;

use super::daemon::Daemon;

#[tokio::test(flavor = "multi_thread")]
async fn metrics_and_logs_arrive_with_the_headers_and_the_resource_that_the_variables_name() {
    let mut daemon = Daemon::prepare(true);
    let (url, mut received) = collector(&daemon).await;
    daemon.start(&[
        ("OTEL_EXPORTER_OTLP_ENDPOINT", &url),
        ("OTEL_EXPORTER_OTLP_CERTIFICATE", "tls.crt"),
        ("OTEL_EXPORTER_OTLP_HEADERS", "authorization=Bearer%20secret"),
        ("OTEL_SERVICE_NAME", "watchdog"),
        ("OTEL_RESOURCE_ATTRIBUTES", "team=build"),
        ("OTEL_METRIC_EXPORT_INTERVAL", "500"),
    ]);
    let (mut has_metrics, mut has_logs) = (false, false);

    while !(has_metrics && has_logs) {
        let request = tokio::time::timeout(Duration::from_secs(30), received.recv()).await.unwrap().unwrap();
        assert_eq!(request.headers()["authorization"], "Bearer secret");
        let resource = match request.uri().path() {
            "/v1/metrics" => {
                let mut all =
                    ExportMetricsServiceRequest::decode(request.into_body()).unwrap().resource_metrics.remove(0);
                let protection =
                    all.scope_metrics.remove(0).metrics.into_iter().find(|one| one.name == "understudy_protection");
                let Some(Data::Gauge(states)) = protection.and_then(|metric| metric.data) else {
                    panic!("no protection")
                };
                has_metrics =
                    states.data_points.iter().any(|point| get(&point.attributes, "pair") == Some("nexus-ddrs"));
                all.resource
            }
            "/v1/logs" => {
                let all = ExportLogsServiceRequest::decode(request.into_body()).unwrap().resource_logs.remove(0);
                has_logs |= all.scope_logs.iter().flat_map(|scope| &scope.log_records).any(|line| {
                    let is_it = text(line.body.as_ref()) == Some("the API listens");
                    is_it && line.severity_text == "INFO" && get(&line.attributes, "address").is_some()
                });
                all.resource
            }
            other => panic!("{other} was not expected"),
        };
        let attributes = resource.unwrap().attributes;
        let named = ["service.name", "team", "understudy.site"].map(|key| get(&attributes, key));
        assert_eq!(named, ["watchdog", "build", "standby-b"].map(Some));
    }
}

fn text(value: Option<&AnyValue>) -> Option<&str> {
    match value?.value.as_ref()? {
        any_value::Value::StringValue(text) => Some(text),
        _ => None,
    }
}

fn get<'a>(attributes: &'a [KeyValue], key: &str) -> Option<&'a str> {
    text(attributes.iter().find(|one| one.key == key)?.value.as_ref())
}

/// A server with the daemon's own certificate.
async fn collector(daemon: &Daemon) -> (String, mpsc::UnboundedReceiver<Request<Bytes>>) {
    understudy_clients::tls::install_provider();
    let chain = vec![CertificateDer::from_pem_file(daemon.file("tls.crt")).unwrap()];
    let key = PrivateKeyDer::from_pem_file(daemon.file("tls.key")).unwrap();
    let config = rustls::ServerConfig::builder_with_provider(understudy_clients::tls::provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(chain, key)
        .unwrap();
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://localhost:{}", listener.local_addr().unwrap().port());
    let (requests, received) = mpsc::unbounded_channel();
    let service = service_fn(move |request: Request<Incoming>| {
        let requests = requests.clone();
        async move {
            let (head, body) = request.into_parts();
            drop(requests.send(Request::from_parts(head, body.collect().await?.to_bytes())));
            Ok::<_, hyper::Error>(Response::new(Empty::<Bytes>::new()))
        }
    });
    tokio::spawn(async move {
        loop {
            let stream = acceptor.accept(listener.accept().await.unwrap().0).await.unwrap();
            tokio::spawn(
                hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), service.clone()),
            );
        }
    });
    (url, received)
}
