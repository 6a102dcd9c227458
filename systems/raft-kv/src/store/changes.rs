//! Dispatch of the writes to one database. A refused command has no effect.

use squall_node::{Refusal, code};
use squall_replica::groups::Versioned;

use super::{Database, StringRef, command_error, not_a_request_error};
use crate::commands::{Handler, split_call};
use crate::message::Command;
use crate::operations::{Change, EventClasses, Expiry, Reply};

impl Database {
    pub(super) fn execute(&mut self, command: &Command) -> Result<Command, Refusal> {
        let answer = self.execute_write(command);
        if self.events.has_changes() {
            self.queue_events(command);
        }
        answer
    }

    fn execute_write(&mut self, command: &Command) -> Result<Command, Refusal> {
        Ok(match command {
            Command::Set { key, value, only_if } => {
                let is_meant = self.meets_existence_condition(key, *only_if);
                if is_meant {
                    self.set(key, value, Expiry::Never);
                }
                Command::Done(is_meant)
            }
            Command::Del(keys) => {
                let gone = keys.iter().filter(|key| self.remove(key));
                Command::Changed(gone.count() as u64)
            }
            Command::Cas { key, expected, new } => {
                self.string_value(key)?;
                Command::Changed(u64::from(self.compare_and_swap(key, expected, new).is_ok()))
            }
            Command::Swap { key, expected, new, create } => match self
                .compare_and_swap(key, expected, new)
            {
                Err(None) if *create => {
                    self.set(key, new, Expiry::Never);
                    Command::Changed(1)
                }
                Ok(()) => Command::Changed(1),
                Err(None) => {
                    let text = "the key does not exist".to_owned();
                    return Err(Refusal { code: code::KEY_DOES_NOT_EXIST, text });
                }
                Err(Some(value)) => {
                    let value = value.to_vec();
                    let [expected, value] =
                        [expected, &value].map(|it| String::from_utf8_lossy(it));
                    return Err(command_error(&format!("expected {expected}, but had {value}")));
                }
            },
            Command::DelIfEq { key, expected } => {
                let is_meant = self.string_value(key)?.is_some_and(|it| it.equals(expected));
                Command::Changed(u64::from(is_meant && self.remove(key)))
            }
            Command::Change(change) => return self.apply_change(change),

            _ => return Err(not_a_request_error()),
        })
    }

    fn apply_change(&mut self, change: &Change) -> Result<Command, Refusal> {
        match change {
            Change::Set { key, value, only_if, expiry, gives_old } => {
                let old =
                    if *gives_old { self.string_value(key)?.map(StringRef::to_vec) } else { None };
                let is_meant = self.meets_existence_condition(key, *only_if);
                if is_meant {
                    self.set(key, value, *expiry);
                }
                Ok(if *gives_old { Command::Value(old) } else { Command::Done(is_meant) })
            }
            Change::MSet { pairs, only_new } => Ok(self.set_all(pairs, *only_new)),
            Change::IncrBy { key, by } => self.increment_by(key, *by),
            Change::IncrByFloat { key, by } => self.increment_float(key, by),
            Change::Append { key, tail } => {
                self.set_range(key, self.string_value(key)?.map_or(0, StringRef::len), tail)
            }
            Change::SetRange { key, part, .. } if part.is_empty() => {
                Ok(Command::Changed(self.string_value(key)?.map_or(0, StringRef::len) as u64))
            }
            Change::SetRange { key, offset, part } => {
                self.set_range(key, usize::try_from(*offset).unwrap_or(usize::MAX), part)
            }
            Change::GetDel(key) => {
                let value = self.string_value(key)?.map(StringRef::to_vec);
                self.remove(key);
                Ok(Command::Value(value))
            }
            Change::GetEx { key, expiry } => {
                let value = self.string_value(key)?.map(StringRef::to_vec);
                let stays = match expiry {
                    Expiry::Never => self.deadlines.get(key).is_none(),
                    expiry => *expiry == Expiry::Unchanged,
                };
                if value.is_some() && !stays {
                    self.notify_key_changed(key);
                    self.deadlines.apply_expiry(key, *expiry);
                }
                Ok(Command::Value(value))
            }
            Change::Rename { key, to, only_new } => self.rename(key, to, *only_new),
            Change::FlushAll => {
                self.flush();
                Ok(Command::Done(true))
            }
            Change::Expire { key, expiry, when } => Ok(self.set_expiry(key, *expiry, *when)),
            Change::Extend { .. } => self.extend_expiry(change),
            Change::Ttl { key, in_ms } => Ok(Command::Number(self.time_to_live(key, *in_ms))),
            Change::Call(words) => self.execute_raw_command(words).map(Command::Reply),
            Change::Watch => {
                self.watches.is_enabled = true;
                Ok(Command::Watched(super::transactions::watch_token(
                    self.number,
                    self.watches.current_index,
                )))
            }
            Change::Merge { key, new } => Ok(Command::Done(self.merge_version(key, new))),
            Change::Announce(Some(classes)) => {
                self.events.classes = *classes;
                Ok(Command::Done(true))
            }
            Change::Announce(None) => {
                let setting = (EventClasses::SETTING.into(), self.events.classes.letters());
                Ok(Command::Reply(Reply::Pairs(vec![setting])))
            }
        }
    }

    /// Executes a command that is given as its words.
    pub(super) fn execute_raw_command(&mut self, words: &[Vec<u8>]) -> Result<Reply, Refusal> {
        let (command, args) = split_call(words).ok_or_else(not_a_request_error)?;
        let Handler::Update(update) = command.handler else { return Err(not_a_request_error()) };
        update(self, command.name, args)
    }

    /// Applies a leaderless write if it is the newest for its key, and returns whether it was
    /// applied.
    fn merge_version(&mut self, key: &[u8], new: &Versioned) -> bool {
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
    fn meets_existence_condition(&self, key: &[u8], only_if: Option<bool>) -> bool {
        only_if.is_none_or(|must_be| self.value(key).is_some() == must_be)
    }
}

/// Returns the approximate size of a response, in bytes.
pub(super) fn response_size(answer: &Command) -> usize {
    let length = |value: &Option<Vec<u8>>| value.as_ref().map_or(0, Vec::len) + 5;
    match answer {
        Command::Value(value) => length(value),
        Command::Values(values) => values.iter().map(length).sum(),
        Command::Reply(reply) => reply.size(),
        Command::Results(Some(results)) => results.iter().flatten().map(response_size).sum(),
        _ => 0,
    }
}

/// Parses an integer, accepting only its canonical decimal form.
pub(crate) fn parse_i64(text: &[u8]) -> Option<i64> {
    let number: i64 = std::str::from_utf8(text).ok()?.parse().ok()?;
    let is_canonical = matches!(text, [b'0'] | [b'1'..=b'9', ..] | [b'-', b'1'..=b'9', ..]);
    is_canonical.then_some(number)
}
