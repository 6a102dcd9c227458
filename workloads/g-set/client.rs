//! `g-set`: an element added to a grow-only set eventually appears on every node.

use squall_check::set_full;

use crate::broadcast::client::{METRICS, SetClients, SetProtocol};
use squall_workload::{Function, Workload};

/// The `g-set` workload.
pub(crate) static G_SET: Workload = Workload {
    name: "g-set",
    help: "every node ends up with every element that was added to a set",
    functions: &[
        Function { name: "add", is_idempotent: false },
        Function { name: "read", is_idempotent: true },
    ],
    has_final: true,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |plan| Box::new(SetClients::new(plan, &PROTOCOL)),
    check: |seen| {
        let options = set_full::Options {
            is_whole: seen.history.is_complete(),
            ..set_full::Options::g_set()
        };
        seen.with_counterexamples("set-full", set_full::check(seen.history, &options))
    },
    figures: METRICS,
    options: &[],
    promise: "every added element eventually reaches every node",
    rpcs: "add {\"element\":int} -> add_ok; read -> read_ok {\"value\":[int]}",
};

const PROTOCOL: SetProtocol = SetProtocol { add: "add", element: "element", elements: "value" };
