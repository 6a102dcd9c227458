//! Reads the output of common test runners. Each has a parser of its own, and one output may come
//! from several of them.

mod assertions;
mod bun;
mod deno;
mod go;
mod java;
mod javascript;
mod javascript_errors;
mod python;
mod rust;

/// It returns `None` unless the lines are from its runner.
type Parser = fn(&[&str]) -> Option<Summary>;

const PARSERS: [Parser; 11] = [
    java::parse,
    go::parse,
    rust::parse,
    python::parse_pytest,
    python::parse_unittest,
    javascript::parse_tap_or_node,
    javascript::parse_jest,
    javascript::parse_vitest,
    javascript::parse_mocha,
    bun::parse,
    deno::parse,
];
/// The starts of the lines at which a failure's details begin, with the number of earlier lines
/// that belong to them.
const DETAIL_LINES: [(&str, usize); 13] = [
    ("There was 1 failure:", 0),
    ("There were ", 0),
    ("Failures (", 0),
    ("Exception in thread \"", 0),
    ("--- FAIL: ", 2),
    ("panic: ", 1),
    ("fatal error: ", 1),
    ("WARNING: DATA RACE", 0),
    ("E   ", 3),
    ("not ok ", 0),
    ("✖ failing tests", 0),
    ("● ", 0),
    ("---- ", 0),
];
/// Further failed tests are not listed.
const NAMES_MAX: usize = 5;
const LINE_CHARS_MAX: usize = 200;

/// The output of a test command, without colors.
#[derive(Clone, Copy, Debug)]
pub struct TestOutput<'a>(&'a str);

/// The numbers of tests in an output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TestCounts {
    /// The tests that passed.
    pub passed: u64,
    /// The tests that failed.
    pub failed: u64,
    /// The tests that were skipped, are yet to be written, or were expected to fail.
    pub skipped: u64,
}

/// The results reported by one test runner.
#[derive(Default)]
struct Summary {
    counts: TestCounts,
    /// Whether it ran tests that it did not count, as Go does without `-v`.
    is_partial: bool,
    failed_tests: Vec<String>,
}

impl TestCounts {
    /// Returns whether there were tests, but all were skipped.
    #[must_use]
    pub const fn has_only_skips(self) -> bool {
        self.skipped > 0 && self.passed == 0 && self.failed == 0
    }

    const fn add(&mut self, other: Self) {
        self.passed = self.passed.saturating_add(other.passed);
        self.failed = self.failed.saturating_add(other.failed);
        self.skipped = self.skipped.saturating_add(other.skipped);
    }

    /// Adds a number under the word that a runner uses for it. Returns `None` for an unknown word.
    fn add_labeled(&mut self, number: &str, label: &str) -> Option<()> {
        let number = number.parse().ok()?;
        let mut counts = Self::default();
        match label {
            "pass" | "passed" | "passing" | "xpassed" => counts.passed = number,
            "fail" | "failed" | "failing" | "error" | "errors" | "cancelled" => {
                counts.failed = number;
            }
            "skipped" | "ignored" | "pending" | "todo" | "xfailed" => counts.skipped = number,
            _ => return None,
        }
        self.add(counts);
        Some(())
    }

    /// Adds a list such as `1 failed, 2 passed`. Returns `None` unless each part starts with a
    /// number.
    fn add_list(&mut self, list: &str, separator: &str) -> Option<()> {
        let mut counts = Self::default();
        for part in list.split(separator) {
            let (number, label) = part.trim().split_once(' ')?;
            number.parse::<u64>().ok()?;
            counts.add_labeled(number, label);
        }
        self.add(counts);
        Some(())
    }
}

fn truncate(line: &str) -> String {
    line.chars().take(LINE_CHARS_MAX).collect::<String>().replace('\t', "    ")
}

/// Returns the text between a prefix and a terminator, or else the end of the line.
fn name_between(line: &str, prefix: &str, terminator: &str) -> Option<String> {
    line.trim().strip_prefix(prefix)?.split(terminator).next().map(str::to_owned)
}

/// Returns whether a line belongs to a Rust backtrace, which only repeats the panic's location, or
/// to the frames of Java's test runner.
fn is_backtrace(line: &str) -> bool {
    let is_frame = line.get(..6).is_some_and(|start| {
        start.starts_with("  ") && start.ends_with(": ") && start[..4].trim().parse::<u8>().is_ok()
    });
    let is_java_runner = ["org.junit.", "java.base/"]
        .iter()
        .any(|it| line.trim_start().trim_start_matches("at ").starts_with(it));
    is_frame || is_java_runner || line == "stack backtrace:" || line.starts_with("             at ")
}

impl<'a> TestOutput<'a> {
    /// Wraps an output.
    #[must_use]
    pub const fn new(text: &'a str) -> Self {
        Self(text)
    }

    /// Returns the names of the first failed tests.
    #[must_use]
    pub fn failed_tests(self) -> Vec<String> {
        self.failed_tests_up_to(NAMES_MAX)
    }

    /// Returns the names of at most `count` failed tests.
    #[must_use]
    pub fn failed_tests_up_to(self, count: usize) -> Vec<String> {
        let mut names = Vec::new();
        for name in self.summaries().iter().flat_map(|it| &it.failed_tests) {
            let name = truncate(name);
            if names.len() < count && !names.contains(&name) {
                names.push(name);
            }
        }
        names
    }

    /// Returns the first lines about the first failure, or else the last lines.
    #[must_use]
    pub fn excerpt(self, count: usize) -> Vec<String> {
        let is_noise = |line: &str| line == "PASS" || line.chars().all(|it| " \t-=^~".contains(it));
        let lines =
            Vec::from_iter(self.0.lines().filter(|line| !is_noise(line) && !is_backtrace(line)));
        if let Some(lines) = javascript_errors::excerpt(&lines) {
            return lines.into_iter().take(count).map(truncate).collect();
        }

        let start = lines.iter().enumerate().find_map(|(index, line)| {
            let found = DETAIL_LINES.iter().find(|(start, _)| line.trim_start().starts_with(start));
            Some(index.saturating_sub(found?.1))
        });
        let start = start.unwrap_or(lines.len().saturating_sub(count));
        lines[start..].iter().copied().take(count).map(truncate).collect()
    }

    /// Returns the assertion or the error with which a test has failed, in one line.
    #[must_use]
    pub fn assertion_of(self, test: &str) -> Option<String> {
        let lines = Vec::from_iter(self.0.lines());
        assertions::find(test, &lines).as_deref().map(truncate)
    }

    /// Returns the output about a failed test, if its runner names a test only after that output.
    #[must_use]
    pub fn output_before(self, test: &str) -> Option<String> {
        let lines = Vec::from_iter(self.0.lines());
        assertions::bun_section(test, &lines).map(|section| section.join("\n"))
    }

    /// Returns the sums over all runners, or `None` if the output does not show them.
    #[must_use]
    pub fn counts(self) -> Option<TestCounts> {
        let summaries = self.summaries();
        let mut counts = TestCounts::default();
        for summary in &summaries {
            counts.add(summary.counts);
        }
        (!summaries.is_empty() && summaries.iter().all(|it| !it.is_partial)).then_some(counts)
    }

    /// Returns whether each runner's summary says that it has found no test.
    #[must_use]
    pub fn has_run_nothing(self) -> bool {
        self.counts() == Some(TestCounts::default())
    }

    fn summaries(self) -> Vec<Summary> {
        let lines = Vec::from_iter(self.0.lines());
        PARSERS.iter().filter_map(|parse| parse(&lines)).collect()
    }
}
