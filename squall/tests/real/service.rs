//! A long-running squall process that prints its URLs when it is ready.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use serde_json::Value;
use squall_cluster::Client;
use squall_harness::{ChildGuard, TIMEOUT};

use crate::shell::Shell;

pub(crate) struct Service {
    child: ChildGuard,
    shell: Shell,
    /// The `HOST:PORT` of each URL in the last line read.
    pub(crate) addresses: Vec<String>,
    pub(crate) line: String,
}

impl Service {
    /// Starts the binary, and waits for the first line that has a URL.
    pub(crate) fn start(line: &str) -> Self {
        let shell = Shell::new();
        let mut command = shell.command(line);
        command.stdout(Stdio::piped()).stderr(File::create(shell.path("err")).unwrap());
        let mut child = ChildGuard::spawn(&mut command);
        let mut lines = BufReader::new(child.stdout.as_mut().unwrap()).lines().map(Result::unwrap);
        let line = lines.find(|line| line.contains("http://"));
        let line = line.unwrap_or_else(|| panic!("{}", shell.read("err")));
        let address = |rest: &str| rest.split(['/', ';', ' ']).next().unwrap().to_owned();
        let addresses = line.split("http://").skip(1).map(address).collect();
        Self { child, shell, addresses, line }
    }

    /// Sends a request to the last address, and returns the response's body.
    pub(crate) fn request(&self, path: &str, body: Option<Value>) -> Value {
        let mut client = Client::new(vec![format!("http://{}", self.addresses.last().unwrap())]);
        client.request(path, body.as_ref(), TIMEOUT).unwrap().body
    }

    pub(crate) fn log(&self) -> String {
        self.shell.read("err")
    }

    pub(crate) fn terminate(&self) {
        crate::process::signal(&self.child, "TERM");
    }

    pub(crate) fn exit_code(&mut self) -> Option<i32> {
        self.child.wait().unwrap().code()
    }
}
