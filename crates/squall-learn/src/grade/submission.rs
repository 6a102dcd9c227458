//! Finds one student's work for a lesson, and checks a copy of it.

use std::fs::{self, File};
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, thread};

use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::Value;
use squall_terminal::exit::Failure;
use squall_terminal::stop;
use tempfile::TempDir;

use crate::course::Lesson;
use crate::location::{detect_lesson, is_dir_for_lesson};
use crate::{from_scratch, new};

/// The files and directories that are not copied: results, and what a build creates anew.
const EXCLUDED: &[&str] = &[
    "squall-progress.txt",
    "storm.json",
    "store",
    "checks",
    "build",
    "target",
    "node_modules",
    "__pycache__",
    ".venv",
    ".git",
];
/// Maximum size of a submission's sources. A larger one is not graded.
const SOURCE_BYTES_MAX: u64 = 200 << 20;
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long a check may take to stop its nodes after a timeout.
const GRACE_PERIOD: Duration = Duration::from_secs(3);

#[derive(Debug)]
pub(super) struct Submission {
    /// The directory as the teacher named it.
    pub(super) student: String,
    pub(super) lesson: Option<&'static Lesson>,
    /// `None` if the student has not handed in this lesson.
    dir: Option<PathBuf>,
}

#[derive(Debug)]
pub(super) struct Grade<'s> {
    pub(super) submission: &'s Submission,
    pub(super) stars: u8,
    /// The verdict of the first star that was missed, or else `held`, `missing`, `timeout` or
    /// `error`.
    pub(super) result: String,
    pub(super) reason: String,
    pub(super) elapsed: Duration,
}

impl Submission {
    /// Returns the work in `dir`, which is a lesson's directory or contains some. Without any
    /// `wanted` lessons, returns all that are there.
    pub(super) fn find(dir: &Path, wanted: &[&'static Lesson]) -> Result<Vec<Self>, Failure> {
        let unreadable = |error| Failure::no_input(format!("{}: {error}", dir.display()));
        let own = dir.canonicalize().map_err(unreadable)?;
        let entries = fs::read_dir(&own).map_err(unreadable)?.flatten();
        let entries = entries.filter(|entry| entry.file_type().is_ok_and(|it| it.is_dir()));
        let mut dirs: Vec<_> = entries.map(|entry| entry.path()).chain([own.clone()]).collect();
        dirs.sort();
        let student = dir.components().collect::<PathBuf>().to_string_lossy().into_owned();
        let of = |lesson, dir| Self { student: student.clone(), lesson, dir };
        if wanted.is_empty() {
            let found = dirs.into_iter().filter_map(|it| Some((detect_lesson(&it)?, it)));
            let found: Vec<_> = found.map(|(lesson, it)| of(Some(lesson), Some(it))).collect();
            return Ok(if found.is_empty() { vec![of(None, None)] } else { found });
        }
        // The directory may be named after the student.
        let has_program = new::find_main_file(&own).is_some()
            || from_scratch::is_exercise_dir(&own)
            || ["server.py", "server.ts"].iter().any(|file| own.join(file).exists());
        let unnamed = (has_program && detect_lesson(&own).is_none()).then_some(&own);
        let place =
            |lesson| dirs.iter().find(|it| is_dir_for_lesson(it, lesson)).or(unnamed).cloned();
        Ok(wanted.iter().map(|lesson| of(Some(lesson), place(lesson))).collect())
    }

    pub(super) fn grade(&self, seed: u64, timeout: Duration) -> Grade<'_> {
        let begun = Instant::now();
        let (stars, result, reason) = match self.lesson.zip(self.dir.as_ref()) {
            None => (0, "missing".to_owned(), "no directory with this work was found".to_owned()),
            Some((lesson, dir)) => grade_in_temp_dir(lesson, dir, seed, timeout)
                .unwrap_or_else(|error| (0, "error".to_owned(), error.to_string())),
        };
        Grade { submission: self, stars, result, reason, elapsed: begun.elapsed() }
    }
}

/// Runs `squall learn check` on a copy. Returns the stars, the result and the reason.
fn grade_in_temp_dir(
    lesson: &Lesson,
    dir: &Path,
    seed: u64,
    timeout: Duration,
) -> io::Result<(u8, String, String)> {
    let home = TempDir::with_prefix("squall-grade-")?;
    let copy = home.path().join(lesson.dir_name());
    copy_sources(dir, &copy, &mut SOURCE_BYTES_MAX.clone())?;
    let [stdout, stderr] = ["stdout", "stderr"].map(|name| home.path().join(name));
    let mut child = Command::new(env::current_exe()?)
        .args(["learn", "check", lesson.name, "--json", "--seed", &seed.to_string()])
        .current_dir(&copy)
        .stdin(Stdio::null())
        .stdout(File::create(&stdout)?)
        .stderr(File::create(&stderr)?)
        .process_group(0)
        .spawn()?;
    let has_ended = wait_with_timeout(&mut child, timeout, true)?;
    // A check that times out reports the interrupted star, which says nothing about the program.
    let stdout = String::from_utf8_lossy(&fs::read(stdout)?).into_owned();
    if !has_ended {
        kill_process_group(Pid::from_child(&child), Signal::TERM).ok();
        if !wait_with_timeout(&mut child, GRACE_PERIOD, false)? {
            kill_process_group(Pid::from_child(&child), Signal::KILL).ok();
            child.wait()?;
        }
    }
    let lines = stdout.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let lines: Vec<_> = lines.filter(|line| line["type"] == "star").collect();
    let held = lines.iter().take_while(|line| line["verdict"] == "held").count();
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let (result, reason) = match lines.get(held) {
        Some(missed) => (text(&missed["verdict"]), text(&missed["why"])),
        None if held == lesson.metadata().star.len() => ("held".to_owned(), String::new()),
        None if !has_ended => ("timeout".to_owned(), format!("stopped after {timeout:?}")),
        None => {
            let stderr = String::from_utf8_lossy(&fs::read(stderr)?).into_owned();
            let last = stderr.lines().rfind(|line| line.starts_with("squall: "));
            ("error".to_owned(), last.unwrap_or("the check crashed").replacen("squall: ", "", 1))
        }
    };
    Ok((u8::try_from(held).unwrap_or(0), result, reason))
}

/// Returns whether the child has exited within `timeout`.
fn wait_with_timeout(
    child: &mut Child,
    timeout: Duration,
    is_interruptible: bool,
) -> io::Result<bool> {
    let begun = Instant::now();
    while child.try_wait()?.is_none() {
        if begun.elapsed() > timeout || (is_interruptible && stop::is_requested()) {
            return Ok(false);
        }
        thread::sleep(POLL_INTERVAL);
    }
    Ok(true)
}

/// Copies regular files only, since a link could lead to another student's work. Archives often
/// lose file modes, so every script becomes executable.
fn copy_sources(from: &Path, to: &Path, bytes_left: &mut u64) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let (entry, too_large) = (entry?, || io::Error::other("the submission exceeds 200 MiB"));
        let (data, target) = (entry.metadata()?, to.join(entry.file_name()));
        *bytes_left = bytes_left.checked_sub(data.len().max(4_096)).ok_or_else(too_large)?;
        if data.is_file() && !EXCLUDED[..2].iter().any(|name| entry.file_name() == *name) {
            fs::copy(entry.path(), &target)?;
            if fs::read(&target)?.starts_with(b"#!") {
                fs::set_permissions(target, std::os::unix::fs::PermissionsExt::from_mode(0o755))?;
            }
        } else if data.is_dir() && !is_generated_dir(&entry.path()) {
            copy_sources(&entry.path(), &target, bytes_left)?;
        }
    }
    Ok(())
}

/// A student's own package may be called `store`, too.
fn is_generated_dir(dir: &Path) -> bool {
    let has_runs = || dir.join("latest").symlink_metadata().is_ok();
    EXCLUDED.iter().any(|name| dir.ends_with(name)) && (!dir.ends_with("store") || has_runs())
}
