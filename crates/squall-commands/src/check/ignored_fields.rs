//! Finds fields that squall ignores, but that may explain a violation.

use std::collections::BTreeMap;

use squall_check::checkers::{self, CheckSettings, Checker};
use squall_check::{Outcome, Verdict};
use squall_history::{Event, History, Kind, Value, is_known_field, shorten};
use squall_terminal::exit::Failure;

use super::notes::IRRELEVANT_FIELDS;

/// Maximum number of markers that are tried, since each takes another check.
const MARKERS_MAX: usize = 4;
/// A field with more distinct values than this is data, not a marker.
const VALUES_MAX: usize = 4;
/// Maximum length of a value in a message, in characters.
const VALUE_CHARS_MAX: usize = 40;

/// Returns the fields of an event that no checker reads.
pub(super) fn ignored_fields(event: &Event) -> impl Iterator<Item = (&str, &Value)> {
    let all = event.other.iter().map(|(name, value)| (&**name, value));
    all.filter(|(name, value)| {
        !IRRELEVANT_FIELDS.contains(name)
            && !is_known_field(name)
            && !checkers::is_status_field(name, value)
    })
}

/// Returns a note if an ignored field may explain a violation.
///
/// # Errors
/// Fails with a question instead if squall has only assumed that the marked requests succeeded.
pub(super) fn ignored_field_note(
    checker: &Checker,
    history: &History,
    reading: &CheckSettings,
    (outcome, file_name): (&Outcome, &str),
) -> Result<Option<String>, Failure> {
    match SuspectField::find(checker, history, reading, outcome) {
        Some(it) if it.is_success_assumed => {
            Err(Failure::data(format!("{file_name}: {}", it.format_question())))
        }
        marker => Ok(marker.map(|marker| marker.format_note())),
    }
}

/// A field and value without whose operations a broken history has no violation.
struct SuspectField {
    description: String,
    /// Whether the lines have no `type`, so that squall has only assumed their success.
    is_success_assumed: bool,
}

impl SuspectField {
    /// Looks for a marker on the operations that prove the first anomaly.
    fn find(
        checker: &Checker,
        history: &History,
        reading: &CheckSettings,
        outcome: &Outcome,
    ) -> Option<Self> {
        let proof = &outcome.anomalies.first().filter(|_| outcome.verdict == Verdict::Broken)?.ops;
        let at = |index: u64| history.events.get(usize::try_from(index).ok()?);
        let ends = proof.iter().filter_map(|op| Some((at(op.invoke)?, at(op.index)?)));
        let candidates: Vec<_> = ends
            .filter(|(_, end)| end.kind == Kind::Ok)
            .flat_map(|(begin, end)| {
                ignored_fields(end).map(move |field| (field, begin.other == end.other))
            })
            .filter(|(field, _)| is_distinguishing_field(history, *field))
            .take(MARKERS_MAX)
            .collect();
        let ((name, value), is_one_line) = candidates.into_iter().find(|(field, _)| {
            let mut other = history.clone();
            let is_marked =
                |it: &&mut Event| it.kind == Kind::Ok && ignored_fields(it).any(|it| it == *field);
            other.events.iter_mut().filter(is_marked).for_each(|event| event.kind = Kind::Info);
            if !checker.has_owners {
                other.rename_reused_processes();
            }
            checker.check_history(&other, reading).verdict != Verdict::Broken
        })?;
        let description = format!("`{name}` {}", shorten(value.to_edn(), VALUE_CHARS_MAX));
        Some(Self { description, is_success_assumed: is_one_line })
    }

    fn format_question(&self) -> String {
        format!(
            "the verdict depends on whether the requests with {} succeeded; if their outcome is \
             unknown, give them \"type\":\"info\"; if they did, remove that field",
            self.description
        )
    }

    fn format_note(&self) -> String {
        format!(
            "{} was ignored; if it marks an unknown outcome, there is no violation, and those \
             events need the type `info`",
            self.description
        )
    }
}

/// Returns whether a field sets some operations apart: it is a flag, or most operations lack it or
/// leave it empty. A field that every operation has, such as the name of a replica, does not.
fn is_distinguishing_field(history: &History, (name, value): (&str, &Value)) -> bool {
    let mut counts: BTreeMap<Option<&Value>, usize> = BTreeMap::new();
    for event in history.events.iter().filter(|event| event.kind == Kind::Ok) {
        let found = ignored_fields(event).find(|(other, _)| *other == name).map(|(_, value)| value);
        let is_set = |it: &&Value| !it.is_nil() && it.as_text() != Some("");
        *counts.entry(found.filter(is_set)).or_default() += 1;
        if counts.len() > VALUES_MAX {
            return false;
        }
    }
    let (own, all) =
        (counts.get(&Some(value)).copied().unwrap_or(0), counts.values().sum::<usize>());
    own > 0 && 2 * own <= all && (matches!(value, Value::Bool(_)) || counts.contains_key(&None))
}
