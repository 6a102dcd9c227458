//! `mapreduce`: the nodes count the words of a file that is too slow to read on one of them.

mod check;
mod client;
mod coordinator;
mod input;
mod messages;
mod node;
mod rules;
mod worker;

use squall_workload::manual::ManualFunctions;
use squall_workload::{BuiltInNode, Descriptor, built_in, from_history_value, handler_launcher};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    servers: Some(input::SERVERS),
    manual: ManualFunctions::new(&[("run", &["number"])], |_, args| {
        client::job_request(args[0].as_u64().unwrap_or(0))
    }),
    wording: |f, value| {
        let check::JobOutput { job, counts } = from_history_value(value).filter(|_| f == "run")?;
        let total = counts.iter().fold(0, |sum, (_, count)| count.saturating_add(sum));
        Some(format!("counted {total} words in job {job}"))
    },
    ..Descriptor::new(&client::MAPREDUCE, NODES)
};

const NODES: &[BuiltInNode] = &[BuiltInNode {
    rules: rules::ALL,
    ..built_in!(
        "mapreduce",
        "mapreduce",
        "a worker, and the coordinator of its clients' jobs: leases, shuffle and backup tasks",
        |args| node::MapReduce::new(args).map(handler_launcher)
    )
}];
