//! Finds tests that Cargo never compiles.

use std::collections::BTreeSet;

use super::Rule;
use super::manifests::members;
use crate::source::Source;
use crate::tree::{Finding, Tree};

const WITHOUT_UNIT_TESTS: (&str, &str) = ("a/Cargo.toml", "[lib]\ntest = false\n");
const TEST: &str = "#[test]\nfn f() {}\n";

/// Every file with a test must be a module of a test binary. In a crate with `test = false`, that
/// requires a `#[path]` attribute in `tests/it`.
pub(crate) const RULE: Rule = Rule {
    name: "unreached-tests",
    check: check_tests_are_reached,
    bad: &[
        &[WITHOUT_UNIT_TESTS, ("a/src/lib.rs", "mod b;"), ("a/src/b.rs", TEST)],
        &[("a/Cargo.toml", "[[bin]]\ntest = false\n"), ("a/src/main.rs", TEST)],
        &[("a/Cargo.toml", ""), ("a/tests/it/main.rs", "// mod b;"), ("a/tests/it/b.rs", TEST)],
    ],
    good: &[
        &[
            ("a/Cargo.toml", ""),
            ("a/src/lib.rs", "mod b;"),
            ("a/src/b.rs", "mod c;"),
            ("a/src/b/c.rs", TEST),
        ],
        &[
            WITHOUT_UNIT_TESTS,
            ("a/tests/it/main.rs", "#[path = \"../../src/b.rs\"]\nmod c;"),
            ("a/src/b.rs", TEST),
        ],
    ],
};

fn check_tests_are_reached(tree: &Tree) -> Vec<Finding> {
    let members = members(tree);
    let mut pending = Vec::new();
    for member in &members {
        let mut roots = vec!["tests/it/main.rs", "tests/real/main.rs"];
        if !member.disables_unit_tests() {
            roots.extend(["src/lib.rs", "src/main.rs"]);
        }
        pending.extend(roots.iter().map(|root| format!("{}/{root}", member.dir)));
    }
    let mut reached = BTreeSet::new();
    while let Some(path) = pending.pop() {
        if let Some(source) = tree.sources().iter().find(|source| source.path == path)
            && reached.insert(path)
        {
            pending.extend(module_files(source));
        }
    }
    let is_unreached = |source: &&Source| {
        ["#[test]", "#[tokio::test"].iter().any(|attribute| source.code.contains(attribute))
            && !reached.contains(&source.path)
            && members.iter().any(|member| source.path.starts_with(&format!("{}/", member.dir)))
    };
    let text = "these tests never run: declare the file in tests/it, with `#[path]` if necessary";
    let unreached = tree.sources().iter().filter(is_unreached);
    unreached.map(|source| Finding::for_file(&source.path, text)).collect()
}

/// Returns the paths at which the modules that a file declares may be.
fn module_files(source: &Source) -> Vec<String> {
    let mut paths = Vec::new();
    for start in source.word_offsets("mod") {
        let rest = &source.code[start + "mod".len()..];
        let Some(name) = rest.lines().next().and_then(|line| line.trim().strip_suffix(';')) else {
            continue;
        };
        let previous_item_end = source.code[..start].rfind([';', '}']).unwrap_or(0);
        let attributes = &source.uncommented[previous_item_end..start];
        match attributes.split_once("#[path = \"").and_then(|(_, rest)| rest.split_once('"')) {
            Some((relative, _)) => paths.push(resolve(&source.path, relative)),
            None => {
                let dir = source.module_dir();
                paths.extend([format!("{dir}/{name}.rs"), format!("{dir}/{name}/mod.rs")]);
            }
        }
    }
    paths
}

/// Resolves a path relative to the directory of `file`.
fn resolve(file: &str, relative: &str) -> String {
    let mut parts: Vec<_> = file.split('/').collect();
    parts.pop();
    for part in relative.split('/') {
        if part == ".." {
            parts.pop();
        } else {
            parts.push(part);
        }
    }
    parts.join("/")
}
