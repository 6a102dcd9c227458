//! The `chat` workload. Its reads return the messages that the server has pushed.

use std::collections::btree_map::Entry;
use std::time::Duration;

use serde_json::{Value, json};
use squall_node::Refusal;
use tokio::time::timeout;

use super::connection::Connection;
use super::feeds::{RoomFeeds, sequence_number, to_workload_message};
use crate::{
    Pending, SendOutcome, Session, Target, indeterminate_error, request_type, to_plain_text,
    unsupported_error,
};

/// How long to wait for a message that the server has announced.
const PUSH_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Subscriber {
    target: Target,
    /// Whether the server supports `resume`.
    supports_resume: bool,
    idle_connection: Option<Connection>,
    feeds: RoomFeeds,
}

impl Subscriber {
    pub(super) fn new(target: Target, supports_resume: bool) -> Self {
        Self { target, supports_resume, idle_connection: None, feeds: RoomFeeds::default() }
    }

    async fn execute(&mut self, request: &Value) -> Result<Value, Refusal> {
        let mut connection = self.take_or_connect().await?;
        let room = to_plain_text(&request["room"]);
        let result = match request_type(request) {
            "say" => self.send_message(&mut connection, &room, request).await?,
            "history" => self.fetch_history(&mut connection, &room, request).await?,
            _ => return Err(unsupported_error(request)),
        };
        self.idle_connection = Some(connection);
        Ok(result)
    }

    /// Returns the open connection, or a new one if it has ended.
    async fn take_or_connect(&mut self) -> Result<Connection, Refusal> {
        if let Some(mut idle) = self.idle_connection.take()
            && idle.drain(&mut |frame| self.feeds.record_frame(frame)).is_ok()
        {
            return Ok(idle);
        }
        self.feeds.0.retain(|_, _| self.supports_resume);
        self.feeds.0.values_mut().for_each(|feed| feed.is_live = false);
        Connection::open(&self.target).await
    }

    /// Subscribes to a room. A room that is new to the client is resumed after `since`, if given.
    async fn subscribe(
        &mut self,
        connection: &mut Connection,
        room: &str,
        since: Option<u64>,
    ) -> Result<(), Refusal> {
        let last = match self.feeds.0.entry(room.to_owned()) {
            Entry::Occupied(feed) if feed.get().is_live => return Ok(()),
            Entry::Occupied(feed) => Some(feed.get().last_pushed),
            Entry::Vacant(feed) => {
                let since = since.filter(|_| self.supports_resume);
                feed.insert(Default::default()).start_after(since.unwrap_or(0));
                since
            }
        };
        let in_room = |data: &Value| data["room"] == room;
        let record = &mut |frame: &Value| self.feeds.record_frame(frame);
        if let Some(last) = last {
            let resume = json!({ "type": "resume", "room": room, "last_seq": last });
            let resumed = connection.call(resume, ("resumed", &in_room), record).await?;
            // If the replay is incomplete, the checker reports the missing messages.
            self.await_push(connection, room, resumed["to"].as_u64().unwrap_or(0)).await?;
        } else {
            let join = json!({ "type": "join", "room": room });
            let history = connection.call(join, ("history", &in_room), record).await?;
            let last = history_messages(&history).iter().map(sequence_number).max();
            self.feeds.feed_mut(room).start_after(last.unwrap_or(0));
        }
        self.feeds.feed_mut(room).is_live = true;
        Ok(())
    }

    /// Waits for the message with this sequence number, or a later one. Returns whether it arrived.
    async fn await_push(
        &mut self,
        connection: &mut Connection,
        room: &str,
        sequence: u64,
    ) -> Result<bool, Refusal> {
        let arrival = async {
            while self.feeds.feed_mut(room).last_pushed < sequence {
                self.feeds.record_frame(&connection.receive().await?);
            }
            Ok(true)
        };
        timeout(PUSH_TIMEOUT, arrival).await.unwrap_or(Ok(false))
    }

    async fn send_message(
        &mut self,
        connection: &mut Connection,
        room: &str,
        request: &Value,
    ) -> Result<Value, Refusal> {
        connection
            .send_hello(&to_plain_text(&request["user"]), &mut |frame| {
                self.feeds.record_frame(frame);
            })
            .await?;
        self.subscribe(connection, room, None).await?;
        let id = &request["id"];
        let data =
            json!({ "room": room, "content": to_plain_text(&request["text"]), "clientMsgId": id });
        let message = json!({ "type": "message", "data": data });
        let is_mine = |ack: &Value| ack["clientMsgId"] == *id;
        let record = &mut |frame: &Value| self.feeds.record_frame(frame);
        let ack = connection.call(message, ("ack", &is_mine), record).await;
        let ack = ack.map_err(|error| indeterminate_error(error.text))?;
        match self.await_push(connection, room, sequence_number(&ack)).await {
            Ok(true) => Ok(json!({ "sequence": ack["sequence"] })),
            Ok(false) => Err(indeterminate_error(
                "the message was acknowledged, but not pushed to its sender",
            )),
            Err(error) => Err(indeterminate_error(error.text)),
        }
    }

    async fn fetch_history(
        &mut self,
        connection: &mut Connection,
        room: &str,
        request: &Value,
    ) -> Result<Value, Refusal> {
        let since = request["since"].as_u64().unwrap_or(0);
        let limit = request["limit"].as_u64().and_then(|it| it.try_into().ok()).unwrap_or(1);
        self.subscribe(connection, room, Some(since)).await?;
        let feed = self.feeds.feed_mut(room);
        let page = if since >= feed.last_read {
            feed.skip_to(since);
            feed.take_messages(limit)
        } else {
            let query = json!({ "type": "history", "room": room, "since": since });
            let in_room = |data: &Value| data["room"] == room;
            let record = &mut |frame: &Value| self.feeds.record_frame(frame);
            history_messages(&connection.call(query, ("history", &in_room), record).await?).to_vec()
        };
        let messages = page.iter().take(limit).map(to_workload_message).collect::<Value>();
        Ok(json!({ "messages": messages }))
    }
}

fn history_messages(history: &Value) -> &[Value] {
    history["messages"].as_array().map_or(&[], Vec::as_slice)
}

impl Session for Subscriber {
    fn send<'s>(&'s mut self, request: &'s Value) -> Pending<'s, SendOutcome> {
        Box::pin(async { self.execute(request).await.map(SendOutcome::Done) })
    }
}
