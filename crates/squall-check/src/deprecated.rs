//! The former names of public methods, which released programs still use.

use squall_history::{Event, History, Operation, Problem, Value};

use crate::checkers::{Ambiguity, CheckSettings, Checker, HistorySummary, InferredSettings};
use crate::engines::consistency::Model;
use crate::engines::isolation::Registers;
use crate::engines::linear::{Call, OpParseError};
use crate::explain::text::{Advice, FaultEffect};
use crate::models::sessions::Guarantee;
use crate::models::store::StoreGuarantee;
use crate::{Anomaly, Class, Core, OpRef, Outcome, Verdict};

#[doc(hidden)]
impl OpRef {
    #[deprecated = "use `from_operation`"]
    pub fn of(operation: &Operation<'_>) -> Self {
        Self::from_operation(operation)
    }
}

#[doc(hidden)]
impl Core {
    #[deprecated = "use `extract_from`"]
    pub fn of(&self, history: &History) -> History {
        self.extract_from(history)
    }
}

#[doc(hidden)]
impl Outcome {
    #[deprecated = "use `from_anomaly`"]
    pub fn of(anomaly: Option<Anomaly>, successes: usize) -> Self {
        Self::from_anomaly(anomaly, successes)
    }

    #[deprecated = "use `with_problems`"]
    pub fn capped_by(self, problems: Vec<Problem>) -> Self {
        self.with_problems(problems)
    }
}

#[doc(hidden)]
impl Model {
    #[deprecated = "use `from_name`"]
    pub fn named(name: &str) -> Option<Self> {
        Self::from_name(name)
    }
}

#[doc(hidden)]
impl Registers {
    #[deprecated = "use `standard`"]
    pub fn usual() -> Self {
        Self::standard()
    }
}

#[doc(hidden)]
impl<'h> Call<'h> {
    #[deprecated = "use `response`"]
    pub fn answer(&self) -> Result<Option<&'h Value>, OpParseError> {
        self.response()
    }
}

#[doc(hidden)]
impl Checker {
    #[deprecated = "use `remove_operations`"]
    pub fn leave_out(&self, history: &History, reading: &CheckSettings, gone: &[u64]) -> History {
        self.remove_operations(history, reading, gone)
    }

    #[deprecated = "use `supports_function`"]
    pub fn knows(&self, function: &str) -> bool {
        self.supports_function(function)
    }

    #[deprecated = "use `supports_event`"]
    pub fn knows_event(&self, event: &Event) -> bool {
        self.supports_event(event)
    }

    #[deprecated = "use `check_history`"]
    pub fn judge(&self, history: &History, reading: &CheckSettings) -> Outcome {
        self.check_history(history, reading)
    }

    #[deprecated = "use `normalize`"]
    pub fn respell(&self, history: &mut History) {
        self.normalize(history);
    }

    #[deprecated = "use `normalize_with_keys`"]
    pub fn respell_as(&self, history: &mut History, is_keyed: Option<bool>) {
        self.normalize_with_keys(history, is_keyed);
    }

    #[deprecated = "use `find_ambiguity`"]
    pub fn doubt(
        &self,
        history: &History,
        reading: &CheckSettings,
        verdict: Verdict,
        guessed: InferredSettings,
    ) -> Option<Ambiguity> {
        self.find_ambiguity(history, reading, verdict, guessed)
    }

    #[deprecated = "use `depends_on_timestamp_ties`"]
    pub fn depends_on_moments(&self, history: &History, reading: &CheckSettings) -> bool {
        self.depends_on_timestamp_ties(history, reading)
    }

    #[deprecated = "use `find_lease_field`"]
    pub fn lease<'h>(&self, history: &'h History, reading: &CheckSettings) -> Option<&'h str> {
        self.find_lease_field(history, reading)
    }

    #[deprecated = "use `infer_missing_key_value`"]
    pub fn value_of_missing(&self, history: &History, reading: &CheckSettings) -> Option<Value> {
        self.infer_missing_key_value(history, reading)
    }

    #[deprecated = "use `find_unknown_status`"]
    pub fn unclear_status<'h>(
        &self,
        history: &'h History,
        reading: &CheckSettings,
        verdict: Verdict,
    ) -> Option<(&'h str, &'h Value)> {
        self.find_unknown_status(history, reading, verdict)
    }

    #[deprecated = "use `check_with_unified_keys`"]
    pub fn with_keys_of_one_type(
        &self,
        history: &History,
        reading: &CheckSettings,
    ) -> Option<Outcome> {
        self.check_with_unified_keys(history, reading)
    }

    #[deprecated = "use `find_stricter_rejecting_checker`"]
    pub fn broken_if_stricter(
        &self,
        history: &History,
        reading: &CheckSettings,
        verdict: Verdict,
    ) -> Option<&'static Self> {
        self.find_stricter_rejecting_checker(history, reading, verdict)
    }

    #[deprecated = "use `infer_initial_value`"]
    pub fn initial_value(
        &self,
        history: &History,
        reading: &CheckSettings,
        outcome: &Outcome,
    ) -> Option<Value> {
        self.infer_initial_value(history, reading, outcome)
    }
}

#[doc(hidden)]
impl Advice {
    #[deprecated = "use `for_anomaly`"]
    pub fn of(class: &Class, trouble: FaultEffect) -> Option<Self> {
        Self::for_anomaly(class, trouble)
    }
}

#[doc(hidden)]
impl CheckSettings {
    #[deprecated = "use `standard`"]
    pub fn usual() -> Self {
        Self::standard()
    }

    #[deprecated = "use `infer_from`"]
    pub fn of(self, history: &History) -> Self {
        self.infer_from(history)
    }
}

#[doc(hidden)]
impl<'h> HistorySummary<'h> {
    #[deprecated = "use `from_history`"]
    pub fn of(history: &'h History) -> Self {
        Self::from_history(history)
    }
}

#[doc(hidden)]
impl Guarantee {
    #[deprecated = "use `from_name`"]
    pub fn named(name: &str) -> Option<Self> {
        Self::from_name(name)
    }
}

#[doc(hidden)]
impl StoreGuarantee {
    #[deprecated = "use `from_name`"]
    pub fn named(name: &str) -> Option<Self> {
        Self::from_name(name)
    }
}
