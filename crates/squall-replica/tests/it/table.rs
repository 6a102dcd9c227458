//! Checks `Table` against the standard library's `BTreeMap`.

use std::collections::BTreeMap;
use std::mem::replace;
use std::rc::Rc;

use squall_node::mix;
use squall_replica::{Hashed, Table};

/// Applies `changes` pseudorandom changes to a table and to a reference map, and returns both.
fn random_table_and_model(changes: u64, keys: u64) -> (Table<u64, u64>, BTreeMap<u64, u64>) {
    let (mut table, mut map) = (Table::default(), BTreeMap::new());
    for n in 0..changes {
        let (key, draw) = (mix(n) % keys, mix(!n) % 3);
        if draw == 0 {
            assert_eq!(table.remove(&key).map(|it| it.1), map.remove(&key));
        } else {
            assert_eq!(table.insert(key, n).map(|it| it.1), map.insert(key, n));
        }
    }
    (table, map)
}

#[test]
fn a_table_is_an_ordered_map() {
    for (changes, keys) in [(0, 1), (500, 7), (20_000, 3_000), (20_000, 100_000)] {
        let (table, map) = random_table_and_model(changes, keys);
        assert_eq!((table.len(), table.is_empty()), (map.len(), map.is_empty()));
        assert!(table.iter().copied().eq(map.iter().map(|(&key, &value)| (key, value))));
        let found = |key: &u64| table.get(key).map(|it| it.1) == map.get(key).copied();
        assert!((0..keys).all(|key| found(&key)));
    }
}

#[test]
fn view_is_unaffected_by_writes_and_can_be_read_incrementally() {
    let (mut table, map) = random_table_and_model(10_000, 2_000);
    let mut view = table.clone();
    for key in 0..2_000 {
        table.insert(key, 0);
        table.remove(&(key / 2));
    }
    let (mut cursor, mut read) = (0, Vec::new());
    while let Some((&entry, next)) = view.entry_at(cursor) {
        read.push(entry);
        view.release(next);
        cursor = next;
    }
    assert_eq!(read, map.into_iter().collect::<Vec<_>>());
}

/// A key that consists of a hash and a value that distinguishes colliding keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key(u64, u64);

impl Hashed for Key {
    fn number(&self) -> u64 {
        self.0
    }
}

#[test]
fn lookup_by_hash_works_for_any_hash_distribution() {
    let hashes: [fn(u64) -> u64; 5] = [mix, |n| n, |n| !n, |n| mix(n % 7), |n| mix(n) >> (n % 64)];
    for hash in hashes {
        let (mut table, mut map) = (Table::default(), BTreeMap::new());
        for n in 0..10_000 {
            let name = mix(n) % 3_000;
            let key = Key(hash(name), name);
            let found = table.find(key.0, |other: &Key| other.1.cmp(&name));
            assert_eq!(found.map(|it| it.1), map.get(&key).copied());
            table.prefetch(&[key.0], |loaded| assert!(found.is_none() || loaded.0 <= key.0));
            match mix(!n) % 4 {
                0 => assert_eq!(table.remove(&key).map(|it| it.1), map.remove(&key)),
                1 => {
                    let order = |other: &Key| other.1.cmp(&name);
                    let old = table.find_mut(key.0, order, |_, value| Some(replace(value, n)));
                    assert_eq!(old, map.get_mut(&key).map(|value| replace(value, n)));
                }
                _ => assert_eq!(table.insert_hashed(key, n).map(|it| it.1), map.insert(key, n)),
            }
        }
        assert!(table.iter().copied().eq(map));
    }
}

#[test]
fn a_span_counts_and_skips_from_either_end() {
    let (mut table, mut map) = random_table_and_model(60_000, 100_000);
    for n in 0..40 {
        let (start, end) = (mix(n) % 60_000, 40_000 + mix(!n) % 70_000);
        let skip = usize::try_from(mix(n + 99) % 20_000).unwrap();
        assert_eq!(table.insert(start, n).map(|it| it.1), map.insert(start, n));
        let expected = || map.keys().filter(|key| (start..end).contains(*key));
        let span = || table.span(&start, &end);
        assert_eq!(span().count(), expected().count());
        assert!(span().skip(skip).map(|it| &it.0).eq(expected().skip(skip)));
        assert!(span().rev().skip(skip).map(|it| &it.0).eq(expected().rev().skip(skip)));
    }
}

#[test]
fn a_table_with_many_leaves_shrinks_to_nothing_beside_its_clone() {
    let (mut table, map) = random_table_and_model(60_000, 1_000_000);
    let clone = table.clone();
    let mut keys: Vec<_> = map.keys().collect();
    keys.sort_by_key(|key| mix(**key));
    assert!(keys.iter().all(|key| table.remove(key).map(|it| it.1) == map.get(key).copied()));
    assert_eq!((table.iter().count(), table.insert(1, 1)), (0, None));
    assert!(clone.iter().copied().eq(map));
}

#[test]
fn bulk_changes_match_the_model_and_leave_clones_unchanged() {
    let (mut table, mut map) = random_table_and_model(20_000, 30_000);
    for round in 0..40 {
        let first_new = map.last_key_value().map_or(0, |(key, _)| key + 1);
        let appended = (first_new..first_new + mix(round) % 5_000).map(|key| (key, round));
        table.append(appended.clone());
        map.extend(appended);
        let clone = table.clone();
        let before = map.clone();

        let start = mix(round + 100) % (first_new + 1);
        let end = start + ((mix(round + 200) % 40_000) >> (round % 4 * 3));
        let values = table.values_mut(&start, &end);
        assert_eq!(values.len(), map.range(start..end).count());
        for (value, (key, expected)) in values.into_iter().zip(map.range_mut(start..end)) {
            *value += key;
            *expected += key;
        }

        // Remove all, most or half of the range.
        let should_remove = |key: u64| mix(key ^ round) % 8 >= (round % 3).pow(2);
        table.remove_where(&start, &end, |(key, _)| should_remove(*key));
        map.retain(|key, _| !(start..end).contains(key) || !should_remove(*key));

        assert_eq!([table.len(), table.span(&0, &u64::MAX).count()], [map.len(); 2]);
        assert!(map.iter().all(|(key, value)| table.get(key) == Some(&(*key, *value))));
        assert!(clone.iter().copied().eq(before));
    }

    table.remove_where(&0, &u64::MAX, |_| true);
    table.append([(1, 1)]);
    assert!(table.iter().eq(&[(1, 1)]));
}

#[test]
fn interleaved_queues_match_the_model_and_can_be_read_by_cursor() {
    let mut table = Table::default();
    let mut map = BTreeMap::new();
    for n in 0..60_000 {
        // Each queue grows at both ends, beside the leaves of its neighbors.
        let middle = (2 * (mix(n / 300) % 5) + 1) << 20;
        let key = if mix(n / 200).is_multiple_of(2) { middle + n } else { middle - n };
        assert_eq!(table.insert(key, n).map(|it| it.1), map.insert(key, n));

        if n.is_multiple_of(3) {
            let start = middle - (1 << 20);
            let head = table.range_from(&start).next().unwrap().0;
            assert_eq!(Some(&head), map.range(start..).next().map(|it| it.0));
            assert_eq!(table.remove(&head).map(|it| it.1), map.remove(&head));
        }
    }

    let mut cursor = 0;
    for expected in map {
        let (&entry, next) = table.entry_at(cursor).unwrap();
        assert_eq!(entry, expected);
        table.release(next);
        cursor = next;
    }
    assert_eq!(table.entry_at(cursor), None);
}

#[test]
fn a_small_change_beside_a_clone_does_not_copy_the_other_entries() {
    // The reference count is the number of keys in all copies of the table.
    let counter = Rc::new(());
    let key = |number: u64| (number, Rc::clone(&counter));
    let mut table = Table::default();
    table.append((1_000..500_000).map(|number| (key(number), ())));

    let _view = table.clone();
    let before = Rc::strong_count(&counter);
    for number in 0..300 {
        table.insert(key(number), ());
    }
    table.remove_where(&key(0), &key(300), |_| true);
    assert!(Rc::strong_count(&counter) - before < 500);
}
