//! One client at its WebSocket: what it says is asked of the group, and what comes after its
//! cursors is sent.

mod due;

use std::sync::Arc;
use std::time::Duration;

use axum::extract::ws::{CloseFrame, Message, Utf8Bytes, WebSocket, close_code};
use futures_util::SinkExt;
use serde_json::{Value, json};
use squall_node::{Refusal, code};
use tokio::sync::{Notify, mpsc};
use tokio::task::AbortHandle;
use tokio::time::{Instant, MissedTickBehavior, interval_at, sleep, timeout};

use self::due::Due;
use super::frames::{self, ANONYMOUS, GUEST, LOBBY, PRIVATE, People, Way, Wish};
use super::hub::{Feed, Hub, News, PEOPLE_FEW, now_ms};
use super::tokens;
use crate::door::Word;
use crate::{Answer, Command, LISTED_MAX, Query, Say};

/// Messages that somebody gets who enters a room, or asks for them.
const NEWEST: u64 = 50;
const HISTORY: u64 = 100;
/// Messages that are written before others get their turn.
const BATCH: usize = 256;
/// Maximum messages of a client without an acknowledgement; beyond it, it is not read.
const SAYING_MAX: usize = 256;
const ROOMS_MAX: usize = 50;
/// A client that takes nothing for so long is sent away. It can go on where it was.
const SLOW_MAX: Duration = Duration::from_secs(30);
/// So often a client must be heard of, if only by an answer to a ping.
const SILENT_MAX: Duration = Duration::from_secs(30);
/// A client that has said nothing for so long after it has come is asked who it is.
const SHY_MAX: Duration = Duration::from_secs(1);
/// Whoever does not say again that it is typing has stopped.
const TYPING_MAX: Duration = Duration::from_secs(10);
/// Before a member that could not answer is asked again.
const REST: Duration = Duration::from_millis(200);

/// The client has gone, or must go.
struct Gone;

type Done = Result<(), Gone>;

/// A room in which the client is.
struct Seat {
    feed: Arc<Feed>,
    /// The last message that it has.
    cursor: u64,
    /// Who was there when it was told last.
    people: Arc<People>,
    /// Says that it has stopped typing, if it does not say so itself.
    typing: Option<AbortHandle>,
}

/// What became of a message.
struct Said {
    room: String,
    id: String,
    outcome: Result<Answer, Refusal>,
}

struct Client {
    hub: Arc<Hub>,
    socket: WebSocket,
    user: Arc<str>,
    due: Due,
    way: Way,
    seats: Vec<Seat>,
    /// Rung when there may be news.
    bell: Arc<Notify>,
    /// How many messages have no answer, and where these come.
    saying: usize,
    /// In boxes: a channel has place for 32 at once, and most clients are silent.
    says: mpsc::UnboundedSender<Box<Said>>,
}

/// What was wrong with the bytes of a client, unless it has just gone.
fn why(error: axum::Error) -> Option<(u16, &'static str)> {
    match *error.into_inner().downcast().ok()? {
        tungstenite::Error::Capacity(_) => Some((close_code::SIZE, "at most 64 KiB")),
        tungstenite::Error::Utf8(_) => Some((close_code::INVALID, "this is no UTF-8")),
        tungstenite::Error::Protocol(_) => Some((close_code::PROTOCOL, "this is no WebSocket")),
        _ => None,
    }
}

/// Serves a client until it leaves. What is done for it is in boxes: most clients are silent, and
/// would each keep place for the longest of these.
///
/// The client is made before the task, which would otherwise keep place for its socket twice.
pub(super) fn run(hub: Arc<Hub>, socket: WebSocket, id: String) -> impl Future<Output = ()> {
    let (says, mut said) = mpsc::unbounded_channel();
    let mut client = Client {
        hub,
        socket,
        user: format!("{GUEST}{}", &id[..8]).into(),
        due: Due::default(),
        way: Way::default(),
        seats: Vec::new(),
        bell: Arc::default(),
        saying: 0,
        says,
    };
    let greeting = json!({ "type": "connected", "data": {
        "clientId": id, "user": client.user, "servers": client.hub.servers(),
    }});
    async move {
        let mut done = Box::pin(client.say(&greeting)).await;
        drop(greeting);
        let mut beat = interval_at(Instant::now() + SHY_MAX, SILENT_MAX);
        // While a slow client is written to, it cannot answer.
        beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let (mut is_heard, mut is_new) = (false, true);
        while done.is_ok() {
            let may_say = client.saying < SAYING_MAX;
            let Client { socket, bell, due, .. } = &mut client;
            done = tokio::select! {
                message = socket.recv(), if may_say => {
                    is_heard = true;
                    Box::pin(client.receive(message)).await
                }
                Some(said) = said.recv() => Box::pin(client.acknowledge(*said)).await,
                () = due.wait() => Box::pin(client.do_due()).await,
                () = bell.notified() => Box::pin(client.send_news()).await,
                _ = beat.tick() => {
                    // A new client was not asked yet whether it is there.
                    let was_heard = std::mem::replace(&mut is_heard, is_new);
                    Box::pin(client.beat(was_heard, std::mem::replace(&mut is_new, false))).await
                }
            };
        }
        while let Some(seat) = client.seats.pop() {
            Box::pin(client.leave(&seat)).await;
        }
    }
}

impl Client {
    async fn send(&mut self, message: Message) -> Done {
        match timeout(SLOW_MAX, self.socket.send(message)).await {
            Ok(Ok(())) => Ok(()),
            _ => Err(Gone),
        }
    }

    async fn say(&mut self, value: &Value) -> Done {
        self.send(Message::Text(value.to_string().into())).await
    }

    async fn receive(&mut self, message: Option<Result<Message, axum::Error>>) -> Done {
        match message {
            Some(Ok(Message::Text(text))) => self.hear(&text).await,
            Some(Ok(Message::Binary(_))) => {
                self.close(close_code::UNSUPPORTED, "say it as text").await
            }
            // The end comes once a goodbye is answered.
            Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Close(_))) => Ok(()),
            Some(Err(error)) => match why(error) {
                Some((code, reason)) => self.close(code, reason).await,
                None => Err(Gone),
            },
            None => Err(Gone),
        }
    }

    /// Asks whether the client is there, and says that this member is.
    async fn beat(&mut self, was_heard: bool, is_new: bool) -> Done {
        match (is_new, was_heard) {
            (true, true) => return Ok(()),
            (true, false) => return self.say(&frames::question(now_ms())).await,
            (false, true) => {}
            (false, false) => return Err(Gone),
        }
        if self.way == Way::Third {
            self.say(&json!({ "type": "heartbeat" })).await?;
        }
        self.send(Message::Ping(Default::default())).await
    }

    async fn close(&mut self, code: u16, reason: &'static str) -> Done {
        let reason = Utf8Bytes::from_static(reason);
        self.send(Message::Close(Some(CloseFrame { code, reason }))).await?;
        Err(Gone)
    }

    /// Says what is wrong. `code` is for programs.
    async fn refuse(&mut self, text: &str, code: &str) -> Done {
        self.refuse_message(text, code, "").await
    }

    /// Says what is wrong with the message that has this id.
    async fn refuse_message(&mut self, text: &str, code: &str, id: &str) -> Done {
        let error = frames::error(text, code, id, self.way);
        self.say(&error).await
    }

    async fn hear(&mut self, text: &str) -> Done {
        let wishes = match frames::read(text, &mut self.way) {
            Ok(wishes) => wishes,
            Err(why) => return self.refuse_message(why, "bad_message", &frames::id(text)).await,
        };
        let mut name: Option<String> = None;
        let is_alone = wishes.len() == 1;
        for wish in wishes {
            // Who enters a room in the name that it has already wants no other secret.
            if !is_alone && matches!(&wish, Wish::Hello { user, .. } if **user == *self.user) {
                continue;
            }
            // Whoever does not get the name says nothing under another one.
            let speaks = matches!(wish, Wish::Say { .. });
            if speaks && name.take().is_some_and(|name| *self.user != *name) {
                return Ok(());
            }
            if let Wish::Hello { user, .. } = &wish {
                name = Some(user.clone());
            }
            self.grant(wish).await?;
        }
        Ok(())
    }

    async fn grant(&mut self, mut wish: Wish) -> Done {
        let secret = self.due.replace(&wish);
        if let (Wish::Hello { token, .. }, Some(secret)) = (&mut wish, secret)
            && token.is_empty()
        {
            *token = secret;
        }
        match wish {
            Wish::Hello { user, token, last } => self.greet(user, token, last).await,
            Wish::Join { room } => self.join(&room).await,
            Wish::Leave { room } => {
                if let Some(at) = self.seat(&room) {
                    let seat = self.seats.swap_remove(at);
                    self.leave(&seat).await;
                }
                Ok(())
            }
            Wish::Say { room, content, id } => self.speak(room, content, id).await,
            Wish::History { room, since } => self.show_history(&room, since).await,
            Wish::Resume { room, last } => self.resume(&room, last).await,
            Wish::People { room } => self.show_people(&room).await,
            Wish::Type { room, begins } => {
                self.type_in(room, begins).await;
                Ok(())
            }
            Wish::Clear { room } => self.clear(room).await,
            Wish::Ping => {
                let query = Query::Servers { known: Vec::new() };
                match self.hub.ask(Word::Query(query)).await {
                    Ok(_) => self.say(&json!({ "type": "heartbeat" })).await,
                    Err(refusal) => self.refuse(&refusal.text, "unavailable").await,
                }
            }
            Wish::Nothing => Ok(()),
        }
    }

    async fn speak(&mut self, room: String, content: String, id: String) -> Done {
        // In another name, what it says again would be there twice.
        self.do_due().await?;
        if self.due.is_empty() && !room.starts_with(PRIVATE) && self.seat(&room).is_none() {
            match self.way {
                Way::First => self.join_unasked().await?,
                // There, who speaks need not listen.
                Way::Second => {}
                Way::Third => {
                    let text = "Not subscribed to room";
                    return self.refuse_message(text, "not_joined", &id).await;
                }
            }
        }
        if !self.due.is_empty() {
            let text = "This member does not reach the others";
            return self.refuse_message(text, "unavailable", &id).await;
        }
        self.publish(room, content, id);
        Ok(())
    }

    async fn show_history(&mut self, room: &str, since: Option<u64>) -> Done {
        match self.hub.part(room, since, HISTORY).await {
            Ok(part) => {
                let messages = frames::fitting(&part.messages, since.is_none());
                self.say(&frames::history(room, messages, self.way)).await
            }
            Err(refusal) => self.refuse(&refusal.text, "unavailable").await,
        }
    }

    async fn show_people(&mut self, room: &str) -> Done {
        let Some(at) = self.seat(room) else {
            return self.refuse("Not subscribed to room", "not_joined").await;
        };
        if self.way != Way::Third {
            return self.send_people(at).await;
        }
        match self.hub.people(room).await {
            Ok(part) => self.send(Message::Text(frames::everybody(room, &part))).await,
            Err(refusal) => self.refuse(&refusal.text, "unavailable").await,
        }
    }

    /// Tells the others that this client begins to write something, or stops.
    async fn type_in(&mut self, room: String, begins: bool) {
        // In a crowd nobody could read that.
        let is_few = |at: &usize| self.seats[*at].feed.people().count <= PEOPLE_FEW;
        let Some(at) = self.seat(&room).filter(is_few) else { return };
        if let Some(before) = self.seats[at].typing.take() {
            before.abort();
        }
        let user = self.user.to_string();
        let change = Command::Type { room: room.clone(), user: user.clone(), begins };
        // What is lost of it is said again, or over soon.
        self.hub.change(change).await.ok();
        if begins {
            let hub = Arc::clone(&self.hub);
            let end = tokio::spawn(async move {
                sleep(TYPING_MAX).await;
                hub.change(Command::Type { room, user, begins: false }).await.ok();
            });
            self.seats[at].typing = Some(end.abort_handle());
        }
    }

    async fn clear(&mut self, room: String) -> Done {
        match self.hub.part(&room, None, 0).await {
            Ok(part) if part.edition > 0 => {}
            Ok(_) => {
                let text = "Not all members can do this yet";
                return self.refuse(text, "unavailable").await;
            }
            Err(refusal) => return self.refuse(&refusal.text, "unavailable").await,
        }
        let clear = Command::Clear { room: room.clone(), user: self.user.to_string() };
        match self.hub.change(clear).await {
            Ok(_) => self.say(&frames::history(&room, &[], self.way)).await,
            Err(refusal) => {
                let code = if refusal.is_of_the_state() { "forbidden" } else { "unavailable" };
                self.refuse(&refusal.text, code).await
            }
        }
    }

    fn seat(&self, room: &str) -> Option<usize> {
        self.seats.iter().position(|seat| *seat.feed.room == *room)
    }

    /// Gives the client a name that nobody else can have, and the private messages after `last`.
    async fn greet(&mut self, user: String, token: String, last: Option<u64>) -> Done {
        if *self.user == *user && self.way != Way::Third {
            return Ok(());
        }
        // Some names were chosen when there were other rules.
        let is_owned = self.way == Way::Third || !token.is_empty();
        let name = user.trim().to_owned();
        let unfit = frames::name(&name, is_owned).err();
        let Ok(token) = (if token.is_empty() { tokens::random::<16>() } else { Ok(token) }) else {
            return self.refuse("The server cannot generate a token", "unavailable").await;
        };
        let is_return = unfit.is_some() || name.starts_with(GUEST) && *self.user != *name;
        let own = format!("{PRIVATE}{name}");
        let claim = async {
            let part = self.hub.part(&own, None, 0).await?;
            let owner = (&*name, is_owned.then_some(&*token));
            tokens::claim(&self.hub, owner, is_return, part.edition).await.map(|_| part.last)
        };
        let newest = match claim.await {
            Ok(newest) => Ok(newest),
            Err(refusal) if refusal.is_of_the_state() => {
                let (why, code) = unfit.map_or((&*refusal.text, "auth"), |why| (why, "bad_name"));
                return self.refuse(why, code).await;
            }
            Err(refusal) => Err(refusal),
        };
        let newest = match newest {
            Ok(newest) => newest,
            Err(refusal) => {
                let token = if is_owned { token } else { String::new() };
                return self.postpone(Wish::Hello { user, token, last }, &refusal).await;
            }
        };
        let has_last = last.is_some();
        let last = last.map_or(newest, |last| last.min(newest));
        let is_renamed = *self.user != *name;
        let seats = if is_renamed { std::mem::take(&mut self.seats) } else { Vec::new() };
        for seat in &seats {
            self.leave(seat).await;
        }
        self.user = name.into();
        if self.way == Way::Third {
            let connected = json!({ "type": "connected", "data": {
                "user": self.user, "token": token, "servers": self.hub.servers(), "last_seq": last,
            }});
            self.say(&connected).await?;
        }
        for seat in seats.into_iter().filter(|seat| !seat.feed.room.starts_with(PRIVATE)) {
            self.sit_down(&seat.feed.room, seat.cursor).await;
        }
        match self.seat(&own) {
            None => self.sit_down(&own, last).await,
            Some(at) if has_last => {
                self.seats[at].cursor = last;
                self.bell.notify_one();
            }
            Some(_) => {}
        }
        Ok(())
    }

    /// Lets somebody speak who knows only one room, and has not entered it.
    async fn join_unasked(&mut self) -> Done {
        if self.user.starts_with(GUEST) {
            self.greet(ANONYMOUS.to_owned(), String::new(), None).await?;
        }
        self.join(LOBBY).await
    }

    async fn join(&mut self, room: &str) -> Done {
        let is_there = self.seat(room).is_some();
        if !is_there && self.seats.len() >= ROOMS_MAX {
            return self.refuse("Too many rooms", "too_many").await;
        }
        let part = match self.hub.part(room, None, NEWEST).await {
            Ok(part) => part,
            Err(refusal) => {
                return self.postpone(Wish::Join { room: room.to_owned() }, &refusal).await;
            }
        };
        if self.way == Way::Second {
            let subscribed = json!({ "type": "subscribed", "room": room, "sequence": part.last });
            self.say(&subscribed).await?;
        }
        if self.way == Way::Third {
            let messages = frames::fitting(&part.messages, true);
            self.say(&frames::history(room, messages, self.way)).await?;
        }
        if !is_there {
            self.sit_down(room, part.last).await;
        }
        Ok(())
    }

    /// Goes on in a room after a message, perhaps at another member than before.
    async fn resume(&mut self, room: &str, last: u64) -> Done {
        let part = match self.hub.part(room, Some(last), 1).await {
            Ok(part) => part,
            Err(refusal) => {
                return self.postpone(Wish::Resume { room: room.to_owned(), last }, &refusal).await;
            }
        };
        let mut cursor = last.min(part.last);
        if cursor + 1 < part.oldest {
            let text = "Older messages are gone";
            let mut error = frames::error(text, "history_truncated", "", self.way);
            error["data"]["room"] = room.into();
            error["data"]["from"] = (cursor + 1).into();
            error["data"]["oldest"] = part.oldest.into();
            self.say(&error).await?;
            cursor = part.oldest - 1;
        }
        let resumed = json!({ "type": "resumed", "data": {
            "room": room, "from": cursor + 1, "to": part.last,
        }});
        self.say(&resumed).await?;
        match self.seat(room) {
            Some(at) => self.seats[at].cursor = cursor,
            None => self.sit_down(room, cursor).await,
        }
        self.bell.notify_one();
        Ok(())
    }

    async fn sit_down(&mut self, room: &str, cursor: u64) {
        let (feed, is_new) = self.hub.enter(room, &self.bell, &self.user);
        self.seats.push(Seat { feed, cursor, people: Arc::default(), typing: None });
        if is_new {
            self.hub.tell_move(room, &self.user).await;
        }
        self.bell.notify_one();
    }

    async fn leave(&mut self, seat: &Seat) {
        if self.hub.leave(&seat.feed, &self.bell) {
            self.hub.tell_move(&seat.feed.room, &self.user).await;
        }
    }

    /// Asks the group to keep a message. The next one of this client is asked for after it.
    fn publish(&mut self, room: String, content: String, id: String) {
        self.saying += 1;
        let user = self.user.to_string();
        let say = Say { room: room.clone(), user, content, id: id.clone(), at_ms: now_ms() };
        let (hub, says) = (Arc::clone(&self.hub), self.says.clone());
        tokio::spawn(async move {
            let outcome = hub.change(Command::Say(say)).await;
            // The client may have left.
            says.send(Box::new(Said { room, id, outcome })).ok();
        });
    }

    async fn acknowledge(&mut self, Said { room, id, outcome }: Said) -> Done {
        self.saying -= 1;
        match outcome {
            Ok(Answer::Said { sequence }) if !id.is_empty() => {
                let data = json!({ "room": room, "clientMsgId": id, "sequence": sequence });
                self.say(&json!({ "type": "ack", "data": data })).await
            }
            Ok(_) => Ok(()),
            Err(refusal) => {
                let code = match refusal.code {
                    code::KEY_DOES_NOT_EXIST => "no_such_user",
                    _ if refusal.is_of_the_state() => "refused",
                    _ if refusal.is_definite() => "unavailable",
                    // Nobody knows whether it is there: with its id, it can be sent again.
                    _ => "unknown",
                };
                self.refuse_message(&refusal.text, code, &id).await
            }
        }
    }

    /// Sends what is after the cursors, and who has come or left.
    async fn send_news(&mut self) -> Done {
        for at in 0..self.seats.len() {
            self.send_messages(at).await?;
            if self.seats[at].feed.people().changes != self.seats[at].people.changes {
                self.send_people(at).await?;
            }
        }
        Ok(())
    }

    async fn send_people(&mut self, at: usize) -> Done {
        let seat = &mut self.seats[at];
        let people = seat.feed.people();
        if seat.feed.room.starts_with(PRIVATE) {
            seat.people = people;
            return Ok(());
        }
        let before = std::mem::replace(&mut seat.people, Arc::clone(&people));
        for text in people.news(&seat.feed.room, &before, now_ms(), self.way) {
            self.send(Message::Text(text)).await?;
        }
        Ok(())
    }

    async fn send_messages(&mut self, at: usize) -> Done {
        loop {
            let seat = &mut self.seats[at];
            match seat.feed.after(seat.cursor, BATCH) {
                News::None => return Ok(()),
                News::Frames(frames) => {
                    let last = frames.last().map_or(seat.cursor, |frame| frame.message.sequence);
                    seat.cursor = last;
                    let way = self.way;
                    let write = async {
                        for frame in frames {
                            self.socket.feed(Message::Text(frame.text(way))).await?;
                        }
                        self.socket.flush().await
                    };
                    if !matches!(timeout(SLOW_MAX, write).await, Ok(Ok(()))) {
                        return Err(Gone);
                    }
                }
                News::Older => self.catch_up(at).await?,
            }
        }
    }

    /// Sends messages that are no longer in memory. A client that was too slow is told so.
    async fn catch_up(&mut self, at: usize) -> Done {
        let (room, cursor) = (Arc::clone(&self.seats[at].feed.room), self.seats[at].cursor);
        let Ok(part) = self.hub.part(&room, Some(cursor), LISTED_MAX).await else {
            sleep(REST).await;
            return Ok(());
        };
        if cursor + 1 < part.oldest && self.way == Way::Third {
            let lagged = json!({ "type": "lagged", "data": {
                "room": &*room, "from": cursor + 1, "oldest": part.oldest,
            }});
            self.say(&lagged).await?;
        }
        let last = part.messages.last().map_or(part.last, |message| message.sequence);
        for message in part.messages {
            let text = frames::Frame::new(&room, message).text(self.way);
            self.send(Message::Text(text)).await?;
        }
        self.seats[at].cursor = last;
        Ok(())
    }
}
