//! Finds each failed test's part of a run's output.

use squall_servers::TestOutput;

use super::runner::EXCERPT_LINES;

/// Returns the lines about the failure of `test`, which is one of the `failed` tests.
///
/// Most runners name a test before its failure, and again in a summary. A section extends to the
/// name of another failed test, and a test's longest section has its details.
pub(crate) fn excerpt_of(test: &str, failed: &[String], output: &str) -> String {
    if failed.len() < 2 {
        return TestOutput::new(output).excerpt(EXCERPT_LINES).join("\n");
    }

    if let Some(text) = TestOutput::new(output).output_before(test) {
        return TestOutput::new(&text).excerpt(EXCERPT_LINES).join("\n");
    }

    let mut sections = vec![Vec::new()];
    let mut is_own = false;
    for line in output.lines() {
        let named = failed.iter().filter(|name| mentions(line, name));
        if let Some(owner) = named.max_by_key(|name| (line.contains(*name), name.len())) {
            if owner == test && !is_own {
                sections.push(Vec::new());
            }
            is_own = owner == test;
        }
        if is_own && let Some(section) = sections.last_mut() {
            section.push(line);
        }
    }

    let longest = sections.iter().rev().max_by_key(|it| it.len());
    let text = longest.map(|lines| lines.join("\n")).unwrap_or_default();
    TestOutput::new(&text).excerpt(EXCERPT_LINES).join("\n")
}

/// Returns whether a line has a test's unqualified name as a whole word.
fn mentions(line: &str, test: &str) -> bool {
    let name = test.rsplit("::").next().unwrap_or(test);
    let is_word = |it: char| it.is_alphanumeric() || it == '_';
    line.match_indices(name).any(|(start, _)| {
        !line[..start].ends_with(is_word) && !line[start + name.len()..].starts_with(is_word)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_test_gets_its_own_assertion() {
        let output = "\
____ test_a ____
    def test_a():
E       assert 1 == 2
____ test_ab ____
    def test_ab():
E       assert 3 == 4
FAILED t.py::test_a
FAILED t.py::test_ab
";
        let failed = ["t.py::test_a".to_owned(), "t.py::test_ab".to_owned()];
        let [first, second] = failed.each_ref().map(|test| excerpt_of(test, &failed, output));
        assert!(first.contains("1 == 2") && !first.contains("3 == 4"), "{first}");
        assert!(second.contains("3 == 4") && !second.contains("1 == 2"), "{second}");
    }
}
