//! A batch of tasks added by the user, whose outcome is summarized in one sentence.

use std::collections::VecDeque;
use std::fmt;
use std::thread;

use crate::client::Client;
use serde_json::json;
use squall_cluster::load::Tone;

use super::KIND;
use crate::cluster::requests::TaskRequest;
use squall_cluster::load::Tally;
use squall_cluster::load::{RETRY_DELAY, TIMEOUT, now_ms};
use squall_cluster::lock;
use squall_cluster::out::grouped;
use squall_cluster::{RequestOutcome, WebRequest};

/// The type of the batch's tasks, and how long a worker spends on each.
const EXAMPLE: &str = "example";
const TAKES_MS: u64 = 300;

/// Tasks that were added together.
pub(super) struct Batch<'s> {
    tally: &'s Tally,
    client: Client,
    open: VecDeque<String>,
    ended: Ended,
}

/// The number of tasks in a batch with each outcome.
#[derive(Debug, Default)]
struct Ended {
    done: u64,
    failed: u64,
    lost: u64,
    /// Tasks that were attempted more than once.
    repeated: u64,
}

impl<'s> Batch<'s> {
    pub(super) fn new(tally: &'s Tally) -> Self {
        Self { tally, client: tally.client(), open: VecDeque::new(), ended: Ended::default() }
    }

    /// Adds the tasks, polls them until all have finished, and reports the outcome.
    pub(super) fn follow(mut self, count: u64) {
        // An idempotency key ensures that a task sent twice is enqueued only once.
        let batch = now_ms();
        for number in 1..=count {
            let id = self.add(number, format!("{KIND}-{batch}-{number}"));
            self.open.push_back(id);
            self.tally.count(|it| it.acknowledged += 1);
            self.tally.tell_now();
        }
        while let Some(id) = self.open.pop_front() {
            if !self.look(&id) {
                self.open.push_back(id);
                thread::sleep(RETRY_DELAY);
            }
        }
        let tone = if self.ended.lost == 0 { Tone::Ok } else { Tone::Broken };
        lock(&self.tally.cluster).report(tone, &self.ended.to_string());
    }

    /// Enqueues a task, retrying if there is no response or the queue is full.
    fn add(&mut self, number: u64, key: String) -> String {
        let payload = json!({ "number": number, "takesMs": TAKES_MS });
        let task = TaskRequest::Enqueue { kind: EXAMPLE.to_owned(), payload, key: Some(key) };
        loop {
            if let RequestOutcome::Done(Some(id)) = task.ask_by(&mut self.client, TIMEOUT) {
                return id;
            }
            thread::sleep(RETRY_DELAY);
        }
    }

    /// Returns whether the task has finished, and counts its outcome if so.
    fn look(&mut self, id: &str) -> bool {
        let Ok(reply) = self.client.ask(&format!("/task/{id}"), None, TIMEOUT) else {
            return false;
        };
        match (reply.status, reply.body["status"].as_str()) {
            (200, Some("completed")) => self.ended.done += 1,
            (200, Some("failed")) => self.ended.failed += 1,
            (404, _) => {
                self.ended.lost += 1;
                self.tally.count(|it| it.lost += 1);
                self.tally.tell_now();
            }
            _ => return false,
        }
        self.ended.repeated += u64::from(reply.body["retries"].as_u64().unwrap_or(0) > 0);
        true
    }
}

impl fmt::Display for Ended {
    /// Formats a summary such as `100 tasks are done, none were lost, and 1 was retried.`
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let says = |count: u64, one: &str, more: &str| match count {
            1 => format!("1 {one}"),
            _ => format!("{} {more}", grouped(count)),
        };
        let mut parts = vec![says(self.done, "task is done", "tasks are done")];
        if self.failed > 0 {
            parts.push(says(self.failed, "task failed", "tasks failed"));
        }
        parts.push(match self.lost {
            0 => "none were lost".to_owned(),
            lost => says(lost, "was lost", "were lost"),
        });
        if self.repeated > 0 {
            parts.push(says(self.repeated, "was retried", "were retried"));
        }
        let last = parts.pop().unwrap_or_default();
        write!(f, "{}, and {last}.", parts.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_says_what_became_of_its_tasks() {
        let ended =
            |done, failed, lost, repeated| Ended { done, failed, lost, repeated }.to_string();
        assert_eq!(ended(100, 0, 0, 0), "100 tasks are done, and none were lost.");
        assert_eq!(
            ended(1_000, 1, 2, 3),
            "1,000 tasks are done, 1 task failed, 2 were lost, and 3 were retried."
        );
    }
}
