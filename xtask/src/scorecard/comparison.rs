//! Runs the programs that benchmark a system against third-party servers. Each runs once, and all
//! its rows share the result.

use std::sync::Mutex;

use serde_json::Value;

use super::Effort;
use crate::Error;
use crate::measure::{Program, build_benchmark, build_release_binary, describe_load_average};

/// A benchmark that takes the path of the squall binary and one more argument.
pub(super) struct Benchmark {
    program: &'static str,
    /// The extra argument for a quick run and for a full run.
    arguments: [&'static str; 2],
    /// The cached output, with the machine's load at the time.
    output: Mutex<Option<(Value, String)>>,
}

impl Benchmark {
    pub(super) const fn new(program: &'static str, arguments: [&'static str; 2]) -> Self {
        Self { program, arguments, output: Mutex::new(None) }
    }

    /// Returns the program's output and the machine's load. Only the first call runs the program.
    pub(super) fn cached_output(&self, effort: Effort) -> Result<(Value, String), Error> {
        let mut output = self
            .output
            .lock()
            .map_err(|_| Error::Answer(String::from("an earlier benchmark panicked")))?;
        if let Some(output) = &*output {
            return Ok(output.clone());
        }
        let argument = self.arguments[usize::from(effort != Effort::Quick)];
        let program = Program::new(build_benchmark(self.program)?);
        let ran =
            program.args([build_release_binary()?.as_os_str(), argument.as_ref()]).run_checked()?;
        let value = ran.json_lines()?.pop().unwrap_or_default();
        Ok(output.insert((value, describe_load_average())).clone())
    }
}
