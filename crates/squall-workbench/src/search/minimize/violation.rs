//! The violation that must be preserved while a plan is minimized.

use squall_check::{Anomaly, Outcome, Verdict};
use squall_world::monitor::BROKEN_RULE;
use squall_world::{Expectation, Plan};

use crate::verdict::check::CheckedRun;
use crate::verdict::observations::is_node_error;
use crate::verdict::recovery::NOT_CONVERGED;
use crate::verdict::results::RunVerdict;

/// The kind of violation in a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ViolationKind {
    /// A guarantee to clients, with the class of its most severe anomaly, if any.
    Guarantee(&'static str, Option<&'static str>),
    /// An assertion in a node, identified by code and name.
    Finding(&'static str, String),
    /// A metric assertion.
    Assertion(String),
    /// A node error, with the code of its finding, if any.
    NodeError(Option<&'static str>),
}

impl ViolationKind {
    /// Returns the violated guarantee that the plan expects, or else the first violated one. If all
    /// guarantees held, returns a failed node or metric assertion.
    pub(super) fn from_run(plan: &Plan, checked: &CheckedRun) -> Option<Self> {
        if checked.verdict != RunVerdict::Broken {
            return None;
        }
        // A lesson's invariant names the cause, so it must survive even if an anomaly does not.
        if let Some((rule, _)) = checked.findings.iter().find(|(it, _)| it.code == BROKEN_RULE) {
            return Some(Self::Finding(BROKEN_RULE, rule.raw.clone()));
        }
        let expected = plan.expect.as_ref().and_then(|expect| expect.promise.as_deref());
        let expected = expected.and_then(|promise| checked.outcome(promise));
        let is_expected =
            |outcome: &Outcome| expected.is_some_and(|known| std::ptr::eq(known, outcome));
        let broken = || checked.promises.iter().filter(|(_, it)| it.verdict == Verdict::Broken);
        let promise = broken().find(|(_, it)| is_expected(it)).or_else(|| broken().next());
        if let Some((name, outcome)) = promise {
            let class =
                outcome.anomalies.iter().find(is_violation).map(|anomaly| anomaly.class.name);
            return Some(Self::Guarantee(name, class));
        }
        let own = checked.findings.iter().find_map(|(finding, _)| match finding.code {
            // Use the assertion's name, since its message contains numbers and node names that
            // vary.
            "always" => Some(Self::Finding("always", finding.raw.clone())),
            NOT_CONVERGED => Some(Self::Finding(NOT_CONVERGED, finding.what.clone())),
            _ => None,
        });
        own.or_else(|| {
            let wrong = checked.asserted.iter().find(|it| it.verdict == Verdict::Broken);
            wrong.map(|asserted| Self::Assertion(asserted.text.clone()))
        })
    }

    /// Like [`ViolationKind::from_run`], but also returns node errors.
    pub(crate) fn from_failed_run(plan: &Plan, checked: &CheckedRun) -> Option<Self> {
        let mut codes = checked.findings.iter().map(|(finding, _)| finding.code);
        let error = Self::NodeError(codes.find(|code| is_node_error(code)));
        Self::from_run(plan, checked)
            .or((checked.verdict == RunVerdict::NodeError).then_some(error))
    }

    const fn verdict(&self) -> RunVerdict {
        if matches!(self, Self::NodeError(_)) { RunVerdict::NodeError } else { RunVerdict::Broken }
    }

    /// Returns whether `checked` has the same violation.
    pub(crate) fn occurs_in(&self, checked: &CheckedRun) -> bool {
        checked.verdict == self.verdict()
            && match self {
                Self::Guarantee(name, class) => checked.outcome(name).is_some_and(|outcome| {
                    let mut classes = outcome.anomalies.iter().filter(is_violation);
                    let is_same =
                        class.is_none_or(|class| classes.any(|it| it.class.name == class));
                    outcome.verdict == Verdict::Broken && is_same
                }),
                Self::Finding(code, name) => checked.findings.iter().any(|(finding, _)| {
                    let known = if *code == NOT_CONVERGED { &finding.what } else { &finding.raw };
                    finding.code == *code && known == name
                }),
                Self::NodeError(code) => {
                    code.is_none_or(|code| checked.findings.iter().any(|(it, _)| it.code == code))
                }
                Self::Assertion(text) => checked
                    .asserted
                    .iter()
                    .any(|it| it.verdict == Verdict::Broken && it.text == *text),
            }
    }

    /// Returns the expectation for a plan that produces this violation.
    pub(crate) fn to_expected_verdict(&self) -> Expectation {
        let promise = match self {
            Self::Guarantee(name, _) => Some((*name).to_owned()),
            Self::Finding(..) | Self::Assertion(_) | Self::NodeError(_) => None,
        };
        Expectation { verdict: self.verdict().as_str().to_owned(), promise }
    }

    /// Returns the anomalies in `checked` that belong to this violation.
    pub(crate) fn anomalies<'j>(
        &self,
        checked: &'j CheckedRun,
    ) -> impl Iterator<Item = &'j Anomaly> {
        let (promise, class) = match self {
            Self::Guarantee(name, class) => (checked.outcome(name), *class),
            Self::Finding(..) | Self::Assertion(_) | Self::NodeError(_) => (None, None),
        };
        let anomalies = promise.map_or(&[][..], |outcome| &outcome.anomalies);
        anomalies.iter().filter(move |it| is_violation(it) && Some(it.class.name) == class)
    }
}

fn is_violation(anomaly: &&Anomaly) -> bool {
    !anomaly.is_allowed
}
