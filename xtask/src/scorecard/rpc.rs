//! Compares `squall-rpc` with tarpc, using the program in `benches/rpc`.

use super::{Effort, Figure};
use crate::measure::{Program, describe_load_average, number_at};
use crate::{Error, root};

/// Returns the calls per second relative to tarpc, for the number of callers at which that is
/// lower.
pub(super) fn call_rate_vs_tarpc(_: Effort) -> Result<Figure, Error> {
    let benches = root().join("benches");
    let run = Program::new("cargo").args(["run", "--release", "--locked", "--quiet"]);
    let run = run.current_dir(&benches.join("rpc")).env("CARGO_TARGET_DIR", benches.join("target"));
    let (mut value, mut note) = (f64::INFINITY, String::new());
    for line in run.run_checked()?.json_lines()? {
        value = value.min(number_at(&line, "/ratio")?);
        let [callers, own, other] = ["callers", "squall", "tarpc"].map(|name| &line[name]);
        note.push_str(&format!("{callers} in flight: {own} calls/s, tarpc {other}; "));
    }
    Ok(Figure { value, note: note + &describe_load_average() })
}
