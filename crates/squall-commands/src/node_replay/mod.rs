//! `squall replay RUN --node NAME`: feeds one program the input that it received in a saved run.
//!
//! No other node runs and nothing times out, so the program can stop in a debugger. It gets one
//! line at a time, as it did in the run, and its data directory is rebuilt as it goes. `--step`
//! holds back one line until the user has attached a debugger.

mod attach;
mod incarnation;
mod output;
mod program;
mod step;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use serde::Deserialize;
use squall_terminal::exit::Failure;
use squall_terminal::out::{
    Painter, escape_for_display, print_stderr, print_stdout, print_verbatim, quote_path,
};
use squall_terminal::secrets::{MissingSecrets, restore_in_json};
use squall_terminal::suggestions::unknown_name_message;
use squall_workbench::RunVerdict;
use squall_world::Plan;

use self::attach::Breakpoint;
use self::incarnation::Incarnation;
use self::output::Printer;
use self::program::{Program, not_a_program};
use self::step::ChosenStep;
use crate::cli::ReplayArgs;
use crate::test::INPUTS_DIR;

/// The line that begins an incarnation in a recording.
#[derive(Deserialize)]
struct StartLine {
    start: BTreeMap<String, String>,
}

struct Replay<'a> {
    node: &'a str,
    program: Program,
    printer: Printer,
    input: Vec<String>,
    /// The step to stop before, and the index of its line in the input.
    stop: Option<(&'a ChosenStep, usize)>,
}

/// Replays the input of the node that `--node` or `--step` selects, and returns the exit code.
pub(crate) fn run(plan: &Plan, dir: Option<&Path>, args: &ReplayArgs) -> Result<u8, Failure> {
    let flag = if args.step.is_some() { "--step" } else { "--node" };
    if plan.has_servers() {
        return Err(Failure::usage(format!(
            "{flag} needs a program that was run with --bin; to inspect a server, use --at and \
             --exec"
        )));
    }
    let dir = dir.ok_or_else(|| {
        Failure::usage(format!("{flag} needs a saved run; first replay the plan without it"))
    })?;

    let chosen = args.step.map(|number| ChosenStep::load(dir, number)).transpose()?;
    let node = match &args.node {
        Some(node) => node.as_str(),
        None => chosen.as_ref().expect("one of the flags is given").node(&plan.nodes)?,
    };
    check_node(plan, node)?;

    let program = Program::prepare(plan, node, args)?;
    let input = read_input(dir, node)?;
    let line = chosen.as_ref().map(|it| it.locate(dir, node, &input)).transpose()?;
    if plan.faults().any(|fault| fault.waits_for_write()) {
        print_stderr(
            "squall: interrupted writes are not repeated, so the node may behave differently",
        );
    }

    let printer = Printer { shows_timers: args.timers };
    Replay { node, program, printer, input, stop: chosen.as_ref().zip(line) }.run()
}

impl Replay<'_> {
    fn run(&self) -> Result<u8, Failure> {
        let node = self.node;
        let paint = Painter::stdout();

        // Only the incarnation that takes the step starts a debug server.
        let before_stop = &self.input[..self.stop.map_or(0, |(_, line)| line)];
        let debugged_start = before_stop.iter().rposition(|line| parse_start(line).is_some());

        let mut current: Option<Incarnation> = None;
        for (index, line) in self.input.iter().enumerate() {
            if let Some(StartLine { start }) = parse_start(line) {
                let verb =
                    if current.take().is_some() { "is killed, and starts again" } else { "starts" };
                print_stdout(&paint.warning(&format!("{node} {verb}")))?;

                let mut command = self.program.command(debugged_start == Some(index))?;
                current = Some(Incarnation::start(
                    command.envs(start),
                    self.program.clock,
                    self.printer,
                )?);
            } else if let Some(incarnation) = &mut current
                && !self.deliver(incarnation, index)?
            {
                let status = incarnation.await_exit()?;
                print_stdout(&format!("{node} exited: {status}"))?;
                if debugged_start.is_none_or(|start| start < index) {
                    return Ok(if status.success() {
                        0
                    } else {
                        RunVerdict::NodeError.exit_code()
                    });
                }
                current = None;
            }
        }

        if let Some(incarnation) = &mut current {
            incarnation.finish()?;
        }
        print_stdout(&paint.warning(&format!("end of the input of {node}"))).map(|()| 0)
    }

    /// Sends a line of the input, and returns whether the program is still running.
    fn deliver(&self, incarnation: &mut Incarnation, index: usize) -> Result<bool, Failure> {
        let line = &self.input[index];
        if let Some((chosen, _)) = self.stop.filter(|(_, held)| *held == index) {
            if !incarnation.await_idle(&|| self.program.has_started())? {
                return Ok(false);
            }
            self.print_stop(chosen, line)?;
            self.print_instructions(chosen, incarnation.pid())?;
            if !self.program.await_enter() {
                print_stderr("squall: stdin is closed, so the replay continues without waiting");
            }
        }
        incarnation.send(line)
    }

    fn print_stop(&self, chosen: &ChosenStep, next_input: &str) -> Result<(), Failure> {
        let when = if chosen.involves(self.node) { "before" } else { "at the time of" };
        let heading = format!("{} is stopped {when} step {}", self.node, chosen.number);
        let heading = Painter::stdout().warning(&heading);
        print_stdout(&format!("\n{heading}: {}\nIts next input is:", chosen.describe()))?;
        Printer { shows_timers: true }.print(next_input, true)
    }

    fn print_instructions(&self, chosen: &ChosenStep, pid: u32) -> Result<(), Failure> {
        let is_own_code = chosen.step.input.iter().any(|it| it.node == self.node);
        let code = if is_own_code { chosen.step.code.as_slice() } else { &[] };

        // One breakpoint would not do: the program may already be waiting inside the first line.
        let mut breakpoints = Vec::new();
        for line in code {
            let file = self.program.source_path(&line.file);
            let breakpoint = Breakpoint { file, line: line.line.to_string() };
            if !breakpoints.contains(&breakpoint) {
                breakpoints.push(breakpoint);
            }
        }
        if breakpoints.is_empty() {
            breakpoints.push(Breakpoint { file: "FILE".to_owned(), line: "LINE".to_owned() });
        }

        let mut rows = Vec::new();
        for (index, line) in code.iter().enumerate() {
            let label = if index == 0 { "code" } else { "" };
            rows.push((label, format!("{}:{}  {}", line.file, line.line, line.code)));
        }
        let server = self.program.debug_server();
        rows.extend(attach::instructions(&self.program.spec, pid, server, &breakpoints));

        let mut text = String::from("\n");
        for (label, row) in rows {
            text.push_str(&format!("  {label:<11}{}\n", escape_for_display(&row)));
        }

        // Wrapping would break the commands.
        print_verbatim(&format!(
            "{text}\nAttach from another window and set breakpoints. Then press Enter here."
        ))
    }
}

fn parse_start(line: &str) -> Option<StartLine> {
    serde_json::from_str(line).ok()
}

fn check_node(plan: &Plan, node: &str) -> Result<(), Failure> {
    let known: Vec<_> = plan.nodes.iter().map(String::as_str).collect();
    if !known.contains(&node) {
        let message = unknown_name_message("node", node, &known);
        return Err(Failure::usage(format!("--node: {message}")));
    }
    if plan.has_program() { Ok(()) } else { Err(not_a_program(node)) }
}

fn read_input(dir: &Path, node: &str) -> Result<Vec<String>, Failure> {
    let path = dir.join(INPUTS_DIR).join(format!("{node}.jsonl"));
    let bytes = fs::read(&path).map_err(|error| {
        let plan = dir.join("plan.json");
        Failure::no_input(format!(
            "cannot read {}: {error}; to record the input, copy {} elsewhere and replay the copy",
            path.display(),
            quote_path(&plan)
        ))
    })?;

    // A secret that the nodes have generated is lost, but equal references are still equal values.
    let mut missing = MissingSecrets::default();
    let input = restore_in_json(&String::from_utf8_lossy(&bytes), &mut missing);
    if let Err(missing) = missing.into_result() {
        print_stderr(&format!("squall: {node} may behave differently: {missing}"));
    }
    Ok(input.lines().map(str::to_owned).collect())
}
