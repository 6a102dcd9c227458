//! Tests the checkers against brute force, mutated histories and real histories from other tools.

mod arbitrary;

mod injected_anomalies;

mod clocks;
mod coarse_clocks;
mod consistency;
mod cores;

mod elections;
mod every;

mod explanations;

mod formats;

mod inference;

mod counters;

mod generate;

mod internals;

#[allow(dead_code, reason = "the tests need less than the checkers")]
#[path = "../../src/base/intern.rs"]
mod intern;
/// The path by which the included source files refer to `intern`.
mod base {
    pub(crate) use crate::intern;
}

mod isolation;

mod isolation_mutations;

mod isolation_metamorphic;
mod kafka;

mod kafka_cases;

mod keys;

mod linear;

mod locks;

mod logs;

mod lost_events;

mod metamorphic;

mod mutations;

mod objects;

mod ambiguous_orders;

mod user_fields;
mod user_histories;
mod user_responses;
mod weak_consistency;

mod chats;
mod placements;
mod presences;
mod queues;

mod real_histories;

mod register_mutations;

mod registers;

mod rules;

mod sessions;

mod malformed;
mod sets;

mod simulated_objects;

mod simple_checkers;

mod fast_paths;

mod external_histories;
mod stores;

mod diagnostics;

mod transaction_formats;

mod transactions;
