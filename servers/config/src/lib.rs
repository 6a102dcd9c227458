//! TOML and YAML files as one tree, in which every entry knows its line.
//!
//! **Internal to squall.** It also fills in placeholders, but does not depend on the keys of a
//! cluster file.

mod from_toml;
mod from_yaml;
pub mod template;

use std::fmt;

use serde_json::Value;
use squall_terminal::suggestions::unknown_name_message;

/// A problem in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The line, starting at 1, or 0 if the problem concerns the whole file.
    pub line: usize,
    /// A description of the problem.
    pub text: String,
}

impl Error {
    /// Formats the error as `FILE:LINE: TEXT`.
    #[must_use]
    pub fn in_file(&self, file: &dyn fmt::Display) -> String {
        match self.line {
            0 => format!("{file}: {}", self.text),
            line => format!("{file}:{line}: {}", self.text),
        }
    }
}

/// A value with its key and position.
#[derive(Clone, Debug, Default)]
pub struct Entry {
    /// The key. An element of a list has the list's key.
    pub key: String,
    /// The line, starting at 1, or 0 for an entry that is in no file.
    pub line: usize,
    item: EntryValue,
    tag: Option<String>,
    unquoted_text: Option<String>,
}

#[derive(Clone, Debug)]
enum EntryValue {
    Scalar(Value),
    List(Vec<Entry>),
    Table(Vec<Entry>),
}

impl Default for EntryValue {
    fn default() -> Self {
        Self::Table(Vec::new())
    }
}

impl Entry {
    /// Parses a TOML document.
    ///
    /// # Errors
    /// Fails on a syntax error.
    pub fn from_toml(text: &str) -> Result<Self, Error> {
        from_toml::parse(text)
    }

    /// Parses the first document of a YAML file.
    ///
    /// # Errors
    /// Fails on a syntax error.
    pub fn from_yaml(text: &str) -> Result<Self, Error> {
        let empty = || Self { key: "the file".to_owned(), ..Self::default() };
        Ok(from_yaml::parse(text, 1)?.pop().unwrap_or_else(empty))
    }

    /// Parses all documents of a YAML file.
    ///
    /// # Errors
    /// Fails on a syntax error.
    pub fn from_yaml_documents(text: &str) -> Result<Vec<Self>, Error> {
        from_yaml::parse(text, usize::MAX)
    }

    /// Returns the YAML tag, such as `!reset`.
    #[must_use]
    pub fn tag(&self) -> Option<&str> {
        self.tag.as_deref()
    }

    /// Returns the text of an unquoted YAML scalar, whose type differs between dialects.
    #[must_use]
    pub fn unquoted_text(&self) -> Option<&str> {
        self.unquoted_text.as_deref()
    }

    /// Returns whether this entry is a list.
    #[must_use]
    pub const fn is_list(&self) -> bool {
        matches!(self.item, EntryValue::List(_))
    }

    /// Returns an error at this entry's line.
    pub fn error(&self, text: impl Into<String>) -> Error {
        Error { line: self.line, text: text.into() }
    }

    fn type_error(&self, what: &str) -> Error {
        let found = match &self.item {
            EntryValue::Scalar(value) => value.to_string(),
            EntryValue::List(_) => "a list".to_owned(),
            EntryValue::Table(_) => "a table".to_owned(),
        };
        self.error(format!("{} must be {what}, not {found}", self.key))
    }

    /// Returns whether this entry is a table.
    #[must_use]
    pub const fn is_table(&self) -> bool {
        matches!(self.item, EntryValue::Table(_))
    }

    /// Returns the entries of a table, in the order of the file.
    ///
    /// # Errors
    /// Fails if this entry is not a table.
    pub fn table(&self) -> Result<&[Self], Error> {
        match &self.item {
            EntryValue::Table(entries) => Ok(entries),
            _ => Err(self.type_error("a table")),
        }
    }

    /// Returns the entry of a table that has this key.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Self> {
        self.table().ok()?.iter().find(|entry| entry.key == key)
    }

    /// Returns the entry of a table that has this key.
    ///
    /// # Errors
    /// Fails if there is none. The message includes `example` as its value.
    pub fn require(&self, key: &str, example: &str) -> Result<&Self, Error> {
        let missing = || self.error(format!("{} needs the key {key}, such as {example}", self.key));
        self.get(key).ok_or_else(missing)
    }

    /// Checks that this entry is a table whose keys are all in `known`.
    ///
    /// # Errors
    /// Fails on the first other key, and suggests the nearest known one.
    pub fn check_known_keys(&self, known: &[&str]) -> Result<(), Error> {
        match self.table()?.iter().find(|entry| !known.contains(&entry.key.as_str())) {
            Some(other) => Err(other.error(unknown_name_message("key", &other.key, known))),
            None => Ok(()),
        }
    }

    /// Returns this table with those entries of `defaults` that it lacks, at its own line.
    #[must_use]
    pub fn with_defaults(&self, defaults: &Self) -> Self {
        let mut merged = self.clone();
        if let (EntryValue::Table(entries), Ok(defaults)) = (&mut merged.item, defaults.table()) {
            let missing = defaults.iter().filter(|entry| self.get(&entry.key).is_none());
            entries.extend(missing.map(|entry| Self { line: self.line, ..entry.clone() }));
        }
        merged
    }

    /// Returns the elements of a list. Any other entry is a list of one.
    #[must_use]
    pub fn list(&self) -> &[Self] {
        match &self.item {
            EntryValue::List(entries) => entries,
            _ => std::slice::from_ref(self),
        }
    }

    /// Returns a string, number or Boolean as text.
    ///
    /// # Errors
    /// Fails for any other value.
    pub fn text(&self) -> Result<String, Error> {
        match &self.item {
            EntryValue::Scalar(Value::String(text)) => Ok(text.clone()),
            EntryValue::Scalar(value) if !value.is_null() => Ok(value.to_string()),
            _ => Err(self.type_error("a string")),
        }
    }

    /// Returns an integer, which may be written as a string.
    ///
    /// # Errors
    /// Fails unless the value is an integer from `min` to `max`.
    pub fn number(&self, min: u16, max: u16) -> Result<u16, Error> {
        let number = self.text().ok().and_then(|text| text.trim().parse().ok());
        let number = number.filter(|number| (min..=max).contains(number));
        number.ok_or_else(|| self.type_error(&format!("a whole number from {min} to {max}")))
    }

    /// Returns a Boolean.
    ///
    /// # Errors
    /// Fails for any other value.
    pub fn flag(&self) -> Result<bool, Error> {
        match self.item {
            EntryValue::Scalar(Value::Bool(flag)) => Ok(flag),
            _ => Err(self.type_error("true or false")),
        }
    }

    /// Returns the text of a table's entry, or `default` if it is absent.
    ///
    /// # Errors
    /// Fails if the entry is a list or a table.
    pub fn text_or(&self, key: &str, default: &str) -> Result<String, Error> {
        self.get(key).map_or_else(|| Ok(default.to_owned()), Self::text)
    }

    /// Converts the value to JSON.
    #[must_use]
    pub fn json(&self) -> Value {
        match &self.item {
            EntryValue::Scalar(value) => value.clone(),
            EntryValue::List(entries) => entries.iter().map(Self::json).collect(),
            EntryValue::Table(entries) => {
                entries.iter().map(|it| (it.key.clone(), it.json())).collect()
            }
        }
    }
}
