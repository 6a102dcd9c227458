//! Drafts one request: replaces its secrets and ids with placeholders.

use percent_encoding::percent_decode_str;
use serde_json::{Map, Value, json};
use squall_clients::{escape_for_url, to_plain_text};
use squall_config::template;
use squall_terminal::secrets::mask;

use super::graphql::Document;
use super::recording::decode_form;
use super::secrets::{self, is_uuid};
use super::{Drafter, Table, identifier};

/// This segment of a path is not the user name that it often equals.
const ADMIN: &str = "admin";

/// A request in the cluster file's terms.
#[derive(Default)]
pub(super) struct Request {
    pub(super) keys: Table,
    pub(super) args: Map<String, Value>,
}

impl Drafter<'_> {
    /// Drafts the exchange with this index.
    pub(super) fn draft_request(&mut self, index: usize) -> Request {
        let exchange = &self.exchanges[index];
        let mut request = Request::default();

        let mut target = self.draft_path(index, &exchange.path, &mut request);
        let pairs = exchange.raw_query.split('&').filter(|pair| !pair.is_empty());
        for (position, pair) in pairs.enumerate() {
            target.push(if position == 0 { '?' } else { '&' });
            target.push_str(&self.draft_query_pair(index, pair, &mut request));
        }
        request.keys.push(("ask".to_owned(), json!(format!("{} {target}", exchange.method))));

        let content_type = self.draft_body(index, &mut request);
        let mut headers = self.draft_headers(index);
        if let Some(content_type) = content_type {
            headers.insert("content-type".to_owned(), json!(content_type));
        }
        if !headers.is_empty() {
            request.keys.push(("headers".to_owned(), headers.into()));
        }
        request
    }

    pub(super) fn draft_path(&mut self, index: usize, path: &str, request: &mut Request) -> String {
        let mut segments = Vec::new();
        let mut collection = "";
        for segment in path.split('/') {
            let value = percent_decode_str(segment).decode_utf8_lossy();
            let is_id = !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit());
            let text = if let Some(name) = self.refer_to_id(index, collection, &value, request) {
                name
            } else if value == ADMIN {
                segment.to_owned()
            } else if self.is_private("", &value) {
                self.hide(index, "", &value)
            } else if is_id || is_uuid(&value) {
                self.has_fixed_ids = true;

                // A number would lose its leading zeros.
                let number = value.parse::<u32>().ok().filter(|_| !value.starts_with('0'));
                let id = number.map_or_else(|| json!(value), Value::from);
                add_argument(request, collection, json!([id]))
            } else {
                template::escape(segment)
            };

            // The name of the next argument must not be derived from a secret.
            collection = if text.starts_with("{env.") { "" } else { segment };
            segments.push(text);
        }
        segments.join("/")
    }

    /// Drafts a part of a query such as `page=2`. It keeps its spelling unless it has a secret.
    fn draft_query_pair(&mut self, index: usize, pair: &str, request: &mut Request) -> String {
        let (name, value) = decode_form(pair).pop().unwrap_or_default();
        let placeholder = self.replace(index, &name, &value, request);
        let public_name = mask(&name);
        if placeholder.is_none() && public_name == name && mask(pair) == pair {
            return template::escape(pair);
        }

        let text = placeholder.unwrap_or_else(|| escape_for_url(&json!(value)));
        format!("{}={text}", escape_for_url(&json!(public_name)))
    }

    /// Returns the placeholder for a field's value, if it is a secret or an id.
    pub(super) fn replace(
        &mut self,
        index: usize,
        name: &str,
        value: &str,
        request: &mut Request,
    ) -> Option<String> {
        let id = self.replace_id(index, name, value, request);
        id.or_else(|| self.is_private(name, value).then(|| self.hide(index, name, value)))
    }

    /// Returns the placeholder for a field's value, if it is an id.
    pub(super) fn replace_id(
        &self,
        index: usize,
        name: &str,
        value: &str,
        request: &mut Request,
    ) -> Option<String> {
        let stem = ["_id", "Id", "id"].iter().find_map(|end| name.strip_suffix(end));
        self.refer_to_id(index, stem.unwrap_or(name), value, request)
    }

    /// Returns the placeholder for an id that an earlier request has created.
    fn refer_to_id(
        &self,
        index: usize,
        collection: &str,
        value: &str,
        request: &mut Request,
    ) -> Option<String> {
        // Small numbers repeat, so they must also belong to the same kind of entity.
        let is_number = value.parse::<u64>().is_ok();
        let creation = self.creations.iter().rfind(|creation| {
            creation.exchange < index
                && to_plain_text(&creation.id) == value
                && (!is_number || singular(&creation.collection) == singular(collection))
        })?;
        let from = json!({ "from": format!("{}.id", creation.operation) });
        Some(add_argument(request, &creation.collection, from))
    }

    /// Returns whether a field's value must appear neither in the draft nor in its notes.
    pub(super) fn is_private(&self, name: &str, value: &str) -> bool {
        let literals = Document::parse(name, value).map(|document| document.literals);
        self.credentials.is_in(value)
            || secrets::is_secret(name, value, self.exchanges)
            || self.personal.is_in(name, value)
            || literals.iter().flatten().any(|(name, value)| self.is_private(name, value))
    }

    /// Returns the placeholder for a secret that the exchange with this index sends.
    pub(super) fn hide(&mut self, index: usize, name: &str, value: &str) -> String {
        if let Some(variable) = self.credentials.variable_for(name, value) {
            return self.add_variable(variable, value);
        }
        if let Some(origin) = secrets::find_origin(name, value, &self.exchanges[..=index]) {
            let reference = format!("{{{}}}", origin.name);
            self.origins.push((index, origin));
            return reference;
        }

        let name = if name.is_empty() { "path_token".into() } else { mask(name) };
        self.add_variable(&format!("APP_{}", identifier(&name).to_ascii_uppercase()), value)
    }

    /// Returns the placeholder for a variable. Its name gets a number if another secret has `stem`.
    fn add_variable(&mut self, stem: &str, secret: &str) -> String {
        let mut name = stem.to_owned();
        let mut number = 1;
        while self.variables.iter().any(|(other, own)| *other == name && own != secret) {
            number += 1;
            name = format!("{stem}_{number}");
        }

        let placeholder = format!("{{env.{name}}}");
        if self.variables.iter().all(|(other, _)| *other != name) {
            self.variables.push((name, secret.to_owned()));
        }
        placeholder
    }
}

fn singular(name: &str) -> String {
    let name = identifier(name);
    match name.strip_suffix("ies") {
        Some(stem) => format!("{stem}y"),
        None => name.strip_suffix('s').unwrap_or(&name).to_owned(),
    }
}

/// Adds an argument for an id in a collection, and returns its placeholder.
fn add_argument(request: &mut Request, collection: &str, generator: Value) -> String {
    let mut name = match singular(collection) {
        stem if stem.starts_with(char::is_alphabetic) && stem != "msg" => format!("{stem}_id"),
        _ => "id".to_owned(),
    };
    while request.args.get(&name).is_some_and(|other| *other != generator) {
        name.push('2');
    }
    request.args.insert(name.clone(), generator);
    format!("{{{name}}}")
}
