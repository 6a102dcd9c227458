//! Finds the reads that another task's write has made stale.

use super::AccessLog;
use super::activity::{Access, Activity, Outcome, Purpose, words};

/// A read is compared with this many of the writes that follow it.
const WRITES_MAX: usize = 256;

/// Three calls: a read, another task's write of that data, and a write that may rest on the read.
#[derive(Clone, Copy)]
pub(crate) struct Conflict {
    pub(crate) read: usize,
    pub(crate) other_write: usize,
    /// It may go to another store, or have failed, as on a unique index. It is `None` if the task
    /// found nothing and gave up, because the other write was not yet committed.
    pub(crate) own_write: Option<usize>,
}

impl Conflict {
    pub(crate) fn calls(self) -> impl Iterator<Item = usize> {
        [self.read, self.other_write].into_iter().chain(self.own_write)
    }
}

impl AccessLog {
    /// Returns the first conflict of each read that has one.
    pub(crate) fn conflicts(&self) -> Vec<Conflict> {
        let direct = || {
            (0..self.lines.len()).filter(|it| self.origins[*it].is_some() && !self.is_relayed(*it))
        };
        let mut writes = Vec::from_iter(direct().filter_map(|it| Some((self.visible_at(it)?, it))));
        squall_collections::sort::ascending(&mut writes);

        let conflict_of = |read: usize| {
            // A read that has waited for a lock returns together with the commit that it sees.
            let line = &self.lines[read];
            let executed_ms = line.executed_ms()?;
            let has_waited = line.arrived_ms != Some(executed_ms);
            let seen = (executed_ms, if has_waited { usize::MAX } else { read });

            let later = &writes[writes.partition_point(|(at, _)| *at <= seen)..];
            let (_, other_write) = later.iter().take(WRITES_MAX).find(|(_, write)| {
                // Tasks that share a connection, as is common with SQLite, see each other's writes.
                let is_seen = *write < read && self.lines[*write].transaction == line.transaction;
                !is_seen
                    && self.task_of(*write) != self.task_of(read)
                    && line
                        .read_changed_by(&self.lines[*write])
                        .is_some_and(|access| !inserts_other_rows(&self.lines[*write], access))
            })?;
            self.complete(read, *other_write)
        };
        direct().filter(|it| self.lines[*it].reads()).filter_map(conflict_of).collect()
    }

    /// Returns whether it was observed that the read and the own write belong together, and that
    /// the other write does not. A transaction shows that even if its request is unknown.
    pub(crate) fn is_certain(&self, conflict: Conflict) -> bool {
        let is_observed = |call: usize| self.origins[call].is_some_and(|origin| origin.is_certain);
        let read = &self.lines[conflict.read];
        let is_one_transaction = conflict.own_write.is_some_and(|write| {
            let write = &self.lines[write];
            write.connection == read.connection
                && write.transaction == read.transaction
                && self.lines[conflict.other_write].connection != read.connection
        });
        is_one_transaction || conflict.calls().all(is_observed)
    }

    /// Returns the time at which a write became visible, and its order within that ms.
    pub(crate) fn visible_at(&self, write: usize) -> Option<(i64, usize)> {
        let commit = self.commit_of(write)?;
        Some((self.lines[commit].executed_ms()?, commit))
    }

    fn complete(&self, read: usize, other_write: usize) -> Option<Conflict> {
        let line = &self.lines[read];
        let other = &self.lines[other_write];
        let changed_at = self.visible_at(other_write)?;

        // Tasks take different jobs from a queue, unless both calls show the same row.
        if line.purpose == Purpose::Dequeue && !has_same_id(line, other) {
            return None;
        }

        let later = self.siblings(read).iter().copied();
        let writes = later.filter(|it| *it > read && !self.is_relayed(*it));
        let (before, after): (Vec<usize>, Vec<usize>) = writes
            .filter(|it| self.commit_of(*it).is_some())
            .partition(|it| self.visible_at(*it) < Some(changed_at));

        // The task had finished with the data: it had written it back, or released its lock.
        let rewrites = |write: &usize| line.read_changed_by(&self.lines[*write]).is_some();
        if before.iter().any(rewrites) {
            return None;
        }

        // After a lock, the protected write matters more than the release.
        let preferred = after.iter().find(|it| rewrites(it) != line.writes());
        let refused = self.find_refused_write(read, changed_at.0);
        let own_write = match refused.filter(|_| !after.iter().any(rewrites)) {
            Some(refused) => Some(refused),
            None => preferred.or(after.first()).copied(),
        };
        let is_early = line.is_empty()
            && other.executed_ms() < line.executed_ms()
            && line.read_changed_by(other).is_some_and(|access| !access.keys.is_empty());
        (own_write.is_some() || is_early).then_some(Conflict { read, other_write, own_write })
    }

    /// Returns a write of the table that a task has read, or its commit, if that failed after the
    /// time of the other write. A call that fails has no accesses, so its text decides.
    fn find_refused_write(&self, read: usize, changed_ms: i64) -> Option<usize> {
        let line = &self.lines[read];
        let is_table = |word: &str| {
            line.accesses.iter().any(|access| access.collection.eq_ignore_ascii_case(word))
        };
        self.siblings(read).iter().copied().find(|index| {
            let call = &self.lines[*index];
            let is_write = match call.purpose {
                Purpose::Other => words(&call.text).any(is_table),
                Purpose::End => call.transaction == line.transaction,
                _ => false,
            };
            *index > read
                && call.to == line.to
                && call.outcome() == Some(Outcome::Error)
                && call.executed_ms() >= Some(changed_ms)
                && is_write
        })
    }
}

/// Returns whether an insertion lists its rows, and none has a key of the `read`.
///
/// `INSERT OR REPLACE` has no keys, because any unique index may select a row that it removes. That
/// such a row was the one of the read is possible, but was not observed.
fn inserts_other_rows(write: &Activity, read: &Access) -> bool {
    let has_word = |wanted: &str| words(&write.text).any(|word| word.eq_ignore_ascii_case(wanted));
    write.site.starts_with("INSERT ")
        && write.accesses.iter().all(|access| access.keys.is_empty())
        && has_word("VALUES")
        && !read.keys.is_empty()
        && !read.key_words().any(has_word)
}

fn has_same_id(first: &Activity, second: &Activity) -> bool {
    let mut keys = first.accesses.iter().flat_map(|access| &access.keys);
    keys.any(|key| key.0 == "id" && second.accesses.iter().any(|it| it.keys.contains(key)))
}
