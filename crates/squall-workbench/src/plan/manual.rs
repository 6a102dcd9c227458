//! Manual actions in a plan: requests, changes of the load, and the end of the main phase.
//!
//! The actions are stored in the plan's knobs, with times relative to the start of the main phase.

use squall_world::knobs::{ClientKnobs, LoadChange, ManualRequest};
use squall_world::{OpsPlan, Plan};

use super::workloads::{Request, descriptor};

/// The function of a manual request that stands for the workload's own request in a slot, whose
/// number is the first argument. The second, if there is one, is the number of the worker that
/// sends it. Otherwise any idle worker of the node does.
pub(crate) const SLOT_FUNCTION: &str = "@slot";
/// Like [`SLOT_FUNCTION`], but stands for the request that the workload would end with.
pub(crate) const READ_BACK_FUNCTION: &str = "@last";

/// A manual request that the workload generates.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SlotRequest {
    pub(crate) slot: u64,
    pub(crate) worker: Option<usize>,
    pub(crate) is_read_back: bool,
}

/// All manual actions in a run, other than faults and message edits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ManualActions {
    /// Manual requests in chronological order. `None` disables them, so the workload need not
    /// reserve any values for them.
    pub asks: Option<Vec<ManualRequest>>,
    /// Load changes in chronological order.
    pub loads: Vec<LoadChange>,
    /// If the main phase ends early, its length in µs.
    pub finish_us: Option<u64>,
}

impl ManualActions {
    /// Returns a copy of the manual actions in the knobs of a plan.
    #[must_use]
    pub fn from_plan(plan: &Plan) -> Self {
        let ClientKnobs { asks, loads, finish_us, .. } = &plan.knobs.clients;
        Self { asks: asks.clone(), loads: loads.clone(), finish_us: *finish_us }
    }

    /// Writes the manual actions to the knobs of a plan.
    pub fn write_to(&self, plan: &mut Plan) {
        let clients = &mut plan.knobs.clients;
        clients.asks.clone_from(&self.asks);
        clients.loads.clone_from(&self.loads);
        clients.finish_us = self.finish_us;
    }
}

/// Checks that every manual request is valid for the plan's nodes and workload.
pub(crate) fn check_manual_requests(plan: &Plan) -> Result<(), String> {
    for ManualRequest { node, f, args, .. } in plan.knobs.clients.asks.iter().flatten() {
        if !plan.nodes.contains(node) {
            return Err(format!("unknown node {node}"));
        }
        if parse_slot(f, args).is_none() {
            parse_request(&plan.workload, f, args)?;
        }
    }
    Ok(())
}

/// Returns the functions of `workload` that can be called manually, each with its argument names.
#[must_use]
pub fn manual_functions(workload: &str) -> &'static [(&'static str, &'static [&'static str])] {
    descriptor(workload).map_or(&[], |it| it.manual.functions)
}

/// Checks that a manual request is valid for `workload`.
///
/// # Errors
/// Fails with a message that describes the problem and the correct usage.
pub fn check_manual_request(workload: &str, f: &str, args: &[String]) -> Result<(), String> {
    parse_request(workload, f, args).map(drop)
}

pub(crate) fn parse_slot(f: &str, args: &[String]) -> Option<SlotRequest> {
    let (slot, worker) = match args {
        _ if ![SLOT_FUNCTION, READ_BACK_FUNCTION].contains(&f) => return None,
        [slot] => (slot, None),
        [slot, worker] => (slot, Some(worker.parse().ok()?)),
        _ => return None,
    };
    let slot = slot.parse().ok().filter(|slot| *slot < OpsPlan::SLOTS_MAX)?;
    Some(SlotRequest { slot, worker, is_read_back: f == READ_BACK_FUNCTION })
}

pub(crate) fn parse_request(workload: &str, f: &str, args: &[String]) -> Result<Request, String> {
    let known = descriptor(workload).ok_or_else(|| format!("unknown workload {workload:?}"))?;
    known.manual.parse(workload, f, args)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::workloads::WORKLOADS;

    fn parse_command(workload: &str, words: &str) -> Result<(String, String), String> {
        let mut words = words.split(' ').map(str::to_owned);
        let f = words.next().unwrap_or_default();
        parse_request(workload, &f, &words.collect::<Vec<_>>()).map(|it| (it.body(1), it.value))
    }

    #[test]
    fn words_become_requests() {
        for (workload, words, body, value) in [
            (
                "lin-kv",
                "write x 7",
                r#""type":"write","msg_id":1,"key":"x","value":7"#,
                r#"["x",7]"#,
            ),
            (
                "lin-kv",
                "write x two words",
                r#""type":"write","msg_id":1,"key":"x","value":"two words""#,
                r#"["x","two words"]"#,
            ),
            (
                "lin-kv",
                "write x 1.50",
                r#""type":"write","msg_id":1,"key":"x","value":"1.50""#,
                r#"["x","1.50"]"#,
            ),
            ("lin-kv", r#"read "é""#, r#""type":"read","msg_id":1,"key":"é""#, r#"["é",null]"#),
            ("lin-kv", "read 0", r#""type":"read","msg_id":1,"key":0"#, "[0,null]"),
            ("broadcast", "broadcast 7", r#""type":"broadcast","msg_id":1,"message":7"#, "7"),
            ("broadcast", "read", r#""type":"read","msg_id":1"#, "null"),
            (
                "kafka",
                "send 3 hi",
                r#""type":"send","msg_id":1,"key":"3","msg":"hi""#,
                r#"[["send","3","hi"]]"#,
            ),
            (
                "txn-list-append",
                "read x",
                r#""type":"txn","msg_id":1,"txn":[["r","x",null]]"#,
                r#"[["r","x",null]]"#,
            ),
        ] {
            let expected = (format!("{{{body}}}"), value.to_owned());
            assert_eq!(parse_command(workload, words), Ok(expected), "{workload}: {words}");
        }
    }

    #[test]
    fn every_workload_can_be_asked() {
        for workload in WORKLOADS {
            let functions = manual_functions(workload.name);
            for (f, names) in functions {
                let args = vec!["1".to_owned(); names.len()];
                assert!(parse_request(workload.name, f, &args).is_ok(), "{} {f}", workload.name);
            }
        }
    }

    #[test]
    fn who_says_it_wrong_is_told_how() {
        for (workload, words, part) in [
            ("lin-kv", "write x", "write KEY VALUE"),
            ("lin-kv", "add 1", "read, write, cas"),
            ("lin-kv", "read a,b", "not a valid key"),
            ("broadcast", "broadcast x", "not a valid number"),
            ("broadcast", "broadcast 1000", "below 1000"),
        ] {
            let why = parse_command(workload, words).expect_err(words);
            assert!(why.contains(part), "{words}: {why}");
        }
    }
}
