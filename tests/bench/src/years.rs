//! Five years of recovery points: the space of their journal, and the start of the daemon on it. Start reading at [`rows`].

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use sha2::{Digest, Sha256};
use understudy_agent::journal::{Journal, earlier, pack_oldest};
use understudy_agent::report;
use understudy_core::{Comparison, DurablePair, Now, PairName, Record, RecoveryPoint, SharedRecord};

use super::Row;
use super::daemon::{Daemon, Settings, Target};
use super::serve::Servers;

const MINUTES: u64 = 1826 * 24 * 60;
/// As by default.
const SEGMENT_BYTES: u64 = 16 << 20;
/// The chart's volume has 1 GiB. The rest is for recordings and exports.
const LIMIT_MIB: f64 = 700.0;
/// A start reads only the last two segments.
const START_LIMIT: f64 = 2.0;
/// A search checks the digest of each packed segment too, and unpacks none.
const SEARCH_LIMIT: f64 = 2.0;

/// At a replica that follows, whose records are the larger ones.
pub async fn rows() -> anyhow::Result<Vec<Row>> {
    let directory = tempfile::tempdir()?;
    let state = directory.path().join("state");
    write(&state, MINUTES, SEGMENT_BYTES)?;
    let mib = f64::from(u32::try_from(bytes_of(&state, "")? >> 20)?);

    let began = Instant::now();
    report::read(&state, None)?;
    let search = began.elapsed();
    let began = Instant::now();
    anyhow::ensure!(earlier::check(state.clone())?.0.is_known().await, "the journal is not sound");
    let check = began.elapsed();

    let recent = tempfile::tempdir()?;
    copy_unpacked(&state, &recent.path().join("state"))?;
    let (start_on_recent, start) = (start_in(recent.path()).await?, start_in(directory.path()).await?);
    Ok(vec![
        Row::at_most("journal of five years", mib, LIMIT_MIB, "MiB", format!("{MINUTES} points, at a follower")),
        Row::against("start on that journal", start, (start_on_recent, "× a start on its last days"), START_LIMIT),
        Row::against("search for a run in that journal", search, (check, "× checking its digests"), SEARCH_LIMIT),
    ])
}

/// The time until the socket of a daemon answers.
async fn start_in(directory: &Path) -> anyhow::Result<Duration> {
    let site = Servers::start("127.0.0.1", 2).await?;
    let probes = ["service", "control_plane"].map(|domain| Target::by_default(site.addresses[0], domain));
    let settings = Settings { state: directory.join("state"), neutral: site.addresses[1], pairs: vec![probes.into()] };
    let began = Instant::now();
    let mut daemon = Daemon::start(directory, &settings)?;
    daemon.until_answering(Duration::from_secs(120)).await?;
    Ok(began.elapsed())
}

fn copy_unpacked(from: &Path, to: &Path) -> anyhow::Result<()> {
    std::fs::create_dir(to)?;
    for file in std::fs::read_dir(from)?.flatten() {
        if file.path().extension().is_some_and(|end| end == "jsonl") {
            std::fs::copy(file.path(), to.join(file.file_name()))?;
        }
    }
    Ok(())
}

/// Writes and packs the journal as the daemon does.
fn write(directory: &Path, minutes: u64, segment_bytes: u64) -> anyhow::Result<()> {
    let (mut journal, _) = Journal::open(directory, segment_bytes)?;
    let mut durable = DurablePair::default();
    for (number, (at, record)) in (1..).zip((0..minutes).flat_map(routine)) {
        durable.apply(&record, at);
        let shared = SharedRecord { number, replica: "understudy-0".into(), at, record };
        let later =
            Now { boot_id: 7, boot_ms: at.boot_ms + 86_400_000, ..at } + Duration::from_millis(noise(number, 500));
        journal.append(later, &[Record::Copied { pair: pair(), shared: Box::new(shared) }], false)?;
        if journal.is_full() {
            journal.rotate(later, &Record::Snapshot { pairs: [(pair(), durable.clone())].into() })?;
            pack_oldest(directory)?;
        }
    }
    Ok(())
}

/// The size of the files whose names have this `end`.
fn bytes_of(directory: &Path, end: &str) -> anyhow::Result<u64> {
    let files =
        std::fs::read_dir(directory)?.flatten().filter(|file| file.file_name().to_string_lossy().ends_with(end));
    files.map(|file| Ok(file.metadata().context("a file is gone")?.len())).sum()
}

fn pair() -> PairName {
    "pair-0".into()
}

/// What a healthy pair journals in a minute, with times that vary as real ones do.
fn routine(minute: u64) -> Vec<(Now, Record)> {
    let time = |minute: u64, second: u64| {
        let boot_ms = minute * 60_000 + second * 1000 + noise(minute * 60 + second, 1000);
        Now {
            boot_id: 2_978_309_438_636_264_367,
            boot_ms,
            wall_ms: 1_600_000_000_000_i64.saturating_add_unsigned(boot_ms),
        }
    };
    let point = |ago: u64| RecoveryPoint { taken_ms: time(minute.saturating_sub(ago), 0).wall_ms + 3 };
    let image = || "block/csi-vol-459e6f28-a158-4ae9-b5da-163448c35119".into();
    let copied = |n: u64| {
        let time_ms = time(minute, n * 30).wall_ms / 1000 * 1000;
        Record::SourceTime { pair: pair(), image: image(), snapshot: minute * 3 + n, time_ms }
    };
    let comparison = Comparison {
        image_id: "1083aa8bb7ec".into(),
        objects: 262_144,
        object_bytes: 4 << 20,
        at_wall_ms: time(minute, 25).wall_ms,
        point: Some(point(0)),
        proven: Some(point(0)),
        covers: minute * 3,
        cursor: minute * 26 % 262_144,
        pass_wall_ms: time(0, 0).wall_ms,
        whole_wall_ms: Some(time(0, 0).wall_ms),
        ..Comparison::default()
    };
    let begun = RecoveryPoint { taken_ms: time(minute, 0).wall_ms };
    vec![
        (
            time(minute, 0),
            Record::PointBegun {
                pair: pair(),
                point: begun,
                protected: Some(vec![point(2), point(1)]),
                healthy: Some(point(1)),
            },
        ),
        (time(minute, 20), copied(0)),
        (time(minute, 20), Record::PointArrived { pair: pair(), point: point(0) }),
        (time(minute, 27), Record::Compared { pair: pair(), image: image(), comparison: Box::new(comparison) }),
        (time(minute, 50), copied(1)),
        (time(minute, 55), Record::ClockError { pair: pair(), error_ms: Some(1000 + noise(minute, 1000)) }),
    ]
}

fn noise(seed: u64, below: u64) -> u64 {
    Sha256::digest(seed.to_le_bytes()).iter().take(4).fold(0, |number, byte| number << 8 | u64::from(*byte)) % below
}

#[cfg(test)]
mod tests {
    use understudy_agent::journal::read_all;

    use super::*;

    /// Each segment is packed by itself, so the space of a few gives that of years.
    #[test]
    fn five_years_of_points_leave_room_on_the_volume_of_the_chart() {
        let directory = tempfile::tempdir().unwrap();
        write(directory.path(), 1200, 1 << 20).unwrap();

        let plain = std::fs::read_dir(directory.path()).unwrap().flatten().map(|file| file.path());
        let plain = plain.filter(|path| path.extension().is_some_and(|end| end == "jsonl"));
        let plain: usize = plain.map(|path| std::fs::read_to_string(path).unwrap().lines().count()).sum();
        let packed_points = (read_all(directory.path()).unwrap().len() - plain) as u64 / 6;
        let mib = (bytes_of(directory.path(), ".packed").unwrap() * MINUTES / packed_points) >> 20;

        assert!((100..700).contains(&mib), "{mib} MiB");
    }
}
