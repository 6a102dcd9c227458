//! The set of visited configurations, stored as small, exact keys.

use crate::base::intern::DeterministicMap;

/// Size of one table slot, in bytes.
const SLOT_BYTES: usize = size_of::<ConfigKey>();
/// Lower and upper bounds on the initial number of slots.
const INITIAL_SLOTS: [usize; 2] = [1 << 6, 1 << 12];
/// Overhead of an interned list in bytes, for the map entry and the box.
const INTERNED_BYTES: usize = 48;

/// A configuration: the set of linearized operations, and the state.
///
/// The key identifies the set of linearized operations exactly, without storing it. Let *hi* be the
/// last linearized invocation. Any earlier operation that is not linearized is still in progress at
/// *hi*, since its completion would otherwise have blocked the search. So *hi* and one bit per
/// client slot determine the set. A hash alone could conflate two configurations and make a valid
/// history look broken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ConfigKey {
    /// The entry of the last linearized invocation, or 0 if there is none.
    pub hi: u32,
    pub state: u32,
    /// Client slots whose operation was invoked up to `hi` and is not linearized.
    pub pending: u64,
    /// The number of members used from each class of open operations, packed or interned.
    pub used: u32,
}

impl ConfigKey {
    const EMPTY: Self = Self { hi: u32::MAX, state: 0, pending: 0, used: 0 };

    fn hash(self) -> u64 {
        let mut hash = u64::from(self.hi) << 32 | u64::from(self.state);
        for word in [self.pending, u64::from(self.used)] {
            hash = (hash ^ (hash >> 29) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        }
        hash ^ (hash >> 32)
    }
}

/// The error returned when the table would exceed its memory budget.
#[derive(Debug)]
pub(super) struct OutOfMemory;

/// An open-addressing hash set of keys, with the interned lists that they refer to.
pub(super) struct Memo {
    slots: Vec<ConfigKey>,
    count: usize,
    lists: DeterministicMap<Box<[u64]>, u32>,
    lists_bytes: usize,
    bytes_max: usize,
}

impl Memo {
    /// Creates an empty set, sized for about `likely_count` keys and limited to `bytes_max` bytes.
    pub(super) fn new(bytes_max: usize, likely_count: usize) -> Self {
        let [min, max] = INITIAL_SLOTS;
        Self {
            slots: vec![ConfigKey::EMPTY; (2 * likely_count).clamp(min, max).next_power_of_two()],
            count: 0,
            lists: DeterministicMap::default(),
            lists_bytes: 0,
            bytes_max,
        }
    }

    /// Returns the number of configurations.
    pub(super) fn len(&self) -> usize {
        self.count
    }

    /// Returns the memory usage in bytes.
    pub(super) fn size_bytes(&self) -> usize {
        self.slots.len() * SLOT_BYTES + self.lists_bytes
    }

    /// Inserts a key and returns whether it is new.
    pub(super) fn insert(&mut self, key: ConfigKey) -> Result<bool, OutOfMemory> {
        if 3 * (self.count + 1) > 2 * self.slots.len() {
            self.grow()?;
        }
        let place = self.find_slot(key);
        if self.slots[place] == key {
            return Ok(false);
        }
        self.slots[place] = key;
        self.count += 1;
        Ok(true)
    }

    /// Interns a list of words. Ids start at 0, in order of first appearance.
    pub(super) fn intern(&mut self, list: &[u64]) -> Result<u32, OutOfMemory> {
        if let Some(&id) = self.lists.get(list) {
            return Ok(id);
        }
        self.lists_bytes += size_of_val(list) + INTERNED_BYTES;
        if self.lists_bytes + self.slots.len() * SLOT_BYTES > self.bytes_max {
            return Err(OutOfMemory);
        }
        let id = u32::try_from(self.lists.len()).map_err(|_| OutOfMemory)?;
        self.lists.insert(list.into(), id);
        Ok(id)
    }

    /// Returns the slot that holds the key, or the empty slot where it belongs.
    fn find_slot(&self, key: ConfigKey) -> usize {
        let mask = self.slots.len() - 1;
        let mut place = usize::try_from(key.hash() & mask as u64).unwrap_or(0);
        while self.slots[place] != key && self.slots[place] != ConfigKey::EMPTY {
            place = (place + 1) & mask;
        }
        place
    }

    fn grow(&mut self) -> Result<(), OutOfMemory> {
        let grown = self.slots.len() * 2;
        // The old and new tables coexist during the copy.
        if (self.slots.len() + grown) * SLOT_BYTES + self.lists_bytes > self.bytes_max {
            return Err(OutOfMemory);
        }
        let old = std::mem::replace(&mut self.slots, vec![ConfigKey::EMPTY; grown]);
        for key in old.into_iter().filter(|key| *key != ConfigKey::EMPTY) {
            let place = self.find_slot(key);
            self.slots[place] = key;
        }
        Ok(())
    }
}

/// Returns the bit offset of each class's usage counter in a packed `u32`, or `None` if the
/// counters do not fit.
pub(super) fn counter_bit_offsets(members: impl Iterator<Item = usize>) -> Option<Vec<u32>> {
    let mut next = 0;
    members
        .map(|count| {
            let place = next;
            next += usize::BITS - count.leading_zeros();
            (next <= u32::BITS).then_some(place)
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_key(i: u32) -> ConfigKey {
        ConfigKey { hi: i % 97, state: i % 13, pending: u64::from(i) << 40, used: i % 7 }
    }

    #[test]
    fn a_set_of_exact_keys() {
        let mut memo = Memo::new(1 << 20, 10);
        for i in 0..5000 {
            assert!(memo.insert(sample_key(i)).expect("fits"));
        }
        for i in 0..5000 {
            assert!(!memo.insert(sample_key(i)).expect("fits"));
        }
        assert_eq!(memo.len(), 5000);
    }

    #[test]
    fn the_budget_holds() {
        let mut memo = Memo::new(1 << 20, 10);
        let full = (0..)
            .find(|&i| memo.insert(sample_key(i)).is_err())
            .expect("the table fills up eventually");
        assert!((5_000..40_000).contains(&full), "{full}");
        assert!((1 << 18..=1 << 20).contains(&memo.size_bytes()), "{}", memo.size_bytes());
        assert_eq!(memo.intern(&[1, 2]).expect("fits"), 0);
        assert_eq!(memo.intern(&[1, 3]).expect("fits"), 1);
        assert_eq!(memo.intern(&[1, 2]).expect("fits"), 0);
    }

    #[test]
    fn counts_lie_beside_each_other() {
        assert_eq!(counter_bit_offsets([1, 3, 4, 1].into_iter()), Some(vec![0, 1, 3, 6]));
        assert_eq!(counter_bit_offsets([1; 32].into_iter()).map(|places| places.len()), Some(32));
        assert_eq!(counter_bit_offsets([1; 33].into_iter()), None);
    }
}
