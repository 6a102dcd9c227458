//! Warnings about a request that was served anyway, such as a misspelled field.

use std::convert::Infallible;
use std::sync::{Arc, Mutex, PoisonError};

use axum::body::{Body, to_bytes};
use axum::extract::{FromRequestParts, Request};
use axum::http::HeaderValue;
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use axum::http::request::Parts;
use axum::middleware::Next;
use axum::response::Response;
use serde::{Deserialize, Deserializer};

/// Limits on the number of warnings per response and the length of a field name in a warning. Any
/// excess is dropped.
const WARNINGS_MAX: usize = 16;
const NAME_CHARS_MAX: usize = 80;
/// The header that carries the warnings of a response whose body is not a JSON object.
const WARNINGS_HEADER: &str = "x-warnings";

/// The warnings about one request. They are added to its response as a `warnings` list.
#[derive(Clone, Debug, Default)]
pub struct Warnings(Arc<Mutex<Vec<String>>>);

impl Warnings {
    /// Adds a warning.
    pub fn add(&self, text: String) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if all.len() < WARNINGS_MAX {
            all.push(text);
        }
    }

    /// Deserializes a value, with a warning for each field that its type does not have.
    ///
    /// # Errors
    /// Returns any error from the deserializer.
    pub fn deserialize<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
        &self,
        from: D,
    ) -> Result<T, D::Error> {
        serde_ignored::deserialize(from, |field| {
            let name: String = field.to_string().chars().take(NAME_CHARS_MAX).collect();
            self.add(format!("unknown field '{name}' was ignored"));
        })
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Warnings {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, Infallible> {
        Ok(parts.extensions.get().cloned().unwrap_or_default())
    }
}

/// Collects a request's warnings and adds them to its response.
pub(crate) async fn attach_warnings(mut request: Request, next: Next) -> Response {
    let warnings = Warnings::default();
    request.extensions_mut().insert(warnings.clone());
    let response = next.run(request).await;
    let all = std::mem::take(&mut *warnings.0.lock().unwrap_or_else(PoisonError::into_inner));
    if all.is_empty() {
        return response;
    }
    let list = serde_json::Value::from(all).to_string();
    let (mut parts, mut body) = response.into_parts();
    if parts.headers.get(CONTENT_TYPE).is_some_and(|kind| kind == "application/json") {
        let json = to_bytes(body, usize::MAX).await.unwrap_or_default();
        if let Some(fields) = json.strip_suffix(b"}") {
            let comma: &[u8] = if fields == b"{" { b"" } else { b"," };
            let json = [fields, comma, b"\"warnings\":", list.as_bytes(), b"}"].concat();
            parts.headers.remove(CONTENT_LENGTH);
            return Response::from_parts(parts, json.into());
        }
        body = Body::from(json);
    }
    if let Ok(list) = HeaderValue::from_bytes(list.as_bytes()) {
        parts.headers.insert(WARNINGS_HEADER, list);
    }
    Response::from_parts(parts, body)
}
