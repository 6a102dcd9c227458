//! Commands and replies that skip a decoding step, an index or a copy of the store.

use std::collections::BTreeSet;

use squall_node::{ActorId, EventNo, Lineage, Outgoing, Random, Wire};
use squall_raft_kv::message::{Command, Dialect, Redis};
use squall_raft_kv::operations::{Reply, Transaction};
use squall_raft_kv::state::Store;
use squall_replica::{Message, State};
use squall_tcp::Protocol;

use super::{AT, below, call, parse, parse_words};

fn encode(command: &Command) -> Vec<u8> {
    let mut body = Vec::new();
    command.encode(&mut body);
    body
}

#[test]
fn an_undecoded_set_equals_a_decoded_one() {
    let mut random = Random::new(1);
    let mut fast = Store::default();
    let mut plain = Store::default();
    for round in 0..500 {
        let other = parse(random.pick(&["EXPIRE k 9", "DEL k", "SADD k 1", "APPEND k x"]).unwrap());
        assert_eq!(fast.apply(AT, &other), plain.apply(AT, &other));
        if random.below(3) == 0 {
            continue;
        }

        // While a view shares a value, it cannot be overwritten in place.
        let _view = plain.view();
        let value = (round % 10).to_string().repeat(*random.pick(&[0, 1, 4095, 4096]).unwrap());
        let set = parse_words(&["SET", "k", &value]);
        assert_eq!(fast.apply_encoded(AT, &set.name(), &encode(&set)), Some(plain.apply(AT, &set)));
        assert!(fast == plain && fast.bytes() == plain.bytes());
    }
}

#[test]
fn a_transaction_equals_its_commands_with_and_without_a_rollback_copy() {
    let mut random = Random::new(1);
    for count in 3_332..3_336 {
        let write = |n| {
            let verb = random.pick(&["RPUSH", "SADD"]).unwrap();
            parse(&format!("{verb} {} {n}", random.below(9)))
        };
        let words: Vec<_> = (0..count).map(write).collect();

        let mut plain = Store::default();
        let results = words.iter().map(|word| plain.apply(AT, word)).collect();
        let mut store = Store::default();
        let transaction = Command::Exec(Transaction { watched: Vec::new(), words });
        assert!(store.apply(AT, &transaction) == Ok(Command::Results(Some(results))));
        assert!(store == plain);
    }
}

#[test]
fn a_scan_finds_the_members_while_a_set_gains_and_loses_its_index() {
    let mut random = Random::new(1);
    let mut store = Store::default();
    let mut model = BTreeSet::new();
    for size in [254, 255, 256, 257, 258, 255, 1, 0, 256, 300] {
        while model.len() != size {
            let member = format!("m{}", random.below(400));
            if model.len() < size {
                call(&mut store, &format!("SADD s {member}"));
                model.insert(member);
            } else if model.remove(&member) {
                call(&mut store, &format!("SREM s {member}"));
            }
        }

        let mut found = Vec::new();
        let mut cursor = "0".to_owned();
        loop {
            let page = call(&mut store, &format!("SSCAN s {cursor} COUNT 50"));
            found.extend(page.lines().filter(|it| it.starts_with('m')).map(str::to_owned));
            cursor = page.lines().nth(2).unwrap().to_owned();
            if cursor == "0" {
                break;
            }
        }
        found.sort();
        assert!(found.iter().eq(&model), "{size} members");
    }
}

fn random_reply(random: &mut Random, depth: u64) -> Reply {
    let count = below(random, 4);
    let text = b"\r\n".repeat(below(random, 7));
    match random.below(5 + depth) {
        0 => Reply::Nothing,
        1 => Reply::Value(text),
        2 => Reply::Number(7),
        3 => Reply::Set(vec![text; count]),
        4 => Reply::Pairs(vec![(text, Vec::new()); count]),
        _ => Reply::List((0..count).map(|_| random_reply(random, depth - 1)).collect()),
    }
}

#[test]
fn a_transcoded_reply_equals_a_decoded_one() {
    let mut random = Random::new(1);
    let mut responses =
        vec![Command::Done(true), Command::Value(None), Command::Value(Some(vec![2]))];
    responses.extend((0..500).map(|_| Command::Reply(random_reply(&mut random, 3))));

    for hello in ["HELLO 2\r\n", "HELLO 3\r\n"] {
        let mut client = Dialect::default();
        Redis.decode(&mut client, hello.as_bytes());
        let mut transcoded = 0;
        for (number, response) in (1..).zip(&responses) {
            let message = Outgoing {
                to: ActorId(0),
                msg_id: None,
                in_reply_to: Some(number),
                name: response.name(),
                form: response.form(),
                body: encode(response).into(),
                cause: EventNo(0),
                lineage: Lineage(0),
                held_from: None,
            };

            let mut fast = Vec::new();
            let mut plain = Vec::new();
            Redis.asked(&mut client, number);
            if Redis.try_transcode_response(&mut client, number, &message, &mut fast) {
                Redis.encode(&client, Ok(Message::Client(response.clone())), &mut plain);
                transcoded += 1;
            }
            assert_eq!(fast, plain, "{response:?}");
        }
        assert!(transcoded > 100);
    }
}
