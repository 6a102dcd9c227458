//! The `presence` workload. Users and observers have separate connections, so that a user who is
//! offline sends nothing at all, as if their network had failed.

use serde_json::{Value, json};
use squall_node::Refusal;

use super::connection::Connection;
use crate::{
    Pending, SendOutcome, Session, Target, indeterminate_error, request_type, to_plain_text,
    unsupported_error,
};

const ROOM: &str = "lobby";
/// The prefix of the observers' names, which are removed from the results.
const OBSERVER_PREFIX: &str = "observer-";

pub(super) struct PresenceSession {
    target: Target,
    user: Option<Connection>,
    observer: Option<Connection>,
}

impl PresenceSession {
    pub(super) const fn new(target: Target) -> Self {
        Self { target, user: None, observer: None }
    }

    async fn send_heartbeat(&mut self, user: &str) -> Result<Value, Refusal> {
        let idle = self.user.take();
        let beat = async {
            let mut connection = self.ensure_joined(idle, user).await?;
            let ping = json!({ "type": "ping" });
            connection.call(ping, ("heartbeat", &|_| true), &mut |_| {}).await?;
            Ok(connection)
        };
        // Any frame that reached the server may have counted as a heartbeat.
        self.user = Some(beat.await.map_err(|error: Refusal| indeterminate_error(error.text))?);
        Ok(Value::Null)
    }

    async fn list_online_users(&mut self) -> Result<Value, Refusal> {
        let idle = self.observer.take();
        let mut connection =
            self.ensure_joined(idle, &format!("{OBSERVER_PREFIX}{}", self.target.client)).await?;
        let query = json!({ "type": "presence", "room": ROOM });
        let presence = connection.call(query, ("presence", &|_| true), &mut |_| {}).await?;
        self.observer = Some(connection);
        let listed = presence["users"].as_array();
        let listed =
            listed.ok_or_else(|| indeterminate_error(format!("no list of users in {presence}")))?;
        let online = listed.iter().filter(|it| it["status"] == "online");
        let users = online
            .map(|it| to_plain_text(&it["user"]))
            .filter(|name| !name.starts_with(OBSERVER_PREFIX));
        Ok(json!({ "users": users.collect::<Vec<_>>() }))
    }

    /// Returns `idle` if it is still open, and otherwise joins the room on a new connection.
    async fn ensure_joined(
        &self,
        idle: Option<Connection>,
        user: &str,
    ) -> Result<Connection, Refusal> {
        if let Some(mut idle) = idle
            && idle.drain(&mut |_| {}).is_ok()
        {
            return Ok(idle);
        }
        let mut connection = Connection::open(&self.target).await?;
        connection.send_hello(user, &mut |_| {}).await?;
        let join = json!({ "type": "join", "room": ROOM });
        connection.call(join, ("history", &|_| true), &mut |_| {}).await?;
        Ok(connection)
    }
}

impl Session for PresenceSession {
    fn send<'s>(&'s mut self, request: &'s Value) -> Pending<'s, SendOutcome> {
        Box::pin(async {
            let result = match request_type(request) {
                "alive" => self.send_heartbeat(&to_plain_text(&request["user"])).await,
                "online" => self.list_online_users().await,
                _ => Err(unsupported_error(request)),
            };
            result.map(SendOutcome::Done)
        })
    }
}
