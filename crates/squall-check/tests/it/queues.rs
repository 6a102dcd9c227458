//! Tests the work queue checker: a correct queue must pass whatever happens to requests and
//! workers, and each injected bug must be reported.

use std::collections::BTreeSet;

use squall_check::{Verdict, queue};
use squall_history::formats::edn;
use squall_history::{Event, History, Kind, Process, Value};

use crate::generate::seeds;
use crate::simulated_objects::SplitMix64;

/// A bug injected into the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InjectedBug {
    DeliverReserved,
    AcceptAnyToken,
    NeverExpire,
    IgnorePriority,
    NewestFirst,
    DeliverEarly,
    ExtraAttempt,
    LoseDeadLetters,
    IgnoreKeys,
    DropOldest,
    AcceptTooMany,
    LoseFailed,
    LoseCompletion,
    TooFewAttempts,
    ReuseToken,
    PhantomJob,
}

const BUGS: &[(InjectedBug, &str)] = &[
    (InjectedBug::DeliverReserved, "two-workers"),
    (InjectedBug::AcceptAnyToken, "late-worker"),
    (InjectedBug::NeverExpire, "lost-job"),
    (InjectedBug::IgnorePriority, "wrong-priority"),
    (InjectedBug::NewestFirst, "order"),
    (InjectedBug::DeliverEarly, "too-early"),
    (InjectedBug::ExtraAttempt, "too-many-attempts"),
    (InjectedBug::LoseDeadLetters, "lost-job"),
    (InjectedBug::IgnoreKeys, "duplicate"),
    (InjectedBug::DropOldest, "lost-job"),
    (InjectedBug::AcceptTooMany, "overfull"),
    (InjectedBug::LoseFailed, "lost-job"),
    (InjectedBug::LoseCompletion, "duplicate"),
    (InjectedBug::TooFewAttempts, "given-up-early"),
    (InjectedBug::ReuseToken, "token-reused"),
    (InjectedBug::PhantomJob, "phantom"),
];

const LIMIT: usize = 6;
const ATTEMPTS: u64 = 2;

/// A job in the queue.
#[derive(Clone, Debug)]
struct Job {
    value: i64,
    id: i64,
    priority: i64,
    ready_ms: u64,
    failures: u64,
    lease: Option<(i64, u64)>,
    is_finished: bool,
    is_dead: bool,
}

/// A simulated queue that handles requests sequentially.
struct Queue {
    jobs: Vec<Job>,
    token: i64,
    bug: Option<InjectedBug>,
}

#[derive(Clone, Debug)]
enum QueueRequest {
    Enqueue { value: i64, priority: i64, delay_ms: u64 },
    Dequeue { lease_ms: u64 },
    JobAction { f: &'static str, value: i64, id: i64, token: i64 },
    DeadLetters,
}

/// A response: a value or an error name.
type QueueResponse = Result<Value, &'static str>;

fn uint_value(int: u64) -> Value {
    Value::uint(int)
}

impl QueueRequest {
    const fn function_name(&self) -> &'static str {
        match self {
            Self::Enqueue { .. } => "enqueue",
            Self::Dequeue { .. } => "dequeue",
            Self::JobAction { f, .. } => f,
            Self::DeadLetters => "dead_letters",
        }
    }

    fn to_value(&self) -> Value {
        match *self {
            Self::Enqueue { value, priority, delay_ms } => Value::record([
                ("job", value.into()),
                ("priority", priority.into()),
                ("delay_ms", uint_value(delay_ms)),
                ("attempts", uint_value(ATTEMPTS)),
                ("key", Value::str(format!("k{value}"))),
                ("limit", uint_value(LIMIT as u64)),
            ]),
            Self::Dequeue { lease_ms } => Value::record([("lease_ms", uint_value(lease_ms))]),
            Self::JobAction { value, id, token, .. } => {
                Value::record([("job", value.into()), ("id", id.into()), ("token", token.into())])
            }
            Self::DeadLetters => Value::Nil,
        }
    }
}

fn with_fields(value: &Value, more: &[(&str, i64)]) -> Value {
    let pairs = value.as_pairs().unwrap_or_default().into_iter();
    let pairs = pairs.map(|(key, value)| (key.clone(), value.clone()));
    Value::map(pairs.chain(more.iter().map(|&(key, int)| (Value::keyword(key), int.into()))))
}

impl Queue {
    fn has_bug(&self, mistake: InjectedBug) -> bool {
        self.bug == Some(mistake)
    }

    fn end_attempt(&mut self, at: usize, now_ms: u64) {
        let more = u64::from(self.has_bug(InjectedBug::ExtraAttempt));
        let less = u64::from(self.has_bug(InjectedBug::TooFewAttempts));
        let is_forgotten = self.has_bug(InjectedBug::LoseFailed);
        let job = &mut self.jobs[at];
        job.lease = None;
        job.failures += 1;
        job.ready_ms = now_ms + job.failures;
        job.is_dead = job.failures >= ATTEMPTS + more - less;
        job.is_finished = job.is_dead || is_forgotten;
    }

    fn expire_leases(&mut self, now_ms: u64) {
        for at in 0..self.jobs.len() {
            let is_over = self.jobs[at].lease.is_some_and(|(_, until_ms)| until_ms <= now_ms);
            if is_over && !self.has_bug(InjectedBug::NeverExpire) {
                self.end_attempt(at, now_ms);
            }
        }
    }

    fn next_ready_job(&self, now_ms: u64) -> Option<usize> {
        let is_free = |job: &Job| {
            let is_due = job.ready_ms <= now_ms || self.has_bug(InjectedBug::DeliverEarly);
            let is_free = job.lease.is_none() || self.has_bug(InjectedBug::DeliverReserved);
            !job.is_finished && is_free && is_due
        };
        let rank = |at: &usize| {
            let job = &self.jobs[*at];
            let priority = if self.has_bug(InjectedBug::IgnorePriority) { 0 } else { job.priority };
            let age = if self.has_bug(InjectedBug::NewestFirst) { -job.id } else { job.id };
            (priority, age)
        };
        (0..self.jobs.len()).filter(|&at| is_free(&self.jobs[at])).min_by_key(rank)
    }

    fn handle_request(&mut self, asked: &QueueRequest, now_ms: u64) -> QueueResponse {
        self.expire_leases(now_ms);
        let value = asked.to_value();
        match *asked {
            QueueRequest::Enqueue { value: job, priority, delay_ms } => {
                let known = self.jobs.iter().find(|it| it.value == job);
                if let Some(known) = known.filter(|_| !self.has_bug(InjectedBug::IgnoreKeys)) {
                    return Ok(with_fields(&value, &[("id", known.id)]));
                }
                let waits = |it: &&Job| it.lease.is_none() && !it.is_finished;
                if self.jobs.iter().filter(waits).count() >= LIMIT {
                    if self.has_bug(InjectedBug::DropOldest) {
                        let oldest = self.jobs.iter_mut().find(|it| waits(&&**it));
                        oldest.into_iter().for_each(|it| it.is_finished = true);
                    } else if !self.has_bug(InjectedBug::AcceptTooMany) {
                        return Err("temporarily-unavailable");
                    }
                }
                let id = self.jobs.len() as i64 + 100;
                let (ready_ms, failures, lease) = (now_ms + delay_ms, 0, None);
                let (is_finished, is_dead) = (false, false);
                let new = Job {
                    value: job,
                    id,
                    priority,
                    ready_ms,
                    failures,
                    lease,
                    is_finished,
                    is_dead,
                };
                self.jobs.push(new);
                Ok(with_fields(&value, &[("id", id)]))
            }
            QueueRequest::Dequeue { lease_ms } => {
                let at = self.next_ready_job(now_ms).ok_or("not-yet")?;
                self.token += i64::from(!self.has_bug(InjectedBug::ReuseToken));
                let token = self.token;
                let job = &mut self.jobs[at];
                job.lease = Some((token, now_ms + lease_ms));
                let name =
                    if self.bug == Some(InjectedBug::PhantomJob) { -job.value } else { job.value };
                Ok(with_fields(&value, &[("job", name), ("id", job.id), ("token", token)]))
            }
            QueueRequest::JobAction { f, id, token, .. } => {
                let at =
                    self.jobs.iter().position(|job| job.id == id).ok_or("key-does-not-exist")?;
                let lease = self.jobs[at].lease.filter(|_| !self.jobs[at].is_finished);
                let is_its = lease.is_some_and(|(own, _)| own == token);
                if !(is_its || lease.is_some() && self.has_bug(InjectedBug::AcceptAnyToken)) {
                    return Err("precondition-failed");
                }
                match f {
                    "complete" if self.has_bug(InjectedBug::LoseCompletion) => {}
                    "complete" => (self.jobs[at].is_finished, self.jobs[at].lease) = (true, None),
                    "fail" => self.end_attempt(at, now_ms),
                    _ => self.jobs[at].lease = Some((token, now_ms + 20)),
                }
                Ok(value)
            }
            QueueRequest::DeadLetters => {
                let is_kept = !self.has_bug(InjectedBug::LoseDeadLetters);
                let dead = self.jobs.iter().filter(|job| job.is_dead && is_kept);
                Ok(dead.map(|job| Value::Int(job.value)).collect())
            }
        }
    }
}

/// A client and its current state.
#[derive(Clone, Debug, Default)]
struct Client {
    process: i64,
    reserved_job: Option<(i64, i64, i64)>,
    /// The pending request, the time it takes effect, the time of its response, and the response.
    pending: Option<(QueueRequest, u64, u64, Option<QueueResponse>)>,
}

fn push_event(
    history: &mut History,
    now_ms: u64,
    kind: Kind,
    who: i64,
    (f, value): (&'static str, Value),
) {
    let mut event = Event::new(kind, Process::Client(who), f, value);
    event.time = now_ms * 1_000_000;
    event.is_final = now_ms > MAIN_PHASE_MS;
    history.push(event);
}

const MAIN_PHASE_MS: u64 = 400;

fn push_completion(
    history: &mut History,
    now_ms: u64,
    who: i64,
    asked: &QueueRequest,
    answer: &QueueResponse,
) {
    let (kind, value) = match answer {
        Ok(value) => (Kind::Ok, value.clone()),
        Err(_) => (Kind::Fail, asked.to_value()),
    };
    push_event(history, now_ms, kind, who, (asked.function_name(), value));
    if let (Err(error), Some(event)) = (answer, history.events.last_mut()) {
        event.error = Some(Value::list([Value::keyword(*error)]));
    }
}

fn random_request(
    chance: &mut SplitMix64,
    client: &Client,
    next_value: &mut i64,
) -> Option<QueueRequest> {
    if let Some((value, id, token)) = client.reserved_job {
        let f = ["complete", "complete", "fail", "heartbeat", "", ""][chance.random_below(6)];
        return (!f.is_empty()).then_some(QueueRequest::JobAction { f, value, id, token });
    }
    if chance.random_below(5) < 2 {
        return Some(QueueRequest::Dequeue { lease_ms: 20 });
    }
    // Occasionally enqueue the same job again.
    let value =
        if *next_value > 1 && chance.random_below(5) == 0 { *next_value - 1 } else { *next_value };
    *next_value = (*next_value).max(value + 1);
    let delay_ms = if value % 4 == 0 { 30 } else { 0 };
    Some(QueueRequest::Enqueue { value, priority: value / 2 % 2, delay_ms })
}

/// Generates the client history of a queue, optionally with an injected bug.
pub(crate) fn generate_history(seed: u64, bug: Option<InjectedBug>) -> History {
    let (chance, mut history) = (&mut SplitMix64(seed), History::default());
    let mut queue = Queue { jobs: Vec::new(), token: 0, bug };
    let mut clients: Vec<Client> =
        (0..4).map(|process| Client { process, ..Client::default() }).collect();
    let mut next_value = 1;
    // Lost responses can mask a bug, so buggy queues lose fewer of them.
    let losses = if bug.is_some() { 150 } else { 20 };
    for now_ms in 0..=MAIN_PHASE_MS {
        for client in &mut clients {
            let who = client.process;
            let Some((asked, effect_ms, end_ms, answer)) = &mut client.pending else {
                if now_ms < MAIN_PHASE_MS - 20
                    && chance.random_below(6) == 0
                    && let Some(asked) = random_request(chance, client, &mut next_value)
                {
                    push_event(
                        &mut history,
                        now_ms,
                        Kind::Invoke,
                        who,
                        (asked.function_name(), asked.to_value()),
                    );
                    let effect_ms = now_ms + 1 + chance.random_below(5) as u64;
                    let end_ms = effect_ms + chance.random_below(5) as u64;
                    client.pending = Some((asked, effect_ms, end_ms, None));
                }
                continue;
            };
            if *effect_ms == now_ms && chance.random_below(losses) > 0 {
                *answer = Some(queue.handle_request(asked, now_ms));
            }
            if *end_ms > now_ms {
                continue;
            }
            let (asked, answer) = (asked.clone(), answer.take());
            client.pending = None;
            let Some(answer) = answer.filter(|_| chance.random_below(losses) > 0) else {
                push_event(
                    &mut history,
                    now_ms,
                    Kind::Info,
                    who,
                    (asked.function_name(), asked.to_value()),
                );
                *client = Client { process: who + 10, ..Client::default() };
                continue;
            };
            push_completion(&mut history, now_ms, who, &asked, &answer);
            match (&asked, &answer) {
                (QueueRequest::Dequeue { .. }, Ok(value)) => {
                    let get = |name| value.get(name).and_then(Value::as_int).unwrap_or(0);
                    client.reserved_job = Some((get("job"), get("id"), get("token")));
                }
                (QueueRequest::JobAction { f: "heartbeat", .. }, Ok(_))
                | (QueueRequest::Enqueue { .. }, _) => {}
                _ => client.reserved_job = None,
            }
        }
    }
    drain_queue(&mut history, &mut queue);
    history
}

/// Runs the final phase: one client processes the remaining jobs and reads the dead-letter queue.
fn drain_queue(history: &mut History, queue: &mut Queue) {
    let mut now_ms = MAIN_PHASE_MS + 1_000;
    let mut ask = |now_ms: u64, asked: &QueueRequest| {
        push_event(history, now_ms, Kind::Invoke, 99, (asked.function_name(), asked.to_value()));
        let answer = queue.handle_request(asked, now_ms);
        push_completion(history, now_ms, 99, asked, &answer);
        answer
    };
    for _ in 0..2 {
        for _ in 0..100 {
            let Ok(value) = ask(now_ms, &QueueRequest::Dequeue { lease_ms: 20 }) else { break };
            let get = |name| value.get(name).and_then(Value::as_int).unwrap_or(0);
            let (value, id, token) = (get("job"), get("id"), get("token"));
            ask(now_ms, &QueueRequest::JobAction { f: "complete", value, id, token }).ok();
            now_ms += 1;
        }
        now_ms += queue::LATE_MS + 100;
    }
    ask(now_ms, &QueueRequest::Dequeue { lease_ms: 20 }).ok();
    ask(now_ms, &QueueRequest::DeadLetters).ok();
}

/// Returns the history of a correct queue for an even seed, and of a buggy one for an odd seed.
pub(crate) fn random_history(seed: u64) -> History {
    let wrong = BUGS[usize::try_from(seed / 2).unwrap_or(0) % BUGS.len()].0;
    generate_history(seed, (seed % 2 == 1).then_some(wrong))
}

#[test]
fn correct_queue_is_never_broken() {
    let mut held = 0_u64;
    for seed in seeds(3_000) {
        let history = generate_history(seed, None);
        let outcome = queue::check(&history);
        let text = || format!("seed {seed}: {outcome:#?}\n{}", edn::write(&history));
        assert_ne!(outcome.verdict, Verdict::Broken, "{}", text());
        held += u64::from(outcome.verdict == Verdict::Held);
    }
    assert!(held > 2_700, "{held} held");
}

#[test]
fn every_injected_bug_is_reported() {
    for &(mistake, class) in BUGS {
        let mut named = 0;
        let mut found = BTreeSet::new();
        for seed in 0..100 {
            let outcome = queue::check(&generate_history(seed, Some(mistake)));
            let names = outcome.anomalies.iter().map(|anomaly| anomaly.class.name);
            let names: BTreeSet<&str> = names.collect();
            named += u64::from(names.contains(class));
            found.extend(names);
        }
        println!("{mistake:?}: {class} in {named} of 100 histories, in all {found:?}");
        assert!(named > 5, "{mistake:?}: {class} in {named} histories, but {found:?}");
    }
}
