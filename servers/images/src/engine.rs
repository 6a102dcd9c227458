//! Builds, pulls and exports images with Docker or Podman.

use std::fs::File;
use std::io;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use squall_world::LockedSpawn;

use super::{docker_version, invalid, notify, parse_digest};

/// The number of lines that an error quotes from the engine's output.
const QUOTED_LINES: usize = 12;

/// The name of the engine's program.
#[derive(Clone, Copy)]
pub(super) struct Engine(&'static str);

impl Engine {
    pub(super) fn find() -> Option<Self> {
        if docker_version().is_ok() {
            return Some(Self("docker"));
        }
        run(Command::new("podman").arg("version")).ok().map(|_| Self("podman"))
    }

    /// Returns the ID of the image with a name.
    pub(super) fn pull_if_missing(self, name: &str) -> io::Result<String> {
        let args = ["image", "inspect", "--format={{.Id}}", "--", name];
        let inspect = || read_id(Command::new(self.0).args(args));
        inspect().or_else(|_| {
            notify(&format!("pulling {name}"));
            run(Command::new(self.0).args(["pull", "--", name]))?;
            inspect()
        })
    }

    /// Builds an image without giving it a name, and returns its ID.
    pub(super) fn build(self, build: &Value) -> io::Result<String> {
        let context = Path::new(build["context"].as_str().unwrap_or_default());
        let mut command = Command::new(self.0);
        command.args(["build", "--quiet"]);

        for (key, value) in build.as_object().into_iter().flatten() {
            match (key.as_str(), value.as_str()) {
                ("dockerfile", Some(name)) => command.arg("--file").arg(context.join(name)),
                ("target" | "network", Some(name)) => command.arg(format!("--{key}={name}")),
                ("args", _) => add_build_arguments(&mut command, value),
                // These have no effect on the files of the image.
                ("context" | "cache_from" | "cache_to" | "labels" | "tags", _) => continue,
                _ => return Err(invalid(format!("only Compose can build it, with build.{key}"))),
            };
        }
        read_id(command.arg("--").arg(context))
    }

    pub(super) fn save(self, id: &str, file: File) -> io::Result<()> {
        run(Command::new(self.0).args(["save", id]).stdout(file)).map(drop)
    }
}

/// Runs a command that Ctrl-C interrupts, and returns its output.
fn run(command: &mut Command) -> io::Result<String> {
    let output = command.output_locked()?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }

    let errors = String::from_utf8_lossy(&output.stderr);
    let lines = Vec::from_iter(errors.trim().lines());
    let quote = lines[lines.len().saturating_sub(QUOTED_LINES)..].join("\n");
    let verb = command.get_args().next().unwrap_or_default().display();
    Err(invalid(format!("{} {verb} failed: {quote}", command.get_program().display())))
}

fn read_id(command: &mut Command) -> io::Result<String> {
    let output = run(command)?;
    let id = output.lines().rev().find_map(parse_digest);
    id.map(str::to_owned).ok_or_else(|| invalid("the engine printed no ID for it"))
}

/// A value may be a secret, so it is passed in the environment, which other users cannot list.
/// The exceptions are those that would reconfigure the engine's program.
fn add_build_arguments<'c>(command: &'c mut Command, arguments: &Value) -> &'c mut Command {
    const OWN_PREFIXES: [&str; 6] = ["BUILD", "CONTAINER", "DOCKER_", "HOME", "LD_", "PATH"];

    for (name, value) in arguments.as_object().into_iter().flatten() {
        match value.as_str() {
            Some(value) if OWN_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) => {
                command.arg(format!("--build-arg={name}={value}"))
            }
            Some(value) => command.arg(format!("--build-arg={name}")).env(name, value),
            None => continue,
        };
    }
    command
}
