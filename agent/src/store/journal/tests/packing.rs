//! Packed segments: nothing is lost, damage is found, and years fit the chart's volume.

use understudy_core::{Comparison, RecoveryPoint, SharedRecord};

use super::*;
use crate::samples::pair;

#[test]
fn a_packed_journal_reads_as_before_and_goes_on() {
    let dir = journal_of(5);
    let before = read_all(dir.path()).unwrap();

    assert_eq!(pack_all(dir.path()), 3);

    assert!(!file(&dir, 3, "jsonl").exists() && file(&dir, 4, "jsonl").exists());
    assert_eq!(read_all(dir.path()).unwrap(), before);
    assert_eq!(read_after(dir.path(), 3, 100).unwrap(), before[3..103]);
    segment::check(dir.path()).unwrap();
    assert_eq!(Journal::open(dir.path(), ROOMY).unwrap().0.end(), &before.last().unwrap().link());
}

#[test]
fn the_journals_of_earlier_releases_can_be_packed() {
    let stored = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/format-1")).unwrap();
    let journals = stored.filter_map(|folder| fs::read(folder.unwrap().path().join("journal-000001.jsonl")).ok());

    let packed: Vec<_> = journals.map(|plain| packed::pack(&plain).unwrap()).collect();
    assert!(packed.len() > 4);
}

#[test]
fn a_crash_while_packing_loses_nothing() {
    let dir = journal_of(4);
    let (before, plain) = (read_all(dir.path()).unwrap(), fs::read(file(&dir, 1, "jsonl")).unwrap());
    pack_oldest(dir.path()).unwrap();
    fs::write(file(&dir, 1, "jsonl"), plain).unwrap();
    fs::write(file(&dir, 2, "packed.new"), "torn").unwrap();

    assert_eq!(read_all(dir.path()).unwrap(), before);
    assert_eq!(pack_all(dir.path()), 2);
    assert_eq!(read_all(dir.path()).unwrap(), before);
}

#[test]
fn a_damaged_segment_is_not_packed_into_a_sound_one() {
    let dir = journal_of(3);
    let changed = fs::read_to_string(file(&dir, 1, "jsonl")).unwrap().replacen("\"seq\":5,", "\"seq\":6,", 1);
    fs::write(file(&dir, 1, "jsonl"), changed).unwrap();

    assert!(pack_oldest(dir.path()).is_err());

    assert!(file(&dir, 1, "jsonl").exists() && !file(&dir, 1, "packed").exists());
}

#[test]
fn a_packed_segment_that_is_changed_replaced_or_missing_is_found_and_only_the_oldest_may_be_archived() {
    let dir = journal_of(5);
    pack_all(dir.path());
    let (path, intact) = (file(&dir, 2, "packed"), fs::read(file(&dir, 2, "packed")).unwrap());
    let flipped = |at: usize| intact.iter().enumerate().map(|(n, byte)| byte ^ u8::from(n == at)).collect::<Vec<_>>();
    let is_damaged = || {
        let results = [segment::check(dir.path()), read_all(dir.path()).map(drop)];
        results.iter().all(|result| matches!(result, Err(JournalError::Damaged { .. })))
    };

    let other = fs::read(file(&dir, 3, "packed")).unwrap();
    for content in [flipped(0), flipped(90), flipped(intact.len() - 20), intact[..40].to_vec(), other] {
        fs::write(&path, content).unwrap();
        assert!(is_damaged());
    }
    fs::remove_file(&path).unwrap();
    assert!(is_damaged());
    fs::remove_file(file(&dir, 1, "packed")).unwrap();
    segment::check(dir.path()).unwrap();
    for number in [4, 5] {
        fs::remove_file(file(&dir, number, "jsonl")).unwrap();
    }
    assert!(matches!(Journal::open(dir.path(), ROOMY), Err(JournalError::Damaged { .. })), "its end is lost");
}

/// Each segment is packed by itself, so the space of a day gives that of years.
#[test]
fn five_years_of_points_leave_room_on_the_volume_of_the_chart() {
    const MINUTES: u64 = 24 * 60;
    for is_follower in [false, true] {
        let (mut plain, mut end) = (Vec::new(), Link::start());
        for (at, record) in (0..MINUTES).flat_map(routine) {
            let shared = SharedRecord { number: end.seq, replica: "understudy-0".into(), at, record: record.clone() };
            let later =
                Now { boot_id: 7, boot_ms: at.boot_ms + 86_400_000, ..at } + Duration::from_millis(noise(end.seq, 500));
            let copied = (later, Record::Copied { pair: pair(), shared: Box::new(shared) });
            let (at, record) = if is_follower { copied } else { (at, record) };
            let (line, next) = line::encode(&end, at, &record);
            plain.extend(line);
            end = next;
        }

        let [plain, packed] = [plain.len(), packed::pack(&plain).unwrap().len()].map(|bytes| bytes as u64 / MINUTES);

        let mib = (packed * MINUTES * 1826) >> 20;
        println!("follower: {is_follower}; a point takes {plain} bytes, packed {packed}; five years {mib} MiB");
        assert!(plain >= 2350, "a real point takes 2.4 kB, and this one {plain} bytes");
        assert!(mib < 700, "{mib} MiB");
    }
}

/// What a healthy pair journals in a minute, with times that vary as real ones do.
fn routine(minute: u64) -> Vec<(Now, Record)> {
    let time = |minute: u64, second: u64| Now {
        boot_id: 2_978_309_438_636_264_367,
        ..at(minute * 60_000 + second * 1000 + noise(minute * 60 + second, 1000))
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
        cursor: minute * 26,
        pass_wall_ms: at(0).wall_ms,
        whole_wall_ms: Some(at(0).wall_ms),
        ..Comparison::default()
    };
    let begun = RecoveryPoint { taken_ms: time(minute, 0).wall_ms };
    vec![
        (time(minute, 0), Record::PointBegun { pair: pair(), point: begun, protected: Some(vec![point(2), point(1)]) }),
        (time(minute, 20), copied(0)),
        (time(minute, 20), Record::PointArrived { pair: pair(), point: point(0) }),
        (time(minute, 27), Record::Compared { pair: pair(), image: image(), comparison: Box::new(comparison) }),
        (time(minute, 50), copied(1)),
        (time(minute, 55), Record::ClockError { pair: pair(), error_ms: Some(1000 + noise(minute, 1000)) }),
    ]
}

fn noise(seed: u64, below: u64) -> u64 {
    u64::from_str_radix(&line::sha256(&seed.to_le_bytes())[..8], 16).unwrap() % below
}

/// A closed journal of so many segments, each with a record of every kind.
fn journal_of(segments: u64) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let (mut journal, _) = Journal::open(dir.path(), ROOMY).unwrap();
    for n in 0..segments {
        if n > 0 {
            journal.rotate(at(n), &snapshot()).unwrap();
        }
        journal.append(at(n), &every_kind(), false).unwrap();
    }
    dir
}

fn pack_all(directory: &Path) -> usize {
    (0..).take_while(|_| pack_oldest(directory).unwrap()).count()
}

fn file(dir: &TempDir, number: u64, extension: &str) -> PathBuf {
    dir.path().join(format!("journal-{number:06}.{extension}"))
}
