//! Compares the World with other simulators, using the program in `benches/`.

use std::sync::Mutex;

use serde_json::Value;

use super::peers::versus;
use super::{Effort, Figure};
use crate::Error;
use crate::measure::{Program, load, number_at};

/// The program's cached output, with the machine's load at the time.
static CACHED_OUTPUT: Mutex<Option<(Value, String)>> = Mutex::new(None);

/// Returns the message rate between two nodes with one request in flight, relative to the fastest
/// other simulator.
pub(super) fn ping_one(_: Effort) -> Result<Figure, Error> {
    figure("ping-1", "messages/s")
}

/// Returns the relative message rate with 64 requests in flight, the capacity of a turmoil socket.
pub(super) fn ping_many(_: Effort) -> Result<Figure, Error> {
    figure("ping-64", "messages/s")
}

/// Returns the simulation speed for a cluster that only sends heartbeats, relative to the fastest
/// other simulator.
pub(super) fn idle(_: Effort) -> Result<Figure, Error> {
    figure("idle", "simulated s/s")
}

fn figure(name: &str, unit: &str) -> Result<Figure, Error> {
    let mut said = CACHED_OUTPUT
        .lock()
        .map_err(|_| Error::Answer(String::from("an earlier benchmark panicked")))?;
    if said.is_none() {
        let ran = Program::new(versus()?).args(["simulators"]).run_checked()?;
        let value = ran.json_lines()?.pop().unwrap_or_default();
        *said = Some((value, load()));
    }
    let (said, load) = said.as_ref().expect("the cache was just filled");
    let rates = &said[name];
    let note = format!(
        "`versus simulators`: {} {unit}, turmoil {}, madsim {}; 1 ms latency, CPU time, median of \
         7 rounds; {load}",
        rates["squall"], rates["turmoil"], rates["madsim"]
    );
    Ok(Figure { value: number_at(rates, "/ratio")?, note })
}
