//! The test runner of Deno.

use super::Summary;

pub(super) fn parse(lines: &[&str]) -> Option<Summary> {
    let mut summary = Summary::default();
    let mut has_result = false;
    let mut is_in_failures = false;

    for line in lines {
        has_result |= *line == "error: No test modules found";

        // As in `FAILED | 2 passed | 1 failed (1 step) | 1 ignored (17ms)`.
        if let Some(list) = line.strip_prefix("ok | ").or_else(|| line.strip_prefix("FAILED | ")) {
            is_in_failures = false;
            for total in list.split(" | ") {
                let mut words = total.split(' ');
                if let Some((number, label)) = words.next().zip(words.next()) {
                    has_result |= summary.counts.add_labeled(number, label).is_some();
                }
            }
        }

        // The list before the totals has lines such as `divides => ./calc.test.js:6:1`.
        is_in_failures |= line.trim() == "FAILURES";
        if is_in_failures && let Some((name, _)) = line.rsplit_once(" => ") {
            summary.failed_tests.push(name.to_owned());
        }
    }
    has_result.then_some(summary)
}
