//! Builds a Go service with the race detector, and reads the detector's reports.

use std::path::Path;
use std::process::Command;
use std::{env, fs, io};

use squall_terminal::out::shell_quote;
use squall_workbench::shim::go_build_variables;
use squall_world::LockedSpawn;

use crate::from_scratch::ExerciseCommands;

/// The directory for the instrumented programs, in a project's directory of generated files.
const BUILD_DIR: &str = "checks/with-race-detector/";
const EMPTY_PROGRAM: &str = "package main\n\nfunc main() {}\n";
/// Ends the program at its first race, and omits the detector's pause at exit.
const RACE_OPTIONS: &str = "halt_on_error=1 atexit_sleep_ms=0";

pub(super) const HINT: &str = "Which goroutines share this data? Does every access to it, \
    including each read, hold the same mutex? go run -race shows the full stacks.";

/// The build flags that can change the behavior of a program.
const KEPT_FLAGS: [&str; 2] = ["-tags=", "-ldflags="];

/// Builds the Go programs of a project. Returns the shell code that starts the one named `$1` from
/// the launcher's directory, and does nothing for any other. Returns `None` if the detector does
/// not work on this machine, or if the server's package is unknown.
pub(super) fn build(project: &Path) -> io::Result<Option<String>> {
    let Some(go) = Toolchain::find()? else { return Ok(None) };
    let start = match ExerciseCommands::read(project).ok().flatten() {
        Some(commands) => go.build_from_scratch(project, &commands),
        None => go
            .build(project, &["-o", BUILD_DIR, "./..."])
            .map(|()| format!("cd .. && exec {BUILD_DIR}\"$1\"\n")),
    };
    Ok(start.map(|start| format!("export GORACE='{RACE_OPTIONS}'\n{start}")))
}

/// The `go` command, with the variables under which its detector works.
struct Toolchain {
    variables: Vec<(&'static str, &'static str)>,
}

impl Toolchain {
    /// The detector may need a C compiler, and fails at start-up on some kernels. An empty program
    /// shows both, so that neither is blamed on the learner.
    fn find() -> io::Result<Option<Self>> {
        let trial = tempfile::tempdir()?;
        fs::write(trial.path().join("main.go"), EMPTY_PROGRAM)?;

        // Some distributions of Go turn off cgo by default. The learner's own settings stay.
        let mut with_cgo = vec![("CGO_ENABLED", "1"), ("CC", "cc")];
        with_cgo.retain(|(name, _)| env::var_os(name).is_none());
        let mut candidates = [Vec::new(), with_cgo].map(|variables| Self { variables }).into_iter();
        Ok(candidates.find(|go| go.run(trial.path(), &["run", "-race", "main.go"]).is_some()))
    }

    /// Leaves the learner's own binaries alone, because the other tests still need them.
    fn build_from_scratch(&self, project: &Path, commands: &ExerciseCommands) -> Option<String> {
        let mut cases = String::new();
        for (index, (name, command)) in commands.by_program().enumerate() {
            let output = format!("{BUILD_DIR}program-{index}");
            match self.instrument(project, command, &output) {
                Some(command) => {
                    let (name, command) = (shell_quote(name), shell_quote(&command));
                    cases.push_str(&format!("  {name}) cd .. && exec sh -c {command} ;;\n"));
                }
                None if name == "server" => return None,
                None => {}
            }
        }
        Some(format!("case $1 in\n{cases}esac\n"))
    }

    /// Builds the program of a command that starts with `go run` or with a Go binary. Returns the
    /// same command for the binary `output`.
    fn instrument(&self, project: &Path, command: &str, output: &str) -> Option<String> {
        let command = command.trim();
        let words: Vec<&str> =
            command.strip_prefix("exec ").unwrap_or(command).split(' ').collect();
        let (sources, args) = match words[..] {
            // The sources are either several files, or one package.
            ["go", "run", first, ..] if !first.starts_with('-') => {
                let files = words[2..].iter().take_while(|word| is_go_file(word));
                let (sources, args) = words[2..].split_at(files.count().max(1));
                (sources.iter().map(|word| (*word).to_owned()).collect(), args)
            }
            _ => (self.find_sources(project, words[0])?, &words[1..]),
        };

        let flags = ["-o", output].into_iter().chain(sources.iter().map(String::as_str));
        self.build(project, &flags.collect::<Vec<_>>())?;
        Some(format!("{output} {}", args.join(" ")))
    }

    /// Returns the flags and the package from which a binary was built.
    fn find_sources(&self, project: &Path, binary: &str) -> Option<Vec<String>> {
        let info = self.run(project, &["version", "-m", binary])?;
        let settings = info.lines().filter_map(|line| line.strip_prefix("\tbuild\t"));
        let flags = settings.filter(|flag| KEPT_FLAGS.iter().any(|kept| flag.starts_with(kept)));
        let mut words: Vec<_> = flags.filter_map(shlex::split).flatten().collect();

        // Go records no package for a list of files, which are usually all those of the directory.
        let package = info.lines().find_map(|line| line.strip_prefix("\tpath\t"))?;
        words.push(if package == "command-line-arguments" { "." } else { package }.to_owned());
        Some(words)
    }

    fn build(&self, project: &Path, args: &[&str]) -> Option<()> {
        self.run(project, &[&["build", "-race", "-buildvcs=false"], args].concat()).map(drop)
    }

    /// Returns the output of a command that succeeds.
    fn run(&self, dir: &Path, args: &[&str]) -> Option<String> {
        // Go takes the paths in its reports from `PWD`.
        let mut command = Command::new("go");
        command.args(args).current_dir(dir).env("PWD", dir).env("GORACE", RACE_OPTIONS);
        command.envs(go_build_variables()).envs(self.variables.iter().copied());
        let output = command.output_locked().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

fn is_go_file(word: &str) -> bool {
    Path::new(word).extension().is_some_and(|extension| extension == "go")
}

/// Describes the first data race in a program's log. Go reports some on maps without the detector.
pub(super) fn describe_race(log: &str, project: &Path) -> Option<String> {
    let Some((_, report)) = log.split_once("WARNING: DATA RACE\n") else {
        let (_, report) = log.split_once("fatal error: concurrent map ")?;
        let place = locate(report.split("\n\n").nth(1).unwrap_or_default(), project);
        return Some(format!("Two goroutines used a map at the same time, one of them {place}."));
    };

    // The first two paragraphs are the stacks of the conflicting accesses.
    let describe = |stack: &str| {
        let heading = stack.lines().next().unwrap_or_default().to_lowercase();
        let kind = if heading.contains("write") { "write" } else { "read" };
        format!("a {kind} {}", locate(stack, project))
    };
    let accesses: Vec<_> = report.split("\n\n").take(2).map(describe).collect();
    Some(format!(
        "Go's race detector found two goroutines that use the same data without a common lock: {}.",
        accesses.join(", and ")
    ))
}

/// Returns the innermost position of a stack in the learner's files, such as `at server.go:12`.
fn locate(stack: &str, project: &Path) -> String {
    let prefix = format!("{}/", project.display());
    let own = stack.lines().find_map(|line| line.trim().strip_prefix(&prefix)?.split(" +").next());
    own.map_or_else(|| "at an unknown line".to_owned(), |position| format!("at {position}"))
}
