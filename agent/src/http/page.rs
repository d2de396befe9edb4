//! The page: the state of every pair, for a browser.
//!
//! In: what `status` says, reports and the history, and who reads them. Out: HTML that needs nothing else, works without JavaScript,
//! and takes everything that others have said as text: [`maud`] escapes it, and `one_line` shows hidden characters. Nothing here
//! asks or changes anything; `api` serves it. Start reading at [`overview()`] and [`pair()`].

mod chart;
mod entrance;
mod frame;
mod history;
mod note;
mod overview;
mod pair;
mod question;
mod report;
mod run;
mod standing;

pub use entrance::{again, log_in};
pub use frame::{POLICY, Reader, STILL_POLICY};
pub use history::past;
pub use note::note;
pub use overview::overview;
pub use pair::pair;
pub use question::alone as question;
pub use report::{report, report_file};

#[cfg(test)]
mod tests;
