//! The table of all benchmarks and their targets.

use std::sync::LazyLock;
use std::time::Duration;

use super::{
    Effort, Error, Figure, Row, Target, broadcast, build, chat, checkers, engine, first, languages,
    logs, members, peers, processes, queue, release, seeds, services, simulators, store,
    transactions, turns, workbench,
};

/// All rows, grouped by topic.
pub static ROWS: LazyLock<Vec<Row>> = LazyLock::new(|| [CORE, services::ROWS].concat());

const CORE: &[Row] = &[
    row("first", "run time, excluding the build", Target::less(2.0, "s"), first::wall).quick(10),
    row("first", "output files that differ between environments", ZERO, first::different_files)
        .quick(10),
    row(
        "broadcast",
        "seeds that meet challenge 3d, no faults",
        Target::exactly(100.0, "%"),
        broadcast::meets_3d,
    )
    .quick(20),
    row(
        "broadcast",
        "seeds that meet challenge 3e, no faults",
        Target::exactly(100.0, "%"),
        broadcast::meets_3e,
    )
    .quick(5),
    row(
        "broadcast",
        "maximum messages per operation, no faults",
        Target::less(20.0, ""),
        broadcast::messages,
    )
    .quick(5),
    row(
        "broadcast",
        "seeds that held under partitions",
        Target::exactly(100.0, "%"),
        broadcast::held_partitioned,
    )
    .quick(20),
    row(
        "broadcast",
        "maximum messages per operation under partitions",
        Target::less(30.0, ""),
        broadcast::messages_partitioned,
    )
    .quick(5),
    row(
        "broadcast",
        "seeds that held under kills",
        Target::exactly(100.0, "%"),
        broadcast::held_killed,
    )
    .quick(20),
    row(
        "broadcast",
        "maximum messages per operation under kills",
        Target::shown(""),
        broadcast::messages_killed,
    )
    .quick(5),
    row(
        "kafka",
        "messages per operation relative to the baseline",
        Target::less(50.0, "%"),
        logs::messages,
    )
    .quick(10),
    row("sweeps", "echo: failing seeds", ZERO, seeds::bad::<{ seeds::ECHO }>).quick(10),
    row(
        "sweeps",
        "echo: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::not_exercised::<{ seeds::ECHO }>,
    )
    .quick(5),
    row(
        "sweeps",
        "echo: total sweep time",
        Target::less(5.0, "min"),
        seeds::minutes::<{ seeds::ECHO }>,
    )
    .quick(5),
    row("sweeps", "unique-ids: failing seeds", ZERO, seeds::bad::<{ seeds::UNIQUE_IDS }>).quick(10),
    row(
        "sweeps",
        "unique-ids: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::not_exercised::<{ seeds::UNIQUE_IDS }>,
    )
    .quick(5),
    row(
        "sweeps",
        "unique-ids: total sweep time",
        Target::less(5.0, "min"),
        seeds::minutes::<{ seeds::UNIQUE_IDS }>,
    )
    .quick(5),
    row("sweeps", "broadcast: failing seeds", ZERO, seeds::bad::<{ seeds::BROADCAST }>).quick(10),
    row(
        "sweeps",
        "broadcast: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::not_exercised::<{ seeds::BROADCAST }>,
    )
    .quick(5),
    row(
        "sweeps",
        "broadcast: total sweep time",
        Target::less(5.0, "min"),
        seeds::minutes::<{ seeds::BROADCAST }>,
    )
    .quick(5),
    row("sweeps", "lin-kv: failing seeds", ZERO, seeds::bad::<{ seeds::LIN_KV }>).quick(10),
    row(
        "sweeps",
        "lin-kv: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::not_exercised::<{ seeds::LIN_KV }>,
    )
    .quick(5),
    row(
        "sweeps",
        "lin-kv: total sweep time",
        Target::less(5.0, "min"),
        seeds::minutes::<{ seeds::LIN_KV }>,
    )
    .quick(5),
    row("sweeps", "abd: failing seeds", ZERO, seeds::bad::<{ seeds::ABD }>).quick(10),
    row(
        "sweeps",
        "abd: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::not_exercised::<{ seeds::ABD }>,
    )
    .quick(5),
    row(
        "sweeps",
        "abd: total sweep time",
        Target::less(5.0, "min"),
        seeds::minutes::<{ seeds::ABD }>,
    )
    .quick(5),
    row("sweeps", "abd-async: failing seeds", ZERO, seeds::bad::<{ seeds::ABD_ASYNC }>).quick(10),
    row(
        "sweeps",
        "abd-async: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::not_exercised::<{ seeds::ABD_ASYNC }>,
    )
    .quick(5),
    row(
        "sweeps",
        "abd-async: total sweep time",
        Target::less(5.0, "min"),
        seeds::minutes::<{ seeds::ABD_ASYNC }>,
    )
    .quick(5),
    row(
        "double",
        "echo: seeds that differ between two OS processes",
        ZERO,
        seeds::diverged::<{ seeds::ECHO }>,
    )
    .quick(10),
    row(
        "double",
        "unique-ids: seeds that differ between two OS processes",
        ZERO,
        seeds::diverged::<{ seeds::UNIQUE_IDS }>,
    )
    .quick(10),
    row(
        "double",
        "broadcast: seeds that differ between two OS processes",
        ZERO,
        seeds::diverged::<{ seeds::BROADCAST }>,
    )
    .quick(10),
    row(
        "double",
        "lin-kv: seeds that differ between two OS processes",
        ZERO,
        seeds::diverged::<{ seeds::LIN_KV }>,
    )
    .quick(10),
    row(
        "double",
        "abd: seeds that differ between two OS processes",
        ZERO,
        seeds::diverged::<{ seeds::ABD }>,
    )
    .quick(10),
    row(
        "double",
        "abd-async: seeds that differ between two OS processes",
        ZERO,
        seeds::diverged::<{ seeds::ABD_ASYNC }>,
    )
    .quick(10),
    row(
        "double",
        "all nodes: seeds that differ within one OS process",
        ZERO,
        seeds::doubles_differed,
    )
    .quick(15),
    row("abd", "non-linearizable seeds on slow links", ZERO, seeds::register_bad).quick(15),
    row(
        "abd",
        "first seed that fails without write-back",
        Target::less(1000.0, ""),
        seeds::without_write_back,
    )
    .quick(15),
    row("abd", "seeds that differ between abd and abd-async", ZERO, seeds::styles_diverged)
        .quick(10),
    row(
        "release",
        "p99 read latency with `reply_after`",
        Target::at_most(1.0, "ms"),
        release::reply_after,
    )
    .quick(5),
    row("release", "p99 read latency with `reply`", Target::at_least(3.0, "ms"), release::reply)
        .quick(5),
    row(
        "engine",
        "throughput relative to a bare event heap",
        Target::at_least(1.0 / 3.0, ""),
        engine::ratio,
    )
    .quick(30),
    row("engine", "throughput without a trace", Target::shown("messages/s"), engine::untraced)
        .quick(5),
    row(
        "engine",
        "throughput with a full trace",
        Target::at_least(1_500_000.0, "messages/s"),
        engine::traced,
    )
    .quick(5),
    row("engine", "throughput with JSON messages", Target::shown("messages/s"), engine::json)
        .quick(5),
    row(
        "engine",
        "speed of a nearly idle cluster",
        Target::at_least(400_000.0, "simulated s/s"),
        engine::idle,
    )
    .quick(5),
    row(
        "simulators",
        "relative speed: ping, 1 request in flight",
        Target::at_least(6.0, "x"),
        simulators::ping_one,
    ),
    row(
        "simulators",
        "relative speed: ping, 64 requests in flight",
        Target::at_least(6.0, "x"),
        simulators::ping_many,
    ),
    row(
        "simulators",
        "relative speed: 5 nodes with heartbeats",
        Target::at_least(6.0, "x"),
        simulators::idle,
    ),
    row(
        "processes",
        "routing throughput between 2 nodes, with a trace",
        Target::at_least(100_000.0, "messages/s"),
        processes::routed,
    )
    .quick(10),
    row(
        "processes",
        "overhead of a 1 s run, engine only",
        Target::less(50.0, "ms"),
        processes::overhead,
    )
    .quick(10),
    row(
        "processes",
        "overhead of a 1 s run, all of `squall test`",
        Target::less(50.0, "ms"),
        processes::overhead_of_test,
    )
    .quick(5),
    row(
        "processes",
        "p99 delivery lateness beyond that of a plain sleep",
        Target::at_most(2.0, "ms"),
        processes::late,
    )
    .quick(15),
    row("turns", "run time of challenge 3d, Python nodes", Target::less(10.0, "s"), turns::python),
    row("turns", "run time of challenge 3d, Rust processes", Target::less(3.0, "s"), turns::rust),
    row(
        "turns",
        "largest difference between virtual and real time in a 3d metric, Python",
        Target::at_most(5.0, "%"),
        turns::as_by_the_wall,
    ),
    row("turns", "echo throughput, Python", Target::shown("/s"), turns::echo_python),
    row("turns", "echo throughput, JavaScript", Target::shown("/s"), turns::echo_javascript),
    row("turns", "echo throughput, Go", Target::shown("/s"), turns::echo_go),
    row("turns", "echo throughput, Rust", Target::shown("/s"), turns::echo_rust),
    row(
        "doubled",
        "runs that differ between two OS processes, out of 1,000",
        ZERO,
        languages::differing,
    ),
    row(
        "languages",
        "time for 50 seeds in the slowest language",
        Target::less(30.0, "s"),
        languages::finds_lost_values,
    ),
    row("workbench", "memory with 1,000 processes", Target::less(60.0, "MB"), workbench::memory),
    row("workbench", "threads with 1,000 processes", Target::less(20.0, ""), workbench::threads),
    row(
        "workbench",
        "time to run, trace and check 100,000 messages",
        Target::less(1.0, "s"),
        workbench::traced,
    )
    .quick(5),
    row(
        "workbench",
        "time to run, trace, check and draw 100,000 messages",
        Target::shown("s"),
        workbench::drawn,
    )
    .quick(5),
    row(
        "workbench",
        "speedup of virtual over real time, 20 s of lin-kv",
        Target::shown(""),
        workbench::virtually,
    ),
    row(
        "workbench",
        "challenge 3d with 25 processes",
        Target::exactly(1.0, "held"),
        workbench::spread,
    ),
    row("python", "lines in `echo.py`", Target::at_most(25.0, ""), processes::python_echo_lines)
        .quick(1),
    row(
        "python",
        "lines in `broadcast.py`",
        Target::at_most(80.0, ""),
        processes::python_broadcast_lines,
    )
    .quick(1),
    row(
        "python",
        "challenges 3b and 3c in Python",
        Target::exactly(2.0, "held"),
        processes::python,
    )
    .quick(20),
    row(
        "process-twin",
        "difference in messages per operation",
        Target::at_most(5.0, "%"),
        broadcast::twin_messages,
    )
    .quick(20),
    row(
        "process-twin",
        "difference in median latency beyond a 5% tolerance",
        Target::at_most(5.0, "ms"),
        broadcast::twin_median,
    )
    .quick(5),
    row(
        "process-twin",
        "challenges 3b and 3c as processes",
        Target::exactly(2.0, "held"),
        processes::twin,
    )
    .quick(20),
    row(
        "process-twin",
        "challenges 3b and 3c mixed with Python nodes",
        Target::exactly(2.0, "held"),
        processes::mixed,
    )
    .quick(20),
    row(
        "foreign",
        "challenges 1, 2, 3a, 3b and 3c",
        Target::exactly(5.0, "held"),
        processes::foreign,
    )
    .quick(60),
    row(
        "memory",
        "peak memory with a hostile node",
        Target::less(500.0, "MB"),
        processes::hostile_memory,
    )
    .quick(30),
    row(
        "memory",
        "delay from the time limit to the verdict",
        Target::at_most(15.0, "s"),
        processes::hostile_patience,
    )
    .quick(5),
    row(
        "build",
        "cold `cargo build --release --locked`",
        Target::less(4.0, "min"),
        build::cold_release_build,
    ),
    row(
        "build",
        "cold `cargo test --workspace --locked`",
        Target::less(15.0, "min"),
        build::cold_tests,
    ),
    row(
        "checkers",
        "growth per doubling: register, 10 clients",
        Target::at_most(2.5, ""),
        checkers::growth::<{ checkers::REGISTER }>,
    )
    .quick(20),
    row(
        "checkers",
        "growth per doubling: register, 1% unknown outcomes",
        Target::at_most(2.5, ""),
        checkers::growth::<{ checkers::REGISTER_UNKNOWN }>,
    )
    .quick(20),
    row(
        "checkers",
        "growth per doubling: set-full",
        Target::at_most(2.5, ""),
        checkers::growth::<{ checkers::SET_FULL }>,
    )
    .quick(20),
    // No quick variant: at those sizes, this takes a millisecond, which is too short to measure.
    row(
        "checkers",
        "growth per doubling: unique-ids",
        Target::at_most(2.5, ""),
        checkers::growth::<{ checkers::UNIQUE_IDS }>,
    ),
    row(
        "checkers",
        "time to decide or give up: register, 100 clients on one key",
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
        "1 M operations on one register, unique values: find and explain a violation",
        Target::less(1.0, "s"),
        checkers::case::<2>,
    ),
    row(
        "check",
        "100 k operations with CAS on one register, 10 clients",
        Target::less(0.2, "s"),
        checkers::case::<3>,
    ),
    row(
        "check",
        "100 k operations with CAS on one register, 30 clients",
        Target::less(4.0, "s"),
        checkers::case::<4>,
    ),
    row(
        "check",
        "100 k operations with CAS, 10 clients, with a violation",
        Target::less(1.0, "s"),
        checkers::case::<5>,
    ),
    row(
        "check",
        "1 M list-append transactions, strict serializability",
        Target::less(3.0, "s"),
        checkers::case::<6>,
    ),
    row(
        "check",
        "100 k rw-register transactions, linearizable keys",
        Target::less(5.0, "s"),
        checkers::case::<7>,
    ),
    row("check", "1 M set-full operations", Target::less(2.0, "s"), checkers::case::<8>),
    row("check", "1 M log (kafka) operations", Target::less(5.0, "s"), checkers::case::<9>),
    row(
        "check",
        "100 k operations with CAS, 30 clients, with a violation: decide or give up",
        Target::less(30.0, "s"),
        checkers::case::<10>,
    ),
    row(
        "check",
        "checker memory for 1 M register or set operations",
        Target::less(400.0, "MB"),
        checkers::case_memory,
    ),
    row(
        "check",
        "1,000 operations, slowest checker",
        Target::less(5.0, "ms"),
        checkers::first_thousand,
    ),
    row(
        "check",
        "1 M list-append transactions from a file",
        Target::at_most(6.0, "s"),
        checkers::seconds_from_file,
    ),
    row(
        "check",
        "1 M list-append transactions from a file: peak memory",
        Target::less(1.5, "GB"),
        checkers::gigabytes_from_file,
    ),
    row(
        "check",
        "1 M register operations from a file: peak memory",
        Target::less(500.0, "MB"),
        checkers::registers_from_file,
    ),
    row(
        "check",
        "Porcupine's invalid 50-client key-value history",
        Target::less(2.0, "s"),
        checkers::crowded_texts,
    )
    .quick(5),
    row(
        "check",
        "all real-world histories, checking time only",
        Target::less(50.0, "ms"),
        checkers::real_histories,
    )
    .quick(5),
    row(
        "transactions",
        "time for an invalid history relative to a valid one",
        Target::at_most(2.0, "x"),
        transactions::time,
    )
    .quick(30),
    row(
        "transactions",
        "peak memory for an invalid history relative to a valid one",
        Target::at_most(2.0, "x"),
        transactions::memory,
    )
    .quick(1),
    row(
        "peers",
        "worst time relative to the fastest peer, real-world histories that take it at least 1 ms",
        Target::at_most(0.333, ""),
        peers::long_files,
    ),
    row(
        "peers",
        "total time relative to the fastest peer, all other real-world histories",
        Target::at_most(0.333, ""),
        peers::short_files,
    ),
    row(
        "peers",
        "time relative to adya, 1 M list-append transactions from a file",
        Target::at_most(0.333, ""),
        peers::large,
    ),
    row(
        "peers",
        "unexplained disagreements with adya, 10,000 histories",
        ZERO,
        peers::unexplained::<true>,
    ),
    row(
        "peers",
        "unexplained disagreements with porcupine-rs and todc-utils, 10,000 histories",
        ZERO,
        peers::unexplained::<false>,
    ),
    row(
        "members",
        "write throughput relative to Redis, 50 clients",
        Target::at_least(1.0, "x"),
        members::beside_redis,
    )
    .quick(90),
    row(
        "members",
        "failover, from `kill -9` of the leader to the next write",
        Target::less(1_000.0, "ms"),
        members::fail_over,
    )
    .quick(10),
    row(
        "members",
        "write throughput with the cluster page open, relative to closed",
        Target::at_least(0.95, "x"),
        members::watched,
    )
    .quick(50),
    row(
        "members",
        "log throughput relative to plain `write` and `fdatasync`",
        Target::at_least(0.9, "x"),
        members::append,
    )
    .quick(30),
    row(
        "members",
        "CPU time per entry relative to TiKV's `raft` crate",
        Target::at_most(0.5, ""),
        members::beside_raft,
    ),
    row(
        "queue",
        "throughput relative to beanstalkd, one member, 64 clients",
        Target::at_least(4.0, "x"),
        queue::alone,
    )
    .quick(15),
    row(
        "queue",
        "throughput relative to beanstalkd, one member, one client",
        Target::at_least(0.6, "x"),
        queue::one_client,
    )
    .quick(15),
    row(
        "queue",
        "throughput relative to beanstalkd, three members, 64 clients",
        Target::at_least(1.5, "x"),
        queue::three,
    )
    .quick(15),
    row(
        "queue",
        "memory for 1 M waiting jobs relative to beanstalkd",
        Target::at_most(1.0, "x"),
        queue::memory,
    ),
    row(
        "queue",
        "throughput with 1 M waiting jobs, relative to 100,000",
        Target::at_least(0.8, "x"),
        queue::crowd,
    ),
    row(
        "chat",
        "delivery throughput relative to ngircd, room of 100",
        Target::at_least(1.0, "x"),
        chat::beside_ngircd,
    ),
    row(
        "chat",
        "delivery throughput relative to nats-server, room of 100",
        Target::shown("x"),
        chat::beside_nats,
    ),
    row(
        "chat",
        "delivery throughput relative to ngircd, room of 1,000",
        Target::at_least(1.0, "x"),
        chat::thousand_beside_ngircd,
    ),
    row("chat", "p99 delivery latency, room of 1,000", Target::shown("ms"), chat::delay),
    row("chat", "p99 delivery latency, room of 10,000", Target::shown("ms"), chat::delay_in_crowd),
    row(
        "chat",
        "memory per idle connection, room of 10,000",
        Target::at_most(10.0, "kB"),
        chat::idle,
    ),
    row(
        "chat",
        "failover, from `kill -9` of a member until all its clients resume",
        Target::at_most(5.0, "s"),
        chat::resume,
    ),
    row("store", "SET throughput relative to Redis, one member", AS_FAST, store::speed::<0>),
    row("store", "GET throughput relative to Redis, one member", AS_FAST, store::speed::<1>),
    row("store", "pipelined SET throughput relative to Redis", AS_FAST, store::speed::<2>),
    row("store", "pipelined GET throughput relative to Redis", AS_FAST, store::speed::<3>),
    row(
        "store",
        "write throughput relative to Redis with `WAIT 1`, three members",
        Target::at_least(1.2, "x"),
        store::three,
    ),
    row(
        "store",
        "failover, from `kill -9` to the next write",
        Target::less(1_000.0, "ms"),
        store::fail_over,
    ),
    row("store", "acknowledged writes lost during failover", ZERO, store::lost),
    row("store", "1 M keys: memory relative to Redis", AS_SMALL, store::memory::<0>),
    row(
        "store",
        "1 M keys: pipelined SET throughput relative to Redis",
        Target::shown("x"),
        store::set::<0>,
    ),
    row(
        "store",
        "1 M keys: restart time relative to Redis",
        Target::shown("x"),
        store::restart::<0>,
    ),
    row(
        "store",
        "1 M keys: snapshot time relative to `redis-cli --rdb`",
        Target::at_most(3.0, "x"),
        store::snapshot,
    ),
    row("store", "1 M keys: backup under load, plus restore", Target::shown("s"), store::copy::<0>),
    row("store", "10 M keys: memory relative to Redis", AS_SMALL, store::memory::<1>),
    row(
        "store",
        "10 M keys: pipelined SET throughput relative to Redis",
        Target::shown("x"),
        store::set::<1>,
    ),
    row(
        "store",
        "10 M keys: restart time relative to Redis",
        Target::shown("x"),
        store::restart::<1>,
    ),
    row(
        "store",
        "10 M keys: backup under load, plus restore",
        Target::shown("s"),
        store::copy::<1>,
    ),
];

/// The target for a count of failures.
pub(super) const ZERO: Target = Target::exactly(0.0, "");

/// The speed and memory targets, relative to Redis.
const AS_FAST: Target = Target::at_least(1.0, "x");
const AS_SMALL: Target = Target::at_most(1.2, "x");

/// A benchmark function.
type Measure = fn(Effort) -> Result<Figure, Error>;

pub(super) const fn row(
    topic: &'static str,
    figure: &'static str,
    target: Target,
    measure: Measure,
) -> Row {
    Row { topic, figure, target, measure, quick: None }
}

impl Row {
    /// Includes the row in `--quick` runs, with a time budget of `seconds`.
    const fn quick(self, seconds: u64) -> Self {
        Self { quick: Some(Duration::from_secs(seconds)), ..self }
    }
}
