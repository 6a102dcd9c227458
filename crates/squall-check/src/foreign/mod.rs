//! The fourth layer: the table of named checkers, and the reading of other tools' histories.

pub(crate) mod acknowledgements;
pub(crate) mod aliases;
pub(crate) mod ambiguities;
pub(crate) mod append_lengths;
pub(crate) mod arguments;
pub(crate) mod checker;
pub(crate) mod failed_cas;
pub(crate) mod independent;
pub(crate) mod key_types;
pub(crate) mod nil_reads;
pub(crate) mod normalize;
pub(crate) mod outcomes;
pub(crate) mod properties;
pub(crate) mod registry;
pub(crate) mod settings;
pub(crate) mod summary;
