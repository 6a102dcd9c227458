//! Execution of write commands. A refused command has no effect.

use squall_node::{Refusal, code};
use squall_replica::groups::Versioned;

use super::deadlines::Deadline;
use super::float::{self, FloatError};
use super::pair::{self, Pair};
use super::questions::ANSWER_BYTES_MAX;
use super::{Store, VALUE_BYTES_MAX, no_request, refused};
use crate::message::Word;
use crate::words::added::{EFFECTS, PUBLISH, writes_of};
use crate::words::{Change, Classes, Expiry, Reply, Transaction, When};

/// A transaction that adds more data than this is rolled back. The limit is the same on every
/// replica, unlike the memory limit, so it can be enforced while the entry is applied.
pub(super) const TRANSACTION_GROWTH_MAX: usize = 256 << 20;

impl Store {
    pub(super) fn execute(&mut self, command: &Word) -> Result<Word, Refusal> {
        let answer = self.execute_change(command);
        if self.events.has_changes() {
            self.name_events(command);
        }
        answer
    }

    fn execute_change(&mut self, command: &Word) -> Result<Word, Refusal> {
        Ok(match command {
            Word::Set { key, value, only_if } => {
                let is_meant = self.is_as_meant(key, *only_if);
                if is_meant {
                    self.set(key, value, Expiry::Never);
                }
                Word::Done(is_meant)
            }
            Word::Del(keys) => {
                let gone = keys.iter().filter(|key| self.remove(key));
                Word::Changed(gone.count() as u64)
            }
            Word::Cas { key, expected, new } => {
                self.text(key)?;
                Word::Changed(u64::from(self.swap(key, expected, new).is_ok()))
            }
            Word::Swap { key, expected, new, create } => match self.swap(key, expected, new) {
                Err(None) if *create => {
                    self.set(key, new, Expiry::Never);
                    Word::Changed(1)
                }
                Ok(()) => Word::Changed(1),
                Err(None) => {
                    let text = "the key does not exist".to_owned();
                    return Err(Refusal { code: code::KEY_DOES_NOT_EXIST, text });
                }
                Err(Some(value)) => {
                    let [expected, value] = [expected, value].map(|it| String::from_utf8_lossy(it));
                    return Err(refused(&format!("expected {expected}, but had {value}")));
                }
            },
            Word::DelIfEq { key, expected } => {
                let is_meant = self.text(key)? == Some(expected);
                Word::Changed(u64::from(is_meant && self.remove(key)))
            }
            Word::Change(change) => return self.change(change),
            Word::Exec(transaction) => return self.exec(transaction),
            _ => return Err(no_request()),
        })
    }

    fn change(&mut self, change: &Change) -> Result<Word, Refusal> {
        match change {
            Change::Set { key, value, only_if, expiry, gives_old } => {
                let old = if *gives_old { self.text(key)?.map(<[u8]>::to_vec) } else { None };
                let is_meant = self.is_as_meant(key, *only_if);
                if is_meant {
                    self.set(key, value, *expiry);
                }
                Ok(if *gives_old { Word::Value(old) } else { Word::Done(is_meant) })
            }
            Change::MSet { pairs, only_new } => Ok(self.set_all(pairs, *only_new)),
            Change::IncrBy { key, by } => self.add(key, *by),
            Change::IncrByFloat { key, by } => self.add_float(key, by),
            Change::Append { key, tail } => {
                self.write(key, self.text(key)?.map_or(0, <[u8]>::len), tail)
            }
            Change::SetRange { key, part, .. } if part.is_empty() => {
                Ok(Word::Changed(self.text(key)?.map_or(0, <[u8]>::len) as u64))
            }
            Change::SetRange { key, offset, part } => {
                self.write(key, usize::try_from(*offset).unwrap_or(usize::MAX), part)
            }
            Change::GetDel(key) => {
                let value = self.text(key)?.map(<[u8]>::to_vec);
                self.remove(key);
                Ok(Word::Value(value))
            }
            Change::GetEx { key, expiry } => {
                let value = self.text(key)?.map(<[u8]>::to_vec);
                let stays = match expiry {
                    Expiry::Never => self.deadlines.of(key).is_none(),
                    expiry => *expiry == Expiry::Unchanged,
                };
                if value.is_some() && !stays {
                    self.changed(key);
                    self.deadlines.change(key, *expiry);
                }
                Ok(Word::Value(value))
            }
            Change::Rename { key, to, only_new } => self.rename(key, to, *only_new),
            Change::FlushAll => {
                let pairs = std::mem::take(&mut self.pairs);
                self.text_bytes = 0;
                self.collections.clear();
                self.deadlines.clear();
                self.watches.all_changed(pairs.iter().map(|(pair, _)| pair.parts().0));
                Ok(Word::Done(true))
            }
            Change::Expire { key, expiry, when } => Ok(self.expire(key, *expiry, *when)),
            Change::Extend { .. } => self.extend(change),
            Change::Ttl { key, in_ms } => Ok(Word::Number(self.left(key, *in_ms))),
            Change::Call(words) => self.call_by_name(words).map(Word::Reply),
            Change::Watch => {
                self.watches.are_on = true;
                Ok(Word::Watched(self.watches.now))
            }
            Change::Merge { key, new } => Ok(Word::Done(self.merge(key, new))),
            Change::Announce(Some(classes)) => {
                self.events.classes = *classes;
                Ok(Word::Done(true))
            }
            Change::Announce(None) => {
                let setting = (Classes::SETTING.into(), self.events.classes.letters());
                Ok(Word::Reply(Reply::Pairs(vec![setting])))
            }
        }
    }

    fn expire(&mut self, key: &[u8], expiry: Expiry, when: When) -> Word {
        let before = self.deadlines.of(key);
        let is_meant = self.value(key).is_some()
            && is_then(when, before, self.deadlines.after(key, expiry))
            && (before.is_some() || expiry != Expiry::Never);
        if is_meant {
            self.changed(key);
            self.deadlines.change(key, expiry);
        }
        Word::Changed(u64::from(is_meant))
    }

    /// Applies a leaderless write if it is the newest for its key, and returns whether it was
    /// applied.
    fn merge(&mut self, key: &[u8], new: &Versioned) -> bool {
        if new.version <= self.version(key) {
            return false;
        }
        self.versions.insert(key.into(), new.version);
        match &new.value {
            Some(value) => self.set(key, value, Expiry::Never),
            None => drop(self.remove(key)),
        }
        true
    }

    /// Executes [`Change::Extend`].
    fn extend(&mut self, change: &Change) -> Result<Word, Refusal> {
        let Change::Extend { key, expected, ms, unix_ms, adds, only_volatile } = change else {
            return Err(no_request());
        };
        let deadline = self.deadlines.of(key);
        let is_meant = self.text(key)? == Some(expected) && (deadline.is_some() || !*only_volatile);
        if is_meant {
            let left = deadline.map_or(0, |it| it.due_ms.saturating_sub(self.deadlines.now_ms));
            let more = if *adds { left } else { 0 };
            let [ms, unix_ms] = [ms, unix_ms].map(|time| time.saturating_add(more));
            self.changed(key);
            self.deadlines.change(key, Expiry::After { ms, unix_ms });
        }
        Ok(Word::Changed(u64::from(is_meant)))
    }

    /// Executes a transaction atomically, or aborts it if a watched key has changed.
    fn exec(&mut self, transaction: &Transaction) -> Result<Word, Refusal> {
        let has_changed = |(key, since): &(Vec<u8>, u64)| {
            self.watches.has_changed(key, *since) || self.deadlines.has_passed(key)
        };
        if transaction.watched.iter().any(has_changed) {
            return Ok(Word::Results(None));
        }
        let before = self.clone();
        let (mut left, mut results) = (ANSWER_BYTES_MAX, Vec::new());
        for word in &transaction.words {
            let result = self.execute_nested(word);
            let Some(rest) = left.checked_sub(result.as_ref().map_or(0, answer_bytes)) else {
                *self = before;
                return Err(refused(
                    "the replies would be too long: the transaction was rolled back",
                ));
            };
            left = rest;
            if self.data_bytes() > before.data_bytes() + TRANSACTION_GROWTH_MAX {
                *self = before;
                return Err(refused(
                    "the transaction adds more than 256 MiB, so it was rolled back",
                ));
            }
            results.push(result);
        }
        Ok(Word::Results(Some(results)))
    }

    /// Executes a command of a transaction or a script, where it never blocks.
    pub(super) fn execute_nested(&mut self, word: &Word) -> Result<Word, Refusal> {
        match word {
            Word::Get(key) => self.text(key).map(|it| Word::Value(it.map(<[u8]>::to_vec))),
            Word::Ask(question) => self.answer(question),
            Word::Refuse(why) => Err(refused(why)),
            Word::Exec(_) => Err(no_request()),
            command => match self.execute(command) {
                Err(refusal) if refusal.code == code::NOT_YET => Ok(Word::Reply(Reply::NoList)),
                result => result,
            },
        }
    }

    /// Executes a command that is given as its words.
    fn call_by_name(&mut self, words: &[Vec<u8>]) -> Result<Reply, Refusal> {
        match words {
            [name, reply, writes] if name == EFFECTS.as_bytes() => {
                for write in writes_of(writes).map_err(|_| no_request())? {
                    // The script has already seen the result, which is the same on every member.
                    self.execute_nested(&write).ok();
                }
                Ok(Reply::encoded(reply.clone()))
            }
            [name, channel, message, count] if name == PUBLISH.as_bytes() => {
                self.events.publish(channel, message);
                Ok(Reply::Number(integer(count).unwrap_or(0)))
            }
            _ => self.call(words),
        }
    }

    /// Returns whether the key's existence satisfies the `only_if` condition.
    fn is_as_meant(&self, key: &[u8], only_if: Option<bool>) -> bool {
        only_if.is_none_or(|must_be| self.value(key).is_some() == must_be)
    }

    /// Sets a key if it has the expected value. Otherwise, returns its current value as the error.
    fn swap(&mut self, key: &[u8], expected: &[u8], new: &[u8]) -> Result<(), Option<&[u8]>> {
        if self.value(key) == Some(expected) {
            self.set(key, new, Expiry::Unchanged);
            return Ok(());
        }
        Err(self.value(key))
    }

    fn set_all(&mut self, pairs: &[Vec<u8>], only_new: bool) -> Word {
        let (pairs, _) = pairs.as_chunks::<2>();
        if only_new && pairs.iter().any(|[key, _]| self.value(key).is_some()) {
            return Word::Changed(0);
        }
        for [key, value] in pairs {
            self.set(key, value, Expiry::Never);
        }
        if only_new { Word::Changed(1) } else { Word::Done(true) }
    }

    fn add(&mut self, key: &[u8], by: i64) -> Result<Word, Refusal> {
        let old = self.text(key)?.map_or(Some(0), integer);
        let old = old.ok_or_else(|| refused("value is not an integer or out of range"))?;
        let new = old.checked_add(by);
        let new = new.ok_or_else(|| refused("increment or decrement would overflow"))?;
        self.set(key, new.to_string().as_bytes(), Expiry::Unchanged);
        Ok(Word::Number(new))
    }

    fn add_float(&mut self, key: &[u8], by: &[u8]) -> Result<Word, Refusal> {
        let old = self.text(key)?.unwrap_or(b"0");
        let is_number = |text| float::is_infinite(text) || float::add(b"0", text).is_ok();
        if (float::is_infinite(old) || float::is_infinite(by)) && is_number(old) && is_number(by) {
            return Err(refused(float::INFINITE));
        }
        let sum = float::add(old, by);
        let sum = sum.map_err(|wrong| match wrong {
            FloatError::NoNumber => refused("value is not a valid float"),
            FloatError::TooLong => refused("value has more digits than INCRBYFLOAT supports"),
        })?;
        self.set(key, sum.as_bytes(), Expiry::Unchanged);
        Ok(Word::Value(Some(sum.into_bytes())))
    }

    /// Overwrites part of a value, padding it with zeros if it is too short. Returns the new
    /// length.
    pub(super) fn write(
        &mut self,
        key: &[u8],
        offset: usize,
        part: &[u8],
    ) -> Result<Word, Refusal> {
        self.text(key)?;
        let end = offset.saturating_add(part.len());
        if end > VALUE_BYTES_MAX {
            return Err(refused("string exceeds maximum allowed size (proto-max-bulk-len)"));
        }
        let length = self.edit(key, end, |value| value[offset..end].copy_from_slice(part));
        Ok(Word::Changed(length as u64))
    }

    fn rename(&mut self, key: &[u8], to: &[u8], only_new: bool) -> Result<Word, Refusal> {
        let renamed = |(pair, long): &pair::Row| (Pair::new(to, pair.parts().1), long.clone());
        let Some(row) = self.row(key).map(renamed) else {
            let text = "no such key".to_owned();
            return Err(Refusal { code: code::KEY_DOES_NOT_EXIST, text });
        };
        let is_meant = !only_new || self.value(to).is_none();
        if is_meant && key != to {
            let deadline = self.deadlines.of(key);
            let head = self.collections.take(key);
            self.remove(key);
            self.set_row(to, row, Expiry::Never);
            if let Some(head) = head {
                self.collections.put_head(to, head);
                self.touch(to, head.kind);
            }
            if let Some(deadline) = deadline {
                self.deadlines.put(to.into(), deadline);
            }
        }
        Ok(if only_new { Word::Changed(u64::from(is_meant)) } else { Word::Done(true) })
    }

    /// Returns a key's remaining time to live.
    fn left(&self, key: &[u8], in_ms: bool) -> i64 {
        let Some(deadline) = self.deadlines.of(key) else { return self.without_deadline(key) };
        let left_ms = deadline.due_ms - self.deadlines.now_ms;
        let left = if in_ms { left_ms } else { left_ms.saturating_add(500) / 1_000 };
        i64::try_from(left).unwrap_or(i64::MAX)
    }
}

/// Returns the approximate size of a response, in bytes.
pub(super) fn answer_bytes(answer: &Word) -> usize {
    let length = |value: &Option<Vec<u8>>| value.as_ref().map_or(0, Vec::len) + 5;
    match answer {
        Word::Value(value) => length(value),
        Word::Values(values) => values.iter().map(length).sum(),
        Word::Reply(reply) => reply.size(),
        _ => 0,
    }
}

/// Returns whether changing a deadline from `before` to `after` satisfies `when`. Deadlines are
/// compared on the group's clock, but equal Unix timestamps count as equal regardless of command
/// latency.
fn is_then(when: When, before: Option<Deadline>, after: Option<Deadline>) -> bool {
    let is_same = |a: Deadline, b: Deadline| a.unix_ms == b.unix_ms;
    let is_sooner = |a: Option<Deadline>, b: Option<Deadline>| match (a, b) {
        (Some(a), Some(b)) => a.due_ms < b.due_ms && !is_same(a, b),
        (a, b) => a.is_some() && b.is_none(),
    };
    match when {
        When::Always => true,
        When::IsPersistent => before.is_none(),
        When::IsVolatile => before.is_some(),
        When::IsLater => is_sooner(before, after),
        When::IsSooner => is_sooner(after, before),
        When::IsVolatileAndSooner => before.is_some() && is_sooner(after, before),
    }
}

/// Parses an integer, accepting only its canonical decimal form.
pub(crate) fn integer(text: &[u8]) -> Option<i64> {
    let number: i64 = std::str::from_utf8(text).ok()?.parse().ok()?;
    (number.to_string().as_bytes() == text).then_some(number)
}
