//! The ways in which checkers differ when they read histories that other tools have written.

use squall_history::History;

use super::normalize::{self, ResponseShape};
use super::settings::CheckSettings;
use super::summary::{HistorySummary, ValueDetails};
use super::{arguments, independent};
use crate::base::anomaly::{CERTAIN_CLASSES, Class};
use crate::base::describe::DisplayFields;

/// A checker's properties beyond its check. Each checker lists those that differ from
/// [`CheckerProperties::PLAIN`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct CheckerProperties {
    /// Whether it models one register, and accepts aliases such as `get` and `put`.
    pub(crate) is_register: bool,
    /// Whether it models a map with `get` and `put`, whose values always have keys.
    pub(crate) is_map: bool,
    /// Whether it models a lock.
    pub(crate) is_lock: bool,
    /// Whether it models a sum.
    pub(crate) is_sum: bool,
    /// Whether a history is one object that is never split by key.
    pub(crate) is_single_object: bool,
    /// Whether values are transactions, although it checks no isolation level.
    pub(crate) has_transactions: bool,
    /// Whether the initial values of keys matter.
    pub(crate) has_initial: bool,
    /// Whether a read can find that its key does not exist.
    pub(crate) has_missing_keys: bool,
    /// Whether each value that is read can be traced to the operation that wrote it.
    pub(crate) has_unique_sources: bool,
    /// Whether it needs timestamps, and not only the order of events.
    pub(crate) needs_times: bool,
    /// The anomalies that no unsupported operation could explain.
    pub(crate) certain_classes: &'static [&'static Class],
    /// More lenient checkers whose histories look the same.
    pub(crate) lenient_alternatives: &'static [&'static str],
    /// A stricter checker whose histories look the same.
    pub(crate) stricter: Option<&'static str>,
    /// The checker that applies if the fencing tokens turn out to be success flags.
    pub(crate) without_tokens: Option<&'static str>,
    /// The checker that also verifies the results of updates, which this one ignores.
    pub(crate) with_results: Option<&'static str>,
    /// The fields by which reports describe each function.
    pub(crate) display_fields: DisplayFields,
    /// Overrides [`Checker::fits`](super::checker::Checker::fits), given a history's details.
    pub(crate) fits_override: fn(&HistorySummary<'_>, ValueDetails) -> Option<bool>,
    /// Returns whether the meaning of a nil read may decide the verdict.
    pub(crate) has_suspicious_nil_reads: fn(&History, &CheckSettings) -> bool,
    /// Rewrites the alternative notations of responses.
    pub(crate) normalize: fn(&mut History),
    /// Pairs values with their keys, given whether the history is known to have keys.
    pub(crate) pair: fn(&mut History, Option<bool>),
    /// Restores arguments that responses have replaced, and returns whether there were any.
    pub(crate) restore: fn(&mut History) -> bool,
}

impl CheckerProperties {
    pub(super) const PLAIN: Self = Self {
        is_register: false,
        is_map: false,
        is_lock: false,
        is_sum: false,
        is_single_object: false,
        has_transactions: false,
        has_initial: false,
        has_missing_keys: false,
        has_unique_sources: false,
        needs_times: false,
        certain_classes: CERTAIN_CLASSES,
        lenient_alternatives: &[],
        stricter: None,
        without_tokens: None,
        with_results: None,
        display_fields: &[],
        fits_override: |_, _| None,
        has_suspicious_nil_reads: |_, _| false,
        normalize: |_| {},
        pair: |_, _| {},
        restore: |_| false,
    };

    pub(super) const LOCK: Self =
        Self { is_lock: true, pair: normalize_lock_values, ..Self::PLAIN };

    pub(super) const SUM: Self = Self {
        is_sum: true,
        with_results: Some("pn-counter"),
        pair: pair_value_responses,
        ..Self::PLAIN
    };
}

/// Decides whether a history is a register's where its functions alone would mislead.
pub(super) fn fits_register(sight: &HistorySummary<'_>, details: ValueDetails) -> Option<bool> {
    if details.collects || details.reads_names {
        return Some(false);
    }
    // A `get` that finds nothing indicates a missing key, whether or not keys are named.
    let is_single = details.names_no_key && !details.finds_nothing && !details.finds_empty;
    let is_known = |f: &str| {
        ["read", "write", "cas"].contains(&f) || normalize::canonical_register_function(f).is_some()
    };
    is_single.then(|| sight.functions.iter().all(|f| is_known(f)))
}

/// Pairs keys with responses that are single values.
pub(super) fn pair_value_responses(history: &mut History, is_keyed: Option<bool>) {
    pair_responses_with_keys(history, is_keyed, ResponseShape::Values);
}

/// Pairs keys with responses that are collections.
pub(super) fn pair_collection_responses(history: &mut History, is_keyed: Option<bool>) {
    pair_responses_with_keys(history, is_keyed, ResponseShape::Collections);
}

fn pair_responses_with_keys(history: &mut History, is_keyed: Option<bool>, answers: ResponseShape) {
    if is_keyed != Some(false) {
        normalize::pair_with_keys(history, is_keyed == Some(true), answers);
    }
}

/// Pairs every value with a key, inventing one if the history has none.
pub(super) fn normalize_map_values(history: &mut History, _: Option<bool>) {
    if normalize::has_no_keys(history) {
        normalize::assign_nil_key(history);
    }
    normalize::pair_with_keys(history, true, ResponseShape::Values);
}

/// Like [`normalize_map_values`], and normalizes the responses for missing keys.
pub(super) fn normalize_map_values_with_deletes(history: &mut History, is_keyed: Option<bool>) {
    normalize_map_values(history, is_keyed);
    normalize::treat_nil_as_missing(history);
    arguments::treat_empty_as_missing(history);
}

/// Separates lock names from client names and tokens.
fn normalize_lock_values(history: &mut History, is_keyed: Option<bool>) {
    match is_keyed {
        Some(true) => normalize::infer_released_locks(history),
        None => independent::drop_client_names(history),
        Some(false) => {}
    }
    if !independent::has_bare_lock_names(history) {
        pair_value_responses(history, is_keyed);
    } else if is_keyed == Some(false) {
        independent::drop_lock_names(history);
    }
}
