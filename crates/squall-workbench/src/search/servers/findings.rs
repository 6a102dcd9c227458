//! Tells findings apart, and recognizes those that a cluster file accepts.

use squall_check::Verdict;
use squall_terminal::exit::Failure;
use squall_world::Plan;
use squall_world::real::{CHECK_FAILED, DRIVER_FAILED};

use super::{Executor, ServerHunt, ServerRun};
use crate::verdict::observations::is_node_error;
use crate::verdict::results::RunVerdict;

/// One violation in a run.
struct Violation {
    headline: String,
    /// The error in a crashed server's log, or in a driver's output.
    quote: String,
    /// The class of a built-in workload's anomaly, whose headlines vary widely.
    class: Option<&'static str>,
}

impl ServerRun {
    fn violations(&self) -> Vec<Violation> {
        let mut violations = Vec::new();
        for (finding, _) in &self.checked.findings {
            let mut add = |what: &str, quote: &str| {
                let headline = format!("{}: {what}", finding.node);
                violations.push(Violation { headline, quote: quote.to_owned(), class: None });
            };
            if finding.code == DRIVER_FAILED && finding.what.contains(", ") {
                // Each of the tests that it lists is a violation.
                finding.what.split(", ").for_each(|test| add(test, ""));
            } else if finding.is_assertion()
                || is_node_error(finding.code)
                || finding.code == DRIVER_FAILED
            {
                add(&finding.what, find_cause(&finding.raw));
            }
        }

        let outcomes = self.checked.promises.iter().map(|(_, outcome)| outcome);
        let anomalies =
            outcomes.filter(|it| it.verdict == Verdict::Broken).flat_map(|it| &it.anomalies);
        for anomaly in anomalies.filter(|anomaly| !anomaly.is_allowed) {
            let source =
                self.checked.findings.iter().find(|(it, _)| anomaly.title.contains(&it.what));
            if source.is_none_or(|(finding, _)| finding.code != DRIVER_FAILED) {
                let class = source.is_none().then_some(anomaly.class.name);
                violations.push(Violation {
                    headline: anomaly.title.clone(),
                    quote: String::new(),
                    class,
                });
            }
        }

        // The headline has only the last of the problems that a check prints.
        let checks = self.checked.findings.iter().filter(|(it, _)| it.code == CHECK_FAILED);
        let earlier = checks.filter_map(|(finding, _)| finding.raw.strip_suffix(&finding.what));
        violations.extend(
            earlier.flat_map(str::lines).filter(|it| !it.starts_with([' ', '\t'])).map(|line| {
                Violation { headline: line.to_owned(), quote: String::new(), class: None }
            }),
        );
        violations
    }
}

/// Returns the most severe line at the end of a log. In a stack trace, that one is not indented.
fn find_cause(log: &str) -> &str {
    let is_cause = |line: &&str| {
        let line = line.to_lowercase();
        !line.starts_with([' ', '\t'])
            && ["error", "exception", "fatal", "panic"].iter().any(|it| line.contains(it))
    };
    log.lines().rfind(is_cause).unwrap_or_default()
}

impl ServerHunt {
    /// Returns the entry of `accept` that a failed run matches, unless it has another violation.
    #[must_use]
    pub fn find_acceptance(&self, run: &ServerRun) -> Option<&str> {
        if self.accepted.is_empty() || !run.has_failed() {
            return None;
        }
        let violations = run.violations();
        let entries: Option<Vec<_>> = violations.iter().map(|it| self.entry_for(it)).collect();
        entries?.first().copied()
    }

    /// Returns a text that is the same for all runs with the same finding: the distinct words of
    /// its description, except for values.
    #[must_use]
    pub fn signature(&self, run: &ServerRun) -> String {
        let text = match run.violations().into_iter().find(|it| self.entry_for(it).is_none()) {
            Some(Violation { class: Some(class), .. }) => return class.to_owned(),
            Some(Violation { headline, quote, .. }) => format!("{headline} {quote}"),
            None => run.checked.explain_verdict().unwrap_or_default(),
        };

        let mut words = Vec::new();
        for word in text.split(|it: char| !it.is_alphanumeric() && !"-_.'\"".contains(it)) {
            // A word such as `I2` names an invariant or an error.
            let is_value = word.starts_with(['\'', '"'])
                || word.contains(|it: char| it.is_ascii_digit())
                    && !word.starts_with(char::is_uppercase);
            if !is_value && !words.contains(&word) {
                words.push(word);
            }
        }
        // The length of a wait is not part of the finding.
        words.retain(|word| !["", "s", "minutes"].contains(word));
        words.join(" ")
    }

    fn entry_for(&self, violation: &Violation) -> Option<&str> {
        let texts = [&*violation.headline, &violation.quote, violation.class.unwrap_or_default()];
        self.accepted
            .iter()
            .map(String::as_str)
            .find(|it| texts.iter().any(|text| text.contains(it)))
    }
}

/// An executor under which shrinking cannot drift to a finding that is accepted or listed apart.
pub(super) struct SameFinding<'a> {
    pub(super) inner: &'a dyn Executor,
    pub(super) hunt: &'a ServerHunt,
    pub(super) signature: String,
}

impl Executor for SameFinding<'_> {
    fn plan(&self, seed: u64) -> Plan {
        self.inner.plan(seed)
    }

    fn run(&self, plan: Plan, branch_times_us: &[u64]) -> Result<ServerRun, Failure> {
        let mut run = self.inner.run(plan, branch_times_us)?;
        let is_other = self.hunt.keeps_going && self.hunt.signature(&run) != self.signature;
        if run.has_failed() && is_other || self.hunt.find_acceptance(&run).is_some() {
            run.checked.verdict = RunVerdict::Unknown;
        }
        Ok(run)
    }

    fn is_repeatable(&self) -> bool {
        self.inner.is_repeatable()
    }
}
