//! The checker of `search`, which compares each result with a brute-force search. Sound and
//! complete.

use serde::Deserialize;
use squall_check::{Anomaly, Class, OpRef, Outcome};
use squall_collections::sort;
use squall_history::{Kind, Operation};
use squall_workload::{CheckerInput, from_history_value, truncate_for_display};

use super::client::{ENTRIES, Entry, Mode};

/// Maximum Levenshtein distance of a fuzzy match.
const DISTANCE_MAX: usize = 2;

static MISSING_WORD: Class = Class::new(
    "missing-word",
    4,
    "A search omitted a word that is among its best matches.",
    "Merge the results of every shard, and refuse the search if one is unavailable.",
);
static UNEXPECTED_WORD: Class = Class::new(
    "unexpected-word",
    4,
    "A search returned a word that does not match the query, or is not in the dictionary.",
    "Check how words are normalized and compared.",
);
static DUPLICATE_WORD: Class = Class::new(
    "duplicate-word",
    3,
    "A search returned a word twice.",
    "Use only one replica's results for each shard.",
);
static WRONG_ORDER: Class = Class::new(
    "wrong-order",
    3,
    "A search returned its matches in the wrong order.",
    "Sort the merged results by distance, and then by word.",
);
static TOO_MANY_RESULTS: Class = Class::new(
    "too-many-results",
    3,
    "A search returned more words than its limit.",
    "Apply the limit again after merging.",
);
static WRONG_DEFINITIONS: Class = Class::new(
    "wrong-definitions",
    4,
    "A word's definitions differ from those in the dictionary.",
    "Collect the gloss of every synset that contains the word.",
);

#[derive(Deserialize)]
struct Search {
    query: String,
    mode: Mode,
    limit: usize,
    results: Vec<Entry>,
}

pub(super) fn check(seen: &CheckerInput<'_>) -> Outcome {
    let operations = seen.history.operations();
    let succeeded = || operations.list.iter().filter(|op| op.outcome() == Kind::Ok);
    Outcome::from_anomaly(succeeded().find_map(find_mismatch), succeeded().count())
}

/// Returns every match, best first.
fn brute_force_search(query: &str, mode: Mode) -> Vec<&'static Entry> {
    let distance = |word: &str| match mode {
        Mode::Exact => (word == query).then_some(0),
        Mode::Prefix => word.starts_with(query).then_some(0),
        Mode::Fuzzy if word.len().abs_diff(query.len()) > DISTANCE_MAX => None,
        Mode::Fuzzy => Some(strsim::levenshtein(word, query)).filter(|it| *it <= DISTANCE_MAX),
    };
    let mut matches: Vec<_> =
        ENTRIES.iter().filter_map(|it| Some((distance(&it.0)?, it))).collect();
    sort::ascending(&mut matches);
    matches.into_iter().map(|(_, entry)| entry).collect()
}

fn find_mismatch(op: &Operation<'_>) -> Option<Anomaly> {
    let Search { query, mode, limit, mut results } = from_history_value(op.value())?;
    results.iter_mut().for_each(|(_, definitions)| sort::ascending(definitions));
    let matches = brute_force_search(&query.trim().to_lowercase(), mode);
    let (class, problem) = compare_results(&results, &matches, limit)?;
    let mode = format!("{mode:?}").to_lowercase();
    let title = format!("the {mode} search for {query:?} {problem}");
    Some(Anomaly::new(class, title, vec![OpRef::from_operation(op)]))
}

fn compare_results(
    results: &[Entry],
    matches: &[&Entry],
    limit: usize,
) -> Option<(&'static Class, String)> {
    for (at, (word, _)) in results.iter().enumerate() {
        if matches.iter().all(|it| it.0 != *word) {
            let text = format!("returned {:?}, which is not a match", truncate_for_display(word));
            return Some((&UNEXPECTED_WORD, text));
        } else if results[..at].iter().any(|it| it.0 == *word) {
            return Some((&DUPLICATE_WORD, format!("returned {word:?} twice")));
        }
    }
    if results.len() > limit {
        let text = format!("returned {} words, but its limit is {limit}", results.len());
        return Some((&TOO_MANY_RESULTS, text));
    }
    let best = || matches.iter().take(limit);
    if let Some((word, _)) = best().find(|it| results.iter().all(|result| result.0 != it.0)) {
        return Some((&MISSING_WORD, format!("did not return {word:?}")));
    }
    let (result, expected) = results.iter().zip(best()).find(|(result, it)| result != *it)?;
    Some(if result.0 == expected.0 {
        let text =
            format!("has the wrong definitions of {:?}: expected {:?}", result.0, expected.1);
        (&WRONG_DEFINITIONS, text)
    } else {
        (&WRONG_ORDER, format!("returned {:?} before {:?}", result.0, expected.0))
    })
}
