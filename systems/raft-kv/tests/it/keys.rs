//! Key positions in requests, and hash slots.

use squall_raft_kv::message::command_keys;
use squall_raft_kv::slot;

/// The expected values come from the Redis Cluster specification and a Redis 7 server.
#[test]
fn slots_match_redis() {
    assert_eq!(slot(b"123456789"), 0x31c3);
    assert_eq!(slot(b"foo"), 12_182);
    assert_eq!(slot(b"{user1000}.following"), slot(b"{user1000}.followers"));
    assert_eq!(slot(b"foo{}{bar}"), 8_363);
    assert_eq!(slot(b"foo{{bar}}zap"), slot(b"{bar"));
    assert_eq!(slot(b"foo{bar}{zap}"), slot(b"bar"));
}

#[test]
fn keys_are_distinguished_from_other_arguments() {
    for (line, keys) in [
        ("hset k name value", "k"),
        ("lmove from to LEFT RIGHT", "from to"),
        ("blpop a b 0", "a b"),
        ("blmove from to LEFT RIGHT 0", "from to"),
        ("sunionstore to a b", "to a b"),
        ("mset a 1 b 2", "a b"),
        ("dbsize", ""),
    ] {
        let words: Vec<_> = line.split(' ').map(|word| word.as_bytes().to_vec()).collect();
        assert_eq!(command_keys(&words).join(&b' '), keys.as_bytes(), "{line}");
    }
}
