//! Every metric that the daemon has, by its stable name and unit; served as OpenMetrics, or in Prometheus' text format.
//!
//! In: what happened, from the loop and its tasks, and the [`View`] of the moment of the scrape. Out: [`Metrics::encode`].
//!
//! What counts something is kept here between scrapes. What describes a state is made from the view, so that it can
//! neither be stale nor outlive the pair it describes. Names, with their labels, all with the prefix `understudy_`:
//!
//! | name | labels | what |
//! |---|---|---|
//! | `build_info` | `version` | always 1 |
//! | `probe_latency_seconds` | `pair`, `probe` | duration of readings (histogram) |
//! | `probe_readings_total` | `pair`, `probe`, `reading` | readings by result |
//! | `probe_late_total` | `pair`, `probe` | rounds that missed their place in the grid |
//! | `journal_records_total` | | records appended |
//! | `journal_flush_seconds` | | how long flushes took (histogram) |
//! | `notices_total` | `result` | attempts to deliver a notice, by `sent` or `failed` |
//! | `requests_total` | `pair`, `result` | approval requests by `asked`, `escalated`, `approved`, `denied`, `void` |
//! | `orders_refused_total` | `pair` | commands and answers that were refused |
//! | `runs_total` | `pair`, `result` | runs by `started`, `succeeded`, `stopped`, `abandoned` |
//! | `step_duration_seconds` | `pair`, `step` | from the first try to done (histogram) |
//! | `step_results_total` | `pair`, `step`, `result` | tries by `done`, `failed`; `stuck` for each step for which an operator had to act |
//! | `blind` | | 1 while the self-check fails and failover is suspended |
//! | `replica_leader` | | 1 while this replica leads; absent without `high_availability` |
//! | `self_check_state` | `check`, `state` | 1 for the state it has, 0 for the others |
//! | `signal_state` | `pair`, `probe`, `site`, `domain`, `state` | 1 for the state it has, 0 for the others |
//! | `last_reading_age_seconds` | `pair`, `probe` | absent while never read |
//! | `protection` | `pair`, `state` | 1 for the state that the pair has, 0 for the others |
//! | `rpo_target_seconds`, `rto_target_seconds` | `pair` | `rpo_max` and `rto_max`; absent where they do not apply |
//! | `expected_recovery_seconds` | `pair` | expected time to recover; absent where this site does not stand by |
//! | `last_drill_age_seconds` | `pair` | since the last successful drill; absent before the first |
//! | `verdict` | `pair`, `verdict` | 1 for the one that stands, 0 for the others |
//! | `verdict_age_seconds` | `pair` | since it changed last |
//! | `role` | `pair`, `role` | 1 for `at_a`, `moving` or `at_b` |
//! | `hold_down_seconds` | `pair` | held so far; 0 while none runs |
//! | `hold_down_needed_seconds` | `pair` | to be held; absent while none runs |
//! | `loss_bound_seconds` | `pair` | possible loss of a failover now; absent if unknown |
//! | `loss_bound_known` | `pair` | 0 while the possible loss is unknown |
//! | `clock_error_seconds` | `pair` | absent while never measured |
//! | `gate_open` | `pair`, `gate` | of a failover that an operator approves: 1 open, 0 closed |
//! | `readiness_faults` | `pair` | what a failover would stop at, as it was tried last |
//! | `drill_state` | `pair`, `state` | 1 for what the drills prove, 0 for the other states |
//! | `copy_state` | `pair`, `state` | 1 for what the comparison of the copy has found, 0 for the other states |
//! | `copy_bytes` | `pair`, `part` | the size of the images (`total`), and at most how much is `unchecked` or `differing` |
//! | `copy_compared_age_seconds` | `pair` | since a part of the copy was last compared; absent before the first time |
//! | `copy_whole_age_seconds` | `pair` | all of the copy was compared within this time; absent before that is so |
//! | `request_open` | `pair` | 1 while an approval request waits for an answer |
//! | `paused`, `blocked` | `pair` | 1 while a pause, a recovery block is in force |
//! | `silenced` | `pair` | 1 while new alerts are held back |
//! | `alerts_open` | `pair`, `kind`, `severity` | open alerts that are not silenced; absent while none is open |
//! | `steps_stuck` | `pair` | steps that wait for an operator now |

mod view;

use std::sync::OnceLock;
use std::time::Duration;

use prometheus_client::encoding::text::{encode_eof, encode_registry};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::{Metric, Registry, Unit};
use understudy_core::{Answer, Reading, Record, StepResult, View};
use understudy_words::records::{ending_word, reading_word};

use view::{Labels, PREFIX};

use crate::telemetry::recent::Recent;

type Histograms = Family<Labels, Histogram, fn() -> Histogram>;

/// From a loopback connection to the longest timeout of a probe.
const LATENCY_BUCKETS: [f64; 9] = [0.001, 0.005, 0.02, 0.05, 0.1, 0.5, 1.0, 3.0, 10.0];
/// From a fast disk to one that is about to fail.
const FLUSH_BUCKETS: [f64; 9] = [0.0002, 0.0005, 0.001, 0.005, 0.02, 0.1, 0.5, 1.0, 5.0];
/// From a read of an API server to a Nexus that starts.
const STEP_BUCKETS: [f64; 9] = [0.1, 0.5, 2.0, 5.0, 15.0, 60.0, 180.0, 600.0, 1800.0];

/// What is counted between scrapes. One for the process, shared by its tasks.
#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    probe_latency: Histograms,
    probe_readings: Family<Labels, Counter>,
    probe_late: Family<Labels, Counter>,
    journal_records: Counter,
    journal_flush: Histogram,
    notices: Family<Labels, Counter>,
    requests: Family<Labels, Counter>,
    refused: Family<Labels, Counter>,
    runs: Family<Labels, Counter>,
    step_duration: Histograms,
    step_results: Family<Labels, Counter>,
    /// Not served as a metric: the page draws it.
    pub recent: Recent,
}

/// The series of one probe, each looked up by its labels only once.
#[derive(Debug, Default)]
pub struct ProbeSeries {
    latency: OnceLock<Histogram>,
    up: OnceLock<Counter>,
    down: OnceLock<Counter>,
    unknown: OnceLock<Counter>,
}

impl Default for Metrics {
    fn default() -> Self {
        let mut registry = Registry::with_prefix(PREFIX);
        let r = &mut registry;
        r.register("build", "Version of the daemon", Info::new(vec![("version", env!("CARGO_PKG_VERSION"))]));
        let latencies: Histograms = Family::new_with_constructor(|| Histogram::new(LATENCY_BUCKETS));
        let steps: Histograms = Family::new_with_constructor(|| Histogram::new(STEP_BUCKETS));
        let metrics = Self {
            probe_latency: seconds(r, "probe_latency", "Duration of readings", latencies),
            probe_readings: counted(r, "probe_readings", "Readings by result"),
            probe_late: counted(r, "probe_late", "Readings that were too late for their round"),
            journal_records: counted(r, "journal_records", "Records appended to the journal"),
            journal_flush: seconds(r, "journal_flush", "Duration of flushes", Histogram::new(FLUSH_BUCKETS)),
            notices: counted(r, "notices", "Notices sent to operators"),
            requests: counted(r, "requests", "Approval requests by result"),
            refused: counted(r, "orders_refused", "Commands and answers that were refused"),
            runs: counted(r, "runs", "Runs by result"),
            step_duration: seconds(r, "step_duration", "From the first try of a step until it was done", steps),
            step_results: counted(r, "step_results", "Tries of steps by result"),
            recent: Recent::default(),
            registry,
        };
        // Counted from 0: of a series that begins with its first failure nobody sees an increase.
        for sent in [true, false] {
            drop(metrics.notices_that(sent));
        }
        metrics
    }
}

fn counted<M: Metric + Clone + Default>(registry: &mut Registry, name: &str, help: &str) -> M {
    let metric = M::default();
    registry.register(name, help, metric.clone());
    metric
}

fn seconds<M: Metric + Clone>(registry: &mut Registry, name: &str, help: &str, metric: M) -> M {
    registry.register_with_unit(name, help, Unit::Seconds, metric.clone());
    metric
}

impl Metrics {
    /// A probe has read.
    pub fn probe_read(&self, series: &ProbeSeries, pair: &str, probe: &str, took: Duration, reading: Reading) {
        let place = || vec![("pair", pair.to_owned()), ("probe", probe.to_owned())];
        series.latency.get_or_init(|| self.probe_latency.get_or_create_owned(&place())).observe(took.as_secs_f64());
        let counter = match reading {
            Reading::Up => &series.up,
            Reading::Down(_) => &series.down,
            Reading::Unknown(_) => &series.unknown,
        };
        let labels = || [place(), vec![("reading", reading_word(reading).to_owned())]].concat();
        counter.get_or_init(|| self.probe_readings.get_or_create_owned(&labels())).inc();
    }

    /// Rounds missed their places in the grid.
    pub fn probe_late(&self, pair: &str, probe: &str, rounds: u64) {
        self.probe_late.get_or_create(&vec![("pair", pair.to_owned()), ("probe", probe.to_owned())]).inc_by(rounds);
    }

    /// The journal was flushed.
    pub fn journal_flushed(&self, took: Duration) {
        self.journal_flush.observe(took.as_secs_f64());
    }

    /// A notice was sent to a receiver, or could not be.
    pub fn notified(&self, was_sent: bool) {
        self.notices_that(was_sent).inc();
    }

    fn notices_that(&self, were_sent: bool) -> Counter {
        let result = if were_sent { "sent" } else { "failed" };
        self.notices.get_or_create_owned(&vec![("result", result.to_owned())])
    }

    /// A step is done.
    pub(crate) fn step_took(&self, pair: &str, step: &str, took: Duration) {
        let labels = vec![("pair", pair.to_owned()), ("step", step.to_owned())];
        self.step_duration.get_or_create(&labels).observe(took.as_secs_f64());
    }

    /// Counts what a record says.
    pub(crate) fn count(&self, record: &Record) {
        self.journal_records.inc();
        let Some(pair) = record.pair() else { return };
        let with = |result: &str| vec![("pair", pair.to_string()), ("result", result.to_owned())];
        let request = |result| self.requests.get_or_create(&with(result)).inc();
        let run = |result| self.runs.get_or_create(&with(result)).inc();
        let step = |step: &understudy_core::Step, result: &str| {
            let labels = vec![("pair", pair.to_string()), ("step", step.to_string()), ("result", result.to_owned())];
            self.step_results.get_or_create(&labels).inc()
        };
        let _so_far = match record {
            Record::Requested { .. } => request("asked"),
            Record::Escalated { .. } => request("escalated"),
            Record::Answered { answer: Answer::Approved { .. }, .. } => request("approved"),
            Record::Answered { answer: Answer::Denied { .. }, .. } => request("denied"),
            Record::Voided { .. } => request("void"),
            Record::Refused { .. } => self.refused.get_or_create(&vec![("pair", pair.to_string())]).inc(),
            Record::RunStarted { .. } => run("started"),
            Record::RunEnded { ending, .. } => run(ending_word(ending)),
            Record::Outcome { step: name, result: StepResult::Done { .. }, .. } => step(name, "done"),
            Record::Outcome { step: name, result: StepResult::Failed { .. }, again_ms: None, .. } => {
                step(name, "failed");
                step(name, "stuck")
            }
            Record::Outcome { step: name, result: StepResult::Doubted { .. } | StepResult::Failed { .. }, .. } => {
                step(name, "failed")
            }
            Record::Stuck { step: name, .. } => step(name, "stuck"),
            _ => 0,
        };
    }

    /// OpenMetrics text of everything counted and of the state `view`.
    ///
    /// - `leads`: whether this replica leads; none without `high_availability`.
    pub fn encode(&self, view: &View, leads: Option<bool>) -> String {
        let mut text = String::new();
        let parts = encode_registry(&mut text, &self.registry)
            .and_then(|()| encode_registry(&mut text, &view::registry(view, leads)))
            .and_then(|()| encode_eof(&mut text));
        parts.expect("writing into a string does not fail");
        text
    }
}

/// The same series in Prometheus' text format 0.0.4, which names a family as its samples are named, and has no info type.
pub fn as_classic_text(open_metrics: &str) -> String {
    let mut text = String::with_capacity(open_metrics.len());
    let mut help = "";
    for line in open_metrics.lines() {
        if let Some(described) = line.strip_prefix("# HELP ") {
            help = described.split_once(' ').map_or("", |(_, help)| help);
        } else if let Some((name, kind)) = line.strip_prefix("# TYPE ").and_then(|typed| typed.split_once(' ')) {
            let (suffix, kind) = match kind {
                "counter" => ("_total", kind),
                "info" => ("_info", "gauge"),
                _ => ("", kind),
            };
            text += &format!("# HELP {name}{suffix} {help}\n# TYPE {name}{suffix} {kind}\n");
        } else if !line.starts_with('#') {
            text += line;
            text.push('\n');
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use understudy_core::{Gate, GateState, Reason};

    use super::*;
    use crate::samples::{every_kind, view};

    #[test]
    fn what_was_counted_is_told_with_its_name_and_unit() {
        let metrics = Metrics::default();
        metrics.probe_read(
            &ProbeSeries::default(),
            "nexus",
            "web",
            Duration::from_millis(12),
            Reading::Down(Reason::Refused),
        );
        metrics.probe_late("nexus", "web", 1);
        metrics.journal_flushed(Duration::from_micros(300));
        metrics.notified(false);
        for record in every_kind() {
            metrics.count(&record);
        }

        let text = metrics.encode(&view(), None);

        for line in [
            concat!("understudy_build_info{version=\"", env!("CARGO_PKG_VERSION"), "\"} 1"),
            "understudy_probe_latency_seconds_bucket{le=\"0.02\",pair=\"nexus\",probe=\"web\"} 1",
            "understudy_probe_readings_total{pair=\"nexus\",probe=\"web\",reading=\"down\"} 1",
            "understudy_probe_late_total{pair=\"nexus\",probe=\"web\"} 1",
            &format!("understudy_journal_records_total {}", every_kind().len()),
            "understudy_journal_flush_seconds_bucket{le=\"0.0005\"} 1",
            "understudy_notices_total{result=\"failed\"} 1",
            "understudy_requests_total{pair=\"nexus\",result=\"approved\"} 1",
            "understudy_orders_refused_total{pair=\"nexus\"} 1",
            "understudy_runs_total{pair=\"nexus\",result=\"succeeded\"} 1",
            "understudy_step_results_total{pair=\"nexus\",step=\"deploy\",result=\"stuck\"} 1",
        ] {
            assert!(text.contains(line), "{line} is not in\n{text}");
        }
        assert!(text.ends_with("# EOF\n"), "{text}");
    }

    /// Every series that the shipped rules select is one that is told, whatever the job is called that scrapes it.
    #[test]
    fn the_alerts_are_about_what_there_is() {
        let mut view = view();
        view.pairs[0].gates.push(GateState { gate: Gate::Readiness, open: true, value: String::new() });
        view.pairs[0].drill_status = Some(crate::samples::drill_status(understudy_core::DrillState::Passed));
        view.pairs[0].alerts.push(crate::samples::outage());
        view.pairs[0].copy = Some(crate::samples::copy());
        view.pairs[0].drill = Some(understudy_core::Drill { at_wall_ms: 0, ready_after_ms: 1 });
        let text = Metrics::default().encode(&view, None);
        let rules = include_str!("../../../deploy/alerts.yaml");
        let expressions: Vec<&str> = rules.lines().filter_map(|line| line.trim().strip_prefix("expr: ")).collect();
        assert_eq!(expressions.len(), rules.matches("- alert: ").count());

        for selector in expressions.iter().flat_map(|expression| expression.split("understudy_").skip(1)) {
            let (name, rest) = selector.split_once('{').expect("each names its job");
            let (labels, _) = rest.split_once('}').expect("it ends");
            let told = |label: &str, value: &str| {
                let wanted = if label == "job" { String::new() } else { format!("{label}=\"{value}\"") };
                text.lines().any(|line| is_of(line, name) && line.contains(&wanted))
            };
            for (label, values) in labels.split(',').filter_map(|one| one.split_once('=')) {
                let mut values = values.trim_matches(['~', '"']).split('|');
                assert!(values.all(|value| told(label, value)), "{selector}: {label}");
            }
        }
    }

    fn is_of(line: &str, metric: &str) -> bool {
        line.split(['{', ' ']).next() == Some(&format!("understudy_{metric}"))
    }

    #[test]
    fn the_dashboard_shows_what_there_is() {
        let metrics = Metrics::default();
        metrics.probe_read(&ProbeSeries::default(), "nexus", "web", Duration::ZERO, Reading::Up);
        metrics.notified(false);
        every_kind().iter().for_each(|record| metrics.count(record));
        let mut view = view();
        view.pairs[0].bound = understudy_core::LossBound::AtMost(1);
        view.pairs[0].drill = Some(understudy_core::Drill { at_wall_ms: 0, ready_after_ms: 1 });
        let text = metrics.encode(&view, None);
        let dashboard: serde_json::Value = serde_json::from_str(include_str!("../../../deploy/grafana.json")).unwrap();
        let targets =
            dashboard["panels"].as_array().unwrap().iter().flat_map(|panel| panel["targets"].as_array().unwrap());

        let mut series = 0;
        for expression in targets.map(|target| target["expr"].as_str().unwrap()) {
            for selector in expression.split("understudy_").skip(1) {
                let Some((name, _)) = selector.split_once('{') else { continue };
                series += 1;
                assert!(text.lines().any(|line| is_of(line, name)), "{name} is not in\n{text}");
            }
        }
        assert!(series >= 13, "only {series} series were found");
    }

    #[test]
    fn every_page_that_a_metric_shows_has_an_alert_of_its_name() {
        let manual = include_str!("../../../docs/reference/formats.md");
        let rules = include_str!("../../../deploy/alerts.yaml").to_lowercase();
        let pages = manual.split("\n## ").find(|section| section.starts_with("Kinds in webhooks")).unwrap();
        let kinds = pages.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next());

        let without = kinds.filter(|kind| !rules.contains(&format!("alert: understudy{}\n", kind.replace('_', ""))));

        // The daemon ends when it is halted, and then it is gone.
        assert_eq!(without.collect::<Vec<_>>(), ["stopped", "warning", "halted"]);
    }

    #[test]
    fn the_state_is_told_as_it_is_at_the_scrape() {
        let mut view = view();
        view.pairs[0].bound = understudy_core::LossBound::Infinite;

        let text = Metrics::default().encode(&view, None);

        for line in [
            "understudy_blind 0.0",
            "understudy_self_check_state{check=\"own-api\",state=\"up\"} 1.0",
            "understudy_signal_state{pair=\"nexus\",probe=\"web\",site=\"a\",domain=\"service\",state=\"down\"} 1.0",
            "understudy_signal_state{pair=\"nexus\",probe=\"web\",site=\"a\",domain=\"service\",state=\"up\"} 0.0",
            "understudy_last_reading_age_seconds{pair=\"nexus\",probe=\"web\"} 1.5",
            "understudy_protection{pair=\"nexus\",state=\"at_risk\"} 1.0",
            "understudy_protection{pair=\"nexus\",state=\"protected\"} 0.0",
            "understudy_expected_recovery_seconds{pair=\"nexus\"} 215.0",
            "understudy_verdict{pair=\"nexus\",verdict=\"Suspect\"} 1.0",
            "understudy_role{pair=\"nexus\",role=\"at_a\"} 1.0",
            "understudy_hold_down_seconds{pair=\"nexus\"} 45.0",
            "understudy_hold_down_needed_seconds{pair=\"nexus\"} 90.0",
            "understudy_loss_bound_known{pair=\"nexus\"} 0.0",
            "understudy_gate_open{pair=\"nexus\",gate=\"verdict\"} 0.0",
            "understudy_gate_open{pair=\"nexus\",gate=\"rpo\"} 1.0",
            "understudy_steps_stuck{pair=\"nexus\"} 0.0",
        ] {
            assert!(text.contains(line), "{line} is not in\n{text}");
        }
        assert!(!text.contains("loss_bound_seconds{"), "{text}");
    }

    #[test]
    fn every_name_in_the_table_is_served_and_every_name_served_is_in_the_table() {
        let metrics = Metrics::default();
        metrics.probe_read(&ProbeSeries::default(), "nexus", "web", Duration::ZERO, Reading::Up);
        metrics.probe_late("nexus", "web", 1);
        metrics.notified(true);
        metrics.step_took("nexus", "deploy", Duration::ZERO);
        for record in every_kind() {
            metrics.count(&record);
        }

        let mut view = view();
        view.pairs[0].drill_status = Some(crate::samples::drill_status(understudy_core::DrillState::Passed));
        view.pairs[0].alerts.push(crate::samples::outage());
        view.pairs[0].copy = Some(crate::samples::copy());
        view.pairs[0].drill = Some(understudy_core::Drill { at_wall_ms: 0, ready_after_ms: 1 });

        let text = metrics.encode(&view, Some(true));

        let served: Vec<&str> = text.lines().filter_map(|line| line.strip_prefix("# TYPE understudy_")).collect();
        let names = served.iter().filter_map(|line| line.split(' ').next());
        let table: Vec<String> = include_str!("metrics.rs")
            .lines()
            .filter(|line| line.starts_with("//! | `"))
            .flat_map(|line| line.split('|').nth(1).unwrap().split(',').map(|n| n.trim().replace('`', "")))
            .collect();

        let mut named: Vec<String> = table
            .into_iter()
            .map(|name| name.trim_end_matches("_total").trim_end_matches("_info").to_owned())
            .collect();
        let mut served: Vec<String> = names.map(str::to_owned).collect();
        named.sort();
        served.sort();
        assert_eq!(named, served);
    }
}
