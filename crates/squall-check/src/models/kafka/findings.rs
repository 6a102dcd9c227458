//! Checks that involve a single message, offset or key.

use squall_collections::sort;
use squall_history::Value;

use super::columns::{MessageAccess, OpColumns};
use super::committed_offsets;
use super::jumps::{self, AccessKind, OffsetJump, OffsetJumps};
use super::orders::{Entry, OffsetOrders};
use super::report::{Findings, Reporter};
use crate::base::anomaly::{
    Anomaly, COMMITTED_PHANTOM, COMMITTED_REGRESSION, Class, DUPLICATE, G1A, INCONSISTENT_OFFSETS,
    INT_NONMONOTONIC_POLL, INT_NONMONOTONIC_SEND, INT_POLL_SKIP, INT_SEND_SKIP, LOST_WRITE,
    NONMONOTONIC_POLL, NONMONOTONIC_SEND, OpRef, PHANTOM, POLL_SKIP, PRECOMMITTED_READ,
    REQUEST_MISMATCH, UNSEEN,
};
use crate::base::requests;
use crate::engines::isolation::{NO_ID, TxnOutcome, to_u32};

/// Maximum number of cases listed for offset conflicts, which concern the log as a whole.
const OFFSETS_SHOWN_MAX: usize = 32;
/// Maximum number of values listed per case.
const VALUES_MAX: usize = 32;
/// Maximum number of skipped values listed per case.
const SKIPPED_MAX: usize = 8;

/// Runs all the checks in this module.
pub(super) fn find_anomalies(columns: &OpColumns<'_>, orders: &OffsetOrders, found: &mut Findings) {
    let reporter = Reporter { columns, orders };
    found.add_cases(&REQUEST_MISMATCH, &columns.mismatches, |&op| {
        requests::mismatch_anomaly(&columns.ops[op as usize])
    });
    reporter.report_inconsistent_offsets(found);
    reporter.report_duplicates(found);
    reporter.report_aborted_and_phantom_reads(found);
    reporter.report_own_reads(found);
    reporter.report_lost_writes(found);
    reporter.report_jumps(found);
    reporter.report_unpolled(found);
    reporter.report_regressions(found);
    reporter.report_phantom_commits(found);
}

impl Reporter<'_, '_> {
    /// Reports offsets that hold more than one message.
    fn report_inconsistent_offsets(&self, found: &mut Findings) {
        let keys = 0..to_u32(self.columns.key_count());
        let offsets =
            keys.flat_map(|key| (0..self.orders.offset_count(key)).map(move |at| (key, at)));
        let cases: Vec<(u32, u32)> =
            offsets.filter(|&(key, index)| self.orders.entries_at(key, index).len() > 1).collect();
        found.add_cases_up_to(&INCONSISTENT_OFFSETS, &cases, OFFSETS_SHOWN_MAX, |&(key, index)| {
            let entries = self.orders.entries_at(key, index);
            let name = self.columns.key_name(key);
            let offset = entries[0].offset;
            let values =
                entries.iter().take(VALUES_MAX).map(|entry| self.message_value(entry.message));
            let title = format!(
                "offset {offset} of key {} holds {} for client {}, but {} for client {}",
                name.to_edn(),
                self.message_value(entries[0].message).to_edn(),
                self.format_client(entries[0].op),
                self.message_value(entries[1].message).to_edn(),
                self.format_client(entries[1].op)
            );
            let details = [
                ("key", name.clone()),
                ("offset", Value::uint(offset)),
                ("index", Value::uint(index.into())),
                ("values", values.collect()),
            ];
            let ops = entries.iter().take(VALUES_MAX).map(|entry| entry.op);
            self.build_anomaly(&INCONSISTENT_OFFSETS, title, ops, &details)
        });
    }

    /// Reports messages that appear at more than one offset.
    fn report_duplicates(&self, found: &mut Findings) {
        let is_double =
            |&message: &u32| self.orders.first_index(message) != self.orders.last_index(message);
        let cases: Vec<u32> = self.message_ids().filter(is_double).collect();
        found.add_cases_up_to(&DUPLICATE, &cases, OFFSETS_SHOWN_MAX, |&message| {
            let (key, value) = self.key_and_value(message);
            let places =
                self.orders.message_entries(self.columns.messages[message as usize].key, message);
            let places: Vec<Entry> = places.take(VALUES_MAX).collect();
            let offsets = places.iter().map(|entry| Value::uint(entry.offset));
            let title = format!(
                "message {} appears twice in key {}, at offsets {} and {}",
                value.to_edn(),
                key.to_edn(),
                places[0].offset,
                places[1].offset
            );
            let details = [("key", key), ("value", value), ("offsets", offsets.collect())];
            self.build_anomaly(&DUPLICATE, title, places.iter().map(|entry| entry.op), &details)
        });
    }

    /// Reports polled messages whose send failed or that were never sent.
    fn report_aborted_and_phantom_reads(&self, found: &mut Findings) {
        let message = |message: u32| &self.columns.messages[message as usize];
        let is_aborted = |&m: &u32| {
            self.columns.sender_outcome(m) == Some(TxnOutcome::Failed) && message(m).reader != NO_ID
        };
        let aborted: Vec<u32> = self.message_ids().filter(is_aborted).collect();
        found.add_cases(&G1A, &aborted, |&m| {
            let (writer, reader) = (message(m).writer, message(m).reader);
            let title = format!(
                "client {} polled {} from {}, but client {}'s send of it failed",
                self.format_client(reader),
                self.message_value(m).to_edn(),
                self.format_location(m, reader),
                self.format_client(writer)
            );
            self.message_anomaly(&G1A, title, [writer, reader], m, &[])
        });
        if self.columns.is_unreadable {
            // A malformed operation could have sent any message, so phantoms cannot be detected.
            return;
        }
        let is_phantom = |&m: &u32| message(m).writer == NO_ID && message(m).poller != NO_ID;
        let phantoms: Vec<u32> = self.message_ids().filter(is_phantom).collect();
        found.add_cases(&PHANTOM, &phantoms, |&m| {
            let poller = message(m).poller;
            let title = format!(
                "client {} polled {} from {}, but no client sent it",
                self.format_client(poller),
                self.message_value(m).to_edn(),
                self.format_location(m, poller)
            );
            self.message_anomaly(&PHANTOM, title, [poller], m, &[])
        });
    }

    /// Reports operations that polled their own messages.
    fn report_own_reads(&self, found: &mut Findings) {
        let is_own = |&(op, step): &(u32, MessageAccess)| {
            let mut steps = self.columns.op_accesses(op).iter();
            let has_both = self.columns.messages[step.message as usize].writer == op;
            !step.is_send
                && has_both
                && steps.any(|sent| sent.is_send && sent.message == step.message)
        };
        let mut cases: Vec<(u32, u32)> = self
            .columns
            .all_accesses()
            .filter(is_own)
            .map(|(op, step)| (op, step.message))
            .collect();
        sort::ascending(&mut cases);
        cases.dedup();
        found.add_cases(&PRECOMMITTED_READ, &cases, |&(op, message)| {
            let title = format!(
                "client {} polled {} from {} in the operation that sent it",
                self.format_client(op),
                self.message_value(message).to_edn(),
                self.format_location(message, op)
            );
            self.message_anomaly(&PRECOMMITTED_READ, title, [op], message, &[])
        });
    }

    /// Reports messages that were never polled, although later ones were.
    fn report_lost_writes(&self, found: &mut Findings) {
        let messages = &self.columns.messages;
        // For each key, the highest index polled and its message. Duplicates count at their first
        // index.
        let mut bounds: Vec<Option<(u32, u32)>> = vec![None; self.columns.key_count()];
        for message in self.message_ids().filter(|&m| messages[m as usize].reader != NO_ID) {
            let bound = &mut bounds[messages[message as usize].key as usize];
            let index = self.orders.first_index(message).map(|index| (index, message));
            *bound = (*bound).max(index);
        }
        let bound = |m: u32| bounds[messages[m as usize].key as usize];
        let is_lost = |&m: &u32| {
            let message = &messages[m as usize];
            let is_before = match (self.orders.last_index(m), bound(m)) {
                (Some(index), Some((bound, _))) => index <= bound,
                _ => false,
            };
            is_before
                && message.reader == NO_ID
                && message.writer != NO_ID
                && self.columns.has_taken_effect(message.writer)
        };
        let cases: Vec<u32> = self.message_ids().filter(is_lost).collect();
        found.add_cases(&LOST_WRITE, &cases, |&m| {
            let writer = messages[m as usize].writer;
            let (index, last) = bound(m).unwrap_or_default();
            let reader = messages[last as usize].reader;
            let title = format!(
                "client {} sent {} to {}, but no client polled it, although client {} polled {}{}",
                self.format_client(writer),
                self.message_value(m).to_edn(),
                self.format_location(m, NO_ID),
                self.format_client(reader),
                self.message_value(last).to_edn(),
                self.format_offset(last, reader)
            );
            let own_index = self.orders.last_index(m).unwrap_or_default();
            let details = [
                ("index", Value::uint(own_index.into())),
                ("max-read-index", Value::uint(index.into())),
            ];
            self.message_anomaly(&LOST_WRITE, title, [writer, reader], m, &details)
        });
    }

    /// Reports skips and backward moves.
    fn report_jumps(&self, found: &mut Findings) {
        let OffsetJumps { inner_skips, inner_backs, skips, backs } =
            jumps::find_jumps(self.columns, self.orders, AccessKind::Polls);
        for (class, jumps) in [
            (&INT_POLL_SKIP, inner_skips),
            (&INT_NONMONOTONIC_POLL, inner_backs),
            (&POLL_SKIP, skips),
            (&NONMONOTONIC_POLL, backs),
        ] {
            found.add_cases(class, &jumps, |jump| self.jump_anomaly(class, jump, "polled"));
        }
        let sends = jumps::find_jumps(self.columns, self.orders, AccessKind::Sends);
        for (class, jumps) in [
            (&INT_SEND_SKIP, sends.inner_skips),
            (&INT_NONMONOTONIC_SEND, sends.inner_backs),
            (&NONMONOTONIC_SEND, sends.backs),
        ] {
            found.add_cases(class, &jumps, |jump| self.jump_anomaly(class, jump, "sent"));
        }
    }

    fn jump_anomaly(&self, class: &'static Class, jump: &OffsetJump, did: &str) -> Anomaly {
        let ((first, before), (second, after)) = (jump.from, jump.to);
        let (key, value) = self.key_and_value(after);
        let earlier = self.message_value(before);
        let how = match jump.delta {
            2 => "skipping 1 message".to_owned(),
            3.. => format!("skipping {} messages", jump.delta - 1),
            0 => "repeating the same message".to_owned(),
            _ => "going back to an earlier message".to_owned(),
        };
        let when = if first == second { " in the same operation" } else { "" };
        // Within one operation, only the first offset of a repeated value can be looked up.
        let is_again = first == second && jump.delta == 0;
        let place = if is_again { String::new() } else { self.format_offset(after, second) };
        let title = format!(
            "client {} {did} {}{} on key {}, then{when} {}{}, {how}",
            self.format_client(second),
            earlier.to_edn(),
            self.format_offset(before, first),
            key.to_edn(),
            value.to_edn(),
            place,
        );
        let skipped = jumps::skipped_messages(self.columns, self.orders, jump, SKIPPED_MAX);
        let details = [
            ("key", key),
            ("values", Value::list([earlier, value])),
            ("delta", Value::Int(jump.delta)),
            ("skipped", Value::from(skipped)),
        ];
        let ops = if first == second { vec![second] } else { vec![first, second] };
        self.build_anomaly(class, title, ops, &details)
    }

    /// Reports, for each key, the messages that were acknowledged but never polled.
    fn report_unpolled(&self, found: &mut Findings) {
        let messages = &self.columns.messages;
        let mut by_key: Vec<Vec<u32>> = vec![Vec::new(); self.columns.key_count()];
        for message in self.message_ids().filter(|&m| messages[m as usize].reader == NO_ID) {
            if self.columns.sender_outcome(message) == Some(TxnOutcome::Ok) {
                by_key[messages[message as usize].key as usize].push(message);
            }
        }
        by_key.retain(|messages| !messages.is_empty());
        found.add_cases_up_to(&UNSEEN, &by_key, usize::MAX, |unseen| {
            let (key, value) = self.key_and_value(unseen[0]);
            let count = unseen.len();
            let (them, first) = match count {
                1 => ("message", "was never polled:"),
                _ => ("messages", "were never polled; the first is"),
            };
            let title = format!(
                "{count} acknowledged {them} on key {} {first} {}, sent by client {}",
                key.to_edn(),
                value.to_edn(),
                self.format_client(messages[unseen[0] as usize].writer)
            );
            let listed = unseen.iter().take(VALUES_MAX);
            let details = [
                ("key", key),
                ("count", Value::uint(count as u64)),
                ("messages", listed.clone().map(|&m| self.message_value(m)).collect()),
            ];
            self.build_anomaly(
                &UNSEEN,
                title,
                listed.map(|&m| messages[m as usize].writer),
                &details,
            )
        });
    }

    fn report_regressions(&self, found: &mut Findings) {
        let regressions = committed_offsets::find_regressions(&self.columns.ops);
        found.add_cases(&COMMITTED_REGRESSION, &regressions, |regression| {
            let client =
                |op: &squall_history::Operation<'_>| op.invocation.process.to_value().to_edn();
            let listed = regression
                .listed
                .map_or_else(|| "no offset".to_owned(), |at| format!("offset {at}"));
            let title = format!(
                "client {} committed offset {} for key {}, but list_committed_offsets later gave \
                 client {} {listed}",
                client(&regression.commit),
                regression.committed,
                regression.key.to_edn(),
                client(&regression.listing)
            );
            let ops = [&regression.commit, &regression.listing].map(OpRef::from_operation);
            let details = Value::record([
                ("key", regression.key.clone()),
                ("committed", Value::uint(regression.committed)),
                ("listed", regression.listed.map_or(Value::Nil, Value::uint)),
            ]);
            Anomaly::new(&COMMITTED_REGRESSION, title, ops.to_vec()).with_details(details)
        });
    }

    fn report_phantom_commits(&self, found: &mut Findings) {
        found.add_cases(
            &COMMITTED_PHANTOM,
            &committed_offsets::find_phantom_commits(&self.columns.ops),
            |phantom| {
                let truth = match phantom.highest {
                    Some(highest) => format!("the highest commit was {highest}"),
                    None => "nothing had been committed".to_owned(),
                };
                let title = format!(
                    "{} got committed offset {} for key {}, but {truth}",
                    crate::base::anomaly::format_client(phantom.listing),
                    phantom.listed,
                    phantom.key.to_edn()
                );
                Anomaly::with_subject(
                    &COMMITTED_PHANTOM,
                    title,
                    ("key", phantom.key),
                    [phantom.listing],
                )
            },
        );
    }

    fn message_ids(&self) -> std::ops::Range<u32> {
        0..to_u32(self.columns.messages.len())
    }
}
