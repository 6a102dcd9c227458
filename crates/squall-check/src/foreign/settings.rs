//! The settings that resolve what a history's file format leaves ambiguous.

use squall_history::History;

use super::summary::is_likely_keyed;
use super::{independent, normalize};
use crate::base::verdict::Outcome;
use crate::engines::consistency::Model;
use crate::engines::{isolation, linear};

/// Settings for interpreting a history, taken from its file format or supplied by the user.
#[derive(Clone, Debug)]
pub struct CheckSettings {
    /// See [`linear::NilRead`].
    pub nil_read: linear::NilRead,
    /// See [`linear::FailedCas`].
    pub failed_cas: linear::FailedCas,
    /// Whether values are `[key value]` pairs; `None` infers this from the history.
    pub is_keyed: Option<bool>,
    /// Whether the events are in real-time order. If not, only the order within each process is
    /// meaningful.
    pub has_real_time: bool,
    /// The consistency models to check transactions against. If empty, defaults to strict
    /// serializability, or to strong session serializability if there is no real-time order.
    pub models: Vec<Model>,
    /// Known facts about the registers in transactions. The initial values also apply to `register`
    /// and `txn-map`; there, the entry for the key nil is the default for all other keys.
    pub registers: isolation::Registers,
    /// See [`linear::Options::steps_max`].
    pub steps_max: u64,
    /// See [`linear::Options::memo_bytes_max`].
    pub memo_bytes_max: usize,
}

impl CheckSettings {
    /// Returns the defaults for histories from Jepsen or squall: a nil read carries no information,
    /// a failed compare-and-set had no effect, and events are in real-time order.
    #[must_use]
    pub fn standard() -> Self {
        Self {
            nil_read: linear::NilRead::Any,
            failed_cas: linear::FailedCas::Drop,
            is_keyed: None,
            has_real_time: true,
            models: Vec::new(),
            registers: isolation::Registers::standard(),
            steps_max: linear::STEPS_USUAL,
            memo_bytes_max: linear::MEMO_BYTES_USUAL,
        }
    }

    /// Refines the settings from `history`: infers whether values have keys, and disables real-time
    /// order if there are no invocations, whatever the format. Numbers in the register facts are
    /// normalized as [`Checker::normalize`](crate::checkers::Checker::normalize) normalizes those
    /// in the history.
    #[must_use]
    pub fn infer_from(mut self, history: &History) -> Self {
        let has_real_time = self.has_real_time && isolation::has_invocations(history);
        for (key, value) in &mut self.registers.initial {
            (*key, *value) =
                (normalize::with_unified_numbers(key), normalize::with_unified_numbers(value));
        }
        for (key, values) in &mut self.registers.version_order {
            *key = normalize::with_unified_numbers(key);
            *values = values.iter().map(normalize::with_unified_numbers).collect();
        }
        Self { has_real_time, is_keyed: Some(self.has_keys(history)), ..self }
    }

    /// Returns whether the history's values are `[key value]` pairs.
    #[must_use]
    pub fn has_keys(&self, history: &History) -> bool {
        self.is_keyed.unwrap_or_else(|| is_likely_keyed(history))
    }

    /// Returns the requested consistency models, or the default if there are none.
    #[must_use]
    pub fn models(&self) -> Vec<Model> {
        if !self.models.is_empty() {
            return self.models.clone();
        }
        let session =
            Model::from_name("strong-session-serializable").expect("the name is in `MODELS`");
        vec![if self.has_real_time { Model::STRICT_SERIALIZABLE } else { session }]
    }

    /// Runs `check` separately for each key if values have keys, and on the whole history
    /// otherwise.
    pub(crate) fn check_by_key(
        &self,
        history: &History,
        check: impl Fn(&History) -> Outcome,
    ) -> Outcome {
        if self.has_keys(history) {
            independent::check_by_key(history, &check)
        } else {
            check(history)
        }
    }

    pub(crate) fn isolation_options(&self) -> isolation::Options {
        let usual = isolation::Options::models(self.models());
        isolation::Options { has_real_time: self.has_real_time, ..usual }
    }
}
