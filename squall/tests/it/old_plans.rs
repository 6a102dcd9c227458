//! Plans and runs that another version of squall has saved.

use std::fs;

use serde_json::{Value, json};
use squall_world::{GENERATOR, Plan};

use crate::shell::{Shell, repo_path};

/// Plans as a release of each generator wrote them, and whether they name their nodes. The others
/// belong to the planted bugs, whose runner replays them with their programs.
const PLANS: [(u32, &str, bool); 6] = [
    (1, "squall/tests/data/raft-txn-run/plan.json", true),
    (2, "squall/tests/data/plans/generator-2.json", true),
    (3, "benches/bugs/broker/plans/offsets-saved-in-place.json", false),
    (4, "squall/tests/data/d5b41e5/holds.json", false),
    (4, "squall/tests/data/d5b41e5/redeploy.json", false),
    (5, "squall/tests/data/plans/generator-5.json", true),
];

#[test]
fn a_plan_of_each_generator_opens_whole() {
    assert!((1..=GENERATOR).all(|generator| PLANS.iter().any(|plan| plan.0 == generator)));
    for (generator, path, is_built_in) in PLANS {
        let text = fs::read_to_string(repo_path(path)).unwrap();
        let plan = Plan::parse(&text).unwrap();
        assert_eq!(plan.generator, generator, "{path}");
        assert_eq!(json!(plan), serde_json::from_str::<Value>(&text).unwrap(), "{path}");
        squall_workbench::check_plan(&plan).unwrap();

        if is_built_in {
            let shell = Shell::new();
            fs::write(shell.path("plan.json"), text).unwrap();
            shell.run("replay plan.json").assert_code(0).assert_stdout_contains("✓ held");
        }
    }
}

fn edit_json(shell: &Shell, path: &str, edit: impl FnOnce(&mut Value)) {
    let mut json = serde_json::from_str(&shell.read(path)).unwrap();
    edit(&mut json);
    fs::write(shell.path(path), json.to_string()).unwrap();
}

/// Saves a passing run as `old`, and makes it look like a run with other events and this verdict.
fn save_different_run(verdict: &str) -> Shell {
    let shell = Shell::new();
    shell.run("test -w echo --time-limit 1 --seed 1").assert_code(0);
    fs::rename(shell.path("store/latest").canonicalize().unwrap(), shell.path("old")).unwrap();
    edit_json(&shell, "old/results.json", |results| {
        results["hash"] = "0123456789abcdef".into();
        results["verdict"] = verdict.into();
    });
    shell
}

#[test]
fn a_new_plan_records_its_build() {
    let shell = save_different_run("held");
    let plan = Plan::parse(&shell.read("old/plan.json")).unwrap();
    let version = shell.run("--version").stdout;
    assert_eq!(format!("squall {}\n", plan.build.unwrap()), version);

    // Within one build, another hash is an error.
    let replay = shell.run("replay old");
    assert!(!replay.assert_code(65).stdout.contains("another version"), "{replay:?}");
}

#[test]
fn the_run_of_another_version_is_compared_by_its_verdict() {
    let shell = save_different_run("held");
    edit_json(&shell, "old/plan.json", |plan| plan["build"] = "0.0.9 (1234567)".into());
    shell
        .run("replay old")
        .assert_code(0)
        .assert_stdout_contains("another version of squall, 0.0.9 (1234567), made this plan")
        .assert_stdout_contains("different events, but the same verdict: held");
}

#[test]
fn an_old_finding_that_passes_on_an_unchanged_program_is_inconclusive() {
    let shell = save_different_run("broken");
    edit_json(&shell, "old/plan.json", |plan| plan["build"] = Value::Null);
    shell
        .run("replay old")
        .assert_code(2)
        .assert_stdout_contains("another version of squall made this plan")
        .assert_stdout_contains("was broken, now held")
        .assert_stdout_contains("This is inconclusive");

    // The pass must not become the latest run, whose replay would succeed.
    assert!(!shell.path("store/latest").exists());
}
