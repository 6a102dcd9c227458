//! Reads CPython's objects. A `field` is the address of a reference to one.

use std::iter::successors;

use super::super::process::Process;
use super::layouts::{Attributes, Layout};
use super::{OBJECT_LENGTH, REFERENCE_TAG};

/// The offsets that all known versions share.
const OBJECT_TYPE: u64 = 8;
const TYPE_NAME: u64 = 24;
const TYPE_BASE: u64 = 256;
const TYPE_DICTIONARY_OFFSET: u64 = 288;
const STRING_STATE: u64 = 32;
const LIST_ITEMS: u64 = 24;
const CELL_VALUE: u64 = 16;
const DICTIONARY_VALUES: u64 = 40;
const INLINE_VALUES: u64 = 24;

/// A longer string is not read, nor are further items, attributes and base classes.
const NAME_CHARS_MAX: u64 = 4_096;
const ITEMS_MAX: u64 = 16;
const BASES_MAX: usize = 4;

#[derive(Clone, Copy)]
pub(super) struct Objects<'a> {
    pub(super) process: &'a Process,
    pub(super) layout: Layout,
}

impl Objects<'_> {
    pub(super) fn any_object(&self, field: u64) -> Option<u64> {
        self.process.word(field).map(|reference| reference & !REFERENCE_TAG)
    }

    pub(super) fn object(&self, field: u64, type_name: &str) -> Option<u64> {
        self.any_object(field).filter(|object| self.has_type(*object, type_name))
    }

    pub(super) fn has_type(&self, object: u64, name: &str) -> bool {
        self.process.word(object + OBJECT_TYPE).is_some_and(|class| self.is_named(class, name))
    }

    /// Like [`Objects::has_type`], but accepts a subclass.
    pub(super) fn is_instance(&self, object: u64, name: &str) -> bool {
        let base = |class: &u64| self.process.word(class + TYPE_BASE);
        let classes = successors(self.process.word(object + OBJECT_TYPE), base);
        classes.take(BASES_MAX).any(|class| self.is_named(class, name))
    }

    fn is_named(&self, class: u64, expected: &str) -> bool {
        let address = self.process.word(class + TYPE_NAME);
        let name = address.and_then(|name| self.process.bytes(name, expected.len() as u64 + 1));
        name.is_some_and(|name| name.strip_suffix(b"\0") == Some(expected.as_bytes()))
    }

    /// Returns the objects in consecutive fields.
    pub(super) fn array(&self, start: u64, length: u64) -> Vec<u64> {
        (0..length.min(ITEMS_MAX)).filter_map(|index| self.any_object(start + 8 * index)).collect()
    }

    /// Returns the first items of a tuple or a list.
    pub(super) fn items(&self, object: u64) -> Vec<u64> {
        let start = match self.has_type(object, "tuple") {
            true => Some(object + self.layout.tuple_items),
            false => {
                self.process.word(object + LIST_ITEMS).filter(|_| self.has_type(object, "list"))
            }
        };
        let length = self.process.word(object + OBJECT_LENGTH);
        start.zip(length).map(|(start, length)| self.array(start, length)).unwrap_or_default()
    }

    /// Returns the values of the variables that a function has captured.
    pub(super) fn captured(&self, function: u64) -> Vec<u64> {
        let closure = self.object(function + self.layout.closure, "tuple");
        let cells = closure.map(|closure| self.items(closure)).unwrap_or_default();
        cells.into_iter().filter_map(|cell| self.cell_value(cell)).collect()
    }

    pub(super) fn cell_value(&self, cell: u64) -> Option<u64> {
        self.any_object(cell + CELL_VALUE).filter(|_| self.has_type(cell, "cell"))
    }

    /// Returns an instance's first attribute of a type. The instance must have such an attribute,
    /// because the search does not know where its attributes end.
    pub(super) fn attribute(&self, instance: u64, type_name: &str) -> Option<u64> {
        self.attributes(instance).into_iter().find(|value| self.has_type(*value, type_name))
    }

    /// Returns the values of an instance's attributes, which other words may follow.
    pub(super) fn attributes(&self, instance: u64) -> Vec<u64> {
        let word = |address: u64| self.process.word(address);
        let offset = word(instance + OBJECT_TYPE)
            .and_then(|class| self.process.array(class + TYPE_DICTIONARY_OFFSET))
            .map_or(0, i64::from_le_bytes);
        let start = match self.layout.attributes {
            // A class with `__slots__` has no dictionary.
            _ if offset == 0 && !self.has_managed_dictionary(instance) => {
                Some(instance + OBJECT_LENGTH)
            }
            Attributes::Dictionary => instance
                .checked_add_signed(offset)
                .and_then(word)
                .and_then(|dictionary| word(dictionary + DICTIONARY_VALUES)),
            Attributes::Separate(distance) => {
                instance.checked_sub(distance).and_then(word).map(|values| values + values % 2)
            }
            Attributes::Inline => Some(instance + INLINE_VALUES),
        };
        start.map(|start| self.array(start, ITEMS_MAX)).unwrap_or_default()
    }

    fn has_managed_dictionary(&self, instance: u64) -> bool {
        const TYPE_FLAGS: u64 = 168;
        const IS_MANAGED: u32 = 1 << 4;

        let class = self.process.word(instance + OBJECT_TYPE);
        let flags = class.and_then(|class| self.process.u32(class + TYPE_FLAGS));
        flags.is_some_and(|flags| flags & IS_MANAGED != 0)
    }

    /// Reads the `str` to which a field refers; see PEP 393.
    pub(super) fn string(&self, field: u64) -> Option<String> {
        const IS_COMPACT: u8 = 1 << 5;
        const IS_ASCII: u8 = 1 << 6;

        let process = self.process;
        let string = process.word(field)?;
        let length = u64::from(process.u32(string + OBJECT_LENGTH)?);
        let [state] = process.array(string + STRING_STATE)?;
        let width = state >> 2 & 7;
        if length > NAME_CHARS_MAX || state & IS_COMPACT == 0 || ![1, 2, 4].contains(&width) {
            return None;
        }

        let [ascii, other] = self.layout.characters;
        if state & IS_ASCII != 0 {
            return String::from_utf8(process.bytes(string + ascii, length)?).ok();
        }
        let bytes = process.bytes(string + other, length * u64::from(width))?;
        let to_number = |it: &[u8]| it.iter().rfold(0, |high, low| high << 8 | u32::from(*low));
        bytes.chunks(width.into()).map(to_number).map(char::from_u32).collect()
    }
}
