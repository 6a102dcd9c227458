//! `queue`: a work queue with leases, retries and dead letters.

pub(crate) mod client;
pub mod node;

use serde_json::{Value, json};
use squall_workload::manual::ManualFunctions;
use squall_workload::wording::{format_field, format_list};
use squall_workload::{BuiltInNode, Descriptor, Request, Starter, built_in, starters};

use crate::lin_kv::RAFT_COMMITMENTS;

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(
        &[("enqueue", &["job"]), ("dequeue", &[]), ("dead_letters", &[])],
        build_request,
    ),
    starter: Some(Starter {
        does: "Stores jobs, and hands each to one worker at a time.",
        to_do: Some("store all jobs in the lin-kv service, or replicate them with Raft."),
        programs: STARTERS,
    }),
    checker: Some("queue"),
    former_promises: &["a job that was accepted is done, by one worker at a time"],
    wording: describe_operation,
    deduplicating: &["queue"],
    ..Descriptor::new(&client::QUEUE, NODES)
};

pub(crate) const STARTERS: &[(&str, &str)] = starters!("py", "js", "go", "rs");

const NODES: &[BuiltInNode] = &[BuiltInNode {
    promises: RAFT_COMMITMENTS,
    rules: node::RULES,
    ..built_in!("queue", "queue", "the replicated work queue behind `squall run queue`", |args| {
        node::launch(args)
    })
}];

/// The lease time for a manually dequeued job.
const LEASE_MS: u64 = 3_000;

fn build_request(f: &'static str, args: &[Value]) -> Request {
    match args {
        // The workload's jobs are numbers, and manual jobs are strings.
        [job] => client::enqueue_request(&json!(job.to_string()), 0, 0),
        _ if f == "dequeue" => client::dequeue_request(LEASE_MS),
        _ => Request::without_fields(f),
    }
}

fn describe_operation(f: &str, value: &squall_history::Value) -> Option<String> {
    let of_job = |verb: &str| Some(format!("{verb} job {}", format_field(value, "job")?));
    match f {
        "enqueue" => of_job("added"),
        "dequeue" => of_job("took").or_else(|| Some("found no job".to_owned())),
        "complete" => of_job("finished"),
        "fail" => of_job("gave up on"),
        "heartbeat" => of_job("sent a heartbeat for"),
        "dead_letters" => Some(match value.as_list()? {
            [] => "found no dead letters".to_owned(),
            jobs => format!("found these dead letters: {}", format_list(jobs)),
        }),
        _ => None,
    }
}
