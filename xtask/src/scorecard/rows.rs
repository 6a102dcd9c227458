//! The table of all benchmarks and their targets.

use std::sync::LazyLock;
use std::time::Duration;

use super::{
    Effort, Error, Figure, Row, Target, broadcast, build, checkers, engine, languages, logs, peers,
    processes, quickstart, release, seeds, services, simulators, systems, transactions,
    virtual_time, workbench,
};

/// All rows, grouped by topic.
pub static ROWS: LazyLock<Vec<Row>> =
    LazyLock::new(|| [CORE_ROWS, systems::ROWS, services::ROWS].concat());

const CORE_ROWS: &[Row] = &[
    row(
        "first",
        "run time, excluding the build",
        Target::less_than(2.0, "s"),
        quickstart::wall_time,
    )
    .with_quick_budget(10),
    row(
        "first",
        "output files that differ between environments",
        ZERO,
        quickstart::count_unreproducible_files,
    )
    .with_quick_budget(10),
    row(
        "broadcast",
        "seeds that meet challenge 3d, no faults",
        Target::exactly(100.0, "%"),
        broadcast::percent_meeting_3d,
    )
    .with_quick_budget(20),
    row(
        "broadcast",
        "seeds that meet challenge 3e, no faults",
        Target::exactly(100.0, "%"),
        broadcast::percent_meeting_3e,
    )
    .with_quick_budget(5),
    row(
        "broadcast",
        "maximum messages per operation, no faults",
        Target::less_than(20.0, ""),
        broadcast::messages_per_op,
    )
    .with_quick_budget(5),
    row(
        "broadcast",
        "seeds that held under partitions",
        Target::exactly(100.0, "%"),
        broadcast::percent_held_with_partitions,
    )
    .with_quick_budget(20),
    row(
        "broadcast",
        "maximum messages per operation under partitions",
        Target::less_than(30.0, ""),
        broadcast::messages_per_op_with_partitions,
    )
    .with_quick_budget(5),
    row(
        "broadcast",
        "seeds that held under kills",
        Target::exactly(100.0, "%"),
        broadcast::percent_held_with_kills,
    )
    .with_quick_budget(20),
    row(
        "broadcast",
        "maximum messages per operation under kills",
        Target::informational(""),
        broadcast::messages_per_op_with_kills,
    )
    .with_quick_budget(5),
    row(
        "kafka",
        "messages per operation relative to the baseline",
        Target::less_than(50.0, "%"),
        logs::messages_vs_naive,
    )
    .with_quick_budget(10),
    row("sweeps", "echo: failing seeds", ZERO, seeds::failing_seeds::<{ seeds::ECHO }>)
        .with_quick_budget(10),
    row(
        "sweeps",
        "echo: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::percent_not_exercised::<{ seeds::ECHO }>,
    )
    .with_quick_budget(5),
    row(
        "sweeps",
        "echo: total sweep time",
        Target::less_than(5.0, "min"),
        seeds::sweep_minutes::<{ seeds::ECHO }>,
    )
    .with_quick_budget(5),
    row("sweeps", "unique-ids: failing seeds", ZERO, seeds::failing_seeds::<{ seeds::UNIQUE_IDS }>)
        .with_quick_budget(10),
    row(
        "sweeps",
        "unique-ids: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::percent_not_exercised::<{ seeds::UNIQUE_IDS }>,
    )
    .with_quick_budget(5),
    row(
        "sweeps",
        "unique-ids: total sweep time",
        Target::less_than(5.0, "min"),
        seeds::sweep_minutes::<{ seeds::UNIQUE_IDS }>,
    )
    .with_quick_budget(5),
    row("sweeps", "broadcast: failing seeds", ZERO, seeds::failing_seeds::<{ seeds::BROADCAST }>)
        .with_quick_budget(10),
    row(
        "sweeps",
        "broadcast: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::percent_not_exercised::<{ seeds::BROADCAST }>,
    )
    .with_quick_budget(5),
    row(
        "sweeps",
        "broadcast: total sweep time",
        Target::less_than(5.0, "min"),
        seeds::sweep_minutes::<{ seeds::BROADCAST }>,
    )
    .with_quick_budget(5),
    row("sweeps", "lin-kv: failing seeds", ZERO, seeds::failing_seeds::<{ seeds::LIN_KV }>)
        .with_quick_budget(10),
    row(
        "sweeps",
        "lin-kv: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::percent_not_exercised::<{ seeds::LIN_KV }>,
    )
    .with_quick_budget(5),
    row(
        "sweeps",
        "lin-kv: total sweep time",
        Target::less_than(5.0, "min"),
        seeds::sweep_minutes::<{ seeds::LIN_KV }>,
    )
    .with_quick_budget(5),
    row("sweeps", "abd: failing seeds", ZERO, seeds::failing_seeds::<{ seeds::ABD }>)
        .with_quick_budget(10),
    row(
        "sweeps",
        "abd: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::percent_not_exercised::<{ seeds::ABD }>,
    )
    .with_quick_budget(5),
    row(
        "sweeps",
        "abd: total sweep time",
        Target::less_than(5.0, "min"),
        seeds::sweep_minutes::<{ seeds::ABD }>,
    )
    .with_quick_budget(5),
    row("sweeps", "abd-async: failing seeds", ZERO, seeds::failing_seeds::<{ seeds::ABD_ASYNC }>)
        .with_quick_budget(10),
    row(
        "sweeps",
        "abd-async: seeds not exercised",
        Target::at_most(3.0, "%"),
        seeds::percent_not_exercised::<{ seeds::ABD_ASYNC }>,
    )
    .with_quick_budget(5),
    row(
        "sweeps",
        "abd-async: total sweep time",
        Target::less_than(5.0, "min"),
        seeds::sweep_minutes::<{ seeds::ABD_ASYNC }>,
    )
    .with_quick_budget(5),
    row(
        "double",
        "echo: seeds that differ between two OS processes",
        ZERO,
        seeds::diverged_seeds::<{ seeds::ECHO }>,
    )
    .with_quick_budget(10),
    row(
        "double",
        "unique-ids: seeds that differ between two OS processes",
        ZERO,
        seeds::diverged_seeds::<{ seeds::UNIQUE_IDS }>,
    )
    .with_quick_budget(10),
    row(
        "double",
        "broadcast: seeds that differ between two OS processes",
        ZERO,
        seeds::diverged_seeds::<{ seeds::BROADCAST }>,
    )
    .with_quick_budget(10),
    row(
        "double",
        "lin-kv: seeds that differ between two OS processes",
        ZERO,
        seeds::diverged_seeds::<{ seeds::LIN_KV }>,
    )
    .with_quick_budget(10),
    row(
        "double",
        "abd: seeds that differ between two OS processes",
        ZERO,
        seeds::diverged_seeds::<{ seeds::ABD }>,
    )
    .with_quick_budget(10),
    row(
        "double",
        "abd-async: seeds that differ between two OS processes",
        ZERO,
        seeds::diverged_seeds::<{ seeds::ABD_ASYNC }>,
    )
    .with_quick_budget(10),
    row(
        "double",
        "all nodes: seeds that differ within one OS process",
        ZERO,
        seeds::rerun_diverged_seeds,
    )
    .with_quick_budget(15),
    row("abd", "non-linearizable seeds on slow links", ZERO, seeds::register_failing_seeds)
        .with_quick_budget(15),
    row(
        "abd",
        "first seed that fails without write-back",
        Target::less_than(1000.0, ""),
        seeds::first_failing_seed_without_write_back,
    )
    .with_quick_budget(15),
    row(
        "abd",
        "seeds that differ between abd and abd-async",
        ZERO,
        seeds::handler_async_diverged_seeds,
    )
    .with_quick_budget(10),
    row(
        "release",
        "p99 read latency with `reply_after`",
        Target::at_most(1.0, "ms"),
        release::reply_after_latency,
    )
    .with_quick_budget(5),
    row(
        "release",
        "p99 read latency with `reply`",
        Target::at_least(3.0, "ms"),
        release::reply_latency,
    )
    .with_quick_budget(5),
    row(
        "engine",
        "throughput relative to a bare event heap",
        Target::at_least(1.0 / 3.0, ""),
        engine::throughput_vs_bare_heap,
    )
    .with_quick_budget(30),
    row(
        "engine",
        "throughput without a trace",
        Target::informational("messages/s"),
        engine::untraced_throughput,
    )
    .with_quick_budget(5),
    row(
        "engine",
        "throughput with a full trace",
        Target::at_least(1_500_000.0, "messages/s"),
        engine::traced_throughput,
    )
    .with_quick_budget(5),
    row(
        "engine",
        "throughput with JSON messages",
        Target::informational("messages/s"),
        engine::json_throughput,
    )
    .with_quick_budget(5),
    row(
        "engine",
        "speed of a nearly idle cluster",
        Target::at_least(400_000.0, "simulated s/s"),
        engine::idle_speedup,
    )
    .with_quick_budget(5),
    row(
        "simulators",
        "relative speed: ping, 1 request in flight",
        Target::at_least(6.0, "x"),
        simulators::sequential_ping_rate,
    ),
    row(
        "simulators",
        "relative speed: ping, 64 requests in flight",
        Target::at_least(6.0, "x"),
        simulators::concurrent_ping_rate,
    ),
    row(
        "simulators",
        "relative speed: 5 nodes with heartbeats",
        Target::at_least(6.0, "x"),
        simulators::idle_speed,
    ),
    row(
        "processes",
        "routing throughput between 2 nodes, with a trace",
        Target::at_least(100_000.0, "messages/s"),
        processes::routing_throughput,
    )
    .with_quick_budget(10),
    row(
        "processes",
        "overhead of a 1 s run, engine only",
        Target::less_than(50.0, "ms"),
        processes::engine_overhead,
    )
    .with_quick_budget(10),
    row(
        "processes",
        "overhead of a 1 s run, all of `squall test`",
        Target::less_than(50.0, "ms"),
        processes::test_overhead,
    )
    .with_quick_budget(5),
    row(
        "processes",
        "p99 delivery lateness beyond that of a plain sleep",
        Target::at_most(2.0, "ms"),
        processes::delivery_lateness,
    )
    .with_quick_budget(15),
    row(
        "turns",
        "run time of challenge 3d, Python nodes",
        Target::less_than(10.0, "s"),
        virtual_time::python_run_time,
    ),
    row(
        "turns",
        "run time of challenge 3d, Rust processes",
        Target::less_than(3.0, "s"),
        virtual_time::rust_run_time,
    ),
    row(
        "turns",
        "largest difference between virtual and real time in a 3d metric, Python",
        Target::at_most(5.0, "%"),
        virtual_time::difference_from_real_time,
    ),
    row(
        "turns",
        "echo throughput, Python",
        Target::informational("/s"),
        virtual_time::python_echo_rate,
    ),
    row(
        "turns",
        "echo throughput, JavaScript",
        Target::informational("/s"),
        virtual_time::javascript_echo_rate,
    ),
    row("turns", "echo throughput, Go", Target::informational("/s"), virtual_time::go_echo_rate),
    row(
        "turns",
        "echo throughput, Rust",
        Target::informational("/s"),
        virtual_time::rust_echo_rate,
    ),
    row(
        "doubled",
        "runs that differ between two OS processes, out of 1,000",
        ZERO,
        languages::count_diverged_runs,
    ),
    row(
        "languages",
        "time for 50 seeds in the slowest language",
        Target::less_than(30.0, "s"),
        languages::slowest_sweep_time,
    ),
    row(
        "workbench",
        "memory with 1,000 processes",
        Target::less_than(60.0, "MB"),
        workbench::peak_memory,
    ),
    row(
        "workbench",
        "threads with 1,000 processes",
        Target::less_than(20.0, ""),
        workbench::peak_threads,
    ),
    row(
        "workbench",
        "time to run, trace and check 100,000 messages",
        Target::less_than(1.0, "s"),
        workbench::trace_write_time,
    )
    .with_quick_budget(5),
    row(
        "workbench",
        "time to run, trace, check and draw 100,000 messages",
        Target::informational("s"),
        workbench::total_time_with_diagrams,
    )
    .with_quick_budget(5),
    row(
        "workbench",
        "speedup of virtual over real time, 20 s of lin-kv",
        Target::informational(""),
        workbench::virtual_time_speedup,
    ),
    row(
        "workbench",
        "challenge 3d with 25 processes",
        Target::exactly(1.0, "held"),
        workbench::run_challenge_3d,
    ),
    row("python", "lines in `echo.py`", Target::at_most(25.0, ""), processes::python_echo_lines)
        .with_quick_budget(1),
    row(
        "python",
        "lines in `broadcast.py`",
        Target::at_most(80.0, ""),
        processes::python_broadcast_lines,
    )
    .with_quick_budget(1),
    row(
        "python",
        "challenges 3b and 3c in Python",
        Target::exactly(2.0, "held"),
        processes::python_challenges_passed,
    )
    .with_quick_budget(20),
    row(
        "process-twin",
        "difference in messages per operation",
        Target::at_most(5.0, "%"),
        broadcast::process_message_difference,
    )
    .with_quick_budget(20),
    row(
        "process-twin",
        "difference in median latency beyond a 5% tolerance",
        Target::at_most(5.0, "ms"),
        broadcast::process_latency_difference,
    )
    .with_quick_budget(5),
    row(
        "process-twin",
        "challenges 3b and 3c as processes",
        Target::exactly(2.0, "held"),
        processes::built_in_challenges_passed,
    )
    .with_quick_budget(20),
    row(
        "process-twin",
        "challenges 3b and 3c mixed with Python nodes",
        Target::exactly(2.0, "held"),
        processes::mixed_challenges_passed,
    )
    .with_quick_budget(20),
    row(
        "foreign",
        "challenges 1, 2, 3a, 3b and 3c",
        Target::exactly(5.0, "held"),
        processes::third_party_challenges_passed,
    )
    .with_quick_budget(60),
    row(
        "memory",
        "peak memory with a hostile node",
        Target::less_than(500.0, "MB"),
        processes::hostile_memory,
    )
    .with_quick_budget(30),
    row(
        "memory",
        "delay from the time limit to the verdict",
        Target::at_most(15.0, "s"),
        processes::hostile_verdict_delay,
    )
    .with_quick_budget(5),
    row(
        "build",
        "cold `cargo build --release --locked`",
        Target::less_than(4.0, "min"),
        build::cold_release_build_time,
    ),
    row(
        "build",
        "cold `cargo test --workspace --locked`",
        Target::less_than(15.0, "min"),
        build::cold_test_time,
    ),
    row(
        "checkers",
        "growth per doubling: register, 10 clients",
        Target::at_most(2.5, ""),
        checkers::growth_factor::<{ checkers::REGISTER }>,
    )
    .with_quick_budget(20),
    row(
        "checkers",
        "growth per doubling: register, 1% unknown outcomes",
        Target::at_most(2.5, ""),
        checkers::growth_factor::<{ checkers::REGISTER_UNKNOWN }>,
    )
    .with_quick_budget(20),
    row(
        "checkers",
        "growth per doubling: set-full",
        Target::at_most(2.5, ""),
        checkers::growth_factor::<{ checkers::SET_FULL }>,
    )
    .with_quick_budget(20),
    // No quick variant: at those sizes, this takes a millisecond, which is too short to measure.
    row(
        "checkers",
        "growth per doubling: unique-ids",
        Target::at_most(2.5, ""),
        checkers::growth_factor::<{ checkers::UNIQUE_IDS }>,
    ),
    row(
        "checkers",
        "time to decide or give up: register, 100 clients on one key",
        Target::at_most(60.0, "s"),
        checkers::max_decision_time::<{ checkers::REGISTER_CONCURRENT }>,
    )
    .with_quick_budget(5),
    row(
        "check",
        "1 M operations on 1,000 registers, 30 clients",
        Target::less_than(0.5, "s"),
        checkers::case_time::<0>,
    ),
    row(
        "check",
        "1 M operations on one register, unique values, 30 clients",
        Target::less_than(1.0, "s"),
        checkers::case_time::<1>,
    ),
    row(
        "check",
        "1 M operations on one register, unique values: find and explain a violation",
        Target::less_than(1.0, "s"),
        checkers::case_time::<2>,
    ),
    row(
        "check",
        "100 k operations with CAS on one register, 10 clients",
        Target::less_than(0.2, "s"),
        checkers::case_time::<3>,
    ),
    row(
        "check",
        "100 k operations with CAS on one register, 30 clients",
        Target::less_than(4.0, "s"),
        checkers::case_time::<4>,
    ),
    row(
        "check",
        "100 k operations with CAS, 10 clients, with a violation",
        Target::less_than(1.0, "s"),
        checkers::case_time::<5>,
    ),
    row(
        "check",
        "1 M list-append transactions, strict serializability",
        Target::less_than(3.0, "s"),
        checkers::case_time::<6>,
    ),
    row(
        "check",
        "100 k rw-register transactions, linearizable keys",
        Target::less_than(5.0, "s"),
        checkers::case_time::<7>,
    ),
    row("check", "1 M set-full operations", Target::less_than(2.0, "s"), checkers::case_time::<8>),
    row(
        "check",
        "1 M log (kafka) operations",
        Target::less_than(5.0, "s"),
        checkers::case_time::<9>,
    ),
    row(
        "check",
        "100 k operations with CAS, 30 clients, with a violation: decide or give up",
        Target::less_than(30.0, "s"),
        checkers::case_time::<10>,
    ),
    row(
        "check",
        "checker memory for 1 M register or set operations",
        Target::less_than(400.0, "MB"),
        checkers::case_memory,
    ),
    row(
        "check",
        "1,000 operations, slowest checker",
        Target::less_than(5.0, "ms"),
        checkers::small_history_time,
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
        Target::less_than(1.5, "GB"),
        checkers::gigabytes_from_file,
    ),
    row(
        "check",
        "1 M register operations from a file: peak memory",
        Target::less_than(500.0, "MB"),
        checkers::register_file_memory,
    ),
    row(
        "check",
        "Porcupine's invalid 50-client key-value history",
        Target::less_than(2.0, "s"),
        checkers::porcupine_kv_time,
    )
    .with_quick_budget(5),
    row(
        "check",
        "all real-world histories, checking time only",
        Target::less_than(50.0, "ms"),
        checkers::real_histories_time,
    )
    .with_quick_budget(5),
    row(
        "transactions",
        "time for an invalid history relative to a valid one",
        Target::at_most(2.0, "x"),
        transactions::worst_time_ratio,
    )
    .with_quick_budget(30),
    row(
        "transactions",
        "peak memory for an invalid history relative to a valid one",
        Target::at_most(2.0, "x"),
        transactions::worst_memory_ratio,
    )
    .with_quick_budget(1),
    row(
        "peers",
        "worst time relative to the fastest peer, real-world histories that take it at least 1 ms",
        Target::at_most(0.333, ""),
        peers::long_files_time_ratio,
    ),
    row(
        "peers",
        "total time relative to the fastest peer, all other real-world histories",
        Target::at_most(0.333, ""),
        peers::short_files_time_ratio,
    ),
    row(
        "peers",
        "time relative to adya, 1 M list-append transactions from a file",
        Target::at_most(0.333, ""),
        peers::large_file_time_ratio,
    ),
    row(
        "peers",
        "unexplained disagreements with adya, 10,000 histories",
        ZERO,
        peers::count_unexplained_disagreements::<true>,
    ),
    row(
        "peers",
        "unexplained disagreements with porcupine-rs and todc-utils, 10,000 histories",
        ZERO,
        peers::count_unexplained_disagreements::<false>,
    ),
];

/// The target for a count of failures.
pub(super) const ZERO: Target = Target::exactly(0.0, "");

/// A benchmark function.
type MeasureFn = fn(Effort) -> Result<Figure, Error>;

pub(super) const fn row(
    topic: &'static str,
    figure: &'static str,
    target: Target,
    measure: MeasureFn,
) -> Row {
    Row { topic, figure, target, measure, quick: None }
}

impl Row {
    /// Includes the row in `--quick` runs, with a time budget of `seconds`.
    pub(super) const fn with_quick_budget(self, seconds: u64) -> Self {
        Self { quick: Some(Duration::from_secs(seconds)), ..self }
    }
}
