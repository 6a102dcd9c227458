//! The first part of a report: a run's failure, and the delays and variations behind it.

use squall_servers::command::Delay;
use squall_terminal::out::{Painter, escape_for_display, pluralize};
use squall_workbench::command_hunt::TestRun;

use super::cause::Cause;
use super::places::{CallbackOrder, DELAYS_MAX, DelayPlaces, Place, Places, Timeout};
use super::runner::{Details, EXCERPT_LINES};
use crate::hunt::{write_command_row, write_row};

const DEBUG_INFORMATION: &str = "for source lines, run in the project's directory, and compile \
    with debug information: -g for C, C++ and Java, or CARGO_PROFILE_TEST_DEBUG=1 for Rust. \
    Shells, python -I, Bun and Deno have none";

pub(super) fn write_failure(run: &TestRun, out: &mut String) {
    let (paint, details) = (Painter::stdout(), Details::of(run));
    let mut titles =
        Vec::from_iter(details.assertions.failures.iter().map(|it| it.description.clone()));
    titles.extend(run.failure.clone().filter(|_| titles.is_empty()));
    for title in titles {
        let title = paint.bold(&escape_for_display(&title));
        out.push_str(&format!("  {} {title}\n", paint.failure("!")));
    }
    // The rows below have the relevant frames of a hang.
    let count =
        if details.shows_go_hang() && run.failed_tests.is_empty() { 3 } else { EXCERPT_LINES };
    for line in details
        .output()
        .excerpt(count)
        .iter()
        .take_while(|it| count == EXCERPT_LINES || !it.starts_with("goroutine "))
    {
        out.push_str(&format!("      {}\n", escape_for_display(line)));
    }
    out.push('\n');
}

pub(super) fn write_schedule(run: &TestRun, is_minimal: bool, places: &Places, out: &mut String) {
    let variations = run.schedule.variations.iter();
    let mut rows = match is_minimal {
        _ if variations.len() == 0 => {
            vec!["none but the seed, which orders the threads and draws random numbers".to_owned()]
        }
        true => variations.map(|it| format!("{}: {}", it.name(), it.effect())).collect(),
        false => vec![Vec::from_iter(variations.map(|it| it.name())).join(", ")],
    };
    let longest = run.delays.iter().map(|it| it.ms).max().unwrap_or(0);
    if run.delays.len() > DELAYS_MAX {
        rows.push(format!("{} of up to {longest} ms", pluralize(run.delays.len() as u64, "delay")));
    }
    let mut name = if is_minimal { "needs" } else { "variations" };
    for row in rows {
        write_row(std::mem::take(&mut name), &row, out);
    }

    for (index, delay) in run.delays.iter().enumerate().filter(|_| run.delays.len() <= DELAYS_MAX) {
        let own = places.delays.get(index).cloned().unwrap_or_default();
        write_delay(delay, &own, out);
    }
    if let Some(order) = &places.order {
        let threads = Vec::from_iter(order.delayed.iter().chain(&order.meanwhile));
        let lines = if threads.is_empty() { "" } else { ". It is decided at these lines:" };
        write_row("order", &format!("the same run passes in another order of threads{lines}"), out);
        for place in threads {
            write_place("", "", place, out);
        }
    }
    if let Some(callbacks) = &places.callbacks {
        write_callbacks(callbacks, out);
    }
    write_waits(places, out);

    if is_minimal && let Some(cause) = Cause::of(run, places) {
        if let Some(timeout) = &places.timeout {
            write_timeout(timeout, out);
        }
        write_row("cause", &cause.describe(), out);
    }
    if places.lacks_lines() {
        write_row("note", DEBUG_INFORMATION, out);
    }
}

fn write_delay(delay: &Delay, places: &DelayPlaces, out: &mut String) {
    let when = format!("{} ms at {}: ", delay.ms, format_time(delay.at_ms));
    match &places.delayed {
        Some(place) => write_place("delay", &when, place, out),
        None => write_row("delay", &(when + &escape_for_display(&delay.what)), out),
    }
    if let Some(position) = &places.position {
        write_row("", &format!("stopped {}", escape_for_display(position)), out);
    }
    write_callers(places.caller.as_slice(), out);

    let mut name = "meanwhile";
    for place in &places.meanwhile {
        write_place(std::mem::take(&mut name), "", place, out);
    }
}

fn write_callbacks(order: &CallbackOrder, out: &mut String) {
    for (name, callback) in [("callback", &order.early), ("overtook", &order.late)] {
        let mut what = escape_for_display(&callback.what).to_string();
        let Some((place, callers)) = callback.frames.split_first() else {
            write_row(name, &format!("{what}, from a library or the test runner"), out);
            continue;
        };

        if order.early.frames == order.late.frames {
            what = format!("{what} (number {})", callback.ordinal);
        }
        write_place(name, &format!("{what}, from "), place, out);
        write_callers(callers, out);
    }
    let runs = pluralize(order.passing_runs, "passing run");
    write_row("compared", &format!("with {runs}, in which that never happened"), out);
}

fn write_waits(places: &Places, out: &mut String) {
    // A runner names a test only once it has ended.
    let waiting = places.waits.iter().flatten().map(|(place, _)| place);
    let mut frames = places.wait_callers.iter().flatten().rev().chain(waiting);
    if let Some(test) =
        frames.find(|place| place.function.starts_with("test_") && !place.function.contains(':'))
    {
        write_row(
            "hangs in",
            &escape_for_display(&format!("{} of {}", test.function, test.file)),
            out,
        );
    }

    let mut name = "waiting";
    for (index, (place, count)) in places.waits.iter().flatten().enumerate() {
        let prefix = format!("{} at ", pluralize(*count, "thread"));
        write_place(std::mem::take(&mut name), &prefix, place, out);
        write_callers(places.wait_callers.get(index).map_or(&[], Vec::as_slice), out);
    }
}

fn write_timeout(timeout: &Timeout, out: &mut String) {
    let text = format!("a wait of {} ms, at {}", timeout.ms, format_time(timeout.at_ms));
    match &timeout.place {
        Some(place) => write_place("expired", &(text + ": "), place, out),
        None => write_row("expired", &text, out),
    }
}

fn write_place(name: &str, prefix: &str, place: &Place, out: &mut String) {
    write_row(name, &format!("{prefix}{}", describe(place)), out);
    write_code(place, out);
}

fn write_code(place: &Place, out: &mut String) {
    if !place.code.is_empty() {
        let code = format!("  {}", escape_for_display(&place.code));
        write_command_row("", &Painter::stdout().faint(&code), out);
    }
}

fn write_callers(callers: &[Place], out: &mut String) {
    for caller in callers {
        write_row("", &format!("called from {}", describe(caller)), out);
    }
}

fn describe(Place { file, line, function, .. }: &Place) -> String {
    let separator = if function.is_empty() { "" } else { " in " };
    escape_for_display(&format!("{file}:{line}{separator}{function}")).to_string()
}

fn format_time(ms: u64) -> String {
    format!("{}.{:03} s", ms / 1_000, ms % 1_000)
}
