//! HTTP clients for the background load, and the counts of their outcomes.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::thread;

use serde_json::{Value, json};
use squall_check::Verdict;
use squall_view::SentenceKind;
use squall_web::client::Client;

use super::super::cluster::Cluster;
use super::super::request::{Invocation, RequestOutcome, WebRequest};
use super::pace::Slot;
use super::{
    CLIENTS, JUDGED_EVERY, KEPT_RATE_MAX, Pacer, RETRY_DELAY, TIMEOUT, TOLD_RATE_MAX, lock,
};
use squall_page::verdict_from_results;
use squall_terminal::out::format_thousands;

/// The state shared by all clients of a system.
#[derive(Debug)]
pub struct Tally {
    /// The cluster under load.
    pub cluster: Arc<Mutex<Cluster>>,
    /// Spaces out the requests.
    pub pacer: Arc<Pacer>,
    members: Vec<SocketAddr>,
    /// The guarantee that the load checks.
    guarantee: &'static str,
    counts: Mutex<Counts>,
}

/// Request counts by outcome.
#[derive(Debug, Default)]
pub struct Counts {
    /// The number of busy clients, and the number of events so far.
    busy: u64,
    events: u64,
    /// Writes that a member has acknowledged.
    pub acknowledged: u64,
    refused: u64,
    unknown: u64,
    /// Acknowledged writes that are missing.
    pub lost: u64,
}

impl Tally {
    /// Creates a tally with all counts at zero.
    pub fn new(cluster: Arc<Mutex<Cluster>>, pacer: Arc<Pacer>, guarantee: &'static str) -> Self {
        let members = lock(&cluster).addresses();
        Self { cluster, pacer, members, guarantee, counts: Mutex::default() }
    }

    /// Starts the clients. Each calls its own `act` whenever a request is due.
    pub fn start_clients<A>(self: &Arc<Self>, act: impl Fn() -> A)
    where
        A: FnMut(&mut User, Slot) + Send + 'static,
    {
        for number in 1..=CLIENTS {
            let (mut user, mut act) = (User::new(Arc::clone(self), number), act());
            thread::spawn(move || {
                loop {
                    let slot = user.tally.pacer.next_slot();
                    user.tally.with_counts(|it| it.busy += 1);
                    act(&mut user, slot);
                    user.tally.with_counts(|it| it.busy -= 1);
                }
            });
        }
        let tally = Arc::clone(self);
        thread::spawn(move || {
            loop {
                let rate = tally.pacer.wait_for_change(JUDGED_EVERY, || !tally.is_busy());
                tally.publish_verdict(rate);
            }
        });
    }

    /// Returns a client that can use any member.
    pub fn client(&self) -> Client {
        Client::new(self.members.iter().map(|at| format!("http://{at}")).collect())
    }

    /// Returns one client per member.
    pub fn clients(&self) -> Vec<Client> {
        self.members.iter().map(|at| Client::new(vec![format!("http://{at}")])).collect()
    }

    /// Returns whether any client has a request in progress.
    pub fn is_busy(&self) -> bool {
        lock(&self.counts).busy > 0
    }

    /// Reads or updates the counts.
    pub fn with_counts<T>(&self, change: impl FnOnce(&mut Counts) -> T) -> T {
        change(&mut lock(&self.counts))
    }

    /// Counts and reports losses. `faults` has one sentence per loss, but only the first is shown.
    pub fn report_losses(&self, faults: &[String]) {
        let [first, others @ ..] = faults else { return };
        self.with_counts(|it| it.lost += faults.len() as u64);
        let text = match others.len() as u64 {
            0 => first.clone(),
            1 => format!("{first} 1 more is affected."),
            count => format!("{first} {} more are affected.", format_thousands(count)),
        };
        lock(&self.cluster).event_log.add_sentence(SentenceKind::Broken, &text);
    }

    /// Publishes the current verdict to pages.
    pub fn publish_verdict(&self, rate: u64) {
        let verdict = lock(&self.counts).verdict(self.guarantee, rate);
        lock(&self.cluster).verdict = verdict;
    }

    /// Publishes the current counts to the page.
    pub fn publish_counts(&self) {
        self.publish_verdict(self.pacer.rate());
    }
}

impl Counts {
    fn next_event_index(&mut self) -> u64 {
        self.events += 1;
        self.events
    }

    fn verdict(&self, promise: &str, rate: u64) -> Value {
        let outcome = match self {
            Self { lost: 1.., .. } => Verdict::Broken,
            Self { acknowledged: 0, .. } => Verdict::NotExercised,
            _ => Verdict::Held,
        };
        let promise = json!({ "name": promise, "verdict": outcome.as_str(), "anomalies": [] });
        let mut verdict =
            verdict_from_results(&json!({ "verdict": outcome.as_str(), "promises": [promise] }));
        verdict["counts"] = json!({
            "acknowledged": self.acknowledged,
            "refused": self.refused,
            "unknown": self.unknown,
            "lost": self.lost,
        });
        verdict["load"] = rate.into();
        verdict
    }
}

/// A client that sends one request at a time.
#[derive(Debug)]
pub struct User {
    tally: Arc<Tally>,
    process: i64,
    /// One HTTP client per member.
    clients: Vec<Client>,
}

impl User {
    fn new(tally: Arc<Tally>, number: u64) -> Self {
        Self { process: number.cast_signed(), clients: tally.clients(), tally }
    }

    /// Sends a request to member `at`, modulo the number of members.
    pub fn send(&mut self, request: &impl WebRequest, at: u64, slot: Slot) -> RequestOutcome {
        let at = usize::try_from(at).unwrap_or(0) % self.clients.len();
        let asking = Invocation { process: self.process, at, request };
        let is_logged = slot.rate <= KEPT_RATE_MAX
            || slot.rate <= TOLD_RATE_MAX && lock(&self.tally.cluster).is_watched();
        let index = self.tally.with_counts(Counts::next_event_index);
        if is_logged {
            lock(&self.tally.cluster).record_invocation(asking, index);
        }
        let known = request.ask_by(&mut self.clients[at], TIMEOUT);
        let index = self.tally.with_counts(Counts::next_event_index);
        if is_logged {
            lock(&self.tally.cluster).record_completion(asking, &known, index);
        }
        if !matches!(known, RequestOutcome::Done(_)) {
            thread::sleep(RETRY_DELAY);
        }
        known
    }

    /// Like [`User::send`], but for writes, whose outcomes are counted.
    pub fn send_write(&mut self, request: &impl WebRequest, at: u64, slot: Slot) -> RequestOutcome {
        let known = self.send(request, at, slot);
        self.tally.with_counts(|it| match known {
            RequestOutcome::Done(_) => it.acknowledged += 1,
            RequestOutcome::Refused(_) => it.refused += 1,
            RequestOutcome::Unknown(_) => it.unknown += 1,
        });
        if matches!(known, RequestOutcome::Unknown(_)) {
            // After an unknown outcome, continue under a new client id; see `squall_history`.
            self.process += CLIENTS.cast_signed();
        }
        known
    }
}
