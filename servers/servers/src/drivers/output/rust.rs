//! Rust's built-in test harness, which prints one summary for each test program.

use super::Summary;

pub(super) fn parse(lines: &[&str]) -> Option<Summary> {
    let mut summary = Summary::default();
    let mut has_result = false;

    for line in lines {
        // As in `test result: ok. 2 passed; 0 failed; 1 ignored; ...; finished in 0.00s`.
        if let Some((_, list)) =
            line.strip_prefix("test result: ").and_then(|it| it.split_once(". "))
        {
            let list = list.split("; finished in ").next().unwrap_or(list);
            has_result |= summary.counts.add_list(list, ";").is_some();
        }
        let name = line.strip_prefix("---- ").and_then(|it| it.strip_suffix(" stdout ----"));
        summary.failed_tests.extend(name.map(str::to_owned));
    }

    // With `--show-output`, tests that pass have such sections too.
    if summary.counts.failed == 0 {
        summary.failed_tests.clear();
    }
    has_result.then_some(summary)
}
