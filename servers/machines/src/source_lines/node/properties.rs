//! Reads the own properties of V8's objects, and the variables of its scopes.

use super::heap::{ARRAY_DATA, ARRAY_LENGTH, Heap, STRING_LENGTH, Type};

/// The offsets in a map, which describes the objects of one shape.
const MAP_SIZES: u64 = 8;
const MAP_FLAGS: u64 = 16;
const MAP_DESCRIPTORS: u64 = 40;
const IS_DICTIONARY: u32 = 1 << 21;
const DESCRIPTOR_COUNT_SHIFT: u32 = 10;
/// A descriptor and a dictionary's entry both have three words, of which the key is the first.
const ENTRY_BYTES: u64 = 24;
const IS_NOT_FIELD: u64 = 1 << 5;
const FIELD_INDEX_SHIFT: u32 = 19;
const INDEX_MASK: u64 = 0x3ff;
/// The offset of an object's further properties, and that of a dictionary's first entry.
const PROPERTIES: u64 = 8;
const FIRST_ENTRY: u64 = ARRAY_DATA + 48;
const SYMBOL_NAME: u64 = 16;
const CELL_VALUE: u64 = 8;
/// The offsets of a scope's outer scope, and of its first variable.
const OUTER_SCOPE: u64 = 24;
const FIRST_VARIABLE: u64 = 32;

/// Further entries of a dictionary, variables and outer scopes are not searched.
const ENTRIES_MAX: u64 = 512;
const VARIABLES_MAX: u64 = 64;
const SCOPES_MAX: usize = 32;

impl Heap<'_> {
    /// Returns the field of a property. The name of a symbol or a private field counts too.
    pub(super) fn property(&self, object: u64, name: &str) -> Option<u64> {
        let map = self.any_object(object)?;
        let flags = self.process.u32(map + MAP_FLAGS)?;
        let find_key = |first: u64, count: u64| {
            let mut entries = (0..count.min(ENTRIES_MAX)).map(|index| first + ENTRY_BYTES * index);
            entries.find(|entry| self.is_key(*entry, name))
        };

        if flags & IS_DICTIONARY != 0 {
            let table = self.any_object(object + PROPERTIES)?;
            let end = ARRAY_DATA + 8 * self.integer(table + ARRAY_LENGTH)?;
            let entry = find_key(table + FIRST_ENTRY, end.checked_sub(FIRST_ENTRY)? / ENTRY_BYTES)?;
            return Some(entry + 8);
        }

        let first = self.any_object(map + MAP_DESCRIPTORS)? + self.layout.first_descriptor;
        let entry = find_key(first, u64::from(flags >> DESCRIPTOR_COUNT_SHIFT) & INDEX_MASK)?;
        let details = self.integer(entry + 8).filter(|details| details & IS_NOT_FIELD == 0)?;

        // The first fields are within the object, and the others in an array.
        let [words, first_word] = self.process.array(map + MAP_SIZES)?.map(u64::from);
        let word = first_word + (details >> FIELD_INDEX_SHIFT & INDEX_MASK);
        match word.checked_sub(words) {
            None => Some(object + 8 * word),
            Some(index) => Some(self.any_object(object + PROPERTIES)? + ARRAY_DATA + 8 * index),
        }
    }

    /// Returns the value of a property, if it is a plain object.
    pub(super) fn member(&self, object: u64, name: &str) -> Option<u64> {
        self.object(self.property(object, name)?, Type::Plain)
    }

    fn is_key(&self, field: u64, name: &str) -> bool {
        let field = self.object(field, Type::Symbol).map_or(field, |symbol| symbol + SYMBOL_NAME);
        let length = self.any_object(field).and_then(|key| self.process.u32(key + STRING_LENGTH));
        length.is_some_and(|length| length as usize == name.len())
            && self.string(field).is_some_and(|key| key.into_iter().eq(name.encode_utf16()))
    }

    /// Returns a scope and those around it, except for that of the module and the global one.
    pub(super) fn local_scopes(&self, field: u64) -> Vec<u64> {
        let outer = |scope: &u64| self.scope(scope + OUTER_SCOPE);
        let mut scopes: Vec<_> =
            std::iter::successors(self.scope(field), outer).take(SCOPES_MAX).collect();
        scopes.truncate(scopes.len().saturating_sub(2));
        scopes
    }

    /// Returns the fields of a scope's variables.
    pub(super) fn variables(&self, scope: u64) -> impl Iterator<Item = u64> {
        let slots = self.integer(scope + ARRAY_LENGTH).unwrap_or(0).min(VARIABLES_MAX);
        let fields = (scope + FIRST_VARIABLE..scope + ARRAY_DATA + 8 * slots).step_by(8);
        fields.map(|field| self.object(field, Type::Cell).map_or(field, |cell| cell + CELL_VALUE))
    }

    /// Returns the fields within an object, which are all those of a literal.
    pub(super) fn inline_fields(&self, object: u64) -> impl Iterator<Item = u64> {
        let sizes = self.any_object(object).and_then(|map| self.process.array(map + MAP_SIZES));
        let [words, first_word] = sizes.unwrap_or_default().map(u64::from);
        (first_word..words).map(move |word| object + 8 * word)
    }

    /// Returns the fields of an array's elements.
    pub(super) fn elements(&self, array: u64) -> impl Iterator<Item = u64> {
        let length = self.integer(array + ARRAY_LENGTH).unwrap_or(0).min(VARIABLES_MAX);
        (0..length).map(move |index| array + ARRAY_DATA + 8 * index)
    }
}
