//! The assertions and the set-up signal of software that was prepared for Antithesis. Its test
//! templates are run by `drivers/`.

mod records;

use std::cell::{Cell, RefCell};

use squall_world::real::{ASSERTIONS, TEST_ERROR, is_reserved_mark};
use squall_world::{Finding, Plan};
use tokio::time::{Instant, sleep};

pub use self::records::{FailedAssertion, SdkRecords};
use crate::drivers::GUEST_NAME;
use crate::new_finding;
use crate::runtime::Observations;
use crate::sessions::{Connector, PORT_POLL_INTERVAL};

/// The SDK output of all machines of a run.
pub(crate) struct Sdk {
    records: RefCell<SdkRecords>,
    findings: RefCell<Vec<Finding>>,
    is_in_use: Cell<bool>,
}

impl Sdk {
    pub(crate) fn new(plan: &Plan) -> Self {
        Self {
            records: SdkRecords::new(&plan.knobs.checks.ignored_assertions).into(),
            findings: RefCell::default(),
            is_in_use: Cell::new(false),
        }
    }

    /// Turns the failures that are not findings yet into findings about a machine.
    fn add_findings(&self, machine: &str) -> Option<String> {
        let mut findings = self.findings.borrow_mut();
        let known = findings.len();
        for failure in &self.records.borrow().failures[known..] {
            let help = "to hunt past a known failure, pass its message to --ignore-assertion";
            let what = failure.description.clone();
            findings.push(new_finding("always", machine.into(), what, failure.name.clone(), help));
        }
        findings.get(known).map(|first| format!("an assertion fails: {}", first.raw))
    }
}

impl Connector {
    pub(crate) fn poll_sdk(&self) {
        self.machines.read_sdk_output(&mut |chunk| {
            self.sdk.is_in_use.set(true);
            self.sdk.records.borrow_mut().add(chunk.stream, &chunk.bytes);
            let name = self.config.plan.nodes.get(chunk.machine).map_or(GUEST_NAME, String::as_str);
            let failure = self.sdk.add_findings(name);
            let goals = std::mem::take(&mut self.sdk.records.borrow_mut().new_goals);
            let Some(simulation) = self.machines.simulation() else { return };
            for goal in goals {
                simulation.signal_goal(chunk.at_ms, goal);
            }
            if let Some(text) = failure {
                simulation.record_failure(chunk.at_ms, chunk.machine, text);
            }
        });
    }

    /// Waits for `antithesis_setup` if any program uses an SDK. Not all of those send it, so this
    /// gives up after the start-up timeout.
    pub(crate) async fn wait_for_sdk_setup(&self) {
        let deadline = Instant::now() + self.config.init_timeout();
        self.poll_sdk();
        while self.sdk.is_in_use.get()
            && !self.sdk.records.borrow().is_set_up
            && Instant::now() < deadline
        {
            sleep(PORT_POLL_INTERVAL).await;
            self.poll_sdk();
        }
    }

    pub(crate) fn finish_sdk(&self, seen: &mut Observations) {
        self.poll_sdk();
        self.sdk.records.borrow_mut().finish(true);
        self.sdk.add_findings(GUEST_NAME);
        seen.findings.extend(self.sdk.findings.take());
        let SdkRecords { goals, error, checks, .. } = self.sdk.records.take();
        for (name, count) in goals {
            seen.marks
                .push((if is_reserved_mark(&name) { format!("{name:?}") } else { name }, count));
        }
        seen.marks.extend((checks > 0).then(|| (ASSERTIONS.to_owned(), checks)));
        if let Some(what) = error {
            let help = "write one JSON object per line to the files in $ANTITHESIS_OUTPUT_DIR";
            seen.findings.push(new_finding(TEST_ERROR, "sdk".into(), what, String::new(), help));
        }
    }
}
