//! Runs Docker's command-line client.

use std::ffi::OsStr;
use std::os::unix::process::CommandExt;
use std::process::Command;

use squall_world::LockedSpawn;

/// Runs a command, and returns its output or its error message.
///
/// # Errors
/// Fails if it cannot start, or exits with an error.
pub fn capture_output(command: &mut Command) -> Result<String, String> {
    let program = command.get_program().to_string_lossy().into_owned();
    // In its own process group, the command gets no Ctrl-C.
    let output = command.process_group(0).output_locked();
    let output = output.map_err(|error| format!("cannot run {program}: {error}"))?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).trim().to_owned());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Runs `docker` with [`capture_output`].
///
/// # Errors
/// Fails if Docker cannot start, or exits with an error.
pub fn run_docker(args: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Result<String, String> {
    capture_output(Command::new("docker").args(args))
}

/// Returns the version of the Docker engine.
///
/// # Errors
/// Fails if the engine does not respond, or is not on this machine.
pub fn docker_version() -> Result<String, String> {
    let endpoint = run_docker(["context", "inspect", "--format", "{{.Endpoints.docker.Host}}"]);
    let host = std::env::var("DOCKER_HOST").ok().filter(|host| !host.is_empty());
    let host = host.or(endpoint.ok()).unwrap_or_default();
    let is_local = ["unix://", "npipe://", "tcp://127.0.0.1:", "tcp://localhost:"];
    if !host.is_empty() && !is_local.iter().any(|prefix| host.starts_with(prefix)) {
        return Err(format!("the Docker engine at {} is not on this machine", host.trim()));
    }
    let version = run_docker(["version", "--format", "{{.Server.Version}}"]);
    version
        .map(|it| it.trim().to_owned())
        .map_err(|why| why.lines().next().unwrap_or_default().to_owned())
}
