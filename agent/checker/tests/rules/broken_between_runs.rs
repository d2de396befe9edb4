//! The standing fence and the recovery points. Each test changes one thing in a valid journal (X7, X8).

use std::time::Duration;

use crate::journals::*;
use understudy_checker::Invariant::{X7, X8};
use understudy_core::*;

#[test]
fn fencing_the_site_that_the_route_points_to_breaks_x7() {
    let routed_there = changed(&fenced_again(), |record| {
        if let Record::RefenceBegun { writers, .. } = record {
            writers.route = Routed::There;
        }
    });

    breaks(&routed_there, X7, "the route points to it");
}

#[test]
fn an_old_site_that_takes_writes_unreported_breaks_x7() {
    let mut journal = fenced_again();
    journal.truncate(position(&journal, |record| matches!(record, Record::OldSiteRead { .. })) + 1);
    let later = journal[journal.len() - 1].0 + Duration::from_secs(60);
    journal.push((later, Record::SeenAlive { pair: name() }));

    breaks(&journal, X7, "takes writes again, and this was not reported");
}

#[test]
fn a_newest_point_that_may_expire_breaks_x8() {
    let begun = Record::PointBegun {
        pair: name(),
        point: RecoveryPoint { taken_ms: 1 },
        protected: Some(vec![]),
        healthy: None,
    };

    let journal = after(&on_clone(), |record| matches!(record, Record::PointArrived { .. }), vec![begun]);

    breaks(&journal, X8, "may expire");
}
