//! A member's HTTP routes: the WebSocket endpoint, the history API and the web page.

use std::sync::Arc;

use axum::extract::ws::WebSocketUpgrade;
use axum::extract::ws::rejection::WebSocketUpgradeRejection;
use axum::extract::{Path, State};
use axum::http::header::{
    CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderName, REFERRER_POLICY, SEC_WEBSOCKET_VERSION,
    UPGRADE,
};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::from_fn_with_state;
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get};
use axum::{Extension, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use squall_node::{Refusal, code};
use squall_web::{Error, Json, Limits, Query};

use super::access::{Authenticator, User, authenticate};
use super::administrators::{Administrators, NOT_AN_ADMINISTRATOR, Role};
use super::connection;
use super::frames::{self, Dialect};
use super::hub::{ChatHub, now_ms};
use crate::deletion::DELETION_EDITION;
use crate::service::ServiceMessage;
use crate::{ChatResponse, Command, LISTED_MAX, NewMessage, Query as Question};

/// Maximum size of a client message, in bytes.
const FRAME_BYTES_MAX: usize = 64 << 10;
/// Size of each connection's read buffer.
const READ_BYTES: usize = 1 << 9;
/// The base content security policy for all responses to browsers.
const SECURITY_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src \
                      data:; base-uri 'none'; form-action 'none'";

/// Returns the routes. A `gate` leaves the scripts and the style sheet public.
pub(super) fn routes(
    hub: Arc<ChatHub>,
    gate: Option<Authenticator>,
    administrators: Administrators,
) -> Router {
    let file = |kind: &'static str, text: &'static str| {
        get(move || async move { static_response(kind, text) })
    };
    let mut router = Router::new()
        .route("/", get(serve_home))
        .route("/ws", get(serve_home))
        .route("/proof", get(serve_token_iframe))
        .route("/rooms", get(list_rooms))
        .route("/rooms/{room}/messages", get(list_messages).post(post_message))
        .route("/rooms/{room}/messages/{sequence}", delete(delete_message))
        .layer(Extension(administrators));
    if let Some(gate) = gate {
        router = router.layer(from_fn_with_state(Arc::new(gate), authenticate));
    }
    router
        .route("/chat.js", file("text/javascript", include_str!("../../page/chat.js")))
        .route("/late.js", file("text/javascript", include_str!("../../page/late.js")))
        .route("/list.js", file("text/javascript", include_str!("../../page/list.js")))
        .route("/names.js", file("text/javascript", include_str!("../../page/names.js")))
        .route("/proof.js", file("text/javascript", include_str!("../../page/proof.js")))
        .route("/chat.css", file("text/css", include_str!("../../page/chat.css")))
        .layer(Extension(Limits { body_bytes: FRAME_BYTES_MAX }))
        .with_state(hub)
}

fn static_response(kind: &'static str, text: &'static str) -> Response {
    response_with_csp(kind, text, format!("{SECURITY_POLICY}; frame-ancestors 'none'"))
}

fn response_with_csp(kind: &'static str, text: &'static str, policy: String) -> Response {
    let kind = format!("{kind}; charset=utf-8");
    let headers: [(HeaderName, String); 2] =
        [(CONTENT_TYPE, kind), (CONTENT_SECURITY_POLICY, policy)];
    // The page's URL may contain a token.
    (headers, [(REFERRER_POLICY, "no-referrer")], text).into_response()
}

/// Returns the addresses of all members as content security policy sources. Each also matches its
/// TLS variant.
async fn member_csp_sources(hub: &ChatHub, scheme: &str) -> String {
    let known = hub.known_servers().await;
    let ports = known.iter().filter_map(|address| address.strip_prefix("127.0.0.1:"));
    let local = ports.map(|port| format!("localhost:{port}"));
    let all = known.iter().cloned().chain(local);
    all.map(|address| format!(" {scheme}://{address}")).collect()
}

/// Upgrades WebSocket requests, and serves the page for all other requests. The page may connect
/// only to members of this group.
async fn serve_home(
    State(hub): State<Arc<ChatHub>>,
    Extension(administrators): Extension<Administrators>,
    user: Option<Extension<User>>,
    headers: HeaderMap,
    upgrade: Result<WebSocketUpgrade, WebSocketUpgradeRejection>,
) -> Response {
    let wants_socket =
        headers.get(UPGRADE).is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(b"websocket"));
    let Ok(id) = super::tokens::random_token::<8>() else {
        return Error::new(StatusCode::SERVICE_UNAVAILABLE, "Random number generator unavailable")
            .into_response();
    };
    let user = user.map(|Extension(user)| user);
    let role = administrators.role(user.as_ref(), &headers);
    match upgrade {
        Ok(upgrade) => upgrade
            .max_message_size(FRAME_BYTES_MAX)
            .max_frame_size(FRAME_BYTES_MAX)
            .read_buffer_size(READ_BYTES)
            .on_upgrade(move |socket| connection::run(hub, socket, id, user, role)),
        // RFC 6455, section 4.2.2.
        Err(WebSocketUpgradeRejection::InvalidWebSocketVersionHeader(_)) => {
            let error = Error::new(StatusCode::UPGRADE_REQUIRED, "Unsupported WebSocket version");
            ([(SEC_WEBSOCKET_VERSION, "13"), (UPGRADE, "websocket")], error).into_response()
        }
        Err(rejection) if wants_socket => {
            let error = Error::new(StatusCode::BAD_REQUEST, "Invalid WebSocket handshake");
            error.with_field("detail", rejection.body_text()).into_response()
        }
        Err(_) => {
            let (sockets, frames) =
                (member_csp_sources(&hub, "ws").await, member_csp_sources(&hub, "http").await);
            let policy = format!(
                "{SECURITY_POLICY}; frame-ancestors 'none'; connect-src 'self'{sockets}; \
                 frame-src{frames}"
            );
            response_with_csp("text/html", include_str!("../../page/index.html"), policy)
        }
    }
}

/// Serves the document that other members' pages load in a frame to obtain the tokens of names
/// claimed here. Browsers let no other site embed it.
async fn serve_token_iframe(State(hub): State<Arc<ChatHub>>) -> Response {
    let policy = format!(
        "{SECURITY_POLICY}; frame-ancestors 'self'{}",
        member_csp_sources(&hub, "http").await
    );
    let text = "<!DOCTYPE html><title>names</title><script type=module src=/proof.js></script>";
    response_with_csp("text/html", text, policy)
}

async fn list_rooms(State(hub): State<Arc<ChatHub>>) -> Result<Json<Value>, Error> {
    match hub.call(ServiceMessage::Query(Question::Rooms)).await? {
        ChatResponse::Rooms(rooms) => {
            let room = |(name, last): &(Arc<str>, u64)| json!({ "room": name, "sequence": last });
            let open = rooms.iter().filter(|(name, _)| !name.starts_with(frames::PRIVATE_PREFIX));
            Ok(Json(open.map(room).collect()))
        }
        _ => Err(Error::not_found()),
    }
}

/// Query parameters that select a range of a room's messages.
#[derive(Debug, Deserialize)]
struct MessagesParams {
    since: Option<u64>,
    #[serde(default = "default_limit")]
    limit: u64,
}

const fn default_limit() -> u64 {
    LISTED_MAX
}

async fn list_messages(
    State(hub): State<Arc<ChatHub>>,
    Path(room): Path<String>,
    Query(wanted): Query<MessagesParams>,
) -> Result<Json<Value>, Error> {
    if room.starts_with(frames::PRIVATE_PREFIX) {
        return Err(Error::not_found());
    }
    frames::check_room(&room).map_err(|why| Error::new(StatusCode::BAD_REQUEST, why))?;
    let part = hub.read_page(&room, wanted.since, wanted.limit).await?;
    let mut data = frames::history_frame(&room, &part.messages, Dialect::Full)["data"].take();
    // A client that has this message is up to date.
    data["last"] = part.last.into();
    Ok(Json(data))
}

/// The request body for posting a message over HTTP.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct PostMessageBody {
    sender: String,
    content: String,
    client_msg_id: String,
}

/// Posts a message under the token's name, or else under a name that has no owner.
async fn post_message(
    State(hub): State<Arc<ChatHub>>,
    Path(room): Path<String>,
    user: Option<Extension<User>>,
    Json(written): Json<PostMessageBody>,
) -> Result<Json<Value>, Error> {
    let PostMessageBody { sender, content, client_msg_id: id } = written;
    let wrong = |why: &str| Error::new(StatusCode::BAD_REQUEST, why);
    let checked = frames::check_room(&room).and_then(|()| frames::check_content(&content));
    checked.and_then(|()| frames::check_id(&id)).map_err(wrong)?;
    let sender = frames::normalize_nfc(&sender);
    let user = match user {
        Some(Extension(user)) if sender.is_empty() || sender == user.name => user.name,
        Some(_) => return Err(Error::new(StatusCode::FORBIDDEN, "The token names another sender")),
        None => check_name_is_public(&hub, &sender).await.map(|()| sender)?,
    };
    let post = NewMessage { room: room.clone(), user, content, id: id.clone(), at_ms: now_ms() };
    let ChatResponse::Said { sequence } = hub.execute(Command::Say(post)).await? else {
        let error = Error::new(StatusCode::INTERNAL_SERVER_ERROR, "unexpected response");
        return Err(error.with_field("outcome", "unknown"));
    };
    let mut response = json!({ "room": room, "sequence": sequence });
    if !id.is_empty() {
        response["clientMsgId"] = id.into();
    }
    Ok(Json(response))
}

/// Deletes a message, if the client is an administrator.
async fn delete_message(
    State(hub): State<Arc<ChatHub>>,
    Path((room, sequence)): Path<(String, String)>,
    Extension(administrators): Extension<Administrators>,
    user: Option<Extension<User>>,
    headers: HeaderMap,
) -> Result<Json<Value>, Error> {
    if administrators.role(user.as_deref(), &headers) != Role::Administrator {
        return Err(Error::new(StatusCode::FORBIDDEN, NOT_AN_ADMINISTRATOR));
    }
    frames::check_room(&room).map_err(|why| Error::new(StatusCode::BAD_REQUEST, why))?;
    let sequence: u64 = sequence.parse().map_err(|_| Error::not_found())?;
    if hub.read_page(&room, None, 0).await?.edition < DELETION_EDITION {
        return Err(Error::new(
            StatusCode::SERVICE_UNAVAILABLE,
            "Not all members support this yet",
        ));
    }
    match hub.execute(Command::delete(&room, sequence)).await {
        Ok(_) => Ok(Json(json!({ "room": room, "sequence": sequence, "deleted": true }))),
        Err(refusal) if refusal.code == code::KEY_DOES_NOT_EXIST => Err(Error::not_found()),
        Err(refusal) => Err(refusal.into()),
    }
}

/// Checks with the group that anyone may use this name. On failure, no message has been posted.
async fn check_name_is_public(hub: &ChatHub, name: &str) -> Result<(), Error> {
    // Some existing names predate the current naming rules.
    let unfit = frames::validate_name(name, false).err();
    let is_return = unfit.is_some() || name.starts_with(frames::GUEST_PREFIX);
    let claim = Command::Claim { user: name.to_owned(), secret: 0, is_return };
    let refused = |refusal: Refusal| match unfit {
        _ if !refusal.is_state_error() => {
            Error::new(StatusCode::SERVICE_UNAVAILABLE, &refusal.text)
        }
        Some(why) => Error::new(StatusCode::BAD_REQUEST, why),
        None => Error::new(StatusCode::FORBIDDEN, &refusal.text),
    };
    hub.execute(claim).await.map(drop).map_err(refused)
}
