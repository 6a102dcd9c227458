//! Lets calls be compared by secret keys, such as tokens, without saving those keys.
//!
//! The distinct secrets of a run are numbered in the order of their first use, so `***7` reveals
//! only which calls have used the same value. A hash would let a reader guess a short secret.

use std::fmt;

use squall_collections::SortedMap;

use super::text::MASK;

/// Further secrets get no number, and so all count as equal.
const SECRETS_MAX: usize = 65_536;

/// A value that may select data.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct KeyValue {
    /// The value, or the text that stands for a secret one.
    pub(crate) text: String,
    /// The secret, until it has its number.
    secret: Option<String>,
}

/// The numbers of a run's secret keys.
#[derive(Default)]
pub(super) struct Pseudonyms(SortedMap<String, usize>);

impl KeyValue {
    pub(crate) const fn plain(text: String) -> Self {
        Self { text, secret: None }
    }

    /// Returns a secret that is shown as `masked`.
    pub(crate) fn secret(masked: &str, secret: String) -> Self {
        assert!(masked.ends_with(MASK), "the number of a secret follows its mask");
        Self { text: masked.to_owned(), secret: Some(secret) }
    }
}

impl fmt::Debug for KeyValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.text.fmt(f)
    }
}

impl Pseudonyms {
    /// Replaces a secret with its number.
    pub(super) fn assign(&mut self, value: &mut KeyValue) {
        let Some(secret) = value.secret.take() else { return };
        let next = self.0.len() + 1;
        if next <= SECRETS_MAX || self.0.contains_key(&secret) {
            value.text.push_str(&self.0.entry(secret).or_insert(next).to_string());
        }
    }
}
