//! Incoming connections from other members: their admission, and their messages.

use std::io;

use mio::Token;
use squall_node::{ActorId, Arrival, DiskError, DriverInput, Instant};

use super::Runtime;
use super::guests::{Inbound, Role};
use crate::channel::GREETING;
use crate::connection::{Connection, Filled};
use crate::directory::{Admission, fence};
use crate::frame::{self, Hello, MessageFrame, Notice};
use crate::links::RECONNECT_DELAY_MAX;

/// A peer that sends this many bytes without a complete hello is disconnected.
const HELLO_BYTES_MAX: usize = 64 << 10;
/// The time by which every running former peer has tried to connect.
pub(super) const PROBATION_END: Instant = Instant(RECONNECT_DELAY_MAX.0 * 2);

impl Runtime<'_> {
    /// Handles input from another member. An error gives the reason for closing the connection, and
    /// is empty if the peer closed it.
    pub(super) fn listen(&mut self, token: Token, guest: &mut Inbound) -> Result<(), String> {
        let (mut filled, mut is_one) = (guest.connection.fill(&mut self.inbound.buffer), true);
        let now = self.now();
        loop {
            let Some((bytes, used)) = frame::next(guest.connection.unread())? else {
                let is_long = guest.connection.unread().len() > HELLO_BYTES_MAX;
                if matches!(guest.role, Role::Stranger) && is_long {
                    return Err("the peer is not a cluster member".to_owned());
                }
                // Read a long message in one go; only processing the complete frame is expensive.
                if is_one && matches!(filled, Ok(Filled::More)) {
                    filled = guest.connection.fill(&mut self.inbound.buffer);
                    continue;
                }
                break;
            };
            is_one = false;
            let from = match guest.role {
                Role::Member(from) if self.handles.silenced.contains(&from) => {
                    guest.connection.take(used);
                    continue;
                }
                Role::Member(from) => from,
                Role::Stranger if bytes == GREETING => {
                    guest.role = Role::Operator;
                    return Ok(());
                }
                Role::Stranger => {
                    guest.role = self.meet(&Hello::decode(bytes)?, &mut guest.connection)?;
                    guest.connection.take(used);
                    continue;
                }
                Role::Waits | Role::Operator | Role::Client(_) => {
                    guest.connection.take(used);
                    continue;
                }
            };
            let said = frame::message(bytes)?;
            self.peers.heartbeats.record_message(from.index(), now);
            self.receive(from, &said)?;
            guest.connection.take(used);
        }
        match filled {
            Ok(Filled::More) => drop(self.inbound.unheard.insert(token)),
            Ok(Filled::Drained) => {}
            // The peer's certificate is missing or invalid.
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                return Err(error.to_string());
            }
            Ok(Filled::Closed) | Err(_) => return Err(String::new()),
        }
        Ok(())
    }

    /// Handles a message from another member.
    fn receive(&mut self, from: ActorId, message: &MessageFrame<'_>) -> Result<(), String> {
        let MessageFrame { stamp, msg_id, in_reply_to, form, ref name, body } = *message;
        match &**name {
            frame::HEARTBEAT => self.receive_heartbeat(from.index(), body),
            frame::SHARED => self.door.hear_shared(from.index(), body),
            frame::NOTICE => {
                let notice = Notice::decode(body).map_err(|error| error.to_string())?;
                notice.list.iter().try_for_each(|list| self.adopt(list))?;
                self.hear_levels(from.index(), &notice, false);
            }
            name => {
                let arrival = Arrival { from, msg_id, in_reply_to, name, form, body };
                self.step_after(DriverInput::Message(arrival), Some(stamp));
            }
        }
        Ok(())
    }

    /// Handles a hello. If the peer is rejected, sends it the reason and logs it.
    fn meet(&mut self, hello: &Hello, connection: &mut Connection) -> Result<Role, String> {
        let greeted = self.greet(hello);
        let is_of_cluster = hello.cluster == self.peers.cluster;
        match &greeted {
            Ok(Role::Member(_)) => self.report_refusal(hello.from as usize, ""),
            Err(why) if !why.is_empty() => {
                frame::put_refusal(connection.output(), why);
                // The connection is closed even if this fails.
                connection.flush().ok();
                if is_of_cluster {
                    self.report_refusal(hello.from as usize, why);
                    return Err(String::new());
                }
            }
            _ => {}
        }
        greeted
    }

    /// Validates a peer's hello, and drops any connection from its earlier incarnations.
    fn greet(&mut self, hello: &Hello) -> Result<Role, String> {
        let from = hello.from as usize;
        let has_same_founders = hello.cluster == self.peers.cluster;
        match self.directory.check_former_peer(hello, has_same_founders) {
            Some(Admission::Mistaken(why)) => return Err(self.stop_serving(why)),
            Some(Admission::Refused(why)) => return Err(why),
            _ => {}
        }
        if !has_same_founders {
            return Err("the two members have different names in --members".to_owned());
        }
        // Only a directory of this group, or one that is about to recover into it, takes its list.
        let is_recovering = self.directory.group == 0 && self.directory.recovers;
        if hello.group != 0 && (hello.group == self.directory.group || is_recovering) {
            hello.notice.list.iter().try_for_each(|list| self.adopt(list))?;
        }
        let is_foreign = ![0, hello.group].contains(&self.directory.group) && hello.group != 0;
        if is_foreign && from >= self.peers.lives.len() {
            return Err(
                "the two members have data from different groups; check their --data".into()
            );
        }
        if self.peers.list.is_removed(from) {
            return Err(format!(
                "{} was removed from the cluster",
                self.options.members[from].name
            ));
        }
        if from >= self.peers.lives.len() {
            let text = "the new member is missing from the receiving member's --members; restart \
                 that member with the full list, then start the new one";
            return Err(text.to_owned());
        }
        if from == self.options.me {
            return Err("both members have the same name".to_owned());
        }
        let before = self.directory.clone();
        let standing = self.directory.greet(hello);
        let has_news = self.directory.group != 0 || self.directory.recovers != before.recovers;
        if has_news
            && self.directory != before
            && let Err(error) = self.learn()
        {
            // The change was not persisted, so revert it; the next hello will repeat it.
            self.directory = before;
            return Err(error.to_string());
        }
        match standing {
            Admission::Refused(why) => return Err(why),
            Admission::Mistaken(why) => return Err(self.stop_serving(why)),
            Admission::Waits => {
                self.hear_levels(from, &hello.notice, true);
                return Ok(Role::Waits);
            }
            Admission::Heard => {}
        }
        if before.disks[from] == hello.disk && hello.incarnation < self.peers.lives[from] {
            let name = &self.options.members[from].name;
            return Err(format!(
                "{name} has since been restarted from the same data directory or a copy of it. \
                 Stop this older process and continue with the newer one and its data, or stop \
                 both and start {name} with an empty directory and --recover {name}"
            ));
        }
        self.peers.lives[from] = hello.incarnation;
        if self.directory.hear(hello) {
            self.remember_lives().map_err(|error| error.to_string())?;
        }
        self.hear_levels(from, &hello.notice, true);
        self.drop_connections_of(from);
        self.peers.heartbeats.record_message(from, self.now());
        Ok(Role::Member(ActorId(hello.from)))
    }

    /// Ends the member because it has the wrong directory. Returns an empty reason for the peer.
    fn stop_serving(&mut self, why: String) -> String {
        if self.directory.group != 0
            && let Err(error) = fence(&self.options.data, &why)
        {
            self.remark(format!("cannot mark the directory as outdated: {error}"));
        }
        self.operator_error = Some(why);
        String::new()
    }

    /// Founds the group, and starts the node, once no former peer has objected in time.
    pub(super) fn end_probation(&mut self, now: Instant) -> Result<(), DiskError> {
        if self.directory.is_on_probation && now >= PROBATION_END && self.operator_error.is_none() {
            self.directory.end_probation();
            self.learn()?;
            self.start();
        }
        Ok(())
    }

    pub(super) fn drop_connections_of(&mut self, member: usize) {
        self.door.hear_shared(member, &[]);
        self.peers.heartbeats.forget(member);
        let is_its = |role: &Role| matches!(role, Role::Member(it) if it.index() == member);
        self.inbound.guests.retain(|_, guest| !is_its(&guest.role));
    }

    /// Records the peers' latest incarnations, without waiting for the write to become durable.
    fn remember_lives(&mut self) -> Result<(), DiskError> {
        match self.directory.keep_lives(&mut self.disk.store) {
            Ok(()) | Err(DiskError::Full) => {}
            Err(error) => return Err(error),
        }
        self.disk.written = Some(self.now());
        self.introduce();
        Ok(())
    }

    /// Durably stores new information about the group before it is used or passed on.
    fn learn(&mut self) -> Result<(), DiskError> {
        self.end_sync();
        self.directory.keep(&mut self.disk.store)?;
        let mark = self.disk.store.begin_sync();
        self.disk.store.end_sync(mark)?;
        if self.directory.group != 0 {
            self.start();
        }
        self.introduce();
        Ok(())
    }

    /// Updates the hello that each link sends when it connects.
    pub(super) fn introduce(&mut self) {
        let now = self.now();
        for at in 0..self.peers.links.len() {
            let hello = self.hello(at);
            if let Some(link) = &mut self.peers.links[at] {
                link.introduce(hello, now);
            }
        }
    }
}
