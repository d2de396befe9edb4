//! Exports what `/metrics` serves, under the same names. It is converted from that text, so that no metric is defined twice.

use std::sync::Arc;
use std::time::Duration;

use http::header::CONTENT_TYPE;
use opentelemetry_http::HttpError;
use opentelemetry_proto::tonic::collector::metrics::v1::ExportMetricsServiceRequest;
use opentelemetry_proto::tonic::common::v1::{AnyValue, InstrumentationScope, KeyValue, any_value};
use opentelemetry_proto::tonic::metrics::v1::metric::Data;
use opentelemetry_proto::tonic::metrics::v1::{
    AggregationTemporality, Gauge, Histogram, HistogramDataPoint, Metric, NumberDataPoint, ResourceMetrics,
    ScopeMetrics, Sum, number_data_point,
};
use opentelemetry_proto::tonic::resource::v1::Resource;
use prost::Message as _;
use tokio::time::MissedTickBehavior;

use super::collector::{Collector, variable};
use crate::resources::handle::Handle;
use crate::resources::status::TaskStatus;
use crate::telemetry::metrics::Metrics;

/// The default of `OTEL_METRIC_EXPORT_INTERVAL`.
const INTERVAL: Duration = Duration::from_secs(60);
const CUMULATIVE: i32 = AggregationTemporality::Cumulative as i32;

/// Exports at once, and then at each interval.
pub async fn export(
    collector: Collector,
    resource: opentelemetry_sdk::Resource,
    metrics: Arc<Metrics>,
    status: Arc<TaskStatus>,
    handle: Handle,
) {
    let interval = variable("OTEL_METRIC_EXPORT_INTERVAL").and_then(|ms| ms.parse().ok()).filter(|ms| *ms > 0);
    let mut ticks = tokio::time::interval(interval.map_or(INTERVAL, Duration::from_millis));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let attributes = resource.iter().map(|(key, value)| attribute(key.as_str(), value.to_string())).collect();
    let resource = Resource { attributes, ..Resource::default() };
    let (start_ns, mut has_failed) = (now_ns(), false);
    loop {
        ticks.tick().await;
        let Ok(view) = handle.view().await else { continue };
        let scope = ScopeMetrics {
            scope: Some(InstrumentationScope { name: "understudy".into(), ..InstrumentationScope::default() }),
            metrics: convert(&metrics.encode(&view, status.leads()), start_ns, now_ns()),
            ..ScopeMetrics::default()
        };
        let all = ResourceMetrics {
            resource: Some(resource.clone()),
            scope_metrics: vec![scope],
            ..ResourceMetrics::default()
        };
        let sent = send(&collector, ExportMetricsServiceRequest { resource_metrics: vec![all] }).await;
        if let (Err(error), false) = (&sent, has_failed) {
            tracing::warn!("failed to export metrics by OTLP: {error}");
        }
        has_failed = sent.is_err();
    }
}

async fn send(collector: &Collector, message: ExportMetricsServiceRequest) -> Result<(), HttpError> {
    let request = http::Request::post(collector.url.as_str()).header(CONTENT_TYPE, "application/x-protobuf");
    let mut request = request.body(message.encode_to_vec().into())?;
    request.headers_mut().extend(collector.headers.clone());
    let status = collector.clone().send(request).await?.status();
    if status.is_success() { Ok(()) } else { Err(format!("the collector answered {status}").into()) }
}

fn now_ns() -> u64 {
    u64::try_from(jiff::Timestamp::now().as_nanosecond()).unwrap_or(0)
}

fn attribute(key: &str, value: String) -> KeyValue {
    let value = Some(AnyValue { value: Some(any_value::Value::StringValue(value)) });
    KeyValue { key: key.into(), value, ..KeyValue::default() }
}

/// The families of our own OpenMetrics text that have a sample.
fn convert(text: &str, start_time_unix_nano: u64, time_unix_nano: u64) -> Vec<Metric> {
    let family = |family: &str| {
        let (name, description) = family.lines().next()?.split_once(' ')?;
        let about = |what| family.lines().find_map(|line| line.strip_prefix(what)?.rsplit(' ').next());
        let samples: Vec<Sample<'_>> = family.lines().skip(1).filter_map(Sample::parse).collect();
        let first = samples.first()?.name;
        let number = |sample: &Sample<'_>| NumberDataPoint {
            attributes: sample.attributes(),
            start_time_unix_nano,
            time_unix_nano,
            value: Some(number_data_point::Value::AsDouble(sample.value)),
            ..NumberDataPoint::default()
        };
        let data_points = samples.iter().map(number).collect();
        let (name, data) = match about("# TYPE ")? {
            "counter" => {
                (name, Data::Sum(Sum { data_points, aggregation_temporality: CUMULATIVE, is_monotonic: true }))
            }
            "histogram" => {
                let empty =
                    HistogramDataPoint { start_time_unix_nano, time_unix_nano, ..HistogramDataPoint::default() };
                let data_points = histograms(&samples, &empty);
                (name, Data::Histogram(Histogram { data_points, aggregation_temporality: CUMULATIVE }))
            }
            // The samples of an info metric end with `_info`.
            _ => (first, Data::Gauge(Gauge { data_points })),
        };
        let unit = if about("# UNIT ") == Some("seconds") { "s" } else { "" };
        Some(Metric {
            name: name.into(),
            description: description.into(),
            unit: unit.into(),
            data: Some(data),
            ..Metric::default()
        })
    };
    format!("\n{text}").split("\n# HELP ").filter_map(family).collect()
}

/// Each series is its sum, its count and then its buckets, which OpenMetrics counts cumulatively.
fn histograms(samples: &[Sample<'_>], empty: &HistogramDataPoint) -> Vec<HistogramDataPoint> {
    let mut points: Vec<HistogramDataPoint> = Vec::new();
    for sample in samples {
        if sample.name.ends_with("_sum") {
            points.push(HistogramDataPoint {
                attributes: sample.attributes(),
                sum: Some(sample.value),
                ..empty.clone()
            });
        }
        let (Some(point), Some((_, bound))) = (points.last_mut(), sample.labels.iter().find(|(key, _)| *key == "le"))
        else {
            continue;
        };
        let up_to_here = sample.value as u64;
        point.bucket_counts.push(up_to_here.saturating_sub(point.count));
        point.count = up_to_here;
        point.explicit_bounds.extend(bound.parse().ok().filter(|bound: &f64| bound.is_finite()));
    }
    points
}

/// One line: `name{key="value",…} number`.
struct Sample<'a> {
    name: &'a str,
    labels: Vec<(&'a str, &'a str)>,
    value: f64,
}

impl<'a> Sample<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let (series, value) = line.rsplit_once(' ').filter(|_| !line.starts_with('#'))?;
        let (name, labels) = series.split_once('{').unwrap_or((series, ""));
        let labels =
            labels.strip_suffix("\"}").unwrap_or_default().split("\",").filter_map(|label| label.split_once("=\""));
        Some(Self { name, labels: labels.collect(), value: value.parse().ok()? })
    }

    fn attributes(&self) -> Vec<KeyValue> {
        self.labels.iter().map(|(key, value)| attribute(key, (*value).to_owned())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_family_with_samples_keeps_its_name_kind_and_values() {
        let metrics = Metrics::default();
        [300, 400, 30_000, 9_000_000]
            .map(Duration::from_micros)
            .into_iter()
            .for_each(|took| metrics.journal_flushed(took));
        metrics.notified(true);

        let all = convert(&metrics.encode(&crate::samples::view(), None), 1, 2);

        let of = |name: &str| all.iter().find(|metric| metric.name == name).and_then(|metric| metric.data.as_ref());
        let Some(Data::Histogram(flushes)) = of("understudy_journal_flush_seconds") else { panic!("{all:?}") };
        let point = &flushes.data_points[0];
        assert_eq!((point.count, &point.bucket_counts[..]), (4, &[0, 2, 0, 0, 0, 1, 0, 0, 0, 1][..]));
        assert_eq!(point.explicit_bounds.len(), 9);
        assert!(
            matches!(of("understudy_notices"), Some(Data::Sum(sum)) if sum.is_monotonic && sum.data_points.len() == 2)
        );
        let Some(Data::Gauge(states)) = of("understudy_protection") else { panic!("{all:?}") };
        let is_set = |point: &&NumberDataPoint| point.value == Some(number_data_point::Value::AsDouble(1.0));
        let labels = [attribute("pair", "nexus".into()), attribute("state", "at_risk".into())];
        assert_eq!(states.data_points.iter().find(is_set).unwrap().attributes, labels);
        assert!(of("understudy_build_info").is_some() && of("understudy_last_drill_age_seconds").is_none());
    }
}
