//! Explains what has changed since a plan of simulated servers was run.

use squall_terminal::out::escape_for_display;

/// The number of files or variables that a message lists.
const NAMES_MAX: usize = 6;

/// The differences between a recorded run's inputs and today's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ChangedInputs {
    /// The files, followed by the variables as `$NAME`.
    pub(crate) names: Vec<String>,
    /// Whether the changes include one of the project's files, or a variable that those mention.
    pub(crate) may_be_fix: bool,
    /// The variables that the project mentions, but that are unset and could not be restored.
    pub(crate) missing: Vec<String>,
    /// The variables that may have changed unnoticed.
    pub(crate) withheld: Vec<String>,
}

pub(crate) fn list(names: &[String]) -> String {
    let shown = escape_for_display(&names[..names.len().min(NAMES_MAX)].join(", ")).to_string();
    match names.len().saturating_sub(NAMES_MAX) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

impl ChangedInputs {
    /// Says why a replay differs from the recorded run.
    pub(crate) fn cause(&self) -> String {
        match self.names.len() {
            0 => "the run differs, but no recorded file or variable does".to_owned(),
            1 => format!("{} has changed", list(&self.names)),
            _ => format!("{} have changed", list(&self.names)),
        }
    }

    /// Returns what the reader should know about a replay that differs, unless that is evident.
    pub(crate) fn caveat(&self, has_stopped_failing: bool) -> Option<String> {
        let mut sentences = Vec::new();
        if self.names.is_empty() {
            sentences.push("A library, the user, the CPU or squall itself may differ.".to_owned());
            if !self.withheld.is_empty() {
                let names = list(&self.withheld);
                sentences.push(format!("So may the values that the plan withholds: {names}."));
            }
        }
        if !self.missing.is_empty() {
            let names = list(&self.missing);
            sentences.push(format!("This run proves nothing until you set {names} as it was."));
        } else if has_stopped_failing && !self.may_be_fix {
            let text = "This does not show that the bug is fixed, because any difference can \
                        change the timing. Hunt again.";
            sentences.push(text.to_owned());
        }
        (!sentences.is_empty()).then(|| sentences.join(" "))
    }
}
