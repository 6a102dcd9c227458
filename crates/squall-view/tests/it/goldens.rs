//! Golden files for every diagram of a small run, and for a comparison of several runs. Set
//! `UPDATE_GOLDENFILES=1` to regenerate them, then inspect the results.

use std::io::Write;

use goldenfile::{Mint, differs};
use squall_history::Kind;
use squall_view::{
    ComparedRun, Comparison, Conflict, Curve, Curves, LogDiagram, LogLine, MetricValues,
    OperationSpan, OrderConstraint, PICTURES, Panel, Run,
};

use crate::sample::{SMALL_TRACE, SampleOperation, build_history, draw};

const OPERATIONS: [SampleOperation<'_>; 6] = [
    (0, "write", "[0,1]", [100, 112], Kind::Ok),
    (1, "read", "[0,1]", [150, 151], Kind::Ok),
    (1, "cas", "[0,[2,3]]", [400, 460], Kind::Fail),
    (0, "write", "[0,2]", [500, 1_500], Kind::Info),
    (1, "read", "[0,1]", [1_200, 1_200], Kind::Ok),
    (2, "read", "[0,2]", [1_800, 1_807], Kind::Ok),
];

#[test]
fn small_run_matches_golden_files() {
    let mut mint = Mint::new("tests/goldens");
    for picture in PICTURES {
        write_golden(
            &mut mint,
            picture.file,
            &draw(picture.file, &build_history(&OPERATIONS), SMALL_TRACE),
        );
    }
}

#[test]
fn comparison_matches_golden_files() {
    let run = |size: &str, rate: &str, verdict: &str| ComparedRun {
        values: vec![size.to_owned(), rate.to_owned()],
        verdict: verdict.to_owned(),
    };
    let ms = |all: [u64; 4]| Some(all.map(|ms| ms * 1_000_000));
    let panel = |name: &str, figures| Panel { name: name.to_owned(), figures };
    let comparison = Comparison {
        title: "broadcast by node-count and rate".to_owned(),
        remark: "virtual time: handlers cost nothing".to_owned(),
        varied: vec!["node-count".to_owned(), "rate".to_owned()],
        runs: vec![run("5", "10", "held"), run("5", "100", "broken"), run("25", "10", "unknown")],
        panels: vec![
            panel(
                "latency, ms",
                MetricValues::Durations(vec![ms([0, 0, 1, 3]), ms([2, 40, 300, 5_000]), None]),
            ),
            panel("messages / op", MetricValues::Amounts(vec![Some(2_820), Some(13_649), None])),
        ],
        command: "squall bench broadcast --vary node-count=5,25 --vary rate=10,100".to_owned(),
    };
    let mut mint = Mint::new("tests/goldens");
    for (kind, bytes) in comparison.render_files().unwrap() {
        write_golden(&mut mint, &format!("comparison.{kind}"), &bytes);
    }
}

#[test]
fn conflict_matches_golden_file() {
    let shown =
        |name: &str, text: &str, outcome, from_ms: u64, until_ms: Option<u64>| OperationSpan {
            name: name.to_owned(),
            text: text.to_owned(),
            outcome,
            from_ns: from_ms * 1_000_000,
            until_ns: until_ms.map(|ms| ms * 1_000_000),
        };
    let conflict = Conflict {
        title: "G2-item: T1 and T2 missed each other's writes".to_owned(),
        operations: vec![
            shown("T1", "process 3: ok txn [[\"r\" 8 1]]", Kind::Ok, 152, Some(290)),
            shown("T2", "process 0: info txn [[\"w\" 8 2]]", Kind::Info, 200, None),
        ],
        orders: vec![
            OrderConstraint {
                from: 0,
                to: 1,
                why: "T1 before T2: T1 read what T2 replaced".to_owned(),
            },
            OrderConstraint {
                from: 1,
                to: 0,
                why: "T2 before T1: ".to_owned() + &"because ".repeat(30),
            },
        ],
    };
    let mut mint = Mint::new("tests/goldens");
    write_golden(&mut mint, "conflict.svg", &conflict.svg().unwrap());
    let many = Conflict { operations: vec![conflict.operations[0].clone(); 2_000], ..conflict };
    assert!(many.svg().unwrap_err().to_string().contains("too many operations to draw (2000)"));
}

#[test]
fn log_matches_golden_file() {
    let line = |name: &str, seen: &[(usize, &str, bool)]| LogLine {
        name: name.to_owned(),
        seen: seen.iter().map(|(at, value, sent)| (*at, (*value).to_owned(), *sent)).collect(),
    };
    let log = LogDiagram {
        title: "key \"7\"".to_owned(),
        offsets: vec![0, 1, 9_007_199_254_740_991],
        lines: vec![
            line("10 process 3 send", &[(0, "17", true)]),
            line("12 process 1 poll", &[(0, "17", false), (2, "\"a long one\"", false)]),
        ],
    };
    let mut mint = Mint::new("tests/goldens");
    write_golden(&mut mint, "log.svg", &log.svg().unwrap());
    // Only the latest 1,000 offsets are drawn; the rest are counted.
    let long = LogDiagram { offsets: (0..1_200).collect(), ..log };
    let long = String::from_utf8(long.svg().unwrap()).unwrap();
    assert!(long.contains("omitted: the first 200 offsets and 2 operations"), "{long}");
}

#[test]
fn curves_match_golden_file() {
    let history = build_history(&OPERATIONS);
    let run = Run::read(&history, SMALL_TRACE.as_bytes(), drop).unwrap();
    let curve = |name: u64| Curve {
        name: name.to_string(),
        points: vec![(100_000_000, name), (700_000_000, 0), (900_000_000, 2 * name)],
    };
    let curves = Curves {
        title: "messages".to_owned(),
        what: "key".to_owned(),
        lines: (0..9).map(curve).collect(),
        are_durations: false,
    };
    let mut mint = Mint::new("tests/goldens");
    write_golden(&mut mint, "curves.png", &curves.png(&run).unwrap());
}

fn write_golden(mint: &mut Mint, file: &str, bytes: &[u8]) {
    let differ = if file.ends_with(".png") {
        Box::new(differs::binary_diff) as differs::Differ
    } else {
        Box::new(differs::text_diff)
    };
    mint.new_goldenfile_with_differ(file, differ).unwrap().write_all(bytes).unwrap();
}
