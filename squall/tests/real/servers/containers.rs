//! Compose files in simulation, with an image archive and without an engine.

use std::fs;
use std::process::Command;

use crate::shell::{CommandOutput, Shell};

const FILE: &str = r#"
x-base: &base { extends: { file: base.yaml, service: base } }
services:
  app:
    <<: *base
    command: $PYTHON -S /server.py plain 0.0.0.0 8000
    ports: ["8000"]
    depends_on: { prepare: { condition: service_completed_successfully } }
  prepare:
    <<: *base
    command:
      - sh
      - -ec
      - |
        mkdir own; chown app own; stat -c %U own
        chroot --userspec=app / id -u
        echo $$FROM_IMAGE $$PWD $$(ls /link/ /dev/shm/) > /dev/stdout
        test ! -e /etc/removed
        touch /server.py 2> /dev/null || echo read-only
  worker:
    <<: *base
    user: app
    command: "sh -c 'echo $$(id -g) $$0; exec sleep 9999' #fff"
    deploy: { replicas: "${WORKERS:-1}" }
  tests:
    <<: *base
    profiles: [tools]
    command: sh -c 'mkdir /fresh && getent hosts app && sleep 0.2'
  reset:
    <<: *base
    profiles: [tools]
    command: "false"
x-squall:
  images: [image.tar]
  port: 8000
  drivers: { api: { service: tests } }
"#;

pub(super) fn project(format: &str, file: &str) -> Shell {
    let shell = Shell::new();
    fs::write(shell.path("server.py"), include_str!("application.py")).unwrap();
    fs::write(shell.path("compose.yaml"), file).unwrap();
    let mut python = Command::new("python3");
    python.args(["-c", include_str!("make_image.py"), format]).current_dir(shell.path(""));
    assert!(python.status().unwrap().success());
    shell
}

fn simulate(shell: &Shell) -> CommandOutput {
    shell.run("test --cluster compose.yaml --clock virtual --seed 1 --time-limit 1 --recovery 0")
}

#[test]
#[ignore = "slow: several seconds"]
fn services_run_in_their_images_and_cannot_leave_them() {
    for format in ["docker", "oci"] {
        let shell = project(format, FILE);
        simulate(&shell).assert_code(0);

        let log = |name| shell.read(&format!("store/latest/node-logs/{name}.log"));
        let listing = "/dev/shm/: /link/: through-link through-parents";
        assert_eq!(log("prepare"), format!("app\n999\nyes /data/new {listing}\nread-only\n"));
        assert!(log("worker-2").starts_with("998 #fff\n"));
        let outside =
            fs::read_dir(shell.path("outside")).unwrap().map(|it| it.unwrap().file_name());
        assert_eq!(Vec::from_iter(outside), ["secret"]);

        shell.run("replay latest").assert_stdout_contains("identical run");
    }
}

#[test]
fn a_project_that_cannot_be_simulated_names_the_cause() {
    for (format, file, cause) in [
        ("damaged", FILE, "does not match its digest"),
        ("docker", &FILE.replace("user: app", "privileged: true"), "uses privileged"),
        ("docker", &FILE.replace("${WORKERS:-1}", "two"), "replicas must be a number"),
        ("docker", FILE.split("x-squall").next().unwrap(), "x-squall:"),
    ] {
        let ended = simulate(&project(format, file));
        assert!(ended.code > Some(2) && ended.stderr.contains(cause), "{ended:#?}");
    }
}

/// Runs a single service where squall finds no engine, which could otherwise pull an image.
fn simulate_one(format: &str, settings: &str) -> Shell {
    let file = format!(
        "services:\n  app:\n    extends: {{ file: base.yaml, service: base }}\n    \
         command: $PYTHON -S /server.py plain 0.0.0.0 8000\n    {settings}\n\
         x-squall: {{ images: [image.tar], port: 8000, drivers: {{ a: {{ run: /bin/sleep 1 }} }} }}"
    );
    let shell = project(format, &file);
    let line = "test --cluster compose.yaml --clock virtual --seed 1 --time-limit 1 --recovery 0";
    let output = shell.command(line).env("PATH", shell.path("outside")).output().unwrap();
    CommandOutput::from_output(line, output).assert_code(0);
    shell
}

#[test]
fn archives_with_digests_platforms_bare_tags_and_zstd_are_read() {
    simulate_one("docker", &format!("image: base@sha256:{}", "0".repeat(64)));
    simulate_one("platforms", "image: base:1.0");
}

#[test]
fn a_replay_names_the_env_file_that_has_changed() {
    let shell = simulate_one("docker", r#"entrypoint: sh -c 'sleep $WORKERS; exec "$$@"' sh"#);
    fs::write(shell.path(".env"), shell.read(".env").replace("WORKERS=2", "WORKERS=3")).unwrap();
    let output = shell.command("replay latest").env("PATH", shell.path("outside")).output();
    CommandOutput::from_output("replay", output.unwrap())
        .assert_stdout_contains(".env has changed");
}
