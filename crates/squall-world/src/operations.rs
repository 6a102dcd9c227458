//! The operations that a cluster file defines for itself. A plan carries them in a knob, so that
//! its requests depend on nothing else.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use squall_node::Random;

/// The name of the workload, of its knob, and of its table in a cluster file.
pub const OPERATIONS: &str = "operations";
/// The key of a successful operation's result in its value in the history.
pub const RESULT_KEY: &str = "result";
/// The fields of every message, which an argument or a result cannot be named after.
pub const MESSAGE_FIELDS: [&str; 3] = ["type", "msg_id", "in_reply_to"];
/// The number of retries for an operation with `retry = true`, unless `--retries` gives another.
const DEFAULT_RETRIES: u64 = 5;

/// The definition of one operation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct OperationSpec {
    /// The name, which is the type of its requests.
    pub name: String,
    /// Its frequency, relative to the other operations.
    pub weight: u16,
    /// The arguments by name.
    pub args: BTreeMap<String, ArgumentSpec>,
    /// Whether clients retry it after an unknown outcome. `None` leaves that to `--retries`.
    pub retry: Option<bool>,
    /// Whether it has no side effects.
    pub read_only: bool,
    /// The nodes that receive it. Empty for all nodes with a port.
    pub nodes: Vec<String>,
}

/// A request that a hunt has chosen, instead of leaving it to the seed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct ChosenRequest {
    /// The slot whose request it replaces.
    pub slot: u64,
    /// The name of its operation.
    pub operation: String,
    /// Some of its arguments. The others are drawn, or come from the latest successful requests.
    pub args: serde_json::Map<String, Value>,
}

/// The way in which an argument is drawn.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ArgumentSpec {
    /// A string that no other request has: the argument's name and a number.
    Unique,
    /// A positive integer that no other request has.
    UniqueNumber,
    /// A random UUID.
    Uuid,
    /// One of these values.
    OneOf(Vec<Value>),
    /// An integer between these bounds, inclusive.
    Range(i64, i64),
    /// A positive integer from a small window that moves on, so that requests keep conflicting.
    HotKey {
        /// The size of the window.
        keys: u16,
        /// The number of requests after which it moves by one.
        uses: u16,
    },
    /// A result or an argument of a recent successful operation.
    Earlier {
        /// That operation's name.
        operation: String,
        /// The name of the result or argument.
        field: String,
    },
}

impl OperationSpec {
    /// Returns whether the operation may be sent to a node.
    #[must_use]
    pub fn is_sent_to(&self, node: &str) -> bool {
        self.nodes.is_empty() || self.nodes.iter().any(|it| it == node)
    }

    /// Returns the maximum number of retries, given the value of `--retries`.
    #[must_use]
    pub const fn max_retries(&self, requested: u64) -> u64 {
        match self.retry {
            Some(false) => 0,
            Some(true) if requested == 0 => DEFAULT_RETRIES,
            _ => requested,
        }
    }

    /// Returns the names of the operations that must have succeeded before this one can be sent.
    pub fn prerequisites(&self) -> impl Iterator<Item = &str> {
        self.args.values().filter_map(|argument| match argument {
            ArgumentSpec::Earlier { operation, .. } => Some(operation.as_str()),
            _ => None,
        })
    }
}

impl ArgumentSpec {
    /// Draws the value of the argument `name` for the request with this `number`. `earlier` returns
    /// the value in the history of a successful operation, given its name.
    pub fn draw<'v>(
        &self,
        (name, number): (&str, u64),
        random: &mut Random,
        earlier: &dyn Fn(&str) -> Option<&'v Value>,
    ) -> Option<Value> {
        Some(match self {
            Self::Unique => format!("{name}-{number}").into(),
            Self::UniqueNumber => number.into(),
            Self::Uuid => {
                let mut bits = |count: u32| random.below(1 << count);
                let (time, rest) = ([bits(32), bits(16), bits(12)], [bits(14) | 0x8000, bits(48)]);
                let ([a, b, c], [d, e]) = (time, rest);
                format!("{a:08x}-{b:04x}-4{c:03x}-{d:04x}-{e:012x}").into()
            }
            Self::OneOf(values) => random.pick(values)?.clone(),
            Self::Range(min, max) => min
                .saturating_add_unsigned(random.below(max.abs_diff(*min).saturating_add(1)))
                .into(),
            Self::HotKey { keys, uses } => {
                let first = 1 + number / u64::from(*uses).max(1);
                (first + random.below(u64::from(*keys).max(1))).into()
            }
            Self::Earlier { operation, field } => {
                let value = earlier(operation)?;
                value[RESULT_KEY].get(field).or_else(|| value.get(field))?.clone()
            }
        })
    }
}

/// Checks the name of an operation or of an argument, which becomes a keyword in a history.
///
/// # Errors
/// Returns the reason why the name cannot be used.
pub fn check_name(name: &str, reserved: &[&str]) -> Result<(), String> {
    const BYTES_MAX: usize = 64;
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_".contains(c);
    let starts_well = name.starts_with(|c: char| c.is_ascii_alphabetic());
    if reserved.contains(&name) {
        Err(format!("the name {name} is reserved; choose another"))
    } else if !starts_well || name.len() > BYTES_MAX || !name.chars().all(is_allowed) {
        Err(format!(
            "{name:?} is not a valid name: use up to {BYTES_MAX} letters, digits, dashes and \
             underscores, and start with a letter"
        ))
    } else {
        Ok(())
    }
}
