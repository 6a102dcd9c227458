//! Combines the guarantees and the findings of a run into its verdict.

use squall_check::{Anomaly, Outcome, Verdict};
use squall_history::Value;
use squall_world::{End, Finding, Plan};

use super::maelstrom;
use super::observations::{Consequence, Observation};
use super::results::RunVerdict;
use super::run_record::RunRecord;
use super::servers::SERVER_ERROR;

/// A finding or an anomaly that does not count, because the user has accepted it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acceptance {
    /// The entry of `accept`, or the value of `--accept`, that matches it.
    pub entry: String,
    /// Its description.
    pub text: String,
}

/// The facts about a run that decide which kind of observation a finding is.
pub(super) struct Circumstances<'a> {
    pub(super) plan: &'a Plan,
    pub(super) run: &'a RunRecord,
    /// The nodes that stopped responding for good.
    pub(super) hung_nodes: &'a [&'a str],
}

impl Circumstances<'_> {
    pub(super) fn classify(&self, finding: &Finding) -> Observation {
        match Observation::from_code(finding.code).expect("every finding code has a row") {
            Observation::DuplicateResponse if !self.run.fault_spans.is_empty() => {
                Observation::DuplicateAfterFault
            }
            Observation::Timeout if self.hung_nodes.contains(&&*finding.node) => Observation::Hang,
            Observation::ApplicationError | Observation::UnlistedStatus
                if !self.plan.knobs.checks.fail_on_errors =>
            {
                Observation::ToleratedError
            }
            kind => kind,
        }
    }

    /// Removes the findings that the plan accepts, and returns them. A hunt on servers has its own
    /// rules for all but the application's errors.
    pub(super) fn take_accepted(
        &self,
        findings: &mut Vec<(Finding, u64)>,
    ) -> Vec<(Observation, Acceptance)> {
        let mut taken = Vec::new();
        findings.retain(|(finding, _)| {
            let kind = self.classify(finding);
            let is_acceptable = match kind {
                Observation::ApplicationError | Observation::UnlistedStatus => true,
                _ => kind.consequence() != Consequence::Harmless && !self.plan.has_servers(),
            };
            if !is_acceptable {
                return true;
            }

            let text = finding.to_string();
            let accepted = &self.plan.knobs.checks.accepted;
            let entry = match kind {
                Observation::ApplicationError => find_accepted_error(&finding.what, accepted),
                _ => kind.find_acceptance(&text, accepted),
            };
            taken.extend(entry.map(|it| (kind, Acceptance { entry: it.to_owned(), text })));
            entry.is_none()
        });
        taken
    }

    /// Returns the worst verdict of any guarantee or finding. A node error therefore never hides a
    /// violation. A run that ended before its clients had finished is at best unknown.
    pub(super) fn verdict(
        &self,
        guarantees: &[(&'static str, Outcome)],
        findings: &[(Finding, u64)],
        accepted: &[(Observation, Acceptance)],
    ) -> RunVerdict {
        let checked = guarantees.iter().map(|(_, outcome)| RunVerdict::from(outcome.verdict)).max();
        let is_lenient = self.plan.knobs.checks.maelstrom_checks;
        let findings = findings.iter().map(|(finding, _)| finding);
        let decisive = findings.filter(|finding| !is_lenient || !maelstrom::is_stricter(finding));

        let accepts_crashes = accepted.iter().any(|(kind, _)| *kind == Observation::Crash);
        let crash = (!self.run.exits.is_empty() && !accepts_crashes).then_some(Observation::Crash);
        let observed = decisive.map(|finding| self.classify(finding)).chain(crash);

        let early_end = (self.run.end != End::Done).then_some(RunVerdict::Unknown);
        let verdicts = observed.map(Observation::best_verdict).chain(early_end);
        verdicts.fold(checked.unwrap_or(RunVerdict::Unknown), RunVerdict::max)
    }
}

/// Removes the anomalies that the plan accepts, and returns them. A guarantee without others holds.
pub(super) fn take_accepted_anomalies(
    plan: &Plan,
    guarantees: &mut [(&'static str, Outcome)],
) -> Vec<Acceptance> {
    let accept = |anomaly: &Anomaly| {
        let accepted = &plan.knobs.checks.accepted;
        let is_match = |entry: &&str| *entry == anomaly.class.name || anomaly.title.contains(entry);
        let entry = match *anomaly.class == SERVER_ERROR {
            true => find_accepted_error(&anomaly.title, accepted),
            false if plan.has_servers() => None,
            false => accepted.iter().map(String::as_str).find(is_match),
        };
        entry.map(|entry| Acceptance { entry: entry.to_owned(), text: anomaly.title.clone() })
    };

    let mut taken = Vec::new();
    for (_, outcome) in guarantees.iter_mut().filter(|(_, it)| it.verdict == Verdict::Broken) {
        let count = taken.len();
        outcome.anomalies.retain(|anomaly| accept(anomaly).map(|it| taken.push(it)).is_none());
        if taken.len() > count && outcome.anomalies.iter().all(|anomaly| anomaly.is_allowed) {
            let note = ("note", Value::str("apart from what you have accepted"));
            outcome.verdict = Verdict::Held;
            outcome.result = Value::record([("valid?", Verdict::Held.valid()), note]);
        }
    }
    taken
}

/// An application's error is both a finding and an anomaly, so either name accepts it.
fn find_accepted_error<'a>(text: &str, accepted: &'a [String]) -> Option<&'a str> {
    let by_class = accepted.iter().map(String::as_str).find(|entry| *entry == SERVER_ERROR.name);
    by_class.or_else(|| Observation::ApplicationError.find_acceptance(text, accepted))
}
