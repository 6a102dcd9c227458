//! A batch of tasks added by the user, whose outcome is summarized in one sentence.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use crate::client::Client;
use serde_json::json;
use squall_cluster::load::SentenceKind;

use super::TASK_TYPE;
use super::summary::BatchSummary;
use crate::cluster::requests::TaskRequest;
use squall_cluster::load::Tally;
use squall_cluster::load::{RETRY_DELAY, TIMEOUT, now_ms};
use squall_cluster::lock;
use squall_cluster::{RequestOutcome, WebRequest};

/// The type of the batch's tasks, and how long a worker spends on each.
const EXAMPLE: &str = "example";
const TASK_DURATION_MS: u64 = 300;

/// Tasks that were added together.
pub(super) struct Batch<'s> {
    tally: &'s Tally,
    client: Client,
    pending: VecDeque<String>,
    summary: BatchSummary,
}

impl<'s> Batch<'s> {
    pub(super) fn new(tally: &'s Tally) -> Self {
        Self {
            tally,
            client: tally.client(),
            pending: VecDeque::new(),
            summary: BatchSummary::default(),
        }
    }

    /// Adds the tasks, polls them until all have finished, and reports the outcome. Each finished
    /// task is subtracted from `remaining`.
    pub(super) fn run(mut self, count: u64, remaining: &AtomicU64) {
        // An idempotency key ensures that a task sent twice is enqueued only once.
        let batch = now_ms();
        for number in 1..=count {
            let id = self.enqueue(number, format!("{TASK_TYPE}-{batch}-{number}"));
            self.pending.push_back(id);
            self.tally.with_counts(|it| it.acknowledged += 1);
            self.tally.publish_counts();
        }
        while let Some(id) = self.pending.pop_front() {
            if self.poll_task(&id) {
                remaining.fetch_sub(1, Ordering::SeqCst);
            } else {
                self.pending.push_back(id);
                thread::sleep(RETRY_DELAY);
            }
        }
        let tone = if self.summary.lost == 0 { SentenceKind::Ok } else { SentenceKind::Broken };
        lock(&self.tally.cluster).report(tone, &self.summary.to_string());
    }

    /// Enqueues a task, retrying if there is no response or the queue is full.
    fn enqueue(&mut self, number: u64, key: String) -> String {
        let payload = json!({ "number": number, "takesMs": TASK_DURATION_MS });
        let task = TaskRequest::EnqueueSample { kind: EXAMPLE.to_owned(), payload, key: Some(key) };
        loop {
            if let RequestOutcome::Done(Some(id)) = task.ask_by(&mut self.client, TIMEOUT) {
                return id;
            }
            thread::sleep(RETRY_DELAY);
        }
    }

    /// Returns whether the task has finished, and counts its outcome if so.
    fn poll_task(&mut self, id: &str) -> bool {
        let Ok(reply) = self.client.request(&format!("/task/{id}"), None, TIMEOUT) else {
            return false;
        };
        match (reply.status, reply.body["status"].as_str()) {
            (200, Some("completed")) => self.summary.done += 1,
            (200, Some("failed")) => self.summary.failed += 1,
            (404, _) => {
                self.summary.lost += 1;
                self.tally.with_counts(|it| it.lost += 1);
                self.tally.publish_counts();
            }
            _ => return false,
        }
        self.summary.retried += u64::from(reply.body["retries"].as_u64().unwrap_or(0) > 0);
        true
    }
}
