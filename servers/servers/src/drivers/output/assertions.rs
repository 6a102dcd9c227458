//! Finds the message with which one test has failed.
//!
//! Each function starts from the line at which its runner names that test, so that the output of
//! other tests is not taken for the message. It returns the lines from the message on.

type Finder = for<'l> fn(&str, &'l [&'l str]) -> Option<&'l [&'l str]>;

const FINDERS: [Finder; 8] = [pytest, unittest, go, rust, java, tap, bun, javascript];
/// The runners' own words before a message.
const LABELS: [&str; 3] = ["E   ", "=> ", "error: "];

/// Returns the first line of a test's failure. If that only introduces the next, it has both.
pub(super) fn find(test: &str, lines: &[&str]) -> Option<String> {
    let message = FINDERS.iter().find_map(|finder| finder(test, lines))?;
    let mut parts = message.iter().map(|line| unlabel(line)).filter(|line| is_content(line));

    let mut text = parts.next()?.to_owned();
    if text.ends_with(':')
        && let Some(next) = parts.next()
    {
        text = format!("{text} {next}");
    }
    Some(text.split_whitespace().collect::<Vec<_>>().join(" "))
}

fn unlabel(line: &str) -> &str {
    let line = line.trim();
    let text = LABELS.iter().find_map(|label| line.strip_prefix(label)).unwrap_or(line).trim();

    // TAP quotes a message of one line.
    text.strip_prefix('\'').and_then(|text| text.strip_suffix('\'')).unwrap_or(text)
}

/// Rejects the start of a block in TAP, and the location that Go's testify repeats.
fn is_content(line: &str) -> bool {
    !line.is_empty() && line != "|-" && !line.starts_with("Error Trace:")
}

/// Returns the lines after the first one that matches.
fn after<'l>(lines: &'l [&'l str], matches: impl Fn(&str) -> bool) -> Option<&'l [&'l str]> {
    Some(&lines[lines.iter().position(|line| matches(line))? + 1..])
}

/// Returns the lines before the first one that matches, or else all of them.
fn until<'l>(lines: &'l [&'l str], matches: impl Fn(&str) -> bool) -> &'l [&'l str] {
    &lines[..lines.iter().position(|line| matches(line)).unwrap_or(lines.len())]
}

/// Returns the lines from the first one that matches.
fn from<'l>(lines: &'l [&'l str], matches: impl Fn(&str) -> bool) -> Option<&'l [&'l str]> {
    Some(&lines[lines.iter().position(|line| matches(line))?..])
}

/// The last exception of a chain has ended the test.
fn pytest<'l>(test: &str, lines: &'l [&'l str]) -> Option<&'l [&'l str]> {
    let title = format!(" {} _", test.split_once("::")?.1.replace("::", "."));
    let is_title = |line: &str| line.starts_with('_') && line.contains(&title);
    let mut titles = lines.iter().filter(|line| is_title(line));
    if titles.nth(1).is_some() {
        // The titles of tests in different files can be the same.
        return None;
    }

    // A line of `_ _ _` only separates frames.
    let is_end = |line: &str| {
        line.starts_with('_') && !line.starts_with("_ _") || line.starts_with(['=', '-'])
    };
    let section = until(after(lines, is_title)?, is_end);
    let is_error = |line: &&str| *line == "E" || line.starts_with("E   ");
    let end = section.iter().rposition(is_error)? + 1;
    let start = section[..end].iter().rposition(|line| !is_error(line)).map_or(0, |at| at + 1);
    Some(&section[start..end])
}

fn unittest<'l>(test: &str, lines: &'l [&'l str]) -> Option<&'l [&'l str]> {
    let titles = [format!("FAIL: {test} ("), format!("ERROR: {test} (")];
    let section = after(lines, |line| titles.iter().any(|title| line.starts_with(title)))?;
    let section = until(section, |line| line.starts_with("=====") || line.starts_with("Ran "));

    let traceback = section.iter().rposition(|line| line.starts_with("Traceback ("))?;
    from(&section[traceback + 1..], |line| !line.starts_with(' '))
}

/// Go prints logs and errors alike, so this takes the test's last one.
fn go<'l>(test: &str, lines: &'l [&'l str]) -> Option<&'l [&'l str]> {
    let result = format!("--- FAIL: {test} (");
    let is_other = |line: &str| ["--- ", "=== "].iter().any(|it| line.trim_start().starts_with(it));
    let at = lines.iter().position(|line| line.trim_start().starts_with(&result))?;
    let following = until(&lines[at + 1..], is_other);
    if let Some(panic) =
        from(until(following, |line| line == "FAIL"), |it| it.starts_with("panic: "))
    {
        return Some(panic);
    }

    // With `-v`, the logs follow each line such as `=== CONT  TestName` instead.
    let is_own =
        |line: &str| line.starts_with("=== ") && line.split_whitespace().nth(2) == Some(test);
    let starts = (0..at).rev().filter(|index| is_own(lines[*index]));
    let verbose = starts.map(|start| until(&lines[start + 1..], is_other));

    let is_log = |line: &&str| line.split_whitespace().next().is_some_and(|it| it.contains(".go:"));
    std::iter::once(following).chain(verbose).find_map(|section| {
        let section = until(section, |line| !line.starts_with("    "));
        Some(&section[section.iter().rposition(is_log)?..])
    })
}

fn rust<'l>(test: &str, lines: &'l [&'l str]) -> Option<&'l [&'l str]> {
    let title = format!("---- {test} stdout ----");
    let section = after(lines, |line| line == title)?;
    let section = until(section, |line| line.starts_with("---- ") || line == "failures:");

    after(section, |line| line.starts_with("thread '") && line.contains(" panicked at "))
        .or_else(|| from(section, |line| line.starts_with("Error: ")))
}

fn java<'l>(test: &str, lines: &'l [&'l str]) -> Option<&'l [&'l str]> {
    // JUnit 4 has `1) name(Class)`, and JUnit 5 has `JUnit Jupiter:Class:name()`.
    let is_numbered = |line: &str| {
        let parts = line.split_once(") ");
        parts.is_some_and(|(number, name)| number.parse::<u32>().is_ok() && name == test)
    };
    after(lines, is_numbered).or_else(|| {
        let title = format!(":{test}(");
        let section = after(lines, |line| line.starts_with("  JUnit ") && line.contains(&title))?;
        from(section, |line| line.starts_with("    => "))
    })
}

fn tap<'l>(test: &str, lines: &'l [&'l str]) -> Option<&'l [&'l str]> {
    let is_title = |line: &str| {
        let result = line.trim_start().strip_prefix("not ok ");
        result.and_then(|rest| rest.split_once(" - ")).is_some_and(|(_, name)| name == test)
    };
    let fields =
        until(after(lines, is_title)?, |line| line.trim() == "..." || !line.starts_with(' '));
    from(fields, |line| line.trim_start().starts_with("error: "))
}

/// Bun prints an excerpt of the source, a caret and the error, and only then the test's name.
fn bun<'l>(test: &str, lines: &'l [&'l str]) -> Option<&'l [&'l str]> {
    after(bun_section(test, lines)?, |line| line.trim() == "^")
}

/// Returns the lines between the previous test's result and this test's failure, inclusive.
pub(super) fn bun_section<'l>(test: &str, lines: &'l [&'l str]) -> Option<&'l [&'l str]> {
    let end = lines.iter().position(|line| super::bun::failed_test(line) == Some(test))?;
    let start = lines[..end].iter().rposition(|line| super::bun::is_result(line));
    Some(&lines[start.map_or(0, |at| at + 1)..=end])
}

/// Jest, Vitest, Mocha, Deno and Node's runner print the message right after a title.
fn javascript<'l>(test: &str, lines: &'l [&'l str]) -> Option<&'l [&'l str]> {
    let whole = [format!("  ● {test}"), format!(" FAIL  {test}")];
    let starts = [format!("{test} => "), format!("✖ {test} (")];
    let is_title = |line: &str| {
        whole.iter().any(|title| line == title) || starts.iter().any(|it| line.starts_with(it))
    };

    // Node's runner also names a test in its progress, and Vitest groups tests with one error.
    let details = after(lines, |line| line == "✖ failing tests:").unwrap_or(lines);
    if let Some(section) = after(details, is_title) {
        return from(section, |line| !line.starts_with(" FAIL  "));
    }

    let titles = [format!("  {test}:"), format!(") {test}:")];
    let details = after(lines, |line| line.starts_with("  ") && line.ends_with(" failing"))?;
    after(details, |line| titles.iter().any(|title| line.ends_with(title)))
}
