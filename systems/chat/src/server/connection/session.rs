//! A client's identity and subscriptions: hello, joining, resuming and leaving.

use std::sync::Arc;

use serde_json::json;

use super::{Client, ConnectionResult, JOIN_MESSAGES, ROOMS_MAX, Subscription};
use crate::server::frames::{
    self, ANONYMOUS, Dialect, GUEST_PREFIX, LOBBY, LastSeen, PRIVATE_PREFIX, Request,
};
use crate::server::tokens;

impl Client {
    /// Claims a name for the client and subscribes it to its private messages after `last`.
    pub(super) async fn handle_hello(
        &mut self,
        user: String,
        token: String,
        last: Option<LastSeen>,
    ) -> ConnectionResult {
        let is_signed_in = self.signed_in.is_some();
        if is_signed_in && *self.user != *user {
            return self.send_error("Your name is set by your token", "forbidden").await;
        }
        if *self.user == *user && self.dialect != Dialect::Full {
            return Ok(());
        }
        // Some existing names predate the current naming rules.
        let is_owned = self.dialect == Dialect::Full || !token.is_empty();
        // Anyone can use a name without an owner, so earlier private messages are not replayed.
        let last = last.filter(|_| is_owned);
        let name = user.trim().to_owned();
        let unfit = frames::validate_name(&name, is_owned).err();
        let Ok(token) = (if token.is_empty() { tokens::random_token::<16>() } else { Ok(token) })
        else {
            return self.send_error("The server cannot generate a token", "unavailable").await;
        };
        let is_return = unfit.is_some() || name.starts_with(GUEST_PREFIX) && *self.user != *name;
        let own = format!("{PRIVATE_PREFIX}{name}");
        let claim = async {
            let part = self.hub.read_page(&own, None, 0).await?;
            let replaced = self.hub.replaced_after(&own, last.unwrap_or_default()).await?;
            let owner = (&*name, is_owned.then_some(&*token));
            match tokens::claim_name(&self.hub, owner, is_return, part.edition).await {
                // A signed token outranks the name's own. The claim only registers the name.
                Err(refusal) if !(is_signed_in && refusal.is_state_error()) => Err(refusal),
                _ => Ok((part.last, replaced)),
            }
        };
        let (newest, replaced) = match claim.await {
            Ok(found) => found,
            Err(refusal) if refusal.is_state_error() => {
                let (why, code) = unfit.map_or((&*refusal.text, "auth"), |why| (why, "bad_name"));
                return self.send_error(why, code).await;
            }
            Err(refusal) => {
                let token = if is_owned { token } else { String::new() };
                return self.defer(Request::Hello { user, token, last }, &refusal).await;
            }
        };
        let has_last = last.is_some();
        let last =
            replaced.or(last.map(|last| last.sequence)).map_or(newest, |last| last.min(newest));
        let is_renamed = *self.user != *name;
        let subscriptions =
            if is_renamed { std::mem::take(&mut self.subscriptions) } else { Vec::new() };
        for sub in &subscriptions {
            self.leave(sub).await;
        }
        self.user = name.into();
        if self.dialect == Dialect::Full {
            let connected = json!({ "type": "connected", "data": {
                "user": self.user, "token": token, "servers": self.hub.servers(), "last_seq": last,
            }});
            self.send_json(&connected).await?;
        }
        self.report_replacement(&own, replaced).await?;
        for sub in
            subscriptions.into_iter().filter(|sub| !sub.feed.room.starts_with(PRIVATE_PREFIX))
        {
            self.subscribe(&sub.feed.room, sub.cursor).await;
        }
        match self.subscription_index(&own) {
            None => self.subscribe(&own, last).await,
            Some(at) if has_last => {
                self.subscriptions[at].cursor = last;
                self.update_notify.notify_one();
            }
            Some(_) => {}
        }
        Ok(())
    }

    /// Joins the lobby on behalf of a single-room client that posts without having joined.
    pub(super) async fn auto_join_lobby(&mut self) -> ConnectionResult {
        if self.user.starts_with(GUEST_PREFIX) && self.signed_in.is_none() {
            self.handle_hello(ANONYMOUS.to_owned(), String::new(), None).await?;
        }
        self.join(LOBBY).await
    }

    pub(super) async fn join(&mut self, room: &str) -> ConnectionResult {
        if !self.can_subscribe(room) {
            return self.send_error("Too many rooms", "too_many").await;
        }
        let part = match self.hub.read_page(room, None, JOIN_MESSAGES).await {
            Ok(part) => part,
            Err(refusal) => {
                return self.defer(Request::Join { room: room.to_owned() }, &refusal).await;
            }
        };
        if self.dialect == Dialect::PubSub {
            let subscribed = json!({ "type": "subscribed", "room": room, "sequence": part.last });
            self.send_json(&subscribed).await?;
        }
        if self.dialect == Dialect::Full {
            let messages = frames::truncate_to_frame(&part.messages, true);
            self.send_json(&frames::history_frame(room, messages, self.dialect)).await?;
        }
        if self.subscription_index(room).is_none() {
            self.subscribe(room, part.last).await;
        }
        Ok(())
    }

    fn can_subscribe(&self, room: &str) -> bool {
        self.subscriptions.len() < ROOMS_MAX || self.subscription_index(room).is_some()
    }

    /// Resumes a room after message `last`, possibly on a different member than before.
    pub(super) async fn resume(&mut self, room: &str, last: LastSeen) -> ConnectionResult {
        if !self.can_subscribe(room) {
            return self.send_error("Too many rooms", "too_many").await;
        }
        let read = async {
            let replaced = self.hub.replaced_after(room, last).await?;
            Ok((self.hub.read_page(room, Some(last.sequence), 1).await?, replaced))
        };
        let (part, replaced) = match read.await {
            Ok(found) => found,
            Err(refusal) => {
                return self.defer(Request::Resume { room: room.to_owned(), last }, &refusal).await;
            }
        };
        self.report_replacement(room, replaced).await?;
        let mut cursor = replaced.unwrap_or(last.sequence).min(part.last);
        if cursor + 1 < part.oldest {
            let text = "Older messages are no longer available";
            let mut error = frames::error_frame(text, "history_truncated", "", self.dialect);
            error["data"]["room"] = room.into();
            error["data"]["from"] = (cursor + 1).into();
            error["data"]["oldest"] = part.oldest.into();
            self.send_json(&error).await?;
            cursor = part.oldest - 1;
        }
        let resumed = json!({ "type": "resumed", "data": {
            "room": room, "from": cursor + 1, "to": part.last,
        }});
        self.send_json(&resumed).await?;
        match self.subscription_index(room) {
            Some(at) => self.subscriptions[at].cursor = cursor,
            None => self.subscribe(room, cursor).await,
        }
        self.update_notify.notify_one();
        Ok(())
    }

    /// Tells the client that the messages it has after `last_kept`, if any, may have been lost in
    /// a restore.
    async fn report_replacement(&mut self, room: &str, last_kept: Option<u64>) -> ConnectionResult {
        let Some(last_kept) = last_kept else { return Ok(()) };
        let text = "The history was restored from a backup, which lacks the latest messages";
        let mut error = frames::error_frame(text, "history_replaced", "", self.dialect);
        error["data"]["room"] = room.into();
        error["data"]["from"] = (last_kept + 1).into();
        self.send_json(&error).await
    }

    pub(super) async fn subscribe(&mut self, room: &str, cursor: u64) {
        let (feed, is_new) = self.hub.subscribe(room, &self.update_notify, &self.user);
        self.subscriptions.push(Subscription {
            deletions: 0,
            feed,
            cursor,
            presence: Arc::default(),
            typing: None,
        });
        if is_new {
            self.hub.report_presence(room, &self.user).await;
        }
        self.update_notify.notify_one();
    }

    pub(super) async fn leave(&mut self, sub: &Subscription) {
        if self.hub.unsubscribe(&sub.feed, &self.update_notify) {
            self.hub.report_presence(&sub.feed.room, &self.user).await;
        }
    }
}
