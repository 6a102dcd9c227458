//! Writes outside the history that are read back at the end of a run: the *witnesses*, which give
//! every shard data to lose before the first fault, and the final writes.

use std::time::Duration;

use serde_json::Value;
use squall_clients::Session;
use squall_node::{Refusal, code};
use squall_terminal::stop;
use squall_workload::{ProbeRequests, Request};
use squall_world::Finding;
use squall_world::real::{PROBE_LOST, PROBE_UNREAD};
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep};

use crate::new_finding;
use crate::sessions::{Connector, PORT_POLL_INTERVAL};

/// How long to write witnesses. A slow cluster gets fewer of them.
const WRITE_TIME_MAX: Duration = Duration::from_secs(3);
/// With this many witnesses for each shard, one that has none is unlikely.
const WITNESSES_PER_SHARD: u64 = 16;
/// The number of connections through which they are written.
const WRITERS: usize = 4;
/// A write may take this long to become visible, or as long as the recovery period if that is more.
const VISIBILITY_TIME_MIN: Duration = Duration::from_secs(3);

/// An acknowledged write: its key, and the request that finds it.
pub(crate) type Written = (u64, Request);

/// Writes that have not been found yet.
struct Search<'p> {
    probes: &'p ProbeRequests,
    /// The response to the reads before the writes.
    before: Value,
    /// Each write, and the last node that served its read without showing it.
    missing: Vec<(Written, Option<usize>)>,
    /// The last error, and its node.
    error: (usize, String),
}

impl Connector {
    /// Writes the witnesses, and returns those that were acknowledged.
    pub(crate) async fn write_witnesses(&self, probes: &ProbeRequests) -> Vec<Written> {
        let deadline = Instant::now() + WRITE_TIME_MAX;
        let wanted = self.config.plan.knobs.servers.shards.map(|it| it * WITNESSES_PER_SHARD);
        let count = wanted.and_then(|it| usize::try_from(it).ok()).unwrap_or(usize::MAX);
        let writer = |first: usize| {
            let witnesses = probes.witnesses.iter().take(count);
            let share: Vec<_> = witnesses.skip(first).step_by(WRITERS).cloned().collect();
            let (this, nodes) = (self.clone(), self.client_facing_nodes());
            spawn_local(async move {
                let (mut turn, mut written) = (first, Vec::new());
                let mut session = this.new_session(nodes[turn % nodes.len()], "c0");
                for (key, write, read) in share {
                    if Instant::now() >= deadline || stop::is_requested() {
                        break;
                    } else if this.send(&mut *session, &write).await.is_ok() {
                        written.push((key, read));
                    } else {
                        turn += 1;
                        session = this.new_session(nodes[turn % nodes.len()], "c0");
                    }
                }
                written
            })
        };
        let mut written = Vec::new();
        for task in (0..WRITERS).map(writer).collect::<Vec<_>>() {
            written.extend(task.await.unwrap_or_default());
        }
        written
    }

    /// Returns the state with which the final writes are compared, if it is safe to read.
    pub(crate) async fn read_before_writes(&self, probes: &ProbeRequests) -> Value {
        let mut functions = self.config.workload.functions.iter();
        let is_safe =
            |(_, read): &&Written| functions.any(|it| it.name == read.f && it.is_idempotent);
        let Some((_, read)) = probes.read_backs.first().filter(is_safe) else { return Value::Null };
        for node in self.client_facing_nodes() {
            if let Ok(fields) = self.send(&mut *self.new_session(node, "c0"), read).await {
                return fields;
            }
        }
        Value::Null
    }

    /// Looks for writes until some node shows each of them. `when` completes "were written".
    pub(crate) async fn read_back(
        &self,
        (probes, before): (&ProbeRequests, Value),
        written: Vec<Written>,
        when: &str,
    ) -> Option<Finding> {
        let (total, missing) = (written.len(), written.into_iter().map(|it| (it, None)).collect());
        let mut search = Search { probes, before, missing, error: Default::default() };
        let recovery = Duration::from_millis(self.config.plan.phases.recovery_ms);
        let mut progressed_at = Instant::now();
        let name = |node: usize| self.config.plan.nodes[node].clone();
        loop {
            let (count, idle) = (search.missing.len(), progressed_at.elapsed());
            for node in self.client_facing_nodes() {
                self.search_node(node, &mut search).await;
            }
            let lost: Vec<_> =
                search.missing.iter().filter_map(|(it, node)| Some((it, (*node)?))).collect();
            if search.missing.is_empty() {
                return None;
            } else if search.missing.len() < count {
                progressed_at = Instant::now();
            } else if let Some(((_, read), node)) = lost.first()
                && idle >= recovery.max(VISIBILITY_TIME_MIN)
            {
                let what = format!(
                    "{} of {total} writes that were acknowledged {when} cannot be found",
                    lost.len()
                );
                let raw = format!("{} {}", read.f, read.value);
                return Some(new_finding(PROBE_LOST, name(*node), what, raw, "read the logs"));
            } else if lost.is_empty() && idle >= self.config.init_timeout() || stop::is_requested()
            {
                let (node, error) = search.error;
                let what = format!(
                    "{count} of {total} writes that were acknowledged {when} cannot be read: \
                     {error}"
                );
                let help = "a shard may still be down";
                return Some(new_finding(PROBE_UNREAD, name(node), what, String::new(), help));
            }
            sleep(5 * PORT_POLL_INTERVAL).await;
        }
    }

    /// Reads the missing writes through one node, until a request times out.
    async fn search_node(&self, node: usize, search: &mut Search<'_>) {
        let mut session = self.new_session(node, "c0");
        let (mut previous, mut has_timed_out) = (None::<(Request, Result<Value, Refusal>)>, false);
        for ((key, read), mut lacking_node) in std::mem::take(&mut search.missing) {
            // One response shows all elements of a set.
            if !has_timed_out && previous.as_ref().is_none_or(|(request, _)| *request != read) {
                previous = Some((read.clone(), self.read(&mut *session, &read).await));
            }
            match previous.as_ref().filter(|_| !has_timed_out).map(|(_, response)| response) {
                Some(Ok(after)) if (search.probes.shows_write)(key, &search.before, after) => {
                    continue;
                }
                Some(Ok(_)) => lacking_node = Some(node),
                Some(Err(error)) => {
                    has_timed_out = error.code == code::TIMEOUT;
                    search.error = (node, error.text.clone());
                }
                None => {}
            }
            search.missing.push(((key, read), lacking_node));
        }
    }

    /// Sends a read. An error that means "no data" is an empty response.
    async fn read(&self, session: &mut dyn Session, read: &Request) -> Result<Value, Refusal> {
        match self.send(session, read).await {
            Err(it) if [code::KEY_DOES_NOT_EXIST, code::NOT_YET].contains(&it.code) => {
                Ok(Value::Null)
            }
            result => result,
        }
    }
}
