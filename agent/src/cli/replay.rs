//! `replay`: replays recorded events and shows which decisions would differ.

use std::path::Path;

use understudy_core::Policy;
use understudy_words::text::{Page, date_time};

use super::outcome::{Exit, Failure, Outcome, print};
use crate::store::replay::{Replayed, Side, replay as play};

/// How many differences are listed; `--json` prints all of them.
const SHOWN: usize = 200;

/// `replay` of what lies at `path`, under `rules` instead of those of then.
pub fn replay(path: &Path, rules: Option<&Policy>, pair: Option<&str>, json: bool) -> Outcome {
    let mut replayed = play(path, rules).map_err(|error| Failure::new(Exit::Usage, error))?;
    replayed.differences.retain(|difference| pair.is_none() || difference.pair.as_deref() == pair);
    print(json, &replayed, in_words)?;
    Ok(if replayed.differences.is_empty() { Exit::Done } else { Exit::Failed })
}

fn in_words(replayed: &Replayed) -> String {
    let Replayed { recordings, events, decisions, differences } = replayed;
    let mut page = Page::default();
    for difference in differences.iter().take(SHOWN) {
        let sign = if difference.side == Side::Then { '-' } else { '+' };
        let pair = difference.pair.as_deref().unwrap_or("-");
        page.line(format!("{}  {pair}  {sign} {}", date_time(difference.wall_ms), difference.decision));
    }
    if differences.len() > SHOWN {
        page.line(format!("… and {} more: use --json for all of them", differences.len() - SHOWN));
    }
    let found = match differences.len() {
        0 => "no difference".to_owned(),
        n => format!("{n} differences (- decided then, + decided now)"),
    };
    page.line(format!("{recordings} recordings, {events} events, {decisions} recorded decisions: {found}"));
    page.into()
}
