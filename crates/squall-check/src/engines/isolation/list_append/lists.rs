//! Stores the results of list reads in linear space.
//!
//! Each key has one list: the longest read so far that is consistent with all earlier ones. A read
//! that is a prefix of this list is stored as just its length. Only conflicting reads, which a
//! correct database never returns, are stored in full.

use squall_history::Value;

use crate::engines::isolation::transactions::{Access, NO_ID, Transactions, to_u32};

/// The longest consistent read of one key.
struct LongestRead<'h> {
    /// The list of which all consistent reads are prefixes.
    elements: Vec<u32>,
    /// The values of `elements`, as they appear in the history.
    items: &'h [Value],
    /// The read that returned the whole list.
    mop: u32,
    /// Length of the shortest prefix that contains a duplicate, if any.
    duplicate_len: Option<u32>,
}

/// The reads of all keys.
#[derive(Default)]
pub(in crate::engines::isolation) struct ListReads<'h> {
    by_key: Vec<LongestRead<'h>>,
    conflicting_elements: Vec<u32>,
    /// Reads that conflict with their key's list.
    pub odd_reads: Vec<u32>,
}

impl ListReads<'_> {
    pub(in crate::engines::isolation) fn add_key(&mut self) {
        let none =
            LongestRead { elements: Vec::new(), items: &[], mop: NO_ID, duplicate_len: None };
        self.by_key.push(none);
    }

    /// Returns the elements that a read observed; see [`Access::ReadList`].
    pub(in crate::engines::isolation) fn observed_elements(
        &self,
        key: u32,
        len: u32,
        odd: u32,
    ) -> &[u32] {
        match odd {
            NO_ID => &self.longest_list(key)[..len as usize],
            odd => &self.conflicting_elements[odd as usize..][..len as usize],
        }
    }

    /// Returns the list of which all consistent reads of a key are prefixes.
    pub(super) fn longest_list(&self, key: u32) -> &[u32] {
        &self.by_key[key as usize].elements
    }

    /// Returns the read that observed the key's whole list.
    pub(super) fn longest_read_mop(&self, key: u32) -> u32 {
        self.by_key[key as usize].mop
    }

    /// Returns the length of the shortest prefix of the key's list that contains a duplicate, if
    /// any.
    pub(super) fn duplicate_prefix_len(&self, key: u32) -> Option<u32> {
        self.by_key[key as usize].duplicate_len
    }
}

impl<'h> Transactions<'h> {
    /// Records the result of a list read.
    pub(in crate::engines::isolation) fn record_list_read(
        &mut self,
        key: u32,
        items: &'h [Value],
        mop: u32,
    ) -> Access {
        let len = to_u32(items.len());
        let list = self.lists.by_key[key as usize].items;
        let same_count = list.iter().zip(items).take_while(|(known, item)| known == item).count();
        if same_count == items.len() {
            return Access::ReadList { len, odd: NO_ID };
        }
        if same_count < list.len() {
            let odd = to_u32(self.lists.conflicting_elements.len());
            for value in items {
                let element = self.record_observed_element(key, value, mop);
                self.lists.conflicting_elements.push(element);
            }
            self.lists.odd_reads.push(mop);
            return Access::ReadList { len, odd };
        }
        for value in &items[same_count..] {
            let element = self.record_observed_element(key, value, mop);
            let longest = &mut self.lists.by_key[key as usize];
            let place = to_u32(longest.elements.len());
            longest.elements.push(element);
            let element = &mut self.elements[element as usize];
            if element.place == NO_ID {
                element.place = place;
            } else {
                longest.duplicate_len.get_or_insert(place + 1);
            }
        }
        let longest = &mut self.lists.by_key[key as usize];
        (longest.items, longest.mop) = (items, mop);
        Access::ReadList { len, odd: NO_ID }
    }
}
