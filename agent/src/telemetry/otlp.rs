//! Exports traces, metrics and logs by OTLP over HTTP, as the standard `OTEL_*` variables say. Start reading at [`Exporters::new`].

mod collector;
mod logs;
mod metrics;

use std::sync::Arc;
use std::time::Duration;

use opentelemetry::KeyValue;
use opentelemetry::logs::LoggerProvider as _;
use opentelemetry::trace::TracerProvider as _;
use opentelemetry_otlp::{LogExporter, Protocol, SpanExporter, WithExportConfig, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::logs::SdkLoggerProvider;
use opentelemetry_sdk::resource::EnvResourceDetector;
use opentelemetry_sdk::trace::SdkTracerProvider;
use tokio_util::task::AbortOnDropHandle;
use tracing::Subscriber;
use tracing_subscriber::Layer;
use tracing_subscriber::filter::{EnvFilter, filter_fn};
use tracing_subscriber::registry::LookupSpan;
use understudy_config::Telemetry;

use self::collector::{Collector, variable};
use super::metrics::Metrics;
use crate::resources::handle::Handle;
use crate::resources::status::TaskStatus;

/// How long the last spans, and then the last log records, may take when the daemon stops.
const SHUTDOWN: Duration = Duration::from_secs(5);

/// The exporter of each signal that has a collector.
pub struct Exporters {
    traces: Option<SdkTracerProvider>,
    logs: Option<SdkLoggerProvider>,
    metrics: Option<Collector>,
    resource: Resource,
}

impl Exporters {
    /// The exporters, and a warning for each signal that is configured but cannot be exported.
    pub fn new(settings: &Telemetry, site: &str) -> (Self, Vec<String>) {
        let resource = resource(site);
        let mut warnings = Vec::new();
        let traces = build("traces", settings.otlp_endpoint.as_ref(), &mut warnings, |collector| {
            let exporter = SpanExporter::builder().with_http().with_protocol(Protocol::HttpBinary);
            let exporter = exporter.with_endpoint(collector.url.as_str()).with_timeout(collector.timeout);
            let provider = SdkTracerProvider::builder().with_resource(resource.clone());
            Ok(provider.with_batch_exporter(exporter.with_http_client(collector).build()?).build())
        });
        let logs = build("logs", None, &mut warnings, |collector| {
            let exporter = LogExporter::builder().with_http().with_protocol(Protocol::HttpBinary);
            let exporter = exporter.with_endpoint(collector.url.as_str()).with_timeout(collector.timeout);
            let provider = SdkLoggerProvider::builder().with_resource(resource.clone());
            Ok(provider.with_batch_exporter(exporter.with_http_client(collector).build()?).build())
        });
        let metrics = build("metrics", None, &mut warnings, Ok);
        (Self { traces, logs, metrics, resource }, warnings)
    }

    /// The layer that makes traces of runs and steps, whatever the log's filter is.
    pub fn spans<S>(&self) -> Option<impl Layer<S> + use<S>>
    where
        S: Subscriber + for<'a> LookupSpan<'a>,
    {
        let tracer = self.traces.as_ref()?.tracer("understudy");
        let ours = filter_fn(|metadata| metadata.is_span() && metadata.target().starts_with("understudy_"));
        Some(tracing_opentelemetry::layer().with_tracer(tracer).with_filter(ours))
    }

    /// The layer that exports the log lines that `filter` lets through.
    pub fn logs<S>(&self, filter: EnvFilter) -> Option<impl Layer<S> + use<S>>
    where
        S: Subscriber + for<'a> LookupSpan<'a>,
    {
        Some(logs::LogLayer(self.logs.as_ref()?.logger("understudy")).with_filter(filter))
    }

    /// Exports the metrics periodically, until the result is dropped.
    pub fn export_metrics(
        &self,
        metrics: Arc<Metrics>,
        status: Arc<TaskStatus>,
        handle: Handle,
    ) -> Option<AbortOnDropHandle<()>> {
        let exporting = metrics::export(self.metrics.clone()?, self.resource.clone(), metrics, status, handle);
        Some(AbortOnDropHandle::new(tokio::spawn(exporting)))
    }

    /// Sends what is left, within a limit.
    pub async fn shutdown(self) {
        // Each blocks until its exporter's thread is done, which in turn needs this runtime.
        let done = tokio::task::spawn_blocking(move || {
            let traces = self.traces.is_none_or(|provider| provider.shutdown_with_timeout(SHUTDOWN).is_ok());
            self.logs.is_none_or(|provider| provider.shutdown_with_timeout(SHUTDOWN).is_ok()) && traces
        });
        if !matches!(done.await, Ok(true)) {
            tracing::warn!("the last spans or log records were not exported");
        }
    }
}

fn build<T>(
    signal: &str,
    configured: Option<&url::Url>,
    warnings: &mut Vec<String>,
    exporter: impl FnOnce(Collector) -> anyhow::Result<T>,
) -> Option<T> {
    let built = Collector::of(signal, configured, &variable).and_then(|collector| collector.map(exporter).transpose());
    built.map_err(|error| warnings.push(format!("{signal} are not exported by OTLP: {error:#}"))).ok().flatten()
}

fn resource(site: &str) -> Resource {
    let site = KeyValue::new("understudy.site", site.to_owned());
    let version = KeyValue::new("service.version", env!("CARGO_PKG_VERSION"));
    let ours = Resource::builder_empty().with_service_name("understudy").with_attributes([site, version]);
    let name = variable("OTEL_SERVICE_NAME").map(|name| KeyValue::new("service.name", name));
    ours.with_detector(Box::new(EnvResourceDetector::new())).with_attributes(name).build()
}
