//! Runs the programs of `runtimes/self_test/` with squall's ordinary commands.

use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use serde_json::Value;
use squall_runtimes::self_test::FILES;
use squall_runtimes::versions::{Feature, Runtime};
use squall_world::LockedSpawn;
use tempfile::TempDir;

use super::RUNNING_VARIABLE;

const HELD: i32 = 0;
const BROKEN: i32 = 1;
const INTERRUPTED: i32 = 130;
/// Precedes the reason for a failed check in a program's log.
const FAILURE_PREFIX: &str = "self-test: ";
const HOOKS_WORK: &str = "the hooks work";
/// The value that the recorder must report. No source file contains it.
const MARKER: &str = "marker-42";
/// The variables through which the caller's own loader is installed.
const LOADER_VARIABLES: [&str; 2] = ["PYTHONPATH", "NODE_OPTIONS"];

const TEST_NODE: &str = "test echo --node-count 1 --time-limit 1 --rate 5 --recovery 0";
const TEST_SERVER: &str = "test --cluster cluster.toml --engine shims --start-time 2026-01-01";
const VIRTUAL_TIME: &str = "--clock virtual --seed 1 --no-shrink";

/// The end of a trial that has not passed.
enum Stop {
    /// The feature does not work, for this reason.
    Failed(String),
    Error(io::Error),
}

struct Trial<'a> {
    squall: &'a Path,
    runtime: Runtime,
    executable: &'a Path,
    dir: TempDir,
}

/// Returns the reason why a feature does not work, if there is one.
pub(super) fn perform(
    squall: &Path,
    runtime: Runtime,
    feature: Feature,
    executable: &Path,
) -> io::Result<Option<String>> {
    let trial = Trial { squall, runtime, executable, dir: tempfile::tempdir()? };
    for (name, text) in FILES {
        let path = trial.dir.path().join(name);
        fs::create_dir_all(path.parent().expect("the file is in the directory"))?;
        fs::write(path, text)?;
    }
    fs::write(trial.dir.path().join("go/go.mod"), "module selftest\n\ngo 1.22\n")?;

    let result = match feature {
        Feature::SHIM => trial.test_shim(),
        Feature::HOOKS => trial.test_hooks(),
        Feature::RECORDER => trial.test_recorder(),
        Feature::SERVER_SHIM => trial.test_server_shim(),
        _ => Err(io::Error::other(format!("the {} has no self-test", feature.name)).into()),
    };
    match result {
        Ok(()) => Ok(None),
        Err(Stop::Failed(reason)) => Ok(Some(reason)),
        Err(Stop::Error(error)) => Err(error),
    }
}

impl Trial<'_> {
    fn test_shim(&self) -> Result<(), Stop> {
        self.test_node("shim", HELD)?;
        self.replay()
    }

    fn test_hooks(&self) -> Result<(), Stop> {
        // Only a plan can ask for the log of syncs, and this run without checks provides one.
        self.test_node("plain", HELD)?;
        let text = fs::read_to_string(self.dir.path().join("store/latest/plan.json"))?;
        let mut plan: Value = serde_json::from_str(&text.replace("\"plain\"", "\"hooks\""))
            .map_err(io::Error::other)?;
        plan["knobs"]["sync_log"] = true.into();

        fs::write(self.dir.path().join("plan.json"), plan.to_string())?;

        // The node requests its own checkpoints. squall rejects their marks, whatever the result.
        let output = run(self.command("replay plan.json"))?;
        if self.read_logs().contains(HOOKS_WORK) {
            return Ok(());
        }
        Err(self.explain("a node with the hooks fails", &output))
    }

    fn test_recorder(&self) -> Result<(), Stop> {
        self.test_node("recorder", BROKEN)?;

        let output = run(self.command("debug latest --json --show marker"))?;
        if output.status.success() && String::from_utf8_lossy(&output.stdout).contains(MARKER) {
            return Ok(());
        }
        Err(self.explain("a variable is not recorded", &output))
    }

    fn test_server_shim(&self) -> Result<(), Stop> {
        self.test_server("server", HELD, "a correct server fails")?;
        self.replay()?;
        self.test_server("server-unsynced", BROKEN, "a power loss spares unsynced data")
    }

    fn test_node(&self, mode: &str, code: i32) -> Result<(), Stop> {
        let mut command = self.command(&format!("{TEST_NODE} {VIRTUAL_TIME} --bin"));
        match self.script() {
            Some(script) => command.arg(self.executable).args(["--", script, mode]),
            None => command.args(["go", "--", mode]),
        };
        self.expect(command, code, "a node fails")?;

        // On Linux, squall turns to the system-call layer if a shim cannot run a program.
        let plan = fs::read(self.dir.path().join("store/latest/plan.json"))?;
        let plan: Value = serde_json::from_slice(&plan).map_err(io::Error::other)?;
        if plan["knobs"]["layer"] == true {
            return Err(Stop::Failed("a node does not run on the shim".to_owned()));
        }
        Ok(())
    }

    fn test_server(&self, mode: &str, code: i32, failure: &str) -> Result<(), Stop> {
        let executable = self.executable.to_string_lossy();
        let program = match self.script() {
            Some(script) => shlex::try_join([&executable, script]).map_err(io::Error::other)?,
            None => "go run ./go".to_owned(),
        };

        // A string in JSON is also one in TOML.
        let run = Value::from(format!("{program} {mode}")).to_string();
        let (name, template) = FILES[0];
        fs::write(self.dir.path().join(name), template.replace("= COMMAND", &format!("= {run}")))?;
        self.expect(self.command(&format!("{TEST_SERVER} {VIRTUAL_TIME}")), code, failure)
    }

    /// A replay fails if its hash is not that of the run.
    fn replay(&self) -> Result<(), Stop> {
        self.expect(self.command("replay latest"), HELD, "two runs with one seed differ")
    }

    /// Returns the program's file, unless the runtime is Go, which gets a directory.
    fn script(&self) -> Option<&'static str> {
        match self.runtime {
            Runtime::PYTHON => Some("program.py"),
            Runtime::NODE => Some("program.cjs"),
            _ => None,
        }
    }

    fn command(&self, words: &str) -> Command {
        let mut command = Command::new(self.squall);
        command.args(words.split(' ')).current_dir(self.dir.path()).stdin(Stdio::null());

        let is_callers = |name: &OsString| {
            let name = name.to_string_lossy();
            name.starts_with("SQUALL_") || LOADER_VARIABLES.contains(&&*name)
        };
        for name in std::env::vars_os().map(|(name, _)| name).filter(is_callers) {
            command.env_remove(name);
        }
        // The failing runs would otherwise be recorded, whether or not the recorder works.
        if !words.starts_with("debug") {
            command.env("SQUALL_NO_RECORDING", "1");
        }
        command.env(RUNNING_VARIABLE, "1");

        if self.runtime == Runtime::GO {
            let mut path = self.executable.parent().unwrap_or(Path::new("")).as_os_str().to_owned();
            path.extend([":".into(), std::env::var_os("PATH").unwrap_or_default()]);
            command.env("PATH", path).env_remove("GOROOT");
            command.envs([("GOTOOLCHAIN", "local"), ("GOWORK", "off"), ("GOFLAGS", "")]);
        }
        command
    }

    fn expect(&self, command: Command, code: i32, failure: &str) -> Result<(), Stop> {
        let output = run(command)?;
        if output.status.code() == Some(code) {
            Ok(())
        } else {
            Err(self.explain(failure, &output))
        }
    }

    fn explain(&self, failure: &str, output: &Output) -> Stop {
        // The program's own message is more specific than squall's.
        let errors = String::from_utf8_lossy(&output.stderr);
        let printed = [&self.read_logs(), &*errors].join("\n");
        if let Some((_, reason)) = printed.lines().find_map(|line| line.split_once(FAILURE_PREFIX))
        {
            return Stop::Failed(reason.to_owned());
        }

        match errors.lines().rev().find_map(|line| line.strip_prefix("squall: ")) {
            Some(message) => Stop::Failed(format!("{failure} ({message})")),
            None => Stop::Failed(failure.to_owned()),
        }
    }

    fn read_logs(&self) -> String {
        let logs = fs::read_dir(self.dir.path().join("store/latest/node-logs"));
        let logs = logs.into_iter().flatten().flatten();
        logs.filter_map(|log| fs::read_to_string(log.path()).ok()).collect()
    }
}

/// Runs a command to its end. An interrupted one says nothing about the runtime.
fn run(mut command: Command) -> io::Result<Output> {
    let output = command.output_locked()?;
    match output.status.code() {
        None | Some(INTERRUPTED) => Err(io::ErrorKind::Interrupted.into()),
        Some(_) => Ok(output),
    }
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Self {
        Self::Error(error)
    }
}
