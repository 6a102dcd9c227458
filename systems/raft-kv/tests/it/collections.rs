//! Lists, hashes, sets and sorted sets in the state machine: snapshots and large collections.
//! Compatibility with Redis is tested in `tests/real`.

use std::collections::BTreeSet;

use squall_node::{Form, Wire, mix};
use squall_raft_kv::message::Command;
use squall_raft_kv::operations::{Change, Kind, Query, Reply, Score};
use squall_raft_kv::state::Store;
use squall_replica::State;

use crate::store::{apply_context_at, read_snapshot, write_snapshot};

fn split_args(line: &str) -> Vec<Vec<u8>> {
    line.split(' ').map(|word| word.as_bytes().to_vec()).collect()
}

fn execute_write(store: &mut Store, line: &str) -> Reply {
    match store.apply(apply_context_at(0), &Command::Change(Change::Call(split_args(line)))) {
        Ok(Command::Reply(reply)) => reply,
        other => panic!("{line}: {other:?}"),
    }
}

fn execute_read(store: &Store, line: &str) -> Reply {
    match Store::query(store, &Query::Call(split_args(line))) {
        Ok(Command::Reply(reply)) => reply,
        other => panic!("{line}: {other:?}"),
    }
}

#[test]
fn snapshot_preserves_all_collection_types() {
    let mut store = Store::default();
    for line in [
        "rpush list b c",
        "lpush list a",
        "hset hash name value other 7",
        "sadd set x y z",
        "zadd sorted 2 two -1.5 less 1e3 more",
        "sadd gone x",
        "spop gone",
    ] {
        execute_write(&mut store, line);
    }
    let copy = read_snapshot(&write_snapshot(&store));
    assert_eq!((&copy, copy.digest()), (&store, store.digest()));
    assert_eq!(execute_read(&copy, "lrange list 0 -1"), execute_read(&store, "lrange list 0 -1"));
    let score = |number: f64| Reply::Score(Score::from_f64(number).expect("a number"));
    assert_eq!(execute_read(&copy, "zscore sorted less"), score(-1.5));
    assert_eq!(execute_read(&copy, "hget hash other"), Reply::Value(b"7".to_vec()));
    // The original and the restored copy must behave identically.
    let [mut store, mut copy] = [store, copy];
    for line in ["spop set 2", "sadd new x", "rpop list"] {
        assert_eq!(execute_write(&mut store, line), execute_write(&mut copy, line), "{line}");
    }
    assert_eq!(write_snapshot(&store), write_snapshot(&copy));
}

/// Its elements are freed later, but they are invisible in the meantime.
#[test]
fn large_collection_disappears_immediately() {
    let mut store = Store::default();
    for n in 0..3_000 {
        execute_write(&mut store, &format!("sadd many {n}"));
    }
    let full = write_snapshot(&store).len();
    store.apply(apply_context_at(0), &Command::Del(vec![b"many".to_vec()])).expect("it is there");
    assert_eq!(execute_read(&store, "scard many"), Reply::Number(0));
    assert!(write_snapshot(&store).len() > full / 2);
    execute_write(&mut store, "sadd many new");
    store.free_garbage(usize::MAX);
    assert!(write_snapshot(&store).len() < 200, "{}", write_snapshot(&store).len());
    assert_eq!(execute_read(&store, "smembers many"), Reply::Set(vec![b"new".to_vec()]));
}

#[test]
fn hash_scan_finds_every_field_present_throughout() {
    let mut store = Store::default();
    for n in 0..2_000 {
        execute_write(&mut store, &format!("hset many {n} v"));
    }
    let (mut cursor, mut found, mut pages) = (0, BTreeSet::new(), 0);
    loop {
        let page = execute_read(&store, &format!("hscan many {cursor} match *[05] count 10"));
        let Reply::Page(next, names) = page else { panic!("{page:?}") };
        found.extend(names.into_iter().step_by(2));
        (cursor, pages) = (next, pages + 1);
        execute_write(&mut store, &format!("hdel many {}", pages * 10 + 1));
        execute_write(&mut store, &format!("hset many new{pages} v"));
        if next == 0 {
            break;
        }
    }
    assert!((30..80).contains(&pages), "{pages}");
    let is_there = |n: u32| found.contains(n.to_string().as_bytes());
    assert!((0..2_000).step_by(5).all(is_there));
}

#[test]
fn replies_round_trip() {
    let score = Score::from_f64(-0.5).expect("a number");
    let bytes = || b"a\0b".to_vec();
    for reply in [
        Reply::Nothing,
        Reply::NoList,
        Reply::Done,
        Reply::Number(-3),
        Reply::Type(Kind::SortedSet),
        Reply::Score(score),
        Reply::List(vec![Reply::Value(bytes()), Reply::Nothing]),
        Reply::Set(vec![bytes()]),
        Reply::Pairs(vec![(bytes(), Vec::new())]),
        Reply::Scores(vec![(bytes(), score)]),
        Reply::Page(7, vec![bytes(), bytes()]),
    ] {
        let word = Command::Reply(reply);
        let mut body = Vec::new();
        word.encode(&mut body);
        assert_eq!(Command::decode(&word.name(), Form::Binary, &body).as_ref(), Ok(&word));
    }
}

/// A member that has restored a snapshot has its elements in other leaves than the leader.
#[test]
fn random_pops_do_not_depend_on_how_a_set_was_built() {
    let mut store = Store::default();
    for n in 0..3_000 {
        execute_write(&mut store, &format!("sadd many {n}"));
        execute_write(&mut store, &format!("srem many {}", n * 7 % 1_000));
    }
    let mut copy = read_snapshot(&write_snapshot(&store));
    for line in ["spop many", "spop many 3", "spop many 700"].repeat(5) {
        assert_eq!(execute_write(&mut store, line), execute_write(&mut copy, line), "{line}");
    }
    assert_eq!(execute_read(&store, "scard many"), Reply::Number(0));
}

fn random_below(seed: u64, bound: usize) -> usize {
    usize::try_from(mix(seed) % bound as u64).expect("the bound is a usize")
}

fn values_reply(values: &[String]) -> Reply {
    Reply::List(values.iter().map(|value| Reply::Value(value.clone().into())).collect())
}

/// Restoring a snapshot computes the sizes of the collections from scratch.
fn assert_sizes_are_exact(store: &Store) {
    assert_eq!(read_snapshot(&write_snapshot(store)).bytes(), store.bytes());
}

#[test]
fn edits_within_a_long_list_match_a_vector() {
    let mut store = Store::default();
    let mut list: Vec<_> = (0..1_500).map(|n| random_below(n, 300).to_string()).collect();
    execute_write(&mut store, &format!("rpush list {}", list.join(" ")));

    for round in 0..100 {
        let value = list[random_below(round, list.len())].clone();
        let line = match round % 4 {
            0 => {
                list.retain(|it| *it != value);
                format!("lrem list 0 {value}")
            }
            1 => {
                list.remove(list.iter().rposition(|it| *it == value).unwrap());
                format!("lrem list -1 {value}")
            }
            2 => {
                list.insert(list.iter().position(|it| *it == value).unwrap(), "inserted".into());
                format!("linsert list before {value} inserted")
            }
            _ => {
                list = list[20..list.len() - 9].to_vec();
                "ltrim list 20 -10".to_owned()
            }
        };
        execute_write(&mut store, &line);
        assert_eq!(execute_read(&store, "lrange list 0 -1"), values_reply(&list), "{line}");
    }
    assert_sizes_are_exact(&store);
}

#[test]
fn removing_a_range_equals_removing_each_of_its_members() {
    let mut store = Store::default();
    for n in 0..1_500 {
        execute_write(&mut store, &format!("zadd source {} {n}", random_below(n, 100)));
    }
    execute_write(&mut store, "zunionstore sorted 1 source");

    for ranks in ["7 7", "500 510", "-300 -1", "100 700", "0 -2"] {
        let mut expected = store.clone();
        let range = execute_read(&store, &format!("zrange sorted {ranks} withscores"));
        let Reply::Scores(members) = range else { panic!("{range:?}") };
        for (member, _) in members {
            execute_write(&mut expected, &format!("zrem sorted {}", member.escape_ascii()));
        }

        execute_write(&mut store, &format!("zremrangebyrank sorted {ranks}"));
        assert_eq!(store.digest(), expected.digest(), "{ranks}");
        let scan = "zscan sorted 0 match *77 count 20";
        assert_eq!(execute_read(&store, scan), execute_read(&expected, scan), "{ranks}");
    }
    assert_sizes_are_exact(&store);
}

#[test]
fn sets_of_similar_and_of_different_sizes_are_combined() {
    for other_len in [5, 600] {
        let mut store = Store::default();
        let [a, b] = [("a", 0..600), ("b", 598..598 + other_len)].map(|(key, seeds)| {
            let members: Vec<_> = seeds.map(|n| random_below(n, 1_000).to_string()).collect();
            execute_write(&mut store, &format!("sadd {key} {}", members.join(" ")));
            members.into_iter().map(String::into_bytes).collect::<BTreeSet<_>>()
        });

        for (name, expected) in [("union", &a | &b), ("inter", &a & &b), ("diff", &a - &b)] {
            let count = execute_write(&mut store, &format!("s{name}store plain a b"));
            assert_eq!(
                execute_read(&store, "smembers plain"),
                Reply::Set(Vec::from_iter(expected))
            );
            assert_eq!(execute_write(&mut store, &format!("z{name}store sorted 2 a b")), count);
            assert_eq!(execute_read(&store, "zintercard 2 plain sorted"), count);
        }
        assert_sizes_are_exact(&store);
    }
}

#[test]
fn bits_are_counted_and_found_across_words() {
    let mut store = Store::default();
    let ones = [3, 63, 64, 290, 291, 599];
    for bit in ones {
        execute_write(&mut store, &format!("setbit bits {bit} 1"));
    }

    for seed in 0..500 {
        let [first, last] = [seed, !seed].map(|seed| (mix(seed) % 640).cast_signed());
        let mut found = ones.into_iter().filter(|bit| (first..=last).contains(bit));
        let count = execute_read(&store, &format!("bitcount bits {first} {last} bit"));
        assert_eq!(count, Reply::Number(found.clone().count().try_into().unwrap()));
        let position = execute_read(&store, &format!("bitpos bits 1 {first} {last} bit"));
        assert_eq!(position, Reply::Number(found.next().unwrap_or(-1)));
    }
}
