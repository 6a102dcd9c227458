//! Selects the checker for a history, and rejects flags that do not apply to it.

use squall_check::checkers::{
    self, CHECKERS, CheckSettings, Checker, HistorySummary, InferredSettings,
};
use squall_check::isolation::Registers;
use squall_history::History;
use squall_history::formats::Format;

use squall_terminal::exit::Failure;

use super::notes::{unknown_functions_advice, unparsed_transaction_error, workload_checker};

use super::request::CheckRequest;

impl CheckRequest<'_> {
    /// Selects the checker that `--consistency` names, unless the history has transactions or the
    /// user has chosen a model.
    pub(super) fn with_consistency_checker(mut self, history: &History, original: &Self) -> Self {
        let checker = self.guarantee.and_then(|guarantee| checkers::find(guarantee.name()));
        let is_plain =
            |checker: &&Checker| history.events.iter().any(|it| checker.supports_function(&it.f));
        if let Some(checker) = checker.filter(is_plain).filter(|_| original.checker.is_none()) {
            self.checker = Some(checker);
        }
        self
    }

    /// Returns the requested checker, or infers one from the history.
    pub(super) fn checker_for(
        &self,
        history: &History,
        file_name: &str,
    ) -> Result<&'static Checker, Failure> {
        if let Some(chosen) = self.checker {
            let mut events = history.events.iter().filter(|event| event.process.is_client());
            // Only transactions can be interpreted without a function name.
            let has_transactions =
                chosen.has_models || chosen.supports_function("txn") && chosen.has_initial();
            if !has_transactions
                && !history.events.is_empty()
                && events.clone().all(|it| it.f.is_empty())
            {
                return Err(missing_functions_error(file_name));
            }
            if !history.events.is_empty() && !events.any(|event| chosen.supports_event(event)) {
                let functions: Vec<_> =
                    HistorySummary::from_history(history).functions.into_iter().collect();
                let functions = functions.join(", ");
                let (name, calls) = (chosen.name, chosen.calls);
                return Err(Failure::data(format!(
                    "{file_name} uses the functions {functions}, but the {name} model supports: \
                     {calls}"
                )));
            }
        }
        let known = || workload_checker(history).or_else(|| checkers::guess(history));
        self.checker.or_else(known).ok_or_else(|| {
            let (sight, details) = HistorySummary::with_details(history);
            let functions: Vec<_> = sight.functions.iter().copied().collect();
            if functions.is_empty() {
                return Failure::data(format!("{file_name} has no client operations"));
            }
            if functions == [""] {
                return missing_functions_error(file_name);
            }
            if let Some(message) = unparsed_transaction_error(history) {
                return Failure::data(format!("{file_name}: {message}"));
            }
            let knows_all =
                |checker: &&Checker| functions.iter().all(|f| checker.supports_function(f));
            let able: Vec<_> = CHECKERS.iter().filter(knows_all).map(|one| one.name).collect();
            if able.is_empty()
                && let Some(message) = unknown_functions_advice(&functions)
            {
                return Failure::data(format!("{file_name}: {message}"));
            }
            let functions = functions.join(", ");
            let all = CHECKERS.iter().map(|one| one.name).collect();
            let (why, names): (_, Vec<_>) = if able.is_empty() {
                (format!("no model supports the functions {functions}"), all)
            } else if details.collects {
                ("reads return collections, but single values were written".to_owned(), able)
            } else {
                (format!("several models support the functions {functions}"), able)
            };
            Failure::data(format!(
                "{file_name}: {why}; choose one with --model: {}",
                names.join(", ")
            ))
        })
    }

    pub(super) fn inferred_settings(&self, history: &History) -> InferredSettings {
        InferredSettings {
            model: self.checker.is_none() && workload_checker(history).is_none(),
            keys: self.is_keyed.is_none(),
        }
    }

    /// Rejects flags that do not apply to this checker or format.
    pub(super) fn reject_inapplicable_flags(
        &self,
        checker: &Checker,
        format: &Format,
        reading: &CheckSettings,
        file_name: &str,
    ) -> Result<(), Failure> {
        let name = checker.name;
        let is_named = self.guarantee.is_some_and(|guarantee| guarantee.name() == name);
        let of_registers = Registers { initial: Vec::new(), ..self.registers.clone() };
        let refused = if self.reuses_processes && checker.has_owners {
            format!(
                "--reuse-processes gives a client a new identity after `info`, but {name} depends \
                 on client identities"
            )
        } else if self.registers.linearizable_keys && !reading.has_real_time {
            format!(
                "--assume-linearizable-keys needs real timestamps, which {} lacks",
                format.title
            )
        } else if !checker.has_models && !self.models.is_empty() && !is_named {
            format!(
                "this consistency model applies only to transactions, but {file_name} is checked \
                 as {name}; to choose another checker, use --model"
            )
        } else if name != "rw-register" && of_registers != Registers::standard() {
            format!(
                "--thin-air, --version-order and the --assume flags apply only to rw-register, \
                 but {file_name} is checked as {name}"
            )
        } else if !checker.has_initial() && !self.registers.initial.is_empty() {
            format!(
                "--initial applies only to register, rw-register and txn-map, but {file_name} is \
                 checked as {name}"
            )
        } else {
            return Ok(());
        };
        Err(Failure::usage(refused))
    }
}

fn missing_functions_error(file_name: &str) -> Failure {
    Failure::data(format!(
        "{file_name}: no event names its function; add an \"f\" field to each one, such as \
         \"f\":\"read\""
    ))
}
