//! The benchmarks of the replicated systems, and their targets.

use super::rows::{ZERO, row};
use super::{Row, Target, chat, members, queue, store};

/// The speed and memory targets, relative to Redis.
const SPEED_TARGET: Target = Target::at_least(1.0, "x");
const MEMORY_TARGET: Target = Target::at_most(1.2, "x");

pub(super) const ROWS: &[Row] = &[
    row(
        "members",
        "write throughput relative to Redis, 50 clients",
        Target::at_least(1.0, "x"),
        members::throughput_vs_redis,
    )
    .with_quick_budget(90),
    row(
        "members",
        "failover, from `kill -9` of the leader to the next write",
        Target::less_than(1_000.0, "ms"),
        members::failover_time,
    )
    .with_quick_budget(10),
    row(
        "members",
        "write throughput with the cluster page open, relative to closed",
        Target::at_least(0.95, "x"),
        members::throughput_with_page_open,
    )
    .with_quick_budget(50),
    row(
        "members",
        "log throughput relative to plain `write` and `fdatasync`",
        Target::at_least(0.9, "x"),
        members::log_append_throughput,
    )
    .with_quick_budget(30),
    row(
        "members",
        "CPU time per entry relative to TiKV's `raft` crate",
        Target::at_most(0.5, ""),
        members::cpu_time_vs_raft_crate,
    ),
    row(
        "queue",
        "throughput relative to beanstalkd, one member, 64 clients",
        Target::at_least(4.0, "x"),
        queue::single_member_throughput,
    )
    .with_quick_budget(15),
    row(
        "queue",
        "throughput relative to beanstalkd, one member, one client",
        Target::at_least(0.6, "x"),
        queue::single_client_throughput,
    )
    .with_quick_budget(15),
    row(
        "queue",
        "throughput relative to beanstalkd, three members, 64 clients",
        Target::at_least(1.5, "x"),
        queue::three_member_throughput,
    )
    .with_quick_budget(15),
    row(
        "queue",
        "memory for 1 M waiting jobs relative to beanstalkd",
        Target::at_most(1.0, "x"),
        queue::memory_vs_beanstalkd,
    ),
    row(
        "queue",
        "throughput with 1 M waiting jobs, relative to 100,000",
        Target::at_least(0.8, "x"),
        queue::large_backlog_throughput,
    ),
    row(
        "chat",
        "delivery throughput relative to ngircd, room of 100",
        Target::at_least(1.0, "x"),
        chat::throughput_vs_ngircd,
    ),
    row(
        "chat",
        "delivery throughput relative to nats-server, room of 100",
        Target::informational("x"),
        chat::throughput_vs_nats,
    ),
    row(
        "chat",
        "delivery throughput relative to ngircd, room of 1,000",
        Target::at_least(1.0, "x"),
        chat::large_room_throughput_vs_ngircd,
    ),
    row(
        "chat",
        "p99 delivery latency, room of 1,000",
        Target::informational("ms"),
        chat::delivery_latency,
    ),
    row(
        "chat",
        "p99 delivery latency, room of 10,000",
        Target::informational("ms"),
        chat::large_room_delivery_latency,
    ),
    row(
        "chat",
        "memory per idle connection, room of 10,000",
        Target::at_most(10.0, "kB"),
        chat::idle_connection_memory,
    ),
    row(
        "chat",
        "failover, from `kill -9` of a member until all its clients resume",
        Target::at_most(5.0, "s"),
        chat::failover_time,
    ),
    row(
        "store",
        "SET throughput relative to Redis, one member",
        SPEED_TARGET,
        store::throughput_vs_redis::<0>,
    ),
    row(
        "store",
        "GET throughput relative to Redis, one member",
        SPEED_TARGET,
        store::throughput_vs_redis::<1>,
    ),
    row(
        "store",
        "pipelined SET throughput relative to Redis",
        SPEED_TARGET,
        store::throughput_vs_redis::<2>,
    ),
    row(
        "store",
        "pipelined GET throughput relative to Redis",
        SPEED_TARGET,
        store::throughput_vs_redis::<3>,
    ),
    row(
        "store",
        "write throughput relative to Redis with `WAIT 1`, three members",
        Target::at_least(1.2, "x"),
        store::three_member_throughput,
    ),
    row(
        "store",
        "failover, from `kill -9` to the next write",
        Target::less_than(1_000.0, "ms"),
        store::failover_time,
    ),
    row("store", "acknowledged writes lost during failover", ZERO, store::lost_writes),
    row("store", "1 M keys: memory relative to Redis", MEMORY_TARGET, store::memory_per_key::<0>),
    row(
        "store",
        "1 M keys: pipelined SET throughput relative to Redis",
        Target::informational("x"),
        store::random_write_throughput::<0>,
    ),
    row(
        "store",
        "1 M keys: restart time relative to Redis",
        Target::informational("x"),
        store::restart_time::<0>,
    ),
    row(
        "store",
        "1 M keys: snapshot time relative to `redis-cli --rdb`",
        Target::at_most(3.0, "x"),
        store::snapshot_time,
    ),
    row(
        "store",
        "1 M keys: backup under load, plus restore",
        Target::informational("s"),
        store::backup_restore_time::<0>,
    ),
    row("store", "10 M keys: memory relative to Redis", MEMORY_TARGET, store::memory_per_key::<1>),
    row(
        "store",
        "10 M keys: pipelined SET throughput relative to Redis",
        Target::informational("x"),
        store::random_write_throughput::<1>,
    ),
    row(
        "store",
        "10 M keys: restart time relative to Redis",
        Target::informational("x"),
        store::restart_time::<1>,
    ),
    row(
        "store",
        "10 M keys: backup under load, plus restore",
        Target::informational("s"),
        store::backup_restore_time::<1>,
    ),
];
