//! Differential tests: Redis 7 and a `raft-kv` group must give byte-identical responses to the same
//! requests.
//!
//! The order of key lists is ignored, and times are masked.

use std::env;
use std::net::SocketAddr;
use std::time::SystemTime;

use squall_node::{Random, draw_key};

use crate::collections;
use crate::connection::{Connection, Request, UNORDERED_COMMANDS, command_name, parse_request};
use crate::group::Group;
use crate::redis_server::RedisServer;
use crate::scripts;

/// Default number of request sequences. `SQUALL_SEQUENCES` overrides it.
const SEQUENCES: u64 = 60;
const REQUESTS: usize = 100;

#[test]
#[ignore = "needs redis-server"]
fn responses_match_redis() {
    let peer = RedisServer::start();
    let mut group = Group::new("like-redis", &["n1", "n2", "n3"]);
    (0..3).for_each(|at| group.start_member(at));
    group.request_with_retry(0, &["SET", "all", "there"]);
    let count = env::var("SQUALL_SEQUENCES").ok().and_then(|it| it.parse().ok());
    for sequence in 0..count.unwrap_or(SEQUENCES) {
        let mut random = Random::new(draw_key(sequence, 0x7265_6469, 0, 0));
        let at = usize::try_from(sequence % 3).unwrap();
        let addresses = [peer.address, group.clients[at]];
        let mut requests = vec![vec![b"FLUSHALL".to_vec()]];
        requests.extend((0..REQUESTS).map(|_| random_request(&mut random)));
        let version = if sequence % 2 == 0 { "2" } else { "3" };
        let [theirs, ours] =
            addresses.map(|it| Connection::open_with_version(it, version).pipeline(&requests));
        for (number, request) in requests.iter().enumerate() {
            let shown = |it: &[u8]| it.escape_ascii().to_string();
            let told = |at: usize| {
                let parts: Vec<_> = requests[at].iter().map(|it| shown(it)).collect();
                format!("{parts:?} {}", shown(&theirs[at]))
            };
            // C leaves the conversion of 2^63 to an integer undefined. squall saturates.
            let is_saturated =
                command_name(request) == "eval" && ours[number] == b":9223372036854775807\r\n";
            let wrapped = b":-9223372036854775808\r\n";
            assert!(
                ours[number] == theirs[number] || is_saturated && theirs[number] == wrapped,
                "sequence {sequence}, {}: {}, and not as Redis:\n{}",
                command_name(request),
                shown(&ours[number]),
                (0..=number).map(told).collect::<Vec<_>>().join("\n")
            );
        }
    }
}

/// One client watches a key, and another may change it before the transaction runs.
#[test]
#[ignore = "needs redis-server"]
fn transactions_match_redis() {
    let peer = RedisServer::start();
    let mut group = Group::new("transactions", &["n1", "n2"]);
    (0..2).for_each(|at| group.start_member(at));
    group.request_with_retry(0, &["SET", "all", "there"]);
    let mut random = Random::new(draw_key(0, 0x6d75_6c74, 0, 0));
    let mut clients = [0, 1].map(|at| [peer.address, group.clients[at]].map(Connection::open));
    let (mut said, mut given_up) = (Vec::new(), 0);
    let mut ask = |at: usize, requests: &[Request]| {
        let [theirs, ours] =
            clients[at].each_mut().map(|client| client.pipeline(requests).concat());
        said.push(format!("{at}: {requests:?} {}", theirs.escape_ascii()));
        assert!(ours == theirs, "{}, and not as Redis:\n{}", ours.escape_ascii(), said.join("\n"));
        theirs
    };
    ask(0, &[parse_request("FLUSHALL")]);
    for _ in 0..300 {
        let mut draw = || loop {
            let line = pick(&mut random, PLAIN_REQUESTS);
            // Skip commands that list keys, because their order differs.
            if !["KEYS", "SCAN"].iter().any(|name| line.starts_with(name)) {
                return fill_template(&mut random, line);
            }
        };
        let watch = vec![b"WATCH".to_vec(), draw().get(1).cloned().unwrap_or_default()];
        // The `GET` is pipelined, and must wait for the `WATCH` to complete.
        ask(0, &[watch, parse_request("GET a")]);
        ask(1, &[draw()]);
        let answer =
            ask(0, &[parse_request("MULTI"), draw(), draw(), draw(), parse_request("EXEC")]);
        given_up += usize::from(answer.ends_with(b"*-1\r\n"));
    }
    assert!((10..200).contains(&given_up), "{given_up}");
}

/// One client sends commands while another subscribes to keyspace notifications.
#[test]
#[ignore = "needs redis-server"]
fn keyspace_events_match_redis() {
    let peer = RedisServer::start();
    let mut group = Group::new("events", &["n1", "n2"]);
    (0..2).for_each(|at| group.start_member(at));
    group.request_with_retry(0, &["SET", "all", "there"]);
    let count = env::var("SQUALL_SEQUENCES").ok().and_then(|it| it.parse().ok());
    for sequence in 0..count.unwrap_or(SEQUENCES) / 3 {
        let mut random = Random::new(draw_key(sequence, 0x6576_656e, 0, 0));
        // Skip `SPOP`, which picks a random member.
        let is_certain = |request: &Request| command_name(request) != "spop";
        let requests = (0..REQUESTS).map(|_| random_request(&mut random)).filter(is_certain);
        let requests: Vec<_> = requests.flat_map(|it| [it, parse_request("SET mark 1")]).collect();
        let classes = pick(&mut random, &["KA", "EA", "E$l", "K$gz", "K$hs"]);
        let version = if sequence % 2 == 0 { "2" } else { "3" };
        let heard = |[asked, listened]: [SocketAddr; 2]| {
            let mut giving = Connection::open(asked);
            let classes = format!("CONFIG SET notify-keyspace-events {classes}");
            giving.pipeline(&["FLUSHALL", &classes].map(parse_request));
            let mut hearing = Connection::open_with_version(listened, version);
            // The read ensures that the subscriber's member has applied all earlier entries.
            hearing.pipeline(&["GET a", "PSUBSCRIBE __key*"].map(parse_request));
            giving.pipeline(&requests);
            (0..requests.len() / 2).map(|_| hearing.read_messages_until("mark")).collect::<Vec<_>>()
        };
        let [theirs, ours] = [[peer.address; 2], [group.clients[0], group.clients[1]]].map(heard);
        for (at, (ours, theirs)) in ours.iter().zip(&theirs).enumerate() {
            let request = requests[2 * at].join(&b' ');
            assert_eq!(ours, theirs, "sequence {sequence}: {}", request.escape_ascii());
        }
    }
}

#[test]
#[ignore = "needs redis-server"]
fn connection_commands_are_queued_in_a_transaction() {
    let peer = RedisServer::start();
    let group = Group::start("queued");
    group.request_with_retry(0, &["SET", "all", "there"]);
    for script in ["PING", "PING hi,SET k 1,ECHO x,GET k,PING", "UNWATCH,SELECT 0,INCR k"] {
        let requests: Vec<_> =
            format!("MULTI,{script},EXEC").split(',').map(parse_request).collect();
        let ask = |address| Connection::open(address).pipeline(&requests).concat();
        let [theirs, ours] = [peer.address, group.clients[1]].map(ask);
        assert_eq!(ours.escape_ascii().to_string(), theirs.escape_ascii().to_string());
    }
}

fn pick<'a, T>(random: &mut Random, from: &'a [T]) -> &'a T {
    random.pick(from).expect("there are some")
}

/// Returns a random request. The templates use these placeholders: `K` for a key, `V` for a value,
/// `N` for a number, `P` for a pattern, `F` for a key that holds a float, `D` for a float, `T` for
/// a relative time, `A` for a Unix time and `L` for a future Unix time.
///
/// `H`, `I`, `S` and `Z` are keys that usually hold hashes, lists, sets and sorted sets. `M` is a
/// member and `R` is a score.
fn random_request(random: &mut Random) -> Request {
    let line = match random.below(19) {
        16 => return scripts::wrap_in_script(random_deterministic_request(random)),
        17 | 18 => return random_script(random),
        0 => pick(random, INVALID_REQUESTS),
        1..=3 => pick(random, EXPIRY_REQUESTS),
        4..=7 => pick(random, PLAIN_REQUESTS),
        _ => pick(random, collections::REQUESTS),
    };
    fill_template(random, line)
}

/// Returns a request whose response has a fixed order, and no time.
fn random_deterministic_request(random: &mut Random) -> Request {
    loop {
        let lines = *pick(random, &[PLAIN_REQUESTS, collections::REQUESTS]);
        let line = pick(random, lines);
        let request = fill_template(random, line);
        if !UNORDERED_COMMANDS.contains(&command_name(&request).as_str()) {
            return request;
        }
    }
}

fn random_script(random: &mut Random) -> Request {
    let (source, arguments) = pick(random, scripts::SCRIPTS);
    let mut request = fill_template(random, &format!("EVAL {arguments}"));
    request.insert(1, source.as_bytes().to_vec());
    request
}

fn fill_template(random: &mut Random, line: &str) -> Request {
    let mut request = parse_request(line);
    for word in request.iter_mut().skip(1) {
        *word = match word.as_slice() {
            b"K" => pick(random, KEYS).to_vec(),
            b"V" => pick(random, VALUES).to_vec(),
            b"N" => pick(random, NUMBERS).as_bytes().to_vec(),
            // Floats use separate keys that are never appended to, because squall limits their
            // number of digits.
            b"F" => pick(random, &[b"f1", b"f2"]).to_vec(),
            b"D" => random_decimal(random).into_bytes(),
            b"P" => pick(random, PATTERNS).to_vec(),
            b"H" => pick(random, &[b"h1", b"h2"]).to_vec(),
            b"I" => pick(random, &[b"l1", b"l2"]).to_vec(),
            b"S" => pick(random, &[b"s1", b"s2"]).to_vec(),
            b"Z" => pick(random, &[b"z1", b"z2"]).to_vec(),
            b"M" => pick(random, collections::MEMBERS).to_vec(),
            b"R" => pick(random, collections::SCORES).as_bytes().to_vec(),
            b"T" => pick(random, &["1000", "20000"]).as_bytes().to_vec(),
            // Use a future time: Redis counts a key even if it was set with an expiry in the past.
            b"L" => unix_time(5_000).into_bytes(),
            b"A" => unix_time(*pick(random, &[-100, 5_000, 9_000])).into_bytes(),
            _ => continue,
        };
    }
    request
}

/// Returns a random decimal number.
fn random_decimal(random: &mut Random) -> String {
    let places = u32::try_from(random.below(16)).expect("few");
    let (whole, part) = (random.below(10_u64.pow(places / 2)), random.below(10_u64.pow(places)));
    let sign = pick(random, &["", "-", "+"]);
    match random.below(8) {
        0 => format!("{sign}{whole}e{}", places / 4),
        1 => format!("{sign}.5"),
        _ => format!("{sign}{whole}.{part:0places$}", places = places as usize),
    }
}

/// Returns a Unix time: negative `seconds` count from the start of today, and others from two days
/// later.
fn unix_time(seconds: i64) -> String {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap();
    let day = i64::try_from(now.as_secs() / 86_400).unwrap() * 86_400;
    // This keeps each time firmly in the past or the future, whenever the test runs.
    (if seconds < 0 { day + seconds } else { day + 2 * 86_400 + seconds }).to_string()
}

const KEYS: &[&[u8]] = &[
    b"a",
    b"b",
    b"c",
    b"ab",
    b"a*b",
    b"[x]",
    b"long key",
    b"\0\xff\r\n",
    b"h1",
    b"l1",
    b"s1",
    b"z1",
];
const VALUES: &[&[u8]] = &[
    b"",
    b"0",
    b"10",
    b"-3",
    b"9223372036854775807",
    b"01",
    b" 1",
    b"text",
    b"\0\xff\r\n",
    b"1.5",
];
const NUMBERS: &[&str] = &["0", "1", "-1", "2", "-2", "5", "100", "-100", "9223372036854775807"];
const PATTERNS: &[&[u8]] =
    &[b"*", b"a*", b"?", b"[ab]", b"[^a]", b"a\\*b", b"*b", b"\\[x\\]", b"[a", b"*x*", b"[b-a]*"];

const PLAIN_REQUESTS: &[&str] = &[
    "SET K V",
    "SET K V",
    "SET K V",
    "SET K V NX",
    "SET K V XX",
    "SET K V GET",
    "SET K V NX GET",
    "SET K V XX GET",
    "GET K",
    "GET K",
    "DEL K",
    "DEL K K",
    "UNLINK K K K",
    "EXISTS K K K",
    "TOUCH K K",
    "MGET K K K K",
    "STRLEN K",
    "GETRANGE K N N",
    "GETRANGE K 0 -1",
    "SUBSTR K N N",
    "DBSIZE",
    "TYPE K",
    "KEYS P",
    "SCAN 0 COUNT 1000",
    "SCAN 0 MATCH P COUNT 1000",
    "SCAN 0 COUNT 1000 TYPE string MATCH P",
    "SCAN 0 COUNT 1000 TYPE list",
    "INCR K",
    "DECR K",
    "INCRBY K N",
    "DECRBY K N",
    "INCRBY K V",
    "INCRBYFLOAT F D",
    "INCRBYFLOAT F D",
    "INCRBYFLOAT F D",
    "INCRBYFLOAT F V",
    "SET F D",
    "GET F",
    "APPEND K V",
    "SETRANGE K 0 V",
    "SETRANGE K 7 V",
    "GETSET K V",
    "GETDEL K",
    "SETNX K V",
    "MSET K V K V",
    "MSETNX K V K V",
    "RENAME K K",
    "RENAMENX K K",
];

const EXPIRY_REQUESTS: &[&str] = &[
    "SET K V EX T",
    "SET K V PX 1000000 NX",
    "SET K V EXAT L",
    "SET K V KEEPTTL",
    "SET K V GET EX T",
    "SETEX K T V",
    "PSETEX K 1000000 V",
    "EXPIRE K T",
    "PEXPIRE K 1000000",
    "EXPIRE K -1",
    "EXPIREAT K A",
    "EXPIREAT K A NX",
    "EXPIREAT K A XX",
    "EXPIREAT K A GT",
    "EXPIREAT K A LT",
    "EXPIREAT K A XX LT",
    "EXPIREAT K A XX GT",
    "TTL K",
    "TTL K",
    "PTTL K",
    "EXPIRETIME K",
    "PEXPIRETIME K",
    "PERSIST K",
    "GETEX K",
    "GETEX K EX T",
    "GETEX K EXAT A",
    "GETEX K PERSIST",
];

/// Invalid and borderline requests. `GETEX K EX 0` is omitted because Redis does not validate the
/// time if the key does not exist.
const INVALID_REQUESTS: &[&str] = &[
    "GET",
    "SET K",
    "SET K V NX XX",
    "SET K V EX",
    "SET K V EX 0",
    "SET K V PX -5",
    "SET K V EX x",
    "SET K V EX 9223372036854775807",
    "SET K V EX 10 PX 10",
    "SET K V EX 10 KEEPTTL",
    "SET K V FOO",
    "SETEX K 0 V",
    "PSETEX K x V",
    "SETEX K V",
    "GETEX K EX",
    "GETEX K NX",
    "EXPIRE K",
    "EXPIRE K x",
    "EXPIRE K 10 FOO",
    "EXPIRE K 10 NX XX",
    "EXPIRE K 10 GT LT",
    "EXPIRE K 9223372036854775807",
    "PEXPIRE K 9223372036854775807",
    "TTL",
    "PERSIST K K",
    "MSET K V K",
    "MSETNX K",
    "MGET",
    "EXISTS",
    "STRLEN K K",
    "GETRANGE K x 1",
    "SETRANGE K -1 V",
    "SETRANGE K x V",
    "DBSIZE 1",
    "TYPE",
    "KEYS",
    "SCAN",
    "SCAN x",
    "SCAN 0 COUNT 0",
    "SCAN 0 COUNT x",
    "SCAN 0 COUNT",
    "SCAN 0 FOO 1",
    "INCRBY K x",
    "INCRBY K 01",
    "INCR K K",
    "DECRBY K -9223372036854775808",
    "RENAME K",
    "GETDEL",
    "LPOP K 1 1",
    "RPOP K 1 1",
    "FLUSHALL now",
    "NOTHING K2 text",
];
