//! `-h` for the commands whose flags do not fit on one screen: only the main ones, one line each.

use clap::builder::Resettable;
use clap::{Arg, Command};

/// An argument's id, and its description.
type Summary = (&'static str, &'static str);

const NODES: &[Summary] = &[
    ("words", "Such as echo, broadcast or lin-kv; see squall doc workloads"),
    ("args", "Arguments passed to the nodes"),
    ("bin", "Your node: a program, or its directory"),
    ("implementation", "Built-in node to test instead of the default"),
    ("cluster", "Real servers, from a TOML or Compose file"),
    ("node_count", "Number of nodes"),
    ("nemesis", "Faults, such as partition,kill; see squall doc faults"),
    ("seed", "Seed for all random choices"),
];

const LOAD: &[Summary] = &[
    ("rate", "Requests per second"),
    ("time_limit", "How long clients send requests, in seconds"),
    ("latency", "Mean latency between nodes, in ms"),
];

const REPORTS: &[Summary] =
    &[("json", "Print machine-readable JSON lines"), ("junit", "Write the verdicts as JUnit XML")];

const TEST: &[Summary] = &[
    ("seeds", "Run every seed from A to B-1"),
    ("availability", "Fraction of requests that must succeed, or total"),
    ("asserts", "Bound on a metric, such as msgs-per-op<30"),
    ("log_stderr", "Show the nodes' stderr output"),
];

const HUNT: &[Summary] = &[
    ("command", "A test command to repeat under varied schedules"),
    ("budget", "How long to search, such as 90s or 10m"),
    ("runs", "Number of runs to search, instead of a --budget"),
    ("jobs", "Number of runs in parallel"),
];

const BENCH: &[Summary] = &[("vary", "Values to compare; repeat it for all combinations")];

const PAGE: &[Summary] = &[
    ("page", "Port of the web page; 0 picks any free port"),
    ("no_page", "Do not serve the web page"),
    ("no_open", "Do not open the page in a browser"),
];

const CHECK: &[Summary] = &[
    ("files", "History files; - reads standard input"),
    ("model", "Model to check against [default: inferred]"),
    ("format", "File format [default: detected]"),
    ("consistency_models", "Models that transactions must satisfy"),
    ("initial", "Initial value of all registers, or of one key"),
    ("independent", "Treat values as [KEY VALUE] pairs"),
    ("core", "Write a minimal counterexample to this file"),
];

const RUN: &[Summary] = &[
    ("system", "The system to start; squall run lists them"),
    ("node_count", "Number of members on this machine"),
    ("port", "Client port of the first member; 0 picks any"),
    ("data", "Data directory [default: the system's name]"),
    ("print_compose", "Print a Compose file instead of starting"),
    ("bin", "Run your own node as every member"),
    ("workload", "The workload that --bin implements"),
    ("me", "Start only this member"),
    ("members", "All members, as NAME=HOST:PORT,…"),
    ("listen", "Address for clients, as HOST:PORT"),
    ("passwords", "Require a password from this file"),
];

const BALANCER: &[Summary] = &[
    ("to", "Back ends, as HOST:PORT,…"),
    ("members_from", "Get the back ends from this gossip agent"),
    ("port", "Port for clients, on 127.0.0.1"),
    ("listen", "Address for clients, as HOST:PORT"),
    ("policy", "How to choose a back end"),
    ("health", "Check each back end with GET PATH"),
    ("cache", "Cache responses in this much memory"),
    ("tls_cert", "Use TLS, with the certificate in this PEM file"),
    ("tls_key", "PEM file with the private key for --tls-cert"),
];

const GOSSIP: &[Summary] = &[
    ("node_count", "Number of agents on this machine"),
    ("port", "Port of the first agent; 0 picks any"),
    ("me", "Start only one agent, with this name"),
    ("listen", "UDP address for gossip, as HOST:PORT"),
    ("join", "Addresses of other agents"),
    ("key", "Authenticate packets with the secrets in this file"),
];

const LEARN: &[Summary] = &[
    ("lesson", "A lesson's number or name, a session such as s1, or next"),
    ("path", "Choose a learning path, or all for the whole course"),
    ("open", "Reveal the lesson's answer or hint with this number"),
    ("answers", "Reveal the answers and hints one at a time, with Enter"),
    ("web", "Show the lessons in a browser"),
    ("out", "With --web, export the course as a static site"),
];

const BACKUP: &[Summary] = &[
    ("file", "Backup file to create"),
    ("at", "Address of any member, or a Redis client address"),
    ("data", "Directory of a stopped member; may be repeated"),
    ("replace", "Replace an older backup, once the new one is verified"),
    ("verify", "Check an existing backup, and write nothing"),
    ("members_ca", "Use TLS, and trust the authority in this PEM file"),
    ("passwords", "Authenticate with the first password in this file"),
];

/// Each command, and the arguments that its `-h` shows. Other commands show all of theirs.
const MAIN_ARGUMENTS: &[(&str, &[&[Summary]])] = &[
    ("test", &[NODES, LOAD, TEST, REPORTS]),
    ("hunt", &[NODES, HUNT, REPORTS]),
    ("bench", &[BENCH, NODES, LOAD]),
    ("play", &[NODES, LOAD, PAGE]),
    ("check", &[CHECK, REPORTS]),
    ("run", &[RUN, PAGE]),
    ("balancer", &[BALANCER, PAGE]),
    ("gossip", &[GOSSIP, PAGE]),
    ("learn", &[LEARN]),
    ("backup", &[BACKUP]),
];

/// Reduces the help of the top-level commands, and of the systems, to their main arguments.
pub(super) fn shorten(root: Command) -> Command {
    root.mut_subcommands(shorten_command)
        .mut_subcommand("run", |run| run.mut_subcommands(shorten_command))
}

fn shorten_command(command: Command) -> Command {
    let Some((_, groups)) = MAIN_ARGUMENTS.iter().find(|(name, _)| *name == command.get_name())
    else {
        return command;
    };
    let summaries = groups.concat();
    command.mut_args(|arg| shorten_argument(arg, &summaries))
}

fn shorten_argument(arg: Arg, summaries: &[Summary]) -> Arg {
    match summaries.iter().position(|(id, _)| arg.get_id() == id) {
        Some(at) => {
            let arg = arg.help(summaries[at].1).help_heading(None).display_order(at);
            arg.visible_alias(Resettable::Reset)
        }
        None => arg.hide_short_help(true),
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn every_summary_names_an_argument() {
        let root = super::super::Cli::command();
        let find = |name| {
            root.find_subcommand(name).or(root.find_subcommand("run")?.find_subcommand(name))
        };
        for (name, groups) in MAIN_ARGUMENTS {
            let ids: Vec<_> = find(name).unwrap().get_arguments().map(Arg::get_id).collect();
            // Not every command has all of these.
            for (id, _) in groups.concat().iter().filter(|it| it.0 != "junit") {
                assert!(ids.iter().any(|known| *known == id), "{name}: {id}");
            }
        }
    }
}
