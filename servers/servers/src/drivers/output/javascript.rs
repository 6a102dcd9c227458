//! The test runner of Node.js, other producers of TAP, Jest, Vitest and Mocha.

use super::{Summary, TestCounts, name_between};

/// Reads both of Node's formats. Other producers of TAP have only a plan, and no totals.
pub(super) fn parse_tap_or_node(lines: &[&str]) -> Option<Summary> {
    let mut summary = Summary::default();
    let mut listed = TestCounts::default();
    let (mut has_totals, mut has_plan) = (false, false);

    for (index, &line) in lines.iter().enumerate() {
        // As in `# pass 2`.
        let total = line.strip_prefix("# ").or_else(|| line.strip_prefix("ℹ "));
        if let Some((label, number)) = total.and_then(|it| it.split_once(' ')) {
            has_totals |= summary.counts.add_labeled(number.trim(), label).is_some();
        }
        let plan = line.strip_prefix("1..").and_then(|it| it.split(' ').next());
        has_plan |= plan.is_some_and(|count| count.parse::<u64>().is_ok());

        let directive = line.rsplit_once(" # ").map(|(_, it)| it.to_ascii_lowercase());
        let is_skip = directive.is_some_and(|it| it.starts_with("skip") || it.starts_with("todo"));
        if line.starts_with("ok ") && !line.starts_with("ok  \t") || line.starts_with("not ok ") {
            let outcome = if line.starts_with("ok") { "passed" } else { "failed" };
            listed.add_labeled("1", if is_skip { "skipped" } else { outcome });
        }
        if !is_skip {
            summary.failed_tests.extend(failed_test(line, &lines[..index], &lines[index + 1..]));
        }
    }

    if !has_totals {
        summary.counts = listed;
    }

    // The plan may come last, and so be missing after a crash.
    summary.is_partial = !has_totals && !has_plan;
    (!summary.is_partial || !summary.failed_tests.is_empty()).then_some(summary)
}

/// Returns the name in a line that reports a failed test, but not a suite that has one.
fn failed_test(line: &str, before: &[&str], after: &[&str]) -> Option<String> {
    /// The lines of a test's details within which its type of failure appears.
    const DETAIL_LINES: usize = 6;

    if let Some(numbered) = name_between(line, "not ok ", " # ") {
        let mut details = after.iter().take(DETAIL_LINES).take_while(|it| it.starts_with("  "));
        let is_suite = details.any(|it| it.trim() == "failureType: 'subtestsFailed'");
        let name = numbered.trim_start_matches(|it: char| it.is_ascii_digit());
        return (!is_suite).then(|| name.trim_start_matches([' ', '-']).to_owned());
    }

    // The list at the end has each failed test after its location.
    let name = line
        .strip_prefix("✖ ")
        .filter(|_| before.last().is_some_and(|it| it.starts_with("test at ")))?;
    Some(name.rsplit_once(" (").map_or(name, |(name, _)| name).to_owned())
}

pub(super) fn parse_jest(lines: &[&str]) -> Option<Summary> {
    let mut summary = Summary::default();
    let mut has_result = false;

    for line in lines {
        // As in `Tests:       1 failed, 3 passed, 4 total`.
        let list = line.strip_prefix("Tests: ").filter(|list| list.ends_with(" total"));
        has_result |= list.is_some_and(|list| summary.counts.add_list(list, ",").is_some());
        has_result |= line.starts_with("No tests found, exiting with code ");

        let name = line.strip_prefix("  ● ").filter(|name| *name != "Console");
        summary.failed_tests.extend(name.map(str::to_owned));
    }
    has_result.then_some(summary)
}

pub(super) fn parse_vitest(lines: &[&str]) -> Option<Summary> {
    let mut summary = Summary::default();
    let mut has_result = false;

    for line in lines {
        // As in `      Tests  1 failed | 2 passed (3)`.
        if let Some((list, _)) =
            line.strip_prefix("      Tests  ").and_then(|it| it.rsplit_once(" ("))
        {
            has_result |= summary.counts.add_list(list, "|").is_some();
        }
        has_result |= line.starts_with("No test files found, exiting with code ");
        summary.failed_tests.extend(line.strip_prefix(" FAIL  ").map(str::to_owned));
    }
    has_result.then_some(summary)
}

pub(super) fn parse_mocha(lines: &[&str]) -> Option<Summary> {
    let mut summary = Summary::default();
    let mut has_result = false;

    for line in lines.iter().filter(|line| line.starts_with("  ")) {
        let Some((first, rest)) = line.trim().split_once(' ') else { continue };

        // As in `  2 passing (9ms)`, which precedes the other totals.
        let label = rest.split(" (").next().unwrap_or(rest);
        if label == "passing" || has_result && matches!(label, "pending" | "failing") {
            has_result |= summary.counts.add_labeled(first, label).is_some();
        }

        // The tree of tests numbers those that fail, as in `    1) divides`.
        let is_numbered = first.strip_suffix(')').is_some_and(|it| it.parse::<u64>().is_ok());
        summary.failed_tests.extend((is_numbered && !has_result).then(|| rest.to_owned()));
    }
    has_result.then_some(summary)
}
