//! The rules of Paxos that `--without` can disable. Multi-Paxos has the same ones.

use squall_workload::Rule;

const CONTENTION_FLAGS: &str =
    "--node-count 3 --rate 50 --time-limit 10 --latency 50 --latency-dist exponential";
const LOSS_FLAGS: &str = "--node-count 5 --rate 50 --time-limit 10 --latency 50 --latency-dist \
     exponential --nemesis drop,dup,partition --nemesis-interval 0.5";
const KILL_FLAGS: &str = "--node-count 3 --concurrency 30 --rate 100 --time-limit 10 --latency 100 \
     --latency-dist exponential --nemesis kill --nemesis-interval 0.1";

const fn rule(name: &'static str, without: &'static str, flags: &'static str) -> Rule {
    Rule { name, without, anomaly: "disagreement", flags }
}

pub(crate) const PROMISE: Rule = rule(
    "promise",
    "an acceptor accepts a ballot below the one that it has promised",
    CONTENTION_FLAGS,
);
pub(crate) const DURABLE_PROMISE: Rule =
    rule("durable-promise", "an acceptor forgets its promise when it restarts", KILL_FLAGS);
pub(crate) const DURABLE_ACCEPT: Rule =
    rule("durable-accept", "an acceptor forgets its accepted value when it restarts", KILL_FLAGS);
pub(crate) const ADOPT_VALUE: Rule =
    rule("adopt", "a proposer ignores the values that acceptors have accepted", CONTENTION_FLAGS);
pub(crate) const HIGHEST_BALLOT: Rule = rule(
    "highest",
    "a proposer adopts the accepted value with the lowest ballot",
    CONTENTION_FLAGS,
);
pub(crate) const MAJORITY: Rule =
    rule("majority", "two acceptors are a quorum, regardless of the cluster size", LOSS_FLAGS);
pub(crate) const CURRENT_BALLOT: Rule =
    rule("current-ballot", "a proposer counts late replies to its earlier ballots", SLOW_FLAGS);
const SLOW_FLAGS: &str = "--node-count 3 --concurrency 30 --rate 50 --time-limit 20 --latency 200 \
     --latency-dist exponential";

pub(super) const ALL: &[Rule] = &[
    PROMISE,
    DURABLE_PROMISE,
    DURABLE_ACCEPT,
    ADOPT_VALUE,
    HIGHEST_BALLOT,
    MAJORITY,
    CURRENT_BALLOT,
];
