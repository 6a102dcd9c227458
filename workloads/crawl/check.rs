//! The checker of `crawl`, which compares the access log and the graph with the generated web.

use std::collections::{BTreeMap, BTreeSet};

use squall_check::{Anomaly, Class, Outcome};
use squall_history::Kind;
use squall_workload::{CheckerInput, from_history_value, truncate_for_display};

use super::web::{PAGES, ROBOTS, Web, is_allowed_by_robots, min_request_interval_ms, split_url};
use super::{Crawl, Visit};

/// Timers and key expiry have a resolution of a millisecond, so they may end slightly early.
const TOLERANCE_US: u64 = 5_000;

static DISALLOWED_FETCH: Class = Class::new(
    "disallowed-fetch",
    4,
    "The crawler requested a URL that the host's robots.txt disallows.",
    "Check every URL against its own host's rules, including the targets of redirects.",
);
static TOO_FAST: Class = Class::new(
    "too-fast",
    4,
    "Two requests reached one host in less than its crawl delay.",
    "Let one worker at a time use a host, and wait for the delay after each response.",
);
static ENDLESS_CRAWL: Class = Class::new(
    "endless-crawl",
    4,
    "The crawler made more than five times the necessary requests.",
    "Remember the normalized URLs that you have seen, and limit retries.",
);
static PAGE_NOT_FETCHED: Class = Class::new(
    "page-not-fetched",
    4,
    "A reachable and allowed page was never fetched successfully.",
    "Follow every link and redirect, retry after status 503, and keep the frontier durable.",
);
static MISSING_WORD: Class = Class::new(
    "missing-word",
    4,
    "A word's page was fetched, but the graph lacks the word.",
    "Store a page's results before you mark the page as done.",
);
static UNEXPECTED_WORD: Class = Class::new(
    "unexpected-word",
    4,
    "The graph has a word that no allowed page defines.",
    "Parse only successful responses that are HTML.",
);
static WRONG_SYNONYMS: Class = Class::new(
    "wrong-synonyms",
    4,
    "A word's synonyms differ from those on its page.",
    "Take the trimmed text of each item in the list of synonyms, exactly once.",
);

type MaybeViolation = Option<(&'static Class, String)>;

pub(super) fn check(seen: &CheckerInput<'_>) -> Outcome {
    let operations = seen.history.operations();
    let mut succeeded = operations.list.iter().rev().filter(|op| op.outcome() == Kind::Ok);
    let Some(Crawl { graph, visits }) = succeeded.find_map(|op| from_history_value(op.value()))
    else {
        return Outcome::from_anomaly(None, 0);
    };
    let web = Web::generate(PAGES);
    let mut fetches: BTreeMap<_, u64> = web.pages.iter().map(|page| (page.url(), 0)).collect();
    for (_, url, _) in visits.iter().filter(|(.., status)| *status == 200) {
        fetches.entry(url.clone()).and_modify(|count| *count += 1);
    }
    let problem = check_politeness(&visits)
        .or_else(|| check_completeness(&web, &visits, &fetches))
        .or_else(|| compare_graph(&web, &graph));
    let span_us = visits.last().zip(visits.first()).map_or(0, |(b, a)| b.0.saturating_sub(a.0));
    Outcome::from_anomaly(problem.map(|(class, title)| Anomaly::new(class, title, Vec::new())), 1)
        .with_metric("repeated-fetches", fetches.values().map(|it| it.saturating_sub(1)).sum())
        .with_metric("crawl-seconds", span_us.div_ceil(1_000_000))
}

fn check_politeness(visits: &[Visit]) -> MaybeViolation {
    if let Some((_, url, _)) = visits.iter().find(|(_, url, _)| !is_allowed_by_robots(url)) {
        let title = format!(
            "the crawler requested {}, which robots.txt disallows",
            truncate_for_display(url)
        );
        return Some((&DISALLOWED_FETCH, title));
    }
    let mut latest = BTreeMap::new();
    visits.iter().find_map(|(time_us, url, _)| {
        let (host, path) = Some(split_url(url)).filter(|(_, path)| *path != ROBOTS)?;
        let (before_us, earlier) = latest.insert(host, (time_us, path))?;
        let (gap_us, delay_ms) =
            (time_us.saturating_sub(*before_us), min_request_interval_ms(host));
        (gap_us + TOLERANCE_US < delay_ms * 1_000).then(|| {
            let [host, path, earlier] = [host, path, earlier].map(truncate_for_display);
            let title = format!(
                "the host {host} received a request for {path} only {} ms after the one for \
                 {earlier}, but its delay is {delay_ms} ms",
                gap_us / 1_000
            );
            (&TOO_FAST, title)
        })
    })
}

fn check_completeness(
    web: &Web,
    visits: &[Visit],
    fetches: &BTreeMap<String, u64>,
) -> MaybeViolation {
    if visits.len() > web.requests_max() {
        let title = format!("the crawler made {} requests for {PAGES} pages", visits.len());
        return Some((&ENDLESS_CRAWL, title));
    }
    // Pages are in breadth-first order, so the first missing one has a link from a fetched page.
    let url = web.pages.iter().map(|page| page.url()).find(|url| fetches[url] == 0)?;
    let count = fetches.values().filter(|count| **count == 0).count();
    let status = visits.iter().rfind(|visit| visit.1 == url).map(|visit| visit.2);
    let what = status.map_or("was never requested".to_owned(), |it| format!("last returned {it}"));
    Some((&PAGE_NOT_FETCHED, format!("{count} of {PAGES} pages were not fetched; {url} {what}")))
}

fn compare_graph(web: &Web, graph: &[(String, Vec<String>)]) -> MaybeViolation {
    let mut graph: BTreeMap<_, _> = graph.iter().map(|(word, list)| (word, list)).collect();
    for page in &web.pages {
        let Some(synonyms) = graph.remove(&page.word) else {
            let title =
                format!("the graph lacks {:?}, although {} was fetched", page.word, page.url());
            return Some((&MISSING_WORD, title));
        };
        let distinct: BTreeSet<_> = synonyms.iter().cloned().collect();
        if distinct != page.synonyms || distinct.len() != synonyms.len() {
            let (actual, expected) =
                (truncate_for_display(&format!("{synonyms:?}")), Vec::from_iter(&page.synonyms));
            let title = format!("the synonyms of {:?} are {expected:?}, not {actual}", page.word);
            return Some((&WRONG_SYNONYMS, title));
        }
    }
    let title = |word: &String| {
        format!("the graph has {:?}, which no page defines", truncate_for_display(word))
    };
    graph.into_keys().next().map(|word| (&UNEXPECTED_WORD, title(word)))
}
