//! An output never replaces an input, and a failed write leaves the earlier state.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};

use crate::saved_runs::run_with_file_size_limit;
use crate::shell::Shell;

const TEST: &str = "test echo --time-limit 1 --seed 1";

#[test]
fn an_output_flag_does_not_overwrite_the_program() {
    let shell = Shell::new();
    shell.run(TEST).assert_code(0);
    shell.run("learn start echo --lang python --dir ada").assert_code(0);
    let read_sources = || [shell.read("ada/node.py"), shell.read("ada/squall.py")];
    let sources = read_sources();
    symlink("ada/node.py", shell.path("soft.xml")).unwrap();
    fs::hard_link(shell.path("ada/node.py"), shell.path("hard.xml")).unwrap();

    for command in [
        "test echo --bin ada/node.py --junit",
        "test echo --bin python3 ada/node.py --junit",
        "hunt echo --bin ada --junit",
        "learn grade ada --csv",
        "learn grade ada --junit",
        "view --out",
    ] {
        for name in ["ada/node.py", "ada/../ada/node.py", "soft.xml", "hard.xml", "ada/squall.py"] {
            let output = shell.run(&format!("{command} {name}"));
            assert!(output.assert_code(64).stderr.contains("would overwrite"), "{output:#?}");
            assert_eq!(read_sources(), sources);
        }
    }
}

#[test]
fn an_output_flag_does_not_overwrite_a_plan_or_a_history() {
    let shell = Shell::new();
    shell.run(TEST).assert_code(0);
    fs::hard_link(shell.path("store/latest/plan.json"), shell.path("plan.html")).unwrap();
    fs::hard_link(shell.path("store/latest/history.edn"), shell.path("core.jsonl")).unwrap();
    fs::write(shell.path("cluster.xml"), "").unwrap();

    for line in [
        "view --out plan.html",
        "view --out store/latest/trace.jsonl",
        "check store/latest/history.edn --core core.jsonl",
        "test --cluster cluster.xml --junit ./cluster.xml",
    ] {
        let output = shell.run(line);
        assert!(output.assert_code(64).stderr.contains("an input of this"), "{output:#?}");
    }
}

#[test]
fn a_replaced_report_keeps_its_link_and_its_permissions() {
    let shell = Shell::new();
    symlink("report", shell.path("link")).unwrap();
    shell.run(&format!("{TEST} --junit link")).assert_code(0);
    fs::set_permissions(shell.path("report"), Permissions::from_mode(0o640)).unwrap();

    shell.run("test echo --time-limit 1 --seed 2 --junit link").assert_code(0);
    assert!(shell.path("link").is_symlink() && shell.read("report").contains("seed 0x2"));
    assert_eq!(shell.path("report").metadata().unwrap().permissions().mode() & 0o777, 0o640);
}

#[test]
fn a_page_can_go_to_a_pipe_or_a_redirection() {
    let shell = Shell::new();
    shell.run(TEST).assert_code(0);
    shell.run("view --out page.html").assert_code(0);
    assert_eq!(shell.run("view --out /dev/stdout").stdout, shell.read("page.html"));

    let file = File::create(shell.path("redirected")).unwrap();
    shell.command("view --out /dev/stdout").stdout(file).output().unwrap();
    assert_eq!(shell.read("redirected"), shell.read("page.html"));
}

#[test]
fn a_full_disk_leaves_the_earlier_page_whole() {
    let shell = Shell::new();
    shell.run(TEST).assert_code(0);
    fs::write(shell.path("page.html"), "earlier").unwrap();

    run_with_file_size_limit(&shell, 8, "view --out page.html").assert_code(73);
    assert_eq!(shell.read("page.html"), "earlier");
    assert_eq!(shell.path("").read_dir().unwrap().count(), 2, "a temporary file is left");
}

#[test]
fn a_starter_can_be_created_again_after_a_full_disk() {
    for line in [
        "learn start echo --lang python",
        "learn start queue-leases --lang python",
        "learn start election --from-scratch",
        "new python echo",
        "new python worker",
        "new cluster shop",
    ] {
        let shell = Shell::new();
        run_with_file_size_limit(&shell, 2, line).assert_code(73);
        assert_eq!(shell.path("").read_dir().unwrap().count(), 0, "{line}");
        shell.run(line).assert_code(0);
    }
}

#[test]
fn an_interrupted_starter_is_completed_but_an_edited_one_is_not_touched() {
    let shell = Shell::new();
    shell.run("new python echo").assert_code(0);
    fs::remove_file(shell.path("echo/squall.py")).unwrap();
    shell.run("new python echo").assert_code(0);

    fs::remove_file(shell.path("echo/squall.py")).unwrap();
    fs::write(shell.path("echo/node.py"), "mine").unwrap();
    shell.run("new python echo").assert_code(73);
    assert_eq!(shell.read("echo/node.py"), "mine");
}
