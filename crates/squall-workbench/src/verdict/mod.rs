//! The record of a run becomes a verdict. A new rule belongs in `check::run_checkers`, and a new
//! kind of finding or warning in `observations.rs`.

pub(crate) mod check;
pub(crate) mod decision;
pub(crate) mod fault_spans;
pub(crate) mod hangs;
pub(crate) mod liveness;
pub(crate) mod maelstrom;
pub(crate) mod observations;
pub(crate) mod perf;
pub(crate) mod progress;
pub(crate) mod recovery;
pub(crate) mod requests;
pub(crate) mod results;
pub(crate) mod run_record;
pub(crate) mod servers;
