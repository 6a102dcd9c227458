//! A node whose responses are scripted by the test, and helpers to run it.

use std::sync::Arc;

use squall_node::{ActorId, Bytes, Form, Moment, Outgoing};
use squall_workbench::{CheckedRun, Settings, WorldBuilder, check_run, trace_header};
use squall_world::{Bounds, Host, HostInput, LifecycleChange, Output, Outputs, Plan, Progress};

use crate::fixture::{Sink, generate_plan};

/// Computes the responses to a request from its name, id and body, and the number of earlier
/// requests.
pub(crate) type Responder = Arc<dyn Fn(&str, u64, &str, u64) -> Vec<String>>;

#[derive(Clone)]
struct ScriptedNode {
    me: ActorId,
    responder: Responder,
    request_count: u64,
    /// Whether the test also scripts the responses to `init` and `topology`.
    scripts_setup: bool,
}

impl Host for ScriptedNode {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        let HostInput::Message { envelope, name, .. } = input else { return Progress::Quiescent };
        let id = envelope.msg_id.unwrap_or(0);
        let replies = match name {
            "init" | "topology" if !self.scripts_setup => {
                vec![format!(r#"{{"type":"{name}_ok","in_reply_to":{id}}}"#)]
            }
            _ => {
                self.request_count += 1;
                let body = std::str::from_utf8(&envelope.body).unwrap();
                (self.responder)(name, id, body, self.request_count - 1)
            }
        };
        for (ordinal, body) in (0..).zip(replies) {
            let parsed: serde_json::Value = serde_json::from_str(&body).unwrap();
            let message = Outgoing {
                to: envelope.src,
                msg_id: parsed["msg_id"].as_u64(),
                in_reply_to: parsed["in_reply_to"].as_u64(),
                name: parsed["type"].as_str().unwrap_or("").to_owned().into(),
                form: Form::Json,
                body: Bytes::from(body.as_bytes()),
                cause: at.event,
                lineage: at.lineage.child(ordinal),
                held_from: None,
            };
            out.list.push(Output::Send { from: self.me, message });
        }
        Progress::Quiescent
    }

    fn life(&mut self, _: Moment, _: ActorId, _: LifecycleChange, _: &mut Outputs) -> Progress {
        Progress::Quiescent
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        Some(Box::new(self.clone()))
    }
}

/// The verdict and trace of a run with scripted nodes.
pub(crate) struct ScriptedRun {
    pub(crate) checked: CheckedRun,
    pub(crate) trace: Vec<serde_json::Value>,
}

pub(crate) fn run_scripted(
    settings: &Settings,
    say: impl Fn(&str, u64, &str, u64) -> Vec<String> + 'static,
) -> ScriptedRun {
    run_plan(&generate_plan(settings, 1), Arc::new(say), false)
}

/// Like `run_scripted`, but also scripts the responses to `init` and `topology`.
pub(crate) fn run_scripted_with_setup(
    settings: &Settings,
    say: impl Fn(&str, u64, &str, u64) -> Vec<String> + 'static,
) -> ScriptedRun {
    run_plan(&generate_plan(settings, 1), Arc::new(say), true)
}

fn run_plan(plan: &Arc<Plan>, say: Responder, scripts_setup: bool) -> ScriptedRun {
    let mut build = WorldBuilder::new(plan, Bounds::SWARM).unwrap();
    for at in 0..plan.nodes.len() {
        let me = ActorId(u32::try_from(at).unwrap());
        let liar =
            ScriptedNode { me, responder: Arc::clone(&say), request_count: 0, scripts_setup };
        build.world.assign_host(me, Box::new(liar));
    }
    let sink = Sink::default();
    build.world.record(Box::new(sink.clone()), &trace_header(plan));
    let checked = check_run(plan, build.world.run());
    ScriptedRun { checked, trace: sink.lines() }
}

impl ScriptedRun {
    /// Returns the operations of the history: time in ns, process, stage, function, value and
    /// error.
    pub(crate) fn ops(&self) -> Vec<serde_json::Value> {
        self.trace.iter().filter(|line| line["k"] == "op").cloned().collect()
    }

    /// Returns the completion of each operation, as a string with its stage and error.
    pub(crate) fn completions(&self) -> Vec<String> {
        let ends = self.ops().into_iter().filter(|op| op["do"] != "invoke");
        ends.map(|op| format!("{} {}", op["do"].as_str().unwrap(), op["error"])).collect()
    }

    /// Returns the code of each finding with its count.
    pub(crate) fn finding_codes(&self) -> Vec<(&'static str, u64)> {
        self.checked.findings.iter().map(|(finding, count)| (finding.code, *count)).collect()
    }
}
