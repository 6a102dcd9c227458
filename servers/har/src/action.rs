//! Tells apart the actions of one route.
//!
//! Two requests are the same action if they have the same fields, and agree in the values that
//! select a server's code: GraphQL documents, Booleans, and fields with names such as `action`.
//! All other values are data.

use std::collections::BTreeSet;

use serde_json::Value;
use squall_clients::to_plain_text;
use squall_terminal::secrets::split_name;

use super::graphql::Document;
use super::headers::is_from_browser;
use super::recording::{Body, Exchange, Pairs};
use super::secrets::{is_csrf_name, is_secret};

/// The last words, and pairs of words, in the names of the fields and headers that select an
/// action. An earlier one gives a better name for it.
#[rustfmt::skip]
const SELECTORS: &[&str] = &[
    "operationname", "action", "intent", "op", "operation", "cmd", "command", "method",
    "methodoverride", "do", "act", "verb", "handler", "function", "fn", "route", "controller",
    "target", "submit", "commit", "button", "btn", "event", "type", "kind", "mode", "direction",
    "vote", "status", "state", "hash",
];

/// The purpose of a request within its route. It has recorded values, which may be secret.
pub(super) struct Action {
    /// Equal for the requests of one action.
    signature: BTreeSet<String>,
    /// A recorded word that describes the action, or else empty.
    pub(super) label: String,
    pub(super) is_graphql: bool,
    pub(super) is_read: bool,
}

impl Action {
    pub(super) fn new(exchange: &Exchange) -> Self {
        let mut signature = BTreeSet::new();
        let mut labels = Vec::new();
        let mut documents = Vec::new();

        let headers = exchange.headers.iter().filter(|(name, _)| !is_from_browser(name));
        let selecting = headers.filter(|(name, _)| is_selector(name)).cloned();
        for (name, value) in values_of(exchange).into_iter().chain(selecting) {
            if let Some(document) = Document::parse(&name, &value) {
                signature.insert(document.outline.clone());
                documents.push(document);
            } else if let Some(rank) = selector_rank(&name) {
                signature.insert(format!("{name}={value}"));
                let is_word = value.starts_with(char::is_alphabetic) && value != "null";
                if is_word && !is_secret(&name, &value, &[]) {
                    labels.push((rank, value));
                }
            } else if ["true", "false"].contains(&value.as_str()) {
                signature.insert(format!("{name}={value}"));
            } else {
                signature.insert(name);
            }
        }

        // A document with several operations runs the one in `operationName`.
        let best = labels.into_iter().min_by_key(|(rank, _)| *rank);
        let label = match (best, documents.first()) {
            (Some((0, label)), _) | (Some((_, label)), None) => label,
            (_, Some(document)) => document.name.clone(),
            (None, None) => String::new(),
        };
        let is_graphql = !documents.is_empty();
        let is_query = is_graphql && documents.iter().all(|document| !document.has_mutation);
        Self { signature, label, is_graphql, is_read: exchange.is_read() || is_query }
    }

    pub(super) fn is_same(&self, other: &Self) -> bool {
        self.signature == other.signature
    }
}

/// Returns whether the value of a field with this name selects an action.
pub(super) fn is_selector(name: &str) -> bool {
    selector_rank(name).is_some()
}

fn selector_rank(name: &str) -> Option<usize> {
    let words = split_name(name);
    let last = words.last()?;
    let pair = words[words.len().saturating_sub(2)..].concat();
    SELECTORS.iter().position(|selector| *selector == last.as_str() || *selector == pair)
}

/// Returns the values in a request's query and body, apart from CSRF tokens. A nested one has a
/// name such as `user.id`.
pub(super) fn values_of(exchange: &Exchange) -> Pairs {
    let mut values = exchange.query.clone();
    match &exchange.body {
        Body::Form(fields) => values.extend_from_slice(fields),
        Body::Json { value, .. } => add_json("", value, &mut values),
        Body::Empty | Body::Other => {}
    }
    values.retain(|(name, _)| !is_csrf_name(name));
    values
}

fn add_json(path: &str, json: &Value, values: &mut Pairs) {
    match json {
        Value::Object(fields) if !fields.is_empty() => {
            let separator = if path.is_empty() { "" } else { "." };
            for (name, value) in fields {
                add_json(&format!("{path}{separator}{name}"), value, values);
            }
        }
        Value::Array(items) if !items.is_empty() => {
            for item in items {
                add_json(path, item, values);
            }
        }
        leaf => values.push((path.to_owned(), to_plain_text(leaf))),
    }
}
