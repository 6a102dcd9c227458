//! Execution of read-only commands.

use squall_node::Refusal;

use super::glob::Pattern;
use super::keys::ONLY_STREAMS;
use super::pair::KeyValuePair;
use super::{Database, StringRef, not_a_request_error};
use crate::commands::{Handler, split_call};
use crate::message::Command;
use crate::operations::{Query, Reply, TypeFilter};
use crate::store::ValueType;
use crate::store::limits::Limit;

/// Approximate maximum size of a response, which matches the limit for requests.
pub(super) const RESPONSE_BYTES_MAX: usize = 12 << 20;
/// `KEYS` is refused if the store has more keys than this, because it would stall all other
/// clients.
const KEYS_MAX: usize = 1_000_000;
/// Maximum number of keys that one `SCAN` examines, regardless of its `COUNT`.
const SCANNED_MAX: u64 = 10_000;
/// A `SCAN` page ends once its keys total this many bytes.
const PAGE_BYTES_MAX: usize = 1 << 20;
/// Number of hash bits in a cursor, limited because some clients store cursors as floats.
const CURSOR_BITS: u32 = 53;

impl Database {
    pub(super) fn execute_query(&self, question: &Query) -> Result<Command, Refusal> {
        Ok(match question {
            Query::Get(key) => Command::Value(self.string_value(key)?.map(StringRef::to_vec)),
            Query::MGet(keys) => return self.get_many(keys),
            Query::Exists(keys) => {
                Command::Changed(keys.iter().filter(|key| self.value(key).is_some()).count() as u64)
            }
            Query::StrLen(key) => {
                Command::Changed(self.string_value(key)?.map_or(0, StringRef::len) as u64)
            }
            Query::GetRange { key, first, last } => {
                let value = self.string_value(key)?.unwrap_or_default();
                Command::Value(Some(substring(value, *first, *last)))
            }
            Query::DbSize => {
                Command::Changed((self.pairs.len() - self.deadlines.expired_count()) as u64)
            }
            Query::Type(key) => match self.value_type(key) {
                kind @ (None | Some(ValueType::String)) => Command::Type(kind.is_some()),
                Some(kind) => Command::Reply(kind.kind().map_or_else(
                    || Reply::from_encoded(format!("+{}\r\n", kind.name()).into()),
                    Reply::Type,
                )),
            },
            Query::Call(words) => {
                let (command, args) = split_call(words).ok_or_else(not_a_request_error)?;
                let Handler::Query(query) = command.handler else {
                    return Err(not_a_request_error());
                };
                let reply = query(self, command.name, args)?;
                if reply.size() > RESPONSE_BYTES_MAX {
                    return Err(Limit::ReplyElements.error());
                }
                Command::Reply(reply)
            }
            Query::Keys(pattern) => return self.matching_keys(pattern),
            Query::Scan { cursor, pattern, count, kind } => {
                let pattern = Pattern::new(pattern.as_deref())?;
                let is_of_kind = |key: &[u8]| match kind {
                    TypeFilter::None => {
                        count & ONLY_STREAMS != 0 && self.value_type(key) == Some(ValueType::Stream)
                    }
                    TypeFilter::All => true,
                    TypeFilter::Of(kind) => {
                        self.value_type(key).and_then(ValueType::kind) == Some(*kind)
                    }
                };
                let page = self.scan_keys(*cursor, count & !ONLY_STREAMS, |key| {
                    pattern.matches(key) && is_of_kind(key)
                });
                pattern.check_budget(page)?
            }
            Query::ExpireTime(key) => {
                let at_ms = self.expires_at(key);
                Command::Number(if at_ms < 0 { at_ms } else { at_ms.saturating_add(500) / 1_000 })
            }
            Query::PExpireTime(key) => Command::Number(self.expires_at(key)),
        })
    }

    /// Returns a key's expiry time, in milliseconds since the Unix epoch.
    fn expires_at(&self, key: &[u8]) -> i64 {
        let unix_ms = self.deadlines.get(key).map(|it| i64::try_from(it.unix_ms));
        unix_ms.map_or_else(|| self.no_deadline_code(key), |it| it.unwrap_or(i64::MAX))
    }

    /// Returns Redis's code for a key without a deadline: -1 if it never expires, -2 if it does not
    /// exist.
    pub(super) fn no_deadline_code(&self, key: &[u8]) -> i64 {
        if self.value(key).is_some() { -1 } else { -2 }
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Result<Command, Refusal> {
        let mut left = RESPONSE_BYTES_MAX;
        let mut values = Vec::with_capacity(keys.len());
        for key in keys {
            // Keys of other types read as nil.
            let value = self.string_value(key).unwrap_or_default();
            left = left
                .checked_sub(value.map_or(0, StringRef::len))
                .ok_or_else(|| Limit::ReplyKeys.error())?;
            values.push(value.map(StringRef::to_vec));
        }
        Ok(Command::Values(values))
    }

    fn matching_keys(&self, pattern: &[u8]) -> Result<Command, Refusal> {
        let pattern = Pattern::new(Some(pattern))?;
        let too_many = || Limit::KeysListed.error();
        if self.pairs.len() > KEYS_MAX {
            return Err(too_many());
        }
        let (mut left, mut keys) = (RESPONSE_BYTES_MAX, Vec::new());
        for (pair, _) in self.pairs.iter() {
            let (key, _) = pair.key_and_value();
            if pattern.matches(key) && !self.deadlines.is_expired(key) {
                left = left.checked_sub(key.len() + 5).ok_or_else(too_many)?;
                keys.push(Some(key.to_vec()));
            }
        }
        pattern.check_budget(Command::Values(keys))
    }

    /// Returns a page of keys starting at the cursor. The cursor is a prefix of a key's hash and is
    /// independent of other keys, so a key that exists throughout the scan is always returned.
    fn scan_keys(&self, cursor: u64, count: u64, is_meant: impl Fn(&[u8]) -> bool) -> Command {
        let place = |number: u64| number >> (u64::BITS - CURSOR_BITS);
        let first = KeyValuePair::lower_bound(cursor << (u64::BITS - CURSOR_BITS));
        let (mut keys, mut seen, mut bytes, mut last) = (Vec::new(), 0, 0, cursor);
        if cursor > place(u64::MAX) {
            return Command::Page { next: 0, keys };
        }
        for (pair, _) in self.pairs.range_from(&first) {
            let at = place(pair.hash);
            let is_full = seen >= count.min(SCANNED_MAX) || bytes >= PAGE_BYTES_MAX;
            // Keys with the same cursor value must be on the same page.
            if is_full && at > last {
                return Command::Page { next: at, keys };
            }
            (seen, last) = (seen + 1, at);
            let (key, _) = pair.key_and_value();
            if is_meant(key) && !self.deadlines.is_expired(key) {
                bytes += key.len();
                keys.push(key.to_vec());
            }
        }
        Command::Page { next: 0, keys }
    }
}

/// Returns the bytes from `first` to `last`, inclusive. Negative offsets count from the end.
fn substring(value: StringRef<'_>, first: i64, last: i64) -> Vec<u8> {
    if first < 0 && last < 0 && first > last {
        return Vec::new();
    }
    let length = i64::try_from(value.len()).unwrap_or(i64::MAX);
    let place = |at: i64| if at < 0 { at.saturating_add(length).max(0) } else { at };
    let at = |place: i64| usize::try_from(place).unwrap_or(usize::MAX);
    let (first, end) = (at(place(first)), at(place(last).saturating_add(1)).min(value.len()));
    value.copy_range(first..end)
}
