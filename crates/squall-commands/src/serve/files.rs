//! Serves files unmodified. Browsers display text files as plain text, whatever they contain.

use std::fs::File;
use std::io;
use std::path::Path;

use axum::body::Body;
use axum::http::header::{CONTENT_LENGTH, CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::response::{IntoResponse, Response};

use super::stream_body;

/// An open file that is ready to be sent.
#[derive(Debug)]
pub(super) struct OpenFile {
    pub(super) file: File,
    pub(super) content_type: &'static str,
    /// The size in bytes, or `None` for a stream of unknown length.
    pub(super) size: Option<u64>,
}

/// A run's HTML and SVG files may contain scripts, as the viewer does. This policy keeps them from
/// reaching any server, including this one, or the page that opened them.
const SANDBOX_POLICY: &str = "sandbox allow-scripts; default-src 'none'; img-src data:; \
                       style-src 'unsafe-inline'; script-src 'unsafe-inline'; \
                       base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

pub(super) fn open(path: &Path) -> io::Result<OpenFile> {
    let file = File::open(path)?;
    let size = file.metadata()?.len();
    Ok(OpenFile { file, content_type: content_type(path), size: Some(size) })
}

/// Returns the content type for a file's extension. The default is plain text, which suits most
/// files of a run.
fn content_type(path: &Path) -> &'static str {
    match path.extension().and_then(|end| end.to_str()) {
        Some("html") => "text/html; charset=utf-8",
        Some("svg") => "image/svg+xml",
        Some("png") => "image/png",
        Some("jpg" | "jpeg") => "image/jpeg",
        Some("gif") => "image/gif",
        Some("webp") => "image/webp",
        Some("zip" | "gz" | "jepsen" | "fressian") => "application/octet-stream",
        _ => "text/plain; charset=utf-8",
    }
}

impl OpenFile {
    /// Builds the response. A file that is still growing is sent only up to its size when it was
    /// opened.
    pub(super) fn into_response(self) -> Response {
        let Some(size) = self.size else {
            return ([(CONTENT_TYPE, self.content_type)], stream_body(self.file, u64::MAX))
                .into_response();
        };
        let body = if size == 0 { Body::empty() } else { stream_body(self.file, size) };
        let headers = [
            (CONTENT_TYPE, self.content_type.to_owned()),
            (CONTENT_LENGTH, size.to_string()),
            (CONTENT_SECURITY_POLICY, SANDBOX_POLICY.to_owned()),
        ];
        (headers, body).into_response()
    }
}
