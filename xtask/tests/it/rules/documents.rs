//! Rules for documentation and other supporting files.

use super::Rule;
use crate::source::find_word;
use crate::tree::{Finding, Tree};

/// The files and directories that the repository must contain.
pub(super) const DOCUMENTS: &[&str] = &[
    ".ci/run",
    "ARCHITECTURE.md",
    "CONTRIBUTING.md",
    "GLOSSARY.md",
    "LICENSE-APACHE",
    "LICENSE-MIT",
    "README.md",
    "docs/trace.md",
    "contributing/decisions",
];

/// The required documents must exist and must not be empty.
pub(crate) const DOCUMENTS_RULE: Rule = Rule {
    name: "documents",
    check: check_required_documents,
    bad: &[&[("GLOSSARY.md", "")], &[("docs/trace.md", " \n")]],
    good: &[],
};

fn check_required_documents(tree: &Tree) -> Vec<Finding> {
    let is_there = |path: &str| match tree.text(path) {
        Some(text) => !text.trim().is_empty(),
        None => tree.contains(path),
    };
    let missing = DOCUMENTS.iter().filter(|path| !is_there(path));
    missing.map(|path| Finding::for_file(path, "is missing or empty")).collect()
}

/// Both license texts must be complete.
pub(crate) const LICENCES_RULE: Rule = Rule {
    name: "licences",
    check: check_licences,
    bad: &[
        &[("LICENSE-MIT", "MIT")],
        &[("LICENSE-APACHE", "Apache License\nVersion 2.0, January 2004\n")],
    ],
    good: &[],
};

fn check_licences(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, sentences) in [
        ("LICENSE-MIT", &["Permission is hereby granted, free of charge,"][..]),
        ("LICENSE-APACHE", &["Apache License", "Version 2.0, January 2004", "APPENDIX:"]),
    ] {
        let text = tree.text(path).unwrap_or_default();
        for sentence in sentences.iter().filter(|sentence| !text.contains(**sentence)) {
            findings.push(Finding::for_file(path, format!("does not contain {sentence:?}")));
        }
    }
    findings
}

/// The README must contain its two commands exactly as users type them, and `.ci/run` must run the
/// same commands as developers do.
pub(crate) const COMMANDS_RULE: Rule = Rule {
    name: "commands",
    check: check_commands,
    bad: &[
        &[("README.md", "# squall\n\ncargo test\n")],
        &[(".ci/run", "#!/bin/bash\nset -euo pipefail\ncargo fmt --all --check\ncargo clippy\n")],
        &[(".ci/run", "cargo fmt --all --check\ncargo clippy\ncargo doc\ncargo test --workspace")],
    ],
    good: &[],
};

fn check_commands(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, needed) in [
        ("README.md", &["cargo run -- demo", "cargo test --workspace"][..]),
        (".ci/run", &["set -euo pipefail", "cargo test --workspace"]),
        (".ci/style.sh", &["cargo fmt --all --check", "cargo clippy", "cargo doc"]),
    ] {
        let text = tree.text(path).unwrap_or_default();
        for words in needed.iter().filter(|words| !text.contains(**words)) {
            findings.push(Finding::for_file(path, format!("does not contain `{words}`")));
        }
    }
    if !tree.is_executable(".ci/run") {
        findings.push(Finding::for_file(".ci/run", "is not executable"));
    }
    findings
}

/// Relative links in Markdown files must point to existing paths.
pub(crate) const LINKS_RULE: Rule = Rule {
    name: "links",
    check: check_links,
    bad: &[
        &[("docs/a.md", "See [the map](../MAP.md).")],
        &[("docs/a.md", "See [this](ARCHITECTURE.md#floors).")],
    ],
    good: &[&[(
        "docs/a.md",
        "[a](../ARCHITECTURE.md#floors) [b](https://example.org) [c](#here)\n\
         [d](../contributing/decisions/)\n```\n[no](link)\n```\n`[no](link)`",
    )]],
};

fn check_links(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in tree.files().filter(|(path, _)| path.ends_with(".md")) {
        let mut in_code = false;
        for (number, line) in text.lines().enumerate() {
            in_code ^= line.trim_start().starts_with("```");
            let spoken = line.split('`').step_by(2).collect::<Vec<_>>().join("``");
            for (at, _) in spoken.match_indices("](").filter(|_| !in_code) {
                let link = spoken[at + 2..].split([')', ' ', '#']).next().unwrap_or_default();
                let is_ours = !link.is_empty() && !link.contains(':');
                if is_ours && !tree.contains(&resolve_link(path, link)) {
                    let text = format!("the link {link} is broken");
                    findings.push(Finding::at_line(path, number + 1, text));
                }
            }
        }
    }
    findings
}

/// Resolves a link in `file` to a path relative to the repository root.
fn resolve_link(file: &str, link: &str) -> String {
    let mut parts = file.split('/').collect::<Vec<_>>();
    parts.pop();
    for part in link.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    parts.join("/")
}

/// JSON examples must parse, either as a single value or as one value per line.
pub(crate) const EXAMPLES_RULE: Rule = Rule {
    name: "examples",
    check: check_json_examples,
    bad: &[
        &[("docs/a.md", "```json\n{\"e\":1,}\n```\n")],
        &[("docs/a.md", "```json\n{\"e\":1}\n{\"e\":…}\n```\n")],
    ],
    good: &[
        &[("docs/a.md", "```json\n{\"e\":1}\n{\"e\":2}\n```\n```sh\n{no}\n```\n")],
        &[("docs/a.md", "```json\n{\n  \"e\": 1\n}\n```\n")],
    ],
};

fn check_json_examples(tree: &Tree) -> Vec<Finding> {
    let is_json = |text: &str| serde_json::from_str::<serde_json::Value>(text).is_ok();
    let mut findings = Vec::new();
    for (path, text) in tree.files().filter(|(path, _)| path.ends_with(".md")) {
        for (place, _) in text.match_indices("```json\n") {
            let example = &text[place + "```json\n".len()..];
            let example = example.split("```").next().unwrap_or(example);
            if !is_json(example) && !example.lines().all(is_json) {
                let line = text[..place].matches('\n').count() + 1;
                findings.push(Finding::at_line(path, line, "the example is not valid JSON"));
            }
        }
    }
    findings
}

/// Decision records must be numbered consecutively from 001, with the number in the title.
pub(crate) const DECISIONS_RULE: Rule = Rule {
    name: "decisions",
    check: check_decision_records,
    bad: &[
        &[("contributing/decisions/003-later.md", "# 003: later\n")],
        &[("contributing/decisions/002-next.md", "# Next\n")],
        &[("contributing/decisions/notes.md", "# Notes\n")],
    ],
    good: &[&[("contributing/decisions/002-next.md", "# 002: next\n")]],
};

fn check_decision_records(tree: &Tree) -> Vec<Finding> {
    let pages = tree.files().filter(|(path, _)| path.starts_with("contributing/decisions/"));
    let mut findings = Vec::new();
    for (place, (path, text)) in pages.enumerate() {
        let number = format!("{:03}", place + 1);
        if !path.starts_with(&format!("contributing/decisions/{number}-")) {
            findings.push(Finding::for_file(path, format!("expected number {number}")));
        } else if !text.starts_with(&format!("# {number}: ")) {
            findings
                .push(Finding::for_file(path, format!("start with `# {number}: ` and a title")));
        }
    }
    findings
}

/// Files must not contain paths specific to the author's machine.
pub(crate) const MACHINE_PATHS_RULE: Rule = Rule {
    name: "machine-paths",
    check: check_machine_specific_paths,
    bad: &[
        &[("README.md", concat!("see /wo", "rk/here"))],
        &[("squall/src/a.rs", concat!("//! A\nconst A: &str = \"/tmp/wt", "-a\";\n"))],
        &[("nodes/a.py", concat!("#!/ro", "ot/bin/python3"))],
    ],
    good: &[&[("README.md", "See https://example.org/network/page and /tmp/store.")]],
};

fn check_machine_specific_paths(tree: &Tree) -> Vec<Finding> {
    let needles = [
        concat!("/wo", "rk/"),
        concat!("/tmp/wt", "-"),
        concat!("/tmp/tar", "get"),
        concat!("/ro", "ot/"),
    ];
    let mut findings = Vec::new();
    for (path, text) in tree.files() {
        for (number, line) in text.lines().enumerate() {
            if let Some(needle) = needles.iter().find(|needle| line.contains(**needle)) {
                let text = format!("{needle} is a machine-specific path");
                findings.push(Finding::at_line(path, number + 1, text));
            }
        }
    }
    findings
}

/// Unfinished work must be recorded as an assertion of the current behavior, marked `fixme:`.
pub(crate) const TODO_MARKERS_RULE: Rule = Rule {
    name: "open-ends",
    check: check_todo_markers,
    bad: &[
        &[("squall/src/a.rs", concat!("//! A\n// TO", "DO: more\n"))],
        &[("docs/trace.md", concat!("# T\n\nFIX", "ME\n"))],
        &[("nodes/a.py", concat!("# TO", "DO(me) more\n"))],
    ],
    good: &[&[(
        "squall/src/a.rs",
        "//! A\n// fixme: the second reply is lost\nlet MASTODON = 1;\n",
    )]],
};

fn check_todo_markers(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    // The recorded output of other programs, such as TAP, may have these words.
    // Starters mark the learner's work with them, and texts quote that marker.
    let is_exempt = |path: &str| {
        ["/recordings/", "/starter/", "/tour.toml", "/lesson.md"]
            .iter()
            .any(|part| path.contains(part))
    };
    for (path, text) in tree.files().filter(|(path, _)| !is_exempt(path)) {
        for (number, line) in text.lines().enumerate() {
            for word in [concat!("TO", "DO"), concat!("FIX", "ME")] {
                if find_word(line, word).next().is_some() && !line.contains(&format!("`{word}")) {
                    let text = format!("{word}: fix it, or assert current behavior with `fixme:`");
                    findings.push(Finding::at_line(path, number + 1, text));
                }
            }
        }
    }
    findings
}
