//! Applies committed entries, and responds to the clients that wait for them.

use alloc::format;

use squall_node::{Ctx, Duration, WireError, hash_text};
use squall_raft::{Entry, Kind};

use super::writes::Writing;
use super::{APPLY_BYTES, Alarm, Group, Replicated};
use crate::record::{Departure, Event, Record};
use crate::service::Service;
use crate::sessions::{Outcome, unknown};

impl<S: Service> Group<S> {
    /// Applies committed entries in order and responds to their clients. It yields to other inputs
    /// during a long backlog, such as after a restart.
    pub(super) fn apply(&mut self, ctx: &mut Ctx<'_, Replicated<S>>) {
        let next = self.applied.next();
        let entries = match self.raft.entries(ctx, next, APPLY_BYTES) {
            Ok(entries) => entries,
            Err(error) => return ctx.halt(format!("cannot read entry {}: {error}", next.0)),
        };
        for entry in entries {
            entry.claim_applied(ctx);
            if let Err(error) = self.apply_one(ctx, &entry) {
                return ctx
                    .halt(format!("entry {} is not a valid command: {error}", entry.id.index.0));
            }
            self.applied = entry.id.index;
            self.keeping.fresh_bytes += entry.data.len() as u64;
        }
        self.raft.applied(self.applied);
        if self.applied < self.raft.commit() {
            ctx.arm(Duration::ZERO, Alarm::Piece);
        }
    }

    fn apply_one(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        entry: &Entry,
    ) -> Result<(), WireError> {
        let writing = self.writes.remove(&entry.id.index);
        let outcome = match entry.kind {
            Kind::Command => {
                let record = Record::decode(&entry.data)?;
                if let Event::Command { id, .. } = &record.event {
                    let client = hash_text(&id.owner.client);
                    self.answer_before(ctx, client, id.number.unwrap_or(0));
                    if self.latest.get(&client) == Some(&entry.id.index) {
                        self.latest.remove(&client);
                    }
                } else if let Event::Departure(Departure::Client { owner, .. }) = &record.event {
                    self.has_left(owner);
                }
                let before_ms = self.state.time_ms;
                let outcome = self.state.apply(entry.id.index, &record);
                self.maybe_digest(entry.id.index, before_ms);
                self.restored.take_if(|restore| restore.end < entry.id.index);
                self.set_clock(ctx.now());
                outcome
            }
            Kind::Noop | Kind::Members => Outcome::Old,
        };
        let Some(Writing { placed, from, .. }) = writing else { return Ok(()) };
        // Another entry was committed at this index, so the request will never take effect.
        if placed != entry.id {
            self.has_lost_its_place(ctx, from);
            return Ok(());
        }
        let answer = match outcome {
            Outcome::First(answer) => answer,
            Outcome::Again(answer) => {
                ctx.reached("replica: a duplicate request gets its original response");
                answer
            }
            Outcome::Old => Err(unknown("the client has since sent a newer request")),
        };
        self.reply(ctx, from, answer);
        Ok(())
    }
}
