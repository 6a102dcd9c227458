//! Examples that measure a system beside those of others. Each runs once, for all of its rows.

use std::sync::Mutex;

use serde_json::Value;

use super::Effort;
use crate::Error;
use crate::measure::{Program, example, load, squall};

/// An example that gets the path of the binary and one argument more.
pub(super) struct Beside {
    package: &'static str,
    example: &'static str,
    /// For a quick measurement, and for a full one.
    arguments: [&'static str; 2],
    /// What it has said, and beside which load.
    said: Mutex<Option<(Value, String)>>,
}

impl Beside {
    pub(super) const fn new(
        package: &'static str,
        example: &'static str,
        arguments: [&'static str; 2],
    ) -> Self {
        Self { package, example, arguments, said: Mutex::new(None) }
    }

    /// What the example says, and beside which load.
    pub(super) fn said(&self, effort: Effort) -> Result<(Value, String), Error> {
        let mut said =
            self.said.lock().map_err(|_| Error::Answer(String::from("a row panicked")))?;
        if let Some(said) = &*said {
            return Ok(said.clone());
        }
        let argument = self.arguments[usize::from(effort != Effort::Quick)];
        let program = Program::new(example(self.package, self.example)?);
        let ran = program.args([squall()?.as_os_str(), argument.as_ref()]).run_well()?;
        let value = ran.json_lines()?.pop().unwrap_or_default();
        Ok(said.insert((value, load())).clone())
    }
}
