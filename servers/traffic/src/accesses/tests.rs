use super::*;
use crate::{Decoder, Transfer};

/// Decodes Redis commands, whose words are separated by `|`, and their replies.
fn decode(exchanges: &[(&str, &str)]) -> Vec<Call> {
    let mut decoder = Decoder::default();
    for (command, reply) in exchanges {
        let words = Vec::from_iter(command.split('|').map(|it| format!("${}\r\n{it}", it.len())));
        let request = format!("*{}\r\n{}", words.len(), words.join("\r\n"));
        for (from, text) in [request.as_str(), reply].into_iter().enumerate() {
            let to = 1 - from;
            let bytes = format!("{text}\r\n").into_bytes();
            let transfer =
                Transfer { end: to as u64, to, starts_burst: true, length: bytes.len(), bytes };
            decoder.add_transfer(0, from, &transfer);
        }
    }
    decoder.finish()
}

#[test]
fn the_sites_in_saved_plans_keep_their_names() {
    let calls = decode(&[
        ("GET|user:7:name", "$-1"),
        ("get|stock:apple", "+3"),
        ("EVAL|redis.call('del', KEYS[1]) return 1|1|lock:4|2", ":1"),
        ("MULTI", "+OK"),
        ("LPUSH|jobs|1", "+QUEUED"),
        ("EXEC", "*1\r\n:1"),
    ]);
    assert_eq!(
        Vec::from_iter((0..calls.len()).filter_map(|index| site(&calls, index))),
        [
            "GET user:*:name (empty)",
            "GET stock:*",
            "EVAL lock:*",
            "LPUSH jobs",
            "COMMIT of LPUSH jobs"
        ]
    );
}

#[test]
fn a_lock_that_is_refused_is_only_read() {
    let calls = decode(&[("SET|lock|a|NX|EX|5", "+OK"), ("SET|lock|b|NX|PX|70", "$-1")]);
    let accesses = calls.iter().flat_map(of).map(|it| (it.reads, it.writes, it.expires_ms));
    assert_eq!(Vec::from_iter(accesses), [(true, true, Some(5_000)), (true, false, Some(70))]);
}

#[test]
fn a_command_without_its_arguments_has_no_access() {
    for command in ["SET", "EVAL", "EVAL|x|9|a", "XREAD|STREAMS", "LMOVE|a", "DEL"] {
        assert!(of(&decode(&[(command, "+OK")])[0]).is_empty(), "{command}");
    }
}

#[test]
fn a_masked_key_is_matched_without_being_kept() {
    let calls = decode(&[
        ("SET|token:x7a|hunter2|NX|EX|5", "+OK"),
        ("GET|token:x7b", "$-1"),
        ("DEL|token:x7b|token:x7a", ":1"),
        ("SADD|tokens|secret-hunter2", ":1"),
    ]);
    let accesses = Vec::from_iter(calls.iter().flat_map(of));
    let keys = accesses.iter().map(|access| access.keys.last().unwrap().1.as_str());
    assert_eq!(
        Vec::from_iter(keys),
        ["token ***1", "token ***3", "token ***3", "token ***1", "***4"]
    );
    assert_eq!((&*accesses[0].collection, accesses[0].expires_ms), ("token", Some(5_000)));
    assert_eq!(site(&calls, 1).unwrap(), "GET token (empty)");

    let saved = format!("{calls:?} {accesses:?}");
    assert!(!saved.contains("x7") && !saved.contains("hunter"), "{saved}");
}
