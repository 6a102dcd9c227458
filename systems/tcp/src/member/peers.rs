//! Incoming connections from other members: their admission, and their messages.

use std::io;

use mio::Token;
use squall_node::{ActorId, DiskError, DriverInput, IncomingMessage, Instant};

use super::Runtime;
use super::cluster::check_feature_level;
use super::connections::{ConnectionRole, InboundConnection};
use crate::channel::{HANDSHAKE, PASSWORD_REQUIRED};
use crate::connection::{Connection, ReadStatus};
use crate::directory::{Admission, fence_directory};
use crate::frame::{self, ClusterNotice, Hello, MessageFrame};
use crate::links::RECONNECT_DELAY_MAX;

/// A peer that sends this many bytes without a complete hello is disconnected.
const HELLO_BYTES_MAX: usize = 64 << 10;
/// The time by which every running former peer has tried to connect.
pub(super) const GRACE_PERIOD_END: Instant = Instant(RECONNECT_DELAY_MAX.0 * 2);

impl Runtime<'_> {
    /// Handles input from another member. An error gives the reason for closing the connection, and
    /// is empty if the peer closed it.
    pub(super) fn handle_peer_input(
        &mut self,
        token: Token,
        connection: &mut InboundConnection,
    ) -> Result<(), String> {
        let (mut filled, mut is_one) =
            (connection.connection.fill_input(&mut self.inbound.buffer), true);
        let now = self.now();
        loop {
            let Some((bytes, used)) = frame::parse_frame(connection.connection.unread_input())?
            else {
                let is_long = connection.connection.unread_input().len() > HELLO_BYTES_MAX;
                if matches!(connection.role, ConnectionRole::Unidentified) && is_long {
                    return Err("the peer is not a cluster member".to_owned());
                }
                // Read a long message in one go; only processing the complete frame is expensive.
                if is_one && matches!(filled, Ok(ReadStatus::More)) {
                    filled = connection.connection.fill_input(&mut self.inbound.buffer);
                    continue;
                }
                break;
            };
            is_one = false;
            let from = match connection.role {
                ConnectionRole::Member(from) if self.handles.blocked_peers.contains(&from) => {
                    connection.connection.consume(used);
                    continue;
                }
                ConnectionRole::Member(from) => from,
                ConnectionRole::Unidentified => {
                    let opening = bytes.to_vec();
                    connection.connection.consume(used);
                    self.handle_opening_frame(&opening, connection)?;
                    if matches!(connection.role, ConnectionRole::Operator) {
                        return Ok(());
                    }
                    continue;
                }
                ConnectionRole::Pending | ConnectionRole::Operator | ConnectionRole::Client(_) => {
                    connection.connection.consume(used);
                    continue;
                }
            };
            let message = frame::decode_message(bytes)?;
            self.peers.heartbeats.record_message(from.index(), now);
            self.handle_peer_message(from, &message)?;
            connection.connection.consume(used);
        }
        match filled {
            Ok(ReadStatus::More) => drop(self.inbound.readable_peers.insert(token)),
            Ok(ReadStatus::Drained) => {}
            // The peer's certificate is missing or invalid.
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                return Err(error.to_string());
            }
            Ok(ReadStatus::Closed) | Err(_) => return Err(String::new()),
        }
        Ok(())
    }

    /// Handles a frame that precedes the messages: a step in showing a password, an operator's
    /// handshake, or a member's hello.
    fn handle_opening_frame(
        &mut self,
        bytes: &[u8],
        inbound: &mut InboundConnection,
    ) -> Result<(), String> {
        let response = self.authenticate(&mut inbound.authentication, bytes);
        let response = response.inspect_err(|why| send_refusal(&mut inbound.connection, why))?;

        if let Some(response) = response {
            frame::put_payload(inbound.connection.output_mut(), &response);
        } else if bytes != HANDSHAKE {
            inbound.role = self.handle_hello(&Hello::decode(bytes)?, inbound)?;
        } else if self.operator_needs_password(&inbound.authentication) {
            // A connection that only repeats this frame must not fill the output buffer.
            if inbound.connection.unsent_bytes() > 0 {
                return Err("a password is required".to_owned());
            }
            frame::put_payload(inbound.connection.output_mut(), PASSWORD_REQUIRED);
        } else {
            inbound.role = ConnectionRole::Operator;
        }
        Ok(())
    }

    /// Handles a message from another member.
    fn handle_peer_message(
        &mut self,
        from: ActorId,
        message: &MessageFrame<'_>,
    ) -> Result<(), String> {
        let MessageFrame { stamp, msg_id, in_reply_to, form, ref name, body } = *message;
        match &**name {
            frame::HEARTBEAT => self.receive_heartbeat(from, body),
            frame::SHARED_DATA => self.protocol.receive_peer_state(from.index(), body),
            frame::NOTICE => {
                let notice = ClusterNotice::decode(body).map_err(|error| error.to_string())?;
                notice.list.iter().try_for_each(|list| self.adopt_member_list(list))?;
                self.record_feature_levels(from.index(), &notice, false);
            }
            name => {
                let arrival = IncomingMessage { from, msg_id, in_reply_to, name, form, body };
                self.step_with_timestamp(DriverInput::Message(arrival), Some(stamp));
            }
        }
        Ok(())
    }

    /// Handles a hello. If the peer is rejected, sends it the reason and logs it.
    fn handle_hello(
        &mut self,
        hello: &Hello,
        inbound: &mut InboundConnection,
    ) -> Result<ConnectionRole, String> {
        let greeted = self
            .check_member_password(&inbound.authentication)
            .and_then(|()| self.admit_peer(hello));
        let is_of_cluster = hello.cluster == self.peers.cluster;
        match &greeted {
            Ok(ConnectionRole::Member(from)) => {
                self.record_peer_clocks(from.index(), hello.notice.clocks);
                self.log_refusal(from.index(), "");
            }
            Err(why) if !why.is_empty() => {
                send_refusal(&mut inbound.connection, why);
                if is_of_cluster {
                    self.log_refusal(hello.from as usize, why);
                    return Err(String::new());
                }
            }
            _ => {}
        }
        greeted
    }

    /// Checks that a peer has the same founders, and a version that can run beside this one.
    fn check_peer_is_compatible(&mut self, hello: &Hello) -> Result<(), String> {
        // A former peer of any version is evidence of lost data, so that check comes first.
        let has_same_founders = hello.cluster == self.peers.cluster;
        match self.directory.check_former_peer(hello, has_same_founders) {
            Some(Admission::Misconfigured(why)) => return Err(self.stop_serving(why)),
            Some(Admission::Refused(why)) => return Err(why),
            _ => {}
        }
        if !has_same_founders {
            return Err("the two members have different names in --members".to_owned());
        }
        check_feature_level(&hello.notice)
    }

    /// Validates a peer's hello, and drops any connection from its earlier incarnations.
    fn admit_peer(&mut self, hello: &Hello) -> Result<ConnectionRole, String> {
        let from = hello.from as usize;
        self.check_peer_is_compatible(hello)?;
        // Only a directory of this group, or one that is about to recover into it, takes its list.
        let is_recovering = self.directory.group == 0 && self.directory.is_replacement;
        if hello.group != 0 && (hello.group == self.directory.group || is_recovering) {
            hello.notice.list.iter().try_for_each(|list| self.adopt_member_list(list))?;
        }
        let is_foreign = ![0, hello.group].contains(&self.directory.group) && hello.group != 0;
        if is_foreign && from >= self.peers.incarnations.len() {
            return Err(
                "the two members have data from different groups; check their --data".into()
            );
        }
        if self.peers.list.is_removed(from) {
            let name = &self.options.members[from].name;
            return Err(format!("{name} was removed from the cluster"));
        }
        if from >= self.peers.incarnations.len() {
            let text = "the new member is missing from the receiving member's --members; restart \
                 that member with the full list, then start the new one";
            return Err(text.to_owned());
        }
        if from == self.options.me {
            return Err("both members have the same name".to_owned());
        }
        let before = self.directory.clone();
        let standing = self.directory.admit(hello);
        let has_news =
            self.directory.group != 0 || self.directory.is_replacement != before.is_replacement;
        if has_news
            && self.directory != before
            && let Err(error) = self.persist_group_info()
        {
            // The change was not persisted, so revert it; the next hello will repeat it.
            self.directory = before;
            return Err(error.to_string());
        }
        match standing {
            Admission::Refused(why) => return Err(why),
            Admission::Misconfigured(why) => return Err(self.stop_serving(why)),
            Admission::Deferred => {
                self.record_feature_levels(from, &hello.notice, true);
                return Ok(ConnectionRole::Pending);
            }
            Admission::Admitted => {}
        }
        if before.directory_ids[from] == hello.directory_id
            && hello.incarnation < self.peers.incarnations[from]
        {
            let name = &self.options.members[from].name;
            return Err(format!(
                "{name} has since been restarted from the same data directory or a copy of it. \
                 Stop this older process and continue with the newer one and its data, or stop \
                 both and start {name} with an empty directory and --recover {name}"
            ));
        }
        self.peers.incarnations[from] = hello.incarnation;
        if self.directory.record_peer_incarnation(hello) {
            self.record_incarnations().map_err(|error| error.to_string())?;
        }
        self.record_feature_levels(from, &hello.notice, true);
        self.drop_peer_connections(from);
        self.peers.heartbeats.record_message(from, self.now());
        Ok(ConnectionRole::Member(ActorId(hello.from)))
    }

    /// Ends the member because it has the wrong directory. Returns an empty reason for the peer.
    pub(super) fn stop_serving(&mut self, why: String) -> String {
        if self.directory.group != 0
            && let Err(error) = fence_directory(&self.options.data, &why)
        {
            self.log(format!("cannot mark the directory as outdated: {error}"));
        }
        self.operator_error = Some(why);
        String::new()
    }

    /// Founds the group, and starts the node, once no former peer has objected in time.
    pub(super) fn end_grace_period(&mut self, now: Instant) -> Result<(), DiskError> {
        if self.directory.is_in_grace_period
            && now >= GRACE_PERIOD_END
            && self.operator_error.is_none()
        {
            self.directory.end_grace_period();
            self.persist_group_info()?;
            self.start();
        }
        Ok(())
    }

    pub(super) fn drop_peer_connections(&mut self, member: usize) {
        self.protocol.receive_peer_state(member, &[]);
        self.peers.heartbeats.forget(member);
        let is_its = |role: &ConnectionRole| {
            matches!(
                role,
                ConnectionRole::Member(it) if it.index() == member
            )
        };
        self.inbound.connections.retain(|_, connection| !is_its(&connection.role));
    }

    /// Records the peers' latest incarnations, without waiting for the write to become durable.
    fn record_incarnations(&mut self) -> Result<(), DiskError> {
        match self.directory.persist_incarnations(&mut self.disk.store) {
            Ok(()) | Err(DiskError::Full) => {}
            Err(error) => return Err(error),
        }
        self.disk.unrecorded_write_at = Some(self.now());
        self.update_hellos();
        Ok(())
    }

    /// Durably stores new information about the group before it is used or passed on.
    fn persist_group_info(&mut self) -> Result<(), DiskError> {
        self.end_sync();
        self.directory.persist_ids(&mut self.disk.store)?;
        let mark = self.disk.store.begin_sync();
        self.disk.store.end_sync(mark)?;
        if self.directory.group != 0 {
            self.start();
        }
        self.update_hellos();
        Ok(())
    }

    /// Updates the hello that each link sends when it connects.
    pub(super) fn update_hellos(&mut self) {
        let now = self.now();
        for at in 0..self.peers.links.len() {
            let hello = self.build_hello(at);
            if let Some(link) = &mut self.peers.links[at] {
                link.update_hello(hello, now);
            }
        }
    }
}

fn send_refusal(connection: &mut Connection, why: &str) {
    frame::put_refusal(connection.output_mut(), why);
    // The connection is closed even if this fails.
    connection.flush().ok();
}
