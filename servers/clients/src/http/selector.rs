//! Extracts one field of a result from a response.

use regex::Regex;
use serde_json::Value;
use squall_config::{Entry, Error};

use super::reply::{Reply, Source};
use crate::to_plain_text;

pub(super) enum Selector {
    /// A JSON pointer, or a list of pointers to zip.
    Pointers(Value),
    /// A header, a form's field or a meta tag.
    Text(Source),
    /// The first group of a regular expression, or else its whole match.
    Pattern { source: Source, pattern: Regex, selects_all: bool },
}

impl Selector {
    pub(super) fn parse(entry: &Entry) -> Result<Self, Error> {
        if entry.is_table() {
            entry.check_known_keys(&["from", "match", "all"])?;
            let text = entry.require("match", r"'/orders/(\d+)'")?;
            let pattern = Regex::new(&text.text()?).map_err(|error| {
                let error = error.to_string();
                let why = error.lines().next_back().unwrap_or_default();
                let why = why.trim_start_matches("error: ");
                text.error(format!("match is not a regular expression: {why}"))
            })?;
            let source = parse_source(entry, &entry.text_or("from", "")?)?;
            let selects_all = entry.get("all").map_or(Ok(false), Entry::flag)?;
            return Ok(Self::Pattern { source, pattern, selects_all });
        }

        for part in entry.list() {
            let text = part.text()?;
            match parse_source(part, &text)? {
                _ if is_pointer(&text) => {}
                _ if entry.is_list() => return Err(part.error("a list can have only pointers")),
                Source::Json(pointer) => return Ok(Self::Pointers(pointer.into())),
                source => return Ok(Self::Text(source)),
            }
        }
        Ok(Self::Pointers(entry.json()))
    }

    pub(super) fn select(&self, reply: &Reply) -> Option<Value> {
        match self {
            Self::Pointers(pointers) => select_by_pointers(&reply.body, pointers),
            Self::Text(source) => Some(parse_text(reply.get(source)?.as_str()?)),
            Self::Pattern { source, pattern, selects_all } => {
                let text = to_plain_text(&reply.get(source)?);
                let groups = pattern.captures_iter(&text);
                let parts = groups.filter_map(|groups| groups.get(1).or_else(|| groups.get(0)));
                let mut values = parts.map(|part| parse_text(part.as_str()));
                if *selects_all { Some(values.collect()) } else { values.next() }
            }
        }
    }

    /// Returns whether it selects from every element of a list.
    pub(super) fn has_wildcard(&self) -> bool {
        matches!(self, Self::Pointers(pointers) if pointers.to_string().contains("/*"))
    }

    /// Like [`Selector::describe`], with an article.
    pub(super) fn describe_wanted(&self) -> String {
        let start = if matches!(self, Self::Pointers(_)) { "a value at" } else { "a" };
        format!("{start} {}", self.describe())
    }

    /// Names the value, for an error about its absence.
    pub(super) fn describe(&self) -> String {
        match self {
            Self::Pointers(pointers) => pointers.to_string(),
            Self::Pattern { pattern, .. } => format!("match for '{pattern}'"),
            Self::Text(Source::Json(pointer)) => pointer.clone(),
            Self::Text(Source::Header(name)) => format!("header {name}"),
            Self::Text(Source::Field(name)) => format!("field {name}"),
            Self::Text(Source::Meta(name)) => format!("meta tag {name}"),
        }
    }
}

fn is_pointer(text: &str) -> bool {
    text.is_empty() || text.starts_with('/')
}

/// Reads a JSON pointer, or a name such as `header.location`.
pub(super) fn parse_source(entry: &Entry, text: &str) -> Result<Source, Error> {
    if is_pointer(text) {
        return Ok(Source::Json(text.to_owned()));
    } else if text.starts_with("cookie.") {
        let why = "a response's cookies are not saved with a run";
        return Err(entry.error(format!("{why}; to send one back, write {{{text}}} in a request")));
    }
    Source::parse(text).ok_or_else(|| {
        entry.error(format!(
            "{text:?} is not a JSON pointer; write \"/{text}\", or \"\" for the whole body"
        ))
    })
}

/// Converts a text to an integer, if that is spelled in the same way.
fn parse_text(text: &str) -> Value {
    let number = text.parse::<i64>().ok().filter(|number| number.to_string() == text);
    number.map_or_else(|| text.into(), Value::from)
}

/// Applies a pointer, or zips the lists that several pointers select.
fn select_by_pointers(body: &Value, pointer: &Value) -> Option<Value> {
    let Value::Array(pointers) = pointer else { return follow_pointer(body, pointer.as_str()?) };
    let columns: Vec<_> =
        pointers.iter().map(|pointer| select_by_pointers(body, pointer)).collect::<Option<_>>()?;
    let row =
        |at: usize| columns.iter().map(|column| column.get(at).cloned()).collect::<Option<Value>>();
    (0..columns.first()?.as_array()?.len()).map(row).collect()
}

/// Follows a JSON pointer, in which `*` stands for every element of a list.
fn follow_pointer(body: &Value, pointer: &str) -> Option<Value> {
    let Some((list, rest)) = pointer.split_once("/*") else {
        return body.pointer(pointer).cloned();
    };
    match body.pointer(list)? {
        // Go encodes an empty slice as null.
        Value::Null => Some(Value::Array(Vec::new())),
        list => list.as_array()?.iter().map(|item| follow_pointer(item, rest)).collect(),
    }
}
