//! Sends generated sequences to Redis and to a group, and requires identical responses.
//!
//! Times, IDs that contain the time, and the number of radix tree nodes are masked. The order of
//! the keys in `KEYS` and `SCAN` is ignored.

use std::env;
use std::net::SocketAddr;

use crate::connection::{Connection, Request, command_name, parse_request};
use crate::grammar::{Generator, GrammarRules, Step};
use crate::group::Group;
use crate::redis_server::RedisServer;

/// Default number of sequences. `SQUALL_SEQUENCES` overrides it.
const SEQUENCES: u64 = 40;
/// The number of times that a sequence applies the rule `<step>`.
const STEPS: usize = 120;
/// The number of digits in the current Unix time in milliseconds. No template has such a number.
const TIME_DIGITS: usize = 13;

/// Compares the responses to sequences of the rules `<start>`, `<step>` and `<end>`.
pub(crate) fn assert_same_responses(name: &str, rules: GrammarRules) {
    let (redis, group) = start_servers(name);
    for seed in 0..sequence_count() {
        let mut generator = Generator::new(rules, seed);
        let steps: Vec<_> = templates().flat_map(|it| generator.generate(it)).collect();
        let [expected, actual] = [[redis.address; 3], rotated_members(&group, seed)]
            .map(|addresses| execute_steps(&mut connect_clients(addresses, seed), &steps));
        for (at, (actual, expected)) in actual.iter().zip(&expected).enumerate() {
            assert!(
                actual == expected,
                "{}\nsequence {seed}\nsquall: {actual}\n Redis: {expected}",
                format_steps(&steps[..=at])
            );
        }
    }
}

/// Compares the keyspace events of such sequences, with each of `classes` in turn.
pub(crate) fn assert_same_events(name: &str, rules: GrammarRules, classes: &[&str]) {
    let (redis, group) = start_servers(name);
    for (seed, classes) in (0..sequence_count() / 2).zip(classes.iter().cycle()) {
        let mut generator = Generator::new(rules, seed);
        let batches: Vec<_> = templates().map(|it| generator.generate(it)).collect();
        let events = |addresses: [SocketAddr; 3]| -> Vec<String> {
            let mut clients = connect_clients(addresses, seed);
            let setting = format!("CONFIG SET notify-keyspace-events {classes}");
            assert_eq!(clients[0].pipeline(&[parse_request(&setting)]), [b"+OK\r\n"]);
            let mut subscriber = Connection::open_with_version(addresses[2], resp_version(seed));
            // The read ensures that the subscriber's member has applied all earlier entries.
            subscriber.pipeline(&["GET a", "PSUBSCRIBE __key*"].map(parse_request));
            let events_of = |steps: &Vec<Step>| {
                execute_steps(&mut clients, steps);
                clients[0].pipeline(&[parse_request("PUBLISH __key marker")]);
                subscriber.read_messages_until("marker")
            };
            batches.iter().map(events_of).collect()
        };
        let [expected, actual] = [[redis.address; 3], rotated_members(&group, seed)].map(events);
        for ((actual, expected), steps) in actual.iter().zip(&expected).zip(&batches) {
            assert_eq!(actual, expected, "sequence {seed}, {classes}:\n{}", format_steps(steps));
        }
    }
}

/// Returns the masked responses. Consecutive requests of one client are pipelined.
fn execute_steps(clients: &mut [Connection; 2], steps: &[Step]) -> Vec<String> {
    let mut responses = Vec::new();
    let mut queued: [Vec<String>; 2] = Default::default();
    for pipeline in steps.chunk_by(|first, second| first.client == second.client) {
        let client = pipeline[0].client;
        let requests: Vec<Request> = pipeline.iter().map(|it| it.request.clone()).collect();
        clients[client].send(&requests);
        for request in &requests {
            // Without a command name, the connection does not mask or sort anything.
            let bytes = clients[client].read_response("");
            let mut reply = Reply::parse(&mut bytes.as_slice());
            let name = effective_command(request);
            if reply.text == "+QUEUED" {
                queued[client].push(name);
            } else if name == "exec" {
                let results = reply.items.iter_mut().zip(&queued[client]);
                results.for_each(|(result, name)| result.mask_nondeterminism(name));
            } else if name == "multi" && reply.text == "+OK" {
                queued[client].clear();
            } else {
                reply.mask_nondeterminism(&name);
            }
            responses.push(reply.render());
        }
    }
    responses
}

fn start_servers(name: &str) -> (RedisServer, Group) {
    let group = Group::start(name);
    (0..3).for_each(|at| drop(group.request_with_retry(at, &["XADD", "ready", "*", "f", "v"])));
    (RedisServer::start(), group)
}

fn sequence_count() -> u64 {
    env::var("SQUALL_SEQUENCES").ok().and_then(|it| it.parse().ok()).unwrap_or(SEQUENCES)
}

fn templates() -> impl Iterator<Item = &'static str> {
    ["<start>"].into_iter().chain(["<step>"; STEPS]).chain(["<end>"])
}

/// Rotates the members, so that each client uses the leader in some sequences.
fn rotated_members(group: &Group, seed: u64) -> [SocketAddr; 3] {
    [0, 1, 2].map(|at| group.clients[usize::try_from((seed + at) % 3).unwrap()])
}

fn resp_version(seed: u64) -> &'static str {
    if seed.is_multiple_of(2) { "2" } else { "3" }
}

/// Connects both clients, and deletes all keys.
fn connect_clients(addresses: [SocketAddr; 3], seed: u64) -> [Connection; 2] {
    let mut clients =
        [0, 1].map(|at| Connection::open_with_version(addresses[at], resp_version(seed)));
    assert_eq!(clients[0].pipeline(&[parse_request("FLUSHALL")]), [b"+OK\r\n"]);
    clients
}

fn format_steps(steps: &[Step]) -> String {
    let line =
        |step: &Step| format!("{}: {}\n", step.client, step.request.join(&b' ').escape_ascii());
    steps.iter().map(line).collect()
}

/// Returns the name of the command, or of the one with times in its response that a script calls.
fn effective_command(request: &Request) -> String {
    let mut names = request.iter().map(|word| String::from_utf8_lossy(word).to_lowercase());
    let timed = names.find(|name| ["xinfo", "xpending", "ttl"].contains(&name.as_str()));
    timed.unwrap_or_else(|| command_name(request))
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Reply {
    /// The first line. For a bulk string, `$` and the content.
    text: String,
    items: Vec<Self>,
}

impl Reply {
    fn parse(bytes: &mut &[u8]) -> Self {
        let input = *bytes;
        let end = input.windows(2).position(|it| it == b"\r\n").unwrap();
        let mut text = String::from_utf8_lossy(&input[..end]).into_owned();
        *bytes = &input[end + 2..];
        let count = match (input[0], text[1..].parse::<usize>()) {
            (b'$', Ok(length)) => {
                text = format!("${}", input[end + 2..][..length].escape_ascii());
                *bytes = &input[end + length + 4..];
                0
            }
            (b'*' | b'~', Ok(count)) => count,
            (b'%', Ok(count)) => 2 * count,
            _ => 0,
        };
        Self { text, items: (0..count).map(|_| Self::parse(bytes)).collect() }
    }

    fn mask_nondeterminism(&mut self, command: &str) {
        let digits = self.text.bytes().skip(1).take_while(u8::is_ascii_digit).count();
        if digits == TIME_DIGITS || command == "ttl" && self.text.starts_with(':') && digits > 0 {
            self.text.replace_range(1.., "masked");
        }
        // The time of `XCLAIM … TIME` is converted to the group clock and back, which rounds it.
        let is_claim_time = |ms: i64| ms.abs_diff(55_000_000) < 1_000;
        if command == "xinfo" && self.text[1..].parse().is_ok_and(is_claim_time) {
            self.text.replace_range(1.., "masked");
        }
        // Redis names the script's line even after a tail call.
        if let Some(end) = self.text.find(" script: ") {
            self.text.truncate(end);
        }
        // A pending entry has an ID, a consumer, an idle time and a delivery count.
        let is_pending_entry = command == "xpending" && self.items.len() == 4;
        if is_pending_entry && self.items[2].text.starts_with(':') {
            self.items[2].text.replace_range(1.., "masked");
        }
        for at in 1..self.items.len() {
            if ["$idle", "$radix-tree-nodes"].contains(&self.items[at - 1].text.as_str()) {
                self.items[at].text.replace_range(1.., "masked");
            }
        }
        self.items.iter_mut().for_each(|item| item.mask_nondeterminism(command));
        if ["keys", "scan"].contains(&command) {
            self.items.sort();
        }
    }

    fn render(&self) -> String {
        let items: Vec<_> = self.items.iter().map(Self::render).collect();
        if items.is_empty() {
            self.text.clone()
        } else {
            format!("{}[{}]", self.text, items.join(" "))
        }
    }
}
