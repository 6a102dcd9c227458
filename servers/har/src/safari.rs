//! Recovers the writes that Safari's export lacks.
//!
//! Safari merges a request and its redirect into one entry: the `GET` of the destination, which
//! still has the body of the write. The write's URL is lost, but a form's page has it as `action`.

use html5gum::{DefaultEmitter, StartTag, Token, Tokenizer};
use http::Uri;

use super::recording::{Body, Capture, Exchange, FORM_TYPE, Pairs};

/// A form on a page.
struct Form {
    action: String,
    is_post: bool,
    controls: Vec<Control>,
}

struct Control {
    name: String,
    value: String,
    is_hidden: bool,
    /// The `formaction` of a button, or else empty.
    action: String,
}

/// Splits each merged entry into a write and the `GET` that followed it.
pub(super) fn split_redirects(recorded: Vec<Exchange>) -> Vec<Exchange> {
    let mut exchanges = Vec::new();
    for mut exchange in recorded {
        if is_merged(&exchange) {
            let target = find_target(&exchange, &exchanges);
            let write = take_write(&mut exchange, target);
            exchanges.push(write);
        }
        exchanges.push(exchange);
    }
    exchanges
}

/// A browser never sends a `GET` with a body. A form with only a button leaves just its type.
fn is_merged(exchange: &Exchange) -> bool {
    let is_form = exchange.is_html() && exchange.has_content_type(FORM_TYPE);
    exchange.is_read() && (is_form || !matches!(exchange.body, Body::Empty))
}

/// Moves the body of a merged entry to a write. Without a `target`, it has the destination's path.
fn take_write(merged: &mut Exchange, target: Option<Uri>) -> Exchange {
    let mut write = Exchange {
        method: "POST".to_owned(),
        host: merged.host.clone(),
        path: merged.path.clone(),
        headers: merged.headers.clone(),
        body: std::mem::take(&mut merged.body),
        content_type: std::mem::take(&mut merged.content_type),
        status: 302,
        response_headers: vec![("location".to_owned(), merged.path.clone())],
        capture: Capture::Lost,
        ..Exchange::default()
    };
    if let Some(target) = target {
        write.set_url(&target);
        write.capture = Capture::Recovered;
    }
    write
}

/// Returns the URL to which a form was posted, if the `earlier` pages leave no doubt about it.
fn find_target(merged: &Exchange, earlier: &[Exchange]) -> Option<Uri> {
    let no_fields = Pairs::new();
    let fields = match &merged.body {
        Body::Form(fields) => fields,
        Body::Empty => &no_fields,
        Body::Json { .. } | Body::Other => return None,
    };
    let referrer = merged.referrer();
    let pages = earlier.iter().rev().filter(|other| {
        other.host == merged.host
            && other.is_html()
            && !matches!(other.status, 301..=303 | 307 | 308)
            && referrer.as_ref().is_none_or(|path| *path == other.path)
    });

    // The user may have gone back, but a page without its text may have had the form too.
    for page in pages.take_while(|page| !page.html.is_empty()) {
        let mut forms = parse_forms(&page.html);
        forms.retain(|form| form.can_submit(fields));
        if forms.iter().any(|form| form.has_hidden_values(fields)) {
            forms.retain(|form| form.has_hidden_values(fields));
        }

        let Some((first, others)) = forms.split_first() else { continue };
        let action = first.action_for(fields);
        let is_certain = others.iter().all(|other| other.action_for(fields) == action);
        return if is_certain { resolve(page, action) } else { None };
    }
    None
}

impl Form {
    /// Returns whether the form has all of these fields, and they include its hidden ones.
    fn can_submit(&self, fields: &Pairs) -> bool {
        let is_known = |name: &str| self.controls.iter().any(|control| control.name == name);
        let is_sent = |control: &Control| fields.iter().any(|(name, _)| *name == control.name);
        self.is_post
            && fields.iter().all(|(name, _)| is_known(name))
            && self.controls.iter().filter(|control| control.is_hidden).all(is_sent)
            && (!fields.is_empty() || self.controls.is_empty())
    }

    fn has_hidden_values(&self, fields: &Pairs) -> bool {
        let mut hidden = self.controls.iter().filter(|control| control.is_hidden);
        hidden.all(|control| control.is_in(fields))
    }

    /// Returns the action of the button that submitted these fields, or else the form's.
    fn action_for(&self, fields: &Pairs) -> &str {
        let mut buttons = self.controls.iter().filter(|control| !control.action.is_empty());
        match buttons.find(|button| button.is_in(fields)) {
            Some(button) => &button.action,
            None => &self.action,
        }
    }
}

impl Control {
    fn is_in(&self, fields: &Pairs) -> bool {
        fields.iter().any(|(name, value)| *name == self.name && *value == self.value)
    }
}

fn parse_forms(html: &str) -> Vec<Form> {
    // Otherwise, markup in the strings of a script would count.
    let mut emitter = DefaultEmitter::default();
    emitter.naively_switch_states(true);

    let mut forms = Vec::new();
    let mut open: Option<Form> = None;
    for Ok(token) in Tokenizer::new_with_emitter(html, emitter) {
        match token {
            Token::StartTag(tag) if tag.name.as_slice() == b"form" => {
                let action = attribute(&tag, "action");
                let is_post = attribute(&tag, "method").eq_ignore_ascii_case("post");
                forms.extend(open.replace(Form { action, is_post, controls: Vec::new() }));
            }
            Token::StartTag(tag) => {
                if let Some(form) = &mut open {
                    form.controls.extend(parse_control(&tag));
                }
            }
            Token::EndTag(tag) if tag.name.as_slice() == b"form" => forms.extend(open.take()),
            _ => {}
        }
    }
    forms.extend(open);
    forms
}

fn parse_control(tag: &StartTag<()>) -> Option<Control> {
    if !matches!(tag.name.as_slice(), b"input" | b"select" | b"textarea" | b"button") {
        return None;
    }
    let control = Control {
        name: attribute(tag, "name"),
        value: attribute(tag, "value"),
        is_hidden: attribute(tag, "type").eq_ignore_ascii_case("hidden"),
        action: attribute(tag, "formaction"),
    };
    (!control.name.is_empty()).then_some(control)
}

fn attribute(tag: &StartTag<()>, name: &str) -> String {
    let value = tag.attributes.get(name.as_bytes());
    value.map_or_else(String::new, |value| String::from_utf8_lossy(&value.value).into())
}

/// Resolves a form's action against the URL of its page (RFC 3986, section 5.2).
fn resolve(page: &Exchange, action: &str) -> Option<Uri> {
    let action = action.trim().split('#').next().unwrap_or_default();
    let (path, query) = action.split_at(action.find('?').unwrap_or(action.len()));
    let host = &page.host;

    let url = if path.contains("://") {
        action.to_owned()
    } else if path.starts_with("//") {
        format!("http:{action}")
    } else if path.starts_with('/') {
        format!("http://{host}{action}")
    } else if action.is_empty() {
        format!("http://{host}{}?{}", page.path, page.raw_query)
    } else if path.is_empty() {
        format!("http://{host}{}{query}", page.path)
    } else {
        format!("http://{host}{}{query}", join(&page.path, path))
    };
    url.parse().ok()
}

fn join(base: &str, relative: &str) -> String {
    let mut segments = Vec::from_iter(base.split('/').skip(1));
    segments.pop();
    for segment in relative.split('/') {
        match segment {
            "." => {}
            ".." => segments.truncate(segments.len().saturating_sub(1)),
            name => segments.push(name),
        }
    }
    if matches!(relative.rsplit('/').next(), Some("." | "..")) {
        segments.push("");
    }
    format!("/{}", segments.join("/"))
}
