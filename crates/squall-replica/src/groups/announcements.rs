//! Delivers the groups' announcements, including to members that do not host the group.
//!
//! Each announcement belongs to one log entry, and a member drops those that it has had before.
//! Published messages come from the leader, at most once. Changes to keys also come from the local
//! replica, so a member that has one misses none. Any other member detects a gap, because each
//! announcement names the previous one.

use alloc::vec::Vec;

use squall_node::binary::{Reader, put_u64};
use squall_node::{Ctx, Form, Position, WireError};
use squall_raft::Index;

use super::{EncodedMessage, Groups, Message, ShardedService};
use crate::node::{AnnouncedEntry, Announcement};
use crate::record::{put_named_message, read_named_message};

/// The name of the message that carries an announcement to another member.
pub(super) const MESSAGE_NAME: &str = "announcement";
/// The feature level from which a leader also sends the changes to its keys to the other members.
const CHANGES_LEVEL: u32 = 5;

/// The part of an announcement that is for every subscriber, and the part about the group's keys.
pub type AnnouncementParts<M> = (Option<M>, Option<M>);

/// The last entries of one group whose parts this member has delivered.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Delivered {
    from_leader: Index,
    changes: Index,
}

impl<S: ShardedService> Groups<S> {
    /// Delivers the announcements of the local replicas.
    pub(super) fn deliver_announcements(&mut self, ctx: &mut Ctx<'_, Self>) {
        let mut all = Vec::new();
        for (&group, replica) in &mut self.replicas {
            let announcements = replica.node_mut().take_announcements();
            all.extend(announcements.into_iter().map(|announcement| (group, announcement)));
        }

        for (group, Announcement { entry, is_leader, message }) in all {
            let whole =
                (is_leader && ctx.cluster().level >= CHANGES_LEVEL).then(|| message.clone());
            let (published, changes) = S::split_announcement(message);
            if is_leader {
                // Older members would pass changes to keys on to all of their subscribers.
                if let Some(message) = whole.as_ref().or(published.as_ref()) {
                    self.send_announcement(ctx, group, entry, message);
                }
                if self.publish_if_new(ctx, group, entry.index, published)
                    && let Some(changes) = &changes
                {
                    ctx.announce(&Message::LedGroups(changes.clone()));
                }
            }
            self.announce_changes(ctx, group, entry, changes);
        }
    }

    fn send_announcement(
        &self,
        ctx: &mut Ctx<'_, Self>,
        group: u16,
        entry: AnnouncedEntry,
        message: &S::Message,
    ) {
        // Older members read a range of entries, and ignore what follows the message.
        let mut body = Vec::new();
        put_u64(&mut body, entry.index.0);
        put_u64(&mut body, entry.index.0);
        put_named_message(&mut body, message);
        put_u64(&mut body, entry.previous.0);

        let (name, form) = (MESSAGE_NAME.into(), Form::Binary);
        let word = EncodedMessage { msg_id: None, in_reply_to: None, name, form, body };
        let carrier = Message::Within { group, word };
        for peer in ctx.peers().into_iter().filter(|peer| self.peers.contains_key(peer)) {
            ctx.send_after(Position(0), peer, &carrier);
        }
    }

    pub(super) fn receive_announcement(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        group: u16,
        body: &[u8],
    ) {
        let decode = |mut from: Reader<'_>| -> Result<_, WireError> {
            let (first, index) = (Index(from.u64()?), Index(from.u64()?));
            let message = read_named_message(&mut from)?;
            Ok((first, AnnouncedEntry { previous: Index(from.u64().unwrap_or(0)), index }, message))
        };
        let Ok((first, entry, message)) = decode(Reader::new(body)) else { return };
        let (published, changes) = S::split_announcement(message);

        let delivered = self.delivered.get(&group).copied().unwrap_or_default();
        if first > delivered.from_leader {
            self.publish_if_new(ctx, group, entry.index, published);
        }

        // After a gap, the local replica has the missing changes, and must deliver them first.
        let waits_for_replica = entry.previous > delivered.changes && self.is_voter_in(group);
        if ctx.cluster().level >= CHANGES_LEVEL && !waits_for_replica {
            self.announce_changes(ctx, group, entry, changes);
        }
    }

    /// Returns `false` if a leader has announced this entry before.
    fn publish_if_new(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        group: u16,
        index: Index,
        published: Option<S::Message>,
    ) -> bool {
        let known = &mut self.delivered.entry(group).or_default().from_leader;
        if index <= *known {
            return false;
        }
        *known = index;

        if let Some(published) = published {
            ctx.announce(&Message::Client(published));
        }
        true
    }

    /// Notifies the subscribers that follow every group.
    fn announce_changes(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        group: u16,
        entry: AnnouncedEntry,
        changes: Option<S::Message>,
    ) {
        let known = &mut self.delivered.entry(group).or_default().changes;
        if entry.index <= *known {
            return;
        }

        // The entries before a group's first announcement may predate this member's start.
        if entry.previous > *known && *known > Index::ZERO {
            ctx.announce(&Message::AllGroups(S::missed_changes()));
        }
        *known = entry.index;
        if let Some(changes) = changes {
            ctx.announce(&Message::AllGroups(changes));
        }
    }
}
