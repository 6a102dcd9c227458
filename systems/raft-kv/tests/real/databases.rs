//! Numbered databases: comparisons with Redis, blocking commands, and restarts.

use crate::comparison::{assert_same_events, assert_same_responses};
use crate::connection::{Connection, parse_request};
use crate::grammar::GrammarRules;
use crate::group::Group;

const RULES: GrammarRules = &[
    ("<start>", &["SELECT <db> ; @ SELECT <db>"]),
    ("<end>", &["SELECT 0 ; <list> ; SELECT 1 ; <list> ; SELECT 2 ; <list> ; SELECT 15 ; <list>"]),
    ("<list>", &["KEYS * ; DBSIZE ; MGET a b c"]),
    ("<step>", &["<plain>", "<plain>", "<plain>", "@ <plain>", "<nested>", "<other>"]),
    ("<plain>", &["<write>", "<write>", "<write>", "<read>", "<read>", "<across>", "<across>"]),
    (
        "<nested>",
        &[
            "MULTI ; <plain> ; SELECT <db> ; <plain> ; <plain> ; EXEC ; DBSIZE",
            "MULTI ; SELECT <db> ; <write> ; DISCARD ; DBSIZE",
            "MULTI ; SELECT <db> ; GET ; EXEC ; DBSIZE",
            "MULTI ; SELECT <bad-db> ; <write> ; EXEC ; DBSIZE",
            "MULTI ; SELECT <db> ; EXEC ; DBSIZE",
            "MULTI ; SELECT <db> ; BLPOP <key> 0 ; EVAL <call> 0 <plain> ; EXEC",
            "MULTI ; EVAL <select-and-call> 0 <db> <write> ; <read> ; EXEC",
            "EVAL <call> 0 <plain> ; DBSIZE",
            "EVAL <select-and-call> 0 <any-db> <plain> ; DBSIZE",
            "EVAL <transfer> 1 <key> <db>",
            "EVAL <select-and-fail> 1 <key> <db> ; DBSIZE",
        ],
    ),
    (
        "<other>",
        &[
            "WATCH <key> ; @ SELECT <db> ; @ <plain> ; MULTI ; <write> ; EXEC",
            "WATCH a ; SELECT <db> ; @ SELECT <db> ; @ SET a 1 ; MULTI ; SELECT 1 ; EXEC ; DBSIZE",
            "WATCH a ; SELECT <db> ; WATCH a ; @ <across> ; MULTI ; <read> ; EXEC",
            "WATCH a b ; @ SELECT <db> ; @ FLUSHDB ; MULTI ; <read> ; EXEC",
            "KEYS <pattern>",
            "SCAN 0 COUNT 1000 MATCH <pattern>",
            "SCAN 0 COUNT 1000 TYPE string",
            "<rare>",
        ],
    ),
    (
        "<rare>",
        &[
            "FLUSHALL",
            "RESET ; DBSIZE",
            "SELECT",
            "SELECT 1 2",
            "MOVE <key>",
            "MOVE <key> 1 2",
            "COPY a b DB",
            "FLUSHDB now",
        ],
    ),
    (
        "<across>",
        &[
            "SELECT <db>",
            "SELECT <db>",
            "SELECT <any-db>",
            "MOVE <key> <db>",
            "MOVE <key> <any-db>",
            "COPY <key> <key> DB <any-db>",
            "COPY <key> <key> DB <db> REPLACE",
            "COPY a a REPLACE DB <db>",
            "<flush>",
        ],
    ),
    ("<flush>", &["FLUSHDB", "FLUSHDB ASYNC", "FLUSHDB SYNC"]),
    (
        "<write>",
        &[
            "SET <key> <value>",
            "SET <key> <value> NX",
            "SET <key> <value> EX 100000",
            "MSET <key> <value> <key> <value>",
            "INCR <key>",
            "DEL <key> <key>",
            "RENAME <key> <key>",
            "COPY <key> <key>",
            "EXPIRE <key> 100000",
            "RPUSH <key> <value> <value>",
            "LMOVE <key> <key> LEFT RIGHT",
            "HSET <key> f <value>",
            "SADD <key> <value>",
            "SUNIONSTORE <key> <key> <key>",
            "ZADD <key> 1 <value>",
            "XADD <key> <next> f <value>",
            "XGROUP CREATE <key> g 0 MKSTREAM",
        ],
    ),
    (
        "<read>",
        &[
            "GET <key>",
            "MGET a b c",
            "EXISTS a b c",
            "TYPE <key>",
            "TTL <key>",
            "DBSIZE",
            "LRANGE <key> 0 -1",
            "LMPOP 2 <key> <key> LEFT",
            "ZMPOP 2 <key> <key> MIN",
            "HGET <key> f",
            "SCARD <key>",
            "XREAD STREAMS <key> 0",
            // Redis truncates a key in an error message at its first zero byte.
            "XREADGROUP GROUP g c STREAMS a >",
        ],
    ),
    // Some names resemble a key with a database prefix.
    ("<key>", &["a", "a", "a", "a", "b", "b", "c", "''", "1:a", "\u{1}a", "\0\u{1}a"]),
    ("<value>", &["1", "20", "text"]),
    ("<pattern>", &["*", "?", "*a", "[ab]"]),
    ("<db>", &["0", "0", "1", "1", "2", "15"]),
    ("<bad-db>", &["16", "-1", "x", "''", "01", "1.0", "4294967296"]),
    ("<any-db>", &["<db>", "<db>", "<bad-db>"]),
];

#[test]
#[ignore = "needs redis-server"]
fn database_responses_match_redis() {
    assert_same_responses("databases", RULES);
}

#[test]
#[ignore = "needs redis-server"]
fn database_events_match_redis() {
    assert_same_events("database-events", RULES, &["KA", "EA", "KEg"]);
}

#[test]
fn blocking_pops_wake_only_for_their_own_database() {
    let group = start_group("database-pops");
    let mut waiters = [0, 1, 2].map(|database| {
        let mut waiter = connect_to_database(&group, 1, database);
        waiter.send(&[parse_request("BLPOP list 60")]);
        waiter
    });
    let popped = |value: &str| format!("*2\r\n$4\r\nlist\r\n$1\r\n{value}\r\n").into_bytes();
    let mut mover = connect_to_database(&group, 2, 3);
    mover.pipeline(&[parse_request("RPUSH list 2")]);
    for database in [1, 0] {
        connect_to_database(&group, 2, database)
            .pipeline(&[parse_request(&format!("RPUSH list {database}"))]);
        assert_eq!(waiters[database].read_response("blpop"), popped(&database.to_string()));
    }
    // The first list is still there, and wakes the last client when it moves to its database.
    assert_eq!(mover.pipeline(&[parse_request("MOVE list 2")]), [b":1\r\n"]);
    assert_eq!(waiters[2].read_response("blpop"), popped("2"));
}

#[test]
fn databases_survive_a_restart() {
    let mut group = start_group("database-restart");
    for database in 0..16 {
        let writes = [format!("SET k {database}"), format!("XADD s 1-{database} f v")];
        connect_to_database(&group, database % 3, database)
            .pipeline(&writes.map(|it| parse_request(&it)));
    }
    connect_to_database(&group, 0, 3)
        .pipeline(&["FLUSHDB", "SET new 1 EX 100000", "MOVE new 4"].map(parse_request));
    let state = |group: &Group, at: usize| -> Vec<Vec<u8>> {
        let reads = ["DBSIZE", "GET k", "TTL new", "XRANGE s - +"].map(parse_request);
        (0..16)
            .map(|database| connect_to_database(group, at, database).pipeline(&reads).concat())
            .collect()
    };
    let before = state(&group, 0);
    assert_eq!(before[3], b":0\r\n$-1\r\n:-2\r\n*0\r\n");
    assert!(before[4].starts_with(b":3\r\n$1\r\n4\r\n:a time*1\r\n*2\r\n$3\r\n1-4\r\n"));
    assert!(before[15].starts_with(b":2\r\n$2\r\n15\r\n:-2\r\n"));
    (0..3).for_each(|at| group.stop_member(at));
    (0..3).for_each(|at| group.start_member(at));
    for at in 0..3 {
        wait_for_database_support(&group, at);
        assert_eq!(state(&group, at), before);
    }
}

fn start_group(name: &str) -> Group {
    let group = Group::start(name);
    (0..3).for_each(|at| wait_for_database_support(&group, at));
    group
}

/// Waits until a member accepts commands that involve other databases.
fn wait_for_database_support(group: &Group, at: usize) {
    group.request_with_retry(at, &["MOVE", "missing", "1"]);
}

fn connect_to_database(group: &Group, at: usize, database: usize) -> Connection {
    let mut connection = Connection::open(group.clients[at]);
    assert_eq!(connection.pipeline(&[parse_request(&format!("SELECT {database}"))]), [b"+OK\r\n"]);
    connection
}
