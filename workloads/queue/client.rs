//! `queue`: producers enqueue jobs, and workers process them.
//!
//! A worker usually completes its job. Sometimes it fails the job, extends the lease, overruns the
//! lease, or crashes. A producer that gets no response enqueues the job again with the same key. In
//! the final phase, workers drain the queue until the outcome of every accepted job is known.

use serde_json::{Value, json};
use squall_check::checkers::CheckSettings;
use squall_collections::{SortedMap, SortedSet};
use squall_node::{Duration, Random};
use squall_world::Plan;

use squall_workload::Body;
use squall_workload::{
    CRASH, Function, Machine, ProbeRequests, Request, Turn, Workload, field, is_integer,
    truncate_for_display,
};

/// The `queue` workload.
pub(crate) static QUEUE: Workload = Workload {
    name: "queue",
    help: "every job is processed, by one worker at a time",
    functions: &[
        Function { name: "enqueue", is_idempotent: false },
        Function { name: "dequeue", is_idempotent: false },
        Function { name: "complete", is_idempotent: false },
        Function { name: "fail", is_idempotent: false },
        Function { name: "heartbeat", is_idempotent: false },
        Function { name: "dead_letters", is_idempotent: true },
    ],
    has_final: true,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |plan| Box::new(QueueClients::new(plan)),
    check: |seen| seen.run_checker("queue", &CheckSettings::standard()),
    figures: &["accepted-count", "completed-count", "dead-count", "attempt-count", "late-count"],
    options: &[],
    promise: "every accepted job is done, by one worker at a time",
    rpcs: "enqueue {\"job\":any,\"priority\":int,\"delay_ms\":int,\"attempts\":int,\
         \"key\":str,\"limit\":int} \
         -> enqueue_ok {\"id\":int}, or error 22 if the queue is at its limit; dequeue \
         {\"lease_ms\":int} -> dequeue_ok {\"id\":int,\"job\":any,\"token\":int}, or error 15 if \
         no job is ready; complete {\"id\":int,\"token\":int} -> complete_ok, or error 22 if the \
         lease has expired; fail {\"id\":int,\"token\":int} -> fail_ok; heartbeat \
         {\"id\":int,\"token\":int} -> heartbeat_ok; dead_letters -> dead_letters_ok \
         {\"jobs\":[any]}",
};

/// The lease time as a number of worker operations, and its bounds in ms.
const LEASE_OPS: u64 = 4;
const LEASE_MS_MIN: u64 = 100;
const LEASE_MS_MAX: u64 = 3_000;
/// Maximum attempts per job, and maximum number of waiting jobs.
const ATTEMPTS_MAX: u64 = 3;
const WAITING_JOBS_MAX: u64 = 10;
/// One in this many jobs is enqueued again even though it was acknowledged.
const DUPLICATE_ONE_IN: u64 = 8;
/// Maximum number of requests for a job before a worker gives up on completing or failing it.
const REPORTS_MAX: u32 = 2;
/// In the final phase, the pause after an empty dequeue and the maximum number of retries.
const FINAL_PAUSE: Duration = Duration::from_millis(200);
const FINAL_RETRIES_MAX: u32 = 50;

#[derive(Clone, Debug)]
struct QueueClients {
    /// The optional request types and fields that the clients do not pass on to a real server.
    omitted: Vec<&'static str>,
    lease_ms: u64,
    jobs_count: u64,
    /// The job that each process holds.
    leases: SortedMap<i64, LeasedJob>,
    /// Each worker's last request, unless it succeeded.
    pending: SortedMap<usize, (i64, Request)>,
    /// The job that each worker will enqueue again.
    to_resend: SortedMap<usize, Request>,
    /// Accepted jobs that are not yet known to be finished.
    unfinished: SortedSet<String>,
    /// Jobs that are known to be finished or are dead letters.
    finished: SortedSet<String>,
    /// Clients that have just completed a job.
    just_completed: SortedSet<i64>,
    /// Each worker's number of empty responses in the final phase.
    empty_responses: SortedMap<usize, u32>,
    /// Number of jobs completed in the final phase.
    drained: usize,
}

/// A job leased to a worker.
#[derive(Clone, Debug)]
struct LeasedJob {
    job: Value,
    id: Value,
    token: Value,
    /// Number of slots that the worker skips before its next request.
    slots_to_skip: u64,
    report_count: u32,
}

impl QueueClients {
    fn new(plan: &Plan) -> Self {
        let workers = plan.knobs.clients.concurrency.unwrap_or(plan.nodes.len() as u64);
        let gap_ms = (plan.ops.gap_max_ns / 2).saturating_mul(workers) / 1_000_000;
        let functions = ["fail", "heartbeat", "dead_letters"];
        let fields = ["priority", "delay_ms", "attempts", "key", "limit", "lease_ms"];
        let clients = &plan.knobs.clients;
        let mut omitted =
            Vec::from_iter(functions.into_iter().filter(|f| !clients.uses_function(f)));
        omitted.extend(fields.into_iter().filter(|field| !clients.forwards_field(field)));
        if omitted.contains(&"dead_letters") {
            // A job that ran out of attempts would look lost.
            omitted.push("attempts");
        }
        Self {
            omitted,
            lease_ms: gap_ms.saturating_mul(LEASE_OPS).clamp(LEASE_MS_MIN, LEASE_MS_MAX),
            jobs_count: 0,
            leases: SortedMap::new(),
            pending: SortedMap::new(),
            to_resend: SortedMap::new(),
            unfinished: SortedSet::new(),
            finished: SortedSet::new(),
            just_completed: SortedSet::new(),
            empty_responses: SortedMap::new(),
            drained: 0,
        }
    }

    fn next_enqueue_request(&mut self, at: Turn, random: &mut Random) -> Request {
        // Without a key, a repeated enqueue would create a second job.
        let repeated = self.to_resend.remove(&at.worker).filter(|_| !self.omitted.contains(&"key"));
        if let Some(request) = repeated {
            return request;
        }
        self.jobs_count += 1;
        let job = self.jobs_count;
        let delay_ms = if random.below(6) == 0 { self.lease_ms / 2 + random.below(500) } else { 0 };
        build_request(
            "enqueue",
            &enqueue_fields(&json!(job), random.below(3), delay_ms),
            &self.omitted,
        )
    }

    fn next_dequeue_request(&self) -> Request {
        build_request("dequeue", &[("lease_ms", self.lease_ms.to_string())], &self.omitted)
    }

    /// Builds a `complete`, `fail` or `heartbeat` request for the job that `process` holds.
    fn leased_job_request(&mut self, process: i64, f: &'static str) -> Option<Request> {
        let held = self.leases.get_mut(&process)?;
        held.report_count += 1;
        let value = json!({ "job": held.job, "id": held.id, "token": held.token }).to_string();
        let fields = format!("\"id\":{},\"token\":{}", held.id, held.token);
        if held.report_count >= REPORTS_MAX && f != "heartbeat" {
            self.leases.remove(&process);
        }
        Some(Request { f, value, fields })
    }

    /// Handles a worker's last request if it did not succeed. An enqueue is retried. A job whose
    /// completion has an unknown outcome is no longer waited for.
    fn handle_unfinished_request(&mut self, at: Turn) {
        let Some((process, request)) = self.pending.remove(&at.worker) else { return };
        match request.f {
            "enqueue" => drop(self.to_resend.insert(at.worker, request)),
            "complete" if process != at.process => self.mark_finished(requested_job(&request)),
            _ => {}
        }
    }

    /// Marks jobs as finished.
    fn mark_finished(&mut self, jobs: impl IntoIterator<Item = String>) {
        for job in jobs {
            self.unfinished.remove(&job);
            self.finished.insert(job);
        }
    }

    fn track_request(&mut self, at: Turn, request: Request) -> Request {
        self.pending.insert(at.worker, (at.process, request.clone()));
        request
    }
}

/// Builds a request to enqueue a job.
pub(crate) fn enqueue_request(job: &Value, priority: u64, delay_ms: u64) -> Request {
    build_request("enqueue", &enqueue_fields(job, priority, delay_ms), &[])
}

fn enqueue_fields(job: &Value, priority: u64, delay_ms: u64) -> [(&'static str, String); 6] {
    [
        ("job", job.to_string()),
        ("priority", priority.to_string()),
        ("delay_ms", delay_ms.to_string()),
        ("attempts", ATTEMPTS_MAX.to_string()),
        ("key", json!(format!("k{job}")).to_string()),
        ("limit", WAITING_JOBS_MAX.to_string()),
    ]
}

/// Builds a request to lease a job for `lease_ms`.
pub(crate) fn dequeue_request(lease_ms: u64) -> Request {
    build_request("dequeue", &[("lease_ms", lease_ms.to_string())], &[])
}

/// Builds a request whose value in the history has the same fields as its body.
fn build_request(f: &'static str, fields: &[(&str, String)], omitted: &[&str]) -> Request {
    let fields = fields.iter().filter(|(name, _)| !omitted.contains(name));
    let fields: Vec<String> = fields.map(|(name, value)| format!("\"{name}\":{value}")).collect();
    let fields = fields.join(",");
    Request { f, value: format!("{{{fields}}}"), fields }
}

/// Returns the job that a request refers to, as JSON.
fn requested_job(request: &Request) -> Option<String> {
    let value: Value = serde_json::from_str(&request.value).ok()?;
    value.get("job").map(Value::to_string)
}

/// Returns the request's value, extended with the given fields of the reply.
fn value_with_reply_fields(
    request: &Request,
    reply: &Body<'_>,
    keys: &[&str],
) -> Result<String, String> {
    let mut value = request.value.trim_end_matches('}').to_owned();
    for key in keys {
        let comma = if value == "{" { "" } else { "," };
        value.push_str(&format!("{comma}\"{key}\":{}", field(reply, key)?.get()));
    }
    reply.deny_unknown_keys(keys)?;
    Ok(value + "}")
}

impl Machine for QueueClients {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        if at.is_down {
            return None;
        }
        self.handle_unfinished_request(at);
        if let Some(held) = self.leases.get_mut(&at.process) {
            if held.slots_to_skip > 0 {
                held.slots_to_skip -= 1;
                return None;
            }
            let f = match random.below(16) {
                0..=8 => "complete",
                9..=11 => "fail",
                12..=14 => "heartbeat",
                _ => {
                    return Some(Request {
                        f: CRASH,
                        value: "null".to_owned(),
                        fields: String::new(),
                    });
                }
            };
            let f = if self.omitted.contains(&f) { "complete" } else { f };
            let request = self.leased_job_request(at.process, f)?;
            return Some(self.track_request(at, request));
        }
        let puts = random.below(2) == 0;
        let request =
            if puts { self.next_enqueue_request(at, random) } else { self.next_dequeue_request() };
        Some(self.track_request(at, request))
    }

    fn last(&mut self, at: Turn) -> Option<Request> {
        self.handle_unfinished_request(at);
        self.leases.remove(&at.process);
        Some(self.next_dequeue_request())
    }

    fn further(&mut self, at: Turn) -> Option<(Duration, Request)> {
        self.handle_unfinished_request(at);
        if self.leases.contains_key(&at.process) {
            let request = self.leased_job_request(at.process, "complete")?;
            return Some((Duration::ZERO, self.track_request(at, request)));
        }
        if self.just_completed.remove(&at.process) {
            // A node that hands out completed jobs again would keep the workers going forever.
            self.drained += 1;
            let known = self.unfinished.len() + self.finished.len() + FINAL_RETRIES_MAX as usize;
            let jobs = known.saturating_add(usize::try_from(self.jobs_count).unwrap_or(usize::MAX));
            return (self.drained <= jobs).then(|| (Duration::ZERO, self.next_dequeue_request()));
        }
        let empty_responses = self.empty_responses.entry(at.worker).or_default();
        *empty_responses += 1;
        // On every other attempt, check whether the missing jobs are dead letters.
        if *empty_responses % 2 == 1 {
            let request = Request::without_fields("dead_letters");
            return Some((Duration::ZERO, request));
        }
        let is_over = self.unfinished.is_empty() || *empty_responses > 2 * FINAL_RETRIES_MAX;
        (!is_over).then(|| (FINAL_PAUSE, self.next_dequeue_request()))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        match request.f {
            "enqueue" => value_with_reply_fields(request, reply, &["id"]),
            "dequeue" => {
                let token = field(reply, "token")?.get();
                if !is_integer(token) {
                    return Err(format!(
                        "\"token\" must be an integer, got {}",
                        truncate_for_display(token)
                    ));
                }
                value_with_reply_fields(request, reply, &["job", "id", "token"])
            }
            "dead_letters" => {
                let jobs = field(reply, "jobs")?.get();
                reply.deny_unknown_keys(&["jobs"])?;
                match serde_json::from_str(jobs) {
                    Ok(Value::Array(_)) => Ok(jobs.to_owned()),
                    // Go encodes a nil slice as null.
                    Ok(Value::Null) => Ok("[]".to_owned()),
                    _ => Err(format!(
                        "\"jobs\" must be a list of jobs, got {}",
                        truncate_for_display(jobs)
                    )),
                }
            }
            _ => reply.deny_unknown_keys(&[]).map(|()| request.value.clone()),
        }
    }

    fn more(&mut self, process: i64, request: &Request, reply: &Body<'_>) -> Option<Request> {
        let found = self.pending.iter().find(|(_, (other, _))| *other == process);
        let worker = found.map(|(worker, _)| *worker);
        let found = worker.and_then(|worker| self.pending.remove(&worker));
        let value =
            |key: &str| -> Option<Value> { serde_json::from_str(reply.field(key)?.get()).ok() };
        match request.f {
            "enqueue" => {
                let job = requested_job(request)?;
                let is_chosen =
                    job.parse().is_ok_and(|job: u64| job.is_multiple_of(DUPLICATE_ONE_IN));
                let is_new = !self.finished.contains(&job) && self.unfinished.insert(job);
                // Occasionally enqueue an accepted job again, to test deduplication.
                if let Some((worker, (_, found))) = worker.zip(found)
                    && is_new
                    && is_chosen
                {
                    self.to_resend.insert(worker, found);
                }
            }
            "dequeue" => {
                let (job, id, token) = (value("job")?, value("id")?, value("token")?);
                // One lease in eight simulates a slow worker, and expires before the worker
                // responds.
                let slots_to_skip =
                    if token.as_u64()?.is_multiple_of(8) { 2 * LEASE_OPS } else { 0 };
                self.leases
                    .insert(process, LeasedJob { job, id, token, slots_to_skip, report_count: 0 });
            }
            "complete" => {
                self.leases.remove(&process);
                self.just_completed.insert(process);
                self.mark_finished(requested_job(request));
            }
            "fail" => drop(self.leases.remove(&process)),
            "dead_letters" => {
                let dead = value("jobs")?;
                self.mark_finished(dead.as_array()?.iter().map(Value::to_string));
            }
            _ => {}
        }
        None
    }

    /// A retried `dequeue` may lease a second job, and a retried `fail` is rejected.
    fn may_repeat(&self, f: &str) -> bool {
        f != "dequeue" && f != "fail" && (f != "enqueue" || !self.omitted.contains(&"key"))
    }

    fn probes(&self) -> Option<ProbeRequests> {
        let enqueue =
            |job| build_request("enqueue", &enqueue_fields(&json!(job), 0, 0), &self.omitted);
        let dequeue = |_| self.next_dequeue_request();
        let probes = ProbeRequests::new([dequeue(0)], |reply| !reply["job"].is_null(), enqueue);
        Some(probes.with_read_backs(dequeue, |_, _, reply| !reply["job"].is_null()))
    }

    fn assumed_response(&self, f: &str) -> Option<&'static str> {
        (f == "dead_letters" && self.omitted.contains(&f)).then_some(r#"{"jobs":[]}"#)
    }

    fn is_result(&self, f: &str, error: &str) -> bool {
        match f {
            "dequeue" => error == "not-yet",
            "dead_letters" => false,
            _ => error == "precondition-failed",
        }
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
