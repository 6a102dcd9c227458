//! Extreme arguments for Redis commands. The list comes from the member's `COMMAND` response, so
//! new commands are covered automatically.

use squall_raft_kv::client::RedisReply;

use super::{ExtremeArgGenerator, assert_alive, restart, sample_count, start_with_memory_limit};
use crate::members::Cluster;
use crate::robustness::exchange_bytes;

/// Commands that create one key of each type, all in the same hash slot.
const FIXTURES: &str = "DEL {k}v {k}n {k}l {k}h {k}s {k}z {k}x\r\nSET {k}v text\r\nSET {k}n 1\r\n\
    RPUSH {k}l 0 1 -1\r\nHSET {k}h 0 1 1 1e308\r\nSADD {k}s 0 1\r\nZADD {k}z 1 0 inf 1 -inf 2\r\n";
const KEYS: &str = "{k}v {k}n {k}l {k}h {k}s {k}z {k}x";
const TEXTS: &str = "inf -inf nan (1 (inf [a - + * [ \\ *a*a*a*a*a*a*a*a*a*a*a*a*b LEFT BEFORE";
const OPTIONS: &str = "# #,# EX,# PX,# EXAT,# PXAT,# COUNT,# RANK,# MAXLEN,# LIMIT,#,# MATCH,# \
    BYSCORE,LIMIT,#,# BYLEX REV WITHSCORES NX XX GT GET INCR KEEPTTL";

/// Command forms that random arguments would rarely produce, and commands that `COMMAND` does not
/// list.
const FORMS: &[&str] = &[
    "blmove {k}l {k}l LEFT RIGHT #",
    "lmove {k}l # RIGHT LEFT",
    "linsert {k}l BEFORE # #",
    "lpos {k}l 0 RANK # COUNT # MAXLEN #",
    "zrange {k}z # # BYSCORE REV LIMIT # #",
    "zrangebylex {k}z - + LIMIT # #",
    "scan # COUNT #",
    "eval # # {k}v #",
    "evalsha # # # #",
    "script load #",
    "select #",
    "ping #",
    "echo #",
    "hello #",
    "auth # #",
    "info #",
    "client setname #",
    "command info #",
    "command getkeys mset # # #",
    "config get #",
    "config set notify-keyspace-events #",
    "cluster keyslot #",
    "cluster forget #",
    "cluster meet # #",
    "sq.level #",
    "sq.stale #",
    "client setname #",
    "publish # #",
    "subscribe #",
    "psubscribe #",
    "unsubscribe #",
];

/// A command's name, its minimum arity, whether it accepts more arguments, and the positions of its
/// first and last keys.
struct CommandSpec(String, usize, bool, usize, i64);

fn command_specs(cluster: &Cluster) -> Vec<CommandSpec> {
    let RedisReply::List(all) = cluster.call(0, &[b"COMMAND"]) else { panic!("no list") };
    let spec = |entry: &RedisReply| {
        use RedisReply::{List, Number, Value};
        let List(entry) = entry else { panic!("{entry:?}") };
        let [Value(Some(name)), Number(arity), _, Number(first), Number(last), ..] = &entry[..]
        else {
            panic!("{entry:?}")
        };
        let size = |number: &i64| usize::try_from(number.abs()).unwrap();
        CommandSpec(
            String::from_utf8(name.clone()).unwrap(),
            size(arity),
            *arity < 0,
            size(first),
            *last,
        )
    };
    all.iter().map(spec).collect()
}

/// Returns a random template for a command, with `#` for each argument that is filled in later.
fn random_template(
    CommandSpec(name, words, has_options, first, last): &CommandSpec,
    draw: &mut ExtremeArgGenerator,
) -> String {
    let own = match name.trim_start_matches('b').as_bytes()[0] {
        b'h' => "{k}h",
        b'z' => "{k}z",
        b'l' | b'r' => "{k}l",
        _ => draw.choose("{k}v {k}n {k}s"),
    };
    let last = usize::try_from(if *last < 0 { *words as i64 + last } else { *last }).unwrap();
    let mut form = vec![name.clone()];
    for at in 1..*words {
        let key = if draw.0.below(5) == 0 { draw.choose(KEYS) } else { own };
        form.push(if (*first..=last).contains(&at) { key } else { "#" }.to_owned());
    }
    for _ in 0..draw.0.below(if *has_options { 3 } else { 1 }) {
        form.push(draw.choose(OPTIONS).replace(',', " "));
    }
    form.join(" ")
}

fn random_request(form: &str, draw: &mut ExtremeArgGenerator) -> String {
    let word = |word| {
        let word = match (word, draw.0.below(10)) {
            ("#", 0) => "",
            ("#", 1 | 2) => draw.choose(TEXTS),
            ("#", _) => draw.random_number(),
            _ => word,
        };
        format!("${}\r\n{word}\r\n", word.len())
    };
    let words: Vec<_> = form.split(' ').map(word).collect();
    format!("*{}\r\n{}", words.len(), words.concat())
}

fn assert_survives(system: &'static str, members: usize, count: u64) {
    let mut cluster = Cluster::for_system(system, members);
    start_with_memory_limit(&mut cluster, "");
    cluster.call(0, &[b"SET", b"{k}warm", b"up"]);
    let mut draw = ExtremeArgGenerator::new(system);
    let specs = command_specs(&cluster);
    assert!(specs.len() > 100);
    let listed =
        specs.iter().map(|spec| (0..count).map(|_| random_template(spec, &mut draw)).collect());
    let mut batches: Vec<Vec<_>> = listed.collect();
    batches.extend(FORMS.iter().map(|form| (0..count).map(|_| (*form).to_owned()).collect()));
    for (turn, forms) in batches.iter().enumerate() {
        let address = cluster.members[turn % members].clients;
        let requests: Vec<_> = forms.iter().map(|form| random_request(form, &mut draw)).collect();
        let plain = requests.iter().map(|it| format!("{FIXTURES}{it}"));
        // A blocking command ends a half-closed connection, so each one needs its own connection.
        let mut scripts: Vec<String> =
            if forms[0].starts_with('b') { plain.collect() } else { vec![plain.collect()] };
        let atomic = requests.iter().map(|it| format!("MULTI\r\n{FIXTURES}{it}{it}EXEC\r\n"));
        scripts.push(atomic.collect());
        for script in scripts {
            assert!(!exchange_bytes(address, script.as_bytes(), true).is_empty(), "{}", forms[0]);
        }
        assert_alive(&mut cluster, &forms[0]);
    }
    cluster.call(0, &[b"SET", b"{k}last", b"kept"]);
    restart(&mut cluster, "");
    for at in 0..members {
        assert_eq!(
            cluster.call(at, &[b"GET", b"{k}last"]),
            RedisReply::Value(Some(b"kept".to_vec()))
        );
    }
    assert_alive(&mut cluster, "a restart");
}

#[test]
#[ignore = "slow: several seconds"]
fn raft_kv_survives() {
    assert_survives("raft-kv", 1, sample_count(20));
}

#[test]
#[ignore = "slow: several seconds"]
fn the_store_survives() {
    assert_survives("store", 3, sample_count(2));
}
