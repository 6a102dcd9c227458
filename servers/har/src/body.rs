//! Drafts the body of a request.
//!
//! The keys `form` and `body` are the easiest to edit, but they cannot express every body. The
//! others become a `text` with its `Content-Type`.

use serde_json::{Map, Number, Value, json};
use squall_clients::{Page, escape_for_url};
use squall_config::template;
use squall_terminal::secrets::mask;

use super::Drafter;
use super::action::is_selector;
use super::recording::{Body, Exchange, FORM_TYPE, MULTIPART_TYPE, Pairs};
use super::request::Request;
use super::secrets::is_csrf_name;
use super::tokens::{is_literal, split_tokens, unquote};

const JSON_TYPE: &str = "application/json";
/// Separates the parts of a multipart form. The recorded boundary would look like a token.
const BOUNDARY: &str = "squall-form-boundary";

/// A token of a JSON body, with placeholders.
enum JsonToken {
    /// It is the same in `body` and in `text`.
    Portable(String),
    /// The placeholder for a numeric id, which has quotes only in `body`.
    Id(String),
    /// TOML lacks its value, or `body` would change its type.
    TextOnly(String),
}

impl<'r> Drafter<'r> {
    /// Adds the body to a request. Returns its `Content-Type`, unless its key implies that.
    pub(super) fn draft_body(&mut self, index: usize, request: &mut Request) -> Option<String> {
        let exchange = &self.exchanges[index];
        match &exchange.body {
            Body::Form(fields) => {
                let page = self.draft_page(index, fields, request);
                if exchange.has_content_type(MULTIPART_TYPE) {
                    self.draft_multipart(index, fields, request);
                    Some(format!("{MULTIPART_TYPE}; boundary={BOUNDARY}"))
                } else if fields.iter().any(|(name, _)| name.contains("[][")) {
                    // The order of `items[][id]` and `items[][count]` groups them into objects.
                    self.draft_ordered_form(index, fields, request);
                    Some(FORM_TYPE.to_owned())
                } else {
                    self.draft_form(index, fields, page, request);
                    None
                }
            }
            Body::Json { text, .. } => {
                let tokens = self.draft_json(index, text, request);
                let is_text = add_json(&tokens, request);
                if exchange.content_type.is_empty() || exchange.has_content_type(JSON_TYPE) {
                    is_text.then(|| JSON_TYPE.to_owned())
                } else {
                    Some(template::escape(&exchange.content_type))
                }
            }
            Body::Empty | Body::Other => None,
        }
    }

    /// Makes a form with a CSRF token load its page first. Returns the page, if it was recorded.
    fn draft_page(
        &mut self,
        index: usize,
        fields: &Pairs,
        request: &mut Request,
    ) -> Option<&'r Page> {
        let exchanges: &'r [Exchange] = self.exchanges;
        let exchange = &exchanges[index];
        let (_, token) = fields.iter().find(|(name, _)| is_csrf_name(name))?;
        let source = exchanges[..index].iter().rfind(|other| {
            let mut own = other.page.iter().flat_map(|page| &page.fields);
            other.is_read() && own.any(|field| field.value == *token)
        });

        let path = source.map(|source| source.path.clone()).or_else(|| exchange.referrer());
        let path = self.draft_path(index, path.as_ref().unwrap_or(&exchange.path), request);
        request.keys.push(("page".to_owned(), json!(path)));
        source?.page.as_ref()
    }

    fn draft_form(
        &mut self,
        index: usize,
        fields: &Pairs,
        page: Option<&Page>,
        request: &mut Request,
    ) {
        let mut form = Map::new();
        for (name, value) in fields.iter().filter(|(name, value)| !is_supplied(page, name, value)) {
            let text = self.replace(index, name, value, request);
            let text = json!(text.unwrap_or_else(|| template::escape(value)));
            let name = template::escape(&mask(name));
            match form.get_mut(&name) {
                Some(Value::Array(values)) => values.push(text),
                Some(first) => *first = json!([first, text]),
                None => drop(form.insert(name, text)),
            }
        }
        request.keys.push(("form".to_owned(), form.into()));
    }

    fn draft_ordered_form(&mut self, index: usize, fields: &Pairs, request: &mut Request) {
        let mut pairs = Vec::new();
        for (name, value) in fields {
            let text = self.replace(index, name, value, request);
            let text = text.unwrap_or_else(|| escape_for_url(&json!(value)));
            pairs.push(format!("{}={text}", escape_for_url(&json!(mask(name)))));
        }
        request.keys.push(("text".to_owned(), json!(pairs.join("&"))));
    }

    fn draft_multipart(&mut self, index: usize, fields: &Pairs, request: &mut Request) {
        let mut lines = Vec::new();
        for (name, value) in fields {
            let text = self.replace(index, name, value, request);
            let name = template::escape(&mask(name));
            lines.push(format!("--{BOUNDARY}"));
            lines.push(format!("Content-Disposition: form-data; name=\"{name}\"\r\n"));
            lines.push(text.unwrap_or_else(|| template::escape(value)));
        }
        lines.push(format!("--{BOUNDARY}--\r\n"));
        request.keys.push(("text".to_owned(), json!(lines.join("\r\n"))));
    }

    /// Drafts valid JSON from its text, because parsing rounds long numbers.
    fn draft_json(&mut self, index: usize, text: &str, request: &mut Request) -> Vec<JsonToken> {
        let tokens = split_tokens(text);
        let mut drafted = Vec::new();

        // The items of a list have the name of the list.
        let mut name = String::new();
        let mut outer_names = Vec::new();
        for (position, &token) in tokens.iter().enumerate() {
            if token == "{" {
                outer_names.push(name.clone());
            } else if token == "}" {
                name = outer_names.pop().expect("the braces of valid JSON are balanced");
            }

            drafted.push(if tokens.get(position + 1) == Some(&":") {
                name = unquote(token);
                JsonToken::Portable(json!(template::escape(&mask(&name))).to_string())
            } else if token.starts_with('"') {
                self.draft_string(index, &name, &unquote(token), request)
            } else if is_literal(token) {
                self.draft_number(index, &name, token, request)
            } else if token == "null" {
                JsonToken::TextOnly(token.to_owned())
            } else {
                JsonToken::Portable(token.to_owned())
            });
        }
        drafted
    }

    fn draft_string(
        &mut self,
        index: usize,
        name: &str,
        value: &str,
        request: &mut Request,
    ) -> JsonToken {
        let text = match self.replace_id(index, name, value, request) {
            // The id would otherwise be sent as a number.
            Some(id) if value.parse::<i64>().is_ok() => id.replace('}', ".text}"),
            Some(id) => id,
            None if self.is_private(name, value) => self.hide(index, name, value),
            None => template::escape(value),
        };
        JsonToken::Portable(json!(text).to_string())
    }

    fn draft_number(
        &mut self,
        index: usize,
        name: &str,
        digits: &str,
        request: &mut Request,
    ) -> JsonToken {
        let fits_toml = digits.parse::<Number>().is_ok_and(|number| {
            let printed = number.to_string();
            printed == digits && (number.is_i64() || number.is_f64())
        });
        if let Some(id) = self.replace_id(index, name, digits, request) {
            JsonToken::Id(id)
        } else if self.is_private(name, digits) {
            JsonToken::TextOnly(self.hide(index, name, digits))
        } else if fits_toml {
            JsonToken::Portable(digits.to_owned())
        } else {
            JsonToken::TextOnly(digits.to_owned())
        }
    }
}

/// Returns whether a client takes a field from the form's page.
fn is_supplied(page: Option<&Page>, name: &str, value: &str) -> bool {
    let all = page.into_iter().flat_map(|page| &page.fields);
    let same = Vec::from_iter(all.filter(|field| field.name == name));

    // A script may have changed the value, and a client needs a selector to find the right form.
    let is_unchanged = matches!(same[..], [only] if only.kind == "hidden" && only.value == value);
    is_csrf_name(name) || is_unchanged && !is_selector(name)
}

/// Adds JSON to a request, as `body` if possible. Returns whether it became a `text`.
fn add_json(tokens: &[JsonToken], request: &mut Request) -> bool {
    let mut text = String::new();
    let mut body = String::new();
    let mut is_portable = true;
    for token in tokens {
        match token {
            JsonToken::Portable(token) => {
                text.push_str(token);
                body.push_str(token);
            }
            JsonToken::Id(placeholder) => {
                text.push_str(placeholder);
                body.push_str(&json!(placeholder).to_string());
            }
            JsonToken::TextOnly(token) => {
                text.push_str(token);
                is_portable = false;
            }
        }
    }

    if is_portable && let Ok(body) = serde_json::from_str::<Value>(&body) {
        request.keys.push(("body".to_owned(), body));
        return false;
    }
    request.keys.push(("text".to_owned(), json!(text)));
    true
}
