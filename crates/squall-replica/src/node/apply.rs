//! Applies committed entries, and responds to the clients that wait for them.

use alloc::format;
use alloc::vec::Vec;

use squall_node::{Ctx, Duration, Sender, WireError, hash_text};
use squall_raft::{Entry, EntryKind, Index};

use super::{APPLY_BYTES, Group, PREFETCH_MIN, ReplicaTimer, Replicated};
use crate::record::{Departure, Event, Record, decode_records};
use crate::service::Service;
use crate::sessions::{Outcome, indefinite_error};
use crate::state::State;

impl<S: Service> Group<S> {
    /// Applies committed entries in order and responds to their clients. It yields to other inputs
    /// during a long backlog, such as after a restart. For `answers_locally`, see `failover.rs`.
    pub(super) fn apply_committed(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        answers_locally: bool,
    ) {
        let term_before = self.applied_term;
        let next = self.applied.next();
        let entries = match self.raft.entries(ctx, next, APPLY_BYTES) {
            Ok(entries) => entries,
            Err(error) => return ctx.halt(format!("cannot read entry {}: {error}", next.0)),
        };
        for entry in entries {
            assert_eq!(entry.id.index, self.applied.next(), "entries are applied in order");
            entry.assert_state_machine_safety(ctx);
            if let Err(error) = self.apply_entry(ctx, &entry, answers_locally) {
                return ctx
                    .halt(format!("entry {} is not a valid command: {error}", entry.id.index.0));
            }
            self.applied = entry.id.index;
            self.applied_term = entry.id.term;
            self.snapshots.bytes_since_snapshot += entry.data.len() as u64;
        }
        assert!(self.applied <= self.raft.commit_index(), "only committed entries are applied");
        self.raft.set_applied(self.applied);
        // Followers hold their unanswered commands until they have applied an entry of this term.
        if answers_locally && self.applied_term != term_before {
            self.raft.broadcast_commit(ctx);
        }
        if self.applied < self.raft.commit_index() {
            ctx.arm(Duration::ZERO, ReplicaTimer::Piece);
        }
    }

    fn apply_entry(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        entry: &Entry,
        answers_locally: bool,
    ) -> Result<(), WireError> {
        let index = entry.id.index;
        // If another entry was committed at this index, these requests will never take effect.
        let (own, overwritten) = match self.writes.remove(&index) {
            Some(writing) if writing.entry_id == entry.id => (writing.senders, None),
            other => (Vec::new(), other),
        };
        if entry.kind == EntryKind::Command {
            let (before_ms, mut senders) = (self.state.time_ms, own.into_iter());
            let records: Vec<_> = decode_records(&entry.data).collect::<Result<_, _>>()?;
            self.snapshots.batched += records.len().saturating_sub(1) as u64;
            if records.len() >= PREFETCH_MIN {
                self.state.state.prefetch(&mut records.iter().filter_map(|record| match record {
                    Record::Command(record) => Some((record.command.name, record.command.body)),
                    Record::Event(..) => None,
                }));
            }
            for record in &records {
                let response_bytes = self.state.large_responses.bytes;
                let mut outcome = self.apply_record(ctx, index, record, answers_locally)?;
                let mut sender = senders.next().flatten();
                if let Record::Command(command) = record {
                    self.track_rival(ctx, command, &outcome);
                    if let Some(recent) = &mut self.recent_responses {
                        recent.update(command, &mut outcome);
                    }
                    if answers_locally && sender.is_none() {
                        sender = self.take_own_request(command);
                    }
                }

                if let Some(from) = sender {
                    self.reply_with_outcome(ctx, from, outcome);
                }
                if S::State::WAKES_QUERIES_AT_ONCE {
                    self.run_blocked_queries(ctx);
                }
                // A short batch of reads can have responses of any total size.
                if self.state.large_responses.bytes > response_bytes {
                    self.update_memory_usage(ctx.now());
                }
            }
            assert_eq!(senders.len(), 0, "an entry has a record for each of its requests");
            self.buffer_announcement(index);
            self.maybe_start_digest(index, before_ms);
            self.restored.take_if(|restore| restore.end < index);
            self.sync_clock_to_state(ctx.now());
        }
        overwritten.into_iter().for_each(|writing| self.abort_overwritten_write(ctx, writing));
        Ok(())
    }

    fn apply_record(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        index: Index,
        record: &Record<'_>,
        answers_locally: bool,
    ) -> Result<Outcome<<S::State as State>::Answer>, WireError> {
        if let Record::Command(command) = record
            && answers_locally
            && !self.awaiting_leader.is_empty()
        {
            self.resume_reads_before(command);
        }

        match record {
            Record::Command(command) if !self.reads_by_client.is_empty() => {
                self.serve_reads_before(
                    ctx,
                    hash_text(command.client),
                    command.number.unwrap_or(0),
                );
            }
            Record::Event(Event::Departure(Departure::Client { owner, .. }), _) => {
                self.on_departure_logged(owner);
            }
            Record::Command(_) | Record::Event(..) => {}
        }
        self.state.apply(index, record)
    }

    pub(super) fn reply_with_outcome(
        &mut self,
        ctx: &mut Ctx<'_, Replicated<S>>,
        to: Sender,
        outcome: Outcome<<S::State as State>::Answer>,
    ) {
        let answer = match outcome {
            Outcome::Applied(answer) => answer,
            Outcome::Duplicate(answer) => {
                ctx.reached("replica: a duplicate request gets its original response");
                answer
            }
            Outcome::Superseded => {
                Err(indefinite_error("the client has since sent a newer request"))
            }
        };
        self.reply(ctx, to, answer);
    }
}
