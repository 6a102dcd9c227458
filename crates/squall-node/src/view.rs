//! Named values, used to expose a node's state and as the fields of a note.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{Display, Write};

use crate::escape_into;

/// One value.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Field {
    /// A signed integer.
    Int(i64),
    /// An unsigned integer.
    Count(u64),
    /// A string.
    Text(String),
    /// A boolean.
    Flag(bool),
    /// A marker for a value that has been removed.
    Gone,
}

impl From<u64> for Field {
    fn from(n: u64) -> Self {
        Self::Count(n)
    }
}

impl From<u32> for Field {
    fn from(n: u32) -> Self {
        Self::Count(u64::from(n))
    }
}

impl From<usize> for Field {
    fn from(n: usize) -> Self {
        Self::Count(n as u64)
    }
}

impl From<i64> for Field {
    fn from(n: i64) -> Self {
        Self::Int(n)
    }
}

impl From<bool> for Field {
    fn from(flag: bool) -> Self {
        Self::Flag(flag)
    }
}

impl From<&str> for Field {
    fn from(text: &str) -> Self {
        Self::Text(String::from(text))
    }
}

impl From<String> for Field {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

/// Named values in the order in which they were set.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct View {
    /// The pairs of name and value.
    pub fields: Vec<(Cow<'static, str>, Field)>,
    /// Digests that must be equal on all replicas once the cluster has healed.
    pub replicated: Vec<(&'static str, u64)>,
}

impl View {
    /// Sets a value.
    pub fn set(&mut self, name: impl Into<Cow<'static, str>>, value: impl Into<Field>) {
        self.fields.push((name.into(), value.into()));
    }

    /// Sets a value to the formatted text of `value`.
    pub fn set_display(&mut self, name: impl Into<Cow<'static, str>>, value: impl Display) {
        use alloc::string::ToString;
        self.fields.push((name.into(), Field::Text(value.to_string())));
    }

    /// Reports the digest of a part of the state on which all replicas must eventually agree.
    pub fn set_replica_digest(&mut self, name: &'static str, digest: u64) {
        self.replicated.push((name, digest));
    }

    /// Returns the names of all values and digests.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let fields = self.fields.iter().map(|(name, _)| &**name);
        fields.chain(self.replicated.iter().map(|(name, _)| *name))
    }

    /// Appends the values as members of a JSON object, without the braces. Digests are written in
    /// hex.
    pub fn write_json(&self, out: &mut String) {
        let begin = out.len();
        let key = |name: &str, out: &mut String| {
            if out.len() > begin {
                out.push(',');
            }
            escape_into(name, out);
            out.push(':');
        };
        for (name, value) in &self.fields {
            key(name, out);
            let written = match value {
                Field::Text(text) => {
                    escape_into(text, out);
                    Ok(())
                }
                Field::Int(n) => write!(out, "{n}"),
                Field::Count(n) => write!(out, "{n}"),
                Field::Flag(flag) => write!(out, "{flag}"),
                Field::Gone => write!(out, "null"),
            };
            written.expect("writing to a string cannot fail");
        }
        for (name, digest) in &self.replicated {
            key(name, out);
            write!(out, "\"{digest:016x}\"").expect("writing to a string cannot fail");
        }
    }

    /// Removes all values and digests.
    pub fn clear(&mut self) {
        self.fields.clear();
        self.replicated.clear();
    }
}
