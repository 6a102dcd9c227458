//! Histories that the checkers of the design problems must accept or reject.

use serde_json::{Value, json};
use squall_check::Verdict;
use squall_workbench::workloads::{CheckerInput, find};
use squall_workloads::crawl::web::{PAGES, Web};
use squall_workloads::logs::line::Line;
use squall_workloads::search::dictionary::{Dictionary, WORDS};

use crate::fixture::{generate_plan, settings};

/// Checks sequential operations on the node `h1`, each given as its outcome, function and value.
/// Returns the name of the anomaly, or `held`.
fn check_operations(workload: &str, ops: &[(&str, &str, Value)]) -> &'static str {
    let lines = ops.iter().zip(0..).flat_map(|((outcome, f, value), process)| {
        ["invoke", outcome].map(|kind| {
            json!({ "type": kind, "process": process, "f": f, "value": value, "node": "h1" })
        })
    });
    let text: String = lines.map(|line| format!("{line}\n")).collect();
    let history = squall_history::jsonl::read(text.as_bytes()).expect("valid events").history;
    let plan = generate_plan(&settings("echo"), 0);
    let seen = CheckerInput { plan: &plan, history: &history, faults: &[], wants_cores: false };
    let outcome = (find(workload).expect("a workload").check)(&seen);
    assert_eq!(outcome.verdict == Verdict::Held, outcome.anomalies.is_empty());
    outcome.anomalies.first().map_or("held", |anomaly| anomaly.class.name)
}

#[test]
fn a_search_must_equal_brute_force() {
    let entries = Dictionary::generate(WORDS).entries();
    assert_eq!(entries.len(), WORDS);
    let all: Vec<_> = entries.iter().filter(|(word, _)| word.starts_with("ba")).collect();
    let search = |query: &str, mode: &str, results: Value| {
        let value = json!({ "query": query, "mode": mode, "limit": 2, "results": results });
        check_operations("search", &[("ok", "search", value)])
    };
    for (results, expected) in [
        (json!([all[0], all[1]]), "held"),
        (json!([all[0]]), "missing-word"),
        (json!([all[0], all[2]]), "missing-word"),
        (json!([all[1], all[0]]), "wrong-order"),
        (json!([all[0], all[0]]), "duplicate-word"),
        (json!([all[0], all[1], all[2]]), "too-many-results"),
        (json!([all[0], ["ba?", []]]), "unexpected-word"),
        (json!([all[0], [all[1].0, []]]), "wrong-definitions"),
    ] {
        assert_eq!(search(" BA ", "prefix", results), expected);
    }
    let long = entries.iter().max_by_key(|(word, _)| word.len()).unwrap();
    assert_eq!(search(&long.0[2..], "fuzzy", json!([long])), "held");
    assert_eq!(search(&long.0[2..], "fuzzy", json!([])), "missing-word");
    assert_eq!(search(&long.0[3..], "fuzzy", json!([long])), "unexpected-word");
    assert_eq!(search(&long.0[1..], "exact", json!([long])), "unexpected-word");
}

#[test]
fn a_crawl_must_be_polite_and_complete() {
    let web = Web::generate(PAGES);
    let visit = |at: usize| json!([at * 150_000, web.pages[at % PAGES].url(), 200]);
    let graph: Vec<_> = web.pages.iter().map(|page| json!([page.word, page.synonyms])).collect();
    let crawl = |edit: &dyn Fn(&mut Vec<Value>, &mut Vec<Value>)| {
        let (mut visits, mut graph) = ((0..PAGES).map(visit).collect(), graph.clone());
        edit(&mut visits, &mut graph);
        check_operations("crawl", &[("ok", "result", json!({ "graph": graph, "visits": visits }))])
    };
    let later = |url: &str| json!([100_000_000, url, 200]);
    assert_eq!(crawl(&|_, _| {}), "held");
    assert_eq!(crawl(&|visits, _| visits.push(later("http://gamma.test/private/x"))), "held");
    assert_eq!(
        crawl(&|visits, _| visits.push(later("http://beta.test/private/x"))),
        "disallowed-fetch"
    );
    assert_eq!(crawl(&|visits, _| visits.push(visit(PAGES - 1))), "too-fast");
    assert_eq!(crawl(&|visits, _| visits.extend((PAGES..9 * PAGES).map(visit))), "endless-crawl");
    assert_eq!(crawl(&|visits, _| visits[7][2] = json!(503)), "page-not-fetched");
    assert_eq!(crawl(&|_, graph| drop(graph.pop())), "missing-word");
    assert_eq!(crawl(&|_, graph| graph.push(json!(["decoy", []]))), "unexpected-word");
    assert_eq!(crawl(&|_, graph| graph[0][1] = json!([])), "wrong-synonyms");
}

#[test]
fn log_lines_must_be_kept_once_and_in_order() {
    assert_eq!([10, 11].map(|id| Line(id).copies()), [1, 2]);
    let search = |f, between: Value, lines: Value| {
        let lines: Vec<_> = lines.as_array().unwrap().iter().map(|it| json!(["h1", it])).collect();
        let filter = json!({ "is_own_host": true, "text": null, "between_ms": between });
        ("ok", f, json!({ "filter": filter, "lines": lines }))
    };
    let read = |lines| search("read", Value::Null, lines);
    let first = |lines| search("search", json!([Line(10).time_ms(), Line(11).time_ms()]), lines);
    let writes = [("ok", 10), ("ok", 11), ("info", 12), ("fail", 13)]
        .map(|(outcome, id)| (outcome, "write", json!({ "id": id })));
    for (searches, expected) in [
        (vec![first(json!([])), first(json!([10])), read(json!([10, 11, 11]))], "held"),
        (vec![read(json!([10, 11, 11, 12]))], "held"),
        (vec![read(json!([10, 11]))], "lost-line"),
        (vec![read(json!([10, 10, 11, 11]))], "duplicate-line"),
        (vec![read(json!([11, 11, 10]))], "out-of-order"),
        (vec![read(json!([10, 11, 11, 13]))], "corrupt-line"),
        (vec![read(json!([10, "INFO req"]))], "corrupt-line"),
        (vec![first(json!([10, 11]))], "wrong-match"),
        (vec![first(json!([10])), first(json!([]))], "vanished-line"),
    ] {
        assert_eq!(check_operations("logs", &[&writes[..], &searches].concat()), expected);
    }
}

#[test]
fn only_a_complete_line_is_recognized() {
    let text = Line(7).text(5);
    assert_eq!(Line::parse(&text), Some(Line(7)));
    assert!((0..text.len()).all(|end| Line::parse(&text[..end]).is_none()));
    assert_eq!(Line::parse(&text.repeat(2)), None);
}
