//! Logs to standard error, and traces, metrics and logs to an OTLP collector if one is configured.
//!
//! [`start`] makes the process' one subscriber. Every metric is named in [`metrics`].

pub mod metrics;
pub mod observe;
pub mod otlp;
pub mod recent;

use std::io::IsTerminal;

use anyhow::Context as _;
use tracing::Subscriber;
use tracing_subscriber::filter::{EnvFilter, ParseError};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{Layer, Registry};
use understudy_config::{LogFormat, Telemetry};

use self::otlp::Exporters;

/// Makes the process' subscriber. Called once, inside the runtime.
///
/// # Errors
/// A filter that cannot be read. An exporter that cannot be made is only a warning: failover does not depend on it.
pub fn start(settings: &Telemetry, site: &str) -> anyhow::Result<Exporters> {
    let logs = logs(settings, std::io::stderr, std::io::stderr().is_terminal())?;
    let (exporters, warnings) = Exporters::new(settings, site);
    let subscriber = Registry::default().with(logs).with(exporters.spans()).with(exporters.logs(filter(settings)?));
    subscriber.try_init().context("failed to start logging: it is running already")?;
    warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
    Ok(exporters)
}

/// Which lines are written.
///
/// # Errors
/// If the filter cannot be read.
pub fn filter(settings: &Telemetry) -> Result<EnvFilter, ParseError> {
    EnvFilter::try_new(&settings.log_filter)
}

/// The layer that writes log lines.
fn logs<S, W>(settings: &Telemetry, writer: W, colours: bool) -> anyhow::Result<Box<dyn Layer<S> + Send + Sync>>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    W: for<'w> MakeWriter<'w> + Send + Sync + 'static,
{
    let filter = filter(settings).with_context(|| {
        format!("telemetry.log_filter: {:?} is not a valid filter: write one such as `info`", settings.log_filter)
    })?;
    let lines = tracing_subscriber::fmt::layer().with_writer(writer);
    Ok(match settings.log_format {
        LogFormat::Text => lines.with_ansi(colours).with_target(false).with_filter(filter).boxed(),
        LogFormat::Json => lines.json().flatten_event(true).with_current_span(false).with_filter(filter).boxed(),
    })
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use axum::Router;
    use axum::routing::post;
    use bytes::Bytes;
    use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
    use opentelemetry_proto::tonic::trace::v1::Span;
    use prost::Message as _;
    use tokio::sync::mpsc;
    use understudy_core::{Now, Record, RunKind};

    use super::*;
    use crate::samples::failover;
    use crate::telemetry::observe::Observer;
    use understudy_clients::tls::install_provider;

    /// The spans that a collector gets for `records`.
    async fn received_spans(records: Vec<(Now, Record)>) -> Vec<Span> {
        install_provider();
        let (bodies, mut received) = mpsc::unbounded_channel();
        let collector = collector(bodies).await;
        let settings = Telemetry { otlp_endpoint: Some(collector), ..Telemetry::default() };
        let traces = Exporters::new(&settings, "standby-b").0;
        {
            let _guard = tracing::subscriber::set_default(Registry::default().with(traces.spans()));
            let mut observer = Observer::new(Arc::default());
            records.iter().for_each(|(at, record)| observer.observe(*at, record));
        }
        traces.shutdown().await;
        let [resource] = &ExportTraceServiceRequest::decode(received.recv().await.unwrap()).unwrap().resource_spans[..]
        else {
            panic!("one daemon is one resource");
        };
        assert!(format!("{:?}", resource.resource).contains("standby-b"));
        resource.scope_spans.iter().flat_map(|scope| scope.spans.clone()).collect()
    }

    #[tokio::test]
    async fn a_run_is_exported_as_a_trace_with_the_name_of_its_kind_and_a_span_for_each_step() {
        for kind in [RunKind::Failover, RunKind::Takeover, RunKind::Drill, RunKind::Return, RunKind::Restore] {
            let mut records = failover();
            for (_, record) in &mut records {
                if let Record::RunStarted { run, .. } = record {
                    run.kind = kind;
                }
            }

            let spans = received_spans(records).await;

            let (roots, steps): (Vec<_>, Vec<_>) = spans.iter().partition(|span| span.parent_span_id.is_empty());
            assert_eq!(roots.iter().map(|root| root.name.clone()).collect::<Vec<_>>(), [kind.to_string()]);
            assert!(format!("{:?}", roots[0].attributes).contains("nexus-1"));
            assert!(steps.iter().all(|step| step.parent_span_id == roots[0].span_id));
            assert!(["recheck", "route-check"].iter().all(|name| steps.iter().any(|step| step.name == *name)));
        }
    }

    /// The collector is known to the proxy alone; the environment of a process is set before it starts.
    #[tokio::test]
    async fn traces_take_the_proxy_of_the_environment() {
        const INNER: &str = "TRACES_BY_PROXY";
        if std::env::var_os(INNER).is_some() {
            install_provider();
            let collector = "http://collector.invalid:4318".parse().unwrap();
            let settings = Telemetry { otlp_endpoint: Some(collector), ..Telemetry::default() };
            let traces = Exporters::new(&settings, "standby-b").0;
            tracing::subscriber::with_default(Registry::default().with(traces.spans()), || {
                drop(tracing::info_span!(target: "understudy_agent", "failover"));
            });
            return traces.shutdown().await;
        }
        let (bodies, mut received) = mpsc::unbounded_channel();
        let proxy = collector(bodies).await;
        let mut again = tokio::process::Command::new(std::env::current_exe().unwrap());
        again.args(["--exact", "telemetry::tests::traces_take_the_proxy_of_the_environment"]);
        again.env(INNER, "").env("HTTP_PROXY", proxy.as_str()).env_remove("NO_PROXY").env_remove("no_proxy");

        let output = again.output().await.unwrap();

        assert!(output.status.success(), "{output:?}");
        assert!(received.try_recv().is_ok_and(|body| !body.is_empty()));
    }

    #[tokio::test]
    async fn without_an_endpoint_nothing_is_exported_and_shutdown_is_immediate() {
        let traces = Exporters::new(&Telemetry::default(), "standby-b").0;

        assert!(traces.spans::<Registry>().is_none());
        traces.shutdown().await;
    }

    #[test]
    fn a_change_of_state_is_one_json_line_with_from_to_and_cause() {
        let settings = Telemetry { log_format: LogFormat::Json, ..Telemetry::default() };

        let lines = logged(&settings, &crate::samples::verdict());

        let line: serde_json::Value = serde_json::from_str(lines.trim()).unwrap();
        assert_eq!(
            (&line["from"], &line["to"], &line["cause"], &line["pair"]),
            (&"Up".into(), &"Suspect".into(), &"web is Down(refused)".into(), &"nexus".into())
        );
    }

    #[test]
    fn the_filter_decides_what_is_logged() {
        let settings = Telemetry { log_filter: "error".into(), ..Telemetry::default() };

        assert_eq!(logged(&settings, &crate::samples::verdict()), "");
    }

    #[test]
    fn a_filter_that_can_not_be_read_is_told_with_its_key() {
        let settings = Telemetry { log_filter: "=,=".into(), ..Telemetry::default() };

        let error = logs::<Registry, _>(&settings, std::io::sink, false).err().unwrap();

        assert!(error.to_string().starts_with("telemetry.log_filter: \"=,=\""), "{error}");
    }

    fn logged(settings: &Telemetry, record: &understudy_core::Record) -> String {
        let written = Arc::new(Mutex::new(Vec::new()));
        let writer = Written(written.clone());
        let layer = logs(settings, move || writer.clone(), false).unwrap();
        tracing::subscriber::with_default(Registry::default().with(layer), || {
            Observer::new(Arc::default()).observe(crate::samples::at(1), record);
        });
        String::from_utf8(written.lock().unwrap().clone()).unwrap()
    }

    #[derive(Clone)]
    struct Written(Arc<Mutex<Vec<u8>>>);

    impl std::io::Write for Written {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.lock().unwrap().extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    async fn collector(bodies: mpsc::UnboundedSender<Bytes>) -> url::Url {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap()).parse().unwrap();
        let take = move |body: Bytes| async move { bodies.send(body).map_err(|_| http::StatusCode::GONE) };
        tokio::spawn(async move { axum::serve(listener, Router::new().route("/v1/traces", post(take))).await });
        url
    }
}
