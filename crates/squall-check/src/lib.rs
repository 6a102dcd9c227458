//! Checkers that take a history and return a verdict.
//!
//! **Internal to squall.** Users reach it through `squall check` and `squall-workbench`.
//!
//! A checker reads a [`History`] and returns an [`Outcome`]: a [`Verdict`], the result map that the
//! workbench saves, any [`Anomaly`]s found and, if the verdict is inconclusive, a [`Reason`] with a
//! suggested remedy. Checkers use no I/O, clocks or randomness, and do not depend on the number of
//! threads: equal histories produce identical output. Every checker is **sound**: it never reports
//! a valid history as *broken*. If a checker is also complete, its module says so.
//!
//! | module | guarantee |
//! |---|---|
//! | [`answers`] | every function got a response and succeeded at least once |
//! | [`progress`] | every node responds again once all faults have ended |
//! | [`echo`] | each reply contains the message that was sent |
//! | [`unique_ids`] | no id is issued twice |
//! | [`set_full`] | every added element eventually appears in all reads |
//! | [`counter`] | final reads return exactly the sum of all adds |
//! | [`bank`] | every read of all accounts returns the same total |
//! | [`lock`] | a lock has one holder at a time, and its fencing tokens increase |
//! | [`linear`] | each key is a linearizable register, or any object with a specification |
//! | [`isolation`] | transactions are isolated as their consistency model requires |
//! | [`kafka`] | every message sent to a log is polled once and in order |
//! | [`chat`] | all clients see the same messages in the same order |
//! | [`queue`] | every accepted job is processed, by one worker at a time |
//! | [`clocks`] | a cause has a smaller timestamp than its effect |
//! | [`election`] | each term has at most one leader |
//! | [`presence`] | active users are listed as online, and users who have left are not |
//! | [`store`] | keys are linearizable, fresh, durable or eventually consistent |
//! | [`sessions`] | sequential or causal consistency, read-your-writes or monotonic reads |
//! | [`placement`] | each key maps to one server, load is balanced, and few keys move |
//! | [`statistics`] | counts, availability, exceptions |
//!
//! [`checkers`] looks up by name the checkers that need nothing but a history. These can also find
//! a minimal counterexample ([`checkers::Checker::find_cores`]). [`Outcome::explain`] formats the
//! findings as text.
//!
//! ```
//! use squall_check::{Verdict, linear};
//! use squall_history::{History, TimedCall, Value};
//!
//! let calls = vec![
//!     TimedCall { process: 0, f: "write", asked: 1.into(), answered: Some(1.into()),
//!                 from_ns: 0, to_ns: 4 },
//!     TimedCall { process: 0, f: "write", asked: 2.into(), answered: Some(2.into()),
//!                 from_ns: 5, to_ns: 9 },
//!     TimedCall { process: 1, f: "read", asked: Value::Nil, answered: Some(1.into()),
//!                 from_ns: 10, to_ns: 12 },
//! ];
//! let outcome = linear::check(&History::from_calls(calls), &linear::Options::register());
//! assert_eq!(outcome.verdict, Verdict::Broken);
//! assert_eq!(outcome.anomalies[0].class.name, "not-linearizable");
//! ```
//!
//! Checking a history incrementally, while it is being recorded, is not supported yet.
//!
//! # Layers
//!
//! The code is in five layers, and each imports only from those before it: `base`, `engines`,
//! `models`, `foreign` and `explain`.
//!
//! They hold, in that order: verdicts, anomalies and request shapes; the searches for
//! linearizability and isolation; one checker for each kind of object or workload; the registry of
//! named checkers and the interpretation of other tools' histories; and minimal counterexamples.
//!
//! # Invariants
//!
//! - Budgets are counted in steps, and an exhausted budget yields `unknown`.
//! - Each transaction family (list-append, rw-register) provides the order of operations, with its
//!   proof, as `DependencyEvidence`. The dependency graph, cycle detection, explanations and
//!   verdict are shared.
//! - History minimization treats checkers as black boxes. `engines/dependencies.rs` and, for logs,
//!   `models/kafka/dependencies.rs` define the dependencies between operations. A test removes
//!   random groups of dependent operations, and asserts that valid histories stay valid.
//! - `models/serving.rs` checks liveness in the same way for all workloads. A workload only
//!   declares which errors are normal results.

mod base;
mod engines;
mod explain;
mod foreign;
mod models;

pub mod checkers;

pub use base::anomaly::{ANOMALIES, Anomaly, Class, Core, Edge, EdgeKind, OpRef};
pub use base::faults::{FaultSpan, in_force, truncation_span};
pub use base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
pub use engines::{consistency, isolation, linear};
pub use explain::text;
pub use models::{
    answers, bank, chat, clocks, counter, echo, election, kafka, lock, placement, presence,
    progress, queue, serving, sessions, set_full, statistics, store, unique_ids,
};
#[doc(no_inline)]
pub use squall_history::History;
