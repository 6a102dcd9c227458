//! `Trial`, which lets users test their own nodes from their own test suites.

use std::collections::{BTreeSet, HashSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use serde_json::json;
use squall_node::{Ctx, Input, Never, Node};
use squall_stdio::Json;
use squall_workbench::hunt::{Depth, Hunt};
use squall_workbench::{Clock, RunError, RunVerdict, Trial, plan, run, sweep};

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
    let store = tempfile::tempdir().unwrap();
    let failed = catch_unwind(|| {
        test(Trial::new("broadcast", UnreplicatedNode::default))
            .store(store.path())
            .assert_held(0..20);
    });
    *failed.unwrap_err().downcast::<String>().unwrap()
}

#[test]
fn naive_node_passes_only_alone_and_without_faults() {
    Trial::new("broadcast", UnreplicatedNode::default).nodes(1).assert_held(0..20);
    let kept_in_memory = failure_message(|trial| trial.nodes(1).nemesis("kill"));
    assert!(kept_in_memory.starts_with("broken with seed "), "{kept_in_memory}");
    assert!(kept_in_memory.contains("lost"), "{kept_in_memory}");
    assert!(kept_in_memory.contains("needs      1 fault and 1 operation\n"), "{kept_in_memory}");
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
    assert!(trial.hunt(10).to_string().starts_with("not deterministic"));
}

/// The built-in node passes this test, which the user's node fails.
#[test]
fn the_built_in_node_never_stands_in_for_the_users() {
    let (store, mut settings) = (tempfile::tempdir().unwrap(), None);
    let trial = Trial::new("broadcast", UnreplicatedNode::default).store(store.path());
    let trial = trial.with(|it| settings = Some(it.clone()));
    assert_eq!(trial.run(0).unwrap().verdict, RunVerdict::Broken);
    assert_eq!(trial.hunt(10).finding.unwrap().run.verdict, RunVerdict::Broken);

    let settings = settings.unwrap();
    let results: [Result<(), RunError>; 3] = [
        run(&Arc::new(plan(&settings, 0)), None).map(drop),
        sweep(&settings, 0..2, 1, &AtomicBool::new(false), drop),
        Hunt::new(settings, Depth::Full, Clock::Virtual, 0).map(drop),
    ];
    for result in results {
        assert!(result.unwrap_err().to_string().contains("squall_workbench::Trial"));
    }
}

#[test]
fn a_hunt_restarts_a_node_that_stores_nothing_only_on_request() {
    let store = tempfile::tempdir().unwrap();
    let trial = Trial::new("broadcast", UnreplicatedNode::default).nodes(1).store(store.path());
    let report = trial.hunt(30);
    report.assert_held();
    assert!(report.to_string().contains("no restarts"), "{report}");
    assert!(trial.nemesis("kill").hunt(30).finding.is_some());
}

#[test]
fn a_finding_is_reported_even_if_it_cannot_be_saved() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let report = Trial::new("broadcast", UnreplicatedNode::default).store(file.path()).hunt(10);
    let text = report.to_string();
    assert!(text.starts_with("broken in run ") && text.contains("was not saved"), "{text}");
}
