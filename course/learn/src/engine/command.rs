//! The command lines in a lesson that an engine can run without a shell.

use clap::{CommandFactory, Parser, Subcommand};
use squall_commands::cli::hunt::{HuntArgs, adapt_for_hunt};
use squall_commands::cli::{DemoArgs, ReplayArgs, Verb, parse_error_line};
use squall_terminal::exit::Failure;

use crate::cli::LessonArgs;
use crate::course::{Lesson, LessonMetadata, Star};
use crate::progress::STARS_TO_PASS;
use crate::terminal::code_blocks;

/// The name of the learner's program in a lesson's text, whatever its language.
const PROGRAM: &str = "./node.py";
/// The flags of a star that describe its cluster, rather than its load or its faults.
const CLUSTER_FLAGS: [&str; 10] = [
    "-n",
    "--nodes",
    "--node-count",
    "--servers",
    "--slow-servers",
    "--byzantine",
    "--consistency",
    "--consistency-models",
    "--key-count",
    "--service-time",
];

#[derive(Debug, Parser)]
#[command(name = "squall")]
pub(super) enum Command {
    #[command(flatten)]
    Simulate(Verb),
    #[command(mut_args = adapt_for_hunt)]
    Hunt(Box<HuntArgs>),
    Demo(DemoArgs),
    Replay(ReplayArgs),
    #[command(subcommand)]
    Learn(LearnCommand),
}

#[derive(Debug, Subcommand)]
pub(super) enum LearnCommand {
    Check(LessonArgs),
    Play,
}

/// A line of the form `[cd DIR &&] [printf FORMAT LINE… |] squall ARG…`.
#[derive(Debug)]
pub(crate) struct LessonCommand {
    pub(crate) line: String,
    pub(super) words: Vec<String>,
    /// The lines of standard input.
    pub(super) script: Vec<String>,
}

impl Command {
    pub(super) fn from_words(words: &[String]) -> Result<Self, Failure> {
        Self::try_parse_from(words)
            .map_err(|error| Failure::usage(parse_error_line(&error, &Self::command())))
    }
}

impl LessonCommand {
    /// Returns `None` if the line needs a shell, or a file other than the learner's program.
    pub(crate) fn parse(line: &str) -> Option<Self> {
        let mut words = shlex::split(line)?;
        if words.first()? == "cd" && words.get(2)? == "&&" {
            words.drain(..3);
        }
        let mut script = Vec::new();
        if words.first()? == "printf" {
            let pipe = words.iter().position(|word| word == "|")?;
            script = words.drain(..=pipe).take(pipe).skip(2).collect();
        }

        let needs_shell = |word: &String| word.starts_with(['|', '&', ';', '<', '>', '$']);
        let needs_file =
            |pair: &[String]| pair[0] == "--cluster" || pair[0] == "--bin" && pair[1] != PROGRAM;
        let is_supported = words.first()? == "squall"
            && !words.iter().any(needs_shell)
            && !words.windows(2).any(needs_file);
        is_supported.then(|| Self { line: line.to_owned(), words, script })
    }

    /// Returns the commands of a code block that get a button.
    pub(crate) fn find_in_block(language: &str, block: &str) -> Vec<Self> {
        let block = block.replace("\\\n", " ");
        let lines = block.lines().filter_map(|line| match language {
            "console" => line.strip_prefix("$ "),
            "sh" => line.split("  # ").next(),
            _ => None,
        });
        let parse = |line: &str| Self::parse(&Vec::from_iter(line.split_whitespace()).join(" "));
        let is_valid = |it: &Self| match Command::try_parse_from(&it.words) {
            Ok(Command::Learn(LearnCommand::Check(args))) => {
                !args.containers && args.lesson.is_none()
            }
            parsed => parsed.is_ok(),
        };
        lines.filter_map(parse).filter(is_valid).collect()
    }

    /// Returns whether a lesson's text or one of its questions has a button for this line.
    pub(crate) fn is_offered(lesson: &Lesson, line: &str) -> bool {
        let blocks = code_blocks(lesson.text).into_iter();
        let mut offered = blocks.flat_map(|(language, it)| Self::find_in_block(&language, &it));
        offered.any(|command| command.line == line)
            || lesson.metadata().question.iter().any(|question| question.command == line)
    }

    /// Returns the subcommand, such as `test` or `check`.
    pub(crate) fn name(&self) -> &str {
        self.words[1..].iter().find(|word| *word != "learn").map_or("", String::as_str)
    }

    pub(crate) fn uses_program(&self) -> bool {
        self.words.iter().any(|word| word == PROGRAM)
    }

    /// Substitutes the learner's program, which is followed by its arguments.
    pub(super) fn set_program(&mut self, program: &[String]) {
        for word in self.words.iter_mut().filter(|word| *word == PROGRAM) {
            word.clone_from(&program[0]);
        }
        let start = self.words.iter().position(|word| word == "--").unwrap_or(self.words.len());
        let node_args = self.words.split_off(start).into_iter().skip(1);
        self.words.push("--".to_owned());
        self.words.extend(program[1..].iter().cloned().chain(node_args));
    }
}

/// Arguments that a lesson gives to the learner's program, and the first run that uses them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PlayMode<'a> {
    pub(crate) node_args: &'a str,
    star: &'a Star,
    flags: &'a str,
}

/// Returns a lesson's modes, starting with that of the star that completes it.
pub(crate) fn play_modes(metadata: &LessonMetadata) -> Vec<PlayMode<'_>> {
    let completing = metadata.star.get(usize::from(STARS_TO_PASS) - 1);
    let mut modes: Vec<PlayMode<'_>> = Vec::new();
    for star in completing.into_iter().chain(&metadata.star) {
        for run in std::iter::once(&star.flags).chain(&star.also) {
            let (flags, node_args) = run.split_once(" -- ").unwrap_or((run.as_str(), ""));
            if modes.iter().all(|mode| mode.node_args != node_args) {
                modes.push(PlayMode { node_args, star, flags });
            }
        }
    }
    modes
}

/// Returns the `squall play` command for the cluster of a mode, by default the first.
pub(super) fn play_words(
    metadata: &LessonMetadata,
    mode: Option<&str>,
    program: &[String],
) -> Result<Vec<String>, Failure> {
    let PlayMode { node_args, star, flags } = play_modes(metadata)
        .into_iter()
        .find(|it| mode.is_none_or(|mode| mode == it.node_args))
        .ok_or_else(|| Failure::usage("this lesson has no such mode; reload the page"))?;

    let flags: Vec<_> = flags.split_whitespace().collect();
    let kept = flags.windows(2).filter(|pair| CLUSTER_FLAGS.contains(&pair[0]));
    let flags = format!("{} -- {node_args}", Vec::from_iter(kept.flatten().copied()).join(" "));

    let mut words = vec!["squall".to_owned(), "play".to_owned()];
    words.extend(star.command_args((&flags, ""), metadata, program));
    Ok(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_commands_that_need_no_shell_get_a_button() {
        let block = "cd 04-clocks && squall learn check  # once\nsquall run queue\n\
            squall test echo | head\nsquall test echo --bin /bin/cat\n\
            printf '%s\\n' 'kill n1' finish \\\n  | squall play lin-kv\n";
        let found = LessonCommand::find_in_block("sh", block);
        assert_eq!(Vec::from_iter(found.iter().map(LessonCommand::name)), ["check", "play"]);
        assert_eq!(found[1].script, ["kill n1", "finish"]);
    }

    #[test]
    fn play_runs_the_cap_lesson_in_the_chosen_mode() {
        let metadata = Lesson::find("40-cap").unwrap().metadata();
        let last_word = |mode| play_words(&metadata, mode, &[PROGRAM.to_owned()]).ok()?.pop();
        assert_eq!(last_word(None).unwrap(), "consistent");
        assert_eq!(last_word(Some("available")).unwrap(), "available");
        assert_eq!(last_word(Some("unknown")), None);
    }

    #[test]
    fn the_programs_own_arguments_precede_those_of_the_lesson() {
        let mut command = LessonCommand::parse("squall test --bin ./node.py -- --fast").unwrap();
        command.set_program(&["java".to_owned(), "Node".to_owned()]);
        assert_eq!(command.words.join(" "), "squall test --bin java -- Node --fast");
    }
}
