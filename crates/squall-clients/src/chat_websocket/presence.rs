//! The `presence` workload. Users and observers have separate connections, so that a user who is
//! offline sends nothing at all, as if their network had failed.

use serde_json::{Value, json};
use squall_node::Refusal;

use super::connection::Connection;
use crate::{Pending, Sent, Session, Target, kind, plain, unknown, unsupported};

const ROOM: &str = "lobby";
/// The prefix of the observers' names, which are removed from the results.
const OBSERVER: &str = "observer-";

pub(super) struct Visitor {
    target: Target,
    user: Option<Connection>,
    observer: Option<Connection>,
}

impl Visitor {
    pub(super) const fn new(target: Target) -> Self {
        Self { target, user: None, observer: None }
    }

    async fn alive(&mut self, user: &str) -> Result<Value, Refusal> {
        let idle = self.user.take();
        let beat = async {
            let mut connection = self.joined(idle, user).await?;
            let ping = json!({ "type": "ping" });
            connection.call(ping, ("heartbeat", &|_| true), &mut |_| {}).await?;
            Ok(connection)
        };
        // Any frame that reached the server may have counted as a heartbeat.
        self.user = Some(beat.await.map_err(|error: Refusal| unknown(error.text))?);
        Ok(Value::Null)
    }

    async fn online(&mut self) -> Result<Value, Refusal> {
        let idle = self.observer.take();
        let mut connection =
            self.joined(idle, &format!("{OBSERVER}{}", self.target.client)).await?;
        let ask = json!({ "type": "presence", "room": ROOM });
        let presence = connection.call(ask, ("presence", &|_| true), &mut |_| {}).await?;
        self.observer = Some(connection);
        let listed = presence["users"].as_array();
        let listed = listed.ok_or_else(|| unknown(format!("no list of users in {presence}")))?;
        let online = listed.iter().filter(|it| it["status"] == "online");
        let users = online.map(|it| plain(&it["user"])).filter(|name| !name.starts_with(OBSERVER));
        Ok(json!({ "users": users.collect::<Vec<_>>() }))
    }

    /// Returns `idle` if it is still open, and otherwise joins the room on a new connection.
    async fn joined(&self, idle: Option<Connection>, user: &str) -> Result<Connection, Refusal> {
        if let Some(mut idle) = idle
            && idle.drain(&mut |_| {}).is_ok()
        {
            return Ok(idle);
        }
        let mut connection = Connection::open(&self.target).await?;
        connection.hello(user, &mut |_| {}).await?;
        let join = json!({ "type": "join", "room": ROOM });
        connection.call(join, ("history", &|_| true), &mut |_| {}).await?;
        Ok(connection)
    }
}

impl Session for Visitor {
    fn send<'s>(&'s mut self, request: &'s Value) -> Pending<'s, Sent> {
        Box::pin(async {
            let result = match kind(request) {
                "alive" => self.alive(&plain(&request["user"])).await,
                "online" => self.online().await,
                _ => Err(unsupported(request)),
            };
            result.map(Sent::Done)
        })
    }
}
