//! Finds out what has changed since a plan of simulated servers was run.

use std::env;

use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, print_stderr};
use squall_world::Plan;

use crate::servers::simulation::{ENVIRONMENT_KNOB, Project, RecordedEnvironment, Recording};

/// The number of files or variables that a message lists.
const NAMES_MAX: usize = 6;

/// The differences between a recorded run's inputs and today's.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ChangedInputs {
    /// The files, followed by the variables as `$NAME`.
    pub(super) names: Vec<String>,
    /// Whether the changes include one of the project's files, or a variable that those mention.
    pub(super) may_be_fix: bool,
    /// The variables that the project mentions, but that are unset and could not be restored.
    pub(super) missing: Vec<String>,
    /// Whether the run is from a version of squall that recorded no inputs.
    is_unrecorded: bool,
    /// The variables that may have changed unnoticed.
    withheld: Vec<String>,
}

pub(crate) fn list(names: &[String]) -> String {
    let shown = escape_for_display(&names[..names.len().min(NAMES_MAX)].join(", ")).to_string();
    match names.len().saturating_sub(NAMES_MAX) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

impl ChangedInputs {
    pub(super) fn find(plan: &Plan) -> Result<Self, Failure> {
        let Some(recording) = Recording::of(plan) else {
            return Ok(Self { is_unrecorded: true, ..Self::default() });
        };
        let project = Project::of(plan);
        let environment = RecordedEnvironment::of(plan)?;
        let mut names = recording.files.changed_files(&project);
        // The project's own files come first.
        names.sort_by_key(|name| name.starts_with('/'));
        let variables = environment.changed_variables(&project);
        let mentioned = recording.find_mentioned(variables.clone(), &project);
        let unset = environment.withheld_variables().filter(|name| env::var_os(name).is_none());
        let missing = recording.find_mentioned(unset.map(str::to_owned).collect(), &project);
        let is_relevant = names.iter().any(|name| !name.starts_with('/')) || !mentioned.is_empty();
        let may_be_fix = is_relevant && missing.is_empty();
        let others = variables.iter().filter(|name| !mentioned.contains(name));
        names.extend(missing.iter().chain(&mentioned).chain(others).map(|name| format!("${name}")));
        let withheld = environment.withheld_variables().map(|name| format!("${name}")).collect();
        Ok(Self { names, may_be_fix, missing, is_unrecorded: false, withheld })
    }

    /// Says why a replay differs from the recorded run.
    pub(super) fn cause(&self) -> String {
        match self.names.len() {
            _ if self.is_unrecorded => "an older model of Linux made the earlier run".to_owned(),
            0 => "the run differs, but no recorded file or variable does".to_owned(),
            1 => format!("{} has changed", list(&self.names)),
            _ => format!("{} have changed", list(&self.names)),
        }
    }

    /// Returns what the reader should know about a replay that differs, unless that is evident.
    pub(super) fn caveat(&self, has_stopped_failing: bool) -> Option<String> {
        let mut sentences = Vec::new();
        if self.names.is_empty() && !self.is_unrecorded {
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

/// Names the variables that the project mentions, and that the servers do not get as they are now.
pub(super) fn warn_about_variables(plan: &Plan) -> Result<(), Failure> {
    let recording = Recording::of(plan).filter(|_| plan.knobs.contains_key(ENVIRONMENT_KNOB));
    let Some(recording) = recording else { return Ok(()) };
    let project = Project::of(plan);
    let environment = RecordedEnvironment::of(plan)?;
    let unset = environment.names().filter(|name| env::var_os(name).is_none());
    let (lost, restored) = unset
        .map(str::to_owned)
        .partition(|name| environment.withheld_variables().any(|it| it == name));
    for (names, text) in [
        (restored, "restored from the plan; any value, even an empty one, overrides that"),
        (lost, "unset, because the plan withholds what may be a secret"),
        (environment.new_variables(), "left out, as in the recorded run"),
    ] {
        let names = recording.find_mentioned(names, &project);
        if !names.is_empty() {
            print_stderr(&format!("squall: environment: {}: {text}", list(&names)));
        }
    }
    Ok(())
}
