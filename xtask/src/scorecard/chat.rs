//! Compares the chat server with ngircd and nats-server, using the `crowd` benchmark.

use super::comparison::Benchmark;
use super::{Effort, Figure};
use crate::Error;
use crate::measure::number_at;

static BENCHMARK: Benchmark = Benchmark::new("crowd", ["1", "2"]);

/// Returns the throughput relative to ngircd in a room of 100 clients.
pub(super) fn throughput_vs_ngircd(effort: Effort) -> Result<Figure, Error> {
    room_throughput_ratio(effort, "hundred", "ngircd")
}

/// Returns the throughput relative to nats-server in a room of 100 clients.
pub(super) fn throughput_vs_nats(effort: Effort) -> Result<Figure, Error> {
    room_throughput_ratio(effort, "hundred", "nats")
}

/// Returns the throughput relative to ngircd in a room of 1,000 clients.
pub(super) fn large_room_throughput_vs_ngircd(effort: Effort) -> Result<Figure, Error> {
    room_throughput_ratio(effort, "thousand", "ngircd")
}

/// Returns the p99 delivery latency with 1,000 readers.
pub(super) fn delivery_latency(effort: Effort) -> Result<Figure, Error> {
    let (output, load) = BENCHMARK.cached_output(effort)?;
    let irc = number_at(&output, "/thousand/p99_ms/1")?;
    let nats = number_at(&output, "/thousand/p99_ms/2")?;
    let note = format!("20 messages/s; ngircd {irc:.1} ms, nats-server {nats:.1} ms; {load}");
    Ok(Figure { value: number_at(&output, "/thousand/p99_ms/0")?, note })
}

/// Returns the p99 delivery latency with 10,000 readers.
pub(super) fn large_room_delivery_latency(effort: Effort) -> Result<Figure, Error> {
    let (output, load) = BENCHMARK.cached_output(effort)?;
    let nats = number_at(&output, "/crowd/p99_ms/1")?;
    let note = format!("4 messages/s; nats-server {nats:.1} ms; {load}");
    Ok(Figure { value: number_at(&output, "/crowd/p99_ms/0")?, note })
}

/// Returns the memory per idle connection.
pub(super) fn idle_connection_memory(effort: Effort) -> Result<Figure, Error> {
    let (output, load) = BENCHMARK.cached_output(effort)?;
    let few = number_at(&output, "/idle/hundred")? / 1e3;
    let note = format!("with 10,000 clients in one room; {few:.1} kB with 1,000; {load}");
    Ok(Figure { value: number_at(&output, "/idle/thousand")? / 1e3, note })
}

/// How long the slowest client of a killed member waits for its next message.
pub(super) fn failover_time(effort: Effort) -> Result<Figure, Error> {
    let (output, load) = BENCHMARK.cached_output(effort)?;
    let [few, many] = ["hundred", "thousand"].map(|name| &output["resume"][name]);
    for report in [few, many] {
        let is_complete = report["gaps"] == 0 && report["repeats"] == 0;
        if !is_complete || report["all_have_all"] != true {
            return Err(Error::Answer(format!("messages were lost or duplicated: {report}")));
        }
    }
    let many = format!("{:.1} s with 10,000", number_at(many, "/seconds")?);
    let note = format!("1,000 clients on three members, no gaps or duplicates; {many}; {load}");
    Ok(Figure { value: number_at(&output, "/resume/hundred/seconds")?, note })
}

fn room_throughput_ratio(effort: Effort, size: &str, peer: &str) -> Result<Figure, Error> {
    let (output, load) = BENCHMARK.cached_output(effort)?;
    let ours = number_at(&output, &format!("/{size}/deliveries/0"))?;
    let irc = number_at(&output, &format!("/{size}/deliveries/1"))?;
    let nats = number_at(&output, &format!("/{size}/deliveries/2"))?;
    let note = format!(
        "{ours:.0} deliveries/s, ngircd {irc:.0}, nats-server {nats:.0}; median of 3 rounds; \
         {load}"
    );
    Ok(Figure { value: number_at(&output, &format!("/{size}/{peer}"))?, note })
}
