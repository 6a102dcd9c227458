//! The meaning of a response in an HTTP mapping, which may depend on its body.

use serde_json::Value;
use squall_config::{Entry, Error};
use squall_node::code;
use squall_terminal::suggestions::unknown_name_message;
use squall_world::operations::{MESSAGE_FIELDS, check_name};

use super::mapping::RequestType;
use super::reply::{Reply, Source};
use super::selector::{Selector, parse_source};
use crate::to_plain_text;

/// The errors that a status can stand for.
const ERROR_CODES: &[(&str, u64)] = &[
    ("unavailable", code::TEMPORARILY_UNAVAILABLE),
    ("temporarily-unavailable", code::TEMPORARILY_UNAVAILABLE),
    ("key-does-not-exist", code::KEY_DOES_NOT_EXIST),
    ("precondition-failed", code::PRECONDITION_FAILED),
    ("refused", code::PRECONDITION_FAILED),
    ("txn-conflict", code::TXN_CONFLICT),
    ("not-yet", code::NOT_YET),
    ("unknown", crate::UNKNOWN_OUTCOME_CODE),
    ("bug", crate::BUG_CODE),
];

/// The keys with which a case tests the body.
const CONDITION_KEYS: [&str; 3] = ["when", "has", "contains"];

/// The meaning of a status.
pub(super) enum StatusOutcome {
    /// Success. Holds the fields of the result.
    Success(Vec<(String, Selector)>),
    Error(u64),
}

/// One meaning of a status, and the conditions under which it applies.
pub(super) struct StatusCase {
    conditions: Vec<BodyCondition>,
    pub(super) outcome: StatusOutcome,
    /// Its line in the cluster file.
    pub(super) line: usize,
}

enum BodyCondition {
    /// The value at this place equals the given one.
    Equals(Source, Value),
    /// There is a value other than null at this place.
    Exists(Source),
    /// The body contains this text.
    Contains(String),
}

impl StatusCase {
    pub(super) fn matches(&self, reply: &Reply) -> bool {
        self.conditions.iter().all(|condition| match condition {
            // Servers differ in whether they quote numbers.
            BodyCondition::Equals(at, value) => {
                reply.get(at).is_some_and(|found| to_plain_text(&found) == to_plain_text(value))
            }
            BodyCondition::Exists(at) => reply.get(at).is_some_and(|found| !found.is_null()),
            BodyCondition::Contains(text) => to_plain_text(&reply.body).contains(text),
        })
    }

    /// Returns whether a response has all the values that the conditions test.
    pub(super) fn can_test(&self, reply: &Reply) -> bool {
        self.conditions.iter().all(|condition| match condition {
            BodyCondition::Equals(at, _) | BodyCondition::Exists(at) => reply.get(at).is_some(),
            BodyCondition::Contains(_) => true,
        })
    }

    pub(super) const fn has_conditions(&self) -> bool {
        !self.conditions.is_empty()
    }

    /// Returns whether it applies only to a redirect with a certain destination.
    pub(super) fn tests_location(&self) -> bool {
        let location = Source::Header("location".to_owned());
        self.conditions
            .iter()
            .any(|test| matches!(test, BodyCondition::Equals(at, _) if *at == location))
    }
}

/// Reads the meaning of a status, or a list of cases of which the first that matches applies.
pub(super) fn parse_cases(
    status: &Entry,
    function: &RequestType<'_>,
) -> Result<Vec<StatusCase>, Error> {
    let mut cases: Vec<StatusCase> = Vec::new();
    for entry in status.list() {
        if cases.last().is_some_and(|case| case.conditions.is_empty()) {
            return Err(
                entry.error("this case never applies, because the one before it has no condition")
            );
        }
        let mut conditions = Vec::new();
        for test in entry.get("when").map(Entry::table).transpose()?.unwrap_or_default() {
            conditions.push(BodyCondition::Equals(parse_source(test, &test.key)?, test.json()));
        }
        if let Some(has) = entry.get("has") {
            conditions.push(BodyCondition::Exists(parse_source(has, &has.text()?)?));
        }
        conditions.extend(
            entry.get("contains").map(Entry::text).transpose()?.map(BodyCondition::Contains),
        );
        let outcome = parse_outcome(entry, &status.key, function)?;
        cases.push(StatusCase { conditions, outcome, line: entry.line });
    }
    Ok(cases)
}

pub(super) fn example_mapping(function: &RequestType<'_>) -> String {
    let fields: Vec<_> = function.outputs.iter().map(|it| format!(" {it} = \"/{it}\"")).collect();
    format!("200 = {{{}{}}}", fields.join(","), if fields.is_empty() { "" } else { " " })
}

fn parse_error_name(entry: &Entry) -> Result<StatusOutcome, Error> {
    let name = entry.text()?;
    let found = ERROR_CODES.iter().find(|(known, _)| *known == name);
    let known: Vec<_> = ERROR_CODES.iter().map(|(name, _)| *name).collect();
    let (_, code) =
        found.ok_or_else(|| entry.error(unknown_name_message("error", &name, &known)))?;
    Ok(StatusOutcome::Error(*code))
}

fn parse_outcome(
    entry: &Entry,
    status: &str,
    function: &RequestType<'_>,
) -> Result<StatusOutcome, Error> {
    if !entry.is_table() {
        return parse_error_name(entry);
    } else if let Some(name) = entry.get("error") {
        entry.check_known_keys(&[&["error"][..], &CONDITION_KEYS].concat())?;
        return parse_error_name(name);
    }
    let fields = entry.table()?.iter().filter(|it| !CONDITION_KEYS.contains(&it.key.as_str()));
    let fields: Vec<_> = fields.collect();
    if function.is_custom {
        for field in &fields {
            check_name(&field.key, &MESSAGE_FIELDS).map_err(|why| field.error(why))?;
        }
    } else if function.outputs.is_empty() && !fields.is_empty() {
        return Err(entry.error(format!("{} has no result: write {status} = {{}}", function.name)));
    } else {
        let token: &[&str] = if function.name == "dequeue" { &["token"] } else { &[] };
        entry.check_known_keys(&[function.outputs, token, &CONDITION_KEYS, &["error"]].concat())?;
    }
    if let Some(missing) = function.outputs.iter().find(|name| entry.get(name).is_none()) {
        return Err(
            entry.error(format!("the result needs {missing}: {}", example_mapping(function)))
        );
    }
    let selectors = fields.iter().map(|field| Ok((field.key.clone(), Selector::parse(field)?)));
    Ok(StatusOutcome::Success(selectors.collect::<Result<_, Error>>()?))
}
