//! `squall replay RUN --node NAME`: feeds one program the input that it received in a saved run.
//!
//! No other node runs and nothing times out, so the program can stop in a debugger. It gets one
//! line at a time, as it did in the run, and its data directory is rebuilt as it goes.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;

use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;
use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, escape_for_display, print_stderr, print_stdout, shell_quote};
use squall_terminal::suggestions::unknown_name_message;
use squall_workbench::{RunVerdict, process_spec};
use squall_world::{ClockKind, Plan, ProcessSpec};

use crate::test::INPUTS_DIR;

/// The module that makes Python's `breakpoint()` use the terminal, since stdin carries messages.
const BREAKPOINT_MODULE: &str = include_str!("replay/squall_breakpoint.py");

/// The line that begins an incarnation in a recording.
#[derive(Deserialize)]
struct StartLine {
    start: BTreeMap<String, String>,
}

#[derive(Deserialize)]
struct Envelope<'a> {
    src: String,
    dest: String,
    #[serde(borrow)]
    body: &'a RawValue,
    now: Option<u64>,
}

/// One incarnation of the program.
struct Incarnation {
    child: Child,
    /// The number of lines that the program had read at the end of each turn.
    turns: Receiver<u64>,
    lines_sent: u64,
    /// The lines that arrived before `init`, or `None` once that has been sent.
    lines_before_init: Option<Vec<String>>,
}

/// Replays the input of `node`, and returns the exit code.
pub(crate) fn run(plan: &Plan, dir: Option<&Path>, node: &str) -> Result<u8, Failure> {
    let scratch = tempfile::TempDir::with_prefix("squall-replay-")?;
    let spec = node_process_spec(plan, node, scratch.path())?;
    let input = open_recording(dir, node)?;
    fs::create_dir(scratch.path().join(node))?;
    fs::write(scratch.path().join("squall_breakpoint.py"), BREAKPOINT_MODULE)?;
    if plan.faults().any(|fault| fault.waits_for_write()) {
        print_stderr(
            "squall: interrupted writes are not repeated, so the node may behave differently",
        );
    }
    // Unlike the standard library's copies, this one is inherited by the program.
    let keyboard = nix::unistd::dup(io::stdin()).map_err(io::Error::from)?;
    let mut current: Option<Incarnation> = None;
    for line in input.lines() {
        let line = line?;
        if let Ok(StartLine { start }) = serde_json::from_str(&line) {
            let verb =
                if current.take().is_some() { "is killed, and starts again" } else { "starts" };
            print_stdout(&Painter::stdout().warning(&format!("{node} {verb}")))?;
            let mut command = build_command(&spec, scratch.path(), &keyboard)?;
            current = Some(Incarnation::start(command.envs(start))?);
        } else if let Some(incarnation) = &mut current
            && !incarnation.send(line, plan.clock)?
        {
            let status = incarnation.child.wait()?;
            print_stdout(&format!("{node} exited: {status}"))?;
            return Ok(if status.success() { 0 } else { RunVerdict::NodeError.exit_code() });
        }
    }
    if let Some(incarnation) = current.as_mut().filter(|_| plan.clock == ClockKind::Wall) {
        drop(incarnation.child.stdin.take());
        incarnation.await_turn_end();
    }
    print_stdout(&Painter::stdout().warning(&format!("end of the input of {node}"))).map(|()| 0)
}

fn node_process_spec(plan: &Plan, node: &str, scratch: &Path) -> Result<ProcessSpec, Failure> {
    if !plan.nodes.iter().any(|known| known == node) {
        let known: Vec<_> = plan.nodes.iter().map(String::as_str).collect();
        return Err(Failure::usage(format!(
            "--node: {}",
            unknown_name_message("node", node, &known)
        )));
    }
    process_spec(plan, node, scratch)?.ok_or_else(|| {
        Failure::usage(format!("--node needs a program, but {node} was not run with --bin"))
    })
}

fn open_recording(dir: Option<&Path>, node: &str) -> Result<BufReader<File>, Failure> {
    let Some(dir) = dir else {
        return Err(Failure::usage("--node needs a saved run; first replay the plan without it"));
    };
    let path = dir.join(INPUTS_DIR).join(format!("{node}.jsonl"));
    File::open(&path).map(BufReader::new).map_err(|error| {
        let plan = dir.join("plan.json");
        Failure::no_input(format!(
            "cannot read {}: {error}; to record the input, copy {} elsewhere and replay the copy",
            path.display(),
            shell_quote(&plan.to_string_lossy())
        ))
    })
}

fn build_command(spec: &ProcessSpec, scratch: &Path, keyboard: &OwnedFd) -> io::Result<Command> {
    let own = spec.env.iter().find(|(name, _)| name == "PYTHONPATH").map(|(_, it)| it.clone());
    let others = own.or_else(|| std::env::var_os("PYTHONPATH"));
    let modules = others.iter().flat_map(std::env::split_paths).chain([scratch.to_owned()]);
    let mut command = Command::new(&spec.program);
    command
        .args(&spec.args)
        .current_dir(spec.directory.as_ref().unwrap_or(&spec.data))
        .envs(spec.env.iter().cloned())
        .env("SQUALL_DATA", &spec.data)
        .envs([("SQUALL", "1"), ("SQUALL_KEYBOARD", &keyboard.as_raw_fd().to_string())])
        .env("PYTHONPATH", std::env::join_paths(modules).map_err(io::Error::other)?)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped());
    if std::env::var_os("PYTHONBREAKPOINT").is_none() {
        command.env("PYTHONBREAKPOINT", "squall_breakpoint.set_trace");
    }
    Ok(command)
}

impl Incarnation {
    fn start(command: &mut Command) -> Result<Self, Failure> {
        let mut child = command.spawn().map_err(|error| {
            let program = Path::new(command.get_program()).display();
            Failure::environment(format!("cannot start {program}: {error}; select it with --bin"))
        })?;
        let output = BufReader::new(child.stdout.take().expect("stdout is piped"));
        let (sender, turns) = channel();
        thread::spawn(move || print_output(output, &sender));
        Ok(Self { child, turns, lines_sent: 0, lines_before_init: Some(Vec::new()) })
    }

    /// Sends a line, and in virtual time waits for the end of the turn. Returns whether the program
    /// is still running.
    fn send(&mut self, line: String, clock: ClockKind) -> Result<bool, Failure> {
        let body = serde_json::from_str::<Value>(&line).unwrap_or_default();
        if let Some(early) =
            self.lines_before_init.as_mut().filter(|_| body["body"]["type"] != "init")
        {
            early.push(line);
            return Ok(true);
        }
        let mut batch = String::new();
        for line in [line].into_iter().chain(self.lines_before_init.take().unwrap_or_default()) {
            print_message(&line, true)?;
            self.lines_sent += 1;
            batch.extend([&line, "\n"]);
        }
        let input = self.child.stdin.as_mut().expect("stdin is piped");
        let is_open = input.write_all(batch.as_bytes()).is_ok();
        // A program in real time does not report its turns.
        Ok(is_open && (clock == ClockKind::Wall || self.await_turn_end()))
    }

    /// Waits until the program has handled all its input. Returns `false` if its output ends first.
    fn await_turn_end(&self) -> bool {
        self.turns.iter().any(|read| read >= self.lines_sent)
    }
}

/// Prints the program's messages, and passes on the ends of its turns.
fn print_output(output: BufReader<ChildStdout>, turns: &Sender<u64>) {
    for line in output.lines().map_while(Result::ok) {
        let message = serde_json::from_str::<Value>(&line).unwrap_or_default();
        if message["dest"] == "timer" && message["body"]["type"] == "turn" {
            turns.send(message["body"]["read"].as_u64().unwrap_or(0)).ok();
        } else {
            print_message(&line, false).ok();
        }
    }
}

impl Drop for Incarnation {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// Prints a line that the program receives or sends.
fn print_message(line: &str, is_input: bool) -> Result<(), Failure> {
    let paint = Painter::stdout();
    let Ok(Envelope { src, dest, body, now }) = serde_json::from_str(line) else {
        return print_stdout(&format!("{:10}{}", "", escape_for_display(line)));
    };
    let time = now.map(|ms| format!("{}.{:03}", ms / 1_000, ms % 1_000)).unwrap_or_default();
    let text = escape_for_display(&format!("{time:>8}  {src} → {dest}  {body}")).into_owned();
    let is_timer = [&src, &dest].contains(&&"timer".to_owned());
    print_stdout(&match (is_timer, is_input) {
        (true, _) => paint.faint(&text),
        (false, true) => paint.bold(&text),
        (false, false) => text,
    })
}
