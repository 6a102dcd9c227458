//! Validates the commands of a stream in a backup, so that no server refuses one during a restore.

use squall_collections::SortedSet;

use super::{CREATE_EMPTY, Id};
use crate::store::parse_i64;

/// The part of a stream that the latest command belongs to.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum StreamSection {
    #[default]
    Start,
    /// The `XADD` that creates an empty stream.
    Empty,
    Entries,
    /// `XSETID` and the groups.
    Groups,
    Expiry,
}

/// Follows the commands of one stream after its `DEL`.
#[derive(Default)]
pub(in crate::backup) struct Validator {
    part: StreamSection,
    /// The IDs of the entries, in ascending order.
    ids: Vec<Id>,
    groups: SortedSet<Vec<u8>>,
}

impl Validator {
    /// Returns whether the stream may end here.
    pub(in crate::backup) const fn is_complete(&self) -> bool {
        matches!(self.part, StreamSection::Groups | StreamSection::Expiry)
    }

    /// Returns whether a command is a valid continuation of the stream at `key`.
    pub(in crate::backup) fn accept(&mut self, command: &[Vec<u8>], key: &[u8]) -> bool {
        let words: Vec<&[u8]> = command.iter().map(Vec::as_slice).collect();
        let next = match words[..] {
            [b"XGROUP", action, other, group, ref args @ ..] if other == key => {
                self.check_group_command(action, group, args)
            }
            [name, other, ref args @ ..] if other == key => self.check_command(name, args),
            _ => None,
        };
        next.map(|part| self.part = part).is_some()
    }

    fn check_command(&mut self, name: &[u8], args: &[&[u8]]) -> Option<StreamSection> {
        let top = self.ids.last().copied().unwrap_or_default();
        match (self.part, name, args) {
            (StreamSection::Start, b"XADD", _) if args == CREATE_EMPTY => {
                Some(StreamSection::Empty)
            }
            (StreamSection::Start | StreamSection::Entries, b"XADD", [id, _, _, more @ ..]) => {
                self.ids
                    .push(Id::parse(id).filter(|id| *id > top && more.len().is_multiple_of(2))?);
                Some(StreamSection::Entries)
            }
            (
                StreamSection::Empty | StreamSection::Entries,
                b"XSETID",
                [last, b"ENTRIESADDED", added, b"MAXDELETEDID", deleted],
            ) => {
                let is_last = Id::parse(last)? >= top.max(Id::parse(deleted)?);
                (is_last && parse_count(added)? >= self.ids.len()).then_some(StreamSection::Groups)
            }
            (
                StreamSection::Groups,
                b"XCLAIM",
                [group, _, b"0", id, b"TIME", time, b"RETRYCOUNT", deliveries, b"FORCE", b"JUSTID"],
            ) => {
                parse_count(time).and(parse_count(deliveries))?;
                self.ids.binary_search(&Id::parse(id)?).ok()?;
                self.groups.contains(*group).then_some(StreamSection::Groups)
            }
            (StreamSection::Groups, b"PEXPIREAT", [time]) => {
                (parse_count(time)? > 0).then_some(StreamSection::Expiry)
            }
            _ => None,
        }
    }

    fn check_group_command(
        &mut self,
        action: &[u8],
        group: &[u8],
        args: &[&[u8]],
    ) -> Option<StreamSection> {
        let is_valid = match (self.part, action, args) {
            (StreamSection::Groups, b"CREATE", [id, b"ENTRIESREAD", read]) => {
                Id::parse(id).is_some()
                    && parse_i64(read)? >= -1
                    && self.groups.insert(group.to_vec())
            }
            (StreamSection::Groups, b"CREATECONSUMER", [_]) => self.groups.contains(group),
            _ => false,
        };
        is_valid.then_some(StreamSection::Groups)
    }
}

fn parse_count(text: &[u8]) -> Option<usize> {
    usize::try_from(parse_i64(text)?).ok()
}
