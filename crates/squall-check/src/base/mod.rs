//! The first layer: verdicts, anomalies and the utilities that all checks share.

pub(crate) mod anomaly;
pub(crate) mod describe;
pub(crate) mod faults;
pub(crate) mod intern;
pub(crate) mod micro_operation;
pub(crate) mod parallel;
pub(crate) mod requests;
pub(crate) mod verdict;
