//! `unique-ids`: no id is generated twice.

use squall_check::checkers::CheckSettings;
use squall_node::Random;

use squall_workload::Body;
use squall_workload::{Function, Machine, Request, Turn, Workload, field};

/// The `unique-ids` workload.
pub(crate) static UNIQUE_IDS: Workload = Workload {
    name: "unique-ids",
    help: "all ids are unique",
    functions: &[Function { name: "generate", is_idempotent: false }],
    has_final: false,
    shows_progress: false,
    keeps_client: true,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |_| Box::new(UniqueIds),
    check: |seen| seen.run_checker("unique-ids", &CheckSettings::standard()),
    figures: &[],
    options: &["byzantine"],
    promise: "all ids are unique",
    rpcs: "generate -> generate_ok {\"id\":any}",
};

#[derive(Clone)]
struct UniqueIds;

impl Machine for UniqueIds {
    fn next(&mut self, _at: Turn, _random: &mut Random) -> Option<Request> {
        Some(Request::without_fields("generate"))
    }

    fn reply(&self, _request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let id = field(reply, "id")?.get();
        reply.deny_unknown_keys(&["id"])?;
        Ok(id.to_owned())
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
