//! `squall learn`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

pub(super) const EXAMPLES: &str = "\
Examples:
  squall learn                          all lessons, and which comes next
  squall learn 1                        read lesson 1
  squall learn start 1 --lang python    write its beginning to 01-echo/
  squall learn check                    judge the program in this folder
  squall learn watch                    the same each time you save";

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct LearnArgs {
    /// Lesson to read, by its number or name. Without it: a list of all lessons.
    #[arg(value_name = "LESSON")]
    pub(crate) lesson: Option<String>,
    /// Follow a path from now on: glomers, systems or weekend; all returns to the whole course.
    #[arg(long, value_name = "NAME", conflicts_with = "lesson")]
    pub(crate) path: Option<String>,
    /// Show an answer or a hint that is hidden in the text, by its number.
    #[arg(long, value_name = "N", requires = "lesson")]
    pub(crate) open: Option<usize>,
    /// Show the lessons in a browser, with pictures.
    #[arg(long)]
    pub(crate) web: bool,
    /// Port of the page; 0 means any free port [default: 7777, or the next free one].
    #[arg(long, value_name = "PORT", requires = "web")]
    pub(crate) page: Option<u16>,
    #[command(subcommand)]
    pub(crate) verb: Option<LearnVerb>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum LearnVerb {
    /// Write the beginning of a lesson's program to a folder.
    Start(StartArgs),
    /// Judge the program in this folder.
    Check(LessonArgs),
    /// Judge the program each time that you save it.
    Watch(LessonArgs),
    /// Keep the faults with which you broke a node, and judge your program by them, too.
    Storm(StormArgs),
    /// Show how others have solved a lesson.
    Solution(SolutionArgs),
}

#[derive(Debug, Args)]
pub(crate) struct StartArgs {
    /// Lesson, by its number or name.
    pub(crate) lesson: String,
    /// Programming language: python, typescript, go or rust, as far as the lesson has them
    /// [default: that of the lesson before, or python].
    #[arg(long = "lang", value_name = "LANGUAGE")]
    pub(crate) language: Option<String>,
    /// Folder to write to [default: the name of the lesson].
    #[arg(long, value_name = "DIR")]
    pub(crate) dir: Option<PathBuf>,
}

#[derive(Clone, Debug, Args)]
pub(crate) struct LessonArgs {
    /// Lesson, by its number or name [default: that of this folder].
    pub(crate) lesson: Option<String>,
    /// Program to judge [default: node.py, node.ts, main.go or src/main.rs in the folder].
    #[arg(long, value_name = "FILE")]
    pub(crate) bin: Option<PathBuf>,
    /// Only the test of this star: 1, 2 or 3.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=3))]
    pub(crate) star: Option<u8>,
    /// Print JSON lines, for programs.
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct StormArgs {
    /// Lesson, by its number or name [default: that of this folder].
    pub(crate) lesson: Option<String>,
    /// The broken run: its folder, latest, or -2 for the one before.
    #[arg(long, value_name = "RUN", default_value = "latest", allow_negative_numbers = true)]
    pub(crate) run: String,
}

#[derive(Debug, Args)]
pub(crate) struct SolutionArgs {
    /// Lesson, by its number or name [default: that of this folder].
    pub(crate) lesson: Option<String>,
    /// Programming language [default: that of your program, or python].
    #[arg(long = "lang", value_name = "LANGUAGE")]
    pub(crate) language: Option<String>,
    /// Show it although the lesson is not done.
    #[arg(long)]
    pub(crate) anyway: bool,
}
