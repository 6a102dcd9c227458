//! Infers the order of each key's elements from the reads.

use crate::engines::isolation::transactions::{Access, NO_ID, Transactions, to_u32};

/// Two reads of one key, neither of which is a prefix of the other.
pub(super) struct IncompatibleReads {
    pub longest_mop: u32,
    pub mop: u32,
    /// The first index at which the reads differ.
    pub place: usize,
}

/// The element order of every key: its longest read, without duplicates.
pub(super) struct ElementOrders {
    starts: Vec<u32>,
    elements: Vec<u32>,
    /// Each element's position in its key's order, or [`NO_ID`].
    pub places: Vec<u32>,
    /// For each key, whether its order is unreliable.
    pub is_tainted: Vec<bool>,
    /// Elements that may have been appended but were never read, grouped by key.
    unread: Vec<u32>,
    unread_starts: Vec<u32>,
    pub incompatible: Vec<IncompatibleReads>,
}

impl ElementOrders {
    pub(super) fn infer(txns: &Transactions<'_>) -> Self {
        let keys = || 0..to_u32(txns.key_count());
        let mut orders = Self {
            starts: vec![0],
            elements: Vec::new(),
            places: vec![NO_ID; txns.elements.len()],
            is_tainted: keys().map(|key| txns.lists.duplicate_prefix_len(key).is_some()).collect(),
            unread: Vec::new(),
            unread_starts: Vec::new(),
            incompatible: Vec::new(),
        };
        // For each key, the longest read, if it conflicts with the key's list.
        let mut longest_odd = vec![NO_ID; txns.key_count()];
        for &mop in &txns.lists.odd_reads {
            let key = txns.mops[mop as usize].key as usize;
            orders.is_tainted[key] = true;
            let longest = match longest_odd[key] {
                NO_ID => txns.lists.longest_list(to_u32(key)).len(),
                longest => txns.list_contents(txns.mops[longest as usize]).len(),
            };
            if txns.list_contents(txns.mops[mop as usize]).len() > longest {
                longest_odd[key] = mop;
            }
        }
        for (key, &odd) in keys().zip(&longest_odd) {
            let list = match odd {
                NO_ID => txns.lists.longest_list(key),
                odd => txns.list_contents(txns.mops[odd as usize]),
            };
            let mut place = 0;
            for &element in list {
                if orders.places[element as usize] == NO_ID {
                    orders.places[element as usize] = place;
                    orders.elements.push(element);
                    place += 1;
                }
            }
            orders.starts.push(to_u32(orders.elements.len()));
        }
        orders.collect_unread(txns);
        orders.compare_conflicting_reads(txns, &longest_odd);
        orders
    }

    /// Returns the elements of a key in order.
    pub(super) fn ordered_elements(&self, key: u32) -> &[u32] {
        let key = key as usize;
        &self.elements[self.starts[key] as usize..self.starts[key + 1] as usize]
    }

    /// Returns the unread elements of a key. They follow all others, in an unknown order.
    pub(super) fn unread_elements(&self, key: u32) -> &[u32] {
        let key = key as usize;
        &self.unread[self.unread_starts[key] as usize..self.unread_starts[key + 1] as usize]
    }

    /// Returns the possible successors of a version, which is an element or `None` for the empty
    /// list.
    pub(super) fn successors(&self, key: u32, version: Option<u32>) -> &[u32] {
        let order = self.ordered_elements(key);
        let place = match version.map(|element| self.places[element as usize]) {
            None => 0,
            Some(NO_ID) => return &[],
            Some(place) => place as usize + 1,
        };
        if place < order.len() { &order[place..=place] } else { self.unread_elements(key) }
    }

    /// Returns the predecessor of an appended element: `None` if it is unknown, or `Some(None)` if
    /// it is the empty list.
    pub(super) fn predecessor(&self, txns: &Transactions<'_>, element: u32) -> Option<Option<u32>> {
        let known = &txns.elements[element as usize];
        let order = self.ordered_elements(known.key);
        match self.places[element as usize] {
            NO_ID if known.reader_mop == NO_ID => Some(order.last().copied()),
            NO_ID => None,
            0 => Some(None),
            place => Some(Some(order[place as usize - 1])),
        }
    }

    fn collect_unread(&mut self, txns: &Transactions<'_>) {
        let is_unread = |element: &u32| {
            let known = &txns.elements[*element as usize];
            known.reader_mop == NO_ID && txns.possible_writer(*element).is_some()
        };
        let all = 0..to_u32(txns.elements.len());
        let mut ends = vec![0_u32; txns.key_count() + 1];
        for element in all.clone().filter(is_unread) {
            ends[txns.elements[element as usize].key as usize + 1] += 1;
        }
        for key in 1..ends.len() {
            ends[key] += ends[key - 1];
        }
        self.unread = vec![NO_ID; ends.last().map_or(0, |&end| end as usize)];
        self.unread_starts.clone_from(&ends);
        for element in all.filter(is_unread) {
            let place = &mut ends[txns.elements[element as usize].key as usize];
            self.unread[*place as usize] = element;
            *place += 1;
        }
    }

    /// For keys with conflicting reads, compares each read with the longest one.
    fn compare_conflicting_reads(&mut self, txns: &Transactions<'_>, longest_odd: &[u32]) {
        if txns.lists.odd_reads.is_empty() {
            return;
        }
        for (mop, read) in (0..).zip(&txns.mops) {
            let Access::ReadList { odd, .. } = read.access else { continue };
            let longest_mop = match longest_odd[read.key as usize] {
                NO_ID if odd == NO_ID => continue,
                NO_ID => txns.lists.longest_read_mop(read.key),
                longest => longest,
            };
            let longest = txns.list_contents(txns.mops[longest_mop as usize]);
            let contents = txns.list_contents(*read);
            let place = contents.iter().zip(longest).take_while(|(a, b)| a == b).count();
            if place < contents.len() {
                self.incompatible.push(IncompatibleReads { longest_mop, mop, place });
            }
        }
    }
}
