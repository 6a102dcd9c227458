//! The faults from which a schedule is drawn.

use serde_json::Value;
use squall_world::EventPlan;
use squall_world::faults::{Fault, FaultKind};

use crate::plan::settings::Settings;

/// A fault that the settings ask for.
#[derive(Clone, Copy, Debug)]
pub(super) struct RequestedFault<'s> {
    pub(super) kind: FaultKind,
    /// The fault's name, or that of its command. It keys the fault's draws.
    pub(super) name: &'s str,
}

impl<'s> RequestedFault<'s> {
    pub(super) fn list(settings: &'s Settings) -> Vec<Self> {
        let mut command_names = settings.command_names.iter();
        let request = |fault: &&Fault| {
            let is_command = fault.kind == FaultKind::Command;
            let own_name = if is_command { command_names.next() } else { None };
            Self { kind: fault.kind, name: own_name.map_or(fault.name, String::as_str) }
        };
        settings.faults.iter().map(request).collect()
    }

    /// Returns the fault whose parameters are drawn. A command takes one node down, as a torn write
    /// does, until [`fill_in_events`](crate::server_faults::CustomFaults::fill_in_events) gives it
    /// its own parameters.
    pub(super) const fn template(self) -> &'static Fault {
        match self.kind {
            FaultKind::Command => FaultKind::TornWrite.fault(),
            kind => kind.fault(),
        }
    }

    /// Counts the events that have been drawn for it.
    pub(super) fn count_in(self, events: &[EventPlan]) -> u64 {
        events.iter().filter(|event| requested_name(event) == self.name).count() as u64
    }

    /// Records the name of a command in an event that has been drawn for it.
    pub(super) fn label(self, event: &mut EventPlan) {
        if self.kind == FaultKind::Command {
            event.parameters.insert("name".to_owned(), self.name.into());
        }
    }
}

impl Settings {
    /// Returns the names under which the faults were requested.
    #[must_use]
    pub fn fault_names(&self) -> Vec<&str> {
        RequestedFault::list(self).into_iter().map(|fault| fault.name).collect()
    }
}

/// Returns the name under which a drawn event was requested.
pub(crate) fn requested_name(event: &EventPlan) -> &str {
    event.parameters.get("name").and_then(Value::as_str).unwrap_or(event.kind.name())
}
