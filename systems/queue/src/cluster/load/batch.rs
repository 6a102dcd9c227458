//! A batch of tasks added by the user, whose outcome is summarized in one sentence.

use std::collections::VecDeque;
use std::thread;

use crate::client::Client;
use serde_json::json;
use squall_cluster::load::Tone;

use super::KIND;
use super::summary::Ended;
use crate::cluster::requests::TaskRequest;
use squall_cluster::load::Tally;
use squall_cluster::load::{RETRY_DELAY, TIMEOUT, now_ms};
use squall_cluster::lock;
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
