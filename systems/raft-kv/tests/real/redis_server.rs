//! Runs the real Redis as a reference (`apt-get install redis-server`).

use std::net::SocketAddr;
use std::process::Command;

use squall_harness::{ChildGuard, free_address};
use tempfile::TempDir;

pub(crate) struct RedisServer {
    /// The process is killed before its directory is removed.
    child: Option<ChildGuard>,
    command: Command,
    _directory: TempDir,
    pub(crate) address: SocketAddr,
}

impl RedisServer {
    pub(crate) fn start() -> Self {
        Self::start_with("")
    }

    pub(crate) fn start_with(flags: &str) -> Self {
        let (address, directory) = (free_address(), tempfile::tempdir().unwrap());
        let mut command = Command::new("redis-server");
        command.args(["--bind", "127.0.0.1", "--port", &address.port().to_string()]);
        // Disable persistence.
        command.args(["--save", "", "--appendonly", "no"]);
        command.args(["--enable-debug-command", "local"]).args(flags.split_whitespace());
        command.current_dir(directory.path());

        let mut server = Self { child: None, command, _directory: directory, address };
        server.restart();
        server
    }

    /// Kills the server, and starts it again with the same files.
    pub(crate) fn restart(&mut self) {
        self.child = None;
        self.child = Some(ChildGuard::spawn_server(&mut self.command, self.address));
    }
}
