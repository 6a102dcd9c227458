//! The clients of `search`, which look up words, their beginnings, and misspellings
//! of them.

use std::sync::LazyLock;

use serde::{Deserialize, Serialize};
use serde_json::json;
use squall_node::Random;
use squall_workload::{Body, Function, Machine, Request, Turn, Workload, typed_field};

use super::dictionary::{Dictionary, WORDS};

pub(super) static SEARCH: Workload = Workload {
    name: "search",
    help: "a dictionary service finds exact, partial and misspelled words",
    functions: &[Function { name: "search", is_idempotent: true }],
    has_final: true,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |_| Box::new(SearchClients),
    check: super::check::check,
    figures: &[],
    options: &[],
    promise: "every result equals that of a brute-force search",
    rpcs: "search {\"query\":str,\"mode\":str,\"limit\":int} -> search_ok \
           {\"results\":[[str,[str]]]}: words with their definitions, from the files that squall \
           learn fixture dictionary writes. The mode is exact, prefix or fuzzy",
};

/// A word and its definitions.
pub(super) type Entry = (String, Vec<String>);

/// The dictionary, sorted by word.
pub(super) static ENTRIES: LazyLock<Vec<Entry>> =
    LazyLock::new(|| Dictionary::generate(WORDS).entries().into_iter().collect());

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Mode {
    Exact,
    Prefix,
    Fuzzy,
}

#[derive(Clone)]
struct SearchClients;

fn random_search_request(random: &mut Random) -> Option<Request> {
    let word = &random.pick(&ENTRIES)?.0;
    let (mode, query) = match random.below(10) {
        0 => (Mode::Exact, misspell(word, random)),
        1 | 2 => (Mode::Exact, word.clone()),
        3..=5 => (Mode::Prefix, word.chars().take(*random.pick(&[1, 2, 3, 4, 6])?).collect()),
        6 | 7 => (Mode::Fuzzy, misspell(word, random)),
        _ => (Mode::Fuzzy, misspell(&misspell(word, random), random)),
    };
    let query = if random.below(8) == 0 { format!(" {} ", query.to_uppercase()) } else { query };
    let limit = *random.pick(&[1, 3, 5, 10, 20])?;
    Some(Request::from_map("search", &json!({ "query": query, "mode": mode, "limit": limit })))
}

/// Deletes, inserts or replaces one letter, which may be the first.
fn misspell(word: &str, random: &mut Random) -> String {
    let at = usize::try_from(random.below(word.len() as u64)).unwrap_or(0);
    let (added, removed) = *random.pick(&[("", 1), ("e", 0), ("t", 1)]).unwrap_or(&("", 1));
    [&word[..at], added, &word[at + removed..]].concat()
}

impl Machine for SearchClients {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        random_search_request(random).filter(|_| !at.is_down)
    }

    /// A prefix has matches in every shard, so this search also shows that all of them are ready.
    fn last(&mut self, _at: Turn) -> Option<Request> {
        Some(Request::from_map(
            "search",
            &json!({ "query": "b", "mode": Mode::Prefix, "limit": 20 }),
        ))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let results: Vec<Entry> = typed_field(reply, "results", "a list of [word, definitions]")?;
        Ok(request.value_with("results", json!(results)))
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
