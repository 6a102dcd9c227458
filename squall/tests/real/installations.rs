//! An installation or a build that was interrupted, or has failed, is repeated by the next check.

use std::env;
use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::process::Stdio;
use std::time::SystemTime;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use squall_harness::wait_until;

use crate::shell::{CommandOutput, Shell};

const CHECK: &str = "learn check --star 1";
/// The ways in which a tool's first run can end early. Its parent is squall.
const ENDINGS: [&str; 3] = ["kill -KILL $PPID; exit 137", "kill -INT $PPID; exit 130", "exit 1"];

/// Checks the lesson, with `script` in place of the command `tool`.
fn check_with_tool(shell: &Shell, tool: &str, script: &str) -> CommandOutput {
    let tools = shell.path(".tools");
    fs::create_dir_all(&tools).unwrap();
    fs::write(tools.join(tool), format!("#!/bin/sh\n{script}\n")).unwrap();
    fs::set_permissions(tools.join(tool), Permissions::from_mode(0o755)).unwrap();

    let mut check = shell.command(CHECK);
    check.env("PATH", format!("{}:{}", tools.display(), env::var("PATH").unwrap()));
    CommandOutput::from_output(CHECK, check.output().unwrap())
}

/// Like npm, the script skips a package that exists. Its build fails, which ends the check.
fn imitate_npm(ending: &str) -> String {
    format!(
        "[ $1 = install ] || exit 1
         cd node_modules
         [ ! -e @types/node ] || exit 0
         mkdir -p @types/node .bin && touch @types/node/package.json .bin/tsc
         {ending}
         echo complete > @types/node/index.d.ts"
    )
}

#[test]
fn a_partial_package_is_installed_again_and_the_learners_own_is_kept() {
    for ending in ENDINGS {
        let shell = Shell::new();
        shell.run("learn start queue-leases --lang typescript --dir .").assert_code(0);
        let own = shell.path("node_modules/own");
        fs::create_dir_all(&own).unwrap();
        File::open(&own).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();

        check_with_tool(&shell, "npm", &imitate_npm(ending));
        check_with_tool(&shell, "npm", &imitate_npm(""));

        assert_eq!(shell.read("node_modules/@types/node/index.d.ts"), "complete\n", "{ending}");
        assert!(own.is_dir(), "{ending}");
    }
}

#[test]
fn a_truncated_go_program_is_built_again() {
    // Like Go, the script skips an executable that exists.
    let imitate_go = |ending| {
        format!(
            "[ $1 = build ] && [ ! -e node ] || exit 1
             touch node && chmod +x node
             {ending}
             echo complete > log; exit 1"
        )
    };

    for ending in ENDINGS {
        let shell = Shell::new();
        shell.run("learn start echo --lang go --dir .").assert_code(0);

        check_with_tool(&shell, "go", &imitate_go(ending));
        assert!(!shell.path("log").exists());
        check_with_tool(&shell, "go", &imitate_go(""));
        assert_eq!(shell.read("log"), "complete\n", "{ending}");
    }
}

#[test]
#[ignore = "needs Python's ensurepip"]
fn a_venv_whose_creation_was_interrupted_is_completed() {
    for signal in [Signal::SIGINT, Signal::SIGKILL] {
        let shell = Shell::new();
        shell.run("learn start 36 --lang python --dir .").assert_code(0);
        let mut check = shell.command("learn check --rules");
        let check = check.stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
        let mut check = check.spawn().unwrap();

        wait_until("the first files of pip", || {
            let mut versions = shell.path(".venv/lib").read_dir().into_iter().flatten().flatten();
            versions.any(|version| version.path().join("site-packages/pip").exists())
        });
        killpg(Pid::from_raw(check.id().cast_signed()), signal).unwrap();
        check.wait().unwrap();

        shell.run("learn check --rules").assert_stdout_contains("server.py");
        assert_eq!(shell.read(".venv/.squall-installed"), shell.read("requirements.txt"));
        assert!(shell.path(".venv/bin/pip").exists() && shell.path(".venv/bin/activate").exists());
    }
}
