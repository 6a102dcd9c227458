//! Runs the examples in `docs/testing.md` exactly as written.

use std::fs;
use std::path::Path;

use crate::shell::{SQUALL, Shell};
use crate::starters::run_shell_command;

const PAGE: &str = include_str!("../../../docs/testing.md");

/// Returns the first code block in `page` that is in `language` and contains `word`.
pub(crate) fn find_code_block<'p>(page: &'p str, language: &str, word: &str) -> &'p str {
    let fence = format!("```{language}\n");
    let mut pieces = page.split(&fence).skip(1).map(|rest| rest.split_once("```").unwrap().0);
    pieces.find(|piece| piece.contains(word)).unwrap()
}

/// Runs a shell command with `squall` on the `PATH`.
fn run_with_squall_on_path(command: &str, shell: &Shell) -> bool {
    let dir = Path::new(SQUALL).parent().unwrap().display();
    run_shell_command(&format!("PATH='{dir}':$PATH; {command}"), &shell.path(""))
}

#[test]
fn documented_python_tests_and_ci_job_work() {
    let shell = Shell::new();
    shell.run("new python broadcast --dir .").assert_code(0);
    fs::write(shell.path("test_node.py"), find_code_block(PAGE, "python", "test_alone")).unwrap();
    // Use pytest if it is installed. The fallback calls the same functions.
    let runner = if run_shell_command("pytest --version", &shell.path("")) {
        "pytest -q"
    } else {
        "python3 -c 'import test_node as t; t.test_alone(); \
         t.test_every_request_is_answered_in_time()'"
    };
    assert!(run_with_squall_on_path(runner, &shell));
    assert!(run_with_squall_on_path(find_code_block(PAGE, "sh", "--junit"), &shell));
    assert!(shell.read("storm.xml").contains("failures=\"0\""));

    // Both examples must fail for a buggy node.
    let node = shell.read("node.py").replace("broadcast_ok", "broadcast_oh");
    fs::write(shell.path("node.py"), node).unwrap();
    assert!(!run_with_squall_on_path(runner, &shell));
    assert!(!run_with_squall_on_path(find_code_block(PAGE, "sh", "--junit"), &shell));
}
