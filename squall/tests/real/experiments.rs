//! Replays of a failure with one line changed.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::Value;

use crate::explanations::{fixed_plan, on_one_line, replay_failure, request};
use crate::hunt_findings::install_python;
use crate::languages::{Language, test_each_language};
use crate::process::run;
use crate::shell::Shell;

/// Returns the name and the text of a register whose writes pass through the statements that a
/// test puts in place of `STORE`.
fn register(language: &Language) -> (&'static str, &'static str) {
    match language.name {
        "python" => ("node.py", include_str!("experiments/register.py")),
        "javascript" => ("node.js", include_str!("experiments/register.js")),
        _ => ("main.go", include_str!("experiments/register.go")),
    }
}

/// Writes 1 and 2, reads the wrong value, and returns the sentences about the experiments.
/// `statements` are in Python, and are translated.
fn experiment(language: &Language, statements: &[&str]) -> (Shell, Vec<String>) {
    let (shell, (name, text)) = (Shell::new(), register(language));
    let translate = |line: &&str| match (language.name, line.split_once(": ")) {
        ("python", _) => (*line).to_owned(),
        (_, Some((condition, body))) => format!("if ({}) {{ {body} }}", &condition["if ".len()..]),
        ("javascript", None) => line.replace("min(", "Math.min("),
        _ => (*line).to_owned(),
    };
    let store = Vec::from_iter(statements.iter().map(translate)).join("\n    ");
    let line = text.lines().find(|line| line.ends_with("STORE")).unwrap();
    fs::write(shell.path(name), text.replace(line, &format!("    {store}"))).unwrap();
    fs::set_permissions(shell.path(name), fs::Permissions::from_mode(0o755)).unwrap();

    let writes = [request(100, "n0", "write", &[0, 1]), request(200, "n0", "write", &[0, 2])];
    let asks = [&writes[..], &[request(300, "n0", "read", &[0])]].concat();
    replay_failure(&shell, &fixed_plan(&shell, name, "lin-kv", &asks));

    let source = shell.read(name);
    let answer = run(&shell, "debug --experiments --json").assert_code(0).stdout.clone();
    assert_eq!(shell.read(name), source);
    let answer: Value = serde_json::from_str(&answer).unwrap();
    let texts = answer["causes"].as_array().unwrap().iter().map(|it| it["text"].as_str().unwrap());
    let without_numbers = |text: &str| text.replace(|it: char| it.is_ascii_digit(), "#");
    (shell, texts.map(|text| without_numbers(text).replace("line ##", "line #")).collect())
}

fn assert_passes_if(language: &Language, statements: &[&str], change: &str) {
    let (_, sentences) = experiment(language, statements);
    assert!(sentences.contains(&format!("The run passes if {change}")), "{sentences:#?}");
}

test_each_language!(each_kind_of_change_repairs_its_kind_of_mistake);
fn each_kind_of_change_repairs_its_kind_of_mistake(language: &Language) {
    let math = if language.name == "javascript" { "Math." } else { "" };
    for (statements, change) in [
        (&["if stored == 0: stored = value"][..], "n# takes `stored == #` as true at #.### s"),
        (
            &["if value > stored + 1: stored = value", "if stored == 0: stored = value"],
            "line # has `value >= stored + #` instead of `value > stored + #`",
        ),
        (
            &["stored = min(stored, value)"],
            &format!("line # has `{math}max` instead of `{math}min`"),
        ),
        (&["stored = pending", "pending = value"], "the statement on line # runs before line #"),
        (&["stored = value", "stored += 5"], "n# skips line # at #.### s"),
    ] {
        assert_passes_if(language, statements, change);
    }
}

#[test]
fn a_change_that_only_silences_the_node_is_not_shown() {
    let (shell, sentences) = experiment(&crate::languages::PYTHON, &["stored = 7"]);
    assert_eq!(sentences, [""; 0]);

    fs::write(shell.path("node.py"), shell.read("node.py").replace("= 7", "= 8")).unwrap();
    let refused = run(&shell, "debug --experiments");
    assert!(refused.assert_code(64).stderr.contains("if you have edited the code"), "{refused:?}");
}

#[test]
#[ignore = "slow: several seconds"]
fn a_hunt_prints_experiments_after_its_report() {
    let shell = install_python(
        "
total = 0
@node.on('add')
def add(msg):
    global total
    if msg['delta'] != 3:
        total += msg['delta']
    node.reply(msg, {'type': 'add_ok'})
node.on('read')(lambda msg: node.reply(msg, {'type': 'read_ok', 'value': total}))",
    );
    let hunt = "hunt g-counter --bin ./node.py --node-count 1 --seed 1 --runs 3";
    let report = on_one_line(&run(&shell, hunt).assert_code(1).stdout);

    let (report, experiments) =
        report.split_once("Experiments: ").unwrap_or_else(|| panic!("{report}"));
    assert!(report.contains("saved in"), "{report}");
    assert!(
        experiments.contains("passes if n0 takes `msg['delta'] != 3` as true"),
        "{experiments}"
    );
}
