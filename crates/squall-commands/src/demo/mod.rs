//! The `squall demo` command, which shows how a plausible-looking service fails its clients.
//!
//! Its output fits a terminal of 80 columns and 24 rows, and its page tells the same story.
//! The exception is the demo in `counter`, which hunts a Python program.

mod catalog;
#[cfg(not(target_family = "wasm"))]
pub(crate) mod counter;
mod pages;

use std::io::{self, IsTerminal};
use std::path::Path;
use std::thread;

use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, print_stdout, write_paragraph};
use squall_terminal::{browser, stop};

use self::catalog::{DEMOS, Variant};
pub use self::pages::{page_name, render_pages};
use crate::cli::DemoArgs;
#[cfg(not(target_family = "wasm"))]
pub use crate::serve::demos::page_response;
use crate::test::DecidingRun;
use crate::test::report::format_headline;
use crate::violation_report::render_timeline;

/// The directory in which the run is saved, so that `squall replay` and `squall view` find it.
const STORE: &str = "store";
/// The name of the demo that hunts a Python program.
const COUNTER_DEMO: &str = "double-count";

/// Returns the names of the demos.
#[must_use]
pub fn names() -> Vec<&'static str> {
    DEMOS.iter().map(|demo| demo.name).chain([COUNTER_DEMO]).collect()
}

/// Runs a demo, either with its bug or with the fix.
pub fn run(args: &DemoArgs) -> Result<u8, Failure> {
    if args.list {
        return print_stdout(&names().join("\n")).map(|()| 0);
    }
    if args.name.as_deref() == Some(COUNTER_DEMO) {
        return crate::platform::run_counter_demo(args);
    }
    let variant = Variant::find(args.name.as_deref(), args.fixed)?;
    // The demo must also work in a directory that is not writable.
    let (run, is_saved) = match variant.run(Path::new(STORE)) {
        Ok(run) => (run, true),
        Err(_) => (variant.run(tempfile::tempdir()?.path())?, false),
    };
    let is_ci = std::env::var_os("CI").is_some();
    let has_page = io::stdin().is_terminal() && io::stdout().is_terminal() && !is_ci && !args.check;
    let serve = || crate::platform::serve_demos(render_pages(&|_| None)?, variant.page_name());
    let url = has_page.then(serve).transpose()?;
    let watch = url.as_deref().or(is_saved.then_some("squall view latest"));
    print_stdout(&(format_story(variant, &run) + &format_next_steps(variant, watch)))?;
    if let Some(url) = url {
        stop::install_handler();
        print_stdout("\nPress Enter when you are done with the page.")?;
        if !args.no_open {
            browser::open(&url);
        }
        thread::spawn(|| {
            stop::fail_background_reads();
            if io::stdin().read_line(&mut String::new()).is_ok() {
                stop::request();
            }
        });
        stop::wait();
    }
    // A demo is expected to fail, so exit with 0 unless `--check` was given.
    Ok(if args.check { run.judged.verdict.exit_code() } else { 0 })
}

/// Formats the premise, the verdict, the timeline and the cause or the fix.
fn format_story(variant: Variant, run: &DecidingRun) -> String {
    let (paint, mut text) = (Painter::stdout(), String::new());
    write_paragraph(0, variant.premise(), &mut text);
    text.push_str(&format!("\n{}\n\n", format_headline(&run.report_data(), paint)));
    let promises = &run.judged.promises;
    match promises.iter().find(|(_, outcome)| !outcome.anomalies.is_empty()) {
        Some((_, outcome)) => render_timeline(outcome, &run.judged, paint, &mut text),
        None => {
            for (name, outcome) in promises {
                text.push_str(&format!("  {}: {name}\n", outcome.verdict.as_str()));
            }
            text.push('\n');
        }
    }
    let label = if variant.is_fixed { "Fix" } else { "Cause" };
    write_paragraph(
        0,
        &format!("{} {}", paint.bold(&format!("{label}:")), variant.conclusion()),
        &mut text,
    );
    text
}

fn format_next_steps(variant: Variant, watch: Option<&str>) -> String {
    let rows = [
        ("watch it", watch.map(str::to_owned)),
        ("with fix", (!variant.is_fixed).then(|| variant.counterpart().command())),
        ("next demo", variant.next().filter(|_| variant.is_fixed).map(Variant::command)),
        ("course", Some("squall learn".to_owned())),
    ];
    let program = program_prefix();
    let row = |(label, text): (&str, Option<String>)| {
        let text = text?;
        let text =
            text.strip_prefix("squall ").map_or(text.clone(), |it| format!("{program} {it}"));
        Some(format!("\n  {} {text}", Painter::stdout().faint(&format!("{label:<10}"))))
    };
    rows.into_iter().filter_map(row).collect()
}

/// Returns the words that start squall. After `cargo run`, it is not installed yet.
fn program_prefix() -> &'static str {
    let is_run_by_cargo = std::env::var_os("CARGO_PKG_NAME").is_some_and(|name| name == "squall");
    if is_run_by_cargo && io::stdout().is_terminal() { "cargo run --" } else { "squall" }
}
