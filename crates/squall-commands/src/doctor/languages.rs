//! Detects the language toolchains that are available for building and running nodes and services.

use std::io::Read;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::channel;
use std::thread;
use std::time::Duration;

use squall_workbench::shim;
use squall_world::LockedSpawn;

use super::{CheckResult, CheckStatus};

/// A language, with the commands that print its version and where to get it.
struct Language {
    name: &'static str,
    /// Version commands to try, in order.
    version_commands: &'static [&'static [&'static str]],
    install_hint: &'static str,
}

const LANGUAGES: &[Language] = &[
    Language {
        name: "python",
        version_commands: &[&["python3", "--version"], &["python", "--version"]],
        install_hint: "https://www.python.org/downloads",
    },
    Language {
        name: "javascript",
        version_commands: &[&["node", "--version"], &["deno", "--version"], &["bun", "--version"]],
        install_hint: "https://nodejs.org",
    },
    Language {
        name: "go",
        version_commands: &[&["go", "version"]],
        install_hint: "https://go.dev/dl",
    },
    Language {
        name: "rust",
        version_commands: &[&["rustc", "--version"]],
        install_hint: "https://rustup.rs",
    },
    Language {
        name: "java",
        version_commands: &[&["java", "-version"]],
        install_hint: "https://adoptium.net",
    },
    Language {
        name: "c++",
        version_commands: &[&["c++", "--version"], &["clang++", "--version"]],
        install_hint: "apt install g++, or clang",
    },
    Language {
        name: "ruby",
        version_commands: &[&["ruby", "--version"]],
        install_hint: "https://www.ruby-lang.org/en/downloads",
    },
];

/// Timeout for a version command.
const VERSION_TIMEOUT: Duration = Duration::from_secs(10);

/// Probes all languages in parallel.
pub(super) fn check_languages() -> Vec<CheckResult> {
    thread::scope(|scope| {
        let probe: Vec<_> =
            LANGUAGES.iter().map(|language| scope.spawn(|| language.check())).collect();
        let mut all: Vec<_> = probe.into_iter().filter_map(|probe| probe.join().ok()).collect();
        all.extend([check_typescript(), check_venv(), check_docker()]);
        all
    })
}

fn check_typescript() -> CheckResult {
    let name = "typescript";
    if query_version(&["node", "--version"]).is_none()
        || query_version(&["npm", "--version"]).is_none()
    {
        let text = "Node.js and npm are not both installed";
        return CheckResult::problem(
            CheckStatus::Unavailable,
            name,
            text,
            "to install them: https://nodejs.org",
        );
    }
    match shim::check_nodejs(Path::new("node")) {
        Ok(()) => CheckResult::ok(name, "Node runs it directly"),
        Err(outdated) => CheckResult::problem(
            CheckStatus::Unavailable,
            name,
            "Node.js is too old, also for JavaScript",
            &outdated.to_string(),
        ),
    }
}

/// Checks that Python can create a virtual environment with pip, which Debian packages separately.
fn check_venv() -> CheckResult {
    match query_version(&["python3", "-m", "ensurepip", "--version"]) {
        Some(pip) => CheckResult::ok("venv", format!("sessions can install libraries with {pip}")),
        None => {
            let text = "sessions in Python cannot install their libraries";
            let help = "on Debian and Ubuntu: sudo apt install python3-venv";
            CheckResult::problem(CheckStatus::Unavailable, "venv", text, help)
        }
    }
}

fn check_docker() -> CheckResult {
    let without = |text, help| CheckResult::problem(CheckStatus::Unavailable, "docker", text, help);
    if query_version(&["docker", "--version"]).is_none() {
        return without("not installed", "to install it: https://docs.docker.com/get-docker");
    }
    match squall_servers::docker_version() {
        Ok(version) => CheckResult::ok("docker", format!("engine {version} is running")),
        Err(_) => {
            let help = "start Docker, and check that docker version works without sudo";
            without("installed, but no local engine responds", help)
        }
    }
}

impl Language {
    fn check(&self) -> CheckResult {
        match self.version_commands.iter().find_map(|command| query_version(command)) {
            Some(version) => CheckResult::ok(self.name, version),
            None => {
                let text = "not installed: nodes in this language cannot run here";
                let help = format!("to install it: {}", self.install_hint);
                CheckResult::problem(CheckStatus::Unavailable, self.name, text, &help)
            }
        }
    }
}

/// Returns the first line of a version command's output, or `None` if the command is missing, fails
/// or times out.
pub(crate) fn query_version(command: &[&str]) -> Option<String> {
    let (program, args) = command.split_first()?;
    let mut child = Command::new(program)
        .args(args)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn_locked()
        .ok()?;
    let (out, err) = (child.stdout.take()?, child.stderr.take()?);
    let (sender, receiver) = channel();
    thread::spawn(move || {
        let mut text = String::new();
        // Java prints its version to standard error.
        out.take(OUTPUT_BYTES_MAX).read_to_string(&mut text).ok();
        err.take(OUTPUT_BYTES_MAX).read_to_string(&mut text).ok();
        sender.send(text).ok();
    });
    let text = receiver.recv_timeout(VERSION_TIMEOUT);
    if text.is_err() {
        child.kill().ok();
    }
    let is_well = child.wait().is_ok_and(|status| status.success());
    let line = text.ok()?.lines().next()?.trim().to_owned();
    Some(line).filter(|line| is_well && !line.is_empty())
}

/// Maximum number of bytes to read from each output stream.
const OUTPUT_BYTES_MAX: u64 = 4_096;
