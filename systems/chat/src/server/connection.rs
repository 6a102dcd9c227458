//! One WebSocket client. Forwards its requests to the group, and sends it the messages after its
//! cursors.

mod deferred;
mod delivery;
mod session;

use std::sync::Arc;
use std::time::Duration;

use axum::extract::ws::{CloseFrame, Message, Utf8Bytes, WebSocket, close_code};
use serde_json::{Value, json};
use squall_node::{Refusal, code};
use tokio::sync::{Notify, mpsc};
use tokio::task::AbortHandle;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep, timeout};

use self::deferred::DeferredRequests;
use super::access::User;
use super::administrators::{NOT_AN_ADMINISTRATOR, Role};
use super::frames::{self, Dialect, GUEST_PREFIX, PRIVATE_PREFIX, PresenceList, Request};
use super::hub::{ChatHub, RoomFeed, SMALL_ROOM_USERS, now_ms};
use crate::service::ServiceMessage;
use crate::{ChatResponse, Command, NewMessage, Query};

/// Number of recent messages fetched when a client joins a room.
const JOIN_MESSAGES: u64 = 50;
const HISTORY_PAGE: u64 = 100;
/// Number of messages written in one batch before other tasks get a turn.
pub(super) const BATCH_MESSAGES: usize = 256;
/// Maximum number of unacknowledged messages per client. At this limit, reading from the client
/// pauses.
const UNACKNOWLEDGED_MAX: usize = 256;
const ROOMS_MAX: usize = 50;
/// Write timeout. A client that exceeds it is disconnected, and can resume from its cursor.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// Idle timeout. A response to a ping counts as activity.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a new client can stay silent before it is prompted for its name.
const HELLO_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a typing indicator lasts unless the client renews it.
const TYPING_TIMEOUT: Duration = Duration::from_secs(10);
/// Delay before retrying a failed request to the member.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// The client has disconnected, or must be disconnected.
struct Disconnected;

type ConnectionResult = Result<(), Disconnected>;

/// A client's subscription to a room.
struct Subscription {
    feed: Arc<RoomFeed>,
    /// Sequence number of the last message sent to the client.
    cursor: u64,
    /// The presence list last sent to the client.
    presence: Arc<PresenceList>,
    /// The task that clears the typing indicator if the client does not.
    typing: Option<AbortHandle>,
    /// Number of the feed's deletions that the client has been sent.
    deletions: usize,
}

/// The outcome of posting a message.
struct PostResult {
    room: String,
    id: String,
    outcome: Result<ChatResponse, Refusal>,
}

struct Client {
    hub: Arc<ChatHub>,
    socket: WebSocket,
    user: Arc<str>,
    /// The user that the client's token names, if it has one.
    signed_in: Option<Box<User>>,
    role: Role,
    deferred: DeferredRequests,
    dialect: Dialect,
    subscriptions: Vec<Subscription>,
    /// Notified when there may be updates to send.
    update_notify: Arc<Notify>,
    /// Number of messages awaiting a result. The results arrive through `post_results`.
    pending_posts: usize,
    /// Results are boxed because a channel preallocates 32 slots, and most clients are idle.
    post_results: mpsc::UnboundedSender<Box<PostResult>>,
}

/// Returns the close code and reason for a protocol error, or `None` if the client simply
/// disconnected.
fn close_reason(error: axum::Error) -> Option<(u16, &'static str)> {
    match *error.into_inner().downcast().ok()? {
        tungstenite::Error::Capacity(_) => Some((close_code::SIZE, "message exceeds 64 KiB")),
        tungstenite::Error::Utf8(_) => Some((close_code::INVALID, "invalid UTF-8")),
        tungstenite::Error::Protocol(_) => Some((close_code::PROTOCOL, "WebSocket protocol error")),
        _ => None,
    }
}

/// Serves a client until it disconnects. The handler futures are boxed; otherwise every client,
/// although most are idle, would reserve space for the largest one.
///
/// The client is constructed outside the task, which would otherwise reserve space for the socket
/// twice.
pub(super) fn run(
    hub: Arc<ChatHub>,
    socket: WebSocket,
    id: String,
    user: Option<User>,
    role: Role,
) -> impl Future<Output = ()> {
    let (post_results, mut said) = mpsc::unbounded_channel();
    let mut client = Client {
        hub,
        socket,
        user: user
            .as_ref()
            .map_or_else(|| format!("{GUEST_PREFIX}{}", &id[..8]), |it| it.name.clone())
            .into(),
        signed_in: user.map(Box::new),
        role,
        deferred: DeferredRequests::default(),
        dialect: Dialect::default(),
        subscriptions: Vec::new(),
        update_notify: Arc::default(),
        pending_posts: 0,
        post_results,
    };
    let greeting = json!({ "type": "connected", "data": {
        "clientId": id, "user": client.user, "servers": client.hub.servers(),
    }});
    async move {
        let mut done = Box::pin(client.send_json(&greeting)).await;
        drop(greeting);
        let mut beat = interval_at(Instant::now() + HELLO_TIMEOUT, IDLE_TIMEOUT);
        // A slow client cannot answer pings while a write to it is in progress.
        beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut is_heard, mut is_new) = (false, true);
        while done.is_ok() {
            let may_say = client.pending_posts < UNACKNOWLEDGED_MAX;
            let Client { socket, update_notify, deferred, .. } = &mut client;
            done = tokio::select! {
                message = socket.recv(), if may_say => {
                    is_heard = true;
                    Box::pin(client.handle_frame(message)).await
                }
                Some(said) = said.recv() => Box::pin(client.handle_post_result(*said)).await,
                () = deferred.wait() => Box::pin(client.retry_deferred()).await,
                () = update_notify.notified() => Box::pin(client.send_updates()).await,
                _ = beat.tick() => {
                    // A new client has not been pinged yet.
                    let was_heard = std::mem::replace(&mut is_heard, is_new);
                    let was_new = std::mem::replace(&mut is_new, false);
                    Box::pin(client.send_heartbeat(was_heard, was_new)).await
                }
            };
        }
        while let Some(sub) = client.subscriptions.pop() {
            Box::pin(client.leave(&sub)).await;
        }
    }
}

impl Client {
    async fn send(&mut self, message: Message) -> ConnectionResult {
        match timeout(WRITE_TIMEOUT, self.socket.send(message)).await {
            Ok(Ok(())) => Ok(()),
            _ => Err(Disconnected),
        }
    }

    async fn send_json(&mut self, value: &Value) -> ConnectionResult {
        self.send(Message::Text(value.to_string().into())).await
    }

    async fn handle_frame(
        &mut self,
        message: Option<Result<Message, axum::Error>>,
    ) -> ConnectionResult {
        match message {
            Some(Ok(Message::Text(text))) => self.handle_text(&text).await,
            Some(Ok(Message::Binary(_))) => {
                self.close(close_code::UNSUPPORTED, "only text frames are supported").await
            }
            // The stream ends once the close handshake completes.
            Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Close(_))) => Ok(()),
            Some(Err(error)) => match close_reason(error) {
                Some((code, reason)) => self.close(code, reason).await,
                None => Err(Disconnected),
            },
            None => Err(Disconnected),
        }
    }

    /// Pings the client and sends it a heartbeat.
    async fn send_heartbeat(&mut self, was_heard: bool, is_new: bool) -> ConnectionResult {
        if self.signed_in.as_ref().is_some_and(|user| user.has_expired()) {
            return self.close(close_code::POLICY, "the token has expired").await;
        }
        match (is_new, was_heard) {
            (true, _) if was_heard || self.signed_in.is_some() => return Ok(()),
            (true, _) => return self.send_json(&frames::name_prompt(now_ms())).await,
            (false, true) => {}
            (false, false) => return Err(Disconnected),
        }
        if self.dialect == Dialect::Full {
            self.send_json(&json!({ "type": "heartbeat" })).await?;
        }
        self.send(Message::Ping(Default::default())).await
    }

    async fn close(&mut self, code: u16, reason: &'static str) -> ConnectionResult {
        let reason = Utf8Bytes::from_static(reason);
        self.send(Message::Close(Some(CloseFrame { code, reason }))).await?;
        Err(Disconnected)
    }

    /// Sends an error. `code` is machine-readable.
    async fn send_error(&mut self, text: &str, code: &str) -> ConnectionResult {
        self.send_message_error(text, code, "").await
    }

    /// Sends an error about the message with this id.
    async fn send_message_error(&mut self, text: &str, code: &str, id: &str) -> ConnectionResult {
        let error = frames::error_frame(text, code, id, self.dialect);
        self.send_json(&error).await
    }

    async fn handle_text(&mut self, text: &str) -> ConnectionResult {
        let requests = match frames::parse_requests(text, &mut self.dialect) {
            Ok(requests) => requests,
            Err(why) => {
                return self
                    .send_message_error(why, "bad_message", &frames::extract_id(text))
                    .await;
            }
        };
        let mut name: Option<String> = None;
        let is_alone = requests.len() == 1;
        for request in requests {
            // A client that joins a room under its current name does not need a new token.
            if !is_alone && matches!(&request, Request::Hello { user, .. } if **user == *self.user)
            {
                continue;
            }
            // If the name was refused, do not post the message under a different name.
            let speaks = matches!(request, Request::Post { .. });
            if speaks && name.take().is_some_and(|name| *self.user != *name) {
                return Ok(());
            }
            if let Request::Hello { user, .. } = &request {
                name = Some(user.clone());
            }
            self.handle_request(request).await?;
        }
        Ok(())
    }

    async fn handle_request(&mut self, mut request: Request) -> ConnectionResult {
        let secret = self.deferred.drop_superseded(&request);
        if let (Request::Hello { token, .. }, Some(secret)) = (&mut request, secret)
            && token.is_empty()
        {
            *token = secret;
        }
        match request {
            Request::Hello { user, token, last } => self.handle_hello(user, token, last).await,
            Request::Join { room } => self.join(&room).await,
            Request::Leave { room } => {
                if let Some(at) = self.subscription_index(&room) {
                    let sub = self.subscriptions.swap_remove(at);
                    self.leave(&sub).await;
                }
                Ok(())
            }
            Request::Post { room, content, id } => self.post_message(room, content, id).await,
            Request::History { room, since } => self.send_history(&room, since).await,
            Request::Resume { room, last } => self.resume(&room, last).await,
            Request::ListUsers { room } => self.send_user_list(&room).await,
            Request::Typing { room, begins } => {
                self.set_typing(room, begins).await;
                Ok(())
            }
            Request::Clear { room } => self.clear_room(room).await,
            Request::Ping => {
                let query = Query::Servers { known: Vec::new() };
                match self.hub.call(ServiceMessage::Query(query)).await {
                    Ok(_) => self.send_json(&json!({ "type": "heartbeat" })).await,
                    Err(refusal) => self.send_error(&refusal.text, "unavailable").await,
                }
            }
            Request::Ignore => Ok(()),
        }
    }

    async fn post_message(
        &mut self,
        room: String,
        content: String,
        id: String,
    ) -> ConnectionResult {
        // Complete any deferred name claim first: a retry under another name would be stored twice.
        self.retry_deferred().await?;
        if self.deferred.is_empty()
            && !room.starts_with(PRIVATE_PREFIX)
            && self.subscription_index(&room).is_none()
        {
            match self.dialect {
                Dialect::SingleRoom => self.auto_join_lobby().await?,
                // This dialect allows publishing without subscribing.
                Dialect::PubSub => {}
                Dialect::Full => {
                    let text = "Not subscribed to room";
                    return self.send_message_error(text, "not_joined", &id).await;
                }
            }
        }
        if !self.deferred.is_empty() {
            let text = "This member cannot reach the rest of the cluster";
            return self.send_message_error(text, "unavailable", &id).await;
        }
        self.submit_message(room, content, id);
        Ok(())
    }

    async fn send_history(&mut self, room: &str, since: Option<u64>) -> ConnectionResult {
        match self.hub.read_page(room, since, HISTORY_PAGE).await {
            Ok(part) => {
                let messages = frames::truncate_to_frame(&part.messages, since.is_none());
                self.send_json(&frames::history_frame(room, messages, self.dialect)).await
            }
            Err(refusal) => self.send_error(&refusal.text, "unavailable").await,
        }
    }

    async fn send_user_list(&mut self, room: &str) -> ConnectionResult {
        let Some(at) = self.subscription_index(room) else {
            return self.send_error("Not subscribed to room", "not_joined").await;
        };
        if self.dialect != Dialect::Full {
            return self.send_presence(at).await;
        }
        match self.hub.read_presence(room).await {
            Ok(part) => self.send(Message::Text(frames::user_list_frame(room, &part))).await,
            Err(refusal) => self.send_error(&refusal.text, "unavailable").await,
        }
    }

    /// Notifies the room that this client started or stopped typing.
    async fn set_typing(&mut self, room: String, begins: bool) {
        // Typing indicators would be unreadable in a large room.
        let is_few = |at: &usize| self.subscriptions[*at].feed.presence().count <= SMALL_ROOM_USERS;
        let Some(at) = self.subscription_index(&room).filter(is_few) else { return };
        if let Some(before) = self.subscriptions[at].typing.take() {
            before.abort();
        }
        let user = self.user.to_string();
        let change = Command::Type { room: room.clone(), user: user.clone(), begins };
        // A lost update is harmless: the client repeats it, or the indicator soon expires.
        self.hub.execute(change).await.ok();
        if begins {
            let hub = Arc::clone(&self.hub);
            let end = tokio::spawn(async move {
                sleep(TYPING_TIMEOUT).await;
                hub.execute(Command::Type { room, user, begins: false }).await.ok();
            });
            self.subscriptions[at].typing = Some(end.abort_handle());
        }
    }

    async fn clear_room(&mut self, room: String) -> ConnectionResult {
        if self.role != Role::Administrator {
            return self.send_error(NOT_AN_ADMINISTRATOR, "forbidden").await;
        }
        match self.hub.execute(Command::clear(&room)).await {
            Ok(_) => self.send_json(&frames::history_frame(&room, &[], self.dialect)).await,
            Err(refusal) => self.send_error(&refusal.text, "unavailable").await,
        }
    }

    fn subscription_index(&self, room: &str) -> Option<usize> {
        self.subscriptions.iter().position(|sub| *sub.feed.room == *room)
    }

    /// Submits a message to the group. A client's messages are submitted in order.
    fn submit_message(&mut self, room: String, content: String, id: String) {
        self.pending_posts += 1;
        let user = self.user.to_string();
        let post =
            NewMessage { room: room.clone(), user, content, id: id.clone(), at_ms: now_ms() };
        let (hub, post_results) = (Arc::clone(&self.hub), self.post_results.clone());
        tokio::spawn(async move {
            let outcome = hub.execute(Command::Say(post)).await;
            // The client may have disconnected.
            post_results.send(Box::new(PostResult { room, id, outcome })).ok();
        });
    }

    async fn handle_post_result(
        &mut self,
        PostResult { room, id, outcome }: PostResult,
    ) -> ConnectionResult {
        self.pending_posts -= 1;
        match outcome {
            Ok(ChatResponse::Said { sequence }) if !id.is_empty() => {
                let data = json!({ "room": room, "clientMsgId": id, "sequence": sequence });
                self.send_json(&json!({ "type": "ack", "data": data })).await
            }
            Ok(_) => Ok(()),
            Err(refusal) => {
                let code = match refusal.code {
                    code::KEY_DOES_NOT_EXIST => "no_such_user",
                    code::KEY_ALREADY_EXISTS => "id_reused",
                    _ if refusal.is_state_error() => "refused",
                    _ if refusal.is_definite() => "unavailable",
                    // The outcome is unknown. The client can safely retry with the same id.
                    _ => "unknown",
                };
                self.send_message_error(&refusal.text, code, &id).await
            }
        }
    }
}
