//! Memory accounting: the size of the data, and how much a command can add to it.

use squall_replica::Table;

use super::{Database, Store, VALUE_BYTES_MAX};
use crate::commands::{keys_of, split_call};
use crate::message::Word;
use crate::words::Change;
use crate::words::databases::{IN_DATABASE, SELECT, START_IN};

/// Estimated overhead of one table entry: pointers, reference counts and allocator headers.
pub(super) const ENTRY_BYTES: usize = 96;

/// The size of each collection, by id. It is derived from the data and is not stored in snapshots.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Sizes {
    each: Table<u64, usize>,
    pub(super) total: usize,
}

impl Sizes {
    pub(super) fn of(&self, number: u64) -> usize {
        self.each.get(&number).map_or(0, |(_, bytes)| *bytes)
    }

    pub(super) fn change(&mut self, number: u64, added: usize, removed: usize) {
        if added == removed {
            return;
        }
        match self.of(number) + added - removed {
            0 => drop(self.each.remove(&number)),
            bytes => drop(self.each.insert(number, bytes)),
        }
        self.total = self.total + added - removed;
    }
}

/// Returns whether a request adds no data, and can thus be accepted when memory or disks are full.
pub(crate) fn only_removes(request: &Word) -> bool {
    match request {
        Word::Del(_) | Word::DelIfEq { .. } | Word::Get(_) | Word::Ask(_) | Word::Refuse(_) => true,
        Word::Change(Change::Call(words)) => {
            split_call(words).is_some_and(|(command, _)| command.frees_space)
        }
        Word::Change(Change::Merge { new, .. }) => new.value.is_none(),
        Word::Change(change) => matches!(
            change,
            Change::GetDel(_)
                | Change::GetEx { .. }
                | Change::FlushAll
                | Change::Ttl { .. }
                | Change::Expire { .. }
                | Change::Watch
                | Change::Announce(None)
        ),
        Word::Exec(transaction) => transaction.words.iter().all(only_removes),
        _ => false,
    }
}

impl Store {
    /// Returns how much memory a request can add beyond its own size.
    pub(super) fn growth_by(&self, request: &Word) -> usize {
        let Word::Exec(transaction) = request else { return self.first.growth_by(request) };
        let mut selected = 0;
        let growth = |word: &Word| {
            selected = [IN_DATABASE, START_IN, SELECT]
                .iter()
                .find_map(|name| word.selected_by(name))
                .unwrap_or(selected);
            self.database(selected).unwrap_or(&self.first).growth_by(word)
        };
        transaction.words.iter().map(growth).sum()
    }
}

impl Database {
    pub(super) fn data_bytes(&self) -> usize {
        let others = self.versions.len() + self.collections.heads.len();
        self.text_bytes + self.collections.sizes.total + others * ENTRY_BYTES
    }

    /// Returns how much memory a command can add beyond its own size.
    fn growth_by(&self, command: &Word) -> usize {
        match command {
            Word::Change(Change::SetRange { key, offset, .. }) => {
                let end = usize::try_from(*offset).ok().filter(|end| *end <= VALUE_BYTES_MAX);
                end.unwrap_or(0).saturating_sub(self.value(key).map_or(0, <[u8]>::len))
            }
            Word::Change(Change::Call(words))
                if split_call(words).is_some_and(|(command, _)| command.copies) =>
            {
                let size = |key: &[u8]| match self.collections.head(key) {
                    Some(head) => self.collections.sizes.of(head.number),
                    None => self.value(key).map_or(0, <[u8]>::len),
                };
                // The destination counts too, which overestimates the growth.
                keys_of(words).into_iter().map(size).sum()
            }
            // A bit offset can extend a value to its maximum size.
            _ if command.call("setbit").or_else(|| command.call("bitfield")).is_some() => {
                VALUE_BYTES_MAX
            }
            Word::Change(Change::Call(words) | Change::MSet { pairs: words, .. }) => {
                words.len() * ENTRY_BYTES
            }
            _ => ENTRY_BYTES,
        }
    }
}
