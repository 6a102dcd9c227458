//! Rules for tests.

use super::Rule;
use crate::source::{LineKind, Source, find_word};
use crate::tree::{Finding, Tree};

const INLINE_TEST_LINES_MAX: usize = 150;

/// Long test modules must be in a separate file.
pub(crate) const INLINE_TESTS: Rule = Rule {
    name: "inline-tests",
    check: check_inline_tests,
    bad: &[&[("squall/src/a.rs", LONG_INLINE_TESTS)]],
    good: &[&[("squall/src/a/tests.rs", LONG_INLINE_TESTS)]],
};

const LONG_INLINE_TESTS: &str = concat!(
    "//! A\n#[cfg(test)]\nmod tests {\n",
    "a\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\n",
    "a\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\n",
    "a\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\n",
    "a\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\n",
    "a\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\na\n",
    "}\n",
);

fn check_inline_tests(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in tree.sources().iter().filter(|source| !source.is_test) {
        let lines = source.count_lines(LineKind::Test);
        if lines > INLINE_TEST_LINES_MAX {
            let text = format!("{lines} lines of inline tests: move them to a `tests.rs` file");
            findings.push(Finding::for_file(&source.path, text));
        }
    }
    findings
}

/// A crate may have one integration test binary, plus one for tests that need processes, sockets or
/// real time.
pub(crate) const TEST_BINARIES: Rule = Rule {
    name: "test-binaries",
    check: check_test_binaries,
    bad: &[
        &[("crates/squall-disk/tests/round_trip.rs", "//! A\n")],
        &[("crates/squall-disk/tests/slow/main.rs", "//! A\n")],
        &[("squall/tests/it/deep/main.rs", "//! A\n"), ("squall/tests/other.rs", "//! A\n")],
    ],
    good: &[
        &[("crates/squall-disk/tests/real/main.rs", "//! A\n")],
        &[("crates/squall-disk/tests/it/codec.rs", "//! A\n")],
    ],
};

fn check_test_binaries(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, _) in tree.files().filter(|(path, _)| path.ends_with(".rs")) {
        let Some((dir, file)) = path.split_once("/tests/") else { continue };
        let is_binary = !file.contains('/')
            || file.split_once('/').is_some_and(|(_, inside)| inside == "main.rs");
        let is_crate = tree.contains(&format!("{dir}/Cargo.toml"));
        if is_crate && is_binary && !["it/main.rs", "real/main.rs"].contains(&file) {
            let text = "each binary is linked separately: move this into tests/it or tests/real";
            findings.push(Finding::for_file(path, text));
        }
    }
    findings
}

/// A test may be ignored only because it needs a tool or is slow. `.ci/run --full` runs it.
pub(crate) const IGNORE_REASONS: Rule = Rule {
    name: "ignore",
    check: check_ignore_reasons,
    bad: &[
        &[("squall/tests/it/main.rs", "//! A\n#[test]\n#[ignore]\nfn f() {}\n")],
        &[("squall/src/a.rs", "//! A\n#[test]\n#[ignore = \"flaky\"]\nfn f() {}\n")],
        &[("squall/src/a.rs", "//! A\n#[test]\n#[cfg_attr(windows, ignore)]\nfn f() {}\n")],
    ],
    good: &[
        &[("squall/src/a.rs", "//! A\n// #[ignore] is not used.\nfn ignore() {}\n")],
        &[("squall/src/a.rs", "//! A\n#[test]\n#[ignore = \"needs Go\"]\nfn f() {}\n")],
        &[("squall/src/a.rs", "//! A\n#[test]\n#[ignore = \"slow: 500 seeds\"]\nfn f() {}\n")],
    ],
};

fn check_ignore_reasons(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in tree.sources() {
        for place in source.word_offsets("ignore") {
            let line_start = source.code[..place].rfind('\n').map_or(0, |at| at + 1);
            let line = source.code[line_start..place].trim_start();
            let reason = source.text[place..].strip_prefix("ignore = \"").unwrap_or_default();
            let is_explained = reason.starts_with("needs ") || reason.starts_with("slow: ");
            if (line == "#[" || line.starts_with("#[cfg_attr(")) && !is_explained {
                let text = "give a reason that starts with `needs ` or `slow: `; for a known bug, \
                            assert the current behavior, marked `fixme:`";
                findings.push(Finding::at_line(&source.path, source.line_number(place), text));
            }
        }
    }
    findings
}

/// In-process tests must not wait. Tests that need real time belong in `tests/real`.
pub(crate) const TIME_IN_TESTS: Rule = Rule {
    name: "time-in-tests",
    check: check_real_time_use,
    bad: &[
        &[("squall/tests/it/main.rs", "//! A\nfn f() { std::thread::sleep(A); }\n")],
        &[("squall/tests/it/a.rs", "async fn f() { tokio::time::sleep(A).await; }\n")],
        &[("squall/tests/it/a.rs", "use std::thread::{self, sleep};\n")],
        &[("squall/tests/it/a.rs", "fn f() { Instant::now(); }\n")],
        &[("squall/src/a.rs", "//! A\n#[test]\nfn f() { thread::sleep(A); }\n")],
    ],
    good: &[
        &[("squall/tests/real/main.rs", "//! A\nfn f() { std::thread::sleep(A); }\n")],
        &[("squall/tests/it/a.rs", "async fn f(cx: Cx) { cx.sleep(A).await; }\n")],
        &[("squall/src/a.rs", "//! A\nfn f() { thread::sleep(A); }\n")],
    ],
};

fn check_real_time_use(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in tree.sources().iter().filter(|source| !source.path.contains("/tests/real/")) {
        for word in ["thread::sleep", "time::sleep", "Instant::now", "SystemTime::now"] {
            for place in source.word_offsets(word).filter(|&place| source.is_test_at(place)) {
                let text = format!("{word}: tests that need real time belong in tests/real");
                findings.push(Finding::at_line(&source.path, source.line_number(place), text));
            }
        }
        for place in source.word_offsets("use ").filter(|&place| source.is_test_at(place)) {
            let import = source.code[place..].split(';').next().unwrap_or_default();
            let slow = import.contains("thread::") || import.contains("time::");
            if slow && import.contains('{') && find_word(import, "sleep").next().is_some() {
                let text = "sleep: tests that need real time belong in tests/real";
                findings.push(Finding::at_line(&source.path, source.line_number(place), text));
            }
        }
    }
    findings
}

/// Tests must not use fixed ports, so that two test runs can execute concurrently.
pub(crate) const FIXED_PORTS: Rule = Rule {
    name: "fixed-ports",
    check: check_fixed_ports,
    bad: &[
        &[("squall/tests/it/a.rs", concat!("const A: &str = \"127.0.0.1", ":8080\";\n"))],
        &[("squall/tests/real/main.rs", concat!("//! A\nf(\"localhost", ":9000/path\");\n"))],
        &[("squall/tests/real/main.rs", concat!("//! A\nf((\"127.0.0.1", "\", 8080));\n"))],
        &[("squall/src/a.rs", concat!("//! A\n#[test]\nfn f() { g(\"[::1]", ":80\"); }\n"))],
    ],
    good: &[
        &[("squall/tests/it/a.rs", "const A: [&str; 2] = [\"127.0.0.1:0\", \"[::1]\"];\n")],
        &[("squall/tests/it/a.rs", "f((\"127.0.0.1\", 0));\n")],
        &[("squall/tests/it/a.rs", concat!("// for example 127.0.0.1", ":8080\n"))],
    ],
};

fn check_fixed_ports(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in tree.sources() {
        for host in ["127.0.0.1", "localhost", "0.0.0.0", "[::1]", "[::]"] {
            for (place, _) in source.uncommented.match_indices(host) {
                let port = parse_port(&source.uncommented[place + host.len()..]);
                if source.is_test_at(place) && port.is_some_and(|port| port != 0) {
                    findings.push(port_finding(source, place));
                }
            }
        }
    }
    findings
}

fn port_finding(source: &Source, place: usize) -> Finding {
    let text = "fixed ports can collide: bind to port 0 and query the assigned port";
    Finding::at_line(&source.path, source.line_number(place), text)
}

/// Parses the port that follows a host, written as `:8080` or `", 8080`.
fn parse_port(rest: &str) -> Option<u32> {
    let rest = rest.strip_prefix(':').or_else(|| rest.strip_prefix("\", "))?;
    let digits = rest.find(|c: char| !c.is_ascii_digit()).unwrap_or(rest.len());
    rest[..digits].parse().ok()
}
