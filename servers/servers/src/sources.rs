//! Describes the application's lines for `activity.jsonl`, and saves the code around them for the
//! page. The rest of a file is not saved, since that is where its settings are.

use std::ops::Range;
use std::path::Path;
use std::{fs, io};

use serde_json::{Value, json};
use squall_collections::{SortedMap, SortedSet};
use squall_machines::SourceLine;
use squall_terminal::secrets::Masker;

const SOURCES_FILE: &str = "sources.json";
/// The rest of a longer statement is left out.
const STATEMENT_CHARS_MAX: usize = 160;
/// Of a longer function or class, only this many lines are saved on each side of a line that ran.
const CONTEXT_LINES_MAX: usize = 30;
/// The first of the lines that are left out. The others are empty.
const GAP: &str = "…";

/// The files that have run, by node and path.
#[derive(Default)]
pub(crate) struct Sources(SortedMap<String, SortedMap<String, SourceFile>>);

struct SourceFile {
    /// All its lines, without their secrets.
    lines: Vec<String>,
    /// The indexes of the lines that the activity refers to.
    used: SortedSet<usize>,
}

impl Sources {
    pub(crate) fn describe(&mut self, node: &str, lines: &[SourceLine]) -> Value {
        let files = self.0.entry(node.to_owned()).or_default();
        let describe = |SourceLine { file, line, source, .. }: &SourceLine| {
            let code = source.as_ref().and_then(|source| {
                let known = files.entry(file.clone()).or_insert_with(|| SourceFile::new(source));
                known.use_statement(line.checked_sub(1)? as usize)
            });
            json!({ "file": file, "line": line, "code": code.unwrap_or_default(), "effect": "" })
        };
        lines.iter().map(describe).collect()
    }

    pub(crate) fn write(&self, logs: &Path) -> io::Result<()> {
        let excerpts = |files: &SortedMap<String, SourceFile>| {
            Value::from_iter(files.iter().map(|(path, file)| (path.clone(), file.excerpt())))
        };
        let nodes = Value::from_iter(self.0.iter().map(|(node, files)| (node, excerpts(files))));
        fs::write(logs.join(SOURCES_FILE), nodes.to_string())
    }
}

impl SourceFile {
    fn new(source: &str) -> Self {
        let lines = Masker::new().source(source).lines().map(str::to_owned).collect();
        Self { lines, used: SortedSet::new() }
    }

    /// Returns the statement at a line's index, unless the file is shorter.
    fn use_statement(&mut self, index: usize) -> Option<String> {
        self.lines.get(index)?;
        self.used.insert(index);
        Some(join_statement(&self.lines[index..]))
    }

    /// Returns the code around the used lines. Each line keeps its number.
    fn excerpt(&self) -> Vec<&str> {
        let mut excerpt = Vec::new();
        for block in self.used.iter().map(|index| self.block_around(*index)) {
            if excerpt.len() < block.start {
                excerpt.push(GAP);
                excerpt.resize(block.start, "");
            }
            let new = self.lines.get(excerpt.len()..block.end).unwrap_or_default();
            excerpt.extend(new.iter().map(String::as_str));
        }
        if self.lines[excerpt.len()..].iter().any(|line| !line.is_empty()) {
            excerpt.push(GAP);
        }
        excerpt
    }

    /// Returns the top-level function, class or statement with this line, judging by indentation.
    fn block_around(&self, index: usize) -> Range<usize> {
        let is_top_level = |index: &usize| {
            self.lines[*index]
                .starts_with(|first: char| !first.is_whitespace() && !")]}".contains(first))
        };
        let earliest = index.saturating_sub(CONTEXT_LINES_MAX);
        let latest = self.lines.len().min(index + 1 + CONTEXT_LINES_MAX);
        let start = (earliest..=index).rfind(is_top_level).unwrap_or(earliest);
        start..(index + 1..latest).find(is_top_level).unwrap_or(latest)
    }
}

/// Returns the first line, with the following ones that hold the arguments of its call.
fn join_statement(lines: &[String]) -> String {
    let mut text = String::new();
    for line in lines.iter().map(|it| it.trim()) {
        if !text.is_empty() && !text.ends_with('(') && !line.starts_with(')') {
            text.push(' ');
        }
        text.push_str(line);

        if let Some((end, _)) = text.char_indices().nth(STATEMENT_CHARS_MAX) {
            return format!("{}…", &text[..end]);
        }
        // A brace opens the body of a callback.
        if text.matches('(').count() <= text.matches(')').count() || text.ends_with('{') {
            break;
        }
    }
    text
}
