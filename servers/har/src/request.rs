//! Drafts one request: replaces its secrets and ids with placeholders.

use percent_encoding::percent_decode_str;
use serde_json::{Map, Value, json};
use squall_clients::{escape_for_url, to_plain_text};
use squall_config::template;
use squall_terminal::secrets::mask;

use super::recording::{Body, Exchange, Pairs, find};
use super::secrets::{self, is_csrf_name, is_uuid};
use super::{Drafter, Table, identifier};

/// The headers that change what a server returns. Of the others, only tokens are kept.
const KEPT_HEADERS: [&str; 2] = ["x-requested-with", "hx-request"];
/// Browsers and tracing libraries add these, and some look like tokens.
const IGNORED_HEADERS: [&str; 13] = [
    ":",
    "access-control-",
    "baggage",
    "content-",
    "cookie",
    "host",
    "if-",
    "origin",
    "referer",
    "sec-",
    "sentry-",
    "trace",
    "x-b3-",
];
/// This segment of a path is not the user name that it often equals.
const ADMIN: &str = "admin";
/// A shorter password is replaced only where it is a whole value.
const EMBEDDED_BYTES_MIN: usize = 4;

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
        for (position, (name, value)) in exchange.query.iter().enumerate() {
            let text = self.replace(index, name, value, &mut request);
            let text = text.unwrap_or_else(|| escape_for_url(&json!(value)));
            let separator = if position == 0 { '?' } else { '&' };
            let name = escape_for_url(&json!(mask(name)));
            target.push_str(&format!("{separator}{name}={text}"));
        }
        request.keys.push(("ask".to_owned(), json!(format!("{} {target}", exchange.method))));

        match &exchange.body {
            Body::Form(fields) => self.draft_form(index, fields, &mut request),
            Body::Json(json) => {
                let body = self.draft_json(index, "", json, &mut request);
                request.keys.push(("body".to_owned(), body));
            }
            Body::Empty | Body::Other => {}
        }

        let headers = self.draft_headers(index);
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
            } else if let Some(reference) = self.replace_secret(index, "", &value) {
                reference
            } else if is_id || is_uuid(&value) {
                self.has_fixed_ids = true;
                let id = value.parse::<u32>().map_or_else(|_| json!(value), Value::from);
                add_argument(request, collection, json!([id]))
            } else {
                escape_braces(segment)
            };

            // The name of the next argument must not be derived from a secret.
            collection = if text.starts_with("{env.") { "" } else { segment };
            segments.push(text);
        }
        segments.join("/")
    }

    fn draft_form(&mut self, index: usize, fields: &Pairs, request: &mut Request) {
        let exchange = &self.exchanges[index];
        let token = fields.iter().find(|(name, _)| is_csrf_name(name));
        let has_token = |other: &&Exchange| {
            let mut own = other.page.iter().flat_map(|page| &page.fields);
            other.is_read() && own.any(|field| token.is_some_and(|token| token.1 == field.value))
        };
        let source = self.exchanges[..index].iter().rfind(has_token);

        // The form's page supplies its token, and the hidden fields that no other form has.
        if token.is_some() {
            let path = source.map(|page| page.path.clone()).or_else(|| exchange.referrer());
            let page = self.draft_path(index, path.as_ref().unwrap_or(&exchange.path), request);
            request.keys.push(("page".to_owned(), json!(page)));
        }
        let is_supplied = |name: &str| {
            let all = source.iter().filter_map(|other| other.page.as_ref());
            let same = all.flat_map(|page| &page.fields).filter(|field| field.name == name);
            is_csrf_name(name) || same.map(|field| &field.kind).eq(["hidden"])
        };

        let mut form = Map::new();
        for (name, value) in fields.iter().filter(|(name, _)| !is_supplied(name)) {
            let text = self.replace(index, name, value, request);
            let text = json!(text.unwrap_or_else(|| escape_braces(value)));
            let name = mask(name).into_owned();
            match form.get_mut(&name) {
                Some(Value::Array(values)) => values.push(text),
                Some(first) => *first = json!([first, text]),
                None => drop(form.insert(name, text)),
            }
        }
        request.keys.push(("form".to_owned(), form.into()));
    }

    fn draft_json(
        &mut self,
        index: usize,
        name: &str,
        json: &Value,
        request: &mut Request,
    ) -> Value {
        match json {
            Value::Object(fields) => {
                let mut drafted = Map::new();
                for (name, value) in fields {
                    let value = self.draft_json(index, name, value, request);
                    drafted.insert(escape_braces(&mask(name)), value);
                }
                drafted.into()
            }
            Value::Array(items) => {
                items.iter().map(|item| self.draft_json(index, name, item, request)).collect()
            }
            Value::String(text) => {
                json!(
                    self.replace(index, name, text, request).unwrap_or_else(|| escape_braces(text))
                )
            }
            Value::Number(number) => {
                let replaced = self.replace(index, name, &number.to_string(), request);
                replaced.map_or_else(|| json.clone(), Value::from)
            }
            Value::Null | Value::Bool(_) => json.clone(),
        }
    }

    /// Returns a request's own headers. Its tokens become headers of every request.
    fn draft_headers(&mut self, index: usize) -> Map<String, Value> {
        let exchange = &self.exchanges[index];
        let mut own = Map::new();
        if find(&exchange.headers, "accept")
            .is_some_and(|text| text.starts_with("application/json"))
        {
            own.insert("accept".to_owned(), json!("application/json"));
        }

        for (name, value) in &exchange.headers {
            if IGNORED_HEADERS.iter().any(|prefix| name.starts_with(prefix)) {
                continue;
            } else if KEPT_HEADERS.contains(&&**name) {
                own.insert(name.clone(), json!(escape_braces(value)));
            } else if name.contains("idempotency") {
                own.insert(name.clone(), json!("{request_id}"));
            } else if secrets::is_secret(name, "named", &[]) && !self.headers.contains_key(name) {
                let words = value.split_once(' ').filter(|_| name == "authorization");
                let token = words.map_or(&**value, |(_, token)| token);
                let Some(reference) = self.replace_secret(index, name, token) else { continue };
                let scheme = words.map_or_else(String::new, |(scheme, _)| format!("{scheme} "));
                self.headers.insert(name.clone(), json!(scheme + &reference));
            }
        }
        own
    }

    /// Returns the placeholder for a field's value, if it is a secret or an id.
    fn replace(
        &mut self,
        index: usize,
        name: &str,
        value: &str,
        request: &mut Request,
    ) -> Option<String> {
        let stem = ["_id", "Id", "id"].iter().find_map(|end| name.strip_suffix(end));
        let id = self.refer_to_id(index, stem.unwrap_or(name), value, request);
        id.or_else(|| self.replace_secret(index, name, value))
    }

    /// Returns the placeholder for an id that an earlier request has created.
    fn refer_to_id(
        &mut self,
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

    fn replace_secret(&mut self, index: usize, name: &str, value: &str) -> Option<String> {
        let is_credential = |(secret, variable): &&(String, String)| {
            let is_embedded = secret.len() >= EMBEDDED_BYTES_MIN && value.contains(secret);
            secret == value || is_embedded && variable == secrets::PASSWORD_VARIABLE
        };
        if let Some((_, variable)) = self.credentials.iter().find(is_credential) {
            self.variables.insert(variable.clone());
            return Some(format!("{{env.{variable}}}"));
        } else if !secrets::is_secret(name, value, self.exchanges)
            && !self.personal.is_in(name, value)
        {
            return None;
        }

        if let Some(origin) = secrets::find_origin(name, value, &self.exchanges[..=index]) {
            let reference = format!("{{{}}}", origin.name);
            self.origins.push((index, origin));
            return Some(reference);
        }
        let name = if name.is_empty() { "path_token".into() } else { mask(name) };
        let variable = format!("APP_{}", identifier(&name).to_ascii_uppercase());
        self.variables.insert(variable.clone());
        Some(format!("{{env.{variable}}}"))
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

/// Keeps recorded text such as `{name}` from becoming a placeholder.
fn escape_braces(text: &str) -> String {
    let escaped = template::fill(text, &mut |name| Some(format!("{{{{{name}}}}}")));
    escaped.expect("every placeholder has a value")
}
