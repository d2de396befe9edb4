//! Checks that the time to load settings grows linearly: complete pairs, then ten times as many.

use std::fmt::Write as _;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use understudy_agent::check::check;
use understudy_config::Config;

use super::Row;

const EXAMPLE: &str = include_str!("../../../config/example.yaml");
const PAIRS: [usize; 2] = [300, 3_000];

/// The rows.
#[must_use]
pub fn rows() -> Vec<Row> {
    let what = "check: settings of 3,000 full pairs, against 300";
    vec![measure(what).unwrap_or_else(|error| Row::failed(what, &error))]
}

fn measure(what: &'static str) -> anyhow::Result<Row> {
    let directory = tempfile::tempdir()?;
    let [few, many] = PAIRS;
    let small = time(&settings(few, directory.path())?)?;
    let large = time(&settings(many, directory.path())?)?;
    let ratio = large.as_secs_f64() / small.as_secs_f64();
    let note = format!("{} ms, and {} ms", small.as_millis(), large.as_millis());
    Ok(Row::at_most(what, ratio, 15.0, "times", note))
}

/// The fastest of a few checks.
fn time(text: &str) -> anyhow::Result<Duration> {
    let once = || {
        let began = Instant::now();
        let loaded = Config::from_text("growth.yaml", text, [])?;
        std::hint::black_box(check(&loaded));
        anyhow::Ok(began.elapsed())
    };
    (0..3).map(|_| once()).try_fold(Duration::MAX, |least, took| Ok(least.min(took?)))
}

/// The example with so many pairs, each with its own name, image and bundle.
fn settings(pairs: usize, directory: &Path) -> anyhow::Result<String> {
    let (head, rest) = EXAMPLE.split_once("\npairs:").context("the example has pairs")?;
    let (_, pair) = rest.split_once('\n').context("they stand below")?;
    let mut text = format!("{head}\npairs:\n");
    for n in 0..pairs {
        let bundle = directory.join(format!("bundle-{n}"));
        std::fs::create_dir_all(&bundle)?;
        std::fs::write(bundle.join("secret.yaml"), "apiVersion: v1\nkind: Secret\nmetadata: { name: login }\n")?;
        let own = pair
            .replace("nexus-ddrs", &format!("nexus-{n}"))
            .replace("csi-vol-", &format!("csi-vol-{n}-"))
            .replace("/etc/understudy/bundle", &bundle.display().to_string());
        writeln!(text, "{own}")?;
    }
    Ok(text)
}
