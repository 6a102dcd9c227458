//! Observes the messages between nodes in a short, fault-free run.

use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use squall_collections::{SortedMap, SortedSet};
use squall_history::trace::{Kind, Line};
use squall_world::{Plan, Report, World};

use super::{build, services, trace_header};
use crate::plan::RunError;
use crate::plan::generate::{LeaderMessage, TrafficSummary};

/// Maximum number of message types collected as fault triggers.
const MESSAGE_TYPES_MAX: usize = 64;
/// Minimum duration of an election, in ns. A leader that appears sooner must have been fixed from
/// the start.
const ELECTION_NS_MIN: u64 = 50_000_000;

/// Runs a plan in virtual time, and returns a summary of the traffic between its nodes.
///
/// # Errors
/// If the plan cannot be run.
pub fn observe_traffic(plan: &Arc<Plan>) -> Result<(Report, TrafficSummary), RunError> {
    let Observation { report, traffic, .. } = observe(build(plan)?, plan);
    Ok((report, traffic))
}

/// The result of an observed run.
pub(crate) struct Observation {
    pub(crate) report: Report,
    pub(crate) traffic: TrafficSummary,
    /// Whether a node wrote to its simulated disk.
    pub(crate) has_disk_writes: bool,
    /// Whether a node called a service over the network.
    pub(crate) uses_services: bool,
}

/// Runs a plan's World, and observes its nodes.
pub(crate) fn observe(mut world: World, plan: &Plan) -> Observation {
    let recorder = TrafficRecorder { nodes: plan.nodes.clone(), ..TrafficRecorder::default() };
    let (words, writes) = (Arc::clone(&recorder.stats_by_type), Arc::clone(&recorder.has_writes));
    let uses_services = Arc::clone(&recorder.uses_services);
    world.record(Box::new(recorder), &trace_header(plan));
    let report = world.run();
    let traffic =
        words.lock().map(|words| summarize_traffic(&words, plan.nodes.len())).unwrap_or_default();
    Observation {
        report,
        traffic,
        has_disk_writes: writes.load(Ordering::Relaxed),
        uses_services: uses_services.load(Ordering::Relaxed),
    }
}

fn summarize_traffic(
    words: &SortedMap<String, MessageStats>,
    nodes_count: usize,
) -> TrafficSummary {
    let is_sign = |uses: &MessageStats| {
        let is_of_one = uses.from.len() == 1 && uses.to.len() + 1 == nodes_count;
        is_of_one && uses.first_ns >= ELECTION_NS_MIN
    };
    // A leader sends more messages than a candidate.
    let signs = words.iter().filter(|(_, uses)| is_sign(uses));
    let sign = signs.max_by_key(|(_, uses)| uses.count);
    TrafficSummary {
        message_types: words.keys().cloned().collect(),
        leader: sign.map(|(name, uses)| LeaderMessage {
            message_type: name.clone(),
            elected_us: uses.first_ns / 1_000,
        }),
    }
}

/// The senders and receivers of one message type.
#[derive(Debug, Default)]
struct MessageStats {
    count: u64,
    first_ns: u64,
    from: SortedSet<String>,
    to: SortedSet<String>,
}

/// A trace writer that collects message types.
#[derive(Default)]
struct TrafficRecorder {
    nodes: Vec<String>,
    line: Vec<u8>,
    stats_by_type: Arc<Mutex<SortedMap<String, MessageStats>>>,
    has_writes: Arc<AtomicBool>,
    uses_services: Arc<AtomicBool>,
}

impl TrafficRecorder {
    fn record_line(&self, line: &Line<'_>) {
        let is_node = |name: &str| self.nodes.iter().any(|node| node == name);
        if line.k == Kind::Disk && line.what_is_done.as_deref() == Some("write") {
            self.has_writes.fetch_or(is_node(&line.a), Ordering::Relaxed);
        }
        let (Some(to), Some(name)) = (&line.to, &line.name) else { return };
        self.uses_services.fetch_or(services::is_remote(to), Ordering::Relaxed);
        if line.k != Kind::Send || !is_node(&line.a) || !is_node(to) {
            return;
        }
        let Ok(mut words) = self.stats_by_type.lock() else { return };
        if words.len() < MESSAGE_TYPES_MAX || words.contains_key(name.as_ref()) {
            let first = || MessageStats { first_ns: line.t, ..MessageStats::default() };
            let uses = words.entry(name.to_string()).or_insert_with(first);
            uses.count += 1;
            uses.from.insert(line.a.to_string());
            uses.to.insert(to.to_string());
        }
    }
}

impl Write for TrafficRecorder {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        for piece in bytes.split_inclusive(|&b| b == b'\n') {
            self.line.extend_from_slice(piece);
            if piece.ends_with(b"\n") {
                let whole = std::mem::take(&mut self.line);
                // The header does not parse as an event and is skipped.
                if let Ok(line) = serde_json::from_slice(&whole) {
                    self.record_line(&line);
                }
            }
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
