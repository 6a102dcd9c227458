//! A minimal Rust scanner for the rules: it distinguishes code, comments, strings and tests.

use std::ops::Range;

/// Three views of a Rust file: verbatim, without comments, and without comments or string contents.
/// Omitted text is blanked, so all three have the same length and line breaks.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    /// The path, relative to the repository root.
    pub(crate) path: String,
    /// The original text.
    pub(crate) text: String,
    /// The text with comments blanked.
    pub(crate) uncommented: String,
    /// The text with comments and string contents blanked.
    pub(crate) code: String,
    /// Whether the entire file is test code.
    pub(crate) is_test: bool,
    tests: Vec<Range<usize>>,
}

/// The classification of a line, for line counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LineKind {
    /// An empty or whitespace-only line.
    Blank,
    /// A line that contains only a comment.
    Comment,
    /// Test code.
    Test,
    /// Production code.
    Production,
}

/// The location of a test-only module's files.
#[derive(Clone, Debug)]
pub(crate) struct TestModule {
    prefix: String,
}

impl TestModule {
    /// Returns `true` if the file at `path` belongs to this module.
    pub(crate) fn contains(&self, path: &str) -> bool {
        path.strip_prefix(&self.prefix).is_some_and(|rest| rest == ".rs" || rest.starts_with('/'))
    }
}

impl Source {
    /// Scans a file for comments, strings and test items.
    pub(crate) fn new(path: &str, text: &str) -> Self {
        let (uncommented, code) = strip_comments_and_strings(text);
        let tests = test_item_spans(&code);
        // The top-level `tests` and `benches` directories hold ordinary programs.
        let is_test =
            path.split('/').skip(1).any(|part| matches!(part, "tests" | "tests.rs" | "benches"));
        Self { path: path.into(), text: text.into(), uncommented, code, is_test, tests }
    }

    /// Returns an iterator over the 1-based number, kind and text of each line.
    pub(crate) fn lines(&self) -> impl Iterator<Item = (usize, LineKind, &str)> {
        let starts = self.text.match_indices('\n').map(|(at, _)| at + 1);
        let starts = std::iter::once(0).chain(starts);
        starts.zip(self.text.lines()).enumerate().map(|(number, (start, line))| {
            let uncommented = &self.uncommented[start..start + line.len()];
            let kind = if line.trim().is_empty() {
                LineKind::Blank
            } else if uncommented.trim().is_empty() {
                LineKind::Comment
            } else if self.is_test_at(start + line.len() - line.trim_start().len()) {
                LineKind::Test
            } else {
                LineKind::Production
            };
            (number + 1, kind, line)
        })
    }

    /// Returns the number of lines of the given kind.
    pub(crate) fn count_lines(&self, kind: LineKind) -> usize {
        self.lines().filter(|(_, of, _)| *of == kind).count()
    }

    /// Returns the 1-based line number of a byte offset.
    pub(crate) fn line_number(&self, place: usize) -> usize {
        self.text[..place].matches('\n').count() + 1
    }

    /// Returns `true` if the byte offset is inside test code.
    pub(crate) fn is_test_at(&self, place: usize) -> bool {
        self.is_test || self.tests.iter().any(|test| test.contains(&place))
    }

    /// Returns the byte offsets of all whole-word matches of a word or path in the code.
    pub(crate) fn word_offsets<'s>(&'s self, word: &'s str) -> impl Iterator<Item = usize> + 's {
        find_word(&self.code, word)
    }

    /// Like [`Source::word_offsets`], but skips test code.
    pub(crate) fn production_word_offsets<'s>(
        &'s self,
        word: &'s str,
    ) -> impl Iterator<Item = usize> + 's {
        self.word_offsets(word).filter(|&place| !self.is_test_at(place))
    }

    /// Returns the directory that holds this file's submodules.
    pub(crate) fn module_dir(&self) -> String {
        let (dir, name) = self.path.rsplit_once('/').unwrap_or(("", &self.path));
        match name {
            "lib.rs" | "main.rs" | "mod.rs" => String::from(dir),
            _ => format!("{dir}/{}", name.trim_end_matches(".rs")),
        }
    }

    /// Returns the test-only, out-of-line modules that this file declares.
    pub(crate) fn test_modules(&self) -> Vec<TestModule> {
        let inside = self.module_dir();
        let items = self.tests.iter().map(|range| self.code[range.clone()].trim_end());
        let modules = items.filter_map(|item| item.strip_suffix(';')?.rsplit_once("mod "));
        modules
            .map(|(_, name)| TestModule { prefix: format!("{inside}/{}", name.trim()) })
            .collect()
    }
}

/// Returns the byte offsets of all whole-word matches of `word` in `text`.
pub(crate) fn find_word<'s>(text: &'s str, word: &'s str) -> impl Iterator<Item = usize> + 's {
    let part_of_word = |c: char| c.is_alphanumeric() || c == '_';
    text.match_indices(word).map(|(place, _)| place).filter(move |&place| {
        let before = text[..place].chars().next_back().is_some_and(part_of_word);
        let after = text[place + word.len()..].chars().next().is_some_and(part_of_word);
        let is_tail = before && word.starts_with(part_of_word);
        let is_head = after && word.ends_with(part_of_word);
        !is_tail && !is_head
    })
}

/// Returns the span of each `#[cfg(test)]` or `#[test]` item, starting at the attribute.
fn test_item_spans(code: &str) -> Vec<Range<usize>> {
    let mut items = Vec::new();
    for attribute in ["#[cfg(test)]", "#[cfg(all(test", "#[test]"] {
        for (start, _) in code.match_indices(attribute) {
            let after = find_closing_bracket(code, start + 1).map_or(code.len(), |end| end + 1);
            items.push(start..item_end(code, after));
        }
    }
    items
}

/// Returns the offset just past the `;` or closing brace of the item that starts at `from`.
/// Brackets in its signature and in any further attributes are skipped.
fn item_end(code: &str, from: usize) -> usize {
    let mut at = from;
    while let Some(byte) = code.as_bytes().get(at) {
        match byte {
            b';' => return at + 1,
            b'{' => return find_closing_bracket(code, at).map_or(code.len(), |end| end + 1),
            b'(' | b'[' => at = find_closing_bracket(code, at).unwrap_or(code.len()),
            _ => {}
        }
        at += 1;
    }
    code.len()
}

/// Returns the offset of the bracket that closes the one at `open`.
fn find_closing_bracket(code: &str, open: usize) -> Option<usize> {
    let mut depth = 0_usize;
    for (offset, byte) in code.as_bytes()[open..].iter().enumerate() {
        match byte {
            b'(' | b'[' | b'{' => depth += 1,
            b')' | b']' | b'}' => {
                depth = depth.checked_sub(1)?;
                if depth == 0 {
                    return Some(open + offset);
                }
            }
            _ => {}
        }
    }
    None
}

/// Returns two copies of `text`: one without comments, and one without comments or string contents.
/// Omitted bytes other than line breaks become spaces, which preserves offsets.
fn strip_comments_and_strings(text: &str) -> (String, String) {
    let bytes = text.as_bytes();
    let mut uncommented = bytes.to_vec();
    let mut code = bytes.to_vec();
    let mut at = 0;
    while at < bytes.len() {
        let (end, comment) = match &bytes[at..] {
            [b'/', b'/', ..] => (find_bytes(bytes, at, b"\n"), true),
            [b'/', b'*', ..] => (comment_end(bytes, at), true),
            [b'"', ..] => (string_end(bytes, at), false),
            [b'r', b'"' | b'#', ..] if is_word_start(bytes, at) => {
                match raw_string_end(bytes, at) {
                    Some(end) => (end, false),
                    None => (at, false),
                }
            }
            [b'\'', ..] => (char_end(bytes, at), false),
            _ => (at, false),
        };
        if comment {
            fill_with_spaces(&mut uncommented[at..end]);
            fill_with_spaces(&mut code[at..end]);
        } else if end > at + 1 {
            fill_with_spaces(&mut code[at + 1..end - 1]);
        }
        at = end.max(at + 1);
    }
    let text_of = |bytes| String::from_utf8(bytes).expect("whole characters were blanked");
    (text_of(uncommented), text_of(code))
}

fn fill_with_spaces(bytes: &mut [u8]) {
    for byte in bytes.iter_mut().filter(|byte| **byte != b'\n') {
        *byte = b' ';
    }
}

fn find_bytes(bytes: &[u8], from: usize, what: &[u8]) -> usize {
    let rest = &bytes[from..];
    let found = rest.windows(what.len()).position(|window| window == what);
    found.map_or(bytes.len(), |offset| from + offset)
}

fn is_word_start(bytes: &[u8], at: usize) -> bool {
    let before = at.checked_sub(1).map(|before| bytes[before]);
    // `br"…"` and `cr"…"` are raw strings too.
    let before = match before {
        Some(b'b' | b'c') => at.checked_sub(2).map(|before| bytes[before]),
        other => other,
    };
    !before.is_some_and(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Returns the end offset of a block comment, which may contain nested comments.
fn comment_end(bytes: &[u8], from: usize) -> usize {
    let mut depth = 0_usize;
    let mut at = from;
    while at < bytes.len() {
        match &bytes[at..] {
            [b'/', b'*', ..] => (depth, at) = (depth + 1, at + 2),
            [b'*', b'/', ..] => (depth, at) = (depth - 1, at + 2),
            _ => at += 1,
        }
        if depth == 0 {
            break;
        }
    }
    at
}

fn string_end(bytes: &[u8], from: usize) -> usize {
    let mut at = from + 1;
    while at < bytes.len() {
        match bytes[at] {
            b'\\' => at += 2,
            b'"' => return at + 1,
            _ => at += 1,
        }
    }
    bytes.len()
}

/// Returns the end offset of a raw string such as `r"…"` or `r#"…"#`, or `None` for a raw
/// identifier such as `r#type`.
fn raw_string_end(bytes: &[u8], from: usize) -> Option<usize> {
    let marks = bytes[from + 1..].iter().take_while(|byte| **byte == b'#').count();
    let open = from + 1 + marks;
    if bytes.get(open) != Some(&b'"') {
        return None;
    }
    let mut end = vec![b'"'];
    end.resize(1 + marks, b'#');
    Some((find_bytes(bytes, open + 1, &end) + end.len()).min(bytes.len()))
}

/// Returns the end offset of a character literal, or `from` if the quote starts a lifetime.
fn char_end(bytes: &[u8], from: usize) -> usize {
    match &bytes[from + 1..] {
        [b'\\', _, rest @ ..] => {
            let length = rest.iter().position(|byte| *byte == b'\'').unwrap_or(rest.len());
            (from + 3 + length + 1).min(bytes.len())
        }
        // One character of up to four bytes, followed by the closing quote.
        rest => match rest.iter().take(5).skip(1).position(|byte| *byte == b'\'') {
            Some(0) => from + 3,
            Some(more) if rest[0] >= 0x80 => from + 3 + more,
            _ => from,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line_kinds(text: &str) -> Vec<LineKind> {
        Source::new("crates/x/src/a.rs", text).lines().map(|(_, kind, _)| kind).collect()
    }

    fn stripped_code(text: &str) -> String {
        Source::new("a.rs", text).code
    }

    #[test]
    fn comments_and_strings_are_no_code() {
        assert_eq!(stripped_code("a(); // b"), "a();     ");
        assert_eq!(stripped_code("a(/* b /* c */ */);"), "a(               );");
        assert_eq!(stripped_code(r#"a("// \" b");"#), "a(\"       \");");
        assert_eq!(stripped_code("r#\"b\"c\"#;"), "r      #;");
        assert_eq!(stripped_code("r#type;"), "r#type;");
        assert_eq!(stripped_code("br\"b\";x"), "br  \";x");
    }

    #[test]
    fn quotes_of_characters_and_lifetimes_open_no_string() {
        assert_eq!(stripped_code("f('\"', 'x', '\\'', 'é');"), "f(' ', ' ', '  ', '  ');");
        assert_eq!(stripped_code("fn f<'a>(x: &'a str) {}"), "fn f<'a>(x: &'a str) {}");
    }

    #[test]
    fn lines_are_blank_comment_test_or_production() {
        use LineKind::{Blank, Comment, Production, Test};
        let text = "//! A\n\nfn f() {}\n#[cfg(test)]\nmod tests {\n    fn g() {}\n}\nfn h() {}\n";
        let expected = [Comment, Blank, Production, Test, Test, Test, Test, Production];
        assert_eq!(line_kinds(text), expected);
        assert_eq!(line_kinds("let a = \"\n// no comment\n\";\n"), [Production; 3]);
    }

    #[test]
    fn a_test_item_ends_where_it_ends() {
        use LineKind::{Production, Test};
        assert_eq!(
            line_kinds("#[cfg(test)]\nuse a::{b, c};\nfn f() {}\n"),
            [Test, Test, Production]
        );
        assert_eq!(
            line_kinds("#[test]\nfn f(a: [u8; 2]) {\n}\nfn g() {}\n")[2..],
            [Test, Production]
        );
    }

    #[test]
    fn modules_of_tests_are_found() {
        let lib = Source::new("crates/x/src/lib.rs", "#[cfg(test)]\nmod oracle;\nmod real;\n");
        let [module] = &lib.test_modules()[..] else { panic!("expected one module") };
        assert!(module.contains("crates/x/src/oracle.rs"));
        assert!(module.contains("crates/x/src/oracle/deep.rs"));
        assert!(!module.contains("crates/x/src/real.rs"));
    }

    #[test]
    fn words_are_whole_words() {
        let source = Source::new("a.rs", "HashMap MyHashMap HashMapping a.HashMap");
        assert_eq!(source.word_offsets("HashMap").collect::<Vec<_>>(), [0, 32]);
    }
}
