//! The parts of the `--json` and `--junit` output that are the same for all three kinds of hunt.

use std::path::PathBuf;
use std::time::Duration;

use serde_json::{Value, json};
use squall_terminal::exit::INTERRUPTED;
use squall_terminal::out::quote_path;
use squall_terminal::stop;
use squall_workbench::RunVerdict;

use crate::test::{JunitReport, TestCase};

/// Identifies a search in its output.
#[derive(Clone, Copy)]
pub(crate) struct Envelope<'a> {
    pub(crate) verb: &'a str,
    pub(crate) workload: &'a str,
    pub(crate) seed: u64,
}

/// The result of a whole search, or of one of the user's tests in it.
pub(crate) struct CaseResult {
    /// `None` for the whole search.
    pub(crate) test: Option<String>,
    pub(crate) reason: Option<String>,
    /// The failed assertion and the story, as the terminal shows them.
    pub(crate) report: String,
    /// The run or the plan that reproduces the failure.
    pub(crate) plan: Option<PathBuf>,
    pub(crate) took: Option<Duration>,
}

/// Returns the exit code of a search that has ended with a verdict.
pub(crate) fn exit_code(verdict: RunVerdict) -> u8 {
    if stop::is_requested() { INTERRUPTED } else { verdict.exit_code() }
}

impl Envelope<'_> {
    /// Returns the first line. `fields` is an object, as for the other lines.
    pub(crate) fn start_line(self, fields: Value) -> String {
        let version = env!("CARGO_PKG_VERSION");
        let own = json!({ "squall": version, "verb": self.verb, "workload": self.workload });
        self.line("start", own, fields)
    }

    pub(crate) fn counterexample_line(self, verdict: RunVerdict, fields: Value) -> String {
        self.line("counterexample", json!({ "verdict": verdict.as_str() }), fields)
    }

    /// Returns the last line.
    pub(crate) fn verdict_line(self, verdict: RunVerdict, fields: Value) -> String {
        let own = json!({
            "verb": self.verb, "verdict": verdict.as_str(), "exit": exit_code(verdict),
            "workload": self.workload,
        });
        self.line("verdict", own, fields)
    }

    /// Adds the whole search as one test case, followed by the user's tests that failed in it.
    pub(crate) fn add_to_junit(
        self,
        junit: &mut JunitReport,
        verdict: RunVerdict,
        results: Vec<CaseResult>,
    ) {
        for CaseResult { test, reason, report, plan, took } in results {
            let details = match plan {
                Some(plan) => {
                    format!("squall replay {}\n\n{report}", quote_path(&plan))
                }
                None => report,
            };
            let seconds = took.map(|took| took.as_secs_f64());
            junit.add(TestCase { seed: self.seed, test, verdict, reason, details, seconds });
        }
    }

    fn line(self, kind: &str, own: Value, fields: Value) -> String {
        let mut line = json!({ "v": 1, "type": kind, "seed": format!("0x{:x}", self.seed) });
        for part in [own, fields] {
            let (Value::Object(line), Value::Object(part)) = (&mut line, part) else {
                unreachable!("the parts of a line are objects");
            };
            line.extend(part);
        }
        line.to_string()
    }
}
