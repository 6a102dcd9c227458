//! Test helpers: a queue with a manual clock, and client operations on it.

use std::sync::Arc;

use squall_node::Refusal;
use squall_queue::{
    Command, Job, LeaseHolder, Put, Query, Queue, QueueResponse, Reason, Reserve, Retry,
};
use squall_raft::Index;
use squall_replica::{ApplyContext, Owner, State};

/// A queue with a simulated log index and clock.
#[derive(Debug, Default)]
pub(crate) struct TestQueue {
    pub(crate) queue: Queue,
    pub(crate) index: u64,
    pub(crate) now_ms: u64,
}

/// Returns a request that puts a job with default settings in the tube `t`.
pub(crate) fn put_request(body: &str) -> Put {
    Put {
        tube: "t".to_owned(),
        priority: 1_024,
        delay_ms: 0,
        lease_ms: 10_000,
        body: Arc::from(body.as_bytes()),
        kind: String::new(),
        key: String::new(),
        retry: Retry::default(),
        waiting_max: 0,
        bytes_max: 0,
    }
}

/// Returns a request that reserves any job in the tube `t` for `worker`.
pub(crate) fn reserve_request(worker: &str) -> Reserve {
    Reserve { tubes: vec!["t".to_owned()], worker: Some(worker.to_owned()), ..Reserve::default() }
}

pub(crate) fn owner(client: &str) -> Owner {
    Owner { client: client.to_owned(), first: 1 }
}

pub(crate) fn refusal_reason(refusal: &Refusal) -> Option<Reason> {
    Reason::from_refusal(refusal)
}

impl TestQueue {
    pub(crate) fn next_apply_context(&mut self) -> ApplyContext {
        self.index += 1;
        ApplyContext { index: Index(self.index), time_ms: self.now_ms }
    }

    /// Applies a command from the connection `who`. Asserts that a refused command leaves the state
    /// unchanged.
    pub(crate) fn apply(&mut self, who: &str, command: Command) -> Result<QueueResponse, Refusal> {
        let at = self.next_apply_context();
        // The state includes the time of its last entry, so advance that before taking the digest.
        self.queue.apply(at, &Command::Look(Query::Total))?;
        let before = self.queue.digest();
        let answer = self.queue.apply_for(at, &owner(who), &command);
        assert!(answer.is_ok() || self.queue.digest() == before, "{command:?} changed something");
        answer
    }

    pub(crate) fn put(&mut self, put: Put) -> u64 {
        match self.apply("p", Command::Put(Box::new(put))) {
            Ok(QueueResponse::Put { id, .. }) => id,
            other => panic!("not put: {other:?}"),
        }
    }

    /// Reserves the next job for `worker`, if there is one.
    pub(crate) fn reserve(&mut self, worker: &str) -> Option<Job> {
        match self.apply(worker, Command::Reserve(reserve_request(worker))) {
            Ok(QueueResponse::Job(job)) => Some(*job),
            Ok(other) => panic!("no job: {other:?}"),
            Err(refusal) => {
                assert_eq!(refusal, squall_replica::not_yet());
                None
            }
        }
    }

    /// Reserves the next job and returns its body.
    pub(crate) fn reserve_next_body(&mut self) -> String {
        let job = self.reserve("w").expect("a job is ready");
        String::from_utf8_lossy(&job.body).into_owned()
    }

    pub(crate) fn fail(&mut self, job: &Job) -> Result<QueueResponse, Refusal> {
        let (id, by) = (job.id, LeaseHolder::Token(job.token));
        self.apply("w", Command::Fail { id, by, error: "no luck".to_owned() })
    }

    pub(crate) fn complete(&mut self, job: &Job) -> Result<QueueResponse, Refusal> {
        let (id, by) = (job.id, LeaseHolder::Token(job.token));
        self.apply("w", Command::Complete { id, by, result: Arc::from(&b"done"[..]) })
    }

    /// Advances the clock, processing each deadline when it is due, as a leader would.
    pub(crate) fn advance_time(&mut self, ms: u64) {
        let until = self.now_ms + ms;
        while let Some(deadline) = self.queue.deadline().filter(|it| *it <= until) {
            self.now_ms = self.now_ms.max(deadline);
            let at = self.next_apply_context();
            self.queue.tick(at);
        }
        self.now_ms = until;
    }

    pub(crate) fn job(&self, id: u64) -> Option<Job> {
        match Queue::query(&self.queue.view(), &Query::Job { id }) {
            Ok(QueueResponse::Job(job)) => Some(*job),
            Ok(other) => panic!("no job: {other:?}"),
            Err(_) => None,
        }
    }
}
