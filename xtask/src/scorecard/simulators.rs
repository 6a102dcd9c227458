//! Compares the World with other simulators, using the program in `benches/`.

use std::sync::Mutex;

use serde_json::Value;

use super::peers::build_versus;
use super::{Effort, Figure};
use crate::Error;
use crate::measure::{Program, describe_load_average, number_at};

/// The program's cached output, with the machine's load at the time.
static CACHED_OUTPUT: Mutex<Option<(Value, String)>> = Mutex::new(None);

/// Returns the message rate between two nodes with one request in flight, relative to the fastest
/// other simulator.
pub(super) fn sequential_ping_rate(_: Effort) -> Result<Figure, Error> {
    benchmark_figure("ping-1", "messages/s")
}

/// Returns the relative message rate with 64 requests in flight, the capacity of a turmoil socket.
pub(super) fn concurrent_ping_rate(_: Effort) -> Result<Figure, Error> {
    benchmark_figure("ping-64", "messages/s")
}

/// Returns the simulation speed for a cluster that only sends heartbeats, relative to the fastest
/// other simulator.
pub(super) fn idle_speed(_: Effort) -> Result<Figure, Error> {
    benchmark_figure("idle", "simulated s/s")
}

fn benchmark_figure(name: &str, unit: &str) -> Result<Figure, Error> {
    let mut output = CACHED_OUTPUT
        .lock()
        .map_err(|_| Error::Answer(String::from("an earlier benchmark panicked")))?;
    if output.is_none() {
        let ran = Program::new(build_versus()?).args(["simulators"]).run_checked()?;
        let value = ran.json_lines()?.pop().unwrap_or_default();
        *output = Some((value, describe_load_average()));
    }
    let (output, load) = output.as_ref().expect("the cache was just filled");
    let rates = &output[name];
    let note = format!(
        "`versus simulators`: {} {unit}, turmoil {}, madsim {}; 1 ms latency, CPU time, median of \
         7 rounds; {load}",
        rates["squall"], rates["turmoil"], rates["madsim"]
    );
    Ok(Figure { value: number_at(rates, "/ratio")?, note })
}
