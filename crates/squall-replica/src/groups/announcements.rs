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

impl<S: ShardedService> Groups<S> {
    /// Delivers the announcements of the groups that this member leads.
    pub(super) fn deliver_announcements(&mut self, ctx: &mut Ctx<'_, Self>) {
        let mut all = Vec::new();
        for (&group, replica) in &mut self.replicas {
            all.extend(replica.node_mut().take_announcements().into_iter().map(|it| (group, it)));
        }
        for (group, Announcement { first, last, mut message }) in all {
            let shared = S::split_off_broadcast(&mut message);
            ctx.announce(&Message::Client(message));
            let Some(message) = shared else { continue };
            let mut body = Vec::new();
            [first, last].iter().for_each(|index| put_u64(&mut body, index.0));
            put_named_message(&mut body, &message);
            let (name, form) = (MESSAGE_NAME.into(), Form::Binary);
            let word = EncodedMessage { msg_id: None, in_reply_to: None, name, form, body };
            let carrier = Message::Within { group, word };
            for peer in ctx.peers().into_iter().filter(|peer| self.peers.contains_key(peer)) {
                ctx.send_after(Position(0), peer, &carrier);
            }
            self.announce_if_new(ctx, group, Announcement { first, last, message });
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
            Ok(Announcement { first, last, message: read_named_message(&mut from)? })
        };
        if let Ok(announcement) = decode(Reader::new(body)) {
            self.announce_if_new(ctx, group, announcement);
        }
    }

    fn announce_if_new(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        group: u16,
        announcement: Announcement<S::Message>,
    ) {
        let known = self.announced.entry(group).or_default();
        if announcement.first > *known {
            *known = announcement.last;
            ctx.announce(&Message::Client(announcement.message));
        }
    }
}
