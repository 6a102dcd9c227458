//! Checks that involve a single message, offset or key.

use squall_history::Value;

use super::columns::{Columns, Step};
use super::committed;
use super::orders::{Entry, Orders};
use super::report::{Findings, Reporter};
use super::walks::{self, Along, Jump, Jumps};
use crate::base::anomaly::{
    Anomaly, COMMITTED_PHANTOM, COMMITTED_REGRESSION, Class, DUPLICATE, G1A, INCONSISTENT_OFFSETS,
    INT_NONMONOTONIC_POLL, INT_NONMONOTONIC_SEND, INT_POLL_SKIP, INT_SEND_SKIP, LOST_WRITE,
    NONMONOTONIC_POLL, NONMONOTONIC_SEND, OpRef, PHANTOM, POLL_SKIP, PRECOMMITTED_READ,
    REQUEST_MISMATCH, UNSEEN,
};
use crate::base::requests;
use crate::engines::isolation::{Fate, NONE, number};

/// Maximum number of cases listed for offset conflicts, which concern the log as a whole.
const OFFSETS_SHOWN_MAX: usize = 32;
/// Maximum number of values listed per case.
const VALUES_MAX: usize = 32;
/// Maximum number of skipped values listed per case.
const SKIPPED_MAX: usize = 8;

/// Runs all the checks in this module.
pub(super) fn find(columns: &Columns<'_>, orders: &Orders, found: &mut Findings) {
    let reporter = Reporter { columns, orders };
    found.add_cases(&REQUEST_MISMATCH, &columns.mismatches, |&op| {
        requests::mismatch(&columns.ops[op as usize])
    });
    reporter.inconsistent_offsets(found);
    reporter.duplicates(found);
    reporter.aborted_and_phantom_reads(found);
    reporter.own_reads(found);
    reporter.lost_writes(found);
    reporter.movements(found);
    reporter.unseen(found);
    reporter.regressions(found);
    reporter.phantom_commits(found);
}

impl Reporter<'_, '_> {
    /// Reports offsets that hold more than one message.
    fn inconsistent_offsets(&self, found: &mut Findings) {
        let keys = 0..number(self.columns.keys_count());
        let offsets = keys.flat_map(|key| (0..self.orders.len(key)).map(move |at| (key, at)));
        let cases: Vec<(u32, u32)> =
            offsets.filter(|&(key, index)| self.orders.at(key, index).len() > 1).collect();
        found.add_cases_up_to(&INCONSISTENT_OFFSETS, &cases, OFFSETS_SHOWN_MAX, |&(key, index)| {
            let entries = self.orders.at(key, index);
            let name = self.columns.key_name(key);
            let offset = entries[0].offset;
            let values = entries.iter().take(VALUES_MAX).map(|entry| self.value(entry.message));
            let title = format!(
                "offset {offset} of key {} holds {} for client {}, but {} for client {}",
                name.to_edn(),
                self.value(entries[0].message).to_edn(),
                self.client(entries[0].op),
                self.value(entries[1].message).to_edn(),
                self.client(entries[1].op)
            );
            let details = [
                ("key", name.clone()),
                ("offset", Value::uint(offset)),
                ("index", Value::uint(index.into())),
                ("values", values.collect()),
            ];
            let ops = entries.iter().take(VALUES_MAX).map(|entry| entry.op);
            self.about(&INCONSISTENT_OFFSETS, title, ops, &details)
        });
    }

    /// Reports messages that appear at more than one offset.
    fn duplicates(&self, found: &mut Findings) {
        let is_double =
            |&message: &u32| self.orders.first_index(message) != self.orders.last_index(message);
        let cases: Vec<u32> = self.messages().filter(is_double).collect();
        found.add_cases_up_to(&DUPLICATE, &cases, OFFSETS_SHOWN_MAX, |&message| {
            let (key, value) = self.key_and_value(message);
            let places =
                self.orders.offsets_of(self.columns.messages[message as usize].key, message);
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
            self.about(&DUPLICATE, title, places.iter().map(|entry| entry.op), &details)
        });
    }

    /// Reports polled messages whose send failed or that were never sent.
    fn aborted_and_phantom_reads(&self, found: &mut Findings) {
        let message = |message: u32| &self.columns.messages[message as usize];
        let is_aborted = |&m: &u32| {
            self.columns.writer_fate(m) == Some(Fate::Failed) && message(m).reader != NONE
        };
        let aborted: Vec<u32> = self.messages().filter(is_aborted).collect();
        found.add_cases(&G1A, &aborted, |&m| {
            let (writer, reader) = (message(m).writer, message(m).reader);
            let title = format!(
                "client {} polled {} from {}, but client {}'s send of it failed",
                self.client(reader),
                self.value(m).to_edn(),
                self.place(m, reader),
                self.client(writer)
            );
            self.about_message(&G1A, title, [writer, reader], m, &[])
        });
        if self.columns.is_unreadable {
            // A malformed operation could have sent any message, so phantoms cannot be detected.
            return;
        }
        let is_phantom = |&m: &u32| message(m).writer == NONE && message(m).poller != NONE;
        let phantoms: Vec<u32> = self.messages().filter(is_phantom).collect();
        found.add_cases(&PHANTOM, &phantoms, |&m| {
            let poller = message(m).poller;
            let title = format!(
                "client {} polled {} from {}, but no client sent it",
                self.client(poller),
                self.value(m).to_edn(),
                self.place(m, poller)
            );
            self.about_message(&PHANTOM, title, [poller], m, &[])
        });
    }

    /// Reports operations that polled their own messages.
    fn own_reads(&self, found: &mut Findings) {
        let is_own = |&(op, step): &(u32, Step)| {
            let mut steps = self.columns.steps_of(op).iter();
            let has_both = self.columns.messages[step.message as usize].writer == op;
            !step.is_send
                && has_both
                && steps.any(|sent| sent.is_send && sent.message == step.message)
        };
        let mut cases: Vec<(u32, u32)> =
            self.columns.all_steps().filter(is_own).map(|(op, step)| (op, step.message)).collect();
        cases.sort_unstable();
        cases.dedup();
        found.add_cases(&PRECOMMITTED_READ, &cases, |&(op, message)| {
            let title = format!(
                "client {} polled {} from {} in the operation that sent it",
                self.client(op),
                self.value(message).to_edn(),
                self.place(message, op)
            );
            self.about_message(&PRECOMMITTED_READ, title, [op], message, &[])
        });
    }

    /// Reports messages that were never polled, although later ones were.
    fn lost_writes(&self, found: &mut Findings) {
        let messages = &self.columns.messages;
        // For each key, the highest index polled and its message. Duplicates count at their first
        // index.
        let mut bounds: Vec<Option<(u32, u32)>> = vec![None; self.columns.keys_count()];
        for message in self.messages().filter(|&m| messages[m as usize].reader != NONE) {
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
                && message.reader == NONE
                && message.writer != NONE
                && self.columns.is_proven(message.writer)
        };
        let cases: Vec<u32> = self.messages().filter(is_lost).collect();
        found.add_cases(&LOST_WRITE, &cases, |&m| {
            let writer = messages[m as usize].writer;
            let (index, last) = bound(m).unwrap_or_default();
            let reader = messages[last as usize].reader;
            let title = format!(
                "client {} sent {} to {}, but no client polled it, although client {} polled {}{}",
                self.client(writer),
                self.value(m).to_edn(),
                self.place(m, NONE),
                self.client(reader),
                self.value(last).to_edn(),
                self.at_offset(last, reader)
            );
            let own_index = self.orders.last_index(m).unwrap_or_default();
            let details = [
                ("index", Value::uint(own_index.into())),
                ("max-read-index", Value::uint(index.into())),
            ];
            self.about_message(&LOST_WRITE, title, [writer, reader], m, &details)
        });
    }

    /// Reports skips and backward moves.
    fn movements(&self, found: &mut Findings) {
        let Jumps { inner_skips, inner_backs, skips, backs } =
            walks::jumps(self.columns, self.orders, Along::Polls);
        for (class, jumps) in [
            (&INT_POLL_SKIP, inner_skips),
            (&INT_NONMONOTONIC_POLL, inner_backs),
            (&POLL_SKIP, skips),
            (&NONMONOTONIC_POLL, backs),
        ] {
            found.add_cases(class, &jumps, |jump| self.jump(class, jump, "polled"));
        }
        let sends = walks::jumps(self.columns, self.orders, Along::Sends);
        for (class, jumps) in [
            (&INT_SEND_SKIP, sends.inner_skips),
            (&INT_NONMONOTONIC_SEND, sends.inner_backs),
            (&NONMONOTONIC_SEND, sends.backs),
        ] {
            found.add_cases(class, &jumps, |jump| self.jump(class, jump, "sent"));
        }
    }

    fn jump(&self, class: &'static Class, jump: &Jump, did: &str) -> Anomaly {
        let ((first, before), (second, after)) = (jump.from, jump.to);
        let (key, value) = self.key_and_value(after);
        let earlier = self.value(before);
        let how = match jump.delta {
            2 => "skipping 1 message".to_owned(),
            3.. => format!("skipping {} messages", jump.delta - 1),
            0 => "repeating the same message".to_owned(),
            _ => "going back to an earlier message".to_owned(),
        };
        let when = if first == second { " in the same operation" } else { "" };
        // Within one operation, only the first offset of a repeated value can be looked up.
        let is_again = first == second && jump.delta == 0;
        let place = if is_again { String::new() } else { self.at_offset(after, second) };
        let title = format!(
            "client {} {did} {}{} on key {}, then{when} {}{}, {how}",
            self.client(second),
            earlier.to_edn(),
            self.at_offset(before, first),
            key.to_edn(),
            value.to_edn(),
            place,
        );
        let skipped = walks::skipped(self.columns, self.orders, jump, SKIPPED_MAX);
        let details = [
            ("key", key),
            ("values", Value::list([earlier, value])),
            ("delta", Value::Int(jump.delta)),
            ("skipped", Value::from(skipped)),
        ];
        let ops = if first == second { vec![second] } else { vec![first, second] };
        self.about(class, title, ops, &details)
    }

    /// Reports, for each key, the messages that were acknowledged but never polled.
    fn unseen(&self, found: &mut Findings) {
        let messages = &self.columns.messages;
        let mut by_key: Vec<Vec<u32>> = vec![Vec::new(); self.columns.keys_count()];
        for message in self.messages().filter(|&m| messages[m as usize].reader == NONE) {
            if self.columns.writer_fate(message) == Some(Fate::Ok) {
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
                self.client(messages[unseen[0] as usize].writer)
            );
            let shown = unseen.iter().take(VALUES_MAX);
            let details = [
                ("key", key),
                ("count", Value::uint(count as u64)),
                ("messages", shown.clone().map(|&m| self.value(m)).collect()),
            ];
            self.about(&UNSEEN, title, shown.map(|&m| messages[m as usize].writer), &details)
        });
    }

    fn regressions(&self, found: &mut Findings) {
        let regressions = committed::regressions(&self.columns.ops);
        found.add_cases(&COMMITTED_REGRESSION, &regressions, |regression| {
            let client =
                |op: &squall_history::Operation<'_>| op.invocation.process.to_value().to_edn();
            let listed = regression
                .listed
                .map_or_else(|| "no offset".to_owned(), |at| format!("offset {at}"));
            let title = format!(
                "client {} committed offset {} for key {}, but client {} later got {listed}",
                client(&regression.commit),
                regression.committed,
                regression.key.to_edn(),
                client(&regression.listing)
            );
            let ops = [&regression.commit, &regression.listing].map(OpRef::of);
            let details = Value::record([
                ("key", regression.key.clone()),
                ("committed", Value::uint(regression.committed)),
                ("listed", regression.listed.map_or(Value::Nil, Value::uint)),
            ]);
            Anomaly::new(&COMMITTED_REGRESSION, title, ops.to_vec()).with_details(details)
        });
    }

    fn phantom_commits(&self, found: &mut Findings) {
        found.add_cases(&COMMITTED_PHANTOM, &committed::phantoms(&self.columns.ops), |phantom| {
            let truth = match phantom.highest {
                Some(highest) => format!("the highest commit was {highest}"),
                None => "nothing had been committed".to_owned(),
            };
            let title = format!(
                "{} got committed offset {} for key {}, but {truth}",
                crate::base::anomaly::client(phantom.listing),
                phantom.listed,
                phantom.key.to_edn()
            );
            Anomaly::about(&COMMITTED_PHANTOM, title, ("key", phantom.key), [phantom.listing])
        });
    }

    fn messages(&self) -> std::ops::Range<u32> {
        0..number(self.columns.messages.len())
    }
}
