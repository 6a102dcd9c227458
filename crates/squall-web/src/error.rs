//! JSON error responses, which state whether the request may have taken effect.

use axum::http::header::{HeaderValue, RETRY_AFTER};
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use squall_node::{Refusal, code};

/// An error response, such as `{"error":"Not found"}`, optionally with more fields.
#[derive(Clone, Debug, PartialEq)]
pub struct Error {
    status: StatusCode,
    body: Value,
}

impl Error {
    /// Creates an error with the given status and message.
    #[must_use]
    pub fn new(status: StatusCode, text: &str) -> Self {
        Self { status, body: json!({ "error": text }) }
    }

    /// Adds a field to the response body.
    #[must_use]
    pub fn with_field(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.body[name] = value.into();
        self
    }

    /// Returns a 404 error.
    #[must_use]
    pub fn not_found() -> Self {
        Self::new(StatusCode::NOT_FOUND, "Not found")
    }

    /// A handler for [`axum::Router::method_not_allowed_fallback`].
    #[allow(clippy::unused_async, reason = "handlers are async")]
    pub(crate) async fn method_not_allowed(method: Method) -> Self {
        let text = format!("Method {method} is not allowed here");
        Self::new(StatusCode::METHOD_NOT_ALLOWED, &text)
    }
}

impl From<Refusal> for Error {
    /// The default mapping, for refusals that a system does not handle itself.
    fn from(refusal: Refusal) -> Self {
        let status = match refusal.code {
            code::TIMEOUT => StatusCode::GATEWAY_TIMEOUT,
            code::TEMPORARILY_UNAVAILABLE => StatusCode::SERVICE_UNAVAILABLE,
            code::NOT_SUPPORTED | code::MALFORMED_REQUEST => StatusCode::BAD_REQUEST,
            code::KEY_DOES_NOT_EXIST => StatusCode::NOT_FOUND,
            _ if refusal.is_definite() => StatusCode::CONFLICT,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        let error = Self::new(status, &refusal.text);
        if refusal.is_definite() { error } else { error.with_field("outcome", "unknown") }
    }
}

impl IntoResponse for Error {
    fn into_response(self) -> Response {
        let mut response = (self.status, axum::Json(self.body)).into_response();
        if matches!(self.status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS) {
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
        }
        response
    }
}
