//! Implements `--junit FILE`, which writes test results as JUnit XML for CI servers. Each run or
//! seed is a test case. A hunt is one too. Each of the user's tests that failed has a further case.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use quick_xml::Writer;
use quick_xml::events::BytesText;
use squall_history::strip_colors;
use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, shell_quote};
use squall_workbench::{CheckedRun, RunVerdict};
use squall_world::Plan;

use crate::cli::TestArgs;
use crate::platform::failed_driver_tests;
use crate::story;

/// The result of one run, as a JUnit test case.
#[derive(Clone, Debug)]
pub(crate) struct TestCase {
    pub(crate) seed: u64,
    /// The name of the user's own test, if the case is one.
    pub(crate) test: Option<String>,
    pub(crate) verdict: RunVerdict,
    /// One-sentence reason why the run did not pass.
    pub(crate) reason: Option<String>,
    /// The report of the failure, with the command that reproduces it.
    pub(crate) details: String,
    pub(crate) seconds: Option<f64>,
}

/// A test that failed in a driver of a cluster file.
pub(crate) struct DriverTest {
    pub(crate) name: String,
    pub(crate) driver: String,
    /// The lines of the driver's output about this test.
    pub(crate) excerpt: String,
}

/// The output file and the test cases collected for it.
#[derive(Debug)]
pub(crate) struct JunitReport {
    path: PathBuf,
    cases: Vec<TestCase>,
    /// The name of the cases, if their seeds are random. CI servers track a case by its name.
    stable_name: Option<&'static str>,
}

impl JunitReport {
    /// Creates the file up front, so that errors are reported before anything runs. Until it is
    /// written, it has one case with an error, which is what a test that cannot run leaves.
    pub(crate) fn create(path: &Path) -> Result<Self, Failure> {
        let unfinished = TestCase {
            seed: 0,
            test: None,
            verdict: RunVerdict::Unknown,
            reason: Some("squall ended without a verdict".to_owned()),
            details: "the reason is in its standard error".to_owned(),
            seconds: None,
        };
        let report =
            Self { path: path.to_owned(), cases: vec![unfinished], stable_name: Some("start") };

        let written = File::create(path)
            .and_then(|file| report.write_document("squall", RunVerdict::Unknown, file));
        written.map_err(|error| {
            Failure::cannot_create(format!("--junit: cannot create {}: {error}", path.display()))
        })?;
        Ok(Self { cases: Vec::new(), stable_name: None, ..report })
    }

    /// Like [`JunitReport::create`], for the value of `--junit`, if there is one. Unless the runs
    /// have fixed seeds, the cases are named after `verb`.
    pub(crate) fn from_args(args: &TestArgs, verb: &'static str) -> Result<Option<Self>, Failure> {
        let has_fixed_seeds = ["seed", "seeds", "runs"].iter().any(|id| args.given.contains(id));
        let report = args.junit.as_deref().map(Self::create).transpose()?;
        Ok(report.map(|it| Self { stable_name: (!has_fixed_seeds).then_some(verb), ..it }))
    }

    /// Discards the cases of a sweep that starts again.
    pub(crate) fn without_cases(self) -> Self {
        Self { cases: Vec::new(), ..self }
    }

    pub(crate) fn add(&mut self, case: TestCase) {
        self.cases.push(case);
    }

    /// Adds a case for each test that failed in a driver of the run that is saved in `dir`, unless
    /// the test already has one.
    pub(crate) fn add_driver_tests(
        &mut self,
        plan: &Plan,
        checked: &CheckedRun,
        dir: &Path,
        took: Option<Duration>,
    ) {
        let tests = failed_driver_tests(checked, dir);
        if tests.is_empty() {
            return;
        }

        let replay = format!("squall replay {}", shell_quote(&dir.to_string_lossy()));
        let story = story::format(plan, checked, Some(dir));
        for DriverTest { name, driver, excerpt } in tests {
            if self.cases.iter().any(|case| case.test.as_ref() == Some(&name)) {
                continue;
            }
            self.add(TestCase {
                seed: plan.seed,
                test: Some(name),
                verdict: RunVerdict::Broken,
                reason: Some(format!("failed in the driver {driver}")),
                details: format!("{replay}\n\n{excerpt}\n\n{story}"),
                seconds: took.map(|took| took.as_secs_f64()),
            });
        }
    }

    /// Writes the file. `verdict` is the overall verdict of the test.
    pub(crate) fn write(&self, workload: &str, verdict: RunVerdict) -> Result<(), Failure> {
        let failed = |error: io::Error| {
            Failure::input_output(format!("cannot write {}: {error}", self.path.display()))
        };
        let mut text = Vec::new();
        self.write_document(workload, verdict, &mut text).map_err(failed)?;
        fs::write(&self.path, text).map_err(failed)
    }

    fn case_name(&self, index: usize) -> String {
        if let Some(test) = &self.cases[index].test {
            return escape_for_display(test).replace('\n', " ");
        }
        match self.stable_name {
            None => format!("seed 0x{:x}", self.cases[index].seed),
            Some(name) if index == 0 => name.to_owned(),
            Some(name) => {
                let runs = self.cases[..=index].iter().filter(|case| case.test.is_none());
                format!("{name} {}", runs.count())
            }
        }
    }

    fn write_document(
        &self,
        workload: &str,
        verdict: RunVerdict,
        out: impl Write,
    ) -> io::Result<()> {
        let outcomes: Vec<_> = self
            .cases
            .iter()
            .map(|case| JunitOutcome::from_verdict(case.verdict, verdict))
            .collect();
        let count = |outcome| outcomes.iter().filter(|it| **it == outcome).count().to_string();
        let (tests, failures) = (self.cases.len().to_string(), count(JunitOutcome::Failure));
        let (errors, skipped) = (count(JunitOutcome::Error), count(JunitOutcome::Skipped));

        // A sweep has no times, so that merged shards give the same file.
        let runs = self.cases.iter().filter(|case| case.test.is_none());
        let seconds = runs.map(|case| case.seconds).sum::<Option<f64>>();
        let seconds = seconds.map(|seconds| format!("{seconds:.3}"));
        let time = seconds.as_deref().map(|seconds| ("time", seconds));

        let counts = [
            ("name", workload),
            ("tests", &tests),
            ("failures", &failures),
            ("errors", &errors),
            ("skipped", &skipped),
        ];
        let mut out = BufWriter::new(out);
        out.write_all(b"<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n")?;
        let mut xml = Writer::new_with_indent(&mut out, b' ', 2);
        xml.create_element("testsuites").with_attribute(("name", "squall")).write_inner_content(
            |xml| {
                let suite =
                    xml.create_element("testsuite").with_attributes(counts).with_attributes(time);
                suite.write_inner_content(|xml| {
                    for (index, (case, outcome)) in self.cases.iter().zip(&outcomes).enumerate() {
                        case.write(workload, &self.case_name(index), *outcome, xml)?;
                    }
                    Ok(())
                })?;
                Ok(())
            },
        )?;
        out.write_all(b"\n")?;
        out.flush()
    }
}

/// The test outcomes that JUnit defines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum JunitOutcome {
    Passed,
    Failure,
    Error,
    Skipped,
}

impl JunitOutcome {
    /// Only `held` counts as a pass. A few `not exercised` seeds do not fail a sweep that otherwise
    /// held.
    fn from_verdict(verdict: RunVerdict, of_all: RunVerdict) -> Self {
        match verdict {
            RunVerdict::Held => Self::Passed,
            RunVerdict::Broken => Self::Failure,
            RunVerdict::NotExercised if of_all == RunVerdict::Held => Self::Skipped,
            RunVerdict::NotExercised | RunVerdict::Unknown | RunVerdict::NodeError => Self::Error,
        }
    }

    fn element_name(self) -> Option<&'static str> {
        match self {
            Self::Passed => None,
            Self::Failure => Some("failure"),
            Self::Error => Some("error"),
            Self::Skipped => Some("skipped"),
        }
    }
}

impl TestCase {
    fn write<W: Write>(
        &self,
        workload: &str,
        name: &str,
        outcome: JunitOutcome,
        xml: &mut Writer<W>,
    ) -> io::Result<()> {
        let class = format!("squall.{workload}");
        let seconds = self.seconds.map(|seconds| format!("{seconds:.3}"));
        let mut element = xml
            .create_element("testcase")
            .with_attributes([("classname", class.as_str()), ("name", name)]);
        if let Some(seconds) = &seconds {
            element = element.with_attribute(("time", seconds.as_str()));
        }
        let Some(kind) = outcome.element_name() else { return element.write_empty().map(drop) };
        let verdict = self.verdict.as_str();
        let why = self.reason.as_deref().unwrap_or(verdict).replace('\n', " ");
        element.write_inner_content(|xml| {
            xml.create_element(kind)
                .with_attributes([("type", verdict), ("message", &escape_for_display(&why))])
                .write_text_content(BytesText::new(&escape_for_display(&strip_colors(
                    &self.details,
                ))))?;
            Ok(())
        })?;
        Ok(())
    }
}
