//! The README's two commands must share one build.

use std::collections::BTreeSet;

use xtask::measure::Program;

/// Returns each crate of a build, with its enabled features.
fn crates_with_features(selection: &[&str]) -> BTreeSet<String> {
    let flags = ["tree", "--frozen", "--prefix=none", "--format={p} [{f}]"];
    let tree = Program::new(env!("CARGO")).args(flags).args(selection).current_dir(&xtask::root());
    let output = tree.run_checked().expect("cargo lists the dependencies").stdout;
    output.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn the_tests_reuse_every_crate_of_the_first_command() {
    let (binary, tests) =
        (crates_with_features(&["--edges=no-dev"]), crates_with_features(&["--workspace"]));
    assert!(binary.iter().any(|line| line.starts_with("squall-raft ")), "{binary:?}");
    let rebuilt: Vec<_> = binary.difference(&tests).collect();
    assert!(
        rebuilt.is_empty(),
        "the tests enable more features of {rebuilt:#?}; add them to squall/Cargo.toml"
    );
}
