//! `squall new` creates starter files and never overwrites existing ones.

use std::fs;

use crate::shell::Shell;

#[test]
fn starter_has_a_description_and_next_steps() {
    let shell = Shell::new();
    let ended = shell.run("new python broadcast");
    ended.assert_code(0).assert_stdout_contains("squall test -w broadcast --bin ./node.py");
    let node = shell.read("broadcast/node.py");
    assert!(node.starts_with("#!/usr/bin/env python3\n\"\"\"Accepts values"), "{node}");
    assert!(node.lines().count() <= 40, "{node}");
    assert!(shell.read("broadcast/README.md").contains("squall test -w broadcast"));
}

#[test]
fn existing_files_are_never_overwritten() {
    let shell = Shell::new();
    fs::create_dir(shell.path("mine")).unwrap();
    fs::write(shell.path("mine/README.md"), "my own").unwrap();
    let ended = shell.run("new go echo --dir mine");
    ended.assert_code(73);
    assert!(ended.stderr.contains("mine/README.md already exists"), "{ended:?}");
    assert_eq!(fs::read_dir(shell.path("mine")).unwrap().count(), 1);
    assert_eq!(shell.read("mine/README.md"), "my own");
}
