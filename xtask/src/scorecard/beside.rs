//! Runs the examples that benchmark a system against third-party servers. Each runs once, and all
//! its rows share the result.

use std::sync::Mutex;

use serde_json::Value;

use super::Effort;
use crate::Error;
use crate::measure::{Program, benchmark, load, squall};

/// A benchmark example that takes the path of the squall binary and one more argument.
pub(super) struct Benchmark {
    example: &'static str,
    /// The extra argument for a quick run and for a full run.
    arguments: [&'static str; 2],
    /// The cached output, with the machine's load at the time.
    said: Mutex<Option<(Value, String)>>,
}

impl Benchmark {
    pub(super) const fn new(example: &'static str, arguments: [&'static str; 2]) -> Self {
        Self { example, arguments, said: Mutex::new(None) }
    }

    /// Returns the example's output and the machine's load. Only the first call runs the example.
    pub(super) fn said(&self, effort: Effort) -> Result<(Value, String), Error> {
        let mut said = self
            .said
            .lock()
            .map_err(|_| Error::Answer(String::from("an earlier benchmark panicked")))?;
        if let Some(said) = &*said {
            return Ok(said.clone());
        }
        let argument = self.arguments[usize::from(effort != Effort::Quick)];
        let program = Program::new(benchmark(self.example)?);
        let ran = program.args([squall()?.as_os_str(), argument.as_ref()]).run_checked()?;
        let value = ran.json_lines()?.pop().unwrap_or_default();
        Ok(said.insert((value, load())).clone())
    }
}
