//! Explains an application's errors without faults, which are violations or only warnings.

use serde_json::{Value, json};
use squall_terminal::out::{escape_for_display, format_thousands, print_stderr, write_paragraph};
use squall_terminal::stop;
use squall_workbench::CheckedRun;
use squall_workbench::server_hunt::OneAtATime;
use squall_world::{Finding, Plan, Report};

use crate::platform::run_servers_unsaved;

/// Maximum number of errors that are listed below the first one.
const OTHERS_MAX: usize = 4;

/// The advice for a cluster file whose errors are only warnings.
pub(crate) const SETTING_ADVICE: &str =
    "to treat such errors as violations, remove fail_on_errors = false from the cluster file";

/// If a run has errors, sends its requests again one at a time, and adds the result to its report.
pub(crate) fn compare_errors(plan: &Plan, report: &mut Report) {
    let Some(sequential) = OneAtATime::plan(plan, report).filter(|_| !stop::is_requested()) else {
        return;
    };

    // The report is complete without the comparison.
    match run_servers_unsaved(sequential) {
        Ok(comparison) => OneAtATime::record(report, &comparison),
        Err(_) if stop::is_requested() => {}
        Err(failure) => {
            let why = escape_for_display(failure.summary());
            print_stderr(&format!("squall: cannot repeat the requests one at a time: {why}"));
        }
    }
}

/// Appends the rest of a warning about an error.
pub(crate) fn write_warning_details(checked: &CheckedRun, error: &Finding, out: &mut String) {
    if let Some(result) = OneAtATime::of(checked, error) {
        write_paragraph(6, result.describe(), out);
    }
}

/// Appends what the anomaly of a run's first error lacks, and then the other errors.
pub(crate) fn write_violation_details(checked: &CheckedRun, out: &mut String) {
    let mut errors = checked.application_errors().filter(|_| checked.has_error_violation());
    let Some((first, count)) = errors.next() else { return };
    if *count > 1 {
        write_paragraph(2, &format!("The error occurred {} times.", format_thousands(*count)), out);
    }
    if let Some(result) = OneAtATime::of(checked, first) {
        let (initial, rest) = result.describe().split_at(1);
        write_paragraph(2, &format!("{}{rest}.", initial.to_uppercase()), out);
    }
    write_paragraph(2, &format!("help: {}", escape_for_display(&first.help)), out);
    out.push('\n');

    for (error, _) in errors.take(OTHERS_MAX) {
        write_paragraph(2, &format!("Also, {}", escape_for_display(&error.what)), out);
        write_warning_details(checked, error, out);
        out.push('\n');
    }
}

/// Returns the list `errors` of `--json` output.
pub(crate) fn errors_to_json(checked: &CheckedRun) -> Value {
    let to_json = |(error, count): &(Finding, u64)| {
        json!({
            "name": error.raw, "what": error.what, "node": error.node, "count": count,
            "one_at_a_time": OneAtATime::of(checked, error).map(OneAtATime::name),
        })
    };
    checked.application_errors().map(to_json).collect()
}
