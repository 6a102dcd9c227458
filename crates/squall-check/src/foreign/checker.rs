//! A named checker, and how it prepares and checks a history.

use squall_collections::SortedSet;
use squall_history::{Event, History, LoggedOutcome, Operation, PROBLEMS_MAX, Problem, Value};

use super::acknowledgements::drop_acknowledgements;
use super::key_types::{self, KeyPosition};
use super::properties::CheckerProperties;
use super::settings::CheckSettings;
use super::summary::{HistorySummary, ValueDetails, is_keyed_by_header, is_likely_keyed};
use super::{independent, normalize, outcomes};
use crate::base::verdict::Outcome;
use crate::base::{micro_operation, parallel};
use crate::engines::dependencies::DataFlowFn;
use crate::engines::linear;

/// A checker that can be selected by name.
#[derive(Debug)]
pub struct Checker {
    /// The name that selects the checker.
    pub name: &'static str,
    /// The guarantee that it checks, in one sentence.
    pub promise: &'static str,
    /// A synopsis of the supported functions and their arguments, with results after `->`.
    pub calls: &'static str,
    /// The names of the supported functions.
    pub functions: &'static [&'static str],
    /// Whether it checks transactions against the consistency models in [`CheckSettings::models`].
    pub has_models: bool,
    /// Whether the identity of a client matters, as for a lock with an owner.
    pub has_owners: bool,
    /// Returns whether a history with this summary suits the checker. Its [`ValueDetails`] may
    /// override the result; see [`guess`](crate::checkers::guess).
    pub fits: fn(&HistorySummary<'_>) -> bool,
    /// Computes the dependencies between operations, for history minimization.
    pub(crate) data_flow: DataFlowFn,
    pub(crate) traits: CheckerProperties,
    /// Checks a history.
    pub check: fn(&History, &CheckSettings) -> Outcome,
}

impl Checker {
    /// Returns whether the check depends on the events' timestamps, and not only on their order.
    #[must_use]
    pub const fn needs_times(&self) -> bool {
        self.traits.needs_times
    }

    /// Returns whether the checker models a single register with read, write and compare-and-set.
    #[must_use]
    pub const fn is_register(&self) -> bool {
        self.traits.is_register
    }

    /// Returns whether `function` is one of the checker's [`functions`](Self::functions), or an
    /// alias of one.
    #[must_use]
    pub fn supports_function(&self, function: &str) -> bool {
        self.functions.contains(&function)
            || self.traits.is_register && normalize::canonical_register_function(function).is_some()
    }

    /// Returns whether the checker applies to a history with this summary.
    pub(super) fn applies_to(&self, sight: &HistorySummary<'_>, details: ValueDetails) -> bool {
        (self.traits.fits_override)(sight, details).unwrap_or_else(|| (self.fits)(sight))
    }

    /// Returns whether the checker supports an event, based on its function or, for a transaction,
    /// its value.
    #[must_use]
    pub fn supports_event(&self, event: &Event) -> bool {
        let judges_transactions = self.has_models || self.traits.has_transactions;
        // Elle's examples have no functions at all.
        event.f.is_empty()
            || self.supports_function(&event.f)
            || judges_transactions && micro_operation::is_transaction(&event.value)
    }

    /// Checks a history, and reports operations with unsupported functions as problems. These are
    /// skipped, so they could explain an apparent violation, and their own results go unchecked.
    #[must_use]
    pub fn check_history(&self, history: &History, reading: &CheckSettings) -> Outcome {
        let outcome = (self.check)(history, reading);
        let is_strange = |event: &Event| event.process.is_client() && !self.supports_event(event);
        if self.handles_unsupported_ops() || !parallel::any_event(&history.events, is_strange) {
            return outcome;
        }
        let operations = history.operations();
        let strange = operations.list.iter().filter(|op| is_strange(op.invocation));
        let problem = |op: &Operation<'_>| {
            op.hidden_operations_problem(&format!(
                "{} does not support the function `{}`",
                self.name,
                op.f()
            ))
        };
        let strange: Vec<Problem> = strange.take(PROBLEMS_MAX).map(problem).collect();
        let certain = self.traits.certain_classes;
        let mut outcome = outcome.with_problems_except(certain, strange);
        // The checker may already have reported some of these events itself.
        let mut reported = SortedSet::new();
        outcome.problems.retain(|problem| problem.event.is_none_or(|event| reported.insert(event)));
        outcome
    }

    /// Returns whether the checker handles unsupported operations itself, as those with a
    /// sequential specification do. Locks are excluded because they have additional rules.
    fn handles_unsupported_ops(&self) -> bool {
        linear::find_spec(self.name).is_some() && !self.traits.is_lock
    }

    /// Rewrites common alternative notations into the one that this checker expects: a bare key as
    /// a read's argument, a response without its key, integers written as `1.0`, and numeric keys
    /// written as JSON strings.
    pub fn normalize(&self, history: &mut History) {
        self.normalize_with_keys(history, None);
    }

    /// Like [`Checker::normalize`], for callers that know whether values have keys.
    pub fn normalize_with_keys(&self, history: &mut History, is_keyed: Option<bool>) {
        self.normalize_values(history, is_keyed);
        if let Some(keys) = self.key_position() {
            let are_there = |history: &History| {
                keys == KeyPosition::InSteps || is_keyed.unwrap_or_else(|| is_likely_keyed(history))
            };
            key_types::unify_keys_from_responses(history, keys, are_there);
        }
    }

    /// Returns where keys appear in this checker's values, or `None` if it has no keys.
    pub(crate) fn key_position(&self) -> Option<KeyPosition> {
        match self.has_models || self.traits.has_transactions {
            true => Some(KeyPosition::InSteps),
            false => (!self.is_single_object()).then_some(KeyPosition::InPairs),
        }
    }

    fn normalize_values(&self, history: &mut History, is_keyed: Option<bool>) {
        if self.traits.is_register {
            normalize::rename_register_functions(history);
        }
        self.functions
            .contains(&"cas")
            .then(|| crate::foreign::arguments::nest_cas_arguments(history));
        crate::foreign::arguments::copy_from_completions(history);
        outcomes::downgrade_errored_successes(history);
        normalize::unify_numbers(history);
        // The response to a transaction lists its steps, so it is never a bare acknowledgement.
        if !self.has_models {
            drop_acknowledgements(history, self.traits.is_sum);
        }
        (self.traits.normalize)(history);
        (self.traits.pair)(history, is_keyed.or_else(|| is_keyed_by_header(history)));
    }

    /// Restores the arguments of appends whose completions hold the list's new length, as in Redis;
    /// otherwise such a history appears broken. Returns whether any were restored.
    pub fn restore_arguments(&self, history: &mut History) -> bool {
        (self.traits.restore)(history)
    }

    /// Returns whether the checker always treats a history as a single object, never splitting it
    /// by key.
    pub(crate) fn is_single_object(&self) -> bool {
        self.has_models || self.traits.is_single_object
    }

    /// Returns whether there is one object per key, that is, whether values are pairs or lock
    /// names.
    #[must_use]
    pub fn has_keys(&self, history: &History, reading: &CheckSettings) -> bool {
        let are_names = self.traits.is_lock && independent::has_bare_lock_names(history);
        !self.is_single_object() && (are_names || reading.has_keys(history))
    }
}

/// Returns the first `ok` completion that also carries an error. [`Checker::normalize`] marks such
/// operations as unsuccessful.
#[must_use]
pub fn find_success_with_error(history: &History) -> Option<&Event> {
    let is_it =
        |event: &&Event| event.process.is_client() && outcomes::error_field(event).is_some();
    parallel::map_chunks(&history.events, |part| part.iter().find(is_it))
        .into_iter()
        .flatten()
        .next()
}

/// Returns the name and value of the field that reports an error in an `ok` completion.
#[must_use]
pub fn error_field(event: &Event) -> Option<(&str, &Value)> {
    outcomes::error_field(event)
}

/// Returns whether a field is a recognized status field, which only reports how a request ended.
#[must_use]
pub fn is_status_field(field: &str, value: &Value) -> bool {
    LoggedOutcome::from_field(field, value).is_some()
}
