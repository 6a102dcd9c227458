//! The life of a Compose service: its processes, names and mounts, and the fault `redeploy`.

use std::fs;
use std::process::Command;

use crate::shell::{CommandOutput, Shell, repo_path};

const SETTINGS: &str = r#"
x-base: &base { extends: { file: base.yaml, service: base } }
x-squall:
  images: [image.tar]
  port: 8000
  rate: 10
  check: python3 -S check.py {app}
  operations: { add: { args: { item: unique } } }
  http: { add: { ask: "POST /add/{item}", "200": {} } }
volumes: { items: {} }
services:
"#;
const TEST: &str = "test --cluster compose.yaml --clock virtual --seed 1 --recovery 0";

/// Each service is given as its name and its keys, in YAML's flow style.
fn project(services: &[(&str, &str)]) -> Shell {
    let mut file = SETTINGS.to_owned();
    for (name, keys) in services {
        let ports = if *name == "app" { "8000" } else { "" };
        file.push_str(&format!("  {name}: {{ <<: *base, ports: [{ports}], {keys} }}\n"));
    }

    let shell = super::containers::project("docker", &file);
    fs::write(shell.path("server.py"), include_str!("items.py")).unwrap();
    fs::write(shell.path("check.py"), include_str!("check.py")).unwrap();
    shell
}

fn server(arguments: &str, keys: &str) -> String {
    format!("command: $PYTHON -S /server.py {arguments}, {keys}")
}

fn hunt(shell: &Shell, flags: &str) -> CommandOutput {
    let common = "hunt --cluster compose.yaml --clock virtual --seed 1 --jobs 1 --no-shrink";

    // Without the search for conflicts, the second run has the first fault.
    shell.run(&format!("{common} --variations no-slow-calls {flags}"))
}

/// Returns the directory in which a Python package is installed.
fn packages_with(name: &str) -> String {
    let script = format!("import os, {name}; print(os.path.dirname({name}.__path__[0]), end='')");
    let output = Command::new("python3").args(["-c", &script]).output().unwrap();
    assert!(output.status.success(), "{name} is not installed");
    String::from_utf8(output.stdout).unwrap()
}

fn log(shell: &Shell, service: &str) -> String {
    shell.read(&format!("store/latest/node-logs/{service}.log"))
}

#[test]
fn a_service_has_the_processes_names_and_change_times_of_a_container() {
    let after_probe = "depends_on: { probe: { condition: service_completed_successfully } }";
    let shell = project(&[
        ("app", &server("/items", after_probe)),
        ("probe", "command: $PYTHON -S /probe.py, volumes: ['./probe.py:/probe.py:ro']"),
        ("worker", "command: sh -c 'echo $$$$ $$PPID; sleep 999', init: true, scale: 2"),
    ]);
    fs::write(shell.path("probe.py"), include_str!("surroundings.py")).unwrap();

    shell.run(&format!("{TEST} --time-limit 1")).assert_code(0);
    assert_eq!(log(&shell, "probe"), "via process 1\n");
    assert!(log(&shell, "worker-1").starts_with("7 1\n"));
}

#[test]
#[ignore = "slow: hunts on a Compose file"]
fn a_redeploy_finds_a_volume_at_the_wrong_path() {
    let shell = project(&[("app", &server("/srv/db/items", "volumes: ['items:/srv/data']"))]);
    hunt(&shell, "--runs 2 --nemesis redeploy")
        .assert_code(1)
        .assert_stdout_contains("loses the files outside its volumes: /srv/db/items");
    assert!(log(&shell, "app").contains("still runs 10 s after SIGTERM"));
    shell.run("replay latest").assert_stdout_contains("identical run");

    let shell = project(&[("app", &server("/srv/db/items", "volumes: ['items:/srv/db']"))]);
    hunt(&shell, "--runs 2 --nemesis redeploy").assert_code(0);
}

/// That release wrote the plan, so never regenerate it. Only the project's path was replaced.
#[test]
fn a_plan_of_d5b41e5_still_redeploys_its_service() {
    let shell = project(&[("app", &server("/srv/db/items", "volumes: ['items:/srv/data']"))]);
    fs::write(shell.path("bug.json"), include_str!("../../../data/d5b41e5/redeploy.json")).unwrap();

    let ended = shell.run("replay bug.json");
    ended.assert_code(1).assert_stdout_contains("outside its volumes: /srv/db/items");
}

#[test]
#[ignore = "slow: several hunts"]
fn a_stale_pid_file_names_the_restarted_server_itself() {
    let shell = project(&[("app", &server("/data/items locks", "init: false"))]);
    hunt(&shell, "--runs 2 --nemesis redeploy").assert_code(0);
    hunt(&shell, "--runs 2 --nemesis kill").assert_stdout_contains("another server is running");
}

#[test]
#[ignore = "slow: several hunts"]
fn a_service_gets_its_stop_signal_and_its_whole_grace_period() {
    for (keys, code) in [
        ("stop_signal: SIGUSR1, stop_grace_period: 1m30s", 0),
        ("stop_signal: usr1, stop_grace_period: 41s, init: true", 0),
        ("stop_signal: SIGUSR1", 1),
        ("stop_grace_period: 1m30s", 1),
    ] {
        let shell = project(&[("app", &server("/data/items buffers", keys))]);
        hunt(&shell, "--runs 2 --nemesis redeploy").assert_code(code);
    }
}

#[test]
#[ignore = "slow: several hunts"]
fn a_used_bind_mount_loses_power_but_the_real_files_stay_unchanged() {
    for mount in ["./db:/db", "./db/items:/db/items"] {
        for (arguments, code) in [("/db/items", 1), ("/db/items syncs", 0)] {
            let shell = project(&[("app", &server(arguments, &format!("volumes: ['{mount}']")))]);
            let file = shell.path("db/items");
            fs::create_dir(shell.path("db")).unwrap();
            fs::write(&file, "precious\n").unwrap();
            let modified = file.metadata().unwrap().modified().unwrap();

            hunt(&shell, "--runs 6 --nemesis power,redeploy").assert_code(code);
            assert_eq!(shell.read("db/items"), "precious\n");
            assert_eq!(file.metadata().unwrap().modified().unwrap(), modified);
        }
    }
}

#[test]
#[ignore = "needs nginx"]
fn a_redeploy_finds_the_stale_address_of_a_back_end_in_nginx() {
    let path = std::env::var_os("PATH").unwrap();
    let nginx = std::env::split_paths(&path).map(|it| it.join("nginx")).find(|it| it.is_file());
    let proxy = format!(
        "command: /nginx -e stderr -c /etc/nginx.conf, stop_signal: SIGQUIT, restart: always, \
         user: app, depends_on: [api], tmpfs: [/var/lib/nginx], \
         volumes: ['{}:/nginx:ro', './nginx.conf:/etc/nginx.conf']",
        nginx.expect("nginx is on the PATH").display()
    );
    let with_location = |location: &str| {
        let shell = project(&[("app", &proxy), ("api", &server("/data/items", "init: true"))]);
        let settings = format!(
            "daemon off; pid /nginx.pid; error_log stderr; events {{}}
             http {{ access_log off; server {{ listen 8000; location / {{ {location} }} }} }}"
        );
        fs::write(shell.path("nginx.conf"), settings).unwrap();
        shell
    };

    hunt(&with_location("proxy_pass http://api:8000;"), "--runs 2 --nemesis redeploy")
        .assert_code(1)
        .assert_stdout_contains("the address of api before");

    let corrected = "resolver 127.0.0.11 valid=1s; set $api api; proxy_pass http://$api:8000;";
    hunt(&with_location(corrected), "--runs 12 --nemesis redeploy,kill").assert_code(0);
}

#[test]
#[ignore = "needs Gunicorn 21"]
fn gunicorn_keeps_its_healthy_worker_for_two_minutes() {
    const APPLICATION: &str = "
items = []
def application(request, start):
    items.append(request['PATH_INFO'].removeprefix('/add/'))
    start('200 OK', [])
    return [' '.join(items).encode() if items[-1] == '/all' else b'{}']
";
    let keys = format!(
        "command: '$PYTHON -S -m gunicorn --bind :8000 server', tmpfs: [/tmp], \
         environment: ['PYTHONPATH=/packages:/'], volumes: ['{}:/packages:ro']",
        packages_with("gunicorn")
    );
    let shell = project(&[("app", &keys)]);
    fs::write(shell.path("server.py"), APPLICATION).unwrap();

    shell.run(&format!("{TEST} --time-limit 120 --rate 1")).assert_code(0);
    let log = log(&shell, "app");
    assert!(log.contains("Starting gunicorn 21."), "{log}");
    assert_eq!(log.matches("Booting worker").count(), 1, "{log}");
}

#[test]
#[ignore = "needs aiohttp"]
fn the_four_projects_survive_redeploys() {
    // This service stands in for the image that the projects' Dockerfile builds.
    let built = format!(
        "services: {{ built: {{ extends: {{ file: base.yaml, service: base }}, working_dir: /app, \
         command: $PYTHON server.py, volumes: ['./app:/app:ro', '{}:/packages:ro'], \
         environment: [HOST=0.0.0.0, DATA_DIR=/data, PYTHONPATH=/packages] }} }}",
        packages_with("aiohttp")
    );

    for session in [
        "queue/s2-retries",
        "store/s5-consistency",
        "chat/s7-reconnecting",
        "raft/s10-state-machine",
    ] {
        let shell = super::containers::project("docker", "");
        let name = session.split_once('/').unwrap().1;
        shell.run(&format!("learn start {name} --lang python --dir app")).assert_code(0);
        let solution = repo_path(&format!("lessons/projects/{session}/solution/python/."));
        let copied = Command::new("cp").arg("-R").arg(solution).arg(shell.path("app")).status();
        assert!(copied.unwrap().success());

        let file = shell
            .read("app/compose.yaml")
            .replace("build: .", "extends: { file: built.yaml, service: built }")
            .replace("\"python\"", "\"$PYTHON\"")
            .replace("\nx-squall:", "\nx-squall:\n  images: [image.tar]");
        fs::write(shell.path("built.yaml"), &built).unwrap();
        fs::write(shell.path("compose.yaml"), file).unwrap();
        hunt(&shell, "--runs 4 --nemesis redeploy").assert_code(0);
    }
}
