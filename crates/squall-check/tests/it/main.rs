//! Tests the checkers against brute force, mutated histories and real histories from other tools.

mod arbitrary;

mod changed;

mod clocks;
mod coarse;
mod consistency;
mod cores;

mod elections;
mod every;

mod explained;

mod forms;

mod guesses;

mod counters;

mod generate;

mod inside;

#[allow(dead_code, reason = "the tests need less than the checkers")]
#[path = "../../src/intern.rs"]
mod intern;

mod isolation;

mod isolation_mutations;

mod isolation_unchanged;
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

mod open_orders;

mod people;
mod people_answers;
mod people_fields;

mod chats;
mod placements;
mod presences;
mod queues;

mod real;

mod register_mutations;

mod registers;

mod rules;

mod sessions;

mod sets;
mod shapes;

mod simulated;

mod small;

mod special;

mod stores;
mod strangers;

mod told;

mod transaction_forms;

mod transactions;
