//! The heading and method description of each topic in `docs/scorecard.md`.
//!
//! The descriptions contain no measured values, which would go stale at the next measurement.

/// The documentation of one topic.
pub(super) struct TopicDoc {
    pub(super) topic: &'static str,
    /// The section heading. Only letters, spaces and hyphens are allowed, as links depend on it.
    pub(super) title: &'static str,
    /// How the topic's rows are measured, in Markdown.
    pub(super) text: &'static str,
}

/// Returns the documentation of `topic`.
pub(super) fn topic_doc(topic: &str) -> Option<&'static TopicDoc> {
    TOPIC_DOCS.iter().find(|method| method.topic == topic)
}

const TOPIC_DOCS: &[TopicDoc] = &[
    TopicDoc {
        topic: "first",
        title: "First command",
        text: "The README's `squall test -w broadcast …` command; the time is the median of 5 \
               runs. Its trace and history are compared across directories, `HOME` and `TZ` \
               values, and release and debug builds.",
    },
    TopicDoc {
        topic: "broadcast",
        title: "Built-in broadcast node",
        text: "Runs 200 seeds of `squall test -w broadcast --node-count 25 --rate 100 --latency \
               100 --time-limit 20`. Challenge 3d requires fewer than 30 messages per operation, \
               a median latency below 400 ms and a maximum below 600 ms; the limits of 3e are 20 \
               messages, 1 s and 2 s.",
    },
    TopicDoc {
        topic: "kafka",
        title: "Built-in kafka node",
        text: "The median over 200 seeds of `squall test -w kafka --rate 100 --latency 5 \
               --time-limit 20`. The baseline, `--impl kafka-naive`, stores each log in the \
               `lin-kv` service.",
    },
    TopicDoc {
        topic: "sweeps",
        title: "Seed sweeps",
        text: "Each built-in node runs 10,000 seeds with `--node-count 5 --rate 20 --time-limit \
               10 --nemesis partition,kill --nemesis-interval 1`. A seed fails if its verdict is \
               neither `held` nor `not exercised`.",
    },
    TopicDoc {
        topic: "double",
        title: "Determinism of built-in nodes",
        text: "Each node runs 1,000 seeds twice with the settings of the seed sweeps, and the \
               hashes of the runs are compared. The two OS processes use `--jobs 1` and `--jobs \
               2`; the last row uses `--double`.",
    },
    TopicDoc {
        topic: "abd",
        title: "Quorum register",
        text: "The ABD register, with the settings of the seed sweeps. The first two rows run \
               1,000 seeds on slow links (`--latency 20 --latency-dist exponential`), and the \
               last compares the hashes of 10,000 seeds.",
    },
    TopicDoc {
        topic: "release",
        title: "Release rule",
        text: "The `release` benchmark measures read latency in virtual time, \
               with a 1 ms round trip and a 4 ms sync. `reply` waits for all earlier writes, \
               while `reply_after` waits only for the data that it returns.",
    },
    TopicDoc {
        topic: "engine",
        title: "Simulator throughput",
        text: "In the `engine` benchmark, five nodes keep a fixed number of \
               messages in flight; in the idle case, each sends one per second. The baseline is a \
               bare event heap that moves the same bytes, and results are medians of 5 runs.",
    },
    TopicDoc {
        topic: "simulators",
        title: "Other simulators",
        text: "`versus simulators` runs the same loads on squall, turmoil and madsim, with 1 ms \
               latency. Each result is squall's speed relative to the faster of the other two, \
               based on CPU time and as the median of 7 rounds.",
    },
    TopicDoc {
        topic: "processes",
        title: "Child processes",
        text: "The cost of running nodes as child processes, from the `processes` benchmark and \
             from `squall test -w echo --clock wall`. Overheads are medians of 3 runs with 5 \
             nodes, and lateness is measured with 25 nodes.",
    },
    TopicDoc {
        topic: "turns",
        title: "Programs in virtual time",
        text: "The comparison with real time averages 3 seeds. The echo rows send 20,000 \
               sequential requests to the starter from `squall new`.",
    },
    TopicDoc {
        topic: "doubled",
        title: "Determinism of programs",
        text: "A three-node broadcast runs 200 seeds under partitions and kills in each of \
               Python, JavaScript, TypeScript, Go and Rust. Each sweep runs twice, and the hashes \
               of the runs are compared.",
    },
    TopicDoc {
        topic: "languages",
        title: "Finding a bug in every language",
        text: "In each of the five languages, 50 seeds with partitions must catch a broadcast \
               node that never retries, and a replay must reproduce the failure.",
    },
    TopicDoc {
        topic: "workbench",
        title: "Test overhead",
        text: "The resources that `squall test` itself uses. The 1,000 processes run `echo` in \
               real time, and the times for 100,000 messages are medians of 5 seeds.",
    },
    TopicDoc {
        topic: "python",
        title: "Python nodes",
        text: "The example nodes in `nodes/python`. Line counts come from `wc -l`, and the \
               challenges run in real time.",
    },
    TopicDoc {
        topic: "process-twin",
        title: "Real and virtual time",
        text: "Compares the built-in broadcast node as a process in real time with the same node \
               in virtual time, using seed 1. The first two rows run challenge 3d.",
    },
    TopicDoc {
        topic: "foreign",
        title: "Third-party nodes",
        text: "Runs nodes written with a third-party Maelstrom library, built by \
               `.ci/foreign-node.sh`.",
    },
    TopicDoc {
        topic: "memory",
        title: "Hostile nodes",
        text: "Runs `squall test -w echo` against `tests/nodes/hostile.py`. Each result is \
               the worst of seven kinds of misbehavior, such as huge lines, invalid UTF-8 and \
               never reading input.",
    },
    TopicDoc {
        topic: "build",
        title: "Build times",
        text: "Builds run in a clean clone, with the crates already downloaded.",
    },
    TopicDoc {
        topic: "checkers",
        title: "Checker scaling",
        text: "The `cost` benchmark checks 10,000, 100,000 and 1,000,000 \
               operations (best of 2 runs), and growth is the largest factor by which the time \
               increases when the history doubles. With 100 clients on one key, the checker gives \
               up with `unknown` once it has exhausted its budget.",
    },
    TopicDoc {
        topic: "check",
        title: "Checker speed and memory",
        text: "In-memory cases use the `cost` benchmark (best of 3 runs, or of 2 \
               for 1,000 operations), and cases that read a file use `squall check` (best of 2). \
               CAS stands for compare-and-set.",
    },
    TopicDoc {
        topic: "transactions",
        title: "Invalid transaction histories",
        text: "Runs `squall check` on files of 1 M list-append transactions, and compares the \
               worst of four invalid histories with a valid one. Each time is the best of 3 runs.",
    },
    TopicDoc {
        topic: "peers",
        title: "Other checkers",
        text: "The program in `benches/` compares squall with adya, porcupine-rs and todc-utils; \
               lower time ratios are better. Porcupine itself is left out unless `$PORCUPINE` \
               points to a checkout of it.",
    },
    TopicDoc {
        topic: "members",
        title: "Replicated key-value store",
        text: "Three `raft-kv` members are compared with Redis with two replicas, `WAIT 1` and a \
               sync on every write (median of 5 paired runs). The failover, page and log results \
               are medians of 15, and the log writes 64 records of 500 bytes per sync. CPU time \
               comes from `versus replication`, without a disk, and is the worst of batch sizes \
               1, 16 and 256.",
    },
    TopicDoc {
        topic: "queue",
        title: "Work queue",
        text: "The queue is compared with one beanstalkd that syncs every write (once a second in \
               the rows with 1 M jobs). Throughput counts cycles that put, reserve and delete a \
               100-byte job, and is the median of 5 paired runs.",
    },
    TopicDoc {
        topic: "chat",
        title: "Chat server",
        text: "Throughput is the median of 3 rounds, and latency is measured at 20 messages/s in \
               the room of 1,000 and at 4 messages/s in the room of 10,000. Failover uses 1,000 \
               clients on three members, none of which may see a gap or a duplicate.",
    },
    TopicDoc {
        topic: "store",
        title: "Sharded store",
        text: "The store is compared with a Redis that syncs before every response, using 50 \
               clients and 100-byte values; single-member throughput comes from \
               `redis-benchmark`, with `-P 16` for pipelining. Throughput is the median of 5 \
               paired runs (3 with 1 M and 10 M keys), and failover is the median of 5 kills.",
    },
    TopicDoc {
        topic: "rpc",
        title: "RPC",
        text: "`benches/rpc` calls an idempotent method that returns a short string, with JSON \
               over one loopback TCP connection. Client and server share a thread. The result is \
               the lower of the ratios for 1 and 64 calls in flight, each the median of 7 rounds.",
    },
    TopicDoc {
        topic: "gossip",
        title: "Gossip membership",
        text: "Ten agents run beside ten of Debian's serf, with the same timers. Detection is the \
               median of 15 kills, until the first agent declares the death. Memory is the median \
               resident size.",
    },
    TopicDoc {
        topic: "balancer",
        title: "Load balancer",
        text: "`wrk` keeps 64 connections busy, and shares one core with three back ends. Each \
               proxy has one thread on the other core; HAProxy uses `leastconn` and reuses \
               connections. Results are medians of 5 alternating rounds of 3 s. The stalling back \
               end stops for 100 ms twice per second. `http-cache-tests` is version 0.4.5.",
    },
    TopicDoc {
        topic: "files",
        title: "File storage",
        text: "Three members and three Garage nodes share the machine and its disk with the \
               client. Garage keeps two copies, syncs both data and metadata, and does not \
               compress. Small objects use `wrk` with 32 connections for 3 s, and large ones four \
               `curl` processes, all with presigned URLs. Results are medians of 3 alternating \
               rounds. The listing time is the median of 501 random pages of 1,000 keys on one \
               member.",
    },
];
