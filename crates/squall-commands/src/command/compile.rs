//! Compiles `go test` and `cargo test` outside the simulation.
//!
//! Both can start their test programs through a wrapper. Ours only records each invocation, so
//! squall need not understand their flags.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use squall_servers::Status;
use squall_servers::command::{Ending, TestCommand};
use squall_terminal::exit::Failure;
use squall_terminal::out::{StatusLine, print_stderr, quote_path, shell_quote};
use squall_terminal::stop;
use squall_workbench::shim::go_test_variables;

use super::runner::failure_with_output;

/// Where simulated programs find the copies of Go's test programs.
const PROGRAMS_DIR: &str = "/squall-tests";
/// Go deletes a test program after its run, so that is copied. Doctests are left out.
const RECORDER: &str = r#"#!/bin/sh -e
case $1 in */rustdoctest*) exit ;; esac
record=$(mktemp -d "$0.XXXXXX")
case $1 in *.test) cp "$1" "$record/program" ;; esac
printf '%s\0' "$(pwd -P)" "$@" > "$record/arguments"
cat /proc/$$/environ > "$record/variables"
"#;
const CARGO_RUNNERS: [&str; 4] = [
    "CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUNNER",
    "CARGO_TARGET_AARCH64_UNKNOWN_LINUX_MUSL_RUNNER",
    "CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_RUNNER",
    "CARGO_TARGET_X86_64_UNKNOWN_LINUX_MUSL_RUNNER",
];
/// The variables that only the build has, by the starts of their entries.
const BUILD_VARIABLES: [&str; 10] = [
    "ANTITHESIS_",
    "CARGO_MAKEFLAGS=",
    "CARGO_TARGET_AARCH64",
    "CARGO_TARGET_X86",
    "GOFLAGS=",
    "GOTMPDIR=",
    "OLDPWD=",
    "PWD=",
    "SHLVL=",
    "_=",
];
/// With these, the allocations of an added print statement do not change the schedule.
const GO_DEFAULTS: [(&str, &str); 3] =
    [("GOGC", "off"), ("GOMEMLIMIT", "1GiB"), ("GODEBUG", "memprofilerate=0")];
/// The flags that name files in Go's temporary build directory.
const BUILD_FLAGS: [&str; 3] = ["-test.gocoverdir=", "-test.coverprofile=", "-test.testlogfile="];

/// Runs `go` with the flags in `$0` after those that the command itself puts in `GOFLAGS`.
const EXTEND_GOFLAGS: &str = r#"sh -c 'GOFLAGS="$GOFLAGS $0" exec "$@"'"#;

/// A command of the form `[cd DIR &&] [NAME=VALUE]... TOOL test …`.
struct ToolCall {
    tool: String,
    directory: String,
    words: Vec<String>,
    /// The position of the tool among the words.
    tool_index: usize,
}

/// The result of [`compile`], which is empty for any other command.
#[derive(Default)]
pub(super) struct Compiled {
    /// The real paths of the test programs.
    pub(super) programs: Vec<PathBuf>,
    /// The script with which Go's test programs list their tests.
    pub(super) verbose_script: Option<String>,
}

/// The shell command that runs one test program, and the program's real path.
type Invocation = (String, PathBuf);

impl ToolCall {
    fn parse(script: &str) -> Option<Self> {
        let words = shlex::split(script)?;
        let (directory, start, operators) = match &words[..] {
            [cd, directory, and, ..] if cd == "cd" && and == "&&" => (directory.clone(), 3, 2),
            _ => (".".to_owned(), 0, 0),
        };
        let is_plain = |(_, word): &(usize, &String)| !word.contains('=') && !word.starts_with('+');
        let mut plain = words.iter().enumerate().skip(start).filter(is_plain);
        let (tool_index, tool) = plain.next().filter(|it| ["go", "cargo"].contains(&&**it.1))?;
        if plain.next()?.1 != "test" || count_operators(script)? != operators {
            return None;
        }

        // The command's own wrapper would replace the recorder, so the build would run the tests.
        let call = Self { tool: tool.clone(), directory, words, tool_index };
        let has_runner =
            call.words.iter().any(|it| it.contains("_RUNNER=") || it.contains(".runner"));
        (!call.has_flag("exec") && !has_runner).then_some(call)
    }

    fn has_flag(&self, name: &str) -> bool {
        let mut flags = self.words.iter().filter(|word| word.starts_with('-'));
        flags.any(|word| word.trim_start_matches('-').split('=').next() == Some(name))
    }

    /// Returns the script with some text in front of the tool.
    fn prefix_tool(&self, script: &str, prefix: &str) -> Option<String> {
        let mut starts = script.match_indices(&self.tool).map(|(at, _)| at);
        let at = starts.find(|at| {
            script[..*at].ends_with(char::is_whitespace)
                && shlex::split(&script[..*at]).is_some_and(|words| words.len() == self.tool_index)
        })?;
        Some(format!("{}{prefix} {}", &script[..at], &script[at..]))
    }
}

/// Counts the shell's operator characters outside quotes. Only there can spaces isolate them.
fn count_operators(script: &str) -> Option<usize> {
    let spaced = script.trim().replace("2>&1", "").replace(['|', '&', ';', '<', '>', '\n'], " ; ");
    Some(shlex::split(&spaced)?.iter().filter(|word| *word == ";").count())
}

/// Replaces such a command with the invocations of its test programs, which are kept in `dir`.
pub(super) fn compile(command: &mut TestCommand, dir: &Path) -> Result<Compiled, Failure> {
    let Some(call) = ToolCall::parse(&command.script) else {
        if command.script.contains("go test") {
            print_stderr("squall: every run compiles again; pass go test or cargo test on its own");
        }
        return Ok(Compiled::default());
    };
    let tool = &call.tool;
    let recorder = dir.join("record");
    fs::write(&recorder, RECORDER)?;
    fs::set_permissions(&recorder, fs::Permissions::from_mode(0o700))?;

    let mut build = command.clone();
    build.time_limit_ms = u64::MAX;
    build.variables =
        CARGO_RUNNERS.map(|name| (name.into(), recorder.display().to_string())).into();
    if tool == "go" {
        prepare_go_build(&mut build, &call, &recorder)?;
        // The compiled tests report their own locks and channels.
        command.breakpoints = Some(Vec::new());
        let defaults = GO_DEFAULTS.into_iter().filter(|(name, _)| std::env::var_os(name).is_none());
        command.variables.extend(defaults.map(|(name, value)| (name.into(), value.into())));
    }

    let mut status = StatusLine::new();
    status.set("compiling the tests (only the first build is slow)");
    let run = build.run_in_real_time(&stop::is_requested, &mut |_, _| {})?;
    status.clear();
    let output = String::from_utf8_lossy(&run.output);
    // A doctest that should panic fails, because it was not run.
    if run.ending != Ending::Exited(Status::Code(0)) && !output.contains("error: doctest failed") {
        return Err(failure_with_output(
            &format!("{tool} test could not build the tests"),
            &output,
        ));
    }
    if output.lines().any(|line| line.starts_with("test ") && line.contains(" (line ")) {
        print_stderr("squall: doctests are not run");
    }

    let dir = dir.canonicalize()?;
    let (scripts, programs): (Vec<_>, Vec<_>) = read_invocations(&dir)?.into_iter().unzip();
    if scripts.is_empty() {
        return Err(failure_with_output(&format!("{tool} test has no test program"), &output));
    }
    command.script =
        format!("{} || status=$?; exit ${{status:-0}}", scripts.join(" || status=$?; "));
    command.environment.mounts.push((dir, PROGRAMS_DIR.into()));

    let verbose_script = (tool == "go").then(|| scripts.join(" -test.v; ") + " -test.v");
    Ok(Compiled { programs, verbose_script })
}

fn prepare_go_build(
    build: &mut TestCommand,
    call: &ToolCall,
    recorder: &Path,
) -> Result<(), Failure> {
    let dir = recorder.parent().unwrap_or(recorder);
    let directory = Some(build.directory.join(&call.directory)).filter(|it| it.is_dir());
    build.variables = go_test_variables(directory.as_ref().unwrap_or(&build.directory))?;
    build.variables.push(("GOTMPDIR".to_owned(), dir.display().to_string()));

    for (_, flags) in build.variables.iter_mut().filter(|(name, _)| name == "GOFLAGS") {
        // In older versions of Go, vet cannot read the files that an overlay adds.
        flags.push_str(&format!(" -vet=off '-exec={}'", recorder.display()));

        if call.words[..call.tool_index].iter().any(|word| word.starts_with("GOFLAGS=")) {
            let prefix = format!("{EXTEND_GOFLAGS} {}", shell_quote(flags));
            let unclear = || Failure::usage("set GOFLAGS outside the --command");
            build.script = call.prefix_tool(&build.script, &prefix).ok_or_else(unclear)?;
        }
    }

    // The build would replace the user's profile with an empty one.
    if call.has_flag("coverprofile") {
        print_stderr("squall: -coverprofile has no effect on simulated runs");
        if !call.has_flag("args") {
            let profile = quote_path(&dir.join("coverage"));
            build.script = format!("{} -coverprofile={profile}", build.script.trim_end());
        }
    }
    Ok(())
}

/// Returns a version of a command in which Go lists each test, if it runs Go's tests. `script` is
/// [`Compiled::verbose_script`].
pub(super) fn with_verbose_go(
    command: &TestCommand,
    script: Option<String>,
) -> Option<TestCommand> {
    let mut verbose = command.clone();
    match script {
        Some(script) => verbose.script = script,
        None if command.script.contains("go test") => {
            let (_, flags) = verbose.variables.iter_mut().find(|(name, _)| name == "GOFLAGS")?;
            flags.push_str(" -v");
        }
        None => return None,
    }
    Some(verbose)
}

/// Returns an invocation for each record, in an order that is the same for every build.
fn read_invocations(dir: &Path) -> Result<Vec<Invocation>, Failure> {
    let read_list = |path| {
        let text = String::from_utf8_lossy(&fs::read(path).ok()?).into_owned();
        Some(Vec::from_iter(text.split_terminator('\0').map(str::to_owned)))
    };
    let paths = dir.read_dir()?.flatten().map(|entry| entry.path());
    let mut records =
        Vec::from_iter(paths.filter_map(|it| Some((read_list(it.join("arguments"))?, it))));
    records.sort();
    let mut commands = Vec::new();
    for (index, (mut words, record)) in records.into_iter().enumerate() {
        let [directory, program, ..] = &mut words[..] else { continue };
        let mut real_path = PathBuf::from(&program);
        if record.join("program").exists() {
            let name = format!("{index}/{}", program.rsplit('/').next().unwrap_or_default());
            fs::create_dir(dir.join(index.to_string()))?;
            real_path = dir.join(&name);
            fs::rename(record.join("program"), &real_path)?;
            *program = format!("{PROGRAMS_DIR}/{name}");
        }
        let directory = shell_quote(directory).into_owned();
        let mut variables = read_list(record.join("variables")).unwrap_or_default();
        variables.retain(|entry| is_set_by_tool(entry));
        variables.sort();
        words.retain(|word| !BUILD_FLAGS.iter().any(|flag| word.starts_with(flag)));
        let mut quoted = Vec::from_iter(variables.iter().map(|entry| quote_variable(entry)));
        quoted.extend(words[1..].iter().map(|word| shell_quote(word).into_owned()));
        commands.push((format!("cd {directory} && env {}", quoted.join(" ")), real_path));
    }
    Ok(commands)
}

/// Go extends `PATH`, whose original value must stay that of the plan.
fn quote_variable(entry: &str) -> String {
    let path = std::env::var("PATH").ok().filter(|_| entry.starts_with("PATH="));
    match path.and_then(|path| entry.strip_suffix(&path)) {
        Some(start) => format!("{}\"$PATH\"", shell_quote(start)),
        None => shell_quote(entry).into_owned(),
    }
}

fn is_set_by_tool(entry: &str) -> bool {
    let Some((name, value)) = entry.split_once('=') else { return false };
    std::env::var_os(name).is_none_or(|own| own != value)
        && !BUILD_VARIABLES.iter().any(|start| entry.starts_with(start))
}
