//! `go test`, and the test programs that it compiles.
//!
//! Go prints no totals. Only with `-v` does it list the tests that pass or are skipped.

use squall_collections::SortedSet;

use super::Summary;

/// The output of one package so far.
#[derive(Default)]
struct Package<'a> {
    results: Vec<(&'a str, &'a str)>,
    /// Whether it shows every test.
    is_listed: bool,
    /// Whether its last line is the `PASS` that ends a test program.
    has_ended: bool,
}

pub(super) fn parse(lines: &[&str]) -> Option<Summary> {
    let mut summary = Summary::default();
    let mut package = Package::default();
    let mut is_go = false;

    for &line in lines {
        let is_empty_package = line.ends_with("[no tests to run]") && line.starts_with("ok  \t")
            || line.ends_with("[no test files]") && line.starts_with("?   \t");
        if let Some(result) = parse_result(line) {
            package.results.push(result);
        } else if line.contains("=== RUN ") || line == "testing: warning: no tests to run" {
            package.is_listed = true;
        } else if is_empty_package || line.starts_with("ok  \t") || line.starts_with("FAIL\t") {
            summary.is_partial |= !package.is_listed && !is_empty_package;
            add_results(&std::mem::take(&mut package).results, &mut summary);
        } else {
            // A program has ended without having listed a test.
            summary.is_partial |= line == "PASS" && (package.has_ended || !package.is_listed);
            package.has_ended |= line == "PASS";
            continue;
        }
        package.has_ended = false;
        is_go = true;
    }

    summary.is_partial |= !package.results.is_empty() && !package.is_listed;
    add_results(&package.results, &mut summary);
    is_go.then_some(summary)
}

/// Parses a line such as `--- SKIP: TestTable/zero (0.00s)` into its outcome and name. A test's own
/// output may precede it.
fn parse_result(line: &str) -> Option<(&str, &str)> {
    let (outcome, rest) = line.rsplit_once("--- ")?.1.split_once(": ")?;
    let name = rest.split(" (").next()?;
    ["PASS", "FAIL", "SKIP"].contains(&outcome).then_some((outcome, name))
}

/// Counts the tests that have no subtests, and those that have failed although no subtest did.
fn add_results(results: &[(&str, &str)], summary: &mut Summary) {
    let mut parents = SortedSet::new();
    for &(outcome, name) in results {
        for (end, _) in name.match_indices('/') {
            parents.insert((&name[..end], false));
            parents.insert((&name[..end], outcome == "FAIL"));
        }
    }

    for &(outcome, name) in results {
        match outcome {
            _ if parents.contains(&(name, outcome == "FAIL")) => {}
            "PASS" => summary.counts.passed += 1,
            "SKIP" => summary.counts.skipped += 1,
            _ => {
                summary.counts.failed += 1;
                summary.failed_tests.push(name.to_owned());
            }
        }
    }
}
