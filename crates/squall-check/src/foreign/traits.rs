//! The ways in which checkers differ when they read histories that other tools have written.

use squall_history::History;

use super::sight::{Details, Sight};
use super::spellings::{self, Answers};
use super::{arguments, independent};
use crate::base::anomaly::{CERTAIN, Class};
use crate::base::phrases::Shown;

/// A checker's properties beyond its check. Each checker lists those that differ from
/// [`Traits::PLAIN`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Traits {
    /// Whether it models one register, and accepts aliases such as `get` and `put`.
    pub(crate) is_register: bool,
    /// Whether it models a map with `get` and `put`, whose values always have keys.
    pub(crate) is_map: bool,
    /// Whether it models a lock.
    pub(crate) is_lock: bool,
    /// Whether it models a sum.
    pub(crate) is_sum: bool,
    /// Whether a history is one object that is never split by key.
    pub(crate) is_whole: bool,
    /// Whether values are transactions, although it checks no isolation level.
    pub(crate) has_steps: bool,
    /// Whether the initial values of keys matter.
    pub(crate) has_initial: bool,
    /// Whether a read can find that its key does not exist.
    pub(crate) has_missing_keys: bool,
    /// Whether each value that is read can be traced to the operation that wrote it.
    pub(crate) has_unique_sources: bool,
    /// Whether it needs timestamps, and not only the order of events.
    pub(crate) needs_times: bool,
    /// The anomalies that no unsupported operation could explain.
    pub(crate) certain: &'static [&'static Class],
    /// More lenient checkers whose histories look the same.
    pub(crate) lenient_alternatives: &'static [&'static str],
    /// A stricter checker whose histories look the same.
    pub(crate) stricter: Option<&'static str>,
    /// The checker that applies if the fencing tokens turn out to be success flags.
    pub(crate) without_tokens: Option<&'static str>,
    /// The checker that also verifies the results of updates, which this one ignores.
    pub(crate) with_results: Option<&'static str>,
    /// The fields by which reports describe each function.
    pub(crate) shown: Shown,
    /// Overrides [`Checker::fits`](super::checker::Checker::fits), given a history's details.
    pub(crate) overrides: fn(&Sight<'_>, Details) -> Option<bool>,
    /// Rewrites the alternative notations of responses.
    pub(crate) repair: fn(&mut History),
    /// Pairs values with their keys, given whether the history is known to have keys.
    pub(crate) pair: fn(&mut History, Option<bool>),
    /// Restores arguments that responses have replaced, and returns whether there were any.
    pub(crate) restore: fn(&mut History) -> bool,
}

impl Traits {
    pub(super) const PLAIN: Self = Self {
        is_register: false,
        is_map: false,
        is_lock: false,
        is_sum: false,
        is_whole: false,
        has_steps: false,
        has_initial: false,
        has_missing_keys: false,
        has_unique_sources: false,
        needs_times: false,
        certain: CERTAIN,
        lenient_alternatives: &[],
        stricter: None,
        without_tokens: None,
        with_results: None,
        shown: &[],
        overrides: |_, _| None,
        repair: |_| {},
        pair: |_, _| {},
        restore: |_| false,
    };

    pub(super) const LOCK: Self = Self { is_lock: true, pair: lock, ..Self::PLAIN };

    pub(super) const SUM: Self =
        Self { is_sum: true, with_results: Some("pn-counter"), pair: values, ..Self::PLAIN };
}

/// Decides whether a history is a register's where its functions alone would mislead.
pub(super) fn register(sight: &Sight<'_>, details: Details) -> Option<bool> {
    if details.collects || details.reads_names {
        return Some(false);
    }
    // A `get` that finds nothing indicates a missing key, whether or not keys are named.
    let is_single = details.names_no_key && !details.finds_nothing && !details.finds_empty;
    let is_known =
        |f: &str| ["read", "write", "cas"].contains(&f) || spellings::of_register(f).is_some();
    is_single.then(|| sight.functions.iter().all(|f| is_known(f)))
}

/// Pairs keys with responses that are single values.
pub(super) fn values(history: &mut History, is_keyed: Option<bool>) {
    pair(history, is_keyed, Answers::Values);
}

/// Pairs keys with responses that are collections.
pub(super) fn collections(history: &mut History, is_keyed: Option<bool>) {
    pair(history, is_keyed, Answers::Collections);
}

fn pair(history: &mut History, is_keyed: Option<bool>, answers: Answers) {
    if is_keyed != Some(false) {
        spellings::pair_with_keys(history, is_keyed == Some(true), answers);
    }
}

/// Pairs every value with a key, inventing one if the history has none.
pub(super) fn map(history: &mut History, _: Option<bool>) {
    if spellings::names_no_key(history) {
        spellings::give_one_key(history);
    }
    spellings::pair_with_keys(history, true, Answers::Values);
}

/// Like [`map`], and normalizes the responses for missing keys.
pub(super) fn map_with_deletes(history: &mut History, is_keyed: Option<bool>) {
    map(history, is_keyed);
    spellings::answer_with_nothing(history);
    arguments::empty_is_missing(history);
}

/// Separates lock names from client names and tokens.
fn lock(history: &mut History, is_keyed: Option<bool>) {
    match is_keyed {
        Some(true) => spellings::name_released(history),
        None => independent::drop_clients(history),
        Some(false) => {}
    }
    if !independent::has_plain_names(history) {
        values(history, is_keyed);
    } else if is_keyed == Some(false) {
        independent::drop_names(history);
    }
}
