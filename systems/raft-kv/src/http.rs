//! An HTTP API for the key-value store, for users without a Redis client. Values are JSON.
//!
//! ```text
//! GET /key/{key}      PUT /key/{key}?ttl=SECONDS      DELETE /key/{key}      GET /status
//! ```
//!
//! If the store supports consistency levels, each key request can choose one: `?consistency=r1w1`.
//!
//! Values are stored verbatim. A value written by a Redis client that is not valid JSON is returned
//! as a string.

use std::fmt::Debug;
use std::time::Duration;

use axum::Router;
use axum::extract::{FromRequestParts, Path, State};
use axum::http::header::{
    CONTENT_LENGTH, CONTENT_TYPE, IF_MATCH, IF_NONE_MATCH, TRANSFER_ENCODING,
};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, StatusCode};
use axum::response::IntoResponse;
use axum::routing::get;
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use serde_json::{Value, json};
use squall_node::{Refusal, code};
use squall_replica::groups::{Level, Message};
use squall_tcp::MemberHandle;
use squall_web::{Error, Json, Query};

use crate::message::Command;
use crate::operations::{Change, Expiry};
use crate::redis::LEVELS_UNSUPPORTED;

/// Client messages have the same encoding whether a member hosts one group or many.
type Node = MemberHandle<Message<Command>>;

/// The routes, as `GET /` lists them.
pub(crate) const ROUTE_LIST: &[(&str, &str)] = &[
    ("PUT /key/{key}", "set a key: {value}"),
    ("GET /key/{key}", "read a key"),
    ("DELETE /key/{key}", "delete a key"),
    ("GET /status", "show this member's view of the cluster"),
    ("GET /healthz", "check that this member is alive"),
    ("GET /readyz", "check that it can serve requests"),
];

/// Returns the routes for a member's web server.
pub fn routes(node: Node) -> Router {
    Router::new()
        .route("/key/{*key}", get(get_key).put(put_key).delete(delete_key))
        .route("/status", get(get_status))
        .with_state(node)
}

/// Sends a request to the member. A request aborted by a leader change had no effect and can be
/// retried.
async fn send_request(
    node: &Node,
    command: Command,
    level: Option<String>,
) -> Result<Command, Error> {
    let invalid = |text: &str| Error::new(StatusCode::BAD_REQUEST, text);
    let level = level.map(|name| name.parse::<Level>()).transpose().map_err(|why| invalid(&why))?;
    let request = match level {
        Some(level) => Message::At(level, command),
        None => Message::Client(command),
    };
    match node.request(request).await {
        Ok(Message::Client(answer)) => Ok(answer),
        Ok(other) => Err(unexpected_response(&other)),
        Err(refusal) => Err(match refusal.code {
            code::ABORT => Refusal { code: code::TEMPORARILY_UNAVAILABLE, ..refusal }.into(),
            code::NOT_SUPPORTED if level.is_some() => invalid(LEVELS_UNSUPPORTED),
            _ => refusal.into(),
        }),
    }
}

/// Query parameters of a read or delete. Unknown parameters are ignored.
#[derive(Debug, Deserialize)]
struct ConsistencyParams {
    consistency: Option<String>,
}

/// A key with its value.
#[derive(Debug, Serialize)]
struct KeyValue {
    key: String,
    value: Box<RawValue>,
}

async fn get_key(
    State(node): State<Node>,
    Key(key): Key,
    Query(ConsistencyParams { consistency }): Query<ConsistencyParams>,
) -> Result<Json<KeyValue>, Error> {
    match send_request(&node, Command::Get(key.clone().into_bytes()), consistency).await? {
        Command::Value(Some(value)) => Ok(Json(KeyValue { key, value: value_to_json(&value) })),
        Command::Value(None) => Err(not_found_error(&key)),
        other => Err(unexpected_response(&other)),
    }
}

/// The response to a write.
#[derive(Debug, Serialize)]
struct WriteResponse {
    success: bool,
    #[serde(flatten)]
    pair: KeyValue,
}

/// The key, extracted from the URL path.
struct Key(String);

impl<S: Send + Sync> FromRequestParts<S> for Key {
    type Rejection = Error;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Error> {
        let key = Path::from_request_parts(parts, state).await;
        key.map(|Path(key)| Self(key)).map_err(|error| {
            let wrong = Error::new(StatusCode::BAD_REQUEST, "Invalid key");
            wrong.with_field("detail", error.body_text())
        })
    }
}

/// Query parameters of a write.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct WriteParams {
    /// Time to live, in seconds.
    ttl: Option<u64>,
    consistency: Option<String>,
}

async fn put_key(
    State(node): State<Node>,
    Key(key): Key,
    Query(WriteParams { ttl, consistency }): Query<WriteParams>,
    headers: HeaderMap,
    Json(value): Json<Box<RawValue>>,
) -> Result<Json<WriteResponse>, Error> {
    let invalid = |text: &str| Error::new(StatusCode::BAD_REQUEST, text);
    let is_empty = headers.get(CONTENT_LENGTH).is_none_or(|length| length == "0")
        && !headers.contains_key(TRANSFER_ENCODING);
    if is_empty {
        return Err(invalid("Invalid JSON"));
    }
    // Common parsers reject some valid JSON, such as lone surrogates or very deep nesting.
    if let Err(error) = serde_json::from_str::<Value>(value.get()) {
        return Err(invalid(&format!("JSON that other clients cannot parse: {error}")));
    }
    let expiry = match ttl {
        None => Expiry::Never,
        Some(seconds @ 1..=TTL_SECONDS_MAX) => expiry_after(Duration::from_secs(seconds)),
        Some(_) => {
            return Err(invalid(&format!("ttl must be between 1 and {TTL_SECONDS_MAX} seconds")));
        }
    };
    let only_if = match (
        is_wildcard_header(&headers, &IF_MATCH)?,
        is_wildcard_header(&headers, &IF_NONE_MATCH)?,
    ) {
        (false, false) => None,
        (true, false) => Some(true),
        (false, true) => Some(false),
        (true, true) => return Err(invalid("If-Match and If-None-Match contradict each other")),
    };
    let (name, text) = (key.clone().into(), value.get().into());
    let set = Change::Set { key: name, value: text, only_if, expiry, gives_old: false };
    match send_request(&node, Command::Change(set), consistency).await? {
        Command::Done(true) => {
            Ok(Json(WriteResponse { success: true, pair: KeyValue { key, value } }))
        }
        Command::Done(false) => {
            Err(Error::new(StatusCode::PRECONDITION_FAILED, "Precondition failed")
                .with_field("key", key))
        }
        other => Err(unexpected_response(&other)),
    }
}

async fn delete_key(
    State(node): State<Node>,
    Key(key): Key,
    Query(ConsistencyParams { consistency }): Query<ConsistencyParams>,
    headers: HeaderMap,
) -> Result<Json<Value>, Error> {
    if headers.contains_key(IF_MATCH) || headers.contains_key(IF_NONE_MATCH) {
        return Err(Error::new(
            StatusCode::BAD_REQUEST,
            "DELETE does not support conditional headers",
        ));
    }
    match send_request(&node, Command::Del(vec![key.clone().into_bytes()]), consistency).await? {
        Command::Changed(0) => Err(not_found_error(&key)),
        Command::Changed(_) => Ok(Json(json!({ "success": true, "key": key }))),
        other => Err(unexpected_response(&other)),
    }
}

/// Returns this member's view of itself and the group.
async fn get_status(State(node): State<Node>) -> Result<impl IntoResponse, Error> {
    let status = node.status().await.ok_or_else(|| Refusal {
        code: code::TEMPORARILY_UNAVAILABLE,
        text: "the member has stopped".to_owned(),
    })?;
    let mut fields = String::new();
    status.node.write_json(&mut fields);
    Ok(([(CONTENT_TYPE, "application/json")], format!("{{{fields}}}")))
}

/// About a hundred years.
const TTL_SECONDS_MAX: u64 = 3_155_760_000;

fn expiry_after(time: Duration) -> Expiry {
    let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let now = squall_tcp::agreed_unix_time();
    Expiry::After { ms: ms(time), unix_ms: ms(now.saturating_add(time)) }
}

/// Returns whether the header is `*`, which matches any version. Values have no ETags, so anything
/// else is an error.
fn is_wildcard_header(headers: &HeaderMap, name: &HeaderName) -> Result<bool, Error> {
    match headers.get(name) {
        None => Ok(false),
        Some(value) if value == "*" => Ok(true),
        Some(_) => {
            let text = format!("{name} must be *, because values have no ETags");
            Err(Error::new(StatusCode::BAD_REQUEST, &text))
        }
    }
}

/// Converts a stored value to JSON.
fn value_to_json(value: &[u8]) -> Box<RawValue> {
    let read = serde_json::from_slice::<Value>(value).and_then(|_| serde_json::from_slice(value));
    read.unwrap_or_else(|_| {
        to_raw_value(&String::from_utf8_lossy(value)).expect("a string always serializes")
    })
}

fn not_found_error(key: &str) -> Error {
    Error::new(StatusCode::NOT_FOUND, "Key not found").with_field("key", key)
}

/// Builds the error for a response of the wrong type. This indicates a bug, so the outcome of the
/// request is unknown.
fn unexpected_response(answer: &dyn Debug) -> Error {
    let text = format!("unexpected response: {answer:?}");
    Refusal { code: code::CRASH, text }.into()
}
