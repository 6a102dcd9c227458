//! Chooses the hint for a run that did not hold.

use squall_check::Verdict;
use squall_workbench::{CheckedRun, RunVerdict};

use crate::course::LessonMetadata;

/// The default hint for an uncaught exception, shared by all lessons.
const EXCEPTION_HINT: &str = "A function in your program failed with an error. The lines marked ! \
     show why, and the node's log in store/latest/node-logs shows where.";

/// Returns a hint's key and text. The hints of the star at index `star` take precedence.
pub(crate) fn lookup_hint<'f>(
    facts: &'f LessonMetadata,
    star: Option<usize>,
    key: &str,
) -> Option<(&'f str, &'f str)> {
    let own = star.and_then(|at| facts.star[at].hints.get_key_value(key));
    own.or_else(|| facts.hints.get_key_value(key)).map(|(key, text)| (&**key, &**text))
}

/// Returns the key and text of the lesson's hint for the first problem that has one, preferring a
/// hint specific to a fault that occurred. The verdict itself is the last resort.
pub(crate) fn select_hint<'f>(
    facts: &'f LessonMetadata,
    star: Option<usize>,
    checked: &CheckedRun,
) -> Option<(&'f str, &'f str)> {
    let get = |key: &str| lookup_hint(facts, star, key);
    let of = |name: &String| {
        let after = checked.faults.keys().find_map(|it| get(&format!("{name} after {it}")));
        after.or_else(|| get(name)).or_else(|| (name == "SQ12").then_some(("SQ12", EXCEPTION_HINT)))
    };
    let verdict = (checked.word != RunVerdict::Held).then(|| checked.word.as_str().to_owned());
    problem_names(checked).iter().chain(&verdict).find_map(of)
}

/// Returns the names of a run's problems, with node findings before the anomalies that clients
/// observed.
pub(crate) fn problem_names(checked: &CheckedRun) -> Vec<String> {
    let codes = checked.findings.iter().map(|(finding, _)| finding.code.to_owned());
    let outcomes = checked.promises.iter().filter(|(_, it)| it.verdict == Verdict::Broken);
    let anomalies = outcomes.flat_map(|(_, outcome)| &outcome.anomalies);
    let classes = anomalies.filter(|it| !it.is_allowed).map(|it| it.class.name.to_owned());
    let asserted = checked.asserted.iter().filter(|it| it.verdict == Verdict::Broken);
    let is_end = |c: char| "<>=".contains(c);
    let figures = asserted.map(|it| it.text.split(is_end).next().unwrap_or_default().to_owned());
    codes.chain(classes).chain(figures).collect()
}
