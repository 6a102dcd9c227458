//! Counts the failures of a hunt by test, and keeps a run that reproduces each.

use std::path::{Path, PathBuf};
use std::time::Instant;

use serde_json::{Value, json};
use squall_servers::TestOutput;
use squall_terminal::out::{escape_for_display, format_thousands, pluralize, quote_path};
use squall_workbench::command_hunt::TestRun;
use squall_workbench::manifest;

use super::CommandPlan;
use super::excerpts::excerpt_of;
use super::runner::{Details, Runner};
use crate::envelope::CaseResult;
use crate::hunt::{write_command_row, write_row};

/// Further tests are not listed.
const TESTS_MAX: usize = 200;

#[derive(Default)]
pub(super) struct Suite {
    tests: Vec<FailedTest>,
    /// The runs in which a test first failed.
    plans: Vec<CommandPlan>,
}

struct FailedTest {
    /// For a failure outside any test, this is its description.
    name: String,
    runs: u64,
    /// Its index in [`Suite::plans`], unless it also fails in the saved run.
    plan: Option<usize>,
    /// The output about its first failure, and the assertion and the time of that failure.
    excerpt: String,
    assertion: Option<String>,
    failed_at: Instant,
}

fn names(run: &TestRun) -> &[String] {
    if run.failed_tests.is_empty() { run.failure.as_slice() } else { &run.failed_tests }
}

fn assertion_of(test: &str, run: &TestRun) -> Option<String> {
    TestOutput::new(&Details::of(run).text).assertion_of(test)
}

impl Suite {
    pub(super) fn count(&mut self, run: &TestRun, runner: &Runner) {
        let known = self.tests.len();
        for name in names(run) {
            if let Some(test) = self.tests.iter_mut().find(|test| test.name == *name) {
                test.runs += 1;
            } else if self.tests.len() < TESTS_MAX {
                self.tests.push(FailedTest {
                    name: name.clone(),
                    runs: 1,
                    plan: Some(self.plans.len()),
                    excerpt: excerpt_of(name, &run.failed_tests, &Details::of(run).text),
                    assertion: assertion_of(name, run),
                    failed_at: Instant::now(),
                });
            }
        }
        if self.tests.len() > known {
            let mut plan = runner.plan_of(run);
            plan.schedule.delays = Some(run.delays.clone());
            self.plans.push(plan);
        }
    }

    /// Writes the plans of the tests that pass in the run that is `saved` in `dir`.
    pub(super) fn save(&mut self, saved: &TestRun, dir: &Path) -> std::io::Result<()> {
        for test in &mut self.tests {
            test.plan.take_if(|_| names(saved).contains(&test.name));
            if let Some(index) = test.plan {
                manifest::write_plan(dir, &plan_name(index), &self.plans[index].to_json())?;
            }
        }
        Ok(())
    }

    pub(super) fn to_json(&self, dir: Option<&Path>) -> Value {
        let describe = |it: &FailedTest| {
            let replay = dir.map(|dir| it.path(dir));
            json!({ "name": it.name, "runs": it.runs, "replay": replay })
        };
        self.tests.iter().map(describe).collect()
    }

    /// Returns a case for each failed test. Only the run that is `saved` in `dir` has a `story`.
    pub(super) fn junit_cases(
        &self,
        saved: &TestRun,
        dir: &Path,
        story: &str,
        begun: Instant,
    ) -> Vec<CaseResult> {
        let case = |name: &String, assertion: Option<String>, report: &str, plan| {
            let first = self.tests.iter().find(|test| test.name == *name);
            let count = format!("failed in {}", pluralize(first.map_or(1, |it| it.runs), "run"));
            CaseResult {
                test: Some(name.clone()),
                report: format!("{report}\n\n{count}"),
                reason: assertion.or(Some(count)),
                plan: Some(plan),
                took: Some(first.map_or_else(Instant::now, |it| it.failed_at) - begun),
            }
        };

        let mut cases = Vec::new();
        for name in &saved.failed_tests {
            // The story quotes only one failure.
            let report = match saved.failed_tests.len() {
                1 => story.to_owned(),
                _ => excerpt_of(name, &saved.failed_tests, &Details::of(saved).text),
            };
            cases.push(case(name, assertion_of(name, saved), report.trim_end(), dir.to_owned()));
        }
        for test in self.tests.iter().filter(|test| test.plan.is_some()) {
            cases.push(case(&test.name, test.assertion.clone(), &test.excerpt, test.path(dir)));
        }
        cases
    }

    /// A single test needs no list.
    pub(super) fn write_rows(&self, runs: u64, dir: &Path, out: &mut String) {
        for test in self.tests.iter().filter(|_| self.tests.len() > 1) {
            let share = if test.runs == runs {
                "every run".to_owned()
            } else {
                format!("{} of {}", format_thousands(test.runs), pluralize(runs, "run"))
            };
            write_row("failed", &format!("{}, in {share}", escape_for_display(&test.name)), out);
            let path = test.path(dir);
            write_command_row("", &format!("squall replay {}", quote_path(&path)), out);
        }
        if self.tests.len() == TESTS_MAX {
            write_row("", &format!("only the first {TESTS_MAX} tests are listed"), out);
        }
    }
}

impl FailedTest {
    fn path(&self, dir: &Path) -> PathBuf {
        self.plan.map_or_else(|| dir.to_owned(), |index| dir.join(plan_name(index)))
    }
}

fn plan_name(index: usize) -> String {
    format!("plan-{index}.json")
}
