//! An agent's HTTP API: its view, and a stream of the changes to it.

use std::convert::Infallible;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use axum::Json;
use axum::body::Body;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use axum::routing::get;
use futures_util::{StreamExt, stream};
use serde_json::{Value, json};
use squall_cluster::lock;
use squall_swim::Claim;
use squall_web::{AccessControl, Limits, ServerHandle};

use crate::agent::Agent;
use crate::wire::Endpoint;

/// No request has a body.
const LIMITS: Limits = Limits { body_bytes: 0 };

pub(crate) fn start(listener: TcpListener, agent: Arc<Agent>) -> io::Result<ServerHandle> {
    let index = squall_web::route_index(&[
        ("GET /members", "list the members"),
        ("GET /changes", "stream the changes to that list"),
    ]);
    let router = index.route("/members", get(list_members)).route("/changes", get(stream_changes));
    squall_web::start_api(listener, router.with_state(agent), LIMITS, AccessControl::default())
}

fn claim_to_json(claim: &Claim) -> Value {
    let endpoint = Endpoint::parse(claim.member.address());
    let service = endpoint.and_then(|it| Some(SocketAddr::new(it.gossip.ip(), it.service_port?)));
    json!({
        "name": claim.member.name(),
        "address": endpoint.map(|endpoint| endpoint.gossip),
        "service": service,
        "state": claim.state.name(),
        "incarnation": claim.incarnation,
        "accuser": claim.accuser.as_deref(),
    })
}

async fn list_members(State(agent): State<Arc<Agent>>) -> Json<Value> {
    let claims: Vec<_> = lock(&agent.state).swim.members().cloned().collect();
    let members: Vec<_> = claims.iter().map(claim_to_json).collect();
    Json(json!({ "me": agent.identity.name(), "members": members }))
}

/// Streams one JSON line for each current member, and then one for each change.
async fn stream_changes(State(agent): State<Arc<Agent>>) -> impl IntoResponse {
    let (current, later) = {
        let state = lock(&agent.state);
        (state.swim.members().cloned().collect::<Vec<_>>(), agent.changes.subscribe())
    };
    let later = stream::unfold(later, async |mut later| Some((later.recv().await.ok()?, later)));
    let lines =
        stream::iter(current).chain(later).map(|claim| format!("{}\n", claim_to_json(&claim)));
    ([(CONTENT_TYPE, "application/x-ndjson")], Body::from_stream(lines.map(Ok::<_, Infallible>)))
}
