//! The bytes of a string.
//!
//! A long string is stored in pages. Scripts, transactions and snapshots share it with the store,
//! so a change has to copy the pages that it touches, but never the whole string.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;

/// Copying one page costs about as much as copying the page list of the longest string.
const PAGE_BYTES: usize = 32 << 10;

type Page = Arc<Vec<u8>>;

/// Every page but the last is full, and none is empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::store) struct PagedString(Vec<Page>);

/// A borrowed string of any length.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::store) struct StringRef<'s> {
    full_pages: &'s [Page],
    /// The last page, or the whole of a short string.
    tail: &'s [u8],
}

impl PagedString {
    pub(in crate::store) fn new(bytes: &[u8]) -> Self {
        Self(bytes.chunks(PAGE_BYTES).map(|page| Arc::new(page.to_vec())).collect())
    }

    pub(in crate::store) fn contents(&self) -> StringRef<'_> {
        match self.0.split_last() {
            Some((tail, full_pages)) => StringRef { full_pages, tail },
            None => StringRef::default(),
        }
    }

    /// Appends zeros until the string has at least this length.
    pub(in crate::store) fn pad_to(&mut self, length: usize) {
        let old_length = self.contents().len();
        if length <= old_length {
            return;
        }

        self.0.resize_with(length.div_ceil(PAGE_BYTES), Page::default);
        for (index, within) in page_ranges(old_length..length) {
            let page = Arc::make_mut(&mut self.0[index]);
            if within.end > page.capacity() {
                // Spare room makes appending cheap. It is small, since the memory limit ignores it.
                page.reserve_exact(PAGE_BYTES.min(within.end + old_length / 16) - page.len());
            }
            page.resize(within.end, 0);
        }
    }

    /// Overwrites bytes that the string already has.
    pub(in crate::store) fn write(&mut self, offset: usize, mut bytes: &[u8]) {
        for (index, within) in page_ranges(offset..offset + bytes.len()) {
            let (part, rest) = bytes.split_at(within.len());
            Arc::make_mut(&mut self.0[index])[within].copy_from_slice(part);
            bytes = rest;
        }
    }
}

impl<'s> StringRef<'s> {
    pub(in crate::store) const fn short(bytes: &'s [u8]) -> Self {
        assert!(bytes.len() <= PAGE_BYTES, "a long string is stored in pages");
        Self { full_pages: &[], tail: bytes }
    }

    pub(in crate::store) const fn len(self) -> usize {
        self.full_pages.len() * PAGE_BYTES + self.tail.len()
    }

    pub(in crate::store) const fn is_empty(self) -> bool {
        self.tail.is_empty()
    }

    pub(in crate::store) fn get(self, offset: usize) -> Option<u8> {
        (offset < self.len()).then(|| self.page(offset / PAGE_BYTES)[offset % PAGE_BYTES])
    }

    pub(in crate::store) fn equals(self, bytes: &[u8]) -> bool {
        self.len() == bytes.len()
            && self.slices(0..self.len()).all(|(offset, slice)| bytes[offset..].starts_with(slice))
    }

    /// Returns the contiguous parts of a range within the string, each with its offset.
    pub(in crate::store) fn slices(
        self,
        range: Range<usize>,
    ) -> impl Iterator<Item = (usize, &'s [u8])> {
        page_ranges(range).map(move |(index, within)| {
            (index * PAGE_BYTES + within.start, &self.page(index)[within])
        })
    }

    pub(in crate::store) fn copy_range(self, range: Range<usize>) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(range.len());
        for (_, slice) in self.slices(range) {
            bytes.extend_from_slice(slice);
        }
        bytes
    }

    /// Returns all bytes, which are copied if there are several pages.
    pub(in crate::store) fn contiguous(self) -> Cow<'s, [u8]> {
        if self.full_pages.is_empty() {
            self.tail.into()
        } else {
            self.copy_range(0..self.len()).into()
        }
    }

    pub(in crate::store) fn to_vec(self) -> Vec<u8> {
        self.contiguous().into_owned()
    }

    fn page(self, index: usize) -> &'s [u8] {
        self.full_pages.get(index).map_or(self.tail, |page| page)
    }
}

/// Returns the index of each page that overlaps a range, and the overlap within that page.
fn page_ranges(range: Range<usize>) -> impl Iterator<Item = (usize, Range<usize>)> {
    let end = if range.is_empty() { 0 } else { range.end.div_ceil(PAGE_BYTES) };
    (range.start / PAGE_BYTES..end).map(move |index| {
        let offset = index * PAGE_BYTES;
        (index, range.start.saturating_sub(offset)..PAGE_BYTES.min(range.end - offset))
    })
}
