//! `Trial`, which lets users test their own nodes from their own test suites.

use std::collections::{BTreeSet, HashSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

use serde_json::json;
use squall_node::{Ctx, Input, Never, Node};
use squall_stdio::Json;
use squall_workbench::Trial;

/// A node that keeps values in memory and does not replicate them.
#[derive(Default)]
struct UnreplicatedNode {
    values: BTreeSet<i64>,
    /// Whether values are returned in hash table order, which differs from run to run.
    is_shuffled: bool,
}

impl Node for UnreplicatedNode {
    type Message = Json;
    type Timer = Never;
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        let Input::Message { from, body } = input else { return };
        self.values.extend(body["message"].as_i64());
        let answer = match body.kind() {
            "read" if self.is_shuffled => {
                json!({ "type": "read_ok", "messages": self.values.iter().collect::<HashSet<_>>() })
            }
            "read" => json!({ "type": "read_ok", "messages": self.values }),
            kind => json!({ "type": format!("{kind}_ok") }),
        };
        ctx.reply(from, &Json(answer));
    }
}

/// Returns the panic message of a failing trial.
fn failure_message(test: fn(Trial) -> Trial) -> String {
    let failed = catch_unwind(|| {
        test(Trial::new("broadcast", UnreplicatedNode::default)).assert_held(0..20);
    });
    *failed.unwrap_err().downcast::<String>().unwrap()
}

#[test]
fn naive_node_passes_only_alone_and_without_faults() {
    Trial::new("broadcast", UnreplicatedNode::default).nodes(1).assert_held(0..20);
    let kept_in_memory = failure_message(|trial| trial.nodes(1).nemesis("kill"));
    assert!(kept_in_memory.starts_with("broken with seed "), "{kept_in_memory}");
    assert!(kept_in_memory.contains("lost"), "{kept_in_memory}");
    let told_nobody = failure_message(|trial| trial);
    assert!(told_nobody.starts_with("broken with seed 0: "), "{told_nobody}");
}

#[test]
fn unknown_fault_or_idle_run_fails_the_trial() {
    assert!(failure_message(|trial| trial.nemesis("storm")).contains("unknown fault \"storm\""));
    let idle =
        failure_message(|trial| trial.nodes(1).with(|settings| settings.rate_millionths = 0));
    assert!(idle.contains("too little happened in 20 of 20 seeds"), "{idle}");
}

#[test]
fn nondeterministic_node_is_reported() {
    let shuffled = || UnreplicatedNode { is_shuffled: true, ..UnreplicatedNode::default() };
    let trial = Trial::new("broadcast", shuffled).nodes(1);
    let failed = catch_unwind(AssertUnwindSafe(|| trial.assert_held(0..1))).unwrap_err();
    let message = failed.downcast::<String>().unwrap();
    assert!(message.starts_with("seed 0: not deterministic: two runs differ"), "{message}");
}
