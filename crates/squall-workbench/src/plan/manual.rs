//! Manual actions in a plan: requests, changes of the load, and the end of the main phase.
//!
//! The actions are stored in the plan's knobs, with times relative to the start of the main phase.

use serde::{Deserialize, Serialize};
use serde_json::Value;
pub(crate) use squall_workload::manual::ASKS;
use squall_world::{OpsPlan, Plan};

use super::workloads::{Request, descriptor};

pub(crate) const LOADS_KNOB: &str = "loads";
pub(crate) const FINISH_KNOB: &str = "finish_us";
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

/// A manual request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ManualRequest {
    /// The time in µs since the start of the main phase.
    pub at_us: u64,
    /// The node that receives the request.
    pub node: String,
    /// The function to call; see [`manual_functions`](crate::manual_functions).
    pub f: String,
    /// The arguments. Any that are not valid JSON are treated as strings.
    #[serde(default)]
    pub args: Vec<String>,
}

/// A change in the request rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LoadChange {
    /// The time in µs since the start of the main phase.
    pub at_us: u64,
    /// The new upper bound for the uniformly distributed gap between operations, in ns. 0 stops the
    /// load.
    pub gap_max_ns: u64,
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
    /// Reads the manual actions from the knobs of a plan.
    ///
    /// # Errors
    /// Fails if one of the knobs is malformed.
    pub fn from_plan(plan: &Plan) -> Result<Self, String> {
        fn read_knob<T: for<'d> Deserialize<'d>>(
            plan: &Plan,
            knob: &str,
        ) -> Result<Option<T>, String> {
            let value = plan.knobs.get(knob).cloned();
            let read = value.map(serde_json::from_value).transpose();
            read.map_err(|error| format!("invalid knob {knob} in the plan: {error}"))
        }
        Ok(Self {
            asks: read_knob(plan, ASKS)?,
            loads: read_knob(plan, LOADS_KNOB)?.unwrap_or_default(),
            finish_us: read_knob(plan, FINISH_KNOB)?,
        })
    }

    /// Writes the manual actions to the knobs of a plan.
    pub fn write_to(&self, plan: &mut Plan) {
        let Self { asks: requests, loads, finish_us } = self;
        let all = [
            (ASKS, requests.as_ref().map(|requests| serde_json::json!(requests))),
            (LOADS_KNOB, (!loads.is_empty()).then(|| serde_json::json!(loads))),
            (FINISH_KNOB, finish_us.map(Value::from)),
        ];
        for (knob, value) in all {
            plan.knobs.remove(knob);
            plan.knobs.extend(value.map(|value| (knob.to_owned(), value)));
        }
    }

    /// Checks that every manual request is valid for the plan's nodes and workload.
    pub(crate) fn validate(&self, plan: &Plan) -> Result<(), String> {
        for ManualRequest { node, f, args, .. } in self.asks.iter().flatten() {
            if !plan.nodes.contains(node) {
                return Err(format!("invalid knob {ASKS} in the plan: unknown node {node}"));
            }
            if parse_slot(f, args).is_some() {
                continue;
            }
            parse_request(&plan.workload, f, args)
                .map_err(|why| format!("invalid knob {ASKS} in the plan: {why}"))?;
        }
        Ok(())
    }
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
