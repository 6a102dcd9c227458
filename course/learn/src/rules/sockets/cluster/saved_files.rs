//! Keeps the files that a learner's cluster wrote at one stage, so that later stages can open them.
//!
//! `saved-data/NAME.json` in the project has the contents of each file of each node.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use serde::{Deserialize, Serialize};

use super::files::{self, FileTree};
use crate::course::Lesson;
use crate::location::detect_lesson;

pub(super) type FilesByNode = BTreeMap<String, FileTree>;

/// A run of this many zeros is stored as its length, which keeps a preallocated file small.
const ZERO_RUN_MIN: usize = 64;

/// The bytes of a file, or of a part of one.
#[derive(Deserialize, Serialize)]
#[serde(untagged)]
enum Contents {
    Text(String),
    Bytes(Vec<u8>),
    Zeros { zeros: usize },
    Parts(Vec<Self>),
}

impl Contents {
    fn encode(bytes: &[u8]) -> Self {
        let literal = |bytes: &[u8]| match std::str::from_utf8(bytes) {
            Ok(text) => Self::Text(text.to_owned()),
            Err(_) => Self::Bytes(bytes.to_vec()),
        };

        let mut parts = Vec::new();
        let (mut start, mut end) = (0, 0);
        for run in bytes.chunk_by(|left, right| left == right) {
            if run[0] == 0 && run.len() >= ZERO_RUN_MIN {
                parts.extend([literal(&bytes[start..end]), Self::Zeros { zeros: run.len() }]);
                start = end + run.len();
            }
            end += run.len();
        }

        let rest = literal(&bytes[start..]);
        if parts.is_empty() {
            return rest;
        }
        parts.push(rest);
        Self::Parts(parts)
    }

    /// Appends the bytes to `file`. Only zeros can exceed the size of the document, so they are
    /// taken from `budget`.
    fn decode(self, file: &mut Vec<u8>, budget: &mut u64) -> io::Result<()> {
        match self {
            Self::Text(text) => file.extend(text.into_bytes()),
            Self::Bytes(bytes) => file.extend(bytes),
            Self::Zeros { zeros } => {
                let left = budget.checked_sub(zeros as u64);
                *budget = left.ok_or_else(|| io::Error::other("it holds more than 1 GiB"))?;
                file.resize(file.len() + zeros, 0);
            }
            Self::Parts(parts) => {
                parts.into_iter().try_for_each(|part| part.decode(file, budget))?;
            }
        }
        Ok(())
    }
}

type Document = BTreeMap<String, BTreeMap<String, Contents>>;

fn relative_path(name: &str) -> String {
    format!("saved-data/{name}.json")
}

pub(super) fn save(project: &Path, name: &str, nodes: FilesByNode) -> io::Result<()> {
    // A later stage's program would replace the very files that it must be able to open.
    let path = project.join(relative_path(name));
    if path.exists() && has_moved_on(project, name) {
        return Ok(());
    }

    let mut document = Document::new();
    for (node, tree) in nodes {
        let encoded = tree.into_iter().map(|(path, bytes)| (path, Contents::encode(&bytes)));
        document.insert(node, encoded.collect());
    }
    let text = serde_json::to_string(&document)? + "\n";

    // An unchanged file keeps its time, so that no editor or watcher reacts to it.
    if fs::read(&path).is_ok_and(|old| old == text.as_bytes()) {
        return Ok(());
    }
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    squall_terminal::files::replace(&path, text.as_bytes())
}

/// Returns whether the project's current lesson comes after the one with this name.
fn has_moved_on(project: &Path, name: &str) -> bool {
    let stages = Lesson::find(name).ok().zip(detect_lesson(project));
    stages.is_some_and(|(saved, current)| current.number() > saved.number())
}

/// Returns `None` if nothing has been saved under this name. An error names the file.
pub(super) fn load(project: &Path, name: &str) -> io::Result<Option<FilesByNode>> {
    let path = relative_path(name);
    match squall_terminal::files::read_text(&project.join(&path)).and_then(|text| parse(&text)) {
        Ok(nodes) => Ok(Some(nodes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(io::Error::other(format!("{path} cannot be read: {error}"))),
    }
}

fn parse(text: &str) -> io::Result<FilesByNode> {
    let document: Document = serde_json::from_str(text)?;
    let mut nodes = FilesByNode::new();
    let mut budget = files::TREE_BYTES_MAX;
    for (node, encoded) in document {
        let tree = nodes.entry(node).or_default();
        for (path, contents) in encoded {
            contents.decode(tree.entry(path).or_default(), &mut budget)?;
        }
        files::check_paths(tree)?;
    }
    Ok(nodes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_and_binary_files_survive_and_a_damaged_document_is_named() {
        let project = tempfile::tempdir().unwrap();
        assert_eq!(load(project.path(), "stage").unwrap(), None);

        let sparse = [&[0xff, 0][..], &vec![0; 1 << 20], b"end"].concat();
        let tree = [("log".to_owned(), b"a\r\n".to_vec()), ("index".to_owned(), sparse)];
        let nodes = FilesByNode::from([("n1".to_owned(), tree.into())]);
        save(project.path(), "stage", nodes.clone()).unwrap();
        assert_eq!(load(project.path(), "stage").unwrap(), Some(nodes));
        assert!(fs::metadata(project.path().join("saved-data/stage.json")).unwrap().len() < 100);

        let huge = r#"{"n1":{"log":{"zeros":2000000000}}}"#;
        for text in ["{\"n1\":", r#"{"n1":{"../log":""}}"#, huge] {
            fs::write(project.path().join("saved-data/stage.json"), text).unwrap();
            let error = load(project.path(), "stage").unwrap_err().to_string();
            assert!(error.starts_with("saved-data/stage.json cannot be read"), "{error}");
        }
    }

    #[test]
    fn checking_an_earlier_stage_again_keeps_its_old_files() {
        let project = tempfile::tempdir().unwrap();
        let save_at = |stage: &str| {
            let current = Lesson::find(stage).unwrap();
            crate::location::write_current_lesson(project.path(), current).unwrap();
            let nodes = FilesByNode::from([(stage.to_owned(), FileTree::new())]);
            save(project.path(), "database-replication", nodes).unwrap();
            load(project.path(), "database-replication").unwrap().unwrap()
        };

        assert!(save_at("database-replication").contains_key("database-replication"));
        assert!(save_at("database-failover").contains_key("database-replication"));
    }
}
