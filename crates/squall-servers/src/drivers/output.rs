//! Finds the failures in the output of common test runners.

/// The text before and after the name of a failed test, for Go, pytest, unittest, TAP, Node.js,
/// Jest and Rust. A name that is not followed by its terminator extends to the end of the line.
const FAILURE_LINES: [(&str, &str); 8] = [
    ("--- FAIL: ", " ("),
    ("FAILED ", " - "),
    ("FAIL: test", " ("),
    ("ERROR: test", " ("),
    ("not ok ", " #"),
    ("✖ ", " ("),
    ("● ", " ("),
    ("---- ", " stdout"),
];
/// The starts of the lines at which a failure's details begin, with the number of earlier lines
/// that belong to them.
const DETAIL_LINES: [(&str, usize); 9] = [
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

fn truncate(line: &str) -> String {
    line.chars().take(LINE_CHARS_MAX).collect::<String>().replace('\t', "    ")
}

fn failed_test(line: &str) -> Option<&str> {
    let (start, end) = FAILURE_LINES.iter().find(|(start, _)| line.starts_with(start))?;
    let name = line[start.trim_end_matches("test").len()..].split(end).next()?;
    let name = name.trim_start_matches(|it: char| it.is_ascii_digit()).trim_start_matches(" - ");
    Some(name).filter(|name| !name.starts_with('(') && !name.ends_with([':', '-']))
}

/// Returns whether a line belongs to a Rust backtrace, which only repeats the panic's location.
fn is_backtrace(line: &str) -> bool {
    let is_frame = line.get(..6).is_some_and(|start| {
        start.starts_with("  ") && start.ends_with(": ") && start[..4].trim().parse::<u8>().is_ok()
    });
    is_frame || line == "stack backtrace:" || line.starts_with("             at ")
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
        let mut names = Vec::new();
        for name in self.0.lines().map(str::trim).filter_map(failed_test).map(truncate) {
            if names.len() < NAMES_MAX && !names.contains(&name) {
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
        let start = lines.iter().enumerate().find_map(|(index, line)| {
            let found = DETAIL_LINES.iter().find(|(start, _)| line.trim_start().starts_with(start));
            Some(index.saturating_sub(found?.1))
        });
        let start = start.unwrap_or(lines.len().saturating_sub(count));
        lines[start..].iter().copied().take(count).map(truncate).collect()
    }

    /// Returns whether each runner's summary says that it has run no test.
    #[must_use]
    pub fn has_run_nothing(self) -> bool {
        let count = |starts: &[&str]| {
            self.0.lines().filter(|line| starts.iter().any(|it| line.starts_with(it))).count()
        };
        let summaries = count(&["PASS", "ok  ", "test result: ", "Ran ", "# pass ", "ℹ pass "]);
        let empty = count(&["test result: ok. 0 passed", "Ran 0 tests", "# pass 0", "ℹ pass 0"]);
        let empty = empty + self.0.matches("no tests to run").count();
        let last = self.0.trim_end().lines().next_back().unwrap_or_default();
        let is_deselected = last.contains(" deselected in ") && !last.contains(',');
        is_deselected || last.contains("no tests ran in ") || empty > 0 && empty >= summaries
    }
}
