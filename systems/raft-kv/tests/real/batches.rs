//! Commands that arrive together share a log entry, which clients must not be able to tell.

use std::net::SocketAddr;
use std::thread;

use crate::connection::{Connection, parse_request};
use crate::group::Group;

const CLIENTS: usize = 6;
const ROUNDS: usize = 20;
const PIPELINE_DEPTH: usize = 8;

fn parse_integer(response: &[u8]) -> usize {
    str::from_utf8(response).unwrap().lines().last().unwrap().trim_matches(':').parse().unwrap()
}

/// Adds 1 to the counter with a read and a conditional write.
fn increment_optimistically(connection: &mut Connection) {
    loop {
        let value =
            parse_integer(&connection.pipeline(&["WATCH n", "GET n"].map(parse_request))[1]);
        let update = ["MULTI", &format!("SET n {}", value + 1), "EXEC"].map(parse_request);
        if connection.pipeline(&update)[2] == b"*1\r\n+OK\r\n" {
            return;
        }
    }
}

fn run_client(address: SocketAddr, client: usize) {
    let mut connection = Connection::open(address);
    for round in 0..ROUNDS {
        // A value of the same length is overwritten in place, and any other is replaced.
        let values: Vec<_> = (0..PIPELINE_DEPTH).map(|n| "x".repeat(1 + (round + n) / 2)).collect();
        let commands = values.iter().flat_map(|value| {
            ["INCR n".into(), format!("SET k{client} {value}"), format!("STRLEN k{client}")]
        });
        let responses =
            connection.pipeline(&commands.map(|it| parse_request(&it)).collect::<Vec<_>>());
        let column = |at: usize| responses.chunks(3).map(move |row| parse_integer(&row[at]));
        assert!(column(0).is_sorted_by(|a, b| a < b), "a pipeline takes effect in order");
        assert!(column(2).eq(values.iter().map(String::len)), "a read sees the write before it");
        increment_optimistically(&mut connection);
    }
}

#[test]
fn concurrent_pipelines_and_transactions_lose_no_update() {
    let mut group = Group::start("batches");
    // `MOVE` is accepted once every member is known to support batches.
    for at in 0..3 {
        group.request_with_retry(at, &["MOVE", "missing", "1"]);
    }
    group.request_with_retry(0, &["SET", "n", "0"]);
    thread::scope(|scope| {
        for (client, &address) in group.clients.iter().cycle().take(CLIENTS).enumerate() {
            scope.spawn(move || run_client(address, client));
        }
    });
    (0..3).for_each(|at| group.stop_member(at));
    (0..3).for_each(|at| group.start_member(at));
    for at in 0..3 {
        let total = group.request_with_retry(at, &["INCRBY", "n", "0"]);
        let expected = i64::try_from(CLIENTS * ROUNDS * (PIPELINE_DEPTH + 1)).unwrap();
        assert_eq!(total, squall_raft_kv::client::RedisReply::Number(expected));
    }
}
