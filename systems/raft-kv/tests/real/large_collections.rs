//! Compares collections of thousands of elements with Redis. Their ranks and ranges cross the
//! leaves of a table, which the small collections of `differential` never do.

use squall_node::Random;

use crate::connection::{Connection, parse_request};
use crate::group::Group;
use crate::redis_server::RedisServer;

const SIZE: u64 = 3_000;
/// `#` is a number below `SIZE`, `~` is a small one, and `%` is a small one of either sign.
const REQUESTS: &[&str] = &[
    "ZADD z # m#",
    "ZREM z m#",
    "ZRANK z m#",
    "ZREVRANK z m#",
    "ZCOUNT z (# #",
    "ZRANGE z # # WITHSCORES",
    "ZRANGE z -# % REV",
    "ZRANGE z # (# BYSCORE LIMIT ~ %",
    "ZRANGE z # # BYSCORE REV LIMIT # ~",
    "ZRANGE same [m# (m# BYLEX LIMIT ~ ~",
    "ZRANGE same (m# - BYLEX REV LIMIT # ~",
    "ZLEXCOUNT same (m# [m#",
    "ZPOPMAX z ~",
    "ZPOPMIN z ~",
    "ZREMRANGEBYRANK same # ~",
    "ZDIFF 2 z same",
    "SINTERCARD 2 s few LIMIT ~",
    "SINTERSTORE out few s",
    "SREM s m#",
    "LPOS l e~ RANK % COUNT ~",
    "LREM l % e~",
    "LINSERT l BEFORE m# e~",
    "LINSERT l AFTER m# e~",
    "LINDEX l #",
    "LRANGE l -# #",
    "APPEND text #",
    "SETRANGE text ~# #",
    "SETBIT text #~ 1",
    "BITFIELD text INCRBY i13 #~ # GET u8 #",
    "RENAME text other",
    "RENAME other text",
    "GETRANGE text ~# -1",
];

fn fill_template(template: &str, random: &mut Random) -> String {
    let part = |c| match c {
        '#' => random.below(SIZE).to_string(),
        '~' => random.below(5).to_string(),
        '%' => (random.below(9).cast_signed() - 4).to_string(),
        c => c.to_string(),
    };
    template.chars().map(part).collect()
}

#[test]
#[ignore = "needs redis-server"]
fn large_collections_match_redis() {
    let (peer, group) = (RedisServer::start(), Group::start("large"));
    group.request_with_retry(0, &["SET", "all", "there"]);
    let mut random = Random::new(1);
    let mut lines: Vec<_> = [
        ("ZADD z", " # m#", SIZE),
        ("ZADD same", " 0 m#", SIZE),
        ("SADD s", " m#", SIZE),
        ("SADD few", " m#", 20),
        ("RPUSH l", " m# e~", SIZE / 2),
    ]
    .map(|(command, element, count)| {
        fill_template(
            &(command.to_owned() + &element.repeat(usize::try_from(count).unwrap())),
            &mut random,
        )
    })
    .into();
    for _ in 0..1_000 {
        let template = random.pick(REQUESTS).unwrap();
        lines.push(fill_template(template, &mut random));
    }
    let mut clients = [peer.address, group.clients[0]].map(Connection::open);
    for batch in lines.chunks(20) {
        let requests: Vec<_> = batch.iter().map(|line| parse_request(line)).collect();
        let [theirs, ours] = clients.each_mut().map(|client| client.pipeline(&requests));
        for (line, (theirs, ours)) in batch.iter().zip(theirs.iter().zip(&ours)) {
            assert!(ours == theirs, "{line:.80}: {:.200}", ours.escape_ascii().to_string());
        }
    }
}
