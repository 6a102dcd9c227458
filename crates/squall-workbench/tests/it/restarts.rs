//! Nodes that are slow to start, and kills that occur during startup.

use std::collections::BTreeSet;
use std::sync::Arc;

use squall_node::{ActorId, Bytes, Duration, Form, Lineage, Moment, Outgoing, Token};
use squall_workbench::{CheckedRun, Settings, WorldBuilder, check_run};
use squall_world::faults::FaultKind;
use squall_world::{
    Bounds, EventPlan, Host, HostInput, LifecycleChange, Output, Outputs, Plan, Progress,
};

use crate::fixture::{generate_plan, settings, with_nodes};

/// A correct node for `echo` and `unique-ids` that is slow to start, and ignores requests until it
/// has started.
#[derive(Clone, Default)]
struct SlowStartingNode {
    me: ActorId,
    incarnation: u32,
    /// Incarnations in which the node never finishes starting.
    hanging_incarnations: BTreeSet<u32>,
    /// Whether the node returns the same id every time.
    is_constant: bool,
    init: Option<(ActorId, u64)>,
    ignores_requests: bool,
}

const STARTUP_DELAY: Duration = Duration::from_millis(300);

impl SlowStartingNode {
    fn reply(&self, at: Moment, to: ActorId, id: u64, name: &str, rest: &str) -> Output {
        let body = format!(r#"{{"type":"{name}","in_reply_to":{id}{rest}}}"#);
        Output::Send {
            from: self.me,
            message: Outgoing {
                to,
                msg_id: None,
                in_reply_to: Some(id),
                name: name.to_owned().into(),
                form: Form::Json,
                body: Bytes::from(body.as_bytes()),
                cause: at.event,
                lineage: at.lineage.child(0),
                held_from: None,
            },
        }
    }
}

impl Host for SlowStartingNode {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        match input {
            HostInput::Message { envelope, name: "init", .. } => {
                (self.init, self.ignores_requests) =
                    (Some((envelope.src, envelope.msg_id.unwrap())), true);
                out.list.push(Output::Arm {
                    actor: self.me,
                    token: Token(u64::from(self.incarnation)),
                    after: STARTUP_DELAY,
                    lineage: Lineage(1),
                    name: None,
                });
            }
            HostInput::Message { envelope, name, .. } if !self.ignores_requests => {
                let id = envelope.msg_id.unwrap();
                let body: serde_json::Value = serde_json::from_slice(&envelope.body).unwrap();
                let n = if self.is_constant { 7 } else { u64::from(envelope.src.0) << 32 | id };
                let (reply, rest) = match name {
                    "echo" => ("echo_ok", format!(r#","echo":{}"#, body["echo"])),
                    _ => ("generate_ok", format!(r#","id":{n}"#)),
                };
                out.list.push(self.reply(at, envelope.src, id, reply, &rest));
            }
            HostInput::Timer { .. } => {
                if let Some((client, id)) = self.init.take()
                    && !self.hanging_incarnations.contains(&self.incarnation)
                {
                    self.ignores_requests = false;
                    out.list.push(self.reply(at, client, id, "init_ok", ""));
                }
            }
            _ => {}
        }
        Progress::Quiescent
    }

    fn life(
        &mut self,
        _: Moment,
        _: ActorId,
        change: LifecycleChange,
        _: &mut Outputs,
    ) -> Progress {
        match change {
            LifecycleChange::Start { incarnation, .. } => {
                (self.incarnation, self.init) = (incarnation, None);
            }
            // A process receives nothing after the end of its input.
            LifecycleChange::CloseInput => self.ignores_requests = true,
            _ => {}
        }
        Progress::Quiescent
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        Some(Box::new(self.clone()))
    }
}

fn kill_event(id: u64, at_ms: u64, for_ms: u64) -> EventPlan {
    let parameters = serde_json::json!({ "kind": "one", "nodes": ["n0"], "power": false });
    let serde_json::Value::Object(parameters) = parameters else { unreachable!() };
    EventPlan { id, parameters, ..EventPlan::at(FaultKind::Kill, at_ms * 1_000, for_ms * 1_000) }
}

fn run_and_check(plan: &Arc<Plan>, slow: &SlowStartingNode) -> CheckedRun {
    let mut build = WorldBuilder::new(plan, Bounds::SWARM).unwrap();
    for at in 0..plan.nodes.len() {
        let me = ActorId(u32::try_from(at).unwrap());
        build.world.assign_host(me, Box::new(SlowStartingNode { me, ..slow.clone() }));
    }
    check_run(plan, build.world.run())
}

fn plan_with_kills(node: &str, kills: Vec<EventPlan>) -> Arc<Plan> {
    let settings = Settings {
        time_limit_ms: 6_000,
        init_timeout_ms: 2_000,
        rpc_timeout_ms: Some(1_000),
        ..with_nodes(2, settings(node))
    };
    let mut plan = (*generate_plan(&settings, 1)).clone();
    plan.events = kills;
    Arc::new(plan)
}

/// Returns the verdict and the findings about the nodes.
fn verdict_and_findings(checked: &CheckedRun) -> (&'static str, Vec<String>) {
    let findings = checked.findings.iter().map(|(finding, _)| finding.to_string());
    (checked.verdict.as_str(), findings.collect())
}

#[test]
fn node_killed_during_startup_is_not_blamed() {
    let plan = plan_with_kills("echo", vec![kill_event(1, 500, 500), kill_event(2, 1_100, 500)]);
    assert_eq!(
        verdict_and_findings(&run_and_check(&plan, &SlowStartingNode::default())),
        ("held", vec![])
    );
}

#[test]
fn kill_cancels_the_pending_report_of_an_init_timeout() {
    // The init timeout expires at 3.0 s and the node's final output would come at 3.3 s. The kill
    // falls between the two.
    let plan = plan_with_kills("echo", vec![kill_event(1, 500, 500), kill_event(2, 3_100, 500)]);
    let slow = SlowStartingNode { hanging_incarnations: [1].into(), ..SlowStartingNode::default() };
    assert_eq!(verdict_and_findings(&run_and_check(&plan, &slow)), ("held", vec![]));
}

#[test]
fn restart_time_counts_as_part_of_the_kill() {
    let mut plan = (*plan_with_kills("echo", vec![kill_event(1, 500, 500)])).clone();
    plan.knobs.clients.rpc_timeout_ms = Some(100);
    assert_eq!(
        verdict_and_findings(&run_and_check(&Arc::new(plan.clone()), &SlowStartingNode::default())),
        ("held", vec![])
    );
    // The kill excuses timeouts only until the init timeout expires.
    plan.knobs.clients.init_timeout_ms = Some(500);
    let slow = SlowStartingNode { hanging_incarnations: [1].into(), ..SlowStartingNode::default() };
    assert_eq!(run_and_check(&Arc::new(plan), &slow).verdict.as_str(), "broken");
}

/// The exit code for a node error is used only if no guarantee was violated.
#[test]
fn failed_restart_does_not_hide_a_violation() {
    let plan = plan_with_kills("unique-ids", vec![kill_event(1, 500, 500)]);
    let hanging_incarnations: BTreeSet<_> = [1].into();
    let constant = SlowStartingNode {
        hanging_incarnations: hanging_incarnations.clone(),
        is_constant: true,
        ..SlowStartingNode::default()
    };
    let checked = run_and_check(&plan, &constant);
    assert_eq!(checked.promises[0].1.verdict.as_str(), "broken", "an id was given twice");
    assert_eq!(checked.verdict.as_str(), "broken");
    assert_eq!(checked.findings[0].0.code, "SQ03", "and what is wrong with the node is told");
    let right = SlowStartingNode { hanging_incarnations, ..SlowStartingNode::default() };
    assert_eq!(run_and_check(&plan, &right).verdict.as_str(), "node error");
    // An assertion also counts as a guarantee.
    let mut plan = (*plan).clone();
    plan.knobs.checks.asserts = vec!["ok-fraction==100%".into()];
    assert_eq!(run_and_check(&Arc::new(plan), &right).verdict.as_str(), "broken");
}
