//! The reader of Compose files. `tests/compose/compare.py` compares it with Compose itself.

use std::fs;

use serde_json::{Value, json};

use crate::shell::{CommandOutput, Shell};

fn run_reader(main: &str, others: &[(&str, &str)]) -> CommandOutput {
    let shell = Shell::new();
    fs::write(shell.path("compose.yaml"), main).unwrap();
    for (name, text) in others {
        fs::write(shell.path(name), text).unwrap();
    }
    shell.run("__compose compose.yaml")
}

fn read(main: &str, others: &[(&str, &str)]) -> Value {
    serde_json::from_str(&run_reader(main, others).assert_code(0).stdout).unwrap()
}

#[test]
fn a_closing_bracket_may_line_up_with_its_key() {
    let project = read("services:\n  app:\n    command: [\n    cat, -n, 'a\n    b'\n    ]", &[]);
    assert_eq!(project["services"]["app"]["command"], json!(["cat", "-n", "a b"]));
}

#[test]
fn the_env_file_chooses_the_files_and_the_name() {
    let main = "name: ${UNSET_NAME:-shop}\nservices: { app: { user: a, ports: [80], init: true } }";
    assert_eq!(read(main, &[])["name"], "shop");

    let settings = "COMPOSE_FILE=compose.yaml:ci.yaml\nCOMPOSE_PROJECT_NAME=other";
    let changes = "services: { app: { user: !reset null, ports: !override [81-82] } }";
    let project = read(main, &[(".env", settings), ("ci.yaml", changes)]);
    assert_eq!(project["name"], "other");
    assert_eq!(project["services"]["app"]["user"], Value::Null);
    assert_eq!(project["services"]["app"]["tcp_ports"], json!([81, 82]));
}

#[test]
fn a_comment_or_an_inactive_service_does_not_prevent_simulation() {
    let main =
        "# ports: !reset []\nservices: { app: {}, tool: { profiles: [x], env_file: absent } }";
    assert_eq!(read(main, &[])["services"].as_object().unwrap().len(), 1);
}

#[test]
fn a_mistake_is_reported_instead_of_ignored() {
    for (setting, message) in [
        ("enviroment: {}", ":3: unknown key \"enviroment\" in app; did you mean environment?"),
        ("environment: [A: 1]", ":3: environment has a list or a table in place of a string"),
        ("volumes: [data:/data]", "data is not declared"),
        ("env_file: windows.env", "windows.env:2: expected NAME=VALUE"),
        ("command: [cat, -]", ":3: invalid YAML: a dash by itself needs quotes"),
        ("command: [!tag, \"\\", "invalid YAML"),
    ] {
        let main = format!("services:\n  app:\n    {setting}");
        let ended = run_reader(&main, &[("windows.env", "\nset A=1")]);
        assert!(ended.assert_code(65).stderr.contains(message), "{ended:#?}");
    }
}
