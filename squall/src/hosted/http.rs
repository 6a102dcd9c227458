//! A member's HTTP endpoint: `POST /TYPE` sends a request of that type to its node.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use serde_json::{Map, Value, json};
use squall_node::code;
use squall_terminal::suggestions::unknown_name_message;
use squall_web::{Error, Json};
use squall_workbench::workloads::Workload;

use crate::hosted::switch::MessageRouter;

/// How long a request waits for the node's response.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The HTTP status for each of the protocol's error codes. All others are 500.
const ERROR_STATUSES: &[(u64, StatusCode)] = &[
    (code::TIMEOUT, StatusCode::GATEWAY_TIMEOUT),
    (code::NOT_SUPPORTED, StatusCode::NOT_IMPLEMENTED),
    (code::TEMPORARILY_UNAVAILABLE, StatusCode::SERVICE_UNAVAILABLE),
    (code::MALFORMED_REQUEST, StatusCode::BAD_REQUEST),
    (code::NOT_YET, StatusCode::NOT_FOUND),
    (code::KEY_DOES_NOT_EXIST, StatusCode::NOT_FOUND),
    (code::PRECONDITION_FAILED, StatusCode::CONFLICT),
    (code::TXN_CONFLICT, StatusCode::CONFLICT),
];

pub(crate) struct Endpoint {
    pub(crate) switch: Arc<MessageRouter>,
    pub(crate) node: String,
    pub(crate) workload: &'static Workload,
}

pub(crate) fn router(endpoint: Endpoint) -> Router {
    Router::new()
        .route("/", get(handle_about))
        .route("/{kind}", post(handle_request))
        .with_state(Arc::new(endpoint))
}

/// Returns the request types that clients may send. Those between nodes are not among them.
pub(crate) fn request_types(workload: &Workload) -> Vec<&'static str> {
    let described = workload.rpcs.split("; ").filter_map(|rpc| rpc.split_once(" -> "));
    let mut names: Vec<_> = workload.functions.iter().map(|function| function.name).collect();
    for name in described.filter_map(|(request, _)| request.split(' ').next()) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

async fn handle_about(State(endpoint): State<Arc<Endpoint>>) -> Json<Value> {
    let Endpoint { node, workload, .. } = &*endpoint;
    let requests: Vec<_> = request_types(workload).iter().map(|it| format!("POST /{it}")).collect();
    Json(json!({ "node": node, "workload": workload.name, "requests": requests }))
}

async fn handle_request(
    State(endpoint): State<Arc<Endpoint>>,
    Path(kind): Path<String>,
    Json(mut body): Json<Map<String, Value>>,
) -> Response {
    let known = request_types(endpoint.workload);
    if !known.contains(&kind.as_str()) {
        return Error::new(StatusCode::NOT_FOUND, &unknown_name_message("request", &kind, &known))
            .into_response();
    }
    body.insert("type".to_owned(), kind.into());
    body.remove("in_reply_to");
    let call = move || endpoint.switch.call(&endpoint.node, body.into(), TIMEOUT);
    let late =
        || json!({ "type": "error", "code": code::TIMEOUT, "text": "the node did not respond" });
    let mut response = tokio::task::spawn_blocking(call).await.ok().flatten().unwrap_or_else(late);
    if let Some(fields) = response.as_object_mut() {
        fields.retain(|name, _| name != "in_reply_to" && name != "msg_id");
    }
    let status = match ERROR_STATUSES.iter().find(|(code, _)| response["code"] == *code) {
        _ if response["type"] != "error" => StatusCode::OK,
        Some((_, status)) => *status,
        None => StatusCode::INTERNAL_SERVER_ERROR,
    };
    (status, Json(response)).into_response()
}
