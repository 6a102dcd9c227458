//! The test runner of Bun.

use super::Summary;

/// The starts of the lines with a test's result, without colors and with them.
const FAILURE_MARKS: [&str; 2] = ["(fail) ", "✗ "];
const OTHER_MARKS: [&str; 5] = ["(pass) ", "(skip) ", "(todo) ", "✓ ", "» "];

pub(super) fn parse(lines: &[&str]) -> Option<Summary> {
    let start = lines.iter().position(|line| line.starts_with("bun test v"))?;
    let lines = &lines[start..];
    let mut summary = Summary::default();
    let mut has_result = false;

    for (index, line) in lines.iter().enumerate() {
        summary.failed_tests.extend(failed_test(line).map(str::to_owned));
        has_result |= *line == "No tests found!" || line.contains("\" matched 0 tests. Searched ");

        // The totals, such as ` 2 pass`, precede `Ran 3 tests across 1 file.`.
        if line.starts_with("Ran ") && line.contains(" across ") {
            has_result = true;
            let totals = lines[..index].iter().rev().map_while(|line| line.strip_prefix(' '));
            for (number, label) in totals.filter_map(|total| total.trim().split_once(' ')) {
                summary.counts.add_labeled(number, if label == "skip" { "skipped" } else { label });
            }
        }
    }
    has_result.then_some(summary)
}

/// Returns the name in a line such as `(fail) divides [1.18ms]`.
pub(super) fn failed_test(line: &str) -> Option<&str> {
    let name = FAILURE_MARKS.iter().find_map(|mark| line.strip_prefix(mark))?;
    let timed = name.rsplit_once(" [").filter(|(_, time)| time.ends_with("s]"));
    Some(timed.map_or(name, |(name, _)| name))
}

pub(super) fn is_result(line: &str) -> bool {
    FAILURE_MARKS.iter().chain(&OTHER_MARKS).any(|mark| line.starts_with(mark))
}
