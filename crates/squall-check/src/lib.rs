//! History in, verdict out.
//!
//! A checker reads a [`History`] and answers with an [`Outcome`]: a [`Verdict`], the result map
//! that the workbench keeps, the [`Anomaly`]s it found, and, when it could not decide, the
//! [`Reason`] and how to decide. A checker has no I/O, clock or randomness, and says the same on
//! any number of threads: equal histories give equal bytes. It is **sound**: it never says *broken*
//! of a history that has an explanation. Where it is also complete, its module says so.
//!
//! | module | promise |
//! |---|---|
//! | [`answers`] | every function was answered, and did something |
//! | [`progress`] | every node answers again once all faults are over |
//! | [`echo`] | a reply carries what was sent |
//! | [`unique_ids`] | no id is given twice |
//! | [`set_full`] | what was added is read by everybody from some moment on |
//! | [`counter`] | what was added, and no more, is read in the end |
//! | [`bank`] | every read of all accounts finds the same total |
//! | [`lock`] | a lock has one holder at a time, and its tokens grow |
//! | [`linear`] | each key is a linearizable register, or any object with a specification |
//! | [`isolation`] | transactions see each other as their consistency model allows |
//! | [`kafka`] | what is sent to a log is polled, once and in its order |
//! | [`chat`] | everybody sees the same messages in the same order |
//! | [`queue`] | a job that was accepted is done, by one worker at a time |
//! | [`clocks`] | whatever led to an event has a smaller stamp |
//! | [`election`] | a term has one leader at most |
//! | [`presence`] | who is there is shown, and who has left is not |
//! | [`store`] | keys are linearizable, fresh, durable, or equal in the end |
//! | [`placement`] | each key has one place, shares are even, and few keys move |
//! | [`statistics`] | counts, availability, exceptions |
//!
//! [`checkers`] has those by name that need nothing but a history; they find the smallest part of
//! it that is as broken, too ([`checkers::Checker::find_cores`]). [`Outcome::explain`] tells people
//! what was found.
//!
//! ```
//! use squall_check::{Verdict, linear};
//! use squall_history::{Called, History, Value};
//!
//! let calls = vec![
//!     Called { process: 0, f: "write", asked: 1.into(), answered: Some(1.into()),
//!              from_ns: 0, to_ns: 4 },
//!     Called { process: 0, f: "write", asked: 2.into(), answered: Some(2.into()),
//!              from_ns: 5, to_ns: 9 },
//!     Called { process: 1, f: "read", asked: Value::Nil, answered: Some(1.into()),
//!              from_ns: 10, to_ns: 12 },
//! ];
//! let outcome = linear::check(&History::of_calls(calls), &linear::Options::register());
//! assert_eq!(outcome.verdict, Verdict::Broken);
//! assert_eq!(outcome.anomalies[0].class.name, "not-linearizable");
//! ```
//!
//! What this does not do yet: judging a history while it grows.

mod verdict;

mod anomaly;

mod faults;

mod requests;

mod independent;

mod key_types;

mod acknowledged;

mod nil_reads;

mod parallel;

mod others;

mod outcomes;

mod refusals;

mod spellings;

mod arguments;

mod sight;

mod phrases;

mod doubts;

pub mod answers;

pub mod progress;

pub mod serving;

pub mod echo;

pub mod unique_ids;

pub mod counter;

pub mod bank;

pub mod set_full;

pub mod lock;

pub mod linear;

pub mod consistency;

pub mod isolation;

pub mod kafka;

pub mod clocks;

pub mod election;

pub mod presence;

pub mod store;

pub mod placement;

pub mod chat;
pub mod queue;

pub mod statistics;

pub mod checkers;

pub mod text;

mod minimal;

mod intern;

mod lengths;

pub use anomaly::{ANOMALIES, Anomaly, Class, Edge, EdgeKind, OpRef};
pub use faults::{FaultSpan, cut_off, in_force};
pub use minimal::Core;
#[doc(no_inline)]
pub use squall_history::History;
pub use verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
