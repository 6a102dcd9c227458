//! Lazy freeing of deleted collections.

use squall_node::Random;
use squall_raft_kv::state::Store;
use squall_replica::State;

use super::call;
use crate::store::{apply_context_at, read_snapshot, write_snapshot};

/// Around the size that is freed at once, and the size from which a collection has an index.
const SIZES: &[u64] = &[1, 31, 32, 33, 63, 64, 65, 255, 256, 257, 700];

fn random_write(random: &mut Random) -> String {
    let size = *random.pick(SIZES).expect("there are sizes");
    let pairs: String = (0..size).map(|n| format!(" {n} e{}", n * 7)).collect();
    let key = random.below(6);
    let other = random.below(6);
    match random.below(14) {
        0 => format!("RPUSH {key}{pairs}"),
        1 => format!("HSET {key}{pairs}"),
        2 => format!("SADD {key}{pairs}"),
        3 => format!("ZADD {key}{pairs}"),
        4 => format!("XADD {key} 1-*{pairs}"),
        5 => format!("COPY {key} {other} REPLACE"),
        6 => format!("RENAME {key} {other}"),
        7 => format!("ZUNIONSTORE {key} 2 {key} {other}"),
        8 => format!("SUNIONSTORE {key} {key} {other}"),
        9 => format!("LREM {key} 0 {other}"),
        10 => format!("LINSERT {key} BEFORE e7 new"),
        11 => format!("SET {key} text"),
        _ => format!("DEL {key}"),
    }
}

#[test]
fn replicas_agree_whenever_each_frees_its_garbage() {
    let mut random = Random::new(1);
    let mut lazy = Store::default();
    let mut eager = Store::default();
    for round in 0..1_500 {
        let line = random_write(&mut random);
        let bytes_before = (lazy.garbage_bytes() > 0).then(|| lazy.bytes());
        assert_eq!(call(&mut lazy, &line), call(&mut eager, &line));
        eager.free_garbage(usize::MAX);

        assert_eq!(lazy.bytes() - lazy.garbage_bytes(), eager.bytes());
        let has_grown = bytes_before.is_some_and(|it| lazy.bytes() > it.max(eager.bytes()));
        assert!(!has_grown, "garbage makes room for data");
        if round % 100 == 0 {
            let restored = read_snapshot(&write_snapshot(&lazy));
            assert_eq!(restored.garbage_bytes(), lazy.garbage_bytes());
            assert!(restored == eager && restored.digest() == eager.digest());
            lazy = restored;
        }
    }

    call(&mut lazy, "DEL 0 1 2 3 4 5");
    lazy.free_garbage(usize::MAX);
    assert_eq!(lazy.bytes(), 0);
    assert!(write_snapshot(&lazy).len() < 200);
}

#[test]
fn keys_that_expire_together_are_all_removed() {
    let mut random = Random::new(1);
    for count in [4_999, 5_000, 5_001] {
        let mut store = Store::default();
        call(&mut store, "SET kept 1");
        let bytes_before = store.bytes();
        for key in 0..count {
            let verb = random.pick(&["SET", "SADD", "RPUSH"]).unwrap();
            call(&mut store, &format!("{verb} {key} x"));
            call(&mut store, &format!("PEXPIRE {key} {}", 1 + random.below(9)));
        }

        while store.deadline().is_some() {
            store.tick(apply_context_at(9));
            assert_eq!(call(&mut store, "DBSIZE"), ":1");
        }
        assert_eq!(store.bytes(), bytes_before);
    }
}
