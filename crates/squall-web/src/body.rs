//! JSON request bodies, with size and time limits.

use std::time::Duration;

use axum::body::Body;
use axum::extract::{FromRequest, Request};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use http_body_util::BodyExt;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::timeout;

use crate::{Error, Warnings};

/// Timeout for receiving a complete body.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum bytes drained from an oversized body. Beyond this, the client may not see the error.
const DRAINED_BYTES_MAX: usize = 64 << 20;

/// Limits on client requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum body size in bytes; larger bodies are rejected.
    pub body_bytes: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { body_bytes: 1 << 20 }
    }
}

/// A JSON extractor and response. The `Content-Type` is ignored, because `curl -d` sends a
/// different one. An empty body is treated as `{}`, and unknown fields become [`Warnings`].
#[derive(Clone, Copy, Debug)]
pub struct Json<T>(pub T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Json<T> {
    type Rejection = Error;

    async fn from_request(request: Request, _state: &S) -> Result<Self, Error> {
        let limits = request.extensions().get().copied().unwrap_or_default();
        let warnings: Warnings = request.extensions().get().cloned().unwrap_or_default();
        let bytes = match timeout(BODY_TIMEOUT, read_body(request.into_body(), limits)).await {
            Ok(bytes) => bytes?,
            Err(_) => return Err(Error::new(StatusCode::REQUEST_TIMEOUT, "Body too slow")),
        };
        if bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff") {
            let wrong = Error::new(StatusCode::BAD_REQUEST, "Invalid JSON");
            return Err(wrong.with_field("detail", "the body is UTF-16; send it as UTF-8"));
        }
        let text = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&bytes).trim_ascii();
        let mut json =
            serde_json::Deserializer::from_slice(if text.is_empty() { b"{}" } else { text });
        let value = warnings.deserialize(&mut json);
        value.and_then(|value| json.end().map(|()| Self(value))).map_err(|error| {
            let wrong = Error::new(StatusCode::BAD_REQUEST, "Invalid JSON");
            // The syntax is valid but the structure is not, so include the details.
            if error.is_data() { wrong.with_field("detail", error.to_string()) } else { wrong }
        })
    }
}

impl<T: Serialize> IntoResponse for Json<T> {
    fn into_response(self) -> Response {
        axum::Json(self.0).into_response()
    }
}

/// Reads a body. An oversized one is drained and discarded, because most clients do not read the
/// response until they have finished sending.
async fn read_body(mut body: Body, limits: Limits) -> Result<Vec<u8>, Error> {
    let (mut bytes, mut size) = (Vec::new(), 0);
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|_| Error::new(StatusCode::BAD_REQUEST, "Body incomplete"))?;
        let Ok(data) = frame.into_data() else { continue };
        size += data.len();
        if size <= limits.body_bytes {
            bytes.extend_from_slice(&data);
        } else if size > DRAINED_BYTES_MAX {
            break;
        }
    }
    if size > limits.body_bytes {
        return Err(Error::new(StatusCode::PAYLOAD_TOO_LARGE, "Body too large"));
    }
    Ok(bytes)
}
