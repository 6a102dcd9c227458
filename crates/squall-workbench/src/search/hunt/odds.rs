//! The probabilities, in percent, that the schedulers share.
//!
//! They are rough weights that keep runs varied, and a new choice should use one of them. Changing
//! any probability changes the runs of every seed, on which tests and the lessons' hunts depend.

pub(super) const SELDOM: u64 = 20;
pub(super) const SOMETIMES: u64 = 35;
pub(super) const EVEN: u64 = 50;
pub(super) const OFTEN: u64 = 60;
pub(super) const USUALLY: u64 = 70;

/// The share of restarts in which a node with a simulated disk also loses power.
pub(super) const POWER_LOSS: u64 = 75;
