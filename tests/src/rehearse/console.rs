//! Prints a rehearsal as it runs: one line per event, with the time since the start.

use std::time::Instant;

use understudy_agent::journal::Entry;
use understudy_core::SiteNames;
use understudy_words::records::sentence;

/// Where lines go.
#[derive(Debug, Clone, Copy)]
pub struct Console {
    began: Instant,
    quiet: bool,
}

impl Console {
    /// Prints to standard output, or not at all.
    #[must_use]
    pub fn new(quiet: bool) -> Self {
        Self { began: Instant::now(), quiet }
    }

    /// Prints a note about the testbed.
    pub fn say(&self, text: &str) {
        self.line(' ', text);
    }

    /// Prints an action of the scenario or an operator.
    pub fn event(&self, text: &str) {
        self.line('*', text);
    }

    /// Prints a journal record.
    pub fn record(&self, entry: &Entry) {
        if let Some(text) = sentence(&entry.record, &SiteNames::default()) {
            self.line('>', &text);
        }
    }

    fn line(&self, mark: char, text: &str) {
        if !self.quiet {
            println!("{:7.2} s {mark} {text}", self.began.elapsed().as_secs_f64());
        }
    }
}
