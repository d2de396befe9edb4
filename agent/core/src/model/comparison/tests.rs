use super::*;

const HOUR_MS: i64 = 3_600_000;
const POLICY: ComparePolicy = ComparePolicy { within: Duration::from_secs(20 * 3600) };

#[test]
fn a_first_comparison_resumes_where_it_stopped_and_proves_nothing_until_it_has_read_everything() {
    let first = round(None, 1, None, 0).end(&(0..60).into(), &none());
    assert_eq!((first.proven, first.whole_wall_ms), (None, None));

    let second = round(Some(&first), 2, Some(&[3]), 1);

    assert_eq!(second.queue().collect::<Vec<_>>(), [3].into_iter().chain(60..100).collect::<Vec<_>>());
    let done = all_of(second, &[]);
    assert_eq!((done.proven, done.whole_wall_ms), (Some(point(2)), Some(0)));
}

#[test]
fn a_point_is_not_proven_while_a_changed_object_is_unread_even_if_the_next_point_leaves_it_alone() {
    let cut_short = round(Some(&equal()), 2, Some(&[7, 9]), 1).end(&(7..8).into(), &none());

    let next = round(Some(&cut_short), 3, Some(&[]), 2);

    assert_eq!(cut_short.proven, Some(point(1)));
    assert_eq!(next.queue().collect::<Vec<_>>(), [9]);
}

#[test]
fn a_difference_keeps_the_earlier_point_proven_until_the_object_is_equal_again() {
    let damaged = all_of(round(Some(&equal()), 2, Some(&[7]), 1), &[7]);
    let still = all_of(round(Some(&damaged), 3, Some(&[]), 2), &[7]);
    let repaired = all_of(round(Some(&still), 4, Some(&[7]), 3), &[]);

    assert_eq!([damaged.proven, still.proven, repaired.proven], [1, 1, 4].map(|n| Some(point(n))));
    assert!(!still.is_equal() && repaired.is_equal());
}

#[test]
fn a_difference_in_an_object_that_has_not_changed_leaves_no_point_proven() {
    let found = all_of(round(Some(&equal()), 2, Some(&[]), HOUR_MS), &[4]);

    assert_eq!(found.proven, None);
}

#[test]
fn passes_read_each_object_within_the_stated_time_and_catch_up_after_a_stop() {
    let (mut known, mut read_at) = (equal(), [0; 100]);
    for hour in 1..100 {
        let next = round(Some(&known), hour, Some(&[]), hour * HOUR_MS);
        assert_eq!(next.queue().count(), 10);
        next.queue().for_each(|object| read_at[usize::try_from(object).unwrap()] = hour * HOUR_MS);
        known = all_of(next, &[]);
        assert!(read_at.iter().all(|at| Some(*at) >= known.whole_wall_ms) && !known.is_overdue(POLICY, hour * HOUR_MS));
    }

    for is_overdue in [true, false] {
        known = all_of(round(Some(&known), 130, Some(&[]), 130 * HOUR_MS), &[]);
        assert_eq!((known.is_overdue(POLICY, 130 * HOUR_MS), known.is_behind(POLICY)), (is_overdue, is_overdue));
    }
}

#[test]
fn everything_is_compared_again_after_a_resync_or_without_the_earlier_point() {
    let resynced = Comparison { image_id: "earlier".into(), ..equal() };

    for (known, changed, proven) in [(resynced, Some(&[][..]), None), (equal(), None, Some(point(1)))] {
        let next = round(Some(&known), 2, changed, 1);

        assert_eq!(next.queue().count(), 100);
        assert_eq!(next.end(&none(), &none()).proven, proven);
    }
}

#[test]
fn scattered_changes_are_read_in_one_round_and_only_objects_that_differ_are_listed() {
    let of = |number| Compared {
        image_id: "1083".into(),
        objects: 500_000,
        object_bytes: 4 << 20,
        snapshot: 1,
        point: Some(point(number)),
    };
    let scattered: ObjectSet = (0..1500).map(|n| n * 300).collect();
    let known = Comparison::begin_round(None, of(1), None, POLICY, 0).end(&(0..500_000).into(), &none());
    let next = Comparison::begin_round(Some(&known), of(2), Some(scattered.clone()), POLICY, 1);
    assert_eq!(next.at_least(), 1500);

    let found = next.end(&scattered, &scattered);

    assert_eq!((found.differing.len(), found.differing.without(&scattered)), (1000, none()));
    assert_eq!(scattered.without(&found.differing).without(&found.unchecked), none());
}

#[test]
fn what_an_image_without_points_has_grown_by_is_unchecked() {
    let of = |objects| Compared { image_id: "1083".into(), objects, object_bytes: 4 << 20, snapshot: 1, point: None };
    let known = all_of(Comparison::begin_round(None, of(10), None, POLICY, 0), &[]);

    let grown = Comparison::begin_round(Some(&known), of(30), None, POLICY, 1).end(&none(), &none());

    assert_eq!(grown.unchecked, (10..30).into());
}

#[test]
fn a_preference_reads_back_as_it_was_noted() {
    for within_ms in [None, Some(180_000)] {
        let preference = Preference { proven: point(5), within_ms };

        assert_eq!(Preference::decode(&preference.encode()), Some(preference));
    }
    assert_eq!(Preference::decode("understudy-point-5 soon"), None);
}

fn round(known: Option<&Comparison>, number: i64, changed: Option<&[u64]>, now_wall_ms: i64) -> Round {
    let of = Compared {
        image_id: "1083".into(),
        objects: 100,
        object_bytes: 4 << 20,
        snapshot: number.unsigned_abs(),
        point: Some(point(number)),
    };
    Comparison::begin_round(known, of, changed.map(|all| all.iter().copied().collect()), POLICY, now_wall_ms)
}

#[test]
fn an_accepted_difference_is_remembered_until_its_objects_are_compared_again() {
    let mut accepted = all_of(round(Some(&equal()), 2, Some(&[7]), 0), &[7]);
    accepted.accept_differences();

    for changed in [None, Some(&[3][..])] {
        let unfinished = round(Some(&accepted), 3, changed, 0).end(&none(), &none());
        assert!(unfinished.has_accepted_difference);
        assert!(!all_of(round(Some(&unfinished), 4, Some(&[]), 0), &[]).has_accepted_difference);
    }
}

fn all_of(round: Round, differing: &[u64]) -> Comparison {
    let checked = round.queue().collect();
    round.end(&checked, &differing.iter().copied().collect())
}

fn equal() -> Comparison {
    all_of(round(None, 1, None, 0), &[])
}

fn point(taken_ms: i64) -> RecoveryPoint {
    RecoveryPoint { taken_ms }
}

fn none() -> ObjectSet {
    ObjectSet::default()
}
