//! The program of a replayed node, with its temporary directory and its access to the keyboard.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf, absolute};
use std::process::Command;

use squall_terminal::exit::Failure;
use squall_terminal::out::print_stderr;
use squall_workbench::shim::debugging::{self, DebugServer};
use squall_workbench::shim::{is_go_source, is_python_or_node, may_load_shim};
use squall_world::{ClockKind, Plan, ProcessSpec};
use tempfile::TempDir;

use crate::cli::ReplayArgs;
use crate::test::find_program;

const REPORT_FILE: &str = "debug-server.json";

pub(super) struct Program {
    pub(super) spec: ProcessSpec,
    pub(super) clock: ClockKind,
    /// The program as the plan names it, which for Go may be its source.
    source: PathBuf,
    scratch: TempDir,
    keyboard: File,
}

impl Program {
    pub(super) fn prepare(plan: &Plan, node: &str, args: &ReplayArgs) -> Result<Self, Failure> {
        let source = plan.knobs.nodes.bin.clone().unwrap_or_default();
        let mut plan = plan.clone();
        if let Some(replacement) = &args.bin {
            replace_program(&mut plan, &source, &find_program(replacement)?);
        }

        let scratch = TempDir::with_prefix("squall-replay-")?;
        let spec = debugging::process_spec(&plan, node, scratch.path(), args.step.is_some())?;
        let spec = spec.ok_or_else(|| not_a_program(node))?;
        fs::create_dir(scratch.path().join(node))?;
        fs::write(
            scratch.path().join("squall_breakpoint.py"),
            squall_runtimes::python::BREAKPOINT,
        )?;

        // Unlike the standard library's copies, this one is inherited by the program.
        let keyboard = nix::unistd::dup(io::stdin()).map_err(io::Error::from)?.into();
        Ok(Self { spec, clock: plan.clock, source, scratch, keyboard })
    }

    /// Returns the command that starts an incarnation.
    pub(super) fn command(&self, will_attach: bool) -> io::Result<Command> {
        let spec = &self.spec;
        let own = spec.env.iter().find(|(name, _)| name == "PYTHONPATH").map(|(_, it)| it.clone());
        let others = own.or_else(|| std::env::var_os("PYTHONPATH"));
        let scratch = self.scratch.path();
        let modules = others.iter().flat_map(std::env::split_paths).chain([scratch.to_owned()]);

        // A relative path in a plan starts at squall's directory, not at the node's.
        let mut command = Command::new(absolute(&spec.program)?);
        command
            .args(&spec.args)
            .current_dir(spec.directory.as_ref().unwrap_or(&spec.data))
            .envs(spec.env.iter().cloned())
            .env("SQUALL_DATA", &spec.data)
            .envs([("SQUALL", "1"), ("SQUALL_KEYBOARD", &self.keyboard.as_raw_fd().to_string())])
            .env("PYTHONPATH", std::env::join_paths(modules).map_err(io::Error::other)?);
        if std::env::var_os("PYTHONBREAKPOINT").is_none() {
            command.env("PYTHONBREAKPOINT", "squall_breakpoint.set_trace");
        }
        if will_attach && is_script(&spec.program) {
            command.env(debugging::VARIABLE, scratch.join(REPORT_FILE));
        }
        Ok(command)
    }

    /// Returns the report of the program's debug server, once it is complete.
    pub(super) fn debug_server(&self) -> Option<DebugServer> {
        serde_json::from_slice(&fs::read(self.scratch.path().join(REPORT_FILE)).ok()?).ok()
    }

    /// Returns whether a debugger can attach to a process that has sent nothing yet.
    pub(super) fn has_started(&self) -> bool {
        let is_direct =
            !is_script(&self.spec.program) && debugging::program_on_layer(&self.spec).is_none();
        is_direct || self.debug_server().is_some()
    }

    /// Returns the full path of a file that the story names, or else that name.
    pub(super) fn source_path(&self, file: &str) -> String {
        let mut dirs = self.source.ancestors().chain(self.spec.directory.as_deref());
        let path = dirs.find_map(|dir| dir.join(file).canonicalize().ok());
        path.map_or_else(|| file.to_owned(), |path| path.to_string_lossy().into_owned())
    }

    /// Waits for a line from the keyboard. Returns `false` if there will be none.
    pub(super) fn await_enter(&self) -> bool {
        // A buffer would take commands that are meant for pdb.
        let mut byte = [0];
        while (&self.keyboard).read_exact(&mut byte).is_ok() {
            if byte == *b"\n" {
                return true;
            }
        }
        false
    }
}

pub(super) fn not_a_program(node: &str) -> Failure {
    Failure::usage(format!("--node needs a program, but {node} was not run with --bin"))
}

/// Applies `--bin`. The recorded input fixes the protocol, so there is no trial run to choose one.
/// It would start a wrapper's debugger with its output hidden.
fn replace_program(plan: &mut Plan, original: &Path, replacement: &Path) {
    plan.knobs.nodes.bins.clear();
    plan.knobs.nodes.bin = Some(replacement.to_owned());

    // Go's shim is added by the build, and a debugger cannot run on the system-call layer.
    let is_shimmed = plan.knobs.nodes.shim;
    let is_wrapper = is_script(replacement) && !is_python_or_node(replacement);
    if is_shimmed && is_wrapper && !is_script(original) {
        print_stderr(
            "squall: behind a wrapper, this program runs in real time and may behave differently; \
             to debug it in virtual time, use --step without the wrapper",
        );
        plan.clock = ClockKind::Wall;
        plan.knobs.nodes.power = false;
    }
}

fn is_script(program: &Path) -> bool {
    may_load_shim(program) && !is_go_source(program)
}
