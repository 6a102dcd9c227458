//! The in-memory representation of a key-value pair.

use std::cmp::Ordering;
use std::sync::Arc;

use squall_node::hash_bytes;
use squall_replica::Hashed;

use super::strings::value::{PagedString, StringRef};

/// A value of at least this size is stored apart from its key.
const LONG_BYTES_MIN: usize = 4 << 10;

/// A value that is stored apart from its key, so that it can be changed in place or renamed without
/// being copied. Its pair then has an empty value.
pub(super) type LongValue = Option<Arc<PagedString>>;

/// An entry of the table of keys.
pub(super) type Row = (KeyValuePair, LongValue);

pub(super) fn new_row(key: &[u8], value: &[u8]) -> Row {
    match value.len() {
        ..LONG_BYTES_MIN => (KeyValuePair::new(key, value), None),
        _ => (KeyValuePair::new(key, &[]), Some(Arc::new(PagedString::new(value)))),
    }
}

pub(super) fn row_value((pair, long): &Row) -> StringRef<'_> {
    long.as_ref().map_or_else(|| StringRef::short(pair.key_and_value().1), |long| long.contents())
}

/// Returns the size of a row's snapshot encoding.
pub(super) fn encoded_size((pair, long): &Row) -> usize {
    pair.bytes.len() + long.as_ref().map_or(0, |long| long.contents().len())
}

/// Writes a row in its snapshot encoding.
pub(super) fn write_row((pair, long): &Row, sink: &mut dyn FnMut(&[u8])) {
    let Some(long) = long else { return sink(&pair.bytes) };
    let value = long.contents();

    // Replicas compare a hash of each piece, so the row must be a single one.
    let mut bytes = Vec::with_capacity(pair.bytes.len() + value.len());
    bytes.extend_from_slice(&pair.bytes[..pair.bytes.len() - size_of::<u32>()]);
    bytes.extend(u32::try_from(value.len()).expect("a value is shorter than 4 GiB").to_le_bytes());
    for (_, slice) in value.slices(0..value.len()) {
        bytes.extend_from_slice(slice);
    }
    sink(&bytes);
}

/// A key-value pair, stored in its snapshot encoding: key length, key, value length, value. Pairs
/// are ordered by key hash first, so a lookup reads the bytes of only one pair.
#[derive(Clone, Debug)]
pub(super) struct KeyValuePair {
    pub(super) hash: u64,
    pub(super) bytes: Arc<[u8]>,
}

impl KeyValuePair {
    pub(super) fn new(key: &[u8], value: &[u8]) -> Self {
        // Allocate the `Arc` directly, since converting from a `Vec` would allocate again and copy.
        let mut bytes: Arc<[u8]> = std::iter::repeat_n(0, 8 + key.len() + value.len()).collect();
        let (first, second) = Arc::make_mut(&mut bytes).split_at_mut(4 + key.len());
        for (place, part) in [(first, key), (second, value)] {
            let length = u32::try_from(part.len()).expect("a request is shorter than 4 GiB");
            place[..4].copy_from_slice(&length.to_le_bytes());
            place[4..].copy_from_slice(part);
        }
        Self { hash: hash_bytes(key), bytes }
    }

    /// Replaces the value in place, if the new one has the same size and no view shares the pair.
    pub(super) fn overwrite(&mut self, value: &[u8]) -> Option<()> {
        let start = self.bytes.len()
            - Some(self.key_and_value().1.len()).filter(|old| *old == value.len())?;
        Arc::get_mut(&mut self.bytes).map(|bytes| bytes[start..].copy_from_slice(value))
    }

    /// Loads the start of the pair into the CPU cache.
    pub(super) fn prefetch(&self) {
        let last = self.bytes.len() - 1;
        for offset in [0, 48, 112, 176] {
            std::hint::black_box(self.bytes[last.min(offset)]);
        }
    }

    /// Returns a lower bound for all pairs whose hash is at least `hash`.
    pub(super) fn lower_bound(hash: u64) -> Self {
        Self { hash, ..Self::new(&[], &[]) }
    }

    pub(super) fn key_and_value(&self) -> (&[u8], &[u8]) {
        let (length, rest) =
            self.bytes.split_first_chunk().expect("a pair starts with the key length");
        let (key, rest) = rest.split_at(u32::from_le_bytes(*length) as usize);
        (key, &rest[4..])
    }
}

impl Hashed for KeyValuePair {
    fn number(&self) -> u64 {
        self.hash
    }
}

impl Ord for KeyValuePair {
    fn cmp(&self, other: &Self) -> Ordering {
        let by_key = || self.key_and_value().0.cmp(other.key_and_value().0);
        self.hash.cmp(&other.hash).then_with(by_key)
    }
}

impl PartialOrd for KeyValuePair {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Eq for KeyValuePair {}

impl PartialEq for KeyValuePair {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}
