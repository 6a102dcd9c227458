//! Runs several seeds one after another, in real time or on servers, and summarizes the results.

use std::collections::BTreeMap;
use std::ops::Range;

use squall_workbench::{IDLE_FAULT_REMEDY, Observation, RunVerdict, describe_idle_faults};

use super::command_line::CommandLine;
use super::junit::JunitReport;
use super::report::{MARGIN, format_seeds_headline};
use super::{SeedOutcome, TestRequest, run_seed};
use crate::closing_line::closing_line;
use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::{Painter, escape_for_display, print_stderr, print_stdout};
use squall_terminal::stop;

/// Runs the seeds in order, stopping at the first failure.
pub(super) fn run(
    request: &mut TestRequest,
    seeds: Range<u64>,
    mut junit: Option<JunitReport>,
) -> Result<u8, Failure> {
    let settings = request.settings.clone();
    let total = seeds.end - seeds.start;
    let seconds = total.saturating_mul(settings.time_limit_ms + settings.recovery_ms) / 1_000;
    if !request.is_simulated_cluster() {
        print_stderr(&format!(
            "squall: {total} seeds take about {} in real time; the test stops at the first failure",
            format_duration(seconds)
        ));
    }
    if let Some(why) = &request.timing.real_time_reason {
        print_stderr(&format!("squall: using real time: {}", escape_for_display(why)));
    }
    let mut words: BTreeMap<RunVerdict, u64> = BTreeMap::new();
    // Track the worst run, which determines the overall verdict.
    let (mut worst, mut again) = (RunVerdict::Held, None);
    let mut struck = BTreeMap::new();
    for seed in seeds.clone() {
        let SeedOutcome { verdict, replay_command, faults } =
            run_seed(request, seed, junit.as_mut())?;
        struck.extend(faults);
        *words.entry(verdict).or_default() += 1;
        if verdict > worst {
            (worst, again) = (verdict, Some(replay_command));
        }
        if stop::is_requested() || matches!(worst, RunVerdict::Broken | RunVerdict::NodeError) {
            break;
        }
    }

    let accepted = &settings.knobs.checks.accepted;
    let idle = describe_idle_faults(&request.requested_faults(), &struck, accepted);
    let idle = idle.filter(|_| worst == RunVerdict::Held);
    if let Some(text) = &idle {
        worst = Observation::IdleFault.best_verdict();
        print_stderr(&format!("squall: {}; {IDLE_FAULT_REMEDY}", escape_for_display(text)));
    }
    if let Some(mut junit) = junit {
        idle.iter().for_each(|text| junit.add_idle_faults(text));
        junit.write(settings.workload.name, worst)?;
    }
    if !request.is_json {
        let more = || {
            let command =
                next_seeds_command(&CommandLine::current()?, &seeds)?.to_wrapped_lines(MARGIN);
            Some([vec!["for more confidence, try the next seeds:".to_owned()], command].concat())
        };
        let next = again.map(|again| vec![again]).or_else(more).unwrap_or_default();
        print_stdout(&format_summary(settings.workload.name, (&words, total), worst, &next))?;
    }
    Ok(if stop::is_requested() { INTERRUPTED } else { worst.exit_code() })
}

/// Returns the command that tests the next range of seeds of the same size.
pub(super) fn next_seeds_command(typed: &CommandLine, seeds: &Range<u64>) -> Option<CommandLine> {
    let end = seeds.end.checked_add(seeds.end - seeds.start)?;
    Some(typed.clone().with_flag("--seeds", &format!("{}..{end}", seeds.end)))
}

fn format_summary(
    workload: &str,
    (words, total): (&BTreeMap<RunVerdict, u64>, u64),
    worst: RunVerdict,
    next: &[String],
) -> String {
    let paint = Painter::stdout();
    let mut text = format!("\n{}", format_seeds_headline(worst, workload, words, total));
    for (at, line) in next.iter().enumerate() {
        let name = if at == 0 { "next" } else { "" };
        text.push_str(&format!("  {} {line}\n", paint.faint(&format!("{name:<10}"))));
    }
    text.push('\n');
    text.push_str(closing_line(worst));
    text
}

/// Formats a duration in seconds, minutes or hours.
fn format_duration(seconds: u64) -> String {
    match seconds {
        0..=120 => format!("{seconds} s"),
        121..=7_200 => format!("{} min", seconds / 60),
        _ => format!("{} h", seconds / 3_600),
    }
}
