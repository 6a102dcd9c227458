//! Delivers the groups' announcements, including to members that do not host the group.
//!
//! Delivery is at most once. A new leader may announce entries that its predecessor has announced,
//! so each member drops an announcement that overlaps an earlier one.

use alloc::vec::Vec;

use squall_node::binary::{Reader, put_u64};
use squall_node::{Ctx, Form, Position, WireError};
use squall_raft::Index;

use super::{EncodedMessage, Groups, Message, ShardedService};
use crate::node::Announcement;
use crate::record::{put_named_message, read_named_message};

/// The name of the message that carries an announcement to another member.
pub(super) const MESSAGE_NAME: &str = "announcement";
/// The feature level from which a leader also sends the changes to its keys to the other members.
const CHANGES_LEVEL: u32 = 5;

/// The part of an announcement that is for every subscriber, and the part about the group's keys.
pub type AnnouncementParts<M> = (Option<M>, Option<M>);

impl<S: ShardedService> Groups<S> {
    /// Delivers the announcements of the groups that this member leads.
    pub(super) fn deliver_announcements(&mut self, ctx: &mut Ctx<'_, Self>) {
        let mut all = Vec::new();
        for (&group, replica) in &mut self.replicas {
            all.extend(replica.node_mut().take_announcements().into_iter().map(|it| (group, it)));
        }
        for (group, Announcement { first, last, message }) in all {
            // Older members would pass changes to keys on to all of their subscribers.
            let (published, changes) = S::split_announcement(message.clone());
            let forwarded = match ctx.cluster().level {
                CHANGES_LEVEL.. => Some(&message),
                _ => published.as_ref(),
            };
            if let Some(message) = forwarded {
                self.send_announcement(ctx, group, &Announcement { first, last, message });
            }

            if let Some(changes) = &changes {
                ctx.announce(&Message::LedGroups(changes.clone()));
            }
            let message = (published, changes);
            self.announce_if_new(ctx, group, Announcement { first, last, message });
        }
    }

    fn send_announcement(
        &self,
        ctx: &mut Ctx<'_, Self>,
        group: u16,
        announcement: &Announcement<&S::Message>,
    ) {
        let mut body = Vec::new();
        put_u64(&mut body, announcement.first.0);
        put_u64(&mut body, announcement.last.0);
        put_named_message(&mut body, announcement.message);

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
            let (first, last) = (Index(from.u64()?), Index(from.u64()?));
            Ok(Announcement {
                first,
                last,
                message: S::split_announcement(read_named_message(&mut from)?),
            })
        };
        if let Ok(announcement) = decode(Reader::new(body)) {
            self.announce_if_new(ctx, group, announcement);
        }
    }

    fn announce_if_new(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        group: u16,
        announcement: Announcement<AnnouncementParts<S::Message>>,
    ) {
        let known = self.announced.entry(group).or_default();
        if announcement.first <= *known {
            return;
        }
        *known = announcement.last;

        let (published, changes) = announcement.message;
        if let Some(changes) = changes {
            ctx.announce(&Message::AllGroups(changes));
        }
        if let Some(published) = published {
            ctx.announce(&Message::Client(published));
        }
    }
}
