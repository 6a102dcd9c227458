//! The plan of simulated servers as a regression test, in another checkout and another shell.

use std::fs;

use serde_json::Value;

use super::shell_with_set_servers;
use crate::shell::{CommandOutput, Shell};

const SETTINGS: &str = r#"rate = 5
check = "date +%s.%N; echo $SQUALL_HISTORY"
faults = [{ do = "power", at = "2s", for = "1s" }]"#;
/// The server logs its directory and the size of its environment, so both are part of the hash.
const RUN: &str = "run = \"realpath server.py; env | wc -c; exec";
const SECRETS: [(&str, &str); 5] = [
    ("DB_PASSWORD", "swordfish"),
    ("DATABASE_URL", "postgres://app:marlin@db/shop"),
    ("DEPLOY", "q7Lx0aP2vN8s"),
    ("TENANT", "3f2b8c1e-9d4a-4b6f-8e2a-7c5d1f0b9a3e"),
    ("JAVA_OPTS", "-Dstore.password=tuna"),
];

fn checkout() -> Shell {
    let shell = shell_with_set_servers(1, "$STORAGE plain", SETTINGS);
    fs::create_dir(shell.path(".git")).unwrap();
    edit(&shell, "test.toml", "run = \"exec", RUN);
    shell
}

fn edit(shell: &Shell, file: &str, old: &str, new: &str) {
    assert!(shell.read(file).contains(old));
    fs::write(shell.path(file), shell.read(file).replace(old, new)).unwrap();
}

fn run_with(shell: &Shell, variables: &[(&str, &str)], line: &str) -> CommandOutput {
    let output = shell.command(line).envs(variables.iter().copied()).output();
    CommandOutput::from_output(line, output.unwrap())
}

/// Puts the cluster file into `DIR/app`, and the server into `DIR/lib`.
fn copy_project(shell: &Shell, dir: &str) {
    for (file, into) in [("test.toml", "app"), ("server.py", "lib")] {
        let text = shell.read(file).replace("server.py", "$PWD/../lib/server.py");
        fs::create_dir_all(shell.path(&format!("{dir}/{into}"))).unwrap();
        fs::write(shell.path(&format!("{dir}/{into}/{file}")), text).unwrap();
    }
}

#[test]
#[ignore = "slow: several replays of simulated servers"]
fn a_copy_never_runs_the_original_and_a_missing_secret_is_no_fix() {
    let shell = shell_with_set_servers(1, "${API_KEY:-append} plain", SETTINGS);
    let secret = [("API_KEY", "unsynced")];
    copy_project(&shell, "old");
    let test = "test --cluster old/app/test.toml --clock virtual --seed 1";
    run_with(&shell, &secret, test).assert_code(1);
    let plan = shell.read("store/latest/plan.json");
    fs::write(shell.path("old/lib/server.py"), "exit(9)").unwrap();
    for copy in ["new", "old/nested"] {
        copy_project(&shell, copy);
        fs::write(shell.path(&format!("{copy}/app/bug.json")), &plan).unwrap();
        let ended = run_with(&shell, &secret, &format!("replay {copy}/app/bug.json"));
        ended.assert_code(1).assert_stdout_contains("✓ identical run");
    }
    shell.run("replay new/app/bug.json").assert_code(2).assert_stdout_contains("set API_KEY");

    ["old/.git", "new/.git"].iter().for_each(|dir| fs::create_dir(shell.path(dir)).unwrap());
    fs::remove_file(shell.path("test.toml")).unwrap();
    fs::rename(shell.path("new/app/test.toml"), shell.path("new/app/renamed.toml")).unwrap();
    assert!(shell.run("replay new/app/bug.json").assert_code(66).stderr.contains("--cluster"));
    run_with(&shell, &secret, "replay new/app/bug.json --cluster new/app/renamed.toml")
        .assert_code(1);
}

#[test]
#[ignore = "slow: seven simulated runs"]
fn a_committed_plan_tests_its_own_checkout_and_names_what_has_changed() {
    let first = checkout();
    let variables = [&SECRETS[..], &[("STORAGE", "unsynced"), ("COLOR", "red")]].concat();
    run_with(&first, &variables, "test --cluster test.toml --clock virtual --seed 1")
        .assert_code(1);
    // Unlike the saved run, this one does not track the files that are read.
    first.run("replay latest").assert_stdout_contains("✓ identical run");
    let plan = first.read("store/latest/plan.json");
    for (name, value) in SECRETS {
        assert!(plan.contains(name) && !plan.contains(value), "{plan}");
    }

    let second = checkout();
    fs::write(second.path("bug.json"), &plan).unwrap();
    let replay = |variables: &[_]| run_with(&second, variables, "replay bug.json");
    replay(&[("COLOR", "yellow")]).assert_code(1).assert_stdout_contains("? $COLOR has changed");
    let fixed = replay(&[("STORAGE", "append")]);
    fixed.assert_code(0).assert_stdout_contains("✓ $STORAGE has changed: was broken, now held");
    edit(&second, "server.py", "if STORAGE == \"append\":", "if 1 == 1:");
    replay(&[]).assert_code(0).assert_stdout_contains("✓ server.py has changed");

    drop(first);
    edit(&second, "server.py", "if 1 == 1:", "if STORAGE == \"append\":");
    let same = replay(&[("UNRELATED", "new")]);
    same.assert_code(1).assert_stdout_contains("✓ identical run");
    assert!(same.stderr.contains("STORAGE: restored from the plan"), "{}", same.stderr);

    // The run now passes for a reason that squall cannot see.
    let mut plan: Value = serde_json::from_str(&plan).unwrap();
    plan["knobs"]["environment"]["variables"]["STORAGE"] = "append".into();
    fs::write(second.path("bug.json"), plan.to_string()).unwrap();
    let text = replay(&[]).stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(text.contains("does not show that the bug is fixed"), "{text}");
}
