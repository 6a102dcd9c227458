//! The `squall demo` command, which shows how a plausible-looking service fails its clients.
//!
//! Each demo is an ordinary `squall test` command that runs a built-in node with one rule disabled.

use std::io::IsTerminal;
use std::path::Path;

use clap::Parser;

use crate::cli::{Cli, DemoArgs, Verb};
use crate::saved::LoadedRun;
use crate::{runs, test};
use squall_page::{Port, SourceHandle, serve};
use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, is_interactive, print_stdout};
use squall_terminal::stop;
use squall_terminal::suggestions::unknown_name_message;

/// A service with a deliberate bug.
struct Demo {
    name: &'static str,
    /// Description of the service, written so that its design sounds reasonable.
    service: &'static str,
    /// Explanation of the bug.
    bug: &'static str,
    /// Explanation of the fix.
    fix: &'static str,
    /// The flags for `squall test`, and the rule to disable.
    flags: &'static str,
    rule: &'static str,
}

/// All demos. The first is the default.
static DEMOS: &[Demo] = &[
    Demo {
        name: "stale-read",
        service: "Five nodes sit in front of a database. To make reads fast, they notify each\n\
             other of writes and serve reads from memory.",
        bug: "A partitioned node misses writes, but keeps serving reads from memory.",
        fix: "Every read queries the database. A node that cannot reach it returns an error.",
        flags: "lin-kv --nemesis partition --nemesis-interval 2 --time-limit 10 --seed 4",
        rule: "ask",
    },
    Demo {
        name: "lost-broadcast",
        service: "Five nodes forward their clients' values until every node has them. Each\n\
             message is sent only once, on the assumption that the network is reliable.",
        bug: "Messages sent during a network partition are lost forever.",
        fix: "Each message is retransmitted until it is acknowledged.",
        flags: "broadcast --nemesis partition --nemesis-interval 2 --time-limit 10 --seed 1",
        rule: "push-again",
    },
    Demo {
        name: "lost-update",
        service: "Five nodes share a counter in a database. To update it, a node reads the sum,\n\
             adds its number and writes the new sum back.",
        bug: "Two nodes read the same sum and both write, so one of the additions is lost.",
        fix: "A node writes the new sum only if the old one is unchanged (compare-and-set).",
        flags: "pn-counter --impl seq-counter --rate 10 --latency 50 --time-limit 2 --seed 3",
        rule: "compare",
    },
];

/// Runs a demo, either with its bug or with the fix.
pub fn run(args: &DemoArgs) -> Result<u8, Failure> {
    let names: Vec<_> = DEMOS.iter().map(|demo| demo.name).collect();
    if args.list {
        return print_stdout(&names.join("\n")).map(|()| 0);
    }
    let name = args.name.as_deref().unwrap_or(names[0]);
    let Some(demo) = DEMOS.iter().find(|demo| demo.name == name) else {
        return Err(Failure::usage(unknown_name_message("demo", name, &names)));
    };
    let without = if args.fixed { String::new() } else { format!(" -- --without {}", demo.rule) };
    let line = format!("squall test {}{without}", demo.flags);
    let paint = Painter::stdout();
    print_stdout(&format!("{}\n{}\n\n$ {line}\n", paint.bold(demo.name), demo.service))?;
    let words =
        Cli::try_parse_from(line.split_whitespace()).expect("every demo is a valid test command");
    let Some(Verb::Test(test)) = words.verb else {
        unreachable!("every demo is a valid test command")
    };
    let code = test::run_as_demo(&test)?;
    let next =
        match names.iter().position(|known| known == &demo.name).and_then(|at| names.get(at + 1)) {
            Some(next) => format!("next       squall demo {next}"),
            None => "next       squall test --help".to_owned(),
        };
    let has_page =
        std::io::stdin().is_terminal() && is_interactive(&std::io::stdout()) && !args.check;
    let watch = if has_page { "" } else { "watch it   squall view latest\n" };
    print_stdout(&if args.fixed {
        format!("\n{}\n\n{watch}{next}", demo.fix)
    } else {
        let fixed = format!("with fix   squall demo {} --fixed", demo.name);
        format!("\n{}\n\n{watch}{fixed}\n{next}", demo.bug)
    })?;
    if has_page {
        let dir = runs::find(Path::new(&test.store), "latest")?;
        let address = serve(Port::Usual, SourceHandle::start(move || LoadedRun::load(&dir))?)?;
        print_stdout(&format!("watch it   {address}  (press Ctrl-C to stop)"))?;
        stop::wait();
    }
    // A demo is expected to fail, so exit with 0 unless `--check` was given.
    Ok(if args.check { code } else { 0 })
}
