//! Finds the error behind a failed test of Node's runner or of Mocha.

/// Node's runner reports these for a test that has failed because of another one.
const INDIRECT_ERRORS: [&str; 2] = ["did not finish before its parent", "'subtestsFailed'"];
/// It reports this for a file whose process has failed. The error is then in the earlier output.
const PROCESS_ERROR: &str = "'test failed'";
/// The other fields of a TAP result repeat these, or describe the runner.
const TAP_FIELDS: [&str; 3] = ["location:", "error:", "stack:"];

/// Returns the name and the error of the first failed test, without Node's own stack frames.
pub(super) fn excerpt<'l>(lines: &[&'l str]) -> Option<Vec<&'l str>> {
    let mut excerpt = node_excerpt(lines).or_else(|| mocha_excerpt(lines))?;
    excerpt.retain(|line| !line.contains("(node:") && !line.contains(" node:internal/"));
    Some(excerpt)
}

fn mocha_excerpt<'l>(lines: &[&'l str]) -> Option<Vec<&'l str>> {
    let is_start = |pair: &[&str]| pair[0].ends_with(" failing") && pair[1].starts_with("  1) ");
    Some(lines[lines.windows(2).position(is_start)? + 1..].to_vec())
}

fn node_excerpt<'l>(lines: &[&'l str]) -> Option<Vec<&'l str>> {
    let is_direct = |result: &[&str]| {
        !result.iter().any(|line| INDIRECT_ERRORS.iter().any(|error| line.contains(error)))
    };
    let mut results = (0..lines.len()).filter_map(|at| Some((at, failed_result(&lines[at..])?)));
    let (start, result) = results.find(|(_, result)| is_direct(result))?;
    let is_tap = !result[0].starts_with("test at ");

    if result.iter().any(|line| line.ends_with(PROCESS_ERROR))
        && let Some(error) = lines[..start].iter().rposition(|line| is_error(line))
    {
        let title = result[usize::from(!is_tap)];
        let is_runner = |line: &str| line.starts_with("# Subtest") || line.starts_with('✖');
        let output = lines[error..start].iter().copied().take_while(|line| !is_runner(line));
        return Some(std::iter::once(title).chain(output).collect());
    }
    Some(if is_tap { select_fields(result) } else { result.to_vec() })
}

/// Returns the lines of the failed test that starts at the first line, if one does.
fn failed_result<'r, 'l>(lines: &'r [&'l str]) -> Option<&'r [&'l str]> {
    let is_tap = lines[0].trim_start().starts_with("not ok ");
    let is_listed = lines[0].starts_with("test at ") && lines.get(1)?.starts_with("✖ ");
    let title = usize::from(is_listed);
    if !is_tap && !is_listed || lines[title].to_lowercase().contains(" # todo") {
        return None;
    }

    let details = lines[title + 1..].iter().take_while(|it| indent(it) > indent(lines[0]));
    let result = &lines[..=title + details.count()];
    (is_listed || result.iter().any(|line| line.contains("failureType: "))).then_some(result)
}

fn select_fields<'l>(result: &[&'l str]) -> Vec<&'l str> {
    let mut selected = vec![result[0]];
    let mut is_wanted = false;
    for &line in &result[1..] {
        if indent(line) == indent(result[1]) {
            is_wanted = TAP_FIELDS.iter().any(|name| line.trim_start().starts_with(name));
        }
        if is_wanted {
            selected.push(line);
        }
    }
    selected
}

/// Recognizes `TypeError: …`, `AssertionError [ERR_ASSERTION]: …` and the runner's own messages.
fn is_error(line: &str) -> bool {
    let word = line.trim_start_matches(['#', 'ℹ', ' ']).split([' ', ':']).next();
    word.is_some_and(|word| word.ends_with("Error")) || line.contains("asynchronous activity")
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start().len()
}
