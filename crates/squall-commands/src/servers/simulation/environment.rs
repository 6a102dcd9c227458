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
use squall_terminal::exit::Failure;
use squall_terminal::secrets::{mask, take_used_variables};
use squall_world::Plan;

use super::project::Project;
use super::secrets::{is_runtime_setting, may_be_secret};

pub(crate) const ENVIRONMENT_KNOB: &str = "environment";
/// Linux's limit on one variable.
const VALUE_BYTES_MAX: usize = 128 << 10;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
enum Value {
    Text(String),
    /// The value may be a secret, or nothing shows that the run needs it.
    Withheld {
        length: usize,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RecordedEnvironment {
    /// The paths of the project and of its cluster file when the plan was first run.
    pub(super) root: PathBuf,
    pub(super) file: PathBuf,
    variables: BTreeMap<String, Value>,
    /// Whether calls on the files that a run has changed take time, and can be delayed. That is not
    /// so in plans from before runs had a private view.
    #[serde(default)]
    delays_files: bool,
    /// The opposite of [`Environment::has_legacy_containers`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    models_containers: bool,
}

impl Value {
    fn of(name: &str, value: &OsString) -> Self {
        let recorded = is_runtime_setting(name).then(|| Self::harmless(name, value)).flatten();
        recorded.unwrap_or(Self::Withheld { length: value.len() })
    }

    fn harmless(name: &str, value: &OsString) -> Option<Self> {
        let is_harmless = |text: &&str| !may_be_secret(name, text) && mask(text) == *text;
        value.to_str().filter(is_harmless).map(|text| Self::Text(text.to_owned()))
    }

    fn matches(&self, value: &OsString) -> bool {
        match self {
            Self::Text(text) => value == text.as_str(),
            Self::Withheld { length } => value.len() == *length,
        }
    }
}

impl RecordedEnvironment {
    /// Returns the plan's environment. One that has none gets that of this process.
    pub(crate) fn of(plan: &Plan) -> Result<Self, Failure> {
        if let Some(knob) = plan.knobs.get(ENVIRONMENT_KNOB) {
            let invalid = |error| Failure::data(format!("the plan's knob environment: {error}"));
            return Self::deserialize(knob).map_err(invalid);
        }
        Ok(Self::capture(Project::of(plan)))
    }

    /// Records the variables of this process.
    pub(crate) fn capture(Project { root, file, .. }: Project) -> Self {
        let record = |(name, value): (OsString, OsString)| {
            let name = name.into_string().ok()?;
            let value = Value::of(&name, &value);
            Some((name, value))
        };
        let variables = Environment::inherit().variables.into_iter().filter_map(record).collect();
        Self { root, file, variables, delays_files: true, models_containers: true }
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
            Some((name.to_owned(), Value::harmless(name, &value)?))
        };
        let mut values = BTreeMap::from_iter(self.withheld_variables().filter_map(harmless));

        let mut names = Vec::from_iter(values.keys().cloned());
        while !names.is_empty()
            && let Some(file) = files.next()
        {
            let used = take_used_variables(&mut names, &file);
            self.variables.extend(used.iter().filter_map(|name| values.remove_entry(name)));
        }
    }

    /// Returns a variable's value in this process, with paths as the servers see them.
    fn current_value(&self, name: &str, project: &Project) -> Option<OsString> {
        let value = env::var_os(name)?;
        let Some((new, old)) = project.mount().filter(|_| !self.variables[name].matches(&value))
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
        self.variables.keys().map(String::as_str)
    }

    /// Returns the names of the variables that now have another value.
    pub(crate) fn changed_variables(&self, project: &Project) -> Vec<String> {
        let differs = |(name, old): &(&String, &Value)| {
            self.current_value(name, project).is_some_and(|new| !old.matches(&new))
        };
        self.variables.iter().filter(differs).map(|(name, _)| name.clone()).collect()
    }

    /// Returns the names of the variables whose values were not recorded.
    pub(crate) fn withheld_variables(&self) -> impl Iterator<Item = &str> {
        let withheld = self.variables.iter().filter(|(_, it)| matches!(it, Value::Withheld { .. }));
        withheld.map(|(name, _)| name.as_str())
    }

    /// Returns the names of the variables that are now set, but that the servers do not get.
    pub(crate) fn new_variables(&self) -> Vec<String> {
        let names = Environment::inherit().variables.into_iter().flat_map(|it| it.0.into_string());
        names.filter(|name| !self.variables.contains_key(name)).collect()
    }

    pub(crate) fn add_variable(&mut self, name: &str) {
        self.variables.extend(env::var_os(name).map(|it| (name.to_owned(), Value::of(name, &it))));
    }

    /// Undoes the changes to the variables whose values were recorded.
    pub(crate) fn restore_values(&self, environment: &mut Environment) {
        for (name, value) in &mut environment.variables {
            if let Some(Value::Text(text)) = self.variables.get(&*name.to_string_lossy()) {
                *value = text.into();
            }
        }
    }

    /// Returns what the servers get, and records the values that have changed.
    pub(crate) fn apply(&mut self, project: &Project) -> Environment {
        self.root.clone_from(&project.recorded_root);
        let mut environment = Environment::default();
        environment.has_free_changes = !self.delays_files;
        environment.has_legacy_containers = !self.models_containers;
        environment.mounts.extend(project.mount().map(|(new, old)| (new.into(), old.into())));
        for (name, recorded) in self.variables.clone() {
            environment.variables.push(match (self.current_value(&name, project), recorded) {
                (Some(value), recorded) => {
                    if !recorded.matches(&value) {
                        self.variables.insert(name.clone(), Value::of(&name, &value));
                    }
                    (name.into(), value)
                }
                (None, Value::Text(text)) => (name.into(), text.into()),
                // Padding of the same size keeps the addresses of a program's objects.
                (None, Value::Withheld { length }) => {
                    let name = format!("_{}", name.get(1..).unwrap_or_default());
                    (name.into(), "x".repeat(length.min(VALUE_BYTES_MAX)).into())
                }
            });
        }
        environment
    }
}
