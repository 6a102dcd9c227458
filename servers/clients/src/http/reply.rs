//! A response, and the places in it from which a mapping takes values.

use std::cell::OnceCell;

use hyper::header::{CONTENT_TYPE, LOCATION};
use hyper::{HeaderMap, Response};
use serde_json::Value;

use super::html::Page;

pub(super) struct Reply {
    pub(super) status: u16,
    pub(super) headers: HeaderMap,
    /// The body as JSON, or else as a string.
    pub(super) body: Value,
    /// Whether the server may have executed the request, and then redirected to this page.
    pub(super) follows_action: bool,
    page: OnceCell<Page>,
}

/// A place in a response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// A JSON pointer into the body.
    Json(String),
    Header(String),
    /// The first field of an HTML form with this name.
    Field(String),
    /// The first meta tag with this name.
    Meta(String),
}

impl Source {
    /// Reads a name such as `header.location` or `json.user.id`.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (kind, name) = text.split_once('.').filter(|(_, name)| !name.is_empty())?;
        match kind {
            "json" => Some(Self::Json(format!("/{}", name.replace('.', "/")))),
            "header" => Some(Self::Header(name.to_ascii_lowercase())),
            "field" => Some(Self::Field(name.to_owned())),
            "meta" => Some(Self::Meta(name.to_owned())),
            _ => None,
        }
    }
}

impl Reply {
    pub(super) fn new(response: Response<Value>) -> Self {
        let (head, body) = response.into_parts();
        let status = head.status.as_u16();
        Self { status, headers: head.headers, body, follows_action: false, page: OnceCell::new() }
    }

    /// Returns the body as a page, if it is HTML. Without a `Content-Type`, browsers guess.
    pub(super) fn page(&self) -> Option<&Page> {
        let text = self.body.as_str()?;
        let is_html = match self.header(CONTENT_TYPE.as_str()) {
            Some(media_type) => media_type.to_ascii_lowercase().contains("html"),
            None => text.trim_start().starts_with('<'),
        };
        is_html.then(|| self.page.get_or_init(|| Page::parse(text)))
    }

    pub(super) fn asks_for_password(&self) -> bool {
        self.page().is_some_and(Page::asks_for_password)
    }

    /// Returns the destination, if this is a redirect.
    pub(super) fn location(&self) -> Option<String> {
        self.header(LOCATION.as_str()).filter(|_| matches!(self.status, 301..=303 | 307 | 308))
    }

    fn header(&self, name: &str) -> Option<String> {
        self.headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())
    }

    pub(super) fn get(&self, source: &Source) -> Option<Value> {
        let text = match source {
            Source::Json(pointer) => return self.body.pointer(pointer).cloned(),
            Source::Header(name) => self.header(name)?,
            Source::Field(name) => {
                self.page()?.fields.iter().find(|field| field.name == *name)?.value.clone()
            }
            Source::Meta(name) => self.page()?.metas.iter().find(|meta| meta.0 == *name)?.1.clone(),
        };
        Some(text.into())
    }
}
