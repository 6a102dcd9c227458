//! `echo`: a node returns each payload unchanged.

use squall_check::echo;
use squall_node::Random;

use squall_workload::Body;
use squall_workload::{Function, Machine, Request, Turn, Workload, field};

/// The `echo` workload.
pub(crate) static ECHO: Workload = Workload {
    name: "echo",
    help: "every node returns the messages that it receives",
    functions: &[Function { name: "echo", is_idempotent: false }],
    has_final: false,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |_| Box::new(Echo),
    check: |seen| {
        let options = echo::Options { faults: seen.faults.to_vec() };
        seen.with_counterexamples("echo", echo::check(seen.history, &options))
    },
    figures: &[],
    options: &[],
    promise: "every reply contains the message that was sent",
    rpcs: "echo {\"echo\":any} -> echo_ok {\"echo\":the same}",
};

#[derive(Clone)]
struct Echo;

impl Machine for Echo {
    fn next(&mut self, _at: Turn, random: &mut Random) -> Option<Request> {
        let text = format!("\"Please echo {}\"", random.below(128));
        Some(Request { f: "echo", fields: format!("\"echo\":{text}"), value: text })
    }

    fn reply(&self, _request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let echoed = field(reply, "echo")?.get();
        reply.deny_unknown_keys(&["echo"])?;
        let id = reply.field("in_reply_to").map_or("null", |id| id.get());
        Ok(format!("{{\"type\":\"echo_ok\",\"in_reply_to\":{id},\"echo\":{echoed}}}"))
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
