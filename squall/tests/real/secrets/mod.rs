//! No file that a user would share has a key, wherever the key has come from.

use std::fs;
use std::process::Command;

use serde_json::json;

use crate::shell::{CommandOutput, Shell};

const ALPHANUMERIC: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
const UPPERCASE: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
const HEXADECIMAL: &str = "0123456789abcdef";
/// The formats of AWS, GitHub, GitLab, Google, OpenAI, Anthropic, SendGrid, Slack, Stripe and
/// Twilio. Each part is a fixed text, and so many random characters of an alphabet.
const FORMATS: [&[(&str, usize, &str)]; 10] = [
    &[("AKIA", 16, UPPERCASE)],
    &[("ghp_", 36, ALPHANUMERIC)],
    &[("glpat-", 20, ALPHANUMERIC)],
    &[("AIza", 20, ALPHANUMERIC), ("-", 14, ALPHANUMERIC)],
    &[("sk-proj-", 40, ALPHANUMERIC), ("_", 40, ALPHANUMERIC)],
    &[("sk-ant-api03-", 50, ALPHANUMERIC), ("-", 44, ALPHANUMERIC)],
    &[("SG.", 22, ALPHANUMERIC), (".", 43, ALPHANUMERIC)],
    &[("xoxb-", 12, "0123456789"), ("-", 13, "0123456789"), ("-", 24, ALPHANUMERIC)],
    &[("sk_live_", 24, ALPHANUMERIC)],
    &[("SK", 32, HEXADECIMAL)],
];
/// An unrelated variable of the user's shell, which no rule recognizes.
const NOTE: (&str, &str) = ("HOLIDAY", "bluehorse");
const NODE_FLAGS: &str = "echo --bin python3 --node-count 2 --time-limit 1 --rate 3 --seed 1";
const NODE_ARGUMENTS: &str = "-- careless.py node";

/// A project with ten made-up keys in each place.
struct Project {
    shell: Shell,
    state: u64,
    keys: Vec<String>,
    variables: Vec<(String, String)>,
    arguments: String,
    /// The number of commands whose output has been saved.
    commands: usize,
}

impl Project {
    fn new(seed: u64) -> Self {
        let mut project = Self {
            shell: Shell::new(),
            state: seed,
            keys: Vec::new(),
            variables: vec![(NOTE.0.to_owned(), NOTE.1.to_owned())],
            arguments: String::new(),
            commands: 0,
        };
        fs::create_dir(project.shell.path("shared")).unwrap();
        project.write("careless.py", include_str!("careless.py"));

        // No name gives a key away.
        let constants = project.make_keys().into_iter().enumerate();
        let constants = constants.map(|(index, key)| format!("VALUE_{index} = \"{key}\"\n"));
        project.write("settings.py", &String::from_iter(constants));
        let variables = project.make_keys().into_iter().enumerate();
        project.variables.extend(variables.map(|(index, key)| (format!("PLANTED_{index}"), key)));
        project.arguments = project.make_keys().join(" ");
        let fetched = project.make_keys().join("\n");
        project.write("fetched.txt", &fetched);
        project
    }

    fn make_keys(&mut self) -> Vec<String> {
        let mut keys = Vec::new();
        for parts in FORMATS {
            let mut key = String::new();
            for (text, length, alphabet) in parts {
                key.push_str(text);
                for _ in 0..*length {
                    self.state = squall_node::mix(self.state + 1);
                    let index = usize::try_from(self.state % alphabet.len() as u64).unwrap();
                    key.push_str(&alphabet[index..=index]);
                }
            }
            keys.push(key);
        }
        self.keys.extend(keys.iter().cloned());
        keys
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.shell.path(name), text).unwrap();
    }

    /// Runs a command, and saves its output as a CI job would.
    fn run(&mut self, line: &str, last: Option<&str>) -> CommandOutput {
        let mut command = self.shell.command(line);
        command.args(last).envs(self.variables.iter().cloned());
        command.env("XDG_STATE_HOME", self.shell.path("state"));
        let output = CommandOutput::from_output(line, command.output().unwrap());

        self.commands += 1;
        let name = format!("shared/{}.log", self.commands);
        self.write(&name, &format!("{}{}", output.stdout, output.stderr));
        output
    }

    /// Checks that the latest run cannot be replayed without the keys of its arguments, and gives
    /// those to later commands under other names.
    fn supply_arguments(&mut self) {
        let refused = self.run("replay latest", None);
        assert!(refused.assert_code(69).stderr.contains("set the variables SQUALL_SECRET_"));

        let keys = self.arguments.split(' ').enumerate();
        self.variables.extend(keys.map(|(index, key)| (format!("GITHUB_{index}"), key.to_owned())));
    }

    /// Exports the latest run, and searches all that a user would share.
    #[track_caller]
    fn assert_nothing_leaks(&mut self) {
        self.run("view latest --out shared/page.html", None).assert_code(0);
        assert_eq!(self.search(&["store", "shared"]), "");
        assert!(!self.shell.read("store/latest/plan.json").contains(NOTE.1));
    }

    /// Returns a line for each file with a key.
    fn search(&self, paths: &[&str]) -> String {
        self.write("keys.txt", &self.keys.join("\n"));
        let mut python = Command::new("python3");
        python.args(["-c", include_str!("search.py"), "keys.txt"]).args(paths);
        let output = python.current_dir(self.shell.path("")).output().unwrap();
        CommandOutput::from_output("search.py", output).assert_code(0).stdout.clone()
    }

    /// Runs a server whose check fails. `flags` select its clock and its engine.
    fn test_server(&mut self, flags: &str) {
        let arguments = &self.arguments;
        let file = format!(
            r#"expect = [{{ once = "fetch" }}]
operations.fetch.args = {{ name = ["same"] }}
http.fetch = {{ ask = "POST /{{name}}", 200 = {{ keys = "/keys" }}, 409 = "refused" }}
[nodes.app]
port = 8000
run = "python3 careless.py server {arguments}"
env = {{ PORT = "{{port}}", DATA = "{{dir}}" }}
"#
        );
        self.write("test.toml", &file);
        let load = "--nemesis none --time-limit 1 --rate 4 --recovery 0 --seed 1";
        let line = format!("test --cluster test.toml {load} --junit shared/junit.xml {flags}");
        self.run(&line, None).assert_code(1);
        assert!(self.shell.read("store/latest/node-logs/app.log").contains("rejected ***"));
    }

    fn test_command(&mut self, flags: &str) -> CommandOutput {
        let command = format!("python3 -S careless.py command {}", self.arguments);
        let line = format!("test --junit shared/junit.xml {flags} --command");
        let output = self.run(&line, Some(&command));
        output.assert_code(1);
        assert!(self.shell.read("store/latest/output.log").contains("rejected ***"));
        output
    }
}

#[test]
fn a_draft_has_no_key_of_its_recording() {
    let mut project = Project::new(1);
    let entries = project.make_keys().into_iter().enumerate().map(|(index, key)| {
        let body = json!({ "note": format!("use {key}"), &key: 1, "nested": [{ "value": key }] });
        let request = json!({
            "method": "POST",
            "url": format!("https://shop.test/route{index}/{key}/7?q={key}&{key}"),
            "headers": [{ "name": "X-Custom", "value": key }],
            "postData": { "mimeType": "application/json", "text": body.to_string() },
        });
        json!({ "request": request, "response": { "status": 200 } })
    });
    let recording = json!({ "log": { "entries": Vec::from_iter(entries) } });
    project.write("app.har", &recording.to_string());

    project.run("new cluster web --har app.har --dir shared", None).assert_code(0);
    assert!(project.search(&["app.har"]).starts_with("app.har: "), "the search finds keys");
    assert_eq!(project.search(&["shared"]), "");
}

#[test]
#[ignore = "slow: several seconds"]
fn the_run_of_a_node_has_no_key_and_can_be_replayed_and_debugged() {
    let mut project = Project::new(2);
    let arguments = format!("{NODE_ARGUMENTS} {}", project.arguments);
    let test = format!("test {NODE_FLAGS} --clock virtual --junit shared/junit.xml {arguments}");
    project.run(&test, None).assert_code(1);
    project.run("debug latest", None).assert_code(0).assert_stdout_contains("careless.py");
    project.run("analyze latest --json", None).assert_code(1);

    project.supply_arguments();
    project.run("replay latest", None).assert_code(1).assert_stdout_contains("✓ identical run");

    // Only the keys that the node has fetched are in neither the environment nor the source.
    let alone = project.run("replay latest --node n0", None);
    assert_eq!(alone.assert_code(0).stderr.matches("SQUALL_SECRET_").count(), FORMATS.len());
    fs::remove_file(project.shell.path(&format!("shared/{}.log", project.commands))).unwrap();
    project.assert_nothing_leaks();
}

#[test]
#[ignore = "slow: several seconds"]
fn sweeps_hunts_and_real_time_runs_of_a_node_have_no_key() {
    let mut project = Project::new(3);
    let arguments = format!("{NODE_ARGUMENTS} {}", project.arguments);
    let sweep = NODE_FLAGS.replace("--seed 1", "--clock virtual --seeds 0..2 --shard 0/1");
    for line in [
        format!("test {sweep} --junit shared/sweep.xml"),
        "hunt echo --bin python3 --clock virtual --runs 1 --shard 0/1 --no-shrink --json"
            .to_owned(),
        format!("test {NODE_FLAGS} --clock wall"),
    ] {
        project.run(&format!("{line} {arguments}"), None).assert_code(1);
    }
    project.assert_nothing_leaks();
}

#[test]
#[ignore = "slow: several seconds"]
fn a_server_on_the_shims_has_no_key_and_can_be_debugged() {
    let mut project = Project::new(4);
    project.test_server("--clock virtual --engine shims");
    project.run("debug latest", None).assert_code(0).assert_stdout_contains("careless.py");
    project.run("replay latest", None).assert_code(1).assert_stdout_contains("✓ identical run");
    project.assert_nothing_leaks();
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow: several seconds"]
fn a_server_on_the_layer_has_no_key_and_no_source_that_is_not_shown() {
    let mut project = Project::new(5);
    project.test_server("--clock virtual --log-syscalls app");
    project.run("replay latest", None).assert_code(1).assert_stdout_contains("✓ identical run");
    project.assert_nothing_leaks();

    let sources = project.shell.read("store/latest/node-logs/sources.json");
    assert!(sources.contains("def server(") && !sources.contains("def node("), "{sources}");
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow: runs a server in real time"]
fn a_server_in_real_time_has_no_key() {
    let mut project = Project::new(6);
    project.test_server("--clock wall");
    project.assert_nothing_leaks();
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow: several seconds"]
fn a_simulated_command_has_no_key_and_its_backup_is_whole() {
    let mut project = Project::new(7);
    let earlier = project.arguments.clone();
    project.write("out.txt", &earlier);
    project.test_command("--clock virtual").assert_stdout_contains("state/squall/replaced-files-");

    // The user's own files are never masked.
    assert_eq!(project.search(&["state", "out.txt", "out.gz"]).lines().count(), 3);
    let changes = project.shell.read("store/latest/changed-files.txt");
    assert!(changes.contains("out.txt (its secrets are masked)"), "{changes}");

    project.supply_arguments();
    project.write("out.txt", &earlier);
    for file in ["out.bin", "out.gz"] {
        fs::remove_file(project.shell.path(file)).unwrap();
    }
    project.run("replay latest", None).assert_code(1).assert_stdout_contains("identical run");
    project.assert_nothing_leaks();
}

#[test]
fn a_command_in_real_time_has_no_key() {
    let mut project = Project::new(8);
    project.test_command("--clock wall");
    project.supply_arguments();
    project.run("replay latest", None).assert_code(1);
    project.assert_nothing_leaks();
}

#[test]
fn keys_that_differ_are_no_duplicates_when_a_run_is_checked_again() {
    const NODE: &str = r#"
import json, sys
for number, line in enumerate(sys.stdin):
    request = json.loads(line)
    body = {"type": request["body"]["type"] + "_ok", "in_reply_to": request["body"]["msg_id"]}
    body["id"] = f"ghp_{number:036}"
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)
"#;
    let shell = Shell::new();
    fs::write(shell.path("node.py"), NODE).unwrap();
    let flags = "--node-count 1 --time-limit 1 --rate 5 --clock virtual";
    shell.run(&format!("test unique-ids --bin python3 {flags} -- node.py")).assert_code(0);
    assert!(!shell.read("store/latest/history.edn").contains("ghp_"));
    shell.run("analyze latest").assert_code(0);
}
