//! Results go to stdout, everything else to stderr.

use std::borrow::Cow;
use std::io::{IsTerminal, Write};

use squall_check::text::{Scene, Tone, story_alone, story_with};
use squall_check::{Anomaly, Outcome};
use squall_history::wrapped;
pub(crate) use squall_history::{grouped, plain};
use squall_workbench::{Judged, Needed};

use crate::exit::Failure;

/// Prints `text` to stdout. A closed pipe is not an error, so `squall test … | head` works.
pub(crate) fn say(text: &str) -> Result<(), Failure> {
    let mut out = std::io::stdout().lock();
    let done = out.write_all(text.as_bytes()).and_then(|()| {
        if !text.ends_with('\n') {
            out.write_all(b"\n")?;
        }
        out.flush()
    });
    match done {
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        done => done.map_err(Failure::from),
    }
}

/// Prints a message to stderr.
pub(crate) fn remark(text: &str) {
    let mut err = std::io::stderr().lock();
    writeln!(err, "{text}").ok();
}

/// Terminal width that output must fit in.
pub(crate) const COLUMNS: usize = 80;

/// Appends `text`, word-wrapped and indented by `margin` columns.
pub(crate) fn paragraph(margin: usize, text: &str, out: &mut String) {
    let margin = " ".repeat(margin);
    for line in wrapped(text, COLUMNS - margin.len(), "") {
        out.push_str(&format!("{margin}{line}\n"));
    }
}

/// Returns whether `stream` is an interactive terminal that allows color and progress updates.
pub(crate) fn is_interactive(stream: &impl IsTerminal) -> bool {
    let is_set = |name: &str| std::env::var_os(name).is_some_and(|value| !value.is_empty());
    let is_dumb = std::env::var_os("TERM").is_some_and(|term| term == "dumb");
    stream.is_terminal() && !is_set("CI") && !is_set("NO_COLOR") && !is_dumb
}

/// A status line that is updated in place on a terminal, and hidden otherwise.
#[derive(Debug)]
pub(crate) struct Status {
    is_live: bool,
    is_shown: bool,
}

impl Status {
    pub(crate) fn new() -> Self {
        Self { is_live: is_interactive(&std::io::stderr()), is_shown: false }
    }

    /// Replaces the line.
    pub(crate) fn set(&mut self, text: &str) {
        if self.is_live {
            let mut err = std::io::stderr().lock();
            // Disable wrapping, so that a long line is truncated.
            write!(err, "\r\x1b[2K\x1b[?7l{text}\x1b[?7h").and_then(|()| err.flush()).ok();
            self.is_shown = true;
        }
    }

    /// Removes the line.
    pub(crate) fn clear(&mut self) {
        if self.is_shown {
            let mut err = std::io::stderr().lock();
            write!(err, "\r\x1b[2K").and_then(|()| err.flush()).ok();
            self.is_shown = false;
        }
    }
}

impl Drop for Status {
    fn drop(&mut self) {
        self.clear();
    }
}

/// Colors text if the output is a terminal that allows it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Paint(bool);

impl Paint {
    pub(crate) fn stdout() -> Self {
        Self(is_interactive(&std::io::stdout()))
    }

    /// Returns a `Paint` that leaves text unchanged.
    #[cfg(test)]
    pub(crate) const fn none() -> Self {
        Self(false)
    }

    pub(crate) const fn is_on(self) -> bool {
        self.0
    }

    pub(crate) fn bold(self, text: &str) -> String {
        self.with("1", text)
    }

    pub(crate) fn good(self, text: &str) -> String {
        self.with("1;32", text)
    }

    pub(crate) fn bad(self, text: &str) -> String {
        self.with("1;31", text)
    }

    pub(crate) fn doubtful(self, text: &str) -> String {
        self.with("1;33", text)
    }

    pub(crate) fn italic(self, text: &str) -> String {
        self.with("3", text)
    }

    /// Styles a command or code.
    pub(crate) fn code(self, text: &str) -> String {
        self.with("36", text)
    }

    pub(crate) fn faint(self, text: &str) -> String {
        self.with("2", text)
    }

    /// Styles a fragment of an anomaly report according to its `tone`.
    pub(crate) fn toned(self, tone: Tone, text: &str) -> String {
        match tone {
            Tone::Class => self.bad(text),
            Tone::Head => self.bold(text),
            Tone::Fault => self.doubtful(text),
            Tone::Faint => self.faint(text),
            Tone::Number => text.parse().map_or_else(|_| text.to_owned(), grouped),
            Tone::Plain => plain(&with_you(text)).into_owned(),
        }
    }

    fn with(self, code: &str, text: &str) -> String {
        if self.0 { format!("\x1b[{code}m{text}\x1b[0m") } else { text.to_owned() }
    }
}

/// Appends the anomalies of a history: the first with its proof, a summary of the others, and where
/// to find the details.
pub(crate) fn found(anomalies: &[Anomaly], others_in: &str, paint: Paint, out: &mut String) {
    let show = |tone, text: &str| paint.toned(tone, text);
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
    let show = |tone, text: &str| paint.toned(tone, text);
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
pub(crate) fn told_alone(outcome: &Outcome, judged: &Judged, paint: Paint, out: &mut String) {
    let show = |tone, text: &str| paint.toned(tone, text);
    for line in story_alone(outcome, judged.scene(), &show) {
        out.push_str(format!("  {line}").trim_end());
        out.push('\n');
    }
    out.push('\n');
}

/// Replaces negative client numbers, which mark requests made interactively, with "you".
pub(crate) fn with_you(text: &str) -> Cow<'_, str> {
    const BY_HAND: &str = "client -";
    if !text.contains(BY_HAND) {
        return Cow::Borrowed(text);
    }
    let mut parts = text.split(BY_HAND);
    let first = parts.next().unwrap_or_default().to_owned();
    let named = parts.fold(first, |text, rest| {
        text + "you" + rest.trim_start_matches(|c: char| c.is_ascii_digit())
    });
    Cow::Owned(named)
}

/// Quotes a path or argument for the shell, if necessary.
pub(crate) fn shell_word(text: &str) -> Cow<'_, str> {
    let is_safe = |c: char| c.is_ascii_alphanumeric() || "/._-+=:@%,".contains(c);
    if !text.is_empty() && text.chars().all(is_safe) {
        return Cow::Borrowed(text);
    }
    Cow::Owned(format!("'{}'", text.replace('\'', "'\\''")))
}
