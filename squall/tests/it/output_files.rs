//! An output replaces only squall's earlier output, and a failed write leaves the earlier state.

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
fn an_output_flag_refuses_another_file_of_the_same_format_before_any_work() {
    let shell = Shell::new();
    shell.run(TEST).assert_code(0);
    shell.run("learn start echo --lang python --dir ada").assert_code(0);
    let xml = |root| format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n{root}\n");
    let report = xml("<testsuites>\n  <testsuite name=\"squall\" tests=\"0\"/>\n</testsuites>");

    for (command, name, text) in [
        ("test echo --junit", "pom.xml", &*xml("<project/>")),
        ("hunt echo --junit", "pytest.xml", &report),
        ("learn grade ada --junit", "jest.xml", &report),
        ("learn grade ada --csv", "marks.csv", "student,lesson,mark\nada,01-echo,A\n"),
        ("view --out", "notes.html", "<!DOCTYPE html>\n<title>squall</title><p>My notes"),
        ("check store/latest/history.edn --core", "package.json", "{}\n"),
        ("check store/latest/history.edn --core", "mine.jsonl", "{\"v\":1,\"type\":\"history\"}\n"),
    ] {
        fs::write(shell.path(name), text).unwrap();
        let output = shell.run(&format!("{command} {name}"));

        assert!(output.assert_code(64).stderr.contains("a file that is not"), "{output:#?}");
        assert_eq!((&*output.stdout, &*shell.read(name)), ("", text));
    }
}

#[test]
fn an_output_flag_replaces_an_empty_file_and_then_its_own_output() {
    let shell = Shell::new();
    let history = "{:process 0 :type :invoke :f :read :value nil}\n\
                   {:process 0 :type :ok :f :read :value 7}\n";
    fs::write(shell.path("bad.edn"), history).unwrap();

    for (command, name, code) in [
        ("test echo --time-limit 1 --junit", "report", 0),
        ("view --out", "page", 0),
        ("check bad.edn --model register --core", "core", 1),
    ] {
        fs::write(shell.path(name), "").unwrap();
        for _ in 0..2 {
            shell.run(&format!("{command} {name}")).assert_code(code);
            assert_ne!(shell.read(name), "", "{command}");
        }
    }
}

#[test]
fn a_users_file_is_kept_even_under_a_name_that_squall_chooses() {
    let shell = Shell::new();
    shell.run("learn start 7 --lang python --dir .").assert_code(0);

    for (line, name) in [
        ("man .", "squall-hunt.1"),
        ("learn storm", "storm.json"),
        ("learn fixture dictionary .", "data.verb"),
        ("learn fixture app --host n1 --collector 127.0.0.1:0 --log app.log", "app.log"),
    ] {
        fs::write(shell.path(name), "mine\n").unwrap();
        let count = shell.path("").read_dir().unwrap().count();

        assert!(shell.run(line).assert_code(73).stderr.contains(name), "{line}");
        assert_eq!(shell.read(name), "mine\n");
        assert_eq!(shell.path("").read_dir().unwrap().count(), count, "{line}");
    }

    for _ in 0..2 {
        shell.run("man pages").assert_code(0);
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
    shell.run("view --out page.html").assert_code(0);
    let earlier = shell.read("page.html");

    run_with_file_size_limit(&shell, 8, "view --out page.html").assert_code(73);
    assert_eq!(shell.read("page.html"), earlier);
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

#[test]
fn a_start_that_was_interrupted_after_its_last_starter_file_can_be_repeated() {
    const START: &str = "learn start echo --lang python --dir ada";
    let shell = Shell::new();
    shell.run(START).assert_code(0);
    let marker = shell.read("ada/squall-lesson.txt");
    fs::remove_file(shell.path("ada/squall-lesson.txt")).unwrap();

    shell.run(START).assert_code(0);
    assert_eq!(shell.read("ada/squall-lesson.txt"), marker);
    shell.run(START).assert_code(73);
}
