//! Verdicts and outcomes of checkers.

use squall_collections::sort;
use squall_history::{Problem, ProblemCode, Value};

use crate::base::anomaly::{Anomalies, Anomaly, CERTAIN_CLASSES, Class};

/// A checker's conclusion about a guarantee. Variants are ordered by severity; when verdicts are
/// combined, the most severe wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Verdict {
    /// The guarantee was exercised and not violated.
    Held,
    /// The history contains nothing that tests the guarantee.
    NotExercised,
    /// The budget was exhausted, or the history is inconclusive.
    Unknown,
    /// There is a counterexample.
    Broken,
}

impl Verdict {
    /// Returns the more severe of two verdicts: broken > unknown > not exercised > held.
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        self.max(other)
    }

    /// Returns the verdict as it appears in reports and in JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Held => "held",
            Self::NotExercised => "not exercised",
            Self::Unknown => "unknown",
            Self::Broken => "broken",
        }
    }

    /// Returns the value of `:valid?`: true, false, or the keyword `:unknown`.
    #[must_use]
    pub fn valid(self) -> Value {
        match self {
            Self::Held => Value::Bool(true),
            Self::Broken => Value::Bool(false),
            Self::NotExercised | Self::Unknown => Value::keyword("unknown"),
        }
    }
}

/// The result of running a checker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcome {
    /// The overall verdict.
    pub verdict: Verdict,
    /// A map with keyword keys, including `:valid?`. Each checker's module documents its keys.
    pub result: Value,
    /// The anomalies found, most severe first; at most eight per class.
    pub anomalies: Vec<Anomaly>,
    /// The reason for an *unknown* or *not exercised* verdict.
    pub reason: Option<Reason>,
    /// Problems with the events themselves, such as malformed values.
    pub problems: Vec<Problem>,
}

impl Outcome {
    /// Creates an outcome whose result is `:valid?` followed by `pairs`.
    pub(crate) fn new<'k>(
        verdict: Verdict,
        pairs: impl IntoIterator<Item = (&'k str, Value)>,
    ) -> Self {
        let valid = [("valid?", verdict.valid())];
        Self {
            verdict,
            result: Value::record(valid.into_iter().chain(pairs)),
            anomalies: Vec::new(),
            reason: None,
            problems: Vec::new(),
        }
    }

    /// Creates the outcome of a checker that has examined `successes` successful operations: broken
    /// if it found an anomaly, not exercised if there were no such operations, and otherwise held.
    #[must_use]
    pub fn from_anomaly(anomaly: Option<Anomaly>, successes: usize) -> Self {
        match anomaly {
            Some(anomaly) => Self { anomalies: vec![anomaly], ..Self::new(Verdict::Broken, []) },
            None if successes > 0 => Self::new(Verdict::Held, []),
            None => {
                let text = "no request succeeded";
                let reason = Some(Reason::new(ReasonCode::Empty, text, Remedy::MoreSuccesses));
                Self { reason, ..Self::new(Verdict::NotExercised, []) }
            }
        }
    }

    /// Adds a metric to the result.
    #[must_use]
    pub fn with_metric(mut self, name: &str, value: u64) -> Self {
        self.add_result_field(name, Value::uint(value));
        self
    }

    /// Adds an entry to the result map.
    pub(crate) fn add_result_field(&mut self, key: &str, value: Value) {
        let Value::Map(pairs) = &self.result else { return };
        self.result = Value::map(pairs.iter().cloned().chain([(Value::keyword(key), value)]));
    }

    /// Appends a sentence to the note that explains the verdict.
    pub(crate) fn add_note(&mut self, text: String) {
        let text = match self.result.get("note").and_then(Value::as_text) {
            Some(before) => format!("{before}; {text}"),
            None => text,
        };
        self.add_result_field("note", text.into());
    }

    /// Adds the history's problems. If any of them could affect the verdict, *held* becomes
    /// *unknown*.
    ///
    /// If operations may be missing, *broken* also becomes *unknown*, unless an anomaly is
    /// self-contradictory. When the start of a log is cut off, the initial state and the pending
    /// operations are unknown: a missing write could explain any read, and a missing release any
    /// second lock holder.
    #[must_use]
    pub fn with_problems(self, problems: Vec<Problem>) -> Self {
        self.with_problems_except(CERTAIN_CLASSES, problems)
    }

    /// Like [`Outcome::with_problems`], but treats only the `certain` classes as
    /// self-contradictory.
    pub(crate) fn with_problems_except(
        mut self,
        certain: &[&'static Class],
        problems: Vec<Problem>,
    ) -> Self {
        let hiding = problems.iter().find(|problem| problem.hides_operations);
        if let Some(problem) = hiding
            && self.verdict == Verdict::Broken
        {
            self.retain_certain_anomalies(certain, problem);
        }
        let worst = problems.iter().find(|problem| problem.code.downgrades_verdict());
        if let Some(problem) = worst
            && self.verdict < Verdict::Unknown
        {
            self.set_verdict(Verdict::Unknown);
            self.reason = Some(Reason::new(
                ReasonCode::MalformedInput,
                format!("the history has inconsistent events: {}", problem.hint),
                repair_hint(problem.code),
            ));
        }
        self.problems.extend(problems);
        self
    }

    /// Keeps only the anomalies that no missing operation could explain.
    fn retain_certain_anomalies(&mut self, certain: &[&'static Class], problem: &Problem) {
        let is_certain = |found: &Anomaly| found.is_allowed || certain.contains(&found.class);
        let found = std::mem::take(&mut self.anomalies);
        let (certain, explainable): (Vec<_>, Vec<_>) = found.into_iter().partition(is_certain);
        self.anomalies = certain;
        if self.anomalies.iter().all(|found| found.is_allowed) {
            let found = explainable
                .first()
                .map_or("the history appears to be broken", |found| &found.title);
            let hint = &problem.hint;
            let (text, how) = if problem.code == ProblemCode::E05 {
                (
                    format!("{found}; however, another operation may explain this: {hint}"),
                    "choose another model, or record that operation in the format that this model \
                     expects",
                )
            } else {
                (
                    format!("{found}; however, missing operations may explain this: {hint}"),
                    "check a complete history, from the start of the run and with no lines missing",
                )
            };
            self.set_verdict(Verdict::Unknown);
            self.reason = Some(Reason::new(ReasonCode::MalformedInput, text, how));
        }
    }

    /// Adds separately found anomalies, if any, and sets the verdict to *broken*.
    pub(crate) fn with_anomalies(mut self, anomalies: Anomalies) -> Self {
        if !anomalies.is_empty() {
            self.set_verdict(Verdict::Broken);
            self.reason = None;
            self.anomalies.extend(anomalies.into_vec());
            sort::by_key(&mut self.anomalies[..], |found| {
                (u8::MAX - found.class.severity, found.class.name)
            });
        }
        self
    }

    fn set_verdict(&mut self, verdict: Verdict) {
        self.verdict = verdict;
        let valid = Value::keyword("valid?");
        if let Value::Map(pairs) = &self.result {
            let pairs = pairs.iter().filter(|(key, _)| *key != valid).cloned();
            let new = (valid.clone(), verdict.valid());
            self.result = Value::map([new].into_iter().chain(pairs));
        }
    }

    /// Returns the outcome as a map in the schema of `squall check --json`: `checker`, `verdict`,
    /// `anomalies`, `reason`.
    #[must_use]
    pub fn to_value(&self, checker: &str) -> Value {
        let reason = self.reason.as_ref().map_or(Value::Nil, Reason::to_value);
        Value::record([
            ("v", Value::Int(1)),
            ("type", Value::keyword("check")),
            ("checker", Value::str(checker)),
            ("verdict", Value::str(self.verdict.as_str())),
            ("anomalies", self.anomalies.iter().map(Anomaly::to_value).collect()),
            ("reason", reason),
        ])
    }
}

/// Returns advice on fixing a history that has this problem.
fn repair_hint(code: ProblemCode) -> &'static str {
    match code {
        ProblemCode::E04 => "give each client its own `process`, with one request at a time",
        ProblemCode::E07 => "assign a client a new `process` after each `info`",
        _ => "fix the history, or remove the affected operations",
    }
}

/// The cause of an inconclusive verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReasonCode {
    /// The memory budget is exhausted.
    BudgetMemory,
    /// The step budget is exhausted.
    BudgetSteps,
    /// A value was written twice, but the checker needs unique values to identify writers.
    ValuesNotUnique,
    /// The events are malformed or inconsistent.
    MalformedInput,
    /// No read succeeded in the final phase.
    NoFinalRead,
    /// The history contains nothing that tests the guarantee.
    Empty,
    /// The guarantee depends on real-time order, which the history does not record.
    NoRealTime,
    /// The history has relevant operations, but they are inconclusive.
    Undecided,
}

impl ReasonCode {
    /// Returns the code as it appears in JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::BudgetMemory => "budget-memory",
            Self::BudgetSteps => "budget-steps",
            Self::ValuesNotUnique => "values-not-unique",
            Self::MalformedInput => "malformed-input",
            Self::NoFinalRead => "no-final-read",
            Self::Empty => "empty",
            Self::NoRealTime => "no-real-time",
            Self::Undecided => "undecided",
        }
    }
}

/// A change to a run that would let a checker reach a verdict. [`Reason::how_to_decide`] holds it
/// as a sentence, to which callers may add the relevant flags.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Remedy {
    /// The run was too short.
    RunLonger,
    /// Too few operations were invoked.
    MoreOperations,
    /// Faults prevented operations from succeeding.
    FewerFaults,
    /// Some kind of request never succeeded, for whatever reason.
    MoreSuccesses,
    /// There were too few reads.
    MoreReads,
    /// Transactions did not touch the same keys.
    FewerKeys,
    /// The nodes had not recovered by the time of the final reads.
    MoreRecovery,
    /// No operation depended on a value written by another.
    ValuesReadBack,
    /// All reads returned nil, which may mean that nothing was written yet.
    InitialNilReads,
}

impl Remedy {
    const ALL: &[Self] = &[
        Self::RunLonger,
        Self::MoreOperations,
        Self::FewerFaults,
        Self::MoreSuccesses,
        Self::MoreReads,
        Self::FewerKeys,
        Self::MoreRecovery,
        Self::ValuesReadBack,
        Self::InitialNilReads,
    ];

    /// Returns the remedy as a human-readable sentence.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::RunLonger => "run longer",
            Self::MoreOperations => "run longer, or at a higher rate",
            Self::FewerFaults => "run longer, or with fewer faults",
            Self::MoreSuccesses => "run longer, at a higher rate, or with fewer faults",
            Self::MoreReads => "run longer, or with a higher proportion of reads",
            Self::FewerKeys => "run longer, or with fewer keys so that transactions conflict",
            Self::MoreRecovery => "give the nodes more time to recover before the final reads",
            Self::ValuesReadBack => "run longer, with reads or compare-and-sets that succeed",
            Self::InitialNilReads => {
                "run longer; if every read returned nil, treat nil reads as reads of the initial \
                 state"
            }
        }
    }
}

impl From<Remedy> for String {
    fn from(remedy: Remedy) -> Self {
        remedy.as_str().to_owned()
    }
}

/// The reason for an *unknown* or *not exercised* verdict, with a suggested remedy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reason {
    /// The category of the reason.
    pub code: ReasonCode,
    /// A one-sentence description of the cause.
    pub text: String,
    /// A one-sentence suggestion for getting a conclusive verdict.
    pub how_to_decide: String,
    /// Named figures that support the reason.
    pub numbers: Vec<(&'static str, u64)>,
}

impl Reason {
    pub(crate) fn new(code: ReasonCode, text: impl Into<String>, how: impl Into<String>) -> Self {
        Self { code, text: text.into(), how_to_decide: how.into(), numbers: Vec::new() }
    }

    /// Returns the [`Remedy`] whose text equals [`how_to_decide`](Self::how_to_decide), if any.
    #[must_use]
    pub fn remedy(&self) -> Option<Remedy> {
        Remedy::ALL.iter().copied().find(|remedy| remedy.as_str() == self.how_to_decide)
    }

    /// Returns the reason as a map.
    #[must_use]
    pub fn to_value(&self) -> Value {
        let numbers = self.numbers.iter().map(|&(name, number)| (name, Value::uint(number)));
        Value::record([
            ("code", Value::str(self.code.as_str())),
            ("text", Value::str(self.text.as_str())),
            ("how_to_decide", Value::str(self.how_to_decide.as_str())),
            ("numbers", Value::record(numbers)),
        ])
    }
}
