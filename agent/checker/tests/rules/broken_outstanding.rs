//! Journals that break the rules about stops that the daemon has left at a site.

use understudy_checker::Invariant::X9;
use understudy_core::{Record, RunKind, Site};

use crate::journals::*;

#[test]
fn a_restart_without_an_earlier_stop_breaks_x9() {
    let restart = with_run(&forced(), |run| run.kind = RunKind::Restart);

    breaks(&restart, X9, "starts a Nexus that the daemon has not left stopped or read-only");
}

#[test]
fn closing_the_stop_of_a_site_that_users_have_left_breaks_x9() {
    let resumed = Record::WritesResumed { pair: name(), site: Site::Remote };
    let mut journal = on_clone();
    journal.push((journal[journal.len() - 1].0, resumed));

    breaks(&journal, X9, "a stop was taken for undone");
}
