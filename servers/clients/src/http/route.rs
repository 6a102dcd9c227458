//! One request of a mapping: how it is written in a cluster file, and how it is filled in.

use hyper::header::{CONTENT_TYPE, HeaderName};
use hyper::{Method, Request};
use serde_json::Value;
use squall_collections::{SortedMap, SortedSet};
use squall_config::{Entry, Error, template};
use squall_node::{Refusal, code};
use squall_terminal::suggestions::unknown_name_message;

use super::escape::{Escaper, escape_for_url, escaper};
use super::mapping::RequestType;
use super::reply::{Reply, Source};
use super::response::{self, StatusCase};
use crate::long_integers::LongIntegers;
use crate::{REQUEST_ID, refusal, to_plain_text};

/// The suffix of a placeholder that stands for a JSON string even if its value is a number.
pub(super) const STRING_SUFFIX: &str = ".text";
/// The placeholder for the number of a client's account.
pub(super) const USER: &str = "user";
pub(super) const COOKIE_PREFIX: &str = "cookie.";
const VARIABLE_PREFIX: &str = "env.";
const KEYS: [&str; 7] = ["ask", "body", "text", "form", "page", "headers", "account"];

/// The mapping of one request type, or a step of a login.
pub(super) struct Route {
    pub(super) method: Method,
    pub(super) path: String,
    /// The path of a page to load first, whose form supplies the hidden fields.
    pub(super) page: Option<String>,
    /// The name of the account that sends it, unless each client's own does.
    pub(super) account: Option<String>,
    pub(super) headers: Vec<(HeaderName, String)>,
    pub(super) body: BodyTemplate,
    pub(super) statuses: SortedMap<u16, Vec<StatusCase>>,
    /// Whether the request type is the cluster file's own, whose results are recorded unchanged.
    pub(super) is_custom: bool,
    /// The names in its placeholders.
    pub(super) placeholders: SortedSet<String>,
}

/// The template of a request body.
pub(super) enum BodyTemplate {
    Text(String),
    Json(Value),
    /// The names and values of fields.
    Form(Vec<(String, String)>),
}

/// The placeholders of a whole mapping that are not fields of a request.
#[derive(Default)]
pub(super) struct References {
    /// Whether [`USER`] is defined.
    pub(super) has_users: bool,
    /// The value of each `env.NAME`.
    pub(super) variables: SortedMap<String, String>,
    /// The names of the values from earlier responses, such as `cookie.csrftoken`.
    pub(super) earlier: SortedSet<String>,
}

impl References {
    /// Checks the placeholders in all strings of an entry, and returns their names.
    pub(super) fn check(&mut self, entry: &Entry, fields: &[&str]) -> Result<Vec<String>, Error> {
        let mut known = [fields, &["client", REQUEST_ID]].concat();
        if self.has_users {
            known.push(USER);
        }
        let mut names = Vec::new();
        collect_placeholders(&entry.json(), &mut names);

        for name in &mut names {
            // In `{json.text}`, the suffix is the name of the value.
            let stem = name.trim_end_matches(STRING_SUFFIX);
            if known.contains(&stem) || stem.contains('.') {
                name.truncate(stem.len());
            }

            if let Some(variable) = name.strip_prefix(VARIABLE_PREFIX) {
                let unset = |_| entry.error(format!("set the environment variable {variable}"));
                self.variables.insert(name.clone(), std::env::var(variable).map_err(unset)?);
            } else if name.starts_with(COOKIE_PREFIX) || Source::parse(name).is_some() {
                self.earlier.insert(name.clone());
            } else if !known.contains(&name.as_str()) {
                return Err(entry.error(unknown_name_message("placeholder", name, &known)));
            }
        }
        Ok(names)
    }
}

impl Route {
    pub(super) fn parse(
        entry: &Entry,
        function: &RequestType<'_>,
        references: &mut References,
    ) -> Result<Self, Error> {
        let page = entry.get("page").map(parse_page).transpose()?;
        let (method, path) = match (&page, entry.get("ask"), entry.get("form")) {
            // Most forms are posted to their own page.
            (Some(page), None, Some(_)) => (Method::POST, page.clone()),
            _ => parse_request_line(entry.require("ask", "\"GET /items/{key}\"")?)?,
        };
        let mut route = Self {
            method,
            path,
            page,
            account: entry.get("account").map(Entry::text).transpose()?,
            headers: Vec::new(),
            body: BodyTemplate::Text(String::new()),
            statuses: SortedMap::new(),
            is_custom: function.is_custom,
            placeholders: SortedSet::new(),
        };

        let fields = [function.inputs, function.optional_inputs].concat();
        for part in entry.table()? {
            match (part.key.as_str(), part.key.parse()) {
                (_, Ok(status @ 100..600)) => {
                    route.statuses.insert(status, response::parse_cases(part, function)?);
                    continue;
                }
                ("ask" | "page" | "account", _) => {}
                ("body", _) => route.body = BodyTemplate::Json(part.json()),
                ("text", _) => route.body = BodyTemplate::Text(part.text()?),
                ("form", _) if entry.get("body").or(entry.get("text")).is_some() => {
                    return Err(part.error("a request has only one of form, body and text"));
                }
                ("form", _) if route.method == Method::GET => {
                    let example = "ask = \"GET /search?q={q}\"";
                    return Err(part.error(format!("a GET has its fields in the path: {example}")));
                }
                ("form", _) => route.body = BodyTemplate::Form(parse_form(part)?),
                ("headers", _) => route.headers = parse_headers(part)?,
                (key, _) => {
                    let text = unknown_name_message("key", key, &KEYS);
                    return Err(part.error(format!("{text}, or a status such as 200")));
                }
            }
            route.placeholders.extend(references.check(part, &fields)?);
        }
        Ok(route)
    }

    /// Returns the first meaning of a response's status that applies to it.
    pub(super) fn find_case(&self, reply: &Reply) -> Option<&StatusCase> {
        self.statuses.get(&reply.status)?.iter().find(|case| case.matches(reply))
    }

    /// Returns the names of the form's own fields.
    pub(super) fn field_names(&self) -> Vec<&str> {
        match &self.body {
            BodyTemplate::Form(fields) => fields.iter().map(|(name, _)| name.as_str()).collect(),
            _ => Vec::new(),
        }
    }

    /// Fills in the templates. A form also gets those `hidden` fields that it does not set itself.
    pub(super) fn build(
        &self,
        fields: &Value,
        hidden: &[(String, String)],
        long_integers: &LongIntegers,
    ) -> Result<Request<String>, BuildError> {
        let mut head =
            Request::builder().method(&self.method).uri(render_path(&self.path, fields)?);
        for (name, text) in &self.headers {
            head = head.header(name, render_text(text, fields)?.into_bytes());
        }

        let content_type = self.headers.iter().find(|(name, _)| name == CONTENT_TYPE);
        let (body, media_type) = match &self.body {
            BodyTemplate::Text(text) => {
                let escape = escaper(content_type.map_or("", |(_, text)| text));
                (render_escaped(text, fields, escape)?, "text/plain")
            }
            BodyTemplate::Json(json) => {
                (render_json(json, fields, long_integers)?, "application/json")
            }
            BodyTemplate::Form(own) => {
                let mut pairs = Vec::new();
                for (name, text) in own {
                    pairs.push((render_text(name, fields)?, render_text(text, fields)?));
                }
                let others = hidden.iter().filter(|field| pairs.iter().all(|own| own.0 != field.0));
                let mut form = form_urlencoded::Serializer::new(String::new());
                let body = form.extend_pairs(&pairs).extend_pairs(others).finish();
                (body, "application/x-www-form-urlencoded")
            }
        };

        let is_form = matches!(self.body, BodyTemplate::Form(_));
        if (is_form || !body.is_empty()) && content_type.is_none() {
            head = head.header(CONTENT_TYPE, media_type);
        }
        head.body(body).map_err(BuildError::Invalid)
    }
}

/// A reason why a request cannot be sent.
pub(super) enum BuildError {
    /// The placeholder with this name has no value.
    Missing(String),
    Invalid(hyper::http::Error),
}

impl From<BuildError> for Refusal {
    fn from(error: BuildError) -> Self {
        let text = match error {
            BuildError::Missing(name) => format!("the request has no {name}"),
            BuildError::Invalid(error) => error.to_string(),
        };
        refusal(code::MALFORMED_REQUEST, text)
    }
}

fn is_path(text: &str) -> bool {
    text.starts_with('/') && !text.contains(' ')
}

fn parse_page(entry: &Entry) -> Result<String, Error> {
    let path = Some(entry.text()?).filter(|path| is_path(path));
    path.ok_or_else(|| entry.error("page must be a path, such as \"/login\""))
}

fn parse_request_line(entry: &Entry) -> Result<(Method, String), Error> {
    let text = entry.text()?;
    let parts = text.trim().split_once(' ').filter(|(_, path)| is_path(path.trim()));
    let parts = parts.and_then(|(method, path)| {
        Some((method.to_uppercase().parse().ok()?, path.trim().to_owned()))
    });
    parts
        .ok_or_else(|| entry.error("ask must be a method and a path, such as \"GET /items/{key}\""))
}

/// Reads the fields of a form. A list repeats its name.
fn parse_form(table: &Entry) -> Result<Vec<(String, String)>, Error> {
    let fields = table.table()?.iter().flat_map(Entry::list);
    fields.map(|field| Ok((field.key.clone(), field.text()?))).collect()
}

pub(super) fn parse_headers(table: &Entry) -> Result<Vec<(HeaderName, String)>, Error> {
    let parse = |header: &Entry| {
        Ok((header.key.parse().map_err(|_| header.error("invalid header name"))?, header.text()?))
    };
    table.table()?.iter().map(parse).collect()
}

fn look_up(fields: &Value, name: &str) -> Option<Value> {
    match name.strip_suffix(STRING_SUFFIX).and_then(|stem| fields.get(stem)) {
        Some(value) => Some(to_plain_text(value).into()),
        None => fields.get(name).cloned(),
    }
}

pub(super) fn render_path(text: &str, fields: &Value) -> Result<String, BuildError> {
    render_escaped(text, fields, escape_for_url)
}

pub(super) fn render_text(text: &str, fields: &Value) -> Result<String, BuildError> {
    render_escaped(text, fields, to_plain_text)
}

fn render_escaped(text: &str, fields: &Value, escape: Escaper) -> Result<String, BuildError> {
    let filled = template::fill(text, &mut |name| look_up(fields, name).as_ref().map(escape));
    filled.map_err(BuildError::Missing)
}

/// Fills in all strings of a JSON value, and formats it. A placeholder that is a whole string keeps
/// its type.
fn render_json(
    json: &Value,
    fields: &Value,
    long_integers: &LongIntegers,
) -> Result<String, BuildError> {
    let render_string =
        |text: &str| render_text(text, fields).map(|text| Value::from(text).to_string());
    let mut parts = Vec::new();
    match json {
        Value::String(text) => {
            // A name with the suffix for strings is not a field.
            let field = template::sole_placeholder(text).and_then(|name| fields.get(name));
            field.map_or_else(|| render_string(text), |value| Ok(long_integers.format(value)))
        }
        Value::Array(items) => {
            for item in items {
                parts.push(render_json(item, fields, long_integers)?);
            }
            Ok(format!("[{}]", parts.join(",")))
        }
        Value::Object(pairs) => {
            for (key, item) in pairs {
                let key = render_string(key)?;
                parts.push(format!("{key}:{}", render_json(item, fields, long_integers)?));
            }
            Ok(format!("{{{}}}", parts.join(",")))
        }
        other => Ok(other.to_string()),
    }
}

/// Appends the names of the placeholders in all strings of a JSON value, including its keys.
fn collect_placeholders(json: &Value, names: &mut Vec<String>) {
    match json {
        Value::String(text) => {
            let mut record = |name: &str| {
                names.push(name.to_owned());
                Some(String::new())
            };
            template::fill(text, &mut record).expect("every placeholder has a value");
        }
        Value::Array(items) => {
            for item in items {
                collect_placeholders(item, names);
            }
        }
        Value::Object(pairs) => {
            for (key, item) in pairs {
                collect_placeholders(&Value::from(key.as_str()), names);
                collect_placeholders(item, names);
            }
        }
        _ => {}
    }
}
