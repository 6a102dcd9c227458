//! The parts of the `--json` and `--junit` output that are the same for all three kinds of hunt.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::shell_quote;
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

    /// Writes the whole search as one test case. `dir` has the run that decides it.
    pub(crate) fn write_junit(
        self,
        mut junit: JunitReport,
        verdict: RunVerdict,
        reason: Option<String>,
        dir: Option<&Path>,
        took: Option<Duration>,
    ) -> Result<(), Failure> {
        let again = dir.map(|dir| format!("squall replay {}", shell_quote(&dir.to_string_lossy())));
        junit.add(TestCase {
            seed: self.seed,
            verdict,
            reason,
            repro_instructions: again.unwrap_or_default(),
            seconds: took.map(|took| took.as_secs_f64()),
        });
        junit.write(self.workload, verdict)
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
