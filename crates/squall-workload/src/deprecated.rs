//! The former names of public methods, which released programs still use.

use squall_check::Outcome;
use squall_check::checkers::CheckSettings;
use squall_node::Launcher;
use squall_world::Host;

use crate::rules::Rules;
use crate::{Body, CheckerInput, NodeSetup, Request, Rule};

#[doc(hidden)]
impl<'b> Body<'b> {
    #[deprecated = "use `unknown_keys`"]
    pub fn others<'s>(&'s self, known: &'s [&str]) -> impl Iterator<Item = &'s str> {
        self.unknown_keys(known)
    }

    #[deprecated = "use `deny_unknown_keys`"]
    pub fn only(&self, known: &[&str]) -> Result<(), String> {
        self.deny_unknown_keys(known)
    }
}

#[doc(hidden)]
impl NodeSetup {
    #[deprecated = "use `into_host`"]
    pub fn host(self, launcher: Launcher) -> Box<dyn Host> {
        self.into_host(launcher)
    }
}

#[doc(hidden)]
impl Request {
    #[deprecated = "use `without_fields`"]
    pub fn bare(f: &'static str) -> Self {
        Self::without_fields(f)
    }

    #[deprecated = "use `from_map`"]
    pub fn of_map(f: &'static str, map: &serde_json::Value) -> Self {
        Self::from_map(f, map)
    }
}

#[doc(hidden)]
impl Rules {
    #[deprecated = "use `parse`"]
    pub fn read(args: &[String], known: &'static [Rule]) -> Result<Self, String> {
        Self::parse(args, known)
    }

    #[deprecated = "use `is_enabled`"]
    pub fn keep(self, rule: &Rule) -> bool {
        self.is_enabled(rule)
    }
}

#[doc(hidden)]
impl CheckerInput<'_> {
    #[deprecated = "use `run_checker`"]
    pub fn judged_as(&self, checker: &str, reading: &CheckSettings) -> Outcome {
        self.run_checker(checker, reading)
    }

    #[deprecated = "use `with_counterexamples`"]
    pub fn with_cores(&self, checker: &str, outcome: Outcome) -> Outcome {
        self.with_counterexamples(checker, outcome)
    }
}
