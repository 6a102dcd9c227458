//! A broken rule, and the evidence for it.

use squall_debugger::RecordingError;
use squall_terminal::out::{Painter, escape_for_display};

use super::RuleRun;
use super::host::ProgramHost;
use super::timeline::Timeline;
use super::transcript::{Step, Transcript, format_steps};
use crate::exceptions::{Exception, parse_first_exception};

/// Maximum number of lines that are shown of the program's log.
const LOG_LINES_MAX: usize = 6;

/// A rule that the program breaks.
#[derive(Clone, Debug)]
pub(crate) struct Violation {
    pub(crate) title: String,
    /// The number of the star's earlier rules with this title.
    pub(super) variant: usize,
    pub(crate) text: String,
    pub(crate) hint: Option<String>,
    /// The first exception that the program logged.
    pub(crate) exception: Option<Exception>,
    pub(crate) transcript: Transcript,
    pub(crate) timeline: Box<Timeline>,
    /// Whether the rule ran several nodes of a service.
    pub(crate) is_of_cluster: bool,
    /// The way to repeat it exactly, or the reason why there is none.
    pub(crate) run: Box<Result<RuleRun, RecordingError>>,
    /// The log that best explains the failure.
    pub(crate) full_log: String,
    /// The name and the output of each node.
    pub(crate) node_logs: Box<[(String, Vec<u8>)]>,
    /// Whether the program itself failed or raised an exception.
    pub(super) shows_log: bool,
    /// Whether a service never opened its port.
    pub(crate) is_at_start: bool,
    /// Whether a lack of time may be the cause, as when the program fails without an exception.
    pub(super) may_be_stall: bool,
}

/// The steps and the output of a rule, which the first host has for all copies of a node.
pub(super) struct Evidence {
    transcript: Transcript,
    timeline: Timeline,
    node_logs: Vec<(String, Vec<u8>)>,
}

impl Evidence {
    pub(super) fn take(host: &mut ProgramHost) -> Self {
        let timeline = host.take_timeline();
        Self { transcript: host.transcript.clone(), timeline, node_logs: host.read_node_logs() }
    }
}

impl Violation {
    /// `host` is that of the program which has ended the rule.
    pub(super) fn new(
        title: String,
        text: String,
        hint: Option<String>,
        host: &ProgramHost,
        Evidence { transcript, mut timeline, node_logs }: Evidence,
    ) -> Self {
        let full_log = choose_log(host);
        let has_trace =
            ["Traceback", "Error", "panic"].iter().any(|marker| full_log.contains(marker));
        let exception = parse_first_exception(&full_log);
        if exception.is_some() {
            timeline.hide_stack_traces();
        }

        let has_failed = host.error.is_some();
        Self {
            title,
            variant: 0,
            text,
            hint,
            exception,
            transcript,
            timeline: timeline.into(),
            is_of_cluster: host.is_cluster,
            run: Box::new(Err(RecordingError::RealTime)),
            full_log,
            node_logs: node_logs.into(),
            shows_log: has_trace || has_failed,
            is_at_start: host.is_starting,
            may_be_stall: has_failed && !has_trace && !host.subject.is_simulated_service(),
        }
    }

    /// Returns the exception that may have caused the failure, or else the failure itself.
    pub(crate) fn summary(&self) -> String {
        self.exception.as_ref().map_or_else(|| self.text.clone(), Exception::to_string)
    }

    /// Returns the steps that led to the failure.
    pub(crate) fn steps(&self) -> Vec<Step> {
        match self.is_of_cluster {
            true => self.timeline.select(),
            false => self.transcript.clone().into_steps(),
        }
    }

    /// Returns those steps, and the end of the program's log.
    pub(crate) fn format_evidence(&self) -> String {
        let paint = Painter::stdout();
        let heading = match self.is_of_cluster {
            true => "What happened",
            false => "squall played the peers and clients",
        };
        let steps = format_steps(&self.steps(), paint);
        format!("\n  {}\n{steps}\n{}", paint.bold(heading), self.format_log())
    }

    /// Returns the end of the program's log as a section of a report, or an empty string.
    pub(crate) fn format_log(&self) -> String {
        let lines: Vec<_> = self.full_log.lines().rev().take(LOG_LINES_MAX).collect();
        if !self.shows_log || lines.is_empty() {
            return String::new();
        }

        let mut text = format!("  {}\n", Painter::stdout().bold("The end of the program's log"));
        for line in lines.into_iter().rev() {
            text.push_str(&format!("    {}\n", escape_for_display(line)));
        }
        text + "\n"
    }
}

/// Returns the log that best explains a failure. A copy survives most exceptions, which then appear
/// only in its own log.
fn choose_log(host: &ProgramHost) -> String {
    let mut logs = host.read_all_logs();
    let with_exception = logs.iter().position(|log| parse_first_exception(log).is_some());
    let shown = with_exception.or_else(|| logs.iter().position(|log| !log.is_empty()));
    logs.swap_remove(shown.filter(|_| host.error.is_none()).unwrap_or(0))
}
