//! Responses that the Redis adapter produces without consulting the node. The expected values come
//! from Redis 7.0.

use squall_node::{Refusal, View, code};
use squall_raft_kv::message::{Command, Dialect, Redis};
use squall_replica::Message;
use squall_tcp::{DecodeStep, Protocol, RequestReadiness};

/// Sends the lines in order on one connection, and returns the result of each.
fn send_lines(lines: &[&str]) -> Vec<String> {
    let mut client = Dialect::default();
    let step = |line: &&str| match Redis.decode(&mut client, format!("{line}\r\n").as_bytes()) {
        DecodeStep::Say { bytes, .. } => String::from_utf8_lossy(&bytes).trim_end().to_owned(),
        DecodeStep::Ask { request: Message::Client(word), .. } => format!("{word:?}"),
        other => format!("{other:?}"),
    };
    lines.iter().map(step).collect()
}

#[track_caller]
fn assert_replies(lines: &[(&str, &str)]) {
    let asked: Vec<_> = lines.iter().map(|(line, _)| *line).collect();
    for (heard, (line, expected)) in send_lines(&asked).iter().zip(lines) {
        assert!(heard.starts_with(expected), "{line}: {heard:?}, not {expected:?}");
    }
}

#[test]
fn a_connection_pauses_while_a_mebibyte_of_its_scripts_is_unanswered() {
    let source = format!("return 1 --{}", "x".repeat(300_000));
    let request = format!("EVALSHA {} 0\r\n", squall_raft_kv::script::load(source.as_bytes()));
    let mut client = Dialect::default();
    for number in 1..=4 {
        assert_eq!(Redis.takes(&client), RequestReadiness::Next);
        assert!(matches!(Redis.decode(&mut client, request.as_bytes()), DecodeStep::Ask { .. }));
        Redis.asked(&mut client, number);
    }
    assert_eq!(Redis.takes(&client), RequestReadiness::Later);
    let refusal = Refusal { code: code::TEMPORARILY_UNAVAILABLE, text: "no leader".into() };
    Redis.answer(&mut client, 2, Err(refusal), &mut Vec::new());
    assert_eq!(Redis.takes(&client), RequestReadiness::Next);
}

#[test]
fn getname_returns_the_name_that_was_set() {
    assert_replies(&[
        ("CLIENT GETNAME", "$-1"),
        ("CLIENT SETNAME worker-1", "+OK"),
        ("CLIENT SETNAME caf\u{e9}", "-ERR Client names cannot contain spaces"),
        ("CLIENT SETNAME", "-ERR wrong number of arguments for 'client|setname'"),
        ("CLIENT GETNAME", "$8\r\nworker-1"),
        ("HELLO 2 SETNAME web", "*14"),
        ("CLIENT GETNAME", "$3\r\nweb"),
        ("RESET", "+RESET"),
        ("CLIENT GETNAME", "$-1"),
    ]);
}

#[test]
fn auth_fails_if_no_password_is_configured() {
    assert_replies(&[
        ("AUTH secret", "-ERR AUTH <password> called without any password configured"),
        ("AUTH nobody secret", "-WRONGPASS "),
        ("AUTH default secret", "+OK"),
        ("AUTH", "-ERR wrong number of arguments for 'auth' command"),
        ("HELLO 3 AUTH nobody secret", "-WRONGPASS "),
        // The failed `HELLO` did not switch protocols: a RESP3 response would start with `%`.
        ("HELLO", "*14"),
        ("HELLO 3 AUTH default secret SETNAME me", "%7"),
        ("HELLO 2 AUTH default", "-ERR Syntax error in HELLO option 'AUTH'"),
        ("HELLO 2 TLS", "-ERR Syntax error in HELLO option 'TLS'"),
        ("HELLO two", "-ERR Protocol version is not an integer"),
        ("HELLO 4", "-NOPROTO"),
        ("RESET", "+RESET"),
        ("HELLO", "*14"),
    ]);
}

#[test]
fn transaction_is_one_request_and_resets_the_connection_state() {
    assert_replies(&[
        ("MULTI", "+OK"),
        ("SET k v", "+QUEUED"),
        ("MULTI", "-ERR MULTI calls can not be nested"),
        ("WATCH k", "-ERR WATCH inside MULTI is not allowed"),
        ("EXEC", "Exec(Transaction { watched: [], words: [Set {"),
        ("PING", "+PONG"),
        ("MULTI", "+OK"),
        ("DISCARD", "+OK"),
        ("EXEC", "-ERR EXEC without MULTI"),
        ("DISCARD", "-ERR DISCARD without MULTI"),
        ("MULTI", "+OK"),
        ("EXEC", "*0"),
        ("MULTI", "+OK"),
        ("RESET", "+RESET"),
        ("GET k", "Get("),
    ]);
}

#[test]
fn rejected_command_aborts_its_transaction() {
    for (refused, why) in [
        ("GET", "-ERR wrong number of arguments for 'get' command"),
        ("KEYS *", "-ERR 'keys' is not supported in a transaction"),
        ("EXEC now", "-ERR wrong number of arguments for 'exec' command"),
    ] {
        let end = "-EXECABORT Transaction discarded because of previous errors.";
        assert_replies(&[
            ("MULTI", "+OK"),
            ("SET k v", "+QUEUED"),
            (refused, why),
            ("SET k v", "+QUEUED"),
            ("EXEC", end),
            ("PING", "+PONG"),
        ]);
    }
}

#[test]
fn wrong_argument_count_is_reported() {
    assert_replies(&[
        ("PING a b", "-ERR wrong number of arguments for 'ping' command"),
        ("ECHO", "-ERR wrong number of arguments for 'echo' command"),
        ("RESET now", "-ERR wrong number of arguments for 'reset' command"),
        ("GET", "-ERR wrong number of arguments for 'get' command"),
    ]);
}

#[test]
fn basic_commands_keep_their_original_encoding() {
    assert_replies(&[
        ("SET k v", "Set { key: [107], value: [118], only_if: None }"),
        ("SET k v nx", "Set { key: [107], value: [118], only_if: Some(false) }"),
        ("UNLINK k", "Del("),
        ("GETEX k", "Get("),
        ("SET k v KEEPTTL", "Change(Set {"),
    ]);
}

#[test]
fn an_unknown_script_hash_is_an_error() {
    assert_replies(&[("EVALSHA 0000000000000000000000000000000000000000 1 lock me", "-NOSCRIPT")]);
}

#[test]
fn a_failed_watch_aborts_only_the_next_transaction() {
    let mut client = Dialect::default();
    Redis.decode(&mut client, b"WATCH k\r\n");
    Redis.asked(&mut client, 1);
    let refusal = Refusal { code: code::TEMPORARILY_UNAVAILABLE, text: "no leader".into() };
    Redis.answer(&mut client, 1, Err(refusal), &mut Vec::new());
    let mut transact = || {
        let steps = ["MULTI\r\n", "SET k v\r\n", "EXEC\r\n"];
        let [.., last] = steps.map(|line| Redis.decode(&mut client, line.as_bytes()));
        last
    };
    assert!(matches!(transact(), DecodeStep::Say { bytes, .. } if bytes == b"*-1\r\n"));
    assert!(matches!(transact(), DecodeStep::Ask { .. }));
}

/// Returns the reply to a command that is answered from the status of one of three members.
fn status_reply(client: &mut Dialect, line: &[u8]) -> String {
    assert!(matches!(Redis.decode(client, line), DecodeStep::Look { .. }));
    let mut view = View::default();
    view.set("quorum_followers", 1_u64);
    view.set("maxmemory", 4_096_u64);

    let mut out = Vec::new();
    Redis.show(client, &view, &mut out);
    String::from_utf8_lossy(&out).into_owned()
}

#[test]
fn config_get_reports_the_memory_limit() {
    let reply = status_reply(&mut Dialect::default(), b"CONFIG GET maxmemory\r\n");
    assert_eq!(reply, "*2\r\n$9\r\nmaxmemory\r\n$4\r\n4096\r\n");
}

#[test]
fn wait_reports_only_replicas_that_have_the_earlier_writes() {
    const WAIT: &[u8] = b"WAIT 2 0\r\n";
    let done = || Ok(Message::Client(Command::Done(true)));
    let failed = |code| Err(Refusal { code, text: String::new() });

    let mut client = Dialect::default();
    for (number, is_async, response, expected) in [
        (1, false, done(), ":1"),
        (2, false, failed(code::TEMPORARILY_UNAVAILABLE), ":1"),
        (3, false, failed(code::TIMEOUT), ":0"),
        (4, false, failed(code::TEMPORARILY_UNAVAILABLE), ":0"),
        (5, false, done(), ":1"),
        (6, true, done(), ":0"),
        (7, false, done(), ":0"),
    ] {
        assert!(matches!(Redis.decode(&mut client, b"SET k v\r\n"), DecodeStep::Ask { .. }));
        if is_async {
            client.limit_known_replicas(0);
        }
        Redis.asked(&mut client, number);
        assert!(matches!(Redis.decode(&mut client, WAIT), DecodeStep::Say { used: 0, .. }));
        assert_eq!(Redis.takes(&client), RequestReadiness::Later);

        Redis.answer(&mut client, number, response, &mut Vec::new());
        assert_eq!(status_reply(&mut client, WAIT).trim_end(), expected, "write {number}");
    }
}

#[test]
fn wait_checks_its_arguments_and_does_not_block_a_transaction() {
    assert_replies(&[
        ("WAIT 1", "-ERR wrong number of arguments"),
        ("WAIT one 0", "-ERR value is not an integer"),
        ("WAIT 1 -1", "-ERR timeout is negative"),
        ("MULTI", "+OK"),
        ("WAIT 1 0", "+QUEUED"),
        ("EXEC", "*1\r\n:0"),
    ]);
}
