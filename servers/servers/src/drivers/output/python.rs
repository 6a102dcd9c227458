//! pytest and unittest.

use super::{Summary, TestCounts, name_between};

pub(super) fn parse_pytest(lines: &[&str]) -> Option<Summary> {
    let mut summary = Summary::default();
    let mut has_result = false;
    let mut shown = TestCounts::default();

    for line in lines {
        add_progress(line, &mut shown);

        // As in `=== 1 failed, 2 passed in 0.08s ===`. With `-q`, the line has no rules.
        if let Some((list, time)) = line.trim_matches(['=', ' ']).split_once(" in ")
            && is_duration(time)
        {
            has_result |= list == "no tests ran"
                || is_pytest_list(list) && summary.counts.add_list(list, ",").is_some();
        }
        let name = name_between(line, "FAILED ", " - ").or(name_between(line, "ERROR ", " - "));
        summary
            .failed_tests
            .extend(name.filter(|name| name.contains("::") || name.contains(".py")));
    }

    // With `-qq`, pytest prints no totals.
    if !has_result {
        summary.counts = shown;
        summary.is_partial = shown == TestCounts::default();
    }
    (!summary.is_partial || !summary.failed_tests.is_empty()).then_some(summary)
}

/// Counts the tests in a line such as `..sF    [100%]`.
fn add_progress(line: &str, counts: &mut TestCounts) {
    let marks =
        line.strip_suffix("%]").and_then(|it| it.rsplit_once('[')).map(|it| it.0.trim_end());
    for mark in
        marks.filter(|it| it.chars().all(|it| ".sxXFE".contains(it))).unwrap_or_default().chars()
    {
        match mark {
            '.' | 'X' => counts.passed += 1,
            's' | 'x' => counts.skipped += 1,
            _ => counts.failed += 1,
        }
    }
}

/// Returns whether a list has a word that only a summary would have, unlike `3 rows in 0.1s`.
fn is_pytest_list(list: &str) -> bool {
    const WORDS: [&str; 7] =
        ["passed", "failed", "skipped", "deselected", "error", "errors", "warning"];
    let has_word =
        WORDS.iter().any(|word| list.ends_with(word) || list.contains(&format!("{word},")));
    // pytest leaves out the counts that are 0.
    (has_word || list.ends_with(" warnings")) && !list.starts_with("0 ")
}

/// Accepts `0.08s`, and `65.10s (0:01:05)`.
fn is_duration(text: &str) -> bool {
    let seconds = text.split(" (").next().and_then(|it| it.strip_suffix('s'));
    seconds.is_some_and(|it| it.parse::<f64>().is_ok())
}

pub(super) fn parse_unittest(lines: &[&str]) -> Option<Summary> {
    let mut summary = Summary::default();
    let mut has_result = false;
    let mut start = 0;

    for (index, line) in lines.iter().enumerate() {
        let name = name_between(line, "FAIL: ", " (").or(name_between(line, "ERROR: ", " ("));
        let follows_rule = index > 0 && lines[index - 1].starts_with("==========");
        summary.failed_tests.extend(name.filter(|_| follows_rule));

        // As in `Ran 4 tests in 0.013s`, a blank line, and `FAILED (errors=1, skipped=1)`.
        let Some((total, time)) = line.strip_prefix("Ran ").and_then(|it| it.split_once(" in "))
        else {
            continue;
        };
        let total = total.split(' ').next().and_then(|number| number.parse::<u64>().ok());
        let Some(total) = total.filter(|_| is_duration(time)) else { continue };
        let mut counts = parse_unittest_outcome(lines.get(index + 2).unwrap_or(&""));

        // A class that is skipped in `setUpClass` counts as a skip, but not as a test that ran.
        let ran = total.saturating_sub(counts.failed.saturating_add(counts.skipped));
        let shown = lines[start..index].iter().map(|line| count_shown_passes(line)).sum::<u64>();
        counts.passed = ran.max(shown.min(total.saturating_sub(counts.failed)));
        summary.counts.add(counts);
        (has_result, start) = (true, index);
    }
    has_result.then_some(summary)
}

fn parse_unittest_outcome(line: &str) -> TestCounts {
    let mut counts = TestCounts::default();
    let list = line.split_once('(').map_or("", |(_, list)| list.trim_end_matches(')'));
    for (label, number) in list.split(", ").filter_map(|part| part.split_once('=')) {
        let is_skip = matches!(label, "skipped" | "expected failures");
        counts.add_labeled(number, if is_skip { "skipped" } else { "failed" });
    }
    counts
}

/// Counts the passes in a line of progress, which has a character for each test, or with `-v` a
/// word.
fn count_shown_passes(line: &str) -> u64 {
    // Any program may print an ellipsis, but such a line matters only if it also has a skip.
    match line.contains('s') && line.chars().all(|it| ".sxuEF".contains(it)) {
        true => line.matches('.').count() as u64,
        false => line.ends_with(" ... ok").into(),
    }
}
