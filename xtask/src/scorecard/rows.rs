//! The list of all rows.

use std::time::Duration;

use super::{
    Effort, Error, Figure, Row, Target, broadcast, build, chat, checkers, engine, first, languages,
    logs, members, peers, processes, queue, release, seeds, simulators, store, transactions, turns,
    workbench,
};

/// All rows, by topic.
pub const ROWS: &[Row] = &[
    row(
        "first",
        "the README's first command, after the build",
        Target::less(2.0, "s"),
        first::wall,
    )
    .quick(10),
    row(
        "first",
        "files that differ elsewhere, by the first command",
        Target::exactly(0.0, ""),
        first::different_files,
    )
    .quick(10),
    row(
        "broadcast",
        "seeds within 3d, no faults",
        Target::exactly(100.0, "%"),
        broadcast::meets_3d,
    )
    .quick(20),
    row(
        "broadcast",
        "seeds within 3e, no faults",
        Target::exactly(100.0, "%"),
        broadcast::meets_3e,
    )
    .quick(5),
    row(
        "broadcast",
        "greatest msgs-per-op, no faults",
        Target::less(20.0, ""),
        broadcast::messages,
    )
    .quick(5),
    row(
        "broadcast",
        "seeds held under partitions",
        Target::exactly(100.0, "%"),
        broadcast::held_partitioned,
    )
    .quick(20),
    row(
        "broadcast",
        "greatest msgs-per-op under partitions",
        Target::less(30.0, ""),
        broadcast::messages_partitioned,
    )
    .quick(5),
    row("broadcast", "seeds held under kills", Target::exactly(100.0, "%"), broadcast::held_killed)
        .quick(20),
    row(
        "broadcast",
        "greatest msgs-per-op under kills",
        Target::shown(""),
        broadcast::messages_killed,
    )
    .quick(5),
    row("kafka", "messages beside logs in lin-kv", Target::less(50.0, "%"), logs::messages)
        .quick(10),
    row(
        "sweeps",
        "echo: seeds neither held nor not exercised",
        Target::exactly(0.0, ""),
        seeds::bad::<{ seeds::ECHO }>,
    )
    .quick(10),
    row(
        "sweeps",
        "echo: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::not_exercised::<{ seeds::ECHO }>,
    )
    .quick(5),
    row(
        "sweeps",
        "echo: time of all seeds",
        Target::less(5.0, "min"),
        seeds::minutes::<{ seeds::ECHO }>,
    )
    .quick(5),
    row(
        "sweeps",
        "unique-ids: seeds neither held nor not exercised",
        Target::exactly(0.0, ""),
        seeds::bad::<{ seeds::UNIQUE_IDS }>,
    )
    .quick(10),
    row(
        "sweeps",
        "unique-ids: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::not_exercised::<{ seeds::UNIQUE_IDS }>,
    )
    .quick(5),
    row(
        "sweeps",
        "unique-ids: time of all seeds",
        Target::less(5.0, "min"),
        seeds::minutes::<{ seeds::UNIQUE_IDS }>,
    )
    .quick(5),
    row(
        "sweeps",
        "broadcast: seeds neither held nor not exercised",
        Target::exactly(0.0, ""),
        seeds::bad::<{ seeds::BROADCAST }>,
    )
    .quick(10),
    row(
        "sweeps",
        "broadcast: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::not_exercised::<{ seeds::BROADCAST }>,
    )
    .quick(5),
    row(
        "sweeps",
        "broadcast: time of all seeds",
        Target::less(5.0, "min"),
        seeds::minutes::<{ seeds::BROADCAST }>,
    )
    .quick(5),
    row(
        "sweeps",
        "lin-kv: seeds neither held nor not exercised",
        Target::exactly(0.0, ""),
        seeds::bad::<{ seeds::LIN_KV }>,
    )
    .quick(10),
    row(
        "sweeps",
        "lin-kv: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::not_exercised::<{ seeds::LIN_KV }>,
    )
    .quick(5),
    row(
        "sweeps",
        "lin-kv: time of all seeds",
        Target::less(5.0, "min"),
        seeds::minutes::<{ seeds::LIN_KV }>,
    )
    .quick(5),
    row(
        "sweeps",
        "abd: seeds neither held nor not exercised",
        Target::exactly(0.0, ""),
        seeds::bad::<{ seeds::ABD }>,
    )
    .quick(10),
    row(
        "sweeps",
        "abd: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::not_exercised::<{ seeds::ABD }>,
    )
    .quick(5),
    row(
        "sweeps",
        "abd: time of all seeds",
        Target::less(5.0, "min"),
        seeds::minutes::<{ seeds::ABD }>,
    )
    .quick(5),
    row(
        "sweeps",
        "abd-async: seeds neither held nor not exercised",
        Target::exactly(0.0, ""),
        seeds::bad::<{ seeds::ABD_ASYNC }>,
    )
    .quick(10),
    row(
        "sweeps",
        "abd-async: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::not_exercised::<{ seeds::ABD_ASYNC }>,
    )
    .quick(5),
    row(
        "sweeps",
        "abd-async: time of all seeds",
        Target::less(5.0, "min"),
        seeds::minutes::<{ seeds::ABD_ASYNC }>,
    )
    .quick(5),
    row(
        "double",
        "echo: seeds that differ in two OS processes",
        Target::exactly(0.0, ""),
        seeds::diverged::<{ seeds::ECHO }>,
    )
    .quick(10),
    row(
        "double",
        "unique-ids: seeds that differ in two OS processes",
        Target::exactly(0.0, ""),
        seeds::diverged::<{ seeds::UNIQUE_IDS }>,
    )
    .quick(10),
    row(
        "double",
        "broadcast: seeds that differ in two OS processes",
        Target::exactly(0.0, ""),
        seeds::diverged::<{ seeds::BROADCAST }>,
    )
    .quick(10),
    row(
        "double",
        "lin-kv: seeds that differ in two OS processes",
        Target::exactly(0.0, ""),
        seeds::diverged::<{ seeds::LIN_KV }>,
    )
    .quick(10),
    row(
        "double",
        "abd: seeds that differ in two OS processes",
        Target::exactly(0.0, ""),
        seeds::diverged::<{ seeds::ABD }>,
    )
    .quick(10),
    row(
        "double",
        "abd-async: seeds that differ in two OS processes",
        Target::exactly(0.0, ""),
        seeds::diverged::<{ seeds::ABD_ASYNC }>,
    )
    .quick(10),
    row(
        "double",
        "double runs that differ in one OS process",
        Target::exactly(0.0, ""),
        seeds::doubles_differed,
    )
    .quick(15),
    row(
        "abd",
        "seeds not linearizable on slow links",
        Target::exactly(0.0, ""),
        seeds::register_bad,
    )
    .quick(15),
    row(
        "abd",
        "first seed broken without write-back",
        Target::less(1000.0, ""),
        seeds::without_write_back,
    )
    .quick(15),
    row(
        "abd",
        "seeds in which the two styles differ",
        Target::exactly(0.0, ""),
        seeds::styles_diverged,
    )
    .quick(10),
    row("release", "read p99 with reply_after", Target::at_most(1.0, "ms"), release::reply_after)
        .quick(5),
    row("release", "read p99 with reply", Target::at_least(3.0, "ms"), release::reply).quick(5),
    row("engine", "engine beside a bare heap", Target::at_least(1.0 / 3.0, ""), engine::ratio)
        .quick(30),
    row("engine", "without trace", Target::shown("messages/s"), engine::untraced).quick(5),
    row(
        "engine",
        "with the whole trace written",
        Target::at_least(1_500_000.0, "messages/s"),
        engine::traced,
    )
    .quick(5),
    row("engine", "JSON messages", Target::shown("messages/s"), engine::json).quick(5),
    row("engine", "idle", Target::at_least(400_000.0, "simulated s/s"), engine::idle).quick(5),
    row(
        "simulators",
        "ping, 1 request under way: rate, in times of the faster of turmoil and madsim",
        Target::at_least(6.0, "x"),
        simulators::ping_one,
    ),
    row(
        "simulators",
        "ping, 64 requests under way: rate, in times of the faster of turmoil and madsim",
        Target::at_least(6.0, "x"),
        simulators::ping_many,
    ),
    row(
        "simulators",
        "5 nodes with heartbeats: rate, in times of the faster of turmoil and madsim",
        Target::at_least(6.0, "x"),
        simulators::idle,
    ),
    row(
        "processes",
        "routed with trace",
        Target::at_least(100_000.0, "messages/s"),
        processes::routed,
    )
    .quick(10),
    row(
        "processes",
        "what a run of 1 s takes longer",
        Target::less(50.0, "ms"),
        processes::overhead,
    )
    .quick(10),
    row(
        "processes",
        "what `squall test` of 1 s takes longer",
        Target::less(50.0, "ms"),
        processes::overhead_of_test,
    )
    .quick(5),
    row(
        "processes",
        "deliveries later than a bare sleep, p99",
        Target::at_most(2.0, "ms"),
        processes::late,
    )
    .quick(15),
    row("turns", "3d in virtual time, nodes in Python", Target::less(10.0, "s"), turns::python),
    row("turns", "3d in virtual time, processes in Rust", Target::less(3.0, "s"), turns::rust),
    row(
        "turns",
        "3d in Python: greatest difference from the machine's clock",
        Target::at_most(5.0, "%"),
        turns::as_by_the_wall,
    ),
    row("turns", "echo in Python", Target::shown("/s"), turns::echo_python),
    row("turns", "echo in JavaScript", Target::shown("/s"), turns::echo_javascript),
    row("turns", "echo in Go", Target::shown("/s"), turns::echo_go),
    row("turns", "echo in Rust", Target::shown("/s"), turns::echo_rust),
    row(
        "doubled",
        "runs that differ in two OS processes, of 1,000 in five languages",
        Target::exactly(0.0, ""),
        languages::differing,
    ),
    row(
        "languages",
        "50 seeds find a broadcast without retries, and replay repeats it: slowest language",
        Target::less(30.0, "s"),
        languages::finds_lost_values,
    ),
    row(
        "workbench",
        "1,000 processes: memory of squall",
        Target::less(60.0, "MB"),
        workbench::memory,
    ),
    row("workbench", "1,000 processes: its threads", Target::less(20.0, ""), workbench::threads),
    row(
        "workbench",
        "100,000 messages: run, traced and judged",
        Target::less(1.0, "s"),
        workbench::traced,
    )
    .quick(5),
    row("workbench", "the same, and drawn", Target::shown("s"), workbench::drawn).quick(5),
    row(
        "workbench",
        "20 s of lin-kv: times as fast as real time",
        Target::shown(""),
        workbench::virtually,
    ),
    row("workbench", "3d as 25 processes", Target::exactly(1.0, "held"), workbench::spread),
    row("python", "lines of echo", Target::at_most(25.0, ""), processes::python_echo_lines)
        .quick(1),
    row(
        "python",
        "lines of broadcast",
        Target::at_most(80.0, ""),
        processes::python_broadcast_lines,
    )
    .quick(1),
    row("python", "of 3b and 3c in Python", Target::exactly(2.0, "held"), processes::python)
        .quick(20),
    row(
        "process-twin",
        "msgs-per-op beside virtual time",
        Target::at_most(5.0, "%"),
        broadcast::twin_messages,
    )
    .quick(20),
    row(
        "process-twin",
        "stable-p50 beside virtual time, less 5 %",
        Target::at_most(5.0, "ms"),
        broadcast::twin_median,
    )
    .quick(5),
    row("process-twin", "of 3b and 3c as processes", Target::exactly(2.0, "held"), processes::twin)
        .quick(20),
    row(
        "process-twin",
        "of 3b and 3c mixed with Python",
        Target::exactly(2.0, "held"),
        processes::mixed,
    )
    .quick(20),
    row(
        "foreign",
        "of 1, 2, 3a, 3b and 3c on somebody else's library",
        Target::exactly(5.0, "held"),
        processes::foreign,
    )
    .quick(60),
    row(
        "memory",
        "most memory beside a hostile node",
        Target::less(500.0, "MB"),
        processes::hostile_memory,
    )
    .quick(30),
    row(
        "memory",
        "from the time limit to a verdict on a hostile node",
        Target::at_most(15.0, "s"),
        processes::hostile_patience,
    )
    .quick(5),
    row(
        "build",
        "cold release build of the binary",
        Target::less(4.0, "min"),
        build::cold_release_build,
    ),
    row(
        "build",
        "cold quick build of the binary",
        Target::less(3.0, "min"),
        build::cold_quick_build,
    ),
    row("build", "cold run of all tests", Target::less(15.0, "min"), build::cold_tests),
    row(
        "checkers",
        "register, 10 clients: growth for each doubling",
        Target::at_most(2.5, ""),
        checkers::growth::<{ checkers::REGISTER }>,
    )
    .quick(20),
    row(
        "checkers",
        "register, 1 % unknown: growth for each doubling",
        Target::at_most(2.5, ""),
        checkers::growth::<{ checkers::REGISTER_UNKNOWN }>,
    )
    .quick(20),
    row(
        "checkers",
        "set-full: growth for each doubling",
        Target::at_most(2.5, ""),
        checkers::growth::<{ checkers::SET_FULL }>,
    )
    .quick(20),
    // At the sizes of the quick form it takes a millisecond, which is no measurement.
    row(
        "checkers",
        "unique-ids: growth for each doubling",
        Target::at_most(2.5, ""),
        checkers::growth::<{ checkers::UNIQUE_IDS }>,
    ),
    row(
        "checkers",
        "register, 100 clients on one key: until it decides or gives up",
        Target::at_most(60.0, "s"),
        checkers::patience::<{ checkers::REGISTER_CROWDED }>,
    )
    .quick(5),
    row(
        "check",
        "1 M operations on 1,000 registers, 30 clients",
        Target::less(0.5, "s"),
        checkers::case::<0>,
    ),
    row(
        "check",
        "1 M operations on one register, unique values, 30 clients",
        Target::less(1.0, "s"),
        checkers::case::<1>,
    ),
    row(
        "check",
        "the same, broken: decided and named",
        Target::less(1.0, "s"),
        checkers::case::<2>,
    ),
    row(
        "check",
        "100 k operations with cas on one register, 10 clients",
        Target::less(0.2, "s"),
        checkers::case::<3>,
    ),
    row(
        "check",
        "100 k operations with cas on one register, 30 clients",
        Target::less(4.0, "s"),
        checkers::case::<4>,
    ),
    row(
        "check",
        "100 k operations with cas on one register, 10 clients, broken",
        Target::less(1.0, "s"),
        checkers::case::<5>,
    ),
    row(
        "check",
        "1 M transactions of list-append, strictly serializable, in memory",
        Target::less(3.0, "s"),
        checkers::case::<6>,
    ),
    row(
        "check",
        "100 k transactions of rw-register, linearizable keys",
        Target::less(5.0, "s"),
        checkers::case::<7>,
    ),
    row("check", "1 M operations of set-full", Target::less(2.0, "s"), checkers::case::<8>),
    row("check", "1 M operations of a log", Target::less(5.0, "s"), checkers::case::<9>),
    row(
        "check",
        "100 k operations with cas on one register, 30 clients, broken: decided or given up",
        Target::less(30.0, "s"),
        checkers::case::<10>,
    ),
    row(
        "check",
        "1 M operations on objects: memory of the checker",
        Target::less(400.0, "MB"),
        checkers::case_memory,
    ),
    row(
        "check",
        "the first 1,000 operations, whichever checker",
        Target::less(5.0, "ms"),
        checkers::first_thousand,
    ),
    row(
        "check",
        "1 M transactions of list-append, from file",
        Target::at_most(6.0, "s"),
        checkers::seconds_from_file,
    ),
    row(
        "check",
        "1 M transactions of list-append, from file: peak of memory",
        Target::less(1.5, "GB"),
        checkers::gigabytes_from_file,
    ),
    row(
        "check",
        "1 M operations on registers, from file: peak of memory",
        Target::less(500.0, "MB"),
        checkers::registers_from_file,
    ),
    row(
        "check",
        "Porcupine's broken history of texts by 50 clients",
        Target::less(2.0, "s"),
        checkers::crowded_texts,
    )
    .quick(5),
    row(
        "check",
        "all real histories: checking them",
        Target::less(50.0, "ms"),
        checkers::real_histories,
    )
    .quick(5),
    row(
        "transactions",
        "1 M transactions of list-append, from file: time if broken, in times of a right history",
        Target::at_most(2.0, "x"),
        transactions::time,
    )
    .quick(30),
    row(
        "transactions",
        "1 M transactions of list-append, from file: memory if broken, in that of a right history",
        Target::at_most(2.0, "x"),
        transactions::memory,
    )
    .quick(1),
    row(
        "peers",
        "real histories: the greatest part of the best peer's time, where that is 1 ms or more",
        Target::at_most(0.333, ""),
        peers::long_files,
    ),
    row(
        "peers",
        "real histories: part of the best peer's time, all shorter ones together",
        Target::at_most(0.333, ""),
        peers::short_files,
    ),
    row(
        "peers",
        "1 M transactions of list-append, from file: part of adya's time",
        Target::at_most(0.333, ""),
        peers::large,
    ),
    row(
        "peers",
        "unexplained judgements beside adya, 10,000 histories",
        Target::exactly(0.0, ""),
        peers::unexplained::<true>,
    ),
    row(
        "peers",
        "unexplained judgements beside porcupine-rs and todc-utils, 10,000 histories",
        Target::exactly(0.0, ""),
        peers::unexplained::<false>,
    ),
    row(
        "members",
        "writes of 50 clients on three members, for each of Redis with WAIT 1 and AOF always",
        Target::at_least(1.0, "x"),
        members::beside_redis,
    )
    .quick(90),
    row(
        "members",
        "from kill -9 of the leader to the next write",
        Target::less(1_000.0, "ms"),
        members::fail_over,
    )
    .quick(10),
    row(
        "members",
        "writes of 50 clients while a page shows the cluster, for each while none does",
        Target::at_least(0.95, "x"),
        members::watched,
    )
    .quick(50),
    row(
        "members",
        "a log with 64 records of 500 bytes a sync, for each plain write and fdatasync of these",
        Target::at_least(0.9, "x"),
        members::append,
    )
    .quick(30),
    row(
        "members",
        "processor time of an entry on three members, without disk, as a part of raft's (TiKV)",
        Target::at_most(0.5, ""),
        members::beside_raft,
    ),
    row(
        "queue",
        "cycles of 64 clients on one member, for each of beanstalkd that syncs every write",
        Target::at_least(4.0, "x"),
        queue::alone,
    )
    .quick(15),
    row("queue", "the same with one client", Target::at_least(0.6, "x"), queue::one_client)
        .quick(15),
    row(
        "queue",
        "cycles of 64 clients on three members, for each of one beanstalkd",
        Target::at_least(1.5, "x"),
        queue::three,
    )
    .quick(15),
    row(
        "queue",
        "memory of 1 M waiting jobs of 100 bytes, for that of beanstalkd",
        Target::at_most(1.0, "x"),
        queue::memory,
    ),
    row(
        "queue",
        "cycles beside 1 M waiting jobs, for each beside 100,000",
        Target::at_least(0.8, "x"),
        queue::crowd,
    ),
    row(
        "chat",
        "deliveries in a room of 100, for each of ngircd",
        Target::at_least(1.0, "x"),
        chat::beside_ngircd,
    ),
    row("chat", "the same for each of nats-server", Target::shown("x"), chat::beside_nats),
    row(
        "chat",
        "deliveries in a room of 1,000, for each of ngircd",
        Target::at_least(1.0, "x"),
        chat::thousand_beside_ngircd,
    ),
    row("chat", "p99 of the delay in a room of 1,000", Target::shown("ms"), chat::delay),
    row("chat", "the same in a room of 10,000", Target::shown("ms"), chat::delay_in_crowd),
    row("chat", "memory of an idle connection", Target::at_most(10.0, "kB"), chat::idle),
    row(
        "chat",
        "from kill -9 of a member until all its clients go on",
        Target::at_most(5.0, "s"),
        chat::resume,
    ),
    row(
        "store",
        "SET on one member, for each of Redis with AOF always",
        AS_FAST,
        store::speed::<0>,
    ),
    row("store", "GET on one member, for each of Redis", AS_FAST, store::speed::<1>),
    row("store", "SET with -P 16", AS_FAST, store::speed::<2>),
    row("store", "GET with -P 16", AS_FAST, store::speed::<3>),
    row("store", "writes on three members, for each of Redis with WAIT 1", AS_FAST, store::three),
    row("store", "from kill -9 to the next write", Target::less(1_000.0, "ms"), store::fail_over),
    row("store", "acknowledged writes lost by these kills", Target::exactly(0.0, ""), store::lost),
    row("store", "1 M keys: memory, for that of Redis", AS_SMALL, store::memory::<0>),
    row(
        "store",
        "1 M keys: SET with -P 16, for each of Redis",
        Target::shown("x"),
        store::set::<0>,
    ),
    row("store", "1 M keys: restart, for that of Redis", Target::shown("x"), store::restart::<0>),
    row("store", "1 M keys: backup under load, and restore", Target::shown("s"), store::copy::<0>),
    row("store", "10 M keys: memory, for that of Redis", AS_SMALL, store::memory::<1>),
    row(
        "store",
        "10 M keys: SET with -P 16, for each of Redis",
        Target::shown("x"),
        store::set::<1>,
    ),
    row("store", "10 M keys: restart, for that of Redis", Target::shown("x"), store::restart::<1>),
    row("store", "10 M keys: backup under load, and restore", Target::shown("s"), store::copy::<1>),
];

/// Beside a peer.
const AS_FAST: Target = Target::at_least(1.0, "x");
const AS_SMALL: Target = Target::at_most(1.2, "x");

/// What measures a row.
type Measure = fn(Effort) -> Result<Figure, Error>;

const fn row(topic: &'static str, figure: &'static str, target: Target, measure: Measure) -> Row {
    Row { topic, figure, target, measure, quick: None }
}

impl Row {
    /// With a form that takes so many seconds.
    const fn quick(self, seconds: u64) -> Self {
        Self { quick: Some(Duration::from_secs(seconds)), ..self }
    }
}
