//! The one table of the flags that apply in each mode. The checks and the help are derived from it.
//!
//! A mode is a verb and a subject. A flag that has no effect in one is refused there, unless a
//! released version accepted it. Then it gets a warning.

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stderr;

use self::Support::{Applies as Y, Ignored as W, Refused as N};
use super::TestArgs;

/// The commands that share the flags of `squall test`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verb {
    Test,
    Hunt,
    Play,
    Bench,
}

/// The kind of system under test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Subject {
    Nodes,
    Cluster,
    Command,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Support {
    Applies,
    Ignored,
    Refused,
}

/// A flag's name, and its support for each [`Subject`] and each [`Verb`].
type Row = (&'static str, [Support; 3], [Support; 4]);

const VERBS: [Verb; 4] = [Verb::Test, Verb::Hunt, Verb::Play, Verb::Bench];
const SUBJECTS: [Subject; 3] = [Subject::Nodes, Subject::Cluster, Subject::Command];

/// `Y` applies, `W` is ignored with a warning, and `N` is refused. A subject's `Y` leaves it to the
/// verb.
#[rustfmt::skip]
const FLAGS: &[Row] = &[
    //                       nodes, --cluster, --command
    //                                  test, hunt, play, bench
    ("cluster",             [Y, Y, N], [Y, Y, Y, Y]),
    ("command",             [Y, Y, Y], [Y, Y, N, N]),
    ("workload",            [Y, Y, N], [Y, Y, Y, Y]),
    ("bin",                 [Y, N, N], [Y, Y, Y, Y]),
    ("impl",                [Y, N, N], [Y, Y, Y, Y]),
    ("node-count",          [Y, N, N], [Y, Y, Y, Y]),
    ("node",                [Y, N, N], [Y, Y, Y, Y]),
    ("nodes",               [Y, N, N], [Y, Y, Y, Y]),
    ("nodes-file",          [Y, N, N], [Y, Y, Y, Y]),
    ("node-cwd",            [Y, N, N], [Y, Y, Y, Y]),
    ("lww-replicas",        [Y, N, W], [Y, Y, Y, Y]),
    ("consistency-models",  [Y, Y, W], [Y, Y, Y, Y]),
    ("key-count",           [Y, Y, W], [Y, Y, Y, Y]),
    ("max-txn-length",      [Y, Y, W], [Y, Y, Y, Y]),
    ("max-writes-per-key",  [Y, Y, W], [Y, Y, Y, Y]),
    ("servers",             [Y, Y, W], [Y, Y, Y, Y]),
    ("slow-servers",        [Y, Y, W], [Y, Y, Y, Y]),
    ("stall",               [Y, Y, W], [Y, Y, Y, Y]),
    ("ignore-assertion",    [N, Y, Y], [Y, Y, Y, Y]),
    ("client",              [N, Y, N], [Y, Y, Y, Y]),
    ("network",             [N, Y, N], [Y, Y, Y, Y]),
    ("engine",              [N, Y, N], [Y, Y, Y, Y]),
    ("keep-ports",          [N, Y, W], [Y, N, Y, Y]),
    ("log-syscalls",        [N, Y, N], [Y, N, N, W]),
    ("invariants",          [Y, Y, W], [Y, Y, Y, Y]),
    ("rate",                [Y, Y, N], [Y, Y, Y, Y]),
    ("time-limit",          [Y, Y, Y], [Y, Y, Y, Y]),
    ("concurrency",         [Y, Y, N], [Y, Y, Y, Y]),
    ("retries",             [Y, Y, N], [Y, Y, Y, Y]),
    ("pipeline",            [Y, Y, W], [Y, Y, Y, Y]),
    ("service-time",        [Y, N, W], [Y, Y, Y, Y]),
    ("topology",            [Y, Y, W], [Y, Y, Y, Y]),
    ("latency",             [Y, Y, N], [Y, Y, Y, Y]),
    ("latency-dist",        [Y, Y, W], [Y, Y, Y, Y]),
    ("nemesis",             [Y, Y, N], [Y, Y, Y, Y]),
    ("nemesis-interval",    [Y, Y, N], [Y, Y, Y, Y]),
    ("outage",              [Y, Y, N], [Y, N, Y, Y]),
    ("byzantine",           [Y, N, W], [Y, Y, Y, Y]),
    ("matching-replies",    [Y, N, W], [Y, Y, Y, Y]),
    ("round-robin",         [Y, Y, W], [Y, Y, Y, Y]),
    ("law-breaker",         [Y, N, W], [Y, Y, Y, Y]),
    ("seed",                [Y, Y, Y], [Y, Y, Y, Y]),
    ("seeds",               [Y, Y, N], [Y, Y, N, N]),
    ("shard",               [Y, N, N], [Y, Y, N, N]),
    ("jobs",                [Y, Y, Y], [Y, Y, W, W]),
    ("test-count",          [Y, Y, N], [Y, N, W, N]),
    ("double",              [Y, N, N], [Y, N, N, N]),
    ("no-shrink",           [Y, Y, Y], [Y, Y, W, W]),
    ("availability",        [Y, Y, N], [Y, N, Y, Y]),
    ("assert",              [Y, Y, N], [Y, N, Y, Y]),
    ("nil-read",            [Y, Y, W], [Y, Y, Y, Y]),
    ("accept",              [Y, Y, Y], [Y, Y, Y, Y]),
    ("clock",               [Y, Y, Y], [Y, Y, Y, Y]),
    ("start-time",          [N, Y, Y], [Y, Y, N, Y]),
    ("init-timeout",        [Y, Y, N], [Y, Y, Y, Y]),
    ("rpc-timeout",         [Y, Y, N], [Y, Y, Y, Y]),
    ("recovery",            [Y, Y, N], [Y, Y, Y, Y]),
    ("store",               [Y, Y, Y], [Y, Y, Y, Y]),
    ("json",                [Y, Y, Y], [Y, Y, W, Y]),
    ("junit",               [Y, Y, Y], [Y, Y, W, N]),
    ("log-stderr",          [Y, N, W], [Y, Y, Y, Y]),
    ("log-net-send",        [Y, Y, W], [Y, Y, W, Y]),
    ("log-net-recv",        [Y, Y, W], [Y, Y, W, Y]),
    ("budget",              [Y, Y, Y], [N, Y, N, N]),
    ("runs",                [Y, Y, Y], [N, Y, N, N]),
    ("keep-going",          [N, Y, Y], [N, Y, N, N]),
    ("max-delay",           [N, N, Y], [N, Y, N, N]),
    ("variations",          [N, Y, Y], [N, Y, N, N]),
    ("maelstrom-checks",    [Y, N, W], [N, Y, N, N]),
    // Their own help says that Maelstrom's flags are ignored.
    ("logging-json",        [Y, Y, W], [Y, W, W, Y]),
    ("leave-db-running",    [Y, Y, W], [Y, W, W, Y]),
    ("username",            [Y, Y, W], [Y, Y, Y, Y]),
    ("password",            [Y, Y, W], [Y, Y, Y, Y]),
    ("ssh-private-key",     [Y, Y, W], [Y, Y, Y, Y]),
    ("no-ssh",              [Y, Y, W], [Y, Y, Y, Y]),
    ("strict-host-key-checking", [Y, Y, W], [Y, Y, Y, Y]),
];

/// A test of a `--command` makes one run, which is never shrunk.
const IGNORED_BY_ONE_COMMAND: [&str; 2] = ["jobs", "no-shrink"];

/// Suggested alternatives to flags that a verb rejects.
const ALTERNATIVES: [(Verb, &str, &str); 5] = [
    (Verb::Bench, "seeds", "to compare seeds, use --vary seed=1,2,3"),
    (Verb::Bench, "test-count", "to compare seeds, use --vary seed=1,2,3"),
    (Verb::Bench, "double", "to compare seeds, use --vary seed=1,2,3"),
    (Verb::Bench, "junit", "use --json to get one line per combination"),
    (Verb::Hunt, "log-syscalls", "add it to squall replay of a finding"),
];

impl Verb {
    const fn name(self) -> &'static str {
        match self {
            Self::Test => "squall test",
            Self::Hunt => "squall hunt",
            Self::Play => "squall play",
            Self::Bench => "squall bench",
        }
    }

    /// Hides a flag that does not apply to this verb.
    pub(super) fn adapt_help(self, arg: Arg) -> Arg {
        let row = FLAGS.iter().find(|(flag, ..)| Some(*flag) == arg.get_long());
        if row.is_some_and(|(.., verbs)| verbs[self as usize] != Y) { arg.hide(true) } else { arg }
    }

    /// Returns the paragraph of `--help` on the flags of each subject.
    pub(super) fn help_on_subjects(self) -> String {
        let list = |subject: Subject, applies: bool| {
            let rows = FLAGS.iter().filter(|(_, _, verbs)| verbs[self as usize] == Y);
            let rows = rows.filter(|row| (support(row, self, subject) == Y) == applies);
            let flags = rows.filter(|(flag, ..)| *flag != "command");
            Vec::from_iter(flags.map(|(flag, ..)| format!("--{flag}"))).join(", ")
        };
        format!(
            "With --cluster, these flags do not apply: {}.\n\nWith --command, only these do: {}.",
            list(Subject::Cluster, false),
            list(Subject::Command, true)
        )
    }
}

/// The sections of `squall hunt --help`, each with the subjects to which its flags apply.
const HUNT_HEADINGS: [(&str, [bool; 3]); 7] = [
    ("All hunts", [true, true, true]),
    ("Nodes", [true, false, false]),
    ("Servers", [false, true, false]),
    ("A command", [false, false, true]),
    ("Servers or a command", [false, true, true]),
    ("Nodes or a command", [true, false, true]),
    ("Nodes or servers", [true, true, false]),
];

/// Returns the position and the heading of a flag's section in the help of a hunt.
pub(super) fn hunt_heading(flag: &str) -> Option<(usize, &'static str)> {
    let subjects = match flag {
        "cluster" => [N, Y, N],
        "command" => [N, N, Y],
        _ => FLAGS.iter().find(|row| row.0 == flag)?.1,
    };
    let applies = subjects.map(|support| support == Y);
    let position = HUNT_HEADINGS.iter().position(|(_, subjects)| *subjects == applies)?;
    Some((position, HUNT_HEADINGS[position].0))
}

impl Subject {
    const fn name(self) -> &'static str {
        match self {
            Self::Nodes => "nodes",
            Self::Cluster => "--cluster",
            Self::Command => "--command",
        }
    }
}

fn support((flag, subjects, verbs): &Row, verb: Verb, subject: Subject) -> Support {
    let is_one_command = verb == Verb::Test && subject == Subject::Command;
    let least = if is_one_command && IGNORED_BY_ONE_COMMAND.contains(flag) { W } else { Y };
    match subjects[subject as usize] {
        Y => least.max(verbs[verb as usize]),
        other => other,
    }
}

/// Says where a flag applies, given a mode in which it does not.
fn explain(row: &Row, verb: Verb, subject: Subject) -> String {
    let (flag, subjects, verbs) = row;
    let level = support(row, verb, subject);

    if subjects[subject as usize] != Y {
        let others = SUBJECTS.iter().filter(|other| subjects[**other as usize] == Y);
        return match subject {
            Subject::Nodes => {
                let others = Vec::from_iter(others.map(|other| other.name()));
                format!("--{flag} has no effect without {}", others.join(" or "))
            }
            _ if level == W => format!("--{flag} has no effect with {}", subject.name()),
            _ => format!("--{flag} cannot be used with {}", subject.name()),
        };
    }

    let others = VERBS.iter().filter(|other| **other != verb && verbs[**other as usize] == Y);
    let others = Vec::from_iter(others.map(|other| other.name()));
    let others = others.join(" and ").replacen(" and ", ", ", others.len().saturating_sub(2));
    let mut text = match level {
        N => format!("--{flag} applies to {others}, not to {}", verb.name()),
        _ if verbs[verb as usize] == Y => format!("--{flag} has no effect on one run of a command"),
        _ => format!("--{flag} has no effect in {}", verb.name()),
    };
    let alternative = ALTERNATIVES.iter().find(|(known, name, _)| *known == verb && name == flag);
    text.extend(alternative.map(|(.., advice)| format!("; {advice}")));
    text
}

impl TestArgs {
    /// Refuses the first flag that must not be used in this mode.
    pub(crate) fn check_mode(&self, verb: Verb) -> Result<(), Failure> {
        self.explain_flags(verb, N).next().map_or(Ok(()), |text| Err(Failure::usage(text)))
    }

    /// Like [`TestArgs::check_mode`], but also warns about the flags that have no effect.
    pub(crate) fn check_mode_and_warn(&self, verb: Verb) -> Result<(), Failure> {
        self.check_mode(verb)?;
        for text in self.explain_flags(verb, W) {
            print_stderr(&format!("squall: {text}"));
        }
        Ok(())
    }

    fn explain_flags(&self, verb: Verb, level: Support) -> impl Iterator<Item = String> {
        let subject = match (&self.command, &self.cluster) {
            (Some(_), _) => Subject::Command,
            (None, Some(_)) => Subject::Cluster,
            (None, None) => Subject::Nodes,
        };
        // Every verb except `hunt` already makes a single run.
        let is_default = |flag: &str| flag == "test-count" && self.test_count == "1";
        let is_default = move |flag: &str| verb != Verb::Hunt && is_default(flag);

        let given =
            FLAGS.iter().filter(move |(flag, ..)| self.given.has_flag(flag) && !is_default(flag));
        // Released versions ignored the flags of servers beside one that only nodes have.
        let names_nodes = given.clone().any(|(_, subjects, _)| subjects[..2] == [Y, N]);
        let is_tolerated = move |(_, subjects, _): &Row| {
            subject == Subject::Nodes && names_nodes && subjects[0] == N
        };
        let rows = given.filter(move |row| {
            level == if is_tolerated(row) { W } else { support(row, verb, subject) }
        });
        rows.map(move |row| explain(row, verb, subject))
    }
}

/// The ids of the arguments that are on the command line. It must be the first field of its struct,
/// because parsing the others removes their arguments from the matches.
#[derive(Clone, Debug)]
pub(crate) struct ExplicitArgs(Vec<String>);

impl ExplicitArgs {
    pub(crate) fn contains(&self, id: &str) -> bool {
        self.0.iter().any(|given| given == id)
    }

    fn has_flag(&self, flag: &str) -> bool {
        match flag {
            "impl" => self.contains("implementation"),
            "assert" => self.contains("asserts"),
            _ => self.contains(&flag.replace('-', "_")),
        }
    }
}

impl FromArgMatches for ExplicitArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let is_given = |id: &&str| matches.value_source(id) == Some(ValueSource::CommandLine);
        Ok(Self(matches.ids().map(clap::Id::as_str).filter(is_given).map(str::to_owned).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|given| *self = given)
    }
}

impl Args for ExplicitArgs {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, Parser};

    use super::*;
    use crate::cli::hunt::HuntArgs;
    use crate::cli::{Cli, Verb as Parsed};

    fn parse(verb: Verb, words: &[String]) -> Option<TestArgs> {
        if verb == Verb::Hunt {
            return Some(HuntArgs::from_words(words).ok()?.test_args());
        }
        let line = verb.name().split(' ').map(str::to_owned).chain(words.iter().cloned());
        Some(match Cli::try_parse_from(line).ok()?.verb? {
            Parsed::Test(args) => *args,
            Parsed::Bench(args) => args.test,
            Parsed::Play(args) => args.test,
        })
    }

    fn hunt_flags() -> Vec<Arg> {
        HuntArgs::augment_args(Command::new("hunt")).get_arguments().cloned().collect()
    }

    #[test]
    fn the_table_has_each_flag_once() {
        let mut flags =
            Vec::from_iter(hunt_flags().iter().filter_map(Arg::get_long).map(str::to_owned));
        let mut rows = Vec::from_iter(FLAGS.iter().map(|(flag, ..)| *flag));
        flags.sort();
        rows.sort_unstable();
        assert_eq!(flags, rows);
    }

    #[test]
    fn every_flag_applies_or_is_named_in_every_mode() {
        let all = hunt_flags();
        let subjects = [&[][..], &["--cluster=c.toml"], &["--command=true"]];
        for (row @ (flag, _, verbs), verb) in FLAGS.iter().flat_map(|row| VERBS.map(|it| (row, it)))
        {
            for (subject, words) in SUBJECTS.into_iter().zip(subjects) {
                if ["cluster", "command"].contains(flag) && subject != Subject::Command {
                    continue;
                }
                let arg = all.iter().find(|arg| arg.get_long() == Some(flag)).unwrap();
                let value = if arg.get_action().takes_values() { "=2" } else { "" };
                let mut words = Vec::from_iter(words.iter().map(|it| (*it).to_owned()));
                words.extend((*flag != "command").then(|| format!("--{flag}{value}")));
                words.extend((*flag == "shard").then(|| "--seeds=0..4".to_owned()));

                // The other verbs lack the flags of a hunt.
                let Some(args) = parse(verb, &words) else {
                    assert_eq!(verbs[verb as usize], N, "{verb:?} {words:?}");
                    continue;
                };
                let is_named = |level| {
                    args.explain_flags(verb, level).any(|it| it.starts_with(&format!("--{flag} ")))
                };
                let found = [W, N].into_iter().find(|level| is_named(*level)).unwrap_or(Y);
                assert_eq!(found, support(row, verb, subject), "{verb:?} {words:?}");
            }
        }
    }

    #[test]
    fn the_help_hides_only_flags_that_do_not_apply() {
        let cli = Cli::command();
        let play = cli.find_subcommand("play").unwrap();
        let is_hidden =
            |flag| play.get_arguments().any(|it| it.get_long() == Some(flag) && it.is_hide_set());
        assert!(is_hidden("junit") && !is_hidden("seed"));
        assert!(Verb::Hunt.help_on_subjects().contains("only these do: --ignore-assertion,"));
    }
}
