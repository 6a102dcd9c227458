//! Memory accounting: the size of the data, and how much a command can add to it.

use squall_replica::Table;

use super::strings::bitmaps;
use super::{Database, Store, StringRef, VALUE_BYTES_MAX};
use crate::commands::{command_keys, split_call};
use crate::message::Command;
use crate::operations::Change;
use crate::operations::databases::{IN_DATABASE, SELECT, START_IN_DATABASE};

/// Estimated overhead of one table entry: pointers, reference counts and allocator headers.
pub(super) const ENTRY_BYTES: usize = 96;

/// The size of each collection, by id. It is derived from the data and is not stored in snapshots.
#[derive(Clone, Debug, Default)]
pub(super) struct CollectionSizes {
    by_id: Table<u64, usize>,
    pub(super) total: usize,
    /// An upper bound on the size of an element. Replicas may have different bounds.
    pub(super) element_max: usize,
}

impl PartialEq for CollectionSizes {
    fn eq(&self, other: &Self) -> bool {
        self.by_id == other.by_id
    }
}

impl Eq for CollectionSizes {}

impl CollectionSizes {
    pub(super) fn get(&self, number: u64) -> usize {
        self.by_id.get(&number).map_or(0, |(_, bytes)| *bytes)
    }

    pub(super) fn adjust(&mut self, number: u64, added: usize, removed: usize) {
        self.element_max = self.element_max.max(added);
        self.adjust_total(number, added, removed);
    }

    /// Records a change of several elements. The caller must update `element_max`.
    pub(super) fn adjust_total(&mut self, number: u64, added: usize, removed: usize) {
        if added == removed {
            return;
        }
        match self.by_id.get_mut(&number) {
            Some(bytes) if *bytes + added > removed => *bytes = *bytes + added - removed,
            Some(_) => drop(self.by_id.remove(&number)),
            None => drop(self.by_id.insert(number, added - removed)),
        }
        self.total = self.total + added - removed;
    }
}

/// Returns whether a request adds no data, and can thus be accepted when memory or disks are full.
pub(crate) fn is_removal_only(request: &Command) -> bool {
    match request {
        Command::Del(_)
        | Command::DelIfEq { .. }
        | Command::Get(_)
        | Command::Ask(_)
        | Command::Refuse(_) => true,
        Command::Change(Change::Call(words)) => split_call(words).is_some_and(|(command, args)| {
            let is = |name: &[u8]| args.first().is_some_and(|it| it.eq_ignore_ascii_case(name));
            command.frees_space
                || command.name == "xgroup" && (is(b"destroy") || is(b"delconsumer"))
        }),
        Command::Change(Change::Merge { new, .. }) => new.value.is_none(),
        Command::Change(change) => matches!(
            change,
            Change::GetDel(_)
                | Change::GetEx { .. }
                | Change::Rename { .. }
                | Change::FlushAll
                | Change::Ttl { .. }
                | Change::Expire { .. }
                | Change::Watch
                | Change::Announce(None)
        ),
        Command::Exec(transaction) => transaction.words.iter().all(is_removal_only),
        _ => false,
    }
}

impl Store {
    /// Returns how much memory a request can add beyond its own size.
    pub(super) fn max_growth(&self, request: &Command) -> usize {
        let Command::Exec(transaction) = request else { return self.first.max_growth(request) };
        let mut selected = 0;
        let growth = |nested: &Command| {
            selected = [IN_DATABASE, START_IN_DATABASE, SELECT]
                .iter()
                .find_map(|name| nested.selected_database(name))
                .unwrap_or(selected);
            self.database(selected).unwrap_or(&self.first).max_growth(nested)
        };
        transaction.words.iter().map(growth).sum()
    }
}

impl Database {
    pub(super) fn data_bytes(&self) -> usize {
        let others = self.versions.len() + self.collections.metadata.len();
        self.text_bytes + self.collections.sizes.total + others * ENTRY_BYTES
    }

    /// Returns how much memory a command can add beyond its own size.
    pub(super) fn max_growth(&self, command: &Command) -> usize {
        if let Some((key, length)) = bitmaps::padded_length(command) {
            return length.saturating_sub(self.value(key).map_or(0, StringRef::len)) + ENTRY_BYTES;
        }

        match command {
            Command::Change(Change::SetRange { key, offset, .. }) => {
                let end = usize::try_from(*offset).ok().filter(|end| *end <= VALUE_BYTES_MAX);
                end.unwrap_or(0).saturating_sub(self.value(key).map_or(0, StringRef::len))
            }
            Command::Change(Change::Call(words))
                if split_call(words).is_some_and(|(command, _)| command.copies) =>
            {
                let size = |key: &[u8]| match self.collections.metadata(key) {
                    Some(head) => self.collections.sizes.get(head.id),
                    None => self.value(key).map_or(0, StringRef::len),
                };
                // The destination counts too, which overestimates the growth.
                command_keys(words).into_iter().map(size).sum()
            }
            Command::Change(Change::Call(words) | Change::MSet { pairs: words, .. }) => {
                words.len() * ENTRY_BYTES
            }
            _ => ENTRY_BYTES,
        }
    }
}
