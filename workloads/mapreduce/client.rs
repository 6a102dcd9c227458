//! The clients of `mapreduce`. Each repeats its job until it succeeds, and then starts another.

use serde_json::json;
use squall_collections::SortedMap;
use squall_node::Random;
use squall_workload::{Body, Function, Machine, Request, Turn, Workload, typed_field};

use super::input::SPLITS;

pub(super) static MAPREDUCE: Workload = Workload {
    name: "mapreduce",
    help: "a distributed word count equals a sequential one, despite failed and slow workers",
    functions: &[Function { name: "run", is_idempotent: true }],
    has_final: true,
    shows_progress: true,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: Some(|latency_ms| (200 * latency_ms).max(15_000)),
    machine: |_| Box::new(JobClients::default()),
    check: super::check::check,
    figures: &["job-p50", "job-p90"],
    options: &["stall"],
    promise: "every job finishes, and its output equals that of a sequential run",
    rpcs: "run {\"job\":int,\"splits\":int} -> run_ok {\"counts\":{str:int}}: how often each word \
           occurs in the splits from 0 to splits - 1. The file server s1 answers read {job, split} \
           with read_ok {job, split, words}, in any order. It serves each node one split per 100 \
           ms, and one read in 20 takes 2 s longer",
};

#[derive(Clone, Default)]
struct JobClients {
    started: u64,
    /// Each worker's unfinished job.
    jobs: SortedMap<usize, u64>,
}

pub(super) fn job_request(job: u64) -> Request {
    Request::from_map("run", &json!({ "job": job, "splits": SPLITS }))
}

impl Machine for JobClients {
    fn next(&mut self, at: Turn, _random: &mut Random) -> Option<Request> {
        if at.is_down { None } else { self.last(at) }
    }

    fn last(&mut self, at: Turn) -> Option<Request> {
        let job = self.jobs.entry(at.worker).or_insert_with(|| {
            self.started += 1;
            self.started
        });
        Some(job_request(*job))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let counts: SortedMap<String, u64> =
            typed_field(reply, "counts", "a map from words to their counts")?;
        reply.deny_unknown_keys(&["counts"])?;
        Ok(request.value_with("counts", json!(Vec::from_iter(counts))))
    }

    fn more(&mut self, _process: i64, request: &Request, _reply: &Body<'_>) -> Option<Request> {
        self.jobs.retain(|_, job| job_request(*job) != *request);
        None
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
