//! The exceptions that nodes raised and survived during many runs.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use squall_terminal::out::{escape_for_display, format_thousands};

/// Maximum number of distinct exceptions that are listed.
const LISTED_MAX: usize = 5;
/// Maximum number of distinct exceptions that are counted. Later ones are ignored.
const COUNTED_MAX: usize = 1_000;

/// The distinct exceptions, in the order of their first occurrence.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Warnings(Vec<Warning>);

#[derive(Clone, Debug, Deserialize, Serialize)]
struct Warning {
    /// The text of the first occurrence.
    text: String,
    /// The number of runs that had it.
    count: u64,
    /// The seed or number of the first such run.
    first: u64,
}

impl Warning {
    /// Returns whether two exceptions differ only in their numbers, such as keys or terms.
    fn is_similar_to(&self, other: &Self) -> bool {
        let letters = |it: &Self| it.text.replace(|c: char| c.is_ascii_digit(), "");
        letters(self) == letters(other)
    }
}

impl Warnings {
    /// Adds the exceptions of the next run.
    pub(crate) fn add(&mut self, run: u64, exceptions: &[String]) {
        let mut own: Vec<Warning> = Vec::new();
        for text in exceptions {
            let warning = Warning { text: text.clone(), count: 1, first: run };
            if !own.iter().any(|known| known.is_similar_to(&warning)) {
                own.push(warning);
            }
        }
        self.merge(Self(own));
    }

    /// Adds the warnings of later runs.
    pub(crate) fn merge(&mut self, later: Self) {
        for warning in later.0 {
            match self.0.iter().position(|known| known.is_similar_to(&warning)) {
                Some(index) => self.0[index].count += warning.count,
                None if self.0.len() < COUNTED_MAX => self.0.push(warning),
                None => {}
            }
        }
    }

    /// Returns the seed or number of the first run with an exception.
    pub(crate) fn first_run(&self) -> Option<u64> {
        self.0.first().map(|warning| warning.first)
    }

    /// Returns one sentence for each listed exception. `unit` is the word for a run.
    pub(crate) fn to_lines(&self, unit: &str) -> Vec<String> {
        let line = |Warning { text, count, .. }: &Warning| {
            let plural = if *count == 1 { "" } else { "s" };
            format!(
                "a handler failed in {} {unit}{plural}: {}",
                format_thousands(*count),
                escape_for_display(text)
            )
        };
        let more = self.0.len().checked_sub(LISTED_MAX).filter(|more| *more > 0);
        let more = more.map(|more| format!("and {more} more exceptions, which --json lists"));
        self.0.iter().take(LISTED_MAX).map(line).chain(more).collect()
    }

    pub(crate) fn to_json(&self) -> Value {
        let entry = |Warning { text, count, first }: &Warning| {
            let first = format!("0x{first:x}");
            json!({ "exception": text, "count": count, "first": first })
        };
        self.0.iter().map(entry).collect()
    }
}
