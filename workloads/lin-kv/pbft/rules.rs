//! The rules of PBFT that `--without` can disable. Each is needed because a node can equivocate or
//! lose its memory; without it, two honest replicas commit different entries.

use squall_workload::Rule;

const TWIN_FLAGS: &str = "--node-count 4 --byzantine 1 --rate 30 --time-limit 10 --latency 30 \
                     --latency-dist exponential";
const CHURN_FLAGS: &str = "--node-count 4 --byzantine 1 --rate 30 --time-limit 40 --latency 50 \
     --latency-dist exponential --nemesis drop --nemesis-interval 1";
const KILL_FLAGS: &str = "--node-count 4 --byzantine 1 --rate 30 --time-limit 20 --latency 30 \
     --nemesis kill --nemesis-interval 1";

const fn rule(name: &'static str, without: &'static str, flags: &'static str) -> Rule {
    Rule { name, without, anomaly: "always", flags }
}

pub(super) const QUORUM: Rule = rule("quorum", "f + 1 replicas are a quorum", TWIN_FLAGS);
pub(super) const ONE_PRE_PREPARE: Rule = rule(
    "one-pre-prepare",
    "a backup accepts a second pre-prepare for the same view and sequence number",
    TWIN_FLAGS,
);
pub(super) const DIGEST: Rule =
    rule("digest", "votes count although they are for different requests", TWIN_FLAGS);
pub(super) const DISTINCT_SENDERS: Rule =
    rule("distinct-senders", "repeated votes from one replica all count", TWIN_FLAGS);
pub(super) const COMMIT_PHASE: Rule =
    rule("commit-phase", "a replica executes a request as soon as it is prepared", CHURN_FLAGS);
pub(super) const CARRY_OVER: Rule =
    rule("carry-over", "a new view ignores the requests that were prepared before", TWIN_FLAGS);
pub(super) const DURABLE: Rule =
    rule("durable", "a replica forgets its votes and its view when it restarts", KILL_FLAGS);

pub(in crate::lin_kv) const RULES: &[Rule] =
    &[QUORUM, ONE_PRE_PREPARE, DIGEST, DISTINCT_SENDERS, COMMIT_PHASE, CARRY_OVER, DURABLE];
