//! Packed segments: nothing is lost, and damage is found.

use super::*;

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
fn a_reader_gets_the_routine_records_of_packed_segments_only_where_it_needs_them() {
    let dir = tempfile::tempdir().unwrap();
    let (mut journal, _) = Journal::open(dir.path(), ROOMY).unwrap();
    let routine = Record::ClockError { pair: "nexus".into(), error_ms: None };
    let quoting = Record::SelfCheckFailure { why: Some(serde_json::to_string(&routine).unwrap()) };
    let copied = |record: &Record| {
        let shared =
            understudy_core::SharedRecord { number: 1, replica: "b".into(), at: at(0), record: record.clone() };
        Record::Copied { pair: "nexus".into(), shared: Box::new(shared) }
    };
    for n in 0..5 {
        journal
            .append(at(n * 1000), &[routine.clone(), copied(&routine), quoting.clone(), copied(&quoting)], false)
            .unwrap();
        journal.rotate(at(n * 1000 + 999), &snapshot()).unwrap();
    }
    assert_eq!(pack_all(dir.path()), 4);
    let all = read_all(dir.path()).unwrap();
    let left_out = |routine: Routine| {
        let read = read_some_from(dir.path(), 0, &routine, |_| true).unwrap();
        let is_read =
            |entry: &Entry| read.iter().any(|it| (it.seq, it.at, &it.record) == (entry.seq, entry.at, &entry.record));
        all.iter().filter(|entry| !is_read(entry)).map(|entry| entry.seq).collect::<Vec<_>>()
    };

    assert_eq!(left_out(Routine::Nowhere), [1, 2, 6, 7, 11, 12, 16, 17]);
    assert_eq!(left_out(Routine::AtNumbers(9..11)), [1, 2, 16, 17]);
    assert_eq!(left_out(Routine::AtTimes(at(2000).wall_ms..at(2500).wall_ms)), [1, 2, 6, 7, 16, 17]);
}

#[test]
fn the_events_among_many_routine_records_are_read_without_unpacking_those() {
    let dir = tempfile::tempdir().unwrap();
    let (mut journal, _) = Journal::open(dir.path(), ROOMY).unwrap();
    let routine = vec![Record::ClockError { pair: "nexus".into(), error_ms: None }; 100];
    for n in 0..3 {
        journal.append(at(n), &[&routine[..], &[started()], &routine].concat(), false).unwrap();
        journal.rotate(at(n), &snapshot()).unwrap();
    }
    let skimmed = || {
        let is_event = |entry: &mut Entry| !matches!(entry.record, Record::ClockError { .. });
        let read = read_some_from(dir.path(), 0, &Routine::Nowhere, is_event).unwrap();
        Vec::from_iter(read.into_iter().map(|entry| (entry.seq, entry.at, entry.record)))
    };
    let (all, events) = (read_all(dir.path()).unwrap(), skimmed());

    assert_eq!(pack_all(dir.path()), 2);
    assert_eq!(read_all(dir.path()).unwrap(), all);
    let packed = fs::read(file(&dir, 2, "packed")).unwrap();
    let head = packed.split_inclusive(|byte| *byte == b'\n').nth(1).unwrap();
    fs::write(file(&dir, 2, "packed"), [line::sha256(head).as_bytes(), b"\n", head].concat()).unwrap();

    assert_eq!(events.len(), 6);
    assert_eq!(skimmed(), events);
}

#[test]
fn a_list_of_events_that_differs_from_the_records_is_found_by_the_full_read() {
    let routine = vec![Record::ClockError { pair: "nexus".into(), error_ms: None }; 100];
    let packed_with = |first: &[Record]| {
        let dir = tempfile::tempdir().unwrap();
        Journal::open(dir.path(), ROOMY).unwrap().0.append(at(0), &[first, &routine].concat(), false).unwrap();
        let packed = packed::pack(&fs::read(file(&dir, 1, "jsonl")).unwrap()).unwrap();
        let [_digest, head, records] = Vec::from_iter(packed.splitn(3, |byte| *byte == b'\n'))[..] else { panic!() };
        (serde_json::from_slice::<serde_json::Value>(head).unwrap(), records.to_vec())
    };
    let (mut head, records) = packed_with(&[started()]);

    for (events, is_sound) in
        [(vec![started()], true), (vec![], false), (vec![verdict()], false), (vec![started(), started()], false)]
    {
        head["events"] = packed_with(&events).0["events"].clone();
        let rest = [head.to_string().as_bytes(), b"\n", &records].concat();
        let mut unpacked = packed::Unpacked::of([line::sha256(&rest).as_bytes(), b"\n", &rest].concat()).unwrap();

        assert_eq!(unpacked.read_to_end(&mut Vec::new()).is_ok(), is_sound, "{events:?}");
    }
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
        let skimmed = read_some_from(dir.path(), 0, &Routine::Nowhere, |_| false).map(drop);
        let results = [segment::check(dir.path()), read_all(dir.path()).map(drop), skimmed];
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
