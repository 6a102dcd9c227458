//! Rules for source files.

use super::{Rule, layers};
use crate::source::{LineKind, Source};
use crate::tree::{Finding, Tree};

const PRODUCTION_LINES_MAX: usize = 800;
const LINE_CHARS_MAX: usize = 100;

/// A file with too many lines of production code must be split.
pub(crate) const FILE_LINES: Rule = Rule {
    name: "file-lines",
    check: check_file_length,
    bad: &[&[("squall/src/long.rs", LONG_FILE)]],
    good: &[
        &[("squall/src/long/tests.rs", LONG_FILE)],
        &[("squall/tests/it/large_inputs.rs", LONG_FILE)],
        &[
            ("squall/src/lib.rs", "//! P.\n#[cfg(test)]\nmod long;"),
            ("squall/src/long.rs", LONG_FILE),
        ],
    ],
};

const LONG_FILE: &str = {
    const fn oversized_source() -> [u8; 5 + 2 * (PRODUCTION_LINES_MAX + 1)] {
        let mut text = [b'\n'; 5 + 2 * (PRODUCTION_LINES_MAX + 1)];
        (text[0], text[1], text[2], text[3]) = (b'/', b'/', b'!', b'A');
        let mut at = 5;
        while at < text.len() {
            text[at] = b';';
            at += 2;
        }
        text
    }
    const SOURCE_BYTES: [u8; 5 + 2 * (PRODUCTION_LINES_MAX + 1)] = oversized_source();
    match str::from_utf8(&SOURCE_BYTES) {
        Ok(text) => text,
        Err(_) => panic!("the text is ASCII"),
    }
};

fn check_file_length(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in tree.sources() {
        let lines = source.count_lines(LineKind::Production);
        if lines > PRODUCTION_LINES_MAX {
            let text =
                format!("{lines} production lines exceed the limit of {PRODUCTION_LINES_MAX}");
            findings.push(Finding::for_file(&source.path, text));
        }
    }
    findings
}

/// Lines must be short enough for side-by-side viewing. Links and table rows in comments are
/// exempt, because they cannot be wrapped.
pub(crate) const LINE_WIDTH: Rule = Rule {
    name: "line-width",
    check: check_line_width,
    bad: &[
        &[("squall/src/wide.rs", WIDE_LINE)],
        &[("squall/tests/it/wide.rs", WIDE_LINE)],
        &[("nodes/python/wide.py", WIDE_LINE)],
    ],
    good: &[
        &[("squall/src/wide.rs", LINK_LINE)],
        &[("squall/src/wide.rs", TABLE_LINE)],
        &[("docs/wide.md", WIDE_LINE)],
    ],
};

const WIDE_LINE: &str = "//! This line has one hundred and one characters, which is one more than \
                    it may have, as one can count.";
const TABLE_LINE: &str = "//! | this line is the row of a table in a comment | it is longer than a \
                     line may be, and can't be broken |";
const LINK_LINE: &str = "//! See https://example.org/a/place/whose/address/is/longer/than/a/line/may/be/\
                    and/cannot/be/broken/anywhere.";

fn check_line_width(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in tree.files() {
        if ![".rs", ".py", ".sh", ".js", ".css", ".ci/run"].iter().any(|end| path.ends_with(end)) {
            continue;
        }
        for (number, line) in text.lines().enumerate() {
            let width = line.chars().count();
            let is_row = line.trim_start().trim_start_matches(['/', '!']).starts_with(" | ");
            if width > LINE_CHARS_MAX && !line.contains("://") && !is_row {
                let text = format!("{width} characters exceed the limit of {LINE_CHARS_MAX}");
                findings.push(Finding::at_line(path, number + 1, text));
            }
        }
    }
    findings
}

/// File, directory and module names must describe their contents.
pub(crate) const MODULE_NAMES: Rule = Rule {
    name: "names",
    check: check_module_names,
    bad: &[
        &[("squall/src/util.rs", "//! A\n")],
        &[("squall/src/helpers/mod.rs", "//! A\n")],
        &[("squall/src/run_manager.rs", "//! A\n")],
        &[("squall/src/a.rs", "//! A\nmod common {}\n")],
        &[("nodes/python/utils.py", "\n")],
    ],
    good: &[&[("squall/src/database.rs", "//! A\nmod mutilate {}\n")]],
};

const VAGUE_NAMES: &[&str] = &["util", "helper", "common", "misc", "manager", "data"];

fn check_module_names(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    let says_nothing = |name: &str| {
        let last = name.rsplit('_').next().unwrap_or(name).to_lowercase();
        VAGUE_NAMES.iter().any(|word| last == *word || last.strip_suffix('s') == Some(word))
    };
    for (path, _) in tree.files() {
        let is_code = path.ends_with(".rs") || path.ends_with(".py") || path.ends_with(".js");
        for part in path.split('/').filter(|_| is_code) {
            let name = part.split('.').next().unwrap_or(part);
            if says_nothing(name) {
                let text = format!("{name:?} is too vague: name it after its contents");
                findings.push(Finding::for_file(path, text));
            }
        }
    }
    for source in tree.sources() {
        for place in source.word_offsets("mod ") {
            let name = source.code[place + 4..].split(|c: char| c != '_' && !c.is_alphanumeric());
            let name = name.into_iter().next().unwrap_or_default();
            if says_nothing(name) {
                let text = format!("{name:?} is too vague: name it after its contents");
                findings.push(Finding::at_line(&source.path, source.line_number(place), text));
            }
        }
    }
    findings
}

/// A file must start with a doc comment that describes its purpose.
pub(crate) const MODULE_DOCS: Rule = Rule {
    name: "prose",
    check: check_module_docs,
    bad: &[
        &[("squall/src/lib.rs", "pub mod a;\n")],
        &[("squall/src/lib.rs", "#![no_std]\n//! Prose.\n")],
        &[("squall/src/a.rs", "// Not prose.\nfn f() {}\n")],
        &[("squall/tests/it/main.rs", "mod a;\n")],
    ],
    good: &[&[("squall/src/a/tests.rs", "use super::*;\n")]],
};

fn check_module_docs(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in tree.sources() {
        let must = !source.is_test || source.path.ends_with("/main.rs");
        if must && !source.text.starts_with("//! ") {
            findings.push(Finding::for_file(&source.path, "add a `//!` summary as the first line"));
        }
    }
    findings
}

/// The loader of the system-call layer, which cannot use any crate.
const LOADER: &str = "servers/layer/loader/";
/// No crate that we use wraps seccomp notifications.
const SECCOMP_FILTER: &str = "servers/machines/src/holder/seccomp.rs";
const WASM_IMPORTS: &str = "site/src/imports.rs";

/// Only the loader, the seccomp filter and the WebAssembly imports may use `unsafe`.
pub(crate) const UNSAFE: Rule = Rule {
    name: "unsafe",
    check: check_unsafe,
    bad: &[
        &[("crates/squall-world/src/a.rs", "//! A\nfn f() { unsafe { g() } }\n")],
        &[("crates/squall-world/tests/it/main.rs", "//! A\nunsafe fn f() {}\n")],
    ],
    good: &[
        &[(SECCOMP_FILTER, "//! A\n// SAFETY: why\nfn f() { unsafe { g() } }\n")],
        &[("crates/squall-world/src/a.rs", "//! A\n#![deny(unsafe_code)]\n")],
    ],
};

fn check_unsafe(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in tree.sources() {
        if [SECCOMP_FILTER, WASM_IMPORTS].contains(&&*source.path)
            || source.path.starts_with(LOADER)
        {
            continue;
        }
        for place in source.word_offsets("unsafe") {
            let text = "`unsafe` is allowed only in the loader, the seccomp filter and the imports";
            findings.push(Finding::at_line(&source.path, source.line_number(place), text));
        }
    }
    findings
}

/// Core crates must be `no_std`, so that they run anywhere, and use only integer arithmetic.
pub(crate) const NO_STD: Rule = Rule {
    name: "no-std",
    check: check_no_std,
    bad: &[
        &[("crates/squall-node/src/lib.rs", "//! A\n")],
        &[("systems/gossip/core/src/lib.rs", "//! A\n")],
        &[("crates/squall-node/src/a.rs", "//! A\nuse std::fmt;\n")],
        &[("crates/squall-node/src/a.rs", "//! A\nfn f(a: f64) {}\n")],
    ],
    good: &[&[("crates/squall-node/src/a/tests.rs", "use std::fmt;\n")]],
};

fn check_no_std(tree: &Tree) -> Vec<Finding> {
    let is_core = |source: &Source| layers::is_core(crate_name(&source.path));
    let mut findings = Vec::new();
    for source in tree.sources().iter().filter(|source| is_core(source)) {
        if source.path.ends_with("/src/lib.rs") && !source.code.contains("#![no_std]") {
            findings.push(Finding::for_file(&source.path, "a core crate must be `#![no_std]`"));
        }
    }
    findings.extend(find_in_production_code(
        tree,
        is_core,
        &["std::", "extern crate std"],
        "a core crate may use only `core` and `alloc`",
    ));
    let text = "a core crate must use integers: floating-point results differ between machines";
    findings.extend(find_in_production_code(tree, is_core, &["f32", "f64"], text));
    findings
}

/// Returns the name of the crate that contains `path`, or an empty string for a system.
fn crate_name(path: &str) -> &str {
    let listed = layers::DIRECTORIES
        .iter()
        .find(|(_, directory)| path.starts_with(&format!("{directory}/")));
    let library = path.strip_prefix("crates/").and_then(|rest| rest.split('/').next());
    listed.map(|(name, _)| *name).or(library).unwrap_or_default()
}

/// Reports each occurrence of `words` in the production code of the sources selected by `of`.
fn find_in_production_code(
    tree: &Tree,
    of: impl Fn(&Source) -> bool,
    words: &[&str],
    text: &str,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in tree.sources().iter().filter(|source| of(source)) {
        for word in words {
            let places = source.production_word_offsets(word);
            findings.extend(
                places.map(|at| Finding::at_line(&source.path, source.line_number(at), text)),
            );
        }
    }
    findings
}

/// The crates whose modules are layered: their directories, and their layers from the bottom up.
const MODULE_LAYERS: [(&str, &[&str]); 2] = [
    ("crates/squall-check/src/", &["base", "engines", "models", "foreign", "explain"]),
    ("crates/squall-workbench/src/", &["plan", "run", "verdict", "search", "saved", "trial"]),
];
/// The files of the workbench that belong to no layer.
const WORKBENCH_ROOT_FILES: [&str; 2] = ["lib.rs", "failures.rs"];

/// A layer imports only from itself and the layers below it, and names them in full.
pub(crate) const LAYERS: Rule = Rule {
    name: "module-layers",
    check: check_module_layers,
    bad: &[
        &[("crates/squall-check/src/engines/a.rs", "//! A\nuse crate::models::queue;\n")],
        &[("crates/squall-check/src/base/a.rs", "//! A\nuse crate::queue;\n")],
        &[("crates/squall-workbench/src/plan/a.rs", "//! A\nuse crate::run::build;\n")],
        &[("crates/squall-workbench/src/run/a.rs", "//! A\nuse crate::{plan, verdict};\n")],
        &[("crates/squall-workbench/src/run/a.rs", "//! A\nuse crate::run_with_trace;\n")],
        &[("crates/squall-workbench/src/run/a.rs", "//! A\nuse super::super::verdict;\n")],
        &[("crates/squall-workbench/src/run/mod.rs", "//! A\nuse super::verdict;\n")],
        &[("crates/squall-workbench/src/loose.rs", "//! A\n")],
    ],
    good: &[
        &[("crates/squall-check/src/models/a.rs", "//! A\nuse crate::engines::linear;\n")],
        &[("crates/squall-workbench/src/run/a.rs", "//! A\nuse crate::plan::A;\nuse super::b;\n")],
    ],
};

fn check_module_layers(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (root, layers) in MODULE_LAYERS {
        let layer_of = |path: &str| {
            let name = path.split(|c: char| c != '_' && !c.is_alphanumeric()).next();
            layers.iter().position(|layer| Some(*layer) == name)
        };
        for source in tree.sources() {
            let Some(inside) = source.path.strip_prefix(root) else { continue };
            let Some(own) = layer_of(inside) else {
                if root.contains("workbench") && !WORKBENCH_ROOT_FILES.contains(&inside) {
                    let text = format!("move this file into one of {layers:?}");
                    findings.push(Finding::for_file(&source.path, text));
                }
                continue;
            };
            let depth = inside.trim_end_matches("/mod.rs").split('/').count();
            for prefix in ["crate::", &"super::".repeat(depth)] {
                for place in source.production_word_offsets(prefix) {
                    if layer_of(&source.code[place + prefix.len()..]).is_none_or(|it| it > own) {
                        let text = format!("import through one of {:?}", &layers[..=own]);
                        let line = source.line_number(place);
                        findings.push(Finding::at_line(&source.path, line, text));
                    }
                }
            }
        }
    }
    findings
}
