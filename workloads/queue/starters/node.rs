//! ABOUT

use serde_json::{Value, json};
use squall_node::{Ctx, Duration, Input, Instant, Never, Node, code};
use squall_stdio::{Json, Options, ServeError, serve};

#[derive(Clone, Copy, PartialEq)]
enum State {
    Waiting,
    Reserved,
    Done,
    Dead,
}

struct Job {
    body: Value,
    key: Value,
    priority: Value,
    state: State,
    failures: u64,
    attempts: u64,
    ready: Instant,
    token: u64,
    lease: Duration,
    end: Instant,
}

#[derive(Default)]
struct Queue {
    /// All jobs, indexed by id.
    jobs: Vec<Job>,
    tokens: u64,
}

impl Job {
    fn end_attempt(&mut self) {
        self.failures += 1;
        self.state = if self.failures >= self.attempts { State::Dead } else { State::Waiting };
    }
}

impl Queue {
    /// Returns the response to a request, or an error code and message.
    fn answer(&mut self, now: Instant, body: &Json) -> Result<Value, (u64, &'static str)> {
        let number = |name: &str| body[name].as_u64().unwrap_or(0);
        let is_over = |job: &&mut Job| job.state == State::Reserved && job.end <= now;
        // Reclaim jobs whose lease has expired because the worker is slow or has crashed.
        self.jobs.iter_mut().filter(is_over).for_each(Job::end_attempt);
        let place = usize::try_from(number("id")).unwrap_or(usize::MAX);
        let its = |job: &&mut Job| job.state == State::Reserved && job.token == number("token");
        let late = (code::PRECONDITION_FAILED, "the lease has expired");
        match body.kind() {
            "enqueue" => {
                let waiting = self.jobs.iter().filter(|job| job.state == State::Waiting).count();
                let known = self.jobs.iter().position(|job| job.key == body["key"]);
                if known.is_none() && waiting as u64 >= number("limit") {
                    return Err((code::PRECONDITION_FAILED, "the queue is full"));
                }
                if known.is_none() {
                    self.jobs.push(Job {
                        body: body["job"].clone(),
                        key: body["key"].clone(),
                        priority: body["priority"].clone(),
                        state: State::Waiting,
                        failures: 0,
                        attempts: number("attempts"),
                        ready: now + Duration::from_millis(number("delay_ms")),
                        token: 0,
                        lease: Duration::ZERO,
                        end: now,
                    });
                }
                Ok(json!({ "type": "enqueue_ok", "id": known.unwrap_or(self.jobs.len() - 1) }))
            }
            "dequeue" => {
                let is_ready = |job: &Job| job.state == State::Waiting && job.ready <= now;
                let ready = self.jobs.iter_mut().enumerate().filter(|(_, job)| is_ready(job));
                let best = ready.min_by_key(|(_, job)| job.priority.as_u64());
                let (id, job) = best.ok_or((code::NOT_YET, "no job is ready"))?;
                self.tokens += 1;
                (job.state, job.token) = (State::Reserved, self.tokens);
                job.lease = Duration::from_millis(number("lease_ms"));
                job.end = now + job.lease;
                Ok(json!({ "type": "dequeue_ok", "id": id, "job": job.body, "token": job.token }))
            }
            "complete" => {
                self.jobs.get_mut(place).filter(its).ok_or(late)?.state = State::Done;
                Ok(json!({ "type": "complete_ok" }))
            }
            "fail" => {
                self.jobs.get_mut(place).filter(its).ok_or(late)?.end_attempt();
                Ok(json!({ "type": "fail_ok" }))
            }
            "heartbeat" => {
                let job = self.jobs.get_mut(place).filter(its).ok_or(late)?;
                job.end = now + job.lease;
                Ok(json!({ "type": "heartbeat_ok" }))
            }
            "dead_letters" => {
                let dead = self.jobs.iter().filter(|job| job.state == State::Dead);
                let dead: Vec<&Value> = dead.map(|job| &job.body).collect();
                Ok(json!({ "type": "dead_letters_ok", "jobs": dead }))
            }
            _ => Err((code::NOT_SUPPORTED, "unknown type")),
        }
    }
}

impl Node for Queue {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        match self.answer(ctx.now(), &body) {
            Ok(answer) => ctx.reply(from, &Json(answer)),
            Err((code, text)) => ctx.refuse(from, code, text),
        }
    }
}

fn main() -> Result<(), ServeError> {
    serve(Queue::default, &Options::from_environment()?)
}
