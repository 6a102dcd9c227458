//! Rewrites the user's command line with different flags, so that reports can suggest commands to
//! copy.

use serde::{Deserialize, Serialize};
use squall_terminal::out::{COLUMNS, shell_quote};

/// Groups of flags in which setting one removes the others.
const EXCLUSIVE_FLAGS: &[&[&str]] = &[
    &["--seed", "--seeds", "--shard", "--test-count"],
    // Some workloads need a client count that depends on the node count.
    &["--node-count", "--node", "-n", "--nodes", "--nodes-file", "--concurrency"],
    &["--nemesis", "--faults", "--outage"],
];

/// The flags that select the nodes and their guarantee.
const HUNT_FLAGS: &[&str] = &[
    "--bin",
    "--impl",
    "--node-cwd",
    "--consistency",
    "--consistency-models",
    "--topology",
    "--store",
];

/// A `squall test` command line, split into arguments.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq, Serialize)]
pub(crate) struct CommandLine {
    words: Vec<String>,
    /// The `--` separator and the node arguments that follow it.
    rest: Vec<String>,
}

impl CommandLine {
    /// Returns the current command line, or `None` if it is not `squall test`, as in a demo.
    pub(crate) fn current() -> Option<Self> {
        Self::current_for_subcommand("test")
    }

    /// Returns the current command line if its subcommand is `verb`.
    pub(crate) fn current_for_subcommand(verb: &str) -> Option<Self> {
        let words = std::env::args_os().skip(1).map(|arg| arg.to_string_lossy().into_owned());
        let typed = Self::from_args(words);
        (typed.words.get(1)? == verb).then_some(typed)
    }

    fn from_args(words: impl Iterator<Item = String>) -> Self {
        let mut words: Vec<String> = ["squall".to_owned()].into_iter().chain(words).collect();
        let end = words.iter().position(|arg| arg == "--").unwrap_or(words.len());
        let rest = words.split_off(end);
        Self { words, rest }
    }

    /// Sets a flag, replacing any earlier value and any conflicting flags.
    pub(crate) fn with_flag(self, flag: &str, value: &str) -> Self {
        let group = EXCLUSIVE_FLAGS.iter().find(|group| group.contains(&flag));
        let is_replaced = |arg: &str| {
            let name = arg.split('=').next().unwrap_or(arg);
            name == flag || group.is_some_and(|group| group.contains(&name))
        };
        let (mut words, mut place) = (Vec::new(), None);
        let mut typed = self.words.into_iter();
        while let Some(arg) = typed.next() {
            if !is_replaced(&arg) {
                words.push(arg);
                continue;
            }
            place.get_or_insert(words.len());
            if !arg.contains('=') {
                typed.next();
            }
        }
        let place = place.unwrap_or(words.len());
        words.splice(place..place, [flag.to_owned(), value.to_owned()]);
        Self { words, rest: self.rest }
    }

    /// Removes the flags that may differ between the shards of a sweep.
    pub(crate) fn without_local_flags(self) -> Self {
        let (mut words, mut typed) = (Vec::new(), self.words.into_iter());
        while let Some(arg) = typed.next() {
            let name = arg.split('=').next().unwrap_or_default();
            if !["--shard", "--store", "--jobs", "--junit", "--json"].contains(&name) {
                words.push(arg);
            } else if name == arg && name != "--json" {
                typed.next();
            }
        }
        Self { words, rest: self.rest }
    }

    /// Returns the hunt for the same workload and nodes. It varies the load and the faults itself.
    pub(crate) fn to_hunt_command(&self, workload: &str, args: &[String]) -> Self {
        let mut words = ["squall", "hunt", workload].map(str::to_owned).to_vec();
        let mut typed = self.words.iter();
        while let Some(arg) = typed.next() {
            if HUNT_FLAGS.contains(&arg.split('=').next().unwrap_or_default()) {
                words.push(arg.clone());
                words.extend(typed.by_ref().take(usize::from(!arg.contains('='))).cloned());
            }
        }
        // Node arguments may also come before the flags, and are then repeated as they were parsed.
        match self.rest.len().saturating_sub(1) == args.len() {
            true => Self { words, rest: self.rest.clone() },
            false => Self { words, rest: Vec::new() }.with_node_args(args.to_vec()),
        }
    }

    /// Inserts node arguments before the existing ones.
    pub(crate) fn with_node_args(mut self, words: Vec<String>) -> Self {
        if self.rest.is_empty() {
            self.rest.push("--".to_owned());
        }
        self.rest.splice(1..1, words);
        self
    }

    /// Returns whether `flag` appears exactly once, with this value.
    pub(crate) fn has_single_value(&self, flag: &str, value: &str) -> bool {
        let words = self.words.iter().zip(self.words.iter().skip(1).map(Some).chain([None]));
        let mut values = words.filter_map(|(arg, next)| match arg.split_once('=') {
            Some((name, value)) if name == flag => Some(value),
            _ if arg == flag => Some(next.map_or("", String::as_str)),
            _ => None,
        });
        values.next() == Some(value) && values.next().is_none()
    }

    /// Returns whether `flag` appears in the command.
    pub(crate) fn has_flag(&self, flag: &str) -> bool {
        self.words.iter().any(|arg| arg.split('=').next() == Some(flag))
    }

    fn quoted_args(&self) -> impl Iterator<Item = String> {
        self.words.iter().chain(&self.rest).map(|arg| shell_quote(arg).into_owned())
    }

    /// Formats the command on one line.
    pub(crate) fn to_line(&self) -> String {
        self.quoted_args().collect::<Vec<_>>().join(" ")
    }

    /// Wraps the command to fit after `margin`, with backslash continuations so that it can be
    /// pasted into a shell.
    pub(crate) fn to_wrapped_lines(&self, margin: usize) -> Vec<String> {
        const CONTINUATION: &str = " \\";
        let width = COLUMNS - margin - CONTINUATION.len();
        let mut lines: Vec<String> = Vec::new();
        let mut words = self.quoted_args().peekable();
        while let Some(mut word) = words.next() {
            // Keep a flag and its value on the same line.
            if word.starts_with('-')
                && let Some(value) = words.next_if(|next| !next.starts_with('-'))
            {
                word = format!("{word} {value}");
            }
            match lines.last_mut() {
                Some(line) if line.chars().count() + 1 + word.chars().count() <= width => {
                    line.push(' ');
                    line.push_str(&word);
                }
                Some(line) => {
                    line.push_str(CONTINUATION);
                    lines.push(format!("  {word}"));
                }
                None => lines.push(word),
            }
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::CommandLine;

    fn parse_command_line(line: &str) -> CommandLine {
        CommandLine::from_args(line.split(' ').map(str::to_owned))
    }

    #[test]
    fn a_command_is_told_with_other_flags() {
        let cases = [
            ("test echo", "--seeds 0..9", "squall test echo --seeds 0..9"),
            (
                "test --seed 7 echo --rate 3",
                "--seeds 0..9",
                "squall test --seeds 0..9 echo --rate 3",
            ),
            (
                "test echo --seeds=1..4 -- --seed 3",
                "--seed 2",
                "squall test echo --seed 2 -- --seed 3",
            ),
            (
                "test echo --test-count 5 --seed=2 -- x",
                "--seed 1",
                "squall test echo --seed 1 -- x",
            ),
            ("test -n a --node b echo", "--node-count 3", "squall test --node-count 3 echo"),
            ("test echo --recovery=1", "--recovery 5", "squall test echo --recovery 5"),
        ];
        for (line, flag, expected) in cases {
            let (flag, value) = flag.split_once(' ').unwrap();
            assert_eq!(parse_command_line(line).with_flag(flag, value).to_line(), expected);
        }
    }

    #[test]
    fn a_long_command_is_told_in_lines_that_a_shell_joins() {
        let lines = parse_command_line(&format!("test --bin {} --rate 10", "x".repeat(40)))
            .to_wrapped_lines(13);
        assert_eq!(
            lines,
            [format!("squall test --bin {} \\", "x".repeat(40)), "  --rate 10".to_owned()]
        );
    }
}
