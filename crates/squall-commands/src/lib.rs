//! The commands that simulate clusters and check histories: `test`, `hunt`, `bench`, `play`,
//! `demo`, `replay`, `analyze`, `check`, `view`, `serve`, `doc` and `doctor`.
//!
//! **Internal to squall.**
//!
//! - A sweep and `squall merge` feed the same per-seed entries to one tally, which is why their
//!   reports are equal.
//! - `squall serve` is read-only and serves only the run directory. Node output is shown as plain
//!   text, and only the playback page has a script.

pub mod cli;

pub mod analyze;
pub mod bench;
pub mod check;
pub mod demo;
pub mod doc;
pub mod doctor;
pub mod hunt;
pub mod play;
pub mod replay;
pub mod runs;
pub mod serve;
pub mod test;
pub mod view;

mod changed_files;
mod closing_line;
mod command;
mod deprecated;
mod envelope;
mod minimal_plan;
mod run_description;
mod saved;
mod search_limits;
mod servers;
mod shards;
mod simulation;
mod story;
mod violation_report;

pub use self::closing_line::set_course_detector;
