//! The `always` and `sometimes` assertions that adapters and servers print, and the stack traces of
//! their failed `assert` statements.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use serde_json::Value;
use squall_collections::SortedMap;
use squall_workload::truncate_for_display;
use squall_world::Finding;
use squall_world::real::{ASSERTIONS, is_reserved_mark};

use crate::host::Mailbox;
use crate::new_finding;
use crate::runtime::finding_output;

/// Maximum number of `sometimes` names. Further names are ignored.
const SOMETIMES_NAMES_MAX: usize = 1_000;
/// Maximum number of findings. The first ones decide the verdict, and further ones are dropped.
const FINDINGS_MAX: u32 = 1_000;

pub(crate) struct Assertions {
    mailboxes: Arc<[Mailbox]>,
    /// The number of `always` assertions, and of times that each `sometimes` held.
    marks: RefCell<SortedMap<String, u64>>,
    findings: Cell<u32>,
}

impl Assertions {
    pub(crate) fn new(mailboxes: Arc<[Mailbox]>) -> Self {
        Self { mailboxes, marks: RefCell::default(), findings: Cell::new(0) }
    }

    /// Records a message about a node if it is an assertion, and returns whether it was one. The
    /// envelope around its body is optional.
    pub(crate) fn record(&self, (node, node_name): (usize, &str), message: &Value) -> bool {
        let body = message.get("body").filter(|_| message["type"].is_null()).unwrap_or(message);
        let Some(kind @ ("always" | "sometimes")) = body["type"].as_str() else { return false };
        if body.get("name").or(body.get("holds")).is_none() {
            return false;
        }
        let report = |code, what, raw, help| {
            self.report(node, new_finding(code, node_name.to_owned(), what, raw, help));
        };
        let (Some(name), Some(holds)) = (body["name"].as_str(), body["holds"].as_bool()) else {
            let (what, raw) = (format!("the assertion {kind} is malformed"), body.to_string());
            let help = "give it a string \"name\", and true or false for \"holds\"";
            report("SQ04", what, truncate_for_display(&raw), help);
            return true;
        };
        let (name, mut marks) = (truncate_for_display(name), self.marks.borrow_mut());
        if kind == "always" {
            *marks.entry(ASSERTIONS.to_owned()).or_default() += 1;
            if !holds {
                let what = format!("an assertion failed: always {name}");
                report("always", what, name, "the logs in node-logs show what led up to this");
            }
        } else if marks.contains_key(&name) || marks.len() < SOMETIMES_NAMES_MAX {
            let name = if is_reserved_mark(&name) { format!("{name:?}") } else { name };
            *marks.entry(name).or_default() += u64::from(holds);
        }
        true
    }

    pub(crate) fn report(&self, node: usize, finding: Finding) {
        if self.findings.get() < FINDINGS_MAX {
            self.findings.update(|count| count + 1);
            self.mailboxes[node].push_output(None, finding_output(node, finding));
        }
    }

    pub(crate) fn take_marks(&self) -> SortedMap<String, u64> {
        self.marks.take()
    }
}
