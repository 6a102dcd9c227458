//! Regression cases: small, representative inputs with their expected results. They include
//! histories for `squall check`, programs for `squall test` and scripts for `raft-kv` members.
//!
//! Like the real-world histories, the inputs are stored outside the repository. Set `$CASES_DIR` to
//! override their location.

mod files;
mod members;
mod programs;

use std::path::{Path, PathBuf};

use crate::measure::{
    Program, ProgramOutput, ScratchDir, build_debug_binary, build_release_binary,
    external_directory,
};
use crate::{Error, print_line, root};

/// A command and its expected result.
#[derive(Debug)]
struct Case {
    /// The arguments to `squall`, or the script to run. `{}` is replaced with the cases directory.
    command_line: &'static str,
    /// The acceptable exit codes.
    exit_codes: &'static [i32],
    /// Strings that the output must contain. `|` separates alternatives.
    expected_output: &'static [&'static str],
    /// Strings that the output must not contain.
    forbidden_output: &'static [&'static str],
}

/// A group of cases that can be selected on the command line.
struct CaseGroup {
    name: &'static str,
    cases: &'static [Case],
    run: fn(&Sandbox, &Case) -> Result<ProgramOutput, Error>,
}

const TOPICS: &[CaseGroup] = &[
    CaseGroup { name: "check", cases: files::CASES, run: Sandbox::run_squall },
    CaseGroup { name: "nodes", cases: programs::CASES, run: Sandbox::run_squall },
    CaseGroup { name: "new", cases: programs::SHELL_CASES, run: Sandbox::run_shell },
    CaseGroup { name: "raft-kv", cases: members::CASES, run: members::run },
];

/// The topic names that the command line accepts.
pub const NAMES: &[&str] = &["check", "nodes", "new", "raft-kv"];

/// The binary and directories that the cases use.
struct Sandbox {
    squall: PathBuf,
    cases: PathBuf,
    scratch: ScratchDir,
}

impl Sandbox {
    /// Splits a command line into arguments and replaces `{}` with the cases directory. Text in
    /// single quotes is one argument.
    fn split_args(&self, line: &str) -> Vec<String> {
        let dir = self.cases.display().to_string();
        let parts = line.split('\'').enumerate();
        let words = parts.flat_map(|(at, part)| match at % 2 {
            0 => part.split_whitespace().map(str::to_owned).collect(),
            _ => vec![part.to_owned()],
        });
        words.map(|arg| arg.replace("{}", &dir)).collect()
    }

    fn run_squall(&self, case: &Case) -> Result<ProgramOutput, Error> {
        let program = Program::new(&self.squall).args(self.split_args(case.command_line));
        program.current_dir(self.scratch.path()).run()
    }

    /// Runs a shell command with `squall` on the `PATH`.
    fn run_shell(&self, case: &Case) -> Result<ProgramOutput, Error> {
        let dir = self.squall.parent().unwrap_or(Path::new("."));
        let path = std::env::var("PATH").unwrap_or_default();
        let program =
            Program::new("sh").args(["-c", case.command_line]).current_dir(self.scratch.path());
        program.env("PATH", format!("{}:{path}", dir.display())).env("ROOT", root()).run()
    }

    fn path(&self) -> &Path {
        self.scratch.path()
    }
}

impl Case {
    /// Describes how the result differs from the expected one, or returns `None` if it matches.
    fn describe_mismatch(&self, ran: &ProgramOutput) -> Option<String> {
        let (code, all) = (ran.code.unwrap_or(-1), format!("{}{}", ran.stdout, ran.stderr));
        // Normalize whitespace, because the output may be wrapped anywhere.
        let all = all.split_whitespace().collect::<Vec<_>>().join(" ");
        if !self.exit_codes.contains(&code) {
            return Some(format!(
                "exit code {code}, expected one of {:?}: {}",
                self.exit_codes,
                truncate(&all)
            ));
        }
        let is_missing =
            |pattern: &&&str| !pattern.split('|').any(|spelling| all.contains(spelling));
        if let Some(missing) = self.expected_output.iter().find(is_missing) {
            return Some(format!("the output does not contain {missing:?}: {}", truncate(&all)));
        }
        let wrong = self.forbidden_output.iter().find(|text| all.contains(**text));
        wrong.map(|text| format!("the output unexpectedly contains {text:?}: {}", truncate(&all)))
    }
}

/// The maximum number of output characters shown for a failed case.
const OUTPUT_CHARS_MAX: usize = 400;

fn truncate(text: &str) -> String {
    text.chars().take(OUTPUT_CHARS_MAX).collect()
}

/// Runs the cases of one topic, or of all topics, and returns whether they all passed. `is_quick`
/// selects the debug build, which compiles faster.
///
/// # Errors
/// Fails if squall cannot be built or started, or if the cases directory is missing.
pub fn run(topic: Option<&str>, is_quick: bool) -> Result<bool, Error> {
    let cases = external_directory("CASES_DIR", "cases")?;
    let squall = if is_quick { build_debug_binary()? } else { build_release_binary()? };
    let place = Sandbox { squall, cases, scratch: ScratchDir::new("cases")? };
    let (mut count, mut right) = (0, 0);
    for topic in TOPICS.iter().filter(|it| topic.is_none_or(|name| name == it.name)) {
        for case in topic.cases {
            let complaint = case.describe_mismatch(&(topic.run)(&place, case)?);
            count += 1;
            right += usize::from(complaint.is_none());
            print_line(&match complaint {
                None => format!("ok     {} {}", topic.name, case.command_line),
                Some(why) => format!("FAILED {} {}\n       {why}", topic.name, case.command_line),
            })?;
        }
    }
    print_line(&format!("{right} of {count} cases passed"))?;
    Ok(right == count)
}
