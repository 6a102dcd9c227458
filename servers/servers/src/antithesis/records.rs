//! Parses the JSON lines of Antithesis's SDKs, as its documentation of the fallback SDK describes
//! them.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Deserializer, Value};
use squall_collections::SortedMap;
use squall_traffic::describe_payload;

/// A longer line is an error.
const LINE_BYTES_MAX: usize = 1 << 20;
/// Further goals, and further failed assertions, are ignored.
const ASSERTIONS_MAX: usize = 5_000;
/// Longer names, locations and details are truncated.
const TEXT_CHARS_MAX: usize = 200;

/// The assertions of one run.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct SdkRecords {
    /// The first failure of each assertion.
    pub failures: Vec<FailedAssertion>,
    /// How often each condition was met that should be met in some run.
    pub goals: BTreeMap<String, u64>,
    /// A description of the first line that could not be read.
    pub error: Option<String>,
    /// The number of evaluated assertions that could have failed.
    pub(crate) checks: u64,
    pub(crate) is_set_up: bool,
    /// The goals that have been met for the first time, until the caller takes them.
    pub(crate) new_goals: Vec<String>,
    ignored: Vec<String>,
    partial_lines: SortedMap<u64, Vec<u8>>,
}

/// An `Always` assertion that was false, or an `Unreachable` one that was reached.
#[derive(Debug)]
#[non_exhaustive]
pub struct FailedAssertion {
    /// Its message.
    pub name: String,
    /// Its kind, message, location and details.
    pub description: String,
}

#[derive(Deserialize)]
struct Assertion {
    message: String,
    assert_type: AssertType,
    hit: bool,
    condition: bool,
    must_hit: Option<bool>,
    #[serde(default)]
    display_type: String,
    #[serde(default)]
    location: Value,
    #[serde(default)]
    details: Value,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum AssertType {
    Always,
    Sometimes,
    Reachability,
}

fn truncate(text: &str) -> String {
    text.chars().take(TEXT_CHARS_MAX).collect()
}

impl SdkRecords {
    /// The assertions with these messages never count as failed.
    #[must_use]
    pub fn new(ignored: &[String]) -> Self {
        Self { ignored: ignored.iter().map(|name| truncate(name)).collect(), ..Self::default() }
    }

    /// Adds the next bytes of a stream.
    pub fn add(&mut self, stream: u64, bytes: &[u8]) {
        let mut line = self.partial_lines.remove(&stream).unwrap_or_default();
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            line.extend(part);
            if line.len() > LINE_BYTES_MAX {
                self.error.get_or_insert("an assertion's line is longer than 1 MiB".to_owned());
                line.clear();
            } else if line.ends_with(b"\n") {
                self.add_line(&std::mem::take(&mut line));
            }
        }
        self.partial_lines.extend((!line.is_empty()).then_some((stream, line)));
    }

    /// Adds the last lines that lack a newline. A killed program may have left an incomplete one.
    pub fn finish(&mut self, was_killed: bool) {
        for line in std::mem::take(&mut self.partial_lines).values() {
            if !was_killed
                || !serde_json::from_slice::<Value>(line).is_err_and(|error| error.is_eof())
            {
                self.add_line(line);
            }
        }
    }

    fn add_line(&mut self, line: &[u8]) {
        let line = String::from_utf8_lossy(line);
        let line = line.trim_start_matches('\u{feff}').trim();
        // Two threads may write their records before either writes its newline.
        let result = Deserializer::from_str(line).into_iter::<Value>().try_for_each(|record| {
            let record = record?;
            self.is_set_up |= record.get("antithesis_setup").is_some();
            if let Some(assertion) = record.get("antithesis_assert") {
                self.add_assertion(&Assertion::deserialize(assertion)?);
            }
            serde_json::Result::Ok(())
        });
        if let Err(error) = result {
            let line = describe_payload(truncate(line).as_bytes()).unwrap_or_default();
            let error = truncate(&error.to_string());
            self.error.get_or_insert(format!("an assertion's line is malformed ({error}): {line}"));
        }
    }

    fn add_assertion(&mut self, assertion: &Assertion) {
        let &Assertion { assert_type, hit, condition, .. } = assertion;
        let name = truncate(&assertion.message);
        let is_optional = assertion.display_type.ends_with("Unreachable");
        let must_hit = !is_optional && assertion.must_hit != Some(false);
        if assert_type == AssertType::Sometimes {
            return self.add_goal(name, hit && condition);
        } else if must_hit {
            self.add_goal(format!("reaches {name:?}"), hit);
        }
        let (kind, holds) = match assert_type {
            AssertType::Always => ("Always", condition),
            _ => ("Unreachable", must_hit),
        };
        if !hit || self.ignored.contains(&name) {
            return;
        }
        self.checks += u64::from(assert_type == AssertType::Always);
        if !holds
            && self.failures.len() < ASSERTIONS_MAX
            && self.failures.iter().all(|known| known.name != name)
        {
            let description = format!("{kind} \"{name}\"{}", assertion.describe_context());
            self.failures.push(FailedAssertion { name, description });
        }
    }

    fn add_goal(&mut self, name: String, is_met: bool) {
        if self.goals.len() < ASSERTIONS_MAX || self.goals.contains_key(&name) {
            let count = self.goals.entry(name.clone()).or_default();
            self.new_goals.extend((is_met && *count == 0).then_some(name));
            *count += u64::from(is_met);
        }
    }
}

impl Assertion {
    fn describe_context(&self) -> String {
        let mut text = String::new();
        if let Some(file) = self.location["file"].as_str().filter(|it| !it.is_empty()) {
            let name = truncate(file.rsplit('/').next().unwrap_or(file));
            let line = self.location["begin_line"].as_u64().unwrap_or(0);
            text = format!(" at {name}:{line}");
        }
        let details = describe_payload(self.details.to_string().as_bytes());
        let details = details.filter(|it| !["null", "{}"].contains(&it.as_str()));
        text.extend(details.map(|it| format!(", with {}", truncate(&it))));
        text
    }
}
