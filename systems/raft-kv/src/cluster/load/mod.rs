//! Background load for a key-value store: clients that write and read its keys.
//!
//! Requests come in threes. The first writes a key, the second reads it from another member right
//! away, and the third reads a key written half a round earlier from a third member. Every
//! acknowledged write is therefore checked before its key is overwritten.

mod client;
mod schedule;

mod checker;

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, OnceLock};
use std::thread;
use std::time::Instant;

use crate::client::{Client, RedisReply};
use serde_json::{Value as Json, json};
use squall_cluster::load::SentenceKind;
use squall_history::{Event, Kind};

use self::checker::OnlineChecker;
use self::client::{LoadClient, key_name};
use self::schedule::KEYS;
use crate::cluster::requests::LOAD_KEY_PREFIX;
use squall_cluster::Cluster;
use squall_cluster::load::{
    CLIENTS, Clients, FINISH_MAX, JUDGED_EVERY, Pacer, RETRY_DELAY, TIMEOUT,
};
use squall_cluster::lock;

#[derive(Debug)]
struct LoadState {
    cluster: Arc<Mutex<Cluster>>,
    members: Vec<SocketAddr>,
    pacer: Arc<Pacer>,
    /// For each unresponsive member, the time until which it is avoided.
    avoided_until: Mutex<Vec<Option<Instant>>>,
    /// The key prefix, which is set once the keys have been cleared.
    prefix: OnceLock<String>,
    history: Mutex<LoadHistory>,
    started_at: Instant,
}

/// The clients' history and the outcomes of their writes.
#[derive(Debug, Default)]
struct LoadHistory {
    /// Events that have not been checked yet.
    events: Vec<Event>,
    /// The total number of events, and how many of them have been checked.
    event_count: u64,
    checked_count: u64,
    /// The number of pending requests.
    pending_count: u64,
    acknowledged: u64,
    refused: u64,
    unknown: u64,
}

/// Starts the clients of a key-value store.
pub(super) fn start_register_clients(
    cluster: Arc<Mutex<Cluster>>,
    pacer: Arc<Pacer>,
) -> Arc<dyn Clients> {
    let members: Vec<_> = lock(&cluster).addresses();
    let shared = Arc::new(LoadState {
        cluster,
        pacer,
        avoided_until: Mutex::new(vec![None; members.len()]),
        members,
        prefix: OnceLock::new(),
        history: Mutex::default(),
        started_at: Instant::now(),
    });
    let starter = Arc::clone(&shared);
    thread::spawn(move || {
        starter.clear_keys();
        for number in 1..=CLIENTS {
            let shared = Arc::clone(&starter);
            thread::spawn(move || LoadClient::new(shared, number).run());
        }
        starter.run_checker();
    });
    Arc::new(LoadHandle(shared))
}

/// A handle for finishing the load.
#[derive(Debug)]
struct LoadHandle(Arc<LoadState>);

impl Clients for LoadHandle {
    /// Reads every key from every member one last time.
    fn finish(&self) -> bool {
        let Self(shared) = self;
        let deadline = Instant::now() + FINISH_MAX;
        let wait = || {
            thread::sleep(RETRY_DELAY);
            Instant::now() < deadline
        };
        while lock(&shared.history).pending_count > 0 && wait() {}
        if shared.prefix.get().is_some() {
            // No other client uses this id; see `LoadClient::renew_client_id`.
            let mut last = LoadClient::new(Arc::clone(shared), CLIENTS + 1);
            let members = shared.members.len();
            let mut all = (0..KEYS).flat_map(|key| (0..members).map(move |at| (key, at)));
            let is_complete = all.all(|(key, at)| {
                while !last.can_read_from(key, at) {
                    if !wait() {
                        return false;
                    }
                }
                true
            });
            if !is_complete {
                return false;
            }
        }
        let is_judged = || {
            // The checker sleeps while the load is idle.
            shared.pacer.wake();
            let seen = lock(&shared.history);
            seen.checked_count == seen.event_count
        };
        while !is_judged() && wait() {}
        is_judged()
    }
}

impl LoadState {
    /// Deletes the keys left by earlier runs. A deletion with an unknown outcome could still take
    /// effect later, so each retry uses a new prefix.
    fn clear_keys(&self) {
        for (attempt, at) in (1_u64..).zip(self.members.iter().cycle()) {
            let prefix = if attempt == 1 {
                LOAD_KEY_PREFIX.to_owned()
            } else {
                format!("{LOAD_KEY_PREFIX}{attempt}")
            };
            // Delete the keys one at a time, since a sharded store keeps them in different groups.
            let remove = |client: &mut Client, key| {
                let name = key_name(&prefix, key);
                matches!(client.call(&[b"DEL", name.as_bytes()]), Ok(RedisReply::Number(_)))
            };
            let client = Client::connect(*at, TIMEOUT);
            if client.is_ok_and(|mut client| (0..KEYS).all(|key| remove(&mut client, key))) {
                self.prefix.set(prefix).ok();
                return;
            }
            thread::sleep(RETRY_DELAY);
        }
    }

    /// Records a client event and returns its index in the history.
    fn record_event(&self, mut event: Event) -> u64 {
        let mut seen = lock(&self.history);
        // Indices start at 1. Interactive requests are not part of the history and use 0.
        seen.event_count += 1;
        event.index = seen.event_count;
        event.time = u64::try_from(self.started_at.elapsed().as_nanos()).unwrap_or(u64::MAX);
        let is_write = event.f == "write";
        match event.kind {
            Kind::Invoke => seen.pending_count += 1,
            kind => {
                seen.pending_count -= 1;
                seen.acknowledged += u64::from(is_write && kind == Kind::Ok);
                seen.refused += u64::from(is_write && kind == Kind::Fail);
                seen.unknown += u64::from(is_write && kind == Kind::Info);
            }
        }
        seen.events.push(event);
        seen.event_count
    }

    /// Checks the clients' history in an endless loop.
    fn run_checker(&self) {
        let mut checker = OnlineChecker::default();
        loop {
            let is_all_seen = || {
                let seen = lock(&self.history);
                seen.pending_count == 0 && seen.events.is_empty()
            };
            let rate = self.pacer.wait_for_change(JUDGED_EVERY, is_all_seen);
            let events = std::mem::take(&mut lock(&self.history).events);
            let count = events.len() as u64;
            let broken = checker.process_events(events);
            let mut verdict = checker.verdict();
            let LoadHistory { acknowledged, refused, unknown, .. } = *lock(&self.history);
            let lost = checker.lost_write_count();
            verdict["counts"] = json!({
                "acknowledged": acknowledged, "refused": refused, "unknown": unknown, "lost": lost,
            });
            verdict["load"] = rate.into();
            self.publish_verdict(verdict, broken);
            // The final check reads the verdict as soon as all events count as checked.
            lock(&self.history).checked_count += count;
        }
    }

    fn publish_verdict(&self, verdict: Json, broken: Option<String>) {
        let mut cluster = lock(&self.cluster);
        cluster.verdict = verdict;
        if let Some(text) = broken {
            cluster.report(SentenceKind::Broken, &text);
        }
    }
}
