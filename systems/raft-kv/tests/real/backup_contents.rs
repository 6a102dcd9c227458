//! Tests that backups hold numbered databases and streams, and that damaged ones are rejected.

use std::io::{Cursor, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;

use squall_raft_kv::backup;
use squall_raft_kv::client::{Client, RedisReply};

use crate::group::Group;
use crate::redis_server::RedisServer;

/// A valid backup of one stream.
const STREAM_BACKUP: [&str; 10] = [
    "SELECT 3",
    "DEL s",
    "XADD s 1-1 a b",
    "XADD s 2-1 a b",
    "XSETID s 3-1 ENTRIESADDED 3 MAXDELETEDID 3-1",
    "XGROUP CREATE s g 1-1 ENTRIESREAD 1",
    "XGROUP CREATECONSUMER s g c",
    "XCLAIM s g c 0 1-1 TIME 1000 RETRYCOUNT 2 FORCE JUSTID",
    "PEXPIREAT s 99999999999999",
    "SET k v",
];
/// The databases that `fill_databases` uses, and the number of keys in each.
const DATABASES: [&str; 3] = ["0", "1", "15"];
const KEYS: u64 = 5;

fn connect(address: SocketAddr) -> Client {
    Client::connect(address, Duration::from_secs(60)).unwrap()
}

#[track_caller]
fn run_command(client: &mut Client, line: &str) -> RedisReply {
    let answer = client.call(&line.split(' ').map(str::as_bytes).collect::<Vec<_>>()).unwrap();
    assert!(!matches!(answer, RedisReply::Error(_)), "{line}: {answer:?}");
    answer
}

fn fill_databases(address: SocketAddr) {
    let mut client = connect(address);
    for database in DATABASES {
        run_command(&mut client, &format!("SELECT {database}"));
        // The entries and the pending entries each need two pages.
        for at in 1..=1_100 {
            run_command(&mut client, &format!("XADD jobs {at}-0 database {database} job {at}"));
        }
        run_command(&mut client, &format!("SET text {database}"));
        for line in [
            "RPUSH list a b",
            "XGROUP CREATE jobs workers 0",
            "XGROUP CREATE jobs late $",
            "XGROUP CREATECONSUMER jobs workers idle",
            "XREADGROUP GROUP workers first COUNT 1050 STREAMS jobs >",
            "XACK jobs workers 2-0",
            "XCLAIM jobs workers second 0 3-0 TIME 1000000 RETRYCOUNT 7",
            "XDEL jobs 2-0 1100-0",
            "PEXPIREAT jobs 99999999999999",
            "XGROUP CREATE unused workers $ MKSTREAM",
            "XADD drained MAXLEN 0 5-5 a b",
        ] {
            run_command(&mut client, line);
        }
    }
}

/// Returns the replies that describe the keys of `fill_databases`, apart from idle times and memory
/// layout.
fn dump_contents(address: SocketAddr) -> Vec<RedisReply> {
    let (mut client, mut all) = (connect(address), Vec::new());
    let items =
        |answer| if let RedisReply::List(items) = answer { items } else { panic!("{answer:?}") };
    for database in DATABASES {
        let mut request = |line: &str| run_command(&mut client, line);
        request(&format!("SELECT {database}"));
        all.extend(["DBSIZE", "GET text", "LRANGE list 0 -1"].map(&mut request));
        for key in ["jobs", "unused", "drained"] {
            let lines = ["XRANGE K - +", "XINFO GROUPS K", "PEXPIRETIME K"];
            all.extend(lines.map(|line| request(&line.replace('K', key))));
            // The length and the sizes of the radix tree come first.
            all.extend(items(request(&format!("XINFO STREAM {key}"))).split_off(6));
        }
        // The delivery time of one entry is long ago.
        for line in ["XPENDING jobs workers - + 2000", "XPENDING jobs workers IDLE 9999999 - + 9"] {
            for mut row in items(request(line)).into_iter().map(items) {
                row.remove(2);
                all.extend(row);
            }
        }
        let consumers = items(request("XINFO CONSUMERS jobs workers"));
        all.extend(consumers.into_iter().flat_map(|it| items(it).into_iter().take(4)));
    }
    all
}

fn backup_and_restore(from: SocketAddr, to: SocketAddr) {
    let (mut file, keys) = (Cursor::new(Vec::new()), KEYS * DATABASES.len() as u64);
    assert_eq!(backup::save(from, None, &mut file).unwrap(), keys);
    backup::check(&mut file).unwrap();
    assert_eq!(backup::load(to, None, &mut file).unwrap(), keys);
    assert_eq!(backup::count(to, None).unwrap().unsigned_abs(), keys);
}

#[test]
#[ignore = "needs redis-server"]
fn databases_and_streams_survive_a_round_trip_from_redis() {
    let (source, target) = (RedisServer::start(), RedisServer::start());
    let group = Group::start("round-trip");
    // Streams are refused until the leader knows that all members support them.
    group.request_with_retry(0, &["XADD", "ready", "*", "a", "b"]);
    group.request_with_retry(0, &["DEL", "ready"]);
    fill_databases(source.address);
    let expected = dump_contents(source.address);
    backup_and_restore(source.address, group.clients[0]);
    assert!(dump_contents(group.clients[0]) == expected, "raft-kv differs from the source");
    backup_and_restore(group.clients[0], target.address);
    assert!(dump_contents(target.address) == expected, "the second Redis differs from the source");
}

/// Returns a backup with these commands, which declares two keys.
fn backup_file(lines: &[&str]) -> Cursor<String> {
    let commands = lines.iter().map(|line| line.split(' ').collect::<Vec<_>>());
    let mut text = String::new();
    for words in commands.chain([vec!["ECHO", "squall: the end of a backup, keys: 2"]]) {
        text += &format!("*{}\r\n", words.len());
        text.extend(words.iter().map(|word| format!("${}\r\n{word}\r\n", word.len())));
    }
    Cursor::new(text)
}

#[test]
fn damaged_streams_and_databases_are_rejected() {
    backup::check(&mut backup_file(&STREAM_BACKUP)).unwrap();
    for (at, line) in [
        (0, "SELECT 16"),
        (0, "SELECT"),
        (2, "XADD s 0-0 a b"),
        (2, "XADD s MAXLEN 0 0-1 x y"),
        (3, "XADD s 1-1 a b"),
        (3, "XADD s * a b"),
        (3, "XADD s 2-1 a b c"),
        (3, "XADD other 2-1 a b"),
        (4, "SET other v"),
        (4, "XSETID s 2-0 ENTRIESADDED 3 MAXDELETEDID 0-0"),
        (4, "XSETID s 3-1 ENTRIESADDED 1 MAXDELETEDID 0-0"),
        (4, "XSETID s 3-1 ENTRIESADDED 3 MAXDELETEDID 4-0"),
        (5, "XGROUP CREATE s g 1-1 ENTRIESREAD -2"),
        (6, "XGROUP CREATE s g 1-1 ENTRIESREAD 1"),
        (6, "XGROUP CREATECONSUMER s other c"),
        (7, "XCLAIM s other c 0 1-1 TIME 1000 RETRYCOUNT 2 FORCE JUSTID"),
        (7, "XCLAIM s g c 0 1-2 TIME 1000 RETRYCOUNT 2 FORCE JUSTID"),
        (8, "PEXPIREAT s 0"),
        (8, "SELECT 4"),
    ] {
        let mut lines = STREAM_BACKUP;
        lines[at] = line;
        let outcome = backup::check(&mut backup_file(&lines)).map_err(|error| error.kind());
        assert_eq!(outcome, Err(ErrorKind::InvalidData), "{line}");
    }
}

#[test]
fn a_backup_of_an_older_version_is_valid_without_a_checksum() {
    let summary = backup::verify(&mut backup_file(&STREAM_BACKUP)).unwrap();
    assert_eq!((summary.keys, summary.has_checksum), (2, false));
}

#[test]
fn a_name_in_two_databases_counts_as_two_keys() {
    backup::check(&mut backup_file(&["SELECT 1", "SET k v", "SELECT 0", "SET k v"])).unwrap();
    backup::check(&mut backup_file(&["SELECT 1", "SET k v", "SET k v"])).unwrap_err();
}

#[test]
#[ignore = "needs redis-server"]
fn a_backup_of_redis_names_a_value_that_a_store_cannot_hold() {
    let redis = RedisServer::start();
    run_command(&mut connect(redis.address), "SETRANGE yearly-report 9000000 x");
    let error = backup::save(redis.address, None, &mut Vec::new()).unwrap_err().to_string();
    assert!(error.contains("\"yearly-report\" has a value of 9000001 bytes"), "{error}");
}
