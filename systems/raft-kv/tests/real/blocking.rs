//! Compares blocking list and sorted-set commands with Redis.

use crate::connection::{Connection, Request, parse_request};
use crate::group::Group;
use crate::redis_server::RedisServer;

/// The blocked client and the producer are connected to different members.
#[test]
#[ignore = "needs redis-server"]
fn blocked_client_receives_the_pushed_element() {
    let peer = RedisServer::start();
    let mut group = Group::new("waiting", &["n1", "n2", "n3"]);
    (0..3).for_each(|at| group.start_member(at));
    group.request_with_retry(0, &["SET", "all", "there"]);
    for (waits, gives) in [
        ("BLPOP a b 0", "RPUSH b 1 2"),
        ("BRPOP a b 9.5", "RPUSH a 1 2"),
        ("BLMOVE a b LEFT RIGHT 0", "RPUSH a 1"),
        ("BRPOPLPUSH a a 0", "LPUSH a 1 2"),
        ("BZPOPMIN a b 0", "ZADD b 2 two 1.5 less"),
        ("BZPOPMAX a 0", "ZADD a 2 two 1 one"),
        ("BLPOP b 0", "RENAME c b"),
        // These commands time out.
        ("BLPOP a 0.01", "GET a"),
        ("BLMOVE a b LEFT LEFT 0.01", "GET a"),
    ] {
        let told = |[first, second]: [std::net::SocketAddr; 2]| {
            let [mut waiting, mut giving] = [first, second].map(Connection::open);
            let before: Vec<Request> = ["FLUSHALL", "RPUSH c 7"].map(parse_request).into();
            let mut told = giving.pipeline(&before);
            // The next request on the same connection must wait too.
            waiting.send(&[parse_request(waits), parse_request("DEL a b")]);
            told.extend(giving.pipeline(&[parse_request(gives)]));
            told.extend([waiting.read_response("blpop"), waiting.read_response("del")]);
            told
        };
        let theirs = told([peer.address; 2]);
        let ours = told([group.clients[1], group.clients[2]]);
        assert_eq!(ours, theirs, "{waits}; {gives}");
    }
}

/// When entries are applied in a batch, each of them must wake the clients that wait for it.
#[test]
fn push_within_a_batch_wakes_the_blocked_client() {
    let mut group = Group::new("waking", &["n1"]);
    group.start_member(0);
    group.request_with_retry(0, &["SET", "all", "there"]);
    let [mut waiting, mut giving] = [group.clients[0]; 2].map(Connection::open);
    for _ in 0..20 {
        waiting.send(&[parse_request("BLPOP list 30")]);
        giving.pipeline(&[parse_request("SET a 1")]);
        giving.pipeline(&["SET a 2", "RPUSH list 7", "SET a 3", "SET a 4"].map(parse_request));
        assert_eq!(waiting.read_response("blpop"), b"*2\r\n$4\r\nlist\r\n$1\r\n7\r\n");
    }
}

#[test]
#[ignore = "needs redis-server"]
fn commands_do_not_block_on_errors_or_in_transactions() {
    let peer = RedisServer::start();
    let mut group = Group::new("not-waiting", &["n1"]);
    group.start_member(0);
    group.request_with_retry(0, &["SET", "all", "there"]);
    let requests: Vec<Request> = [
        "SET text 1",
        "BLPOP text 0",
        "BLPOP a x",
        "BLPOP a -1",
        "BLPOP a",
        "BLMOVE a b UP LEFT 0",
        "MULTI",
        "BLPOP a 0",
        "BZPOPMIN a 0",
        "RPUSH a 1 2",
        "BLPOP a 0",
        "EXEC",
        "BRPOP a 0",
    ]
    .map(parse_request)
    .into();
    let [theirs, ours] =
        [peer.address, group.clients[0]].map(|it| Connection::open(it).pipeline(&requests));
    assert_eq!(ours, theirs);
}
