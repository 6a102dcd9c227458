//! Tells a mistake in a mapping, such as a misspelled pointer, from a server that omits a value.
//!
//! A single response that has the value clears the mapping for good. Requests are counted once,
//! since a hunt repeats the same request in many runs.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use serde_json::Value;
use squall_collections::{SortedMap, SortedSet};
use squall_config::Error;
use squall_terminal::secrets;

use super::reply::Reply;
use super::response::StatusOutcome;
use super::route::Route;
use crate::{ERROR_CHARS_MAX, request_type};

/// The number of responses without a value that show a mistake, once no more will come. A check of
/// availability needs more failures than this, so it never blames a server for the mapping.
const MISSES_AT_END: usize = 5;
/// The number that shows a mistake while more may come. Further responses are not counted.
const MISSES_MAX: usize = 20;
/// In real time, a server that is warming up may lack a value for this long.
const PATIENCE: Duration = Duration::from_secs(5);

/// The values that a mapping has looked for in responses, over any number of runs. Clones share
/// their counts.
#[derive(Clone, Debug, Default)]
pub struct ResultTally(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// The keys are a line of the mapping, and a text that completes "no response to".
    values: SortedMap<(usize, String), Evidence>,
    /// Whether a run has been cut short, after which no response may remove the reason.
    is_final: bool,
}

#[derive(Debug)]
enum Evidence {
    Found,
    NeverFound(Misses),
}

#[derive(Debug)]
struct Misses {
    requests: SortedSet<String>,
    first_response: String,
    first_at: Instant,
}

/// A request and its response.
pub(super) struct Exchange<'a> {
    pub(super) client: &'a str,
    pub(super) request: &'a Value,
    pub(super) reply: &'a Reply,
    /// Describes the response in an error.
    pub(super) describe: &'a dyn Fn() -> String,
}

impl ResultTally {
    /// Returns whether some value has been missing from every response so far, however few.
    #[must_use]
    pub fn has_suspect(&self) -> bool {
        self.lock().suspects(1).next().is_some()
    }

    /// Returns the mistake, if further responses are unlikely to have the value.
    #[must_use]
    pub fn find_mistake_early(&self) -> Option<Error> {
        self.lock().describe_mistake(MISSES_MAX)
    }

    /// Returns the mistake, given that there will be no further responses.
    #[must_use]
    pub fn find_mistake(&self) -> Option<Error> {
        self.lock().describe_mistake(MISSES_AT_END)
    }

    /// Returns whether a run in real time should end now. If so, the mistake is final.
    #[must_use]
    pub fn should_end_run(&self) -> bool {
        let mut state = self.lock();
        let is_overdue =
            state.suspects(MISSES_MAX).any(|(_, misses)| misses.first_at.elapsed() >= PATIENCE);
        state.is_final |= is_overdue;
        state.is_final
    }

    pub(super) fn record(&self, route: &Route, exchange: &Exchange<'_>) {
        let reply = exchange.reply;
        let Some(cases) = route.statuses.get(&reply.status) else { return };
        let subject = format!("{} with status {}", request_type(exchange.request), reply.status);
        let matched = route.find_case(reply);
        let mut state = self.lock();

        // A value that differs from a condition is the server's doing, and so is any error page.
        if let Some(first) = cases.first().filter(|_| reply.status < 300) {
            let key = (first.line, format!("{subject} has a value that its cases test"));
            let is_found = matched.is_some() || cases.iter().any(|case| case.can_test(reply));
            state.record(key, is_found, exchange);
        }

        let Some(case) = matched else { return };
        let StatusOutcome::Success(selectors) = &case.outcome else { return };
        for (_, selector) in selectors {
            let value = selector.select(reply);

            // An empty list shows nothing about the fields of its elements.
            let is_empty = value.as_ref().and_then(Value::as_array).is_some_and(Vec::is_empty);
            if !(is_empty && selector.has_wildcard()) {
                let key = (case.line, format!("{subject} has {}", selector.describe_wanted()));
                state.record(key, value.is_some(), exchange);
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn record(&mut self, key: (usize, String), is_found: bool, exchange: &Exchange<'_>) {
        if self.is_final {
            return;
        }
        if is_found {
            self.values.insert(key, Evidence::Found);
            return;
        }

        let evidence = self.values.entry(key).or_insert_with(|| {
            // A secret that has been cut off can no longer be recognized.
            let response = secrets::mask(&(exchange.describe)()).into_owned();
            let response = Vec::from_iter(response.split_whitespace()).join(" ");
            Evidence::NeverFound(Misses {
                requests: SortedSet::new(),
                first_response: response.chars().take(ERROR_CHARS_MAX).collect(),
                first_at: Instant::now(),
            })
        });
        if let Evidence::NeverFound(misses) = evidence
            && misses.requests.len() < MISSES_MAX
        {
            misses.requests.insert(format!("{} {}", exchange.client, exchange.request));
        }
    }

    /// Returns the values that were never found, although at least `count` responses were searched.
    fn suspects(&self, count: usize) -> impl Iterator<Item = (&(usize, String), &Misses)> {
        self.values.iter().filter_map(move |(key, evidence)| match evidence {
            Evidence::NeverFound(misses) if misses.requests.len() >= count => Some((key, misses)),
            Evidence::NeverFound(_) | Evidence::Found => None,
        })
    }

    fn describe_mistake(&self, count: usize) -> Option<Error> {
        let ((line, problem), misses) = self.suspects(count).next()?;
        let text = format!(
            "no response to {problem}; the first was: {}\ncorrect the mapping, or give such \
             responses a case of their own; see squall help cluster-files",
            misses.first_response
        );
        Some(Error { line: *line, text })
    }
}
