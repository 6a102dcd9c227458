//! Commands that this member has put into the log as leader, and whose clients wait.

use squall_node::{Ctx, Duration, Instant, Refusal, Sender, code, hash_text};
use squall_raft::{EntryId, Index};

use super::{Group, Replicated};
use crate::message::Message;
use crate::record::Forward;
use crate::service::Service;
use crate::sessions::unknown;

/// A command whose entry is under way, and who has asked.
#[derive(Clone, Copy, Debug)]
pub(super) struct Writing {
    pub(super) placed: EntryId,
    pub(super) from: Sender,
    since: Instant,
}

impl<S: Service> Group<S> {
    /// A command has got its place. Its client waits for that entry, unless it has chosen not to.
    pub(super) fn note_write(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        (from, forward): (Sender, &Forward<S::Message>),
        placed: EntryId,
    ) {
        self.full_since = None;
        let early = forward.is_async.then(|| S::answer_in_advance(&forward.request));
        let before = match early.flatten() {
            Some(answer) => {
                ctx.reply(from, &Message::Client(answer));
                self.writes.remove(&placed.index)
            }
            None => self.writes.insert(placed.index, Writing { placed, from, since: ctx.now() }),
        };
        self.latest.insert(hash_text(&forward.id.owner.client), placed.index);
        // That was asked when this member last led.
        before.into_iter().for_each(|it| self.has_lost_its_place(ctx, it.from));
    }

    /// Tells the clients of commands that have waited for so long that the outcome is unknown. What
    /// they read next need not see such a command. Gives the place of the last one.
    pub(super) fn give_up_writes(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        patience: Duration,
        reason: &str,
    ) -> Option<Index> {
        let now = ctx.now();
        let is_over = |since: Instant| now.since(since) >= patience;
        let mut last = None;
        while let Some(oldest) = self.writes.first_entry().filter(|it| is_over(it.get().since)) {
            let (index, Writing { from, .. }) = oldest.remove_entry();
            self.answer(ctx, from, Err(unknown(reason)));
            last = Some(index);
        }
        if let Some(last) = last {
            self.latest.retain(|_, at| *at > last);
        }
        last
    }

    pub(super) fn has_lost_its_place(&mut self, ctx: &mut Ctx<'_, Replicated<S>>, from: Sender) {
        ctx.reached("replica: a request has lost its place to another one");
        let text = "another leader has replaced this request";
        self.answer(ctx, from, Err(Refusal { code: code::ABORT, text: text.into() }));
    }
}
