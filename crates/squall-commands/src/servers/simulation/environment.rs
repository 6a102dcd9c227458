//! A plan's `environment` knob, with which its servers see the same variables and paths in any
//! shell and any checkout.
//!
//! Of most variables it has only the length, which is enough to keep a program's addresses.

use std::collections::BTreeMap;
use std::env;
use std::ffi::OsString;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use squall_servers::Environment;
use squall_terminal::secrets::{mask, take_used_variables};
use squall_world::Plan;
use squall_world::knobs::{EnvironmentKnob, RecordedValue};

use super::project::Project;
use super::secrets::{is_runtime_setting, may_be_secret};

/// Linux's limit on one variable.
const VALUE_BYTES_MAX: usize = 128 << 10;

/// The environment of a plan of servers, or of a command.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct RecordedEnvironment(EnvironmentKnob);

impl From<RecordedEnvironment> for EnvironmentKnob {
    fn from(recorded: RecordedEnvironment) -> Self {
        recorded.0
    }
}

fn record_value(name: &str, value: &OsString) -> RecordedValue {
    let recorded = is_runtime_setting(name).then(|| harmless_value(name, value)).flatten();
    recorded.unwrap_or(RecordedValue::Withheld { length: value.len() })
}

fn harmless_value(name: &str, value: &OsString) -> Option<RecordedValue> {
    let is_harmless = |text: &&str| !may_be_secret(name, text) && mask(text) == *text;
    value.to_str().filter(is_harmless).map(|text| RecordedValue::Text(text.to_owned()))
}

impl RecordedEnvironment {
    /// Returns the plan's environment. One that has none gets that of this process.
    pub(crate) fn of(plan: &Plan) -> Self {
        match &plan.knobs.servers.environment {
            Some(knob) => Self(knob.clone()),
            None => Self::capture(Project::of(plan)),
        }
    }

    /// Records the variables of this process.
    pub(crate) fn capture(Project { root, file, .. }: Project) -> Self {
        let record = |(name, value): (OsString, OsString)| {
            let name = name.into_string().ok()?;
            let value = record_value(&name, &value);
            Some((name, value))
        };
        let variables = Environment::inherit().variables.into_iter().filter_map(record).collect();
        Self(EnvironmentKnob { root, file, variables })
    }

    /// Adds the harmless values of the variables that a project's files or its command use. Each
    /// file is read only while some variable is left.
    pub(crate) fn record_used_values(
        &mut self,
        project: &Project,
        files: &mut dyn Iterator<Item = Vec<u8>>,
    ) {
        let harmless = |name: &str| {
            let value = self.current_value(name, project)?;
            Some((name.to_owned(), harmless_value(name, &value)?))
        };
        let mut values = BTreeMap::from_iter(self.withheld_variables().filter_map(harmless));

        let mut names = Vec::from_iter(values.keys().cloned());
        while !names.is_empty()
            && let Some(file) = files.next()
        {
            let used = take_used_variables(&mut names, &file);
            self.0.variables.extend(used.iter().filter_map(|name| values.remove_entry(name)));
        }
    }

    /// Returns a variable's value in this process, with paths as the servers see them.
    fn current_value(&self, name: &str, project: &Project) -> Option<OsString> {
        let value = env::var_os(name)?;
        let Some((new, old)) = project.mount().filter(|_| !self.0.variables[name].matches(&value))
        else {
            return Some(value);
        };
        let relocate = |path: PathBuf| match path.strip_prefix(new) {
            Ok(rest) => old.components().chain(rest.components()).collect(),
            Err(_) => path,
        };
        Some(env::join_paths(env::split_paths(&value).map(relocate)).unwrap_or(value))
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.variables.keys().map(String::as_str)
    }

    /// Returns the names of the variables that now have another value.
    pub(crate) fn changed_variables(&self, project: &Project) -> Vec<String> {
        let differs = |(name, old): &(&String, &RecordedValue)| {
            self.current_value(name, project).is_some_and(|new| !old.matches(&new))
        };
        self.0.variables.iter().filter(differs).map(|(name, _)| name.clone()).collect()
    }

    /// Returns the names of the variables whose values were not recorded.
    pub(crate) fn withheld_variables(&self) -> impl Iterator<Item = &str> {
        let withheld =
            self.0.variables.iter().filter(|(_, it)| matches!(it, RecordedValue::Withheld { .. }));
        withheld.map(|(name, _)| name.as_str())
    }

    /// Returns the names of the variables that are now set, but that the servers do not get.
    pub(crate) fn new_variables(&self) -> Vec<String> {
        let names = Environment::inherit().variables.into_iter().flat_map(|it| it.0.into_string());
        names.filter(|name| !self.0.variables.contains_key(name)).collect()
    }

    pub(crate) fn add_variable(&mut self, name: &str) {
        self.0
            .variables
            .extend(env::var_os(name).map(|it| (name.to_owned(), record_value(name, &it))));
    }

    /// Undoes the changes to the variables whose values were recorded.
    pub(crate) fn restore_values(&self, environment: &mut Environment) {
        for (name, value) in &mut environment.variables {
            if let Some(RecordedValue::Text(text)) = self.0.variables.get(&*name.to_string_lossy())
            {
                *value = text.into();
            }
        }
    }

    /// Returns what the servers get, and records the values that have changed.
    pub(crate) fn apply(&mut self, project: &Project) -> Environment {
        self.0.root.clone_from(&project.recorded_root);
        let mut environment = Environment::default();
        environment.mounts.extend(project.mount().map(|(new, old)| (new.into(), old.into())));
        for (name, recorded) in self.0.variables.clone() {
            environment.variables.push(match (self.current_value(&name, project), recorded) {
                (Some(value), recorded) => {
                    if !recorded.matches(&value) {
                        self.0.variables.insert(name.clone(), record_value(&name, &value));
                    }
                    (name.into(), value)
                }
                (None, RecordedValue::Text(text)) => (name.into(), text.into()),
                // Padding of the same size keeps the addresses of a program's objects.
                (None, RecordedValue::Withheld { length }) => {
                    let name = format!("_{}", name.get(1..).unwrap_or_default());
                    (name.into(), "x".repeat(length.min(VALUE_BYTES_MAX)).into())
                }
            });
        }
        environment
    }
}
