//! JSON-RPC 2.0 requests and responses.

use serde_json::{Map, Value};

use crate::{Duration, Error};

/// Timeouts above one day count as one day, so that adding them to the clock cannot overflow.
const TIMEOUT_MS_MAX: u64 = 86_400_000;

pub(crate) struct Request {
    /// `None` for a notification.
    pub(crate) id: Option<Value>,
    pub(crate) method: String,
    /// An array or an object, or null if there are no parameters.
    pub(crate) params: Value,
    /// How long the caller will wait.
    pub(crate) timeout: Option<Duration>,
    pub(crate) token: Option<String>,
}

pub(crate) fn invalid_request(why: &str) -> Error {
    Error::new(Error::INVALID_REQUEST, "Invalid Request").with_data(why)
}

impl Request {
    /// Validates a request. On failure, returns the response.
    pub(crate) fn parse(message: Value) -> Result<Self, Value> {
        let Value::Object(mut members) = message else {
            return Err(build_response(
                Value::Null,
                Err(invalid_request("a request must be an object")),
            ));
        };
        let id = members.remove("id");
        if matches!(id, Some(Value::Bool(_) | Value::Array(_) | Value::Object(_))) {
            return Err(build_response(
                Value::Null,
                Err(invalid_request("id must be a string or a number")),
            ));
        }
        Self::from_fields(id.clone(), members)
            .map_err(|why| build_response(id.unwrap_or_default(), Err(invalid_request(why))))
    }

    fn from_fields(
        id: Option<Value>,
        mut members: Map<String, Value>,
    ) -> Result<Self, &'static str> {
        if members.get("jsonrpc").and_then(Value::as_str) != Some("2.0") {
            return Err("jsonrpc must be \"2.0\"");
        }
        let Some(Value::String(method)) = members.remove("method") else {
            return Err("method must be a string");
        };
        let params = members.remove("params").unwrap_or_default();
        if !matches!(params, Value::Null | Value::Array(_) | Value::Object(_)) {
            return Err("params must be an array or an object");
        }
        let timeout = members
            .get("timeout_ms")
            .map(|ms| ms.as_u64().ok_or("timeout_ms must be a whole number"));
        let timeout = timeout.transpose()?.map(|ms| Duration::from_millis(ms.min(TIMEOUT_MS_MAX)));
        let token = match members.remove("token") {
            None => None,
            Some(Value::String(token)) => Some(token),
            Some(_) => return Err("token must be a string"),
        };
        Ok(Self { id, method, params, timeout, token })
    }

    pub(crate) fn into_json(self) -> Value {
        let timeout = self.timeout.map(|timeout| timeout.as_millis().into());
        json_object([
            ("id", self.id),
            ("method", Some(self.method.into())),
            ("params", Some(self.params).filter(|params| !params.is_null())),
            ("timeout_ms", timeout),
            ("token", self.token.map(Value::from)),
        ])
    }
}

fn json_object<const N: usize>(members: [(&str, Option<Value>); N]) -> Value {
    let mut object = Map::new();
    object.insert("jsonrpc".to_owned(), "2.0".into());
    object.extend(members.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))));
    object.into()
}

pub(crate) fn build_response(id: Value, result: Result<Value, Error>) -> Value {
    match result {
        Ok(result) => json_object([("id", Some(id)), ("result", Some(result))]),
        Err(error) => json_object([("id", Some(id)), ("error", Some(error.to_json()))]),
    }
}

/// Returns the result or the error in a response.
pub(crate) fn parse_response(mut response: Value) -> Result<Value, Error> {
    if !response["error"].is_null() {
        return Err(Error::from_json(&response["error"]));
    }
    let result = response.get_mut("result").map(Value::take);
    result.ok_or_else(|| Error::new(Error::INTERNAL_ERROR, "The response has no result"))
}
