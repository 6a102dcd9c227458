//! [`Value`]: any datum of a history, from any format, with one equality and one order.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use crate::number::{Number, ParsedNumber};

/// A datum: an argument, a result, an error, or a part of a result map.
///
/// Cloning is cheap, since large contents are shared. Equality, order and hashing are structural,
/// and ignore the order of entries in maps and sets. `1`, `1.0` and `"1"` are distinct, as are
/// `:x`, `"x"` and the symbol `x`. The order is total: nil, booleans, numbers by value, strings,
/// keywords, symbols, lists, sets, maps.
#[derive(Clone, Default)]
pub enum Value {
    /// EDN's `nil`, JSON's `null`.
    #[default]
    Nil,
    /// A boolean.
    Bool(bool),
    /// An integer that fits in an `i64`.
    Int(i64),
    /// A larger integer, or a fractional number, as text.
    Number(Number),
    /// A string.
    Str(Arc<str>),
    /// An EDN keyword, without its colon.
    Keyword(Arc<str>),
    /// An EDN symbol, or a literal without a variant of its own, such as `3/4` or `##Inf`.
    Symbol(Arc<str>),
    /// A vector or list.
    List(Arc<[Self]>),
    /// A set. [`Value::set`] sorts it and removes duplicates.
    Set(Arc<[Self]>),
    /// A map in source order. [`Value::map`] removes duplicate keys.
    Map(Arc<[(Self, Self)]>),
}

impl Value {
    /// Creates a string.
    #[must_use]
    pub fn str(text: impl Into<Arc<str>>) -> Self {
        Self::Str(text.into())
    }

    /// Creates a keyword from its name, without the colon.
    #[must_use]
    pub fn keyword(name: impl Into<Arc<str>>) -> Self {
        Self::Keyword(name.into())
    }

    /// Creates an integer from any `u64`.
    #[must_use]
    pub fn uint(int: u64) -> Self {
        match i64::try_from(int) {
            Ok(int) => Self::Int(int),
            Err(_) => Self::number(&int.to_string()).unwrap_or(Self::Nil),
        }
    }

    /// Parses a number such as `-12`, `1.5` or `2e9`. Returns `None` if the text is not a number.
    #[must_use]
    pub fn number(text: &str) -> Option<Self> {
        Number::parse(text).map(|parsed| match parsed {
            ParsedNumber::Int(int) => Self::Int(int),
            ParsedNumber::Number(number) => Self::Number(number),
        })
    }

    /// Creates a list.
    #[must_use]
    pub fn list(items: impl IntoIterator<Item = Self>) -> Self {
        Self::List(items.into_iter().collect())
    }

    /// Creates a sorted set without duplicates.
    #[must_use]
    pub fn set(items: impl IntoIterator<Item = Self>) -> Self {
        Self::set_from_vec(items.into_iter().collect())
    }

    fn set_from_vec(mut items: Vec<Self>) -> Self {
        items.sort();
        items.dedup();
        Self::Set(items.into())
    }

    /// Creates a map in the given order. If a key is repeated, the last value wins.
    #[must_use]
    pub fn map(pairs: impl IntoIterator<Item = (Self, Self)>) -> Self {
        Self::map_from_vec(pairs.into_iter().collect())
    }

    fn map_from_vec(pairs: Vec<(Self, Self)>) -> Self {
        let is_unique = |(i, (key, _)): (usize, &(Self, Self))| {
            pairs[..i].iter().all(|(earlier, _)| earlier != key)
        };
        if pairs.len() <= 8 && pairs.iter().enumerate().all(is_unique) {
            return Self::Map(pairs.into());
        }
        let mut order: Vec<usize> = (0..pairs.len()).collect();
        order.sort_by(|&a, &b| pairs[a].0.cmp(&pairs[b].0).then(a.cmp(&b)));
        let mut keep = vec![true; pairs.len()];
        for pair in order.windows(2) {
            keep[pair[0]] = pairs[pair[0]].0 != pairs[pair[1]].0;
        }
        Self::Map(pairs.into_iter().zip(keep).filter(|(_, keep)| *keep).map(|(p, _)| p).collect())
    }

    /// Creates a map with keyword keys, as used for all results. The keys must be distinct.
    #[must_use]
    pub fn record<'k>(pairs: impl IntoIterator<Item = (&'k str, Self)>) -> Self {
        let pairs = pairs.into_iter().map(|(key, value)| (Self::keyword(key), value));
        let pairs: Arc<[(Self, Self)]> = pairs.collect();
        debug_assert_eq!(Self::Map(Arc::clone(&pairs)), Self::map_from_vec(pairs.to_vec()));
        Self::Map(pairs)
    }

    /// Returns the elements if this is a list.
    #[must_use]
    pub fn as_list(&self) -> Option<&[Self]> {
        match self {
            Self::List(items) => Some(items),
            _ => None,
        }
    }

    /// Returns the elements if this is a two-element list, such as a key and its value.
    #[must_use]
    pub fn as_pair(&self) -> Option<(&Self, &Self)> {
        match self.as_list() {
            Some([first, second]) => Some((first, second)),
            _ => None,
        }
    }

    /// Returns the entries of a map, or of a list of pairs, which is how JSON represents a map with
    /// non-string keys. Returns `None` for any other value.
    #[must_use]
    pub fn as_pairs(&self) -> Option<Vec<(&Self, &Self)>> {
        match self {
            Self::Map(pairs) => Some(pairs.iter().map(|(key, value)| (key, value)).collect()),
            Self::List(pairs) => pairs.iter().map(Self::as_pair).collect(),
            _ => None,
        }
    }

    /// Returns the integer if it fits in an `i64`.
    #[must_use]
    pub fn as_int(&self) -> Option<i64> {
        match self {
            Self::Int(int) => Some(*int),
            _ => None,
        }
    }

    /// Returns the text of a string, keyword or symbol.
    #[must_use]
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Self::Str(text) | Self::Keyword(text) | Self::Symbol(text) => Some(text),
            _ => None,
        }
    }

    /// Looks up a string, keyword or symbol key in a map by its text. Takes linear time.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Self> {
        match self {
            Self::Map(pairs) => {
                pairs.iter().find(|(k, _)| k.as_text() == Some(key)).map(|(_, value)| value)
            }
            _ => None,
        }
    }

    /// Returns whether this is nil.
    #[must_use]
    pub fn is_nil(&self) -> bool {
        matches!(self, Self::Nil)
    }

    fn equals(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Nil, Self::Nil) => true,
            (Self::Str(a), Self::Str(b)) => Arc::ptr_eq(a, b) || a == b,
            (Self::List(a), Self::List(b)) => Arc::ptr_eq(a, b) || a == b,
            _ => self.cmp(other) == Ordering::Equal,
        }
    }

    /// Returns the position of this variant in the total order.
    fn variant_rank(&self) -> u8 {
        match self {
            Self::Nil => 0,
            Self::Bool(_) => 1,
            Self::Int(_) | Self::Number(_) => 2,
            Self::Str(_) => 3,
            Self::Keyword(_) => 4,
            Self::Symbol(_) => 5,
            Self::List(_) => 6,
            Self::Set(_) => 7,
            Self::Map(_) => 8,
        }
    }
}

impl Ord for Value {
    fn cmp(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::Bool(a), Self::Bool(b)) => a.cmp(b),
            (Self::Int(a), Self::Int(b)) => a.cmp(b),
            (Self::Int(a), Self::Number(b)) => cmp_int(*a, b),
            (Self::Number(a), Self::Int(b)) => cmp_int(*b, a).reverse(),
            (Self::Number(a), Self::Number(b)) => {
                a.cmp_text(b.as_str()).then_with(|| a.as_str().cmp(b.as_str()))
            }
            (Self::Str(a), Self::Str(b))
            | (Self::Keyword(a), Self::Keyword(b))
            | (Self::Symbol(a), Self::Symbol(b)) => a.cmp(b),
            (Self::List(a), Self::List(b)) => a.cmp(b),
            (Self::Set(a), Self::Set(b)) => sorted_refs(a).cmp(&sorted_refs(b)),
            (Self::Map(a), Self::Map(b)) => sorted_refs(a).cmp(&sorted_refs(b)),
            _ => self.variant_rank().cmp(&other.variant_rank()),
        }
    }
}

impl PartialOrd for Value {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Value {
    /// Compares integers inline, since they are the most common values in histories.
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Int(a), Self::Int(b)) => a == b,
            _ => self.equals(other),
        }
    }
}

impl Eq for Value {}

impl Hash for Value {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u8(self.variant_rank());
        match self {
            Self::Nil => {}
            Self::Bool(bool) => bool.hash(state),
            Self::Int(int) => int.hash(state),
            Self::Number(number) => number.hash(state),
            Self::Str(text) | Self::Keyword(text) | Self::Symbol(text) => text.hash(state),
            Self::List(items) => items.hash(state),
            Self::Set(items) => sorted_refs(items).hash(state),
            Self::Map(pairs) => sorted_refs(pairs).hash(state),
        }
    }
}

/// Compares by numeric value. An integer sorts before an equal fractional number.
fn cmp_int(int: i64, number: &Number) -> Ordering {
    number.cmp_text(&int.to_string()).reverse().then(Ordering::Less)
}

fn sorted_refs<T: Ord>(items: &[T]) -> Vec<&T> {
    let mut items: Vec<&T> = items.iter().collect();
    items.sort();
    items
}

impl fmt::Debug for Value {
    /// Formats the value as EDN on one line.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.to_edn())
    }
}

impl From<i64> for Value {
    fn from(int: i64) -> Self {
        Self::Int(int)
    }
}

impl From<bool> for Value {
    fn from(bool: bool) -> Self {
        Self::Bool(bool)
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::str(text)
    }
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        Self::str(text)
    }
}

impl<T: Into<Self>> From<Vec<T>> for Value {
    fn from(items: Vec<T>) -> Self {
        Self::list(items.into_iter().map(Into::into))
    }
}

impl FromIterator<Self> for Value {
    fn from_iter<I: IntoIterator<Item = Self>>(items: I) -> Self {
        Self::list(items)
    }
}
