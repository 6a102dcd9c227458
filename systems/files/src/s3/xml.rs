//! The XML of requests and responses.

use std::fmt::{Display, Write};

use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use jiff::Timestamp;
use roxmltree::{Document, Node};

use super::error::Error;

const NAMESPACE: &str = " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"";

/// Well-formed markup. Text gets into it only through [`element`], which escapes it.
#[derive(Debug, Default)]
pub(super) struct Xml(String);

pub(super) fn element(name: &str, text: impl Display) -> Xml {
    let mut escaped = String::new();
    for c in text.to_string().chars() {
        match c {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            ..' ' | '\u{fffe}' | '\u{ffff}' => _ = write!(escaped, "&#x{:x};", u32::from(c)),
            _ => escaped.push(c),
        }
    }
    Xml(escaped).wrap_in(name)
}

/// Returns an element with a Unix time in ms as ISO 8601.
pub(super) fn time_element(name: &str, unix_ms: u64) -> Xml {
    element(
        name,
        format!("{:.3}", Timestamp::from_millisecond(unix_ms.cast_signed()).unwrap_or_default()),
    )
}

pub(super) fn etag_element(etag: &str) -> Xml {
    element("ETag", format_args!("\"{etag}\""))
}

pub(super) fn owner_element(name: &str) -> Xml {
    Xml::from_iter([element("ID", "squall"), element("DisplayName", "squall")]).wrap_in(name)
}

impl Xml {
    pub(super) fn wrap_in(self, name: &str) -> Self {
        Self(format!("<{name}>{}</{name}>", self.0))
    }

    pub(super) fn into_response(self, root: &str) -> Response {
        self.into_document(root, NAMESPACE)
    }

    pub(super) fn into_response_without_namespace(self, root: &str) -> Response {
        self.into_document(root, "")
    }

    fn into_document(self, root: &str, attributes: &str) -> Response {
        let text = format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<{root}{attributes}>{}</{root}>",
            self.0
        );
        ([(CONTENT_TYPE, "application/xml")], text).into_response()
    }
}

impl FromIterator<Self> for Xml {
    fn from_iter<I: IntoIterator<Item = Self>>(parts: I) -> Self {
        Self(parts.into_iter().map(|part| part.0).collect())
    }
}

pub(super) fn malformed_xml_error(why: impl Display) -> Error {
    Error::new(400, "MalformedXML", format!("The XML is invalid: {why}"))
}

/// Parses a request's body. A document type declaration is an error, so there are no entities.
pub(super) fn parse<'t>(text: &'t str, root: &str) -> Result<Document<'t>, Error> {
    // The parser is recursive, and no S3 document is deeper than this.
    const DEPTH_MAX: usize = 16;
    let mut depth = 0_usize;
    for (at, tag) in text.split('<').skip(1).enumerate() {
        // End tags inside a processing instruction would hide the real depth.
        if at > 0 && tag.starts_with('?') {
            return Err(malformed_xml_error("it has a processing instruction"));
        }
        let is_empty = tag
            .split('>')
            .next()
            .is_some_and(|tag| tag.ends_with('/') && !tag.contains(['"', '\'']));
        depth = if tag.starts_with('/') {
            depth.saturating_sub(1)
        } else {
            depth + usize::from(!is_empty)
        };
        if depth > DEPTH_MAX || tag.starts_with("!--") || tag.starts_with("![") {
            return Err(malformed_xml_error(
                "it is nested too deeply, or has a comment or a CDATA section",
            ));
        }
    }
    let document = Document::parse(text).map_err(malformed_xml_error)?;
    match document.root_element().has_tag_name(root) {
        true => Ok(document),
        false => Err(malformed_xml_error(format_args!("expected {root}"))),
    }
}

pub(super) fn children<'a, 't>(
    node: Node<'a, 't>,
    name: &'a str,
) -> impl Iterator<Item = Node<'a, 't>> {
    node.children().filter(move |child| child.has_tag_name(name))
}

/// Fails unless `node` contains only the named elements, and those in `single` at most once.
pub(super) fn check_children(
    node: Node<'_, '_>,
    single: &[&str],
    repeated: &[&str],
) -> Result<(), Error> {
    let parent = node.tag_name().name();
    for child in node.children() {
        let name = child.tag_name().name();
        if child.is_text() {
            if child.text().is_some_and(|text| !text.trim().is_empty()) {
                return Err(malformed_xml_error(format_args!("unexpected text in {parent}")));
            }
        } else if !repeated.contains(&name)
            && (!single.contains(&name) || children(node, name).count() > 1)
        {
            return Err(malformed_xml_error(format_args!("unexpected {name} in {parent}")));
        }
    }
    Ok(())
}

/// Returns the text of an element that must not contain others.
pub(super) fn leaf_text<'a>(node: Node<'a, '_>) -> Result<&'a str, Error> {
    match node.children().all(|child| child.is_text()) {
        true => Ok(node.text().unwrap_or_default()),
        false => Err(malformed_xml_error(format_args!("{} must be text", node.tag_name().name()))),
    }
}

/// Returns the [`leaf_text`] text of a child, if it exists.
pub(super) fn child_leaf_text<'a>(
    node: Node<'a, '_>,
    name: &'a str,
) -> Result<Option<&'a str>, Error> {
    children(node, name).next().map(leaf_text).transpose()
}

pub(super) fn child_text<'a>(node: Node<'a, '_>, name: &'a str) -> Option<&'a str> {
    children(node, name).next()?.text()
}
