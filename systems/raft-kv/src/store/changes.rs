//! Dispatch of the writes to one database. A refused command has no effect.

use squall_node::{Refusal, code};
use squall_replica::groups::Versioned;

use super::{Database, no_request, refused};
use crate::commands::{Handler, split_call};
use crate::message::Word;
use crate::words::{Change, Classes, Expiry, Reply};

impl Database {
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
                self.flush();
                Ok(Word::Done(true))
            }
            Change::Expire { key, expiry, when } => Ok(self.expire(key, *expiry, *when)),
            Change::Extend { .. } => self.extend(change),
            Change::Ttl { key, in_ms } => Ok(Word::Number(self.left(key, *in_ms))),
            Change::Call(words) => self.call(words).map(Word::Reply),
            Change::Watch => {
                self.watches.are_on = true;
                Ok(Word::Watched(super::transactions::watch_token(self.number, self.watches.now)))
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

    /// Executes a command that is given as its words.
    pub(super) fn call(&mut self, words: &[Vec<u8>]) -> Result<Reply, Refusal> {
        let (command, args) = split_call(words).ok_or_else(no_request)?;
        let Handler::Update(update) = command.handler else { return Err(no_request()) };
        update(self, command.name, args)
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

    /// Returns whether the key's existence satisfies the `only_if` condition.
    fn is_as_meant(&self, key: &[u8], only_if: Option<bool>) -> bool {
        only_if.is_none_or(|must_be| self.value(key).is_some() == must_be)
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

/// Parses an integer, accepting only its canonical decimal form.
pub(crate) fn integer(text: &[u8]) -> Option<i64> {
    let number: i64 = std::str::from_utf8(text).ok()?.parse().ok()?;
    (number.to_string().as_bytes() == text).then_some(number)
}
