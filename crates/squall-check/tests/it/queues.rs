//! Tests the work queue checker: a correct queue must pass whatever happens to requests and
//! workers, and each injected bug must be reported.

use std::collections::BTreeSet;

use squall_check::{Verdict, queue};
use squall_history::formats::edn;
use squall_history::{Event, History, Kind, Process, Value};

use crate::generate::seeds;
use crate::simulated::Chance;

/// A bug injected into the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mistake {
    HandOutReserved,
    ObeyAnyToken,
    NeverRunOut,
    IgnorePriority,
    NewestFirst,
    HandOutEarly,
    TryOnceMore,
    ForgetDeadLetters,
    IgnoreKeys,
    DropOldest,
    AcceptTooMany,
    ForgetFailed,
    ForgetCompletion,
    GiveUpEarly,
    SameToken,
    Invent,
}

const MISTAKES: &[(Mistake, &str)] = &[
    (Mistake::HandOutReserved, "two-workers"),
    (Mistake::ObeyAnyToken, "late-worker"),
    (Mistake::NeverRunOut, "lost-job"),
    (Mistake::IgnorePriority, "wrong-priority"),
    (Mistake::NewestFirst, "order"),
    (Mistake::HandOutEarly, "too-early"),
    (Mistake::TryOnceMore, "too-many-attempts"),
    (Mistake::ForgetDeadLetters, "lost-job"),
    (Mistake::IgnoreKeys, "duplicate"),
    (Mistake::DropOldest, "lost-job"),
    (Mistake::AcceptTooMany, "overfull"),
    (Mistake::ForgetFailed, "lost-job"),
    (Mistake::ForgetCompletion, "duplicate"),
    (Mistake::GiveUpEarly, "given-up-early"),
    (Mistake::SameToken, "token-reused"),
    (Mistake::Invent, "phantom"),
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
    is_over: bool,
    is_dead: bool,
}

/// A simulated queue that handles requests sequentially.
struct Queue {
    jobs: Vec<Job>,
    token: i64,
    mistake: Option<Mistake>,
}

#[derive(Clone, Debug)]
enum Asked {
    Enqueue { value: i64, priority: i64, delay_ms: u64 },
    Dequeue { lease_ms: u64 },
    Of { f: &'static str, value: i64, id: i64, token: i64 },
    DeadLetters,
}

/// A response: a value or an error name.
type Answer = Result<Value, &'static str>;

fn int(int: u64) -> Value {
    Value::uint(int)
}

impl Asked {
    const fn f(&self) -> &'static str {
        match self {
            Self::Enqueue { .. } => "enqueue",
            Self::Dequeue { .. } => "dequeue",
            Self::Of { f, .. } => f,
            Self::DeadLetters => "dead_letters",
        }
    }

    fn value(&self) -> Value {
        match *self {
            Self::Enqueue { value, priority, delay_ms } => Value::record([
                ("job", value.into()),
                ("priority", priority.into()),
                ("delay_ms", int(delay_ms)),
                ("attempts", int(ATTEMPTS)),
                ("key", Value::str(format!("k{value}"))),
                ("limit", int(LIMIT as u64)),
            ]),
            Self::Dequeue { lease_ms } => Value::record([("lease_ms", int(lease_ms))]),
            Self::Of { value, id, token, .. } => {
                Value::record([("job", value.into()), ("id", id.into()), ("token", token.into())])
            }
            Self::DeadLetters => Value::Nil,
        }
    }
}

fn with(value: &Value, more: &[(&str, i64)]) -> Value {
    let pairs = value.as_pairs().unwrap_or_default().into_iter();
    let pairs = pairs.map(|(key, value)| (key.clone(), value.clone()));
    Value::map(pairs.chain(more.iter().map(|&(key, int)| (Value::keyword(key), int.into()))))
}

impl Queue {
    fn is(&self, mistake: Mistake) -> bool {
        self.mistake == Some(mistake)
    }

    fn end_attempt(&mut self, at: usize, now_ms: u64) {
        let more = u64::from(self.is(Mistake::TryOnceMore));
        let less = u64::from(self.is(Mistake::GiveUpEarly));
        let is_forgotten = self.is(Mistake::ForgetFailed);
        let job = &mut self.jobs[at];
        job.lease = None;
        job.failures += 1;
        job.ready_ms = now_ms + job.failures;
        job.is_dead = job.failures >= ATTEMPTS + more - less;
        job.is_over = job.is_dead || is_forgotten;
    }

    fn pass(&mut self, now_ms: u64) {
        for at in 0..self.jobs.len() {
            let is_over = self.jobs[at].lease.is_some_and(|(_, until_ms)| until_ms <= now_ms);
            if is_over && !self.is(Mistake::NeverRunOut) {
                self.end_attempt(at, now_ms);
            }
        }
    }

    fn next(&self, now_ms: u64) -> Option<usize> {
        let is_free = |job: &Job| {
            let is_due = job.ready_ms <= now_ms || self.is(Mistake::HandOutEarly);
            let is_free = job.lease.is_none() || self.is(Mistake::HandOutReserved);
            !job.is_over && is_free && is_due
        };
        let rank = |at: &usize| {
            let job = &self.jobs[*at];
            let priority = if self.is(Mistake::IgnorePriority) { 0 } else { job.priority };
            let age = if self.is(Mistake::NewestFirst) { -job.id } else { job.id };
            (priority, age)
        };
        (0..self.jobs.len()).filter(|&at| is_free(&self.jobs[at])).min_by_key(rank)
    }

    fn take(&mut self, asked: &Asked, now_ms: u64) -> Answer {
        self.pass(now_ms);
        let value = asked.value();
        match *asked {
            Asked::Enqueue { value: job, priority, delay_ms } => {
                let known = self.jobs.iter().find(|it| it.value == job);
                if let Some(known) = known.filter(|_| !self.is(Mistake::IgnoreKeys)) {
                    return Ok(with(&value, &[("id", known.id)]));
                }
                let waits = |it: &&Job| it.lease.is_none() && !it.is_over;
                if self.jobs.iter().filter(waits).count() >= LIMIT {
                    if self.is(Mistake::DropOldest) {
                        let oldest = self.jobs.iter_mut().find(|it| waits(&&**it));
                        oldest.into_iter().for_each(|it| it.is_over = true);
                    } else if !self.is(Mistake::AcceptTooMany) {
                        return Err("temporarily-unavailable");
                    }
                }
                let id = self.jobs.len() as i64 + 100;
                let (ready_ms, failures, lease) = (now_ms + delay_ms, 0, None);
                let (is_over, is_dead) = (false, false);
                let new =
                    Job { value: job, id, priority, ready_ms, failures, lease, is_over, is_dead };
                self.jobs.push(new);
                Ok(with(&value, &[("id", id)]))
            }
            Asked::Dequeue { lease_ms } => {
                let at = self.next(now_ms).ok_or("not-yet")?;
                self.token += i64::from(!self.is(Mistake::SameToken));
                let token = self.token;
                let job = &mut self.jobs[at];
                job.lease = Some((token, now_ms + lease_ms));
                let name =
                    if self.mistake == Some(Mistake::Invent) { -job.value } else { job.value };
                Ok(with(&value, &[("job", name), ("id", job.id), ("token", token)]))
            }
            Asked::Of { f, id, token, .. } => {
                let at =
                    self.jobs.iter().position(|job| job.id == id).ok_or("key-does-not-exist")?;
                let lease = self.jobs[at].lease.filter(|_| !self.jobs[at].is_over);
                let is_its = lease.is_some_and(|(own, _)| own == token);
                if !(is_its || lease.is_some() && self.is(Mistake::ObeyAnyToken)) {
                    return Err("precondition-failed");
                }
                match f {
                    "complete" if self.is(Mistake::ForgetCompletion) => {}
                    "complete" => (self.jobs[at].is_over, self.jobs[at].lease) = (true, None),
                    "fail" => self.end_attempt(at, now_ms),
                    _ => self.jobs[at].lease = Some((token, now_ms + 20)),
                }
                Ok(value)
            }
            Asked::DeadLetters => {
                let is_kept = !self.is(Mistake::ForgetDeadLetters);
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
    held: Option<(i64, i64, i64)>,
    /// The pending request, the time it takes effect, the time of its response, and the response.
    asked: Option<(Asked, u64, u64, Option<Answer>)>,
}

fn push(
    history: &mut History,
    now_ms: u64,
    kind: Kind,
    who: i64,
    (f, value): (&'static str, Value),
) {
    let mut event = Event::new(kind, Process::Client(who), f, value);
    event.time = now_ms * 1_000_000;
    event.is_final = now_ms > MAIN_MS;
    history.push(event);
}

const MAIN_MS: u64 = 400;

fn end(history: &mut History, now_ms: u64, who: i64, asked: &Asked, answer: &Answer) {
    let (kind, value) = match answer {
        Ok(value) => (Kind::Ok, value.clone()),
        Err(_) => (Kind::Fail, asked.value()),
    };
    push(history, now_ms, kind, who, (asked.f(), value));
    if let (Err(error), Some(event)) = (answer, history.events.last_mut()) {
        event.error = Some(Value::list([Value::keyword(*error)]));
    }
}

fn draw(chance: &mut Chance, client: &Client, next_value: &mut i64) -> Option<Asked> {
    if let Some((value, id, token)) = client.held {
        let f = ["complete", "complete", "fail", "heartbeat", "", ""][chance.below(6)];
        return (!f.is_empty()).then_some(Asked::Of { f, value, id, token });
    }
    if chance.below(5) < 2 {
        return Some(Asked::Dequeue { lease_ms: 20 });
    }
    // Occasionally enqueue the same job again.
    let value = if *next_value > 1 && chance.below(5) == 0 { *next_value - 1 } else { *next_value };
    *next_value = (*next_value).max(value + 1);
    let delay_ms = if value % 4 == 0 { 30 } else { 0 };
    Some(Asked::Enqueue { value, priority: value / 2 % 2, delay_ms })
}

/// Generates the client history of a queue, optionally with an injected bug.
pub(crate) fn history(seed: u64, mistake: Option<Mistake>) -> History {
    let (chance, mut history) = (&mut Chance(seed), History::default());
    let mut queue = Queue { jobs: Vec::new(), token: 0, mistake };
    let mut clients: Vec<Client> =
        (0..4).map(|process| Client { process, ..Client::default() }).collect();
    let mut next_value = 1;
    // Lost responses can mask a bug, so buggy queues lose fewer of them.
    let losses = if mistake.is_some() { 150 } else { 20 };
    for now_ms in 0..=MAIN_MS {
        for client in &mut clients {
            let who = client.process;
            let Some((asked, effect_ms, end_ms, answer)) = &mut client.asked else {
                if now_ms < MAIN_MS - 20
                    && chance.below(6) == 0
                    && let Some(asked) = draw(chance, client, &mut next_value)
                {
                    push(&mut history, now_ms, Kind::Invoke, who, (asked.f(), asked.value()));
                    let effect_ms = now_ms + 1 + chance.below(5) as u64;
                    let end_ms = effect_ms + chance.below(5) as u64;
                    client.asked = Some((asked, effect_ms, end_ms, None));
                }
                continue;
            };
            if *effect_ms == now_ms && chance.below(losses) > 0 {
                *answer = Some(queue.take(asked, now_ms));
            }
            if *end_ms > now_ms {
                continue;
            }
            let (asked, answer) = (asked.clone(), answer.take());
            client.asked = None;
            let Some(answer) = answer.filter(|_| chance.below(losses) > 0) else {
                push(&mut history, now_ms, Kind::Info, who, (asked.f(), asked.value()));
                *client = Client { process: who + 10, ..Client::default() };
                continue;
            };
            end(&mut history, now_ms, who, &asked, &answer);
            match (&asked, &answer) {
                (Asked::Dequeue { .. }, Ok(value)) => {
                    let get = |name| value.get(name).and_then(Value::as_int).unwrap_or(0);
                    client.held = Some((get("job"), get("id"), get("token")));
                }
                (Asked::Of { f: "heartbeat", .. }, Ok(_)) | (Asked::Enqueue { .. }, _) => {}
                _ => client.held = None,
            }
        }
    }
    drain(&mut history, &mut queue);
    history
}

/// Runs the final phase: one client processes the remaining jobs and reads the dead-letter queue.
fn drain(history: &mut History, queue: &mut Queue) {
    let mut now_ms = MAIN_MS + 1_000;
    let mut ask = |now_ms: u64, asked: &Asked| {
        push(history, now_ms, Kind::Invoke, 99, (asked.f(), asked.value()));
        let answer = queue.take(asked, now_ms);
        end(history, now_ms, 99, asked, &answer);
        answer
    };
    for _ in 0..2 {
        for _ in 0..100 {
            let Ok(value) = ask(now_ms, &Asked::Dequeue { lease_ms: 20 }) else { break };
            let get = |name| value.get(name).and_then(Value::as_int).unwrap_or(0);
            let (value, id, token) = (get("job"), get("id"), get("token"));
            ask(now_ms, &Asked::Of { f: "complete", value, id, token }).ok();
            now_ms += 1;
        }
        now_ms += queue::LATE_MS + 100;
    }
    ask(now_ms, &Asked::Dequeue { lease_ms: 20 }).ok();
    ask(now_ms, &Asked::DeadLetters).ok();
}

/// Returns the history of a correct queue for an even seed, and of a buggy one for an odd seed.
pub(crate) fn any(seed: u64) -> History {
    let wrong = MISTAKES[usize::try_from(seed / 2).unwrap_or(0) % MISTAKES.len()].0;
    history(seed, (seed % 2 == 1).then_some(wrong))
}

#[test]
fn correct_queue_is_never_broken() {
    let mut held = 0_u64;
    for seed in seeds(3_000) {
        let history = history(seed, None);
        let outcome = queue::check(&history);
        let text = || format!("seed {seed}: {outcome:#?}\n{}", edn::write(&history));
        assert_ne!(outcome.verdict, Verdict::Broken, "{}", text());
        held += u64::from(outcome.verdict == Verdict::Held);
    }
    assert!(held > 2_700, "{held} held");
}

#[test]
fn every_injected_bug_is_reported() {
    for &(mistake, class) in MISTAKES {
        let mut named = 0;
        let mut found = BTreeSet::new();
        for seed in 0..100 {
            let outcome = queue::check(&history(seed, Some(mistake)));
            let names = outcome.anomalies.iter().map(|anomaly| anomaly.class.name);
            let names: BTreeSet<&str> = names.collect();
            named += u64::from(names.contains(class));
            found.extend(names);
        }
        println!("{mistake:?}: {class} in {named} of 100 histories, in all {found:?}");
        assert!(named > 5, "{mistake:?}: {class} in {named} histories, but {found:?}");
    }
}
