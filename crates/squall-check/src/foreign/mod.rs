//! The fourth layer: the table of named checkers, and the reading of other tools' histories.

pub(crate) mod acknowledged;
pub(crate) mod arguments;
pub(crate) mod checker;
pub(crate) mod doubts;
pub(crate) mod independent;
pub(crate) mod key_types;
pub(crate) mod lengths;
pub(crate) mod nil_reads;
pub(crate) mod others;
pub(crate) mod outcomes;
pub(crate) mod reading;
pub(crate) mod refusals;
pub(crate) mod registry;
pub(crate) mod sight;
pub(crate) mod spellings;
pub(crate) mod traits;
