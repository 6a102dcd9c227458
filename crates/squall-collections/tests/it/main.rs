//! Compares the collections and the sort with those of the standard library.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Included, Unbounded};

use proptest::collection::vec;
use proptest::prelude::*;
use squall_collections::{SortedMap, SortedSet, sort};

/// Large values make chunks short, so that a few hundred keys split and merge them often.
type Value = [u16; 70];

/// Applies operation number `kind` to both maps, and compares the results.
fn apply(ours: &mut SortedMap<u16, Value>, std: &mut BTreeMap<u16, Value>, kind: u8, key: u16) {
    let value = [key + u16::from(kind); 70];
    match kind {
        0..=3 => assert_eq!(ours.insert(key, value), std.insert(key, value)),
        4..=6 => {
            let change = |value: &mut Value| value[0] += 1;
            let expected = std.entry(key).and_modify(change).or_insert(value);
            assert_eq!(ours.entry(key).and_modify(change).or_insert(value), expected);
        }
        7..=9 => assert_eq!(ours.remove_entry(&key), std.remove_entry(&key)),
        10 => assert_eq!(ours.pop_first(), std.pop_first()),
        _ => assert_eq!(ours.pop_last(), std.pop_last()),
    }
}

fn assert_same(ours: &mut SortedMap<u16, Value>, std: &mut BTreeMap<u16, Value>) {
    assert_eq!(ours.len(), std.len());
    assert_eq!(ours.first_key_value(), std.first_key_value());
    assert_eq!(ours.last_key_value(), std.last_key_value());
    assert!(ours.iter().eq(&*std) && ours.values().rev().eq(std.values().rev()));
    assert!(ours.iter_mut().eq(&mut *std));
    assert!(std.iter().all(|(key, value)| ours.get(key) == Some(value)));
}

proptest! {
    #[test]
    fn a_map_behaves_like_a_btree_map(
        steps in vec((0..14_u8, 0..400_u16, 1..80_u16, 1..8_u16), 1..60),
    ) {
        let mut ours = SortedMap::new();
        let mut std = BTreeMap::new();
        for (kind, key, count, stride) in steps {
            match kind {
                12 => assert_same(&mut ours.split_off(&key), &mut std.split_off(&key)),
                13 => {
                    let keep = |it: &u16, _: &mut Value| {
                        it.abs_diff(key) > count && it % 8 >= stride / 2
                    };
                    ours.retain(keep);
                    std.retain(keep);
                }
                _ => {
                    for at in 0..count {
                        apply(&mut ours, &mut std, kind, (key + at * stride) % 400);
                    }
                }
            }
            assert_same(&mut ours, &mut std);
            for start in [Included(key), Excluded(key), Unbounded] {
                for end in [Included(key + count), Excluded(key + count), Unbounded] {
                    assert!(ours.range((start, end)).eq(std.range((start, end))));
                    assert!(ours.range((start, end)).rev().eq(std.range((start, end)).rev()));
                }
            }
        }
        assert!(ours.into_iter().eq(std));
    }

    #[test]
    fn a_set_behaves_like_a_btree_set(a in vec(0..600_u16, 0..4), b in vec(0..600_u16, 0..900)) {
        let [our_a, our_b] = [&a, &b].map(SortedSet::from_iter);
        let [std_a, std_b] = [&a, &b].map(BTreeSet::from_iter);
        assert_eq!(format!("{our_b:?}"), format!("{std_b:?}"));
        assert_eq!(our_a.cmp(&our_b), std_a.cmp(&std_b));
        assert_eq!(our_b, std_b.iter().copied().collect());
        assert!(our_b.difference(&our_a).eq(std_b.difference(&std_a)));
        assert!(our_b.intersection(&our_a).eq(std_b.intersection(&std_a)));
        assert_eq!(our_a.is_subset(&our_b), std_a.is_subset(&std_b));
        assert_eq!(our_a.is_disjoint(&our_b), std_a.is_disjoint(&std_b));
    }

    #[test]
    fn the_sort_is_stable(mut pairs in vec((0..20_u8, any::<u8>()), 0..200)) {
        let mut expected = pairs.clone();
        expected.sort_by_key(|pair| pair.0);
        sort::by_key(&mut pairs, |pair| pair.0);
        assert_eq!(pairs, expected);
    }
}

#[test]
fn the_last_of_several_equal_keys_wins() {
    let entries = [(2, 'a'), (2, 'b'), (1, 'c'), (3, 'd'), (1, 'e')];
    assert_eq!(format!("{:?}", SortedMap::from(entries)), format!("{:?}", BTreeMap::from(entries)));
}

#[test]
#[cfg(feature = "serde")]
fn json_and_its_errors_match_those_of_the_standard_collections() {
    for text in [r#"{"b":[3,1,3],"a":[1],"a":[]}"#, "[]", r#"{"a":{}}"#] {
        let ours = serde_json::from_str::<SortedMap<String, SortedSet<u8>>>(text);
        let std = serde_json::from_str::<BTreeMap<String, BTreeSet<u8>>>(text);
        assert_eq!(
            format!("{:?}", ours.map(|map| serde_json::to_string(&map))),
            format!("{:?}", std.map(|map| serde_json::to_string(&map))),
        );
    }
}
