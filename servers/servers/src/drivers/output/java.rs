//! The command-line runners of JUnit 4 and 5.

use super::{Summary, name_between};

pub(super) fn parse(lines: &[&str]) -> Option<Summary> {
    let is_junit = |line: &&str| {
        line.starts_with("JUnit version ") || line.starts_with("Test run finished after ")
    };
    lines.iter().any(is_junit).then_some(())?;

    let mut summary = Summary { is_partial: true, ..Summary::default() };
    for line in lines {
        let words = Vec::from_iter(line.split([' ', ',', '(', '[']).filter(|it| !it.is_empty()));
        let counts = &mut summary.counts;
        let counted = match words[..] {
            ["OK", number, "test)" | "tests)"] | [number, "tests", "successful", "]"] => {
                counts.add_labeled(number, "passed")
            }
            [number, "tests", "aborted", "]"] => counts.add_labeled(number, "skipped"),
            [number, "tests", label, "]"] | [number, "containers", label @ "failed", "]"] => {
                counts.add_labeled(number, label)
            }
            ["Tests", "run:", total, "Failures:", failed] => {
                let passed = total.parse::<u64>().ok()?.saturating_sub(failed.parse().ok()?);
                counts.passed = counts.passed.saturating_add(passed);
                counts.add_labeled(failed, "failed")
            }
            _ => None,
        };
        summary.is_partial &= counted.is_none();

        // As in `1) takesOne(shop.StockTest)`, and `JUnit Jupiter:StockTest:takesOne()`.
        let numbered = line
            .split_once(") ")
            .filter(|(number, name)| number.parse::<u32>().is_ok() && name.ends_with(')'));
        summary.failed_tests.extend(numbered.map(|(_, name)| name.to_owned()));
        summary.failed_tests.extend(name_between(line, "JUnit Jupiter:", "(").or(name_between(
            line,
            "JUnit Vintage:",
            "(",
        )));
    }

    // JUnit 4 reports ignored tests only in its progress line, as in `.E.I`.
    for pair in lines.windows(2).filter(|pair| pair[0].starts_with("JUnit version ")) {
        if pair[1].chars().all(|mark| ".EI".contains(mark)) {
            let ignored = pair[1].matches('I').count() as u64;
            summary.counts.skipped = summary.counts.skipped.saturating_add(ignored);
        }
    }
    Some(summary)
}
