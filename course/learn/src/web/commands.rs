//! The commands in a lesson's text, and the ones whose runs a page can show.

use clap::{Args, FromArgMatches};
use squall_commands::cli::DemoArgs;
use squall_commands::demo;

use crate::course::Lesson;
use crate::terminal::code_blocks;

/// A shell command in a lesson.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ShellCommand {
    /// The command, joined into a single line.
    pub(super) line: String,
    /// The output that the lesson shows, if any.
    pub(super) printed: String,
}

impl ShellCommand {
    /// Parses a code block: a transcript, or a `squall play` command for the reader to try.
    pub(super) fn parse(language: &str, block: &str) -> Option<Self> {
        let mut end = 0;
        for line in block.split_inclusive('\n') {
            end += line.len();
            if !line.trim_end().ends_with('\\') {
                break;
            }
        }
        let typed = block[..end].trim_start_matches("$ ").replace("\\\n", "");
        let line = typed.split_whitespace().collect::<Vec<_>>().join(" ");
        let command = Self { line, printed: block[end..].trim_end().to_owned() };
        (language == "console" || (language == "sh" && command.is_playable())).then_some(command)
    }

    /// Returns the lesson's commands, in order.
    pub(super) fn extract_all(lesson: &Lesson) -> Vec<Self> {
        let blocks = code_blocks(lesson.text).into_iter();
        blocks.filter_map(|(language, block)| Self::parse(&language, &block)).collect()
    }

    fn has_only_built_in_nodes(&self) -> bool {
        !self.line.contains("--bin") && !self.line.contains("--cluster")
    }

    /// Returns whether the command is a single run of built-in nodes, which a page can display.
    pub(super) fn is_watchable(&self) -> bool {
        let is_one_run = !self.line.contains("--seeds") && self.has_only_built_in_nodes();
        self.line.starts_with("squall test ") && is_one_run
    }

    /// Returns whether the command starts built-in nodes for the reader to break.
    pub(super) fn is_playable(&self) -> bool {
        let is_play = self.line.starts_with("squall play ") && self.printed.is_empty();
        is_play && self.has_only_built_in_nodes()
    }

    /// Returns whether the output in the lesson reports a failure.
    pub(super) fn shows_failure(&self) -> bool {
        ["✗ broken", "! node error", "Broken: "].iter().any(|label| self.printed.contains(label))
    }

    /// Returns the file name of the command's page, if the command is a demo.
    pub(super) fn demo_page(&self) -> Option<String> {
        let words = self.line.strip_prefix("squall ")?.split(' ');
        let parser = DemoArgs::augment_args(clap::Command::new("demo"));
        let matches =
            self.line.starts_with("squall demo").then(|| parser.try_get_matches_from(words))?;
        demo::page_name(&DemoArgs::from_arg_matches(&matches.ok()?).ok()?).ok()
    }
}
