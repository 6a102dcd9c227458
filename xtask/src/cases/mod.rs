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
    Finished, Program, Scratch, external_directory, squall, squall_for_debugging,
};
use crate::{Error, root, say};

/// A command and its expected result.
#[derive(Debug)]
struct Case {
    /// The arguments to `squall`, or the script to run. `{}` is replaced with the cases directory.
    line: &'static str,
    /// The acceptable exit codes.
    codes: &'static [i32],
    /// Strings that the output must contain. `|` separates alternatives.
    says: &'static [&'static str],
    /// Strings that the output must not contain.
    never: &'static [&'static str],
}

/// A group of cases that can be selected on the command line.
struct Topic {
    name: &'static str,
    cases: &'static [Case],
    run: fn(&Sandbox, &Case) -> Result<Finished, Error>,
}

const TOPICS: &[Topic] = &[
    Topic { name: "check", cases: files::CASES, run: Sandbox::squall },
    Topic { name: "nodes", cases: programs::CASES, run: Sandbox::squall },
    Topic { name: "new", cases: programs::SHELL, run: Sandbox::shell },
    Topic { name: "raft-kv", cases: members::CASES, run: members::run },
];

/// The topic names that the command line accepts.
pub const NAMES: &[&str] = &["check", "nodes", "new", "raft-kv"];

/// The binary and directories that the cases use.
struct Sandbox {
    squall: PathBuf,
    cases: PathBuf,
    scratch: Scratch,
}

impl Sandbox {
    /// Splits a command line into arguments and replaces `{}` with the cases directory. Text in
    /// single quotes is one argument.
    fn words(&self, line: &str) -> Vec<String> {
        let folder = self.cases.display().to_string();
        let parts = line.split('\'').enumerate();
        let words = parts.flat_map(|(at, part)| match at % 2 {
            0 => part.split_whitespace().map(str::to_owned).collect(),
            _ => vec![part.to_owned()],
        });
        words.map(|word| word.replace("{}", &folder)).collect()
    }

    fn squall(&self, case: &Case) -> Result<Finished, Error> {
        let program = Program::new(&self.squall).args(self.words(case.line));
        program.in_folder(self.scratch.path()).run()
    }

    /// Runs a shell command with `squall` on the `PATH`.
    fn shell(&self, case: &Case) -> Result<Finished, Error> {
        let folder = self.squall.parent().unwrap_or(Path::new("."));
        let path = std::env::var("PATH").unwrap_or_default();
        let program = Program::new("sh").args(["-c", case.line]).in_folder(self.scratch.path());
        program.env("PATH", format!("{}:{path}", folder.display())).env("ROOT", root()).run()
    }

    fn path(&self) -> &Path {
        self.scratch.path()
    }
}

impl Case {
    /// Describes how the result differs from the expected one, or returns `None` if it matches.
    fn complaint(&self, ran: &Finished) -> Option<String> {
        let (code, all) = (ran.code.unwrap_or(-1), format!("{}{}", ran.stdout, ran.stderr));
        // Normalize whitespace, because the output may be wrapped anywhere.
        let all = all.split_whitespace().collect::<Vec<_>>().join(" ");
        if !self.codes.contains(&code) {
            return Some(format!(
                "exit code {code}, expected one of {:?}: {}",
                self.codes,
                shortened(&all)
            ));
        }
        let is_said = |says: &&&str| !says.split('|').any(|spelling| all.contains(spelling));
        if let Some(missing) = self.says.iter().find(is_said) {
            return Some(format!("the output does not contain {missing:?}: {}", shortened(&all)));
        }
        let wrong = self.never.iter().find(|text| all.contains(**text));
        wrong.map(|text| format!("the output unexpectedly contains {text:?}: {}", shortened(&all)))
    }
}

/// The maximum number of output characters shown for a failed case.
const SHOWN_MAX: usize = 400;

fn shortened(text: &str) -> String {
    text.chars().take(SHOWN_MAX).collect()
}

/// Runs the cases of one topic, or of all topics, and returns whether they all passed. `is_quick`
/// selects the debug build, which compiles faster.
///
/// # Errors
/// Fails if squall cannot be built or started, or if the cases directory is missing.
pub fn run(topic: Option<&str>, is_quick: bool) -> Result<bool, Error> {
    let cases = external_directory("CASES_DIR", "cases")?;
    let squall = if is_quick { squall_for_debugging()? } else { squall()? };
    let place = Sandbox { squall, cases, scratch: Scratch::new("cases")? };
    let (mut count, mut right) = (0, 0);
    for topic in TOPICS.iter().filter(|it| topic.is_none_or(|name| name == it.name)) {
        for case in topic.cases {
            let complaint = case.complaint(&(topic.run)(&place, case)?);
            count += 1;
            right += usize::from(complaint.is_none());
            say(&match complaint {
                None => format!("ok     {} {}", topic.name, case.line),
                Some(why) => format!("FAILED {} {}\n       {why}", topic.name, case.line),
            })?;
        }
    }
    say(&format!("{right} of {count} cases passed"))?;
    Ok(right == count)
}
