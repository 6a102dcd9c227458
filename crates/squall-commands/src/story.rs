//! Formats violations for the terminal.

use squall_check::text::{Scene, Tone, story_alone, story_with};
use squall_check::{Anomaly, Outcome};
use squall_terminal::out::{Paint, grouped, plain, with_you};
use squall_workbench::{Judged, Needed};

/// Appends the anomalies of a history: the first with its proof, a summary of the others, and where
/// to find the details.
pub(crate) fn found(anomalies: &[Anomaly], others_in: &str, paint: Paint, out: &mut String) {
    let show = |tone, text: &str| toned(paint, tone, text);
    for line in squall_check::text::anomalies(anomalies, others_in, &show) {
        out.push_str(&format!("      {line}\n"));
    }
}

/// Appends the explanation of how a run violated a guarantee, and where to find the details.
pub(crate) fn told(
    outcome: &Outcome,
    (judged, needed): (&Judged, Option<&Needed>),
    paint: Paint,
    out: &mut String,
) {
    let show = |tone, text: &str| toned(paint, tone, text);
    let advice = match needed {
        Some(needed) => judged.advice_for(outcome, needed),
        None => judged.advice(outcome),
    };
    // If the violation also occurs without faults, listing them would only distract from the cause.
    let is_calm = needed.is_some_and(|needed| needed.kept().next().is_none());
    let faults = if is_calm { &[][..] } else { judged.scene().faults };
    let scene = Scene { faults, ..judged.scene() };
    for line in story_with(outcome, scene, &advice, "results.json", &show) {
        out.push_str(format!("  {line}").trim_end());
        out.push('\n');
    }
    out.push('\n');
}

/// Like [`told`], but appends only the first anomaly and no advice.
pub(crate) fn render_first_anomaly(
    outcome: &Outcome,
    judged: &Judged,
    paint: Paint,
    out: &mut String,
) {
    let show = |tone, text: &str| toned(paint, tone, text);
    for line in story_alone(outcome, judged.scene(), &show) {
        out.push_str(format!("  {line}").trim_end());
        out.push('\n');
    }
    out.push('\n');
}

/// Styles a fragment of an anomaly report according to its `tone`.
pub(crate) fn toned(paint: Paint, tone: Tone, text: &str) -> String {
    match tone {
        Tone::Class => paint.bad(text),
        Tone::Head => paint.bold(text),
        Tone::Fault => paint.doubtful(text),
        Tone::Faint => paint.faint(text),
        Tone::Number => text.parse().map_or_else(|_| text.to_owned(), grouped),
        Tone::Plain => plain(&with_you(text)).into_owned(),
    }
}
