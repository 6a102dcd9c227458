//! `squall learn grade`: checks many submissions, each in a copy and a process of its own.

mod checking;
mod discovery;
mod report;
mod sources;
mod starter;

use std::thread;
use std::time::Duration;

use squall_commands::test::{parse_seconds_as_ms, parse_seed_flag, random_seed};
use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::{escape_for_display, print_stderr, print_stdout};
use squall_terminal::stop;
use squall_workbench::{Job, RunVerdict, WorkerPool};

use self::checking::{CheckOptions, Grade};
use self::discovery::{Submission, find_submissions};
use self::report::ReportFiles;
use crate::check::{Completion, skipped_test_verdict};
use crate::cli::learn::GradeArgs;
use crate::course::Lesson;

/// The number of times that a submission without a verdict is checked again.
const REPEATS_MAX: usize = 2;

/// Grades the submissions. Returns 0 if every one completes its lesson, 1 if any does not, and
/// otherwise the exit code of a skipped test.
pub(crate) fn run(args: &GradeArgs) -> Result<u8, Failure> {
    let lessons =
        args.lesson.iter().map(|name| Lesson::find(name)).collect::<Result<Vec<_>, _>>()?;
    if let Some(lesson) = lessons.iter().find(|lesson| !lesson.has_exercise()) {
        return Err(Failure::usage(format!("lesson {} has no program to grade", lesson.label())));
    }
    let timeout = Duration::from_millis(parse_seconds_as_ms("--timeout", &args.timeout, 1)?);
    let seed = args
        .seed
        .as_deref()
        .map_or_else(|| Ok(random_seed()), |it| parse_seed_flag("--seed", it))?;
    let mut submissions = Vec::new();
    for dir in &args.folders {
        let found = find_submissions(dir, &lessons)?;
        if found.is_empty() {
            let name = escape_for_display(&dir.to_string_lossy()).into_owned();
            print_stderr(&format!("squall: skipping {name}, which is not a submission"));
        }
        submissions.extend(found);
    }
    if submissions.is_empty() {
        return Err(Failure::no_input("there is nothing to grade; name the students' directories"));
    }
    let reports = ReportFiles::check(args, &submissions)?;
    let typed_seed = args.seed.clone().unwrap_or_else(|| format!("{seed:#x}"));
    print_stderr(&format!(
        "squall: grading with --seed {typed_seed}; this runs the students' code as you"
    ));
    stop::install_handler();
    let cores = thread::available_parallelism().map_or(1, Into::into);
    let jobs = args.jobs.map_or(cores, usize::from);
    let grades = grade_all(&submissions, CheckOptions { seed, timeout }, jobs)?;
    reports.write(&grades, seed)?;
    print_stdout(&report::format_summary(&grades, submissions.len(), &typed_seed))?;

    let complete = report::count_grades(&grades, Completion::Complete);
    let undecided = report::count_grades(&grades, Completion::Undecided);
    Ok(if stop::is_requested() {
        INTERRUPTED
    } else if complete + undecided < submissions.len() {
        RunVerdict::Broken.exit_code()
    } else if undecided > 0 {
        skipped_test_verdict().exit_code()
    } else {
        0
    })
}

/// Grades the submissions and prints each grade. Those without a verdict are repeated at the end,
/// one at a time, since the others may have slowed them down.
fn grade_all(
    submissions: &[Submission],
    options: CheckOptions,
    jobs: usize,
) -> Result<Vec<(&Submission, Grade)>, Failure> {
    let width = submissions.iter().map(|it| it.student.chars().count()).max().unwrap_or(0);
    let labels = submissions.iter().filter_map(|it| it.lesson).map(Lesson::label);
    let label_width = labels.map(|label| label.len()).max().unwrap_or(0);
    let print = |submission, grade: &Grade| {
        print_stdout(&report::format_grade(submission, grade, width, label_width))
    };
    let work = |job: &Job<'_>| {
        let submission = &submissions[job.index()];
        let grade = Some((submission, checking::grade(submission, options)));
        Ok::<_, Failure>(grade.filter(|_| !stop::is_requested()))
    };
    let mut grades = Vec::new();
    WorkerPool::new(0..submissions.len() as u64, jobs, stop::flag()).run(work, |result| {
        if let Some((submission, grade)) = result.as_ref().filter(|it| !it.1.is_inconclusive()) {
            print(submission, grade).ok();
        }
        grades.extend(result);
    })?;
    for (submission, grade) in grades.iter_mut().filter(|(_, grade)| grade.is_inconclusive()) {
        for _ in 0..REPEATS_MAX {
            let again = grade.is_inconclusive().then(|| checking::grade(submission, options));
            if let Some(again) = again.filter(|_| !stop::is_requested()) {
                *grade = again;
            }
        }
        print(submission, grade)?;
    }
    Ok(grades)
}
