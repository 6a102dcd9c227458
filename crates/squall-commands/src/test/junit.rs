//! Implements `--junit FILE`, which writes test results as JUnit XML for CI servers. Each run or
//! seed is a test case. A hunt is one too. Each of the user's tests that failed has a further case.

use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quick_xml::Writer;
use quick_xml::events::BytesText;
use squall_history::strip_colors;
use squall_terminal::exit::Failure;
use squall_terminal::files::{self, OutputKind};
use squall_terminal::out::{escape_for_display, print_stderr, quote_path};
use squall_terminal::secrets::mask;
use squall_terminal::stop;
use squall_workbench::{CheckedRun, IDLE_FAULT_REMEDY, Observation, RunVerdict};
use squall_world::Plan;

use super::program::find_starter_script;
use crate::cli::{ReplayArgs, TestArgs};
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
    pub(crate) assertion: Option<String>,
}

/// The output file and the test cases collected for it.
#[derive(Debug)]
pub(crate) struct JunitReport {
    /// `None` in a report that is only rendered.
    file: Option<ReportFile>,
    cases: Vec<TestCase>,
    /// The name of the cases, if their seeds are random. CI servers track a case by its name.
    stable_name: Option<&'static str>,
}

/// The file of a report. If the command fails before writing it, it gets one case with an error,
/// so that an earlier pass is not taken for the result.
#[derive(Debug)]
struct ReportFile {
    path: PathBuf,
    /// Whether the file held an earlier report, which an interruption must leave whole.
    had_contents: bool,
    is_settled: AtomicBool,
}

impl ReportFile {
    fn write_error_case(&self) -> io::Result<()> {
        let unfinished = TestCase {
            seed: 0,
            test: None,
            verdict: RunVerdict::Unknown,
            reason: Some("squall ended without a verdict".to_owned()),
            details: "the reason is in its standard error".to_owned(),
            seconds: None,
        };
        let report =
            JunitReport { file: None, cases: vec![unfinished], stable_name: Some("start") };
        report.write_to(&self.path, "squall", RunVerdict::Unknown)
    }

    /// Returns whether Ctrl-C keeps the earlier report, and tells the user if it does.
    fn keeps_earlier_report(&self) -> bool {
        let is_kept = self.had_contents && stop::is_requested();
        if is_kept {
            let path = self.path.display();
            print_stderr(&format!("squall: interrupted, so {path} still has the earlier report"));
        }
        is_kept
    }
}

impl Drop for ReportFile {
    fn drop(&mut self) {
        if !*self.is_settled.get_mut() && !self.keeps_earlier_report() {
            self.write_error_case().ok();
        }
    }
}

impl JunitReport {
    /// Checks the file up front, so that errors are reported before anything runs.
    pub(crate) fn create(path: &Path, inputs: &[PathBuf]) -> Result<Self, Failure> {
        OutputKind::JUNIT.check(path, inputs)?;
        let had_contents = files::has_contents(path);
        let file = ReportFile { path: path.to_owned(), had_contents, is_settled: false.into() };

        // If there is nothing to lose, even a killed command leaves a report.
        if !had_contents && !files::is_stream(path) {
            file.write_error_case().map_err(|error| {
                let path = path.display();
                Failure::cannot_create(format!("--junit: cannot create {path}: {error}"))
            })?;
        }
        Ok(Self { file: Some(file), cases: Vec::new(), stable_name: None })
    }

    /// Like [`JunitReport::create`], for the value of `--junit`, if there is one. Unless the runs
    /// have fixed seeds, the cases are named after `verb`.
    pub(crate) fn from_args(args: &TestArgs, verb: &'static str) -> Result<Option<Self>, Failure> {
        let has_fixed_seeds = ["seed", "seeds", "runs"].iter().any(|id| args.given.contains(id));
        let create = |path| Self::create(path, &input_files(args));
        let report = args.junit.as_deref().map(create).transpose()?;
        Ok(report.map(|it| Self { stable_name: (!has_fixed_seeds).then_some(verb), ..it }))
    }

    /// Like [`JunitReport::from_args`], for `squall replay`. A plan's seed is fixed.
    pub(crate) fn for_replay(args: &ReplayArgs) -> Result<Option<Self>, Failure> {
        let named = [&args.run].into_iter().chain(&args.bin).chain(&args.cluster);
        let inputs = Vec::from_iter(named.map(PathBuf::from).filter(|path| path.is_file()));
        args.junit.as_deref().map(|path| Self::create(path, &inputs)).transpose()
    }

    /// Discards the cases of a sweep that starts again.
    pub(crate) fn without_cases(self) -> Self {
        Self { cases: Vec::new(), ..self }
    }

    pub(crate) fn add(&mut self, case: TestCase) {
        self.cases.push(case);
    }

    /// Adds the case of a test with several seeds, in all of which a requested fault was idle.
    pub(crate) fn add_idle_faults(&mut self, text: &str) {
        self.add(TestCase {
            seed: 0,
            test: Some("faults".to_owned()),
            verdict: Observation::IdleFault.best_verdict(),
            reason: Some(text.to_owned()),
            details: IDLE_FAULT_REMEDY.to_owned(),
            seconds: None,
        });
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

        let replay = format!("squall replay {}", quote_path(dir));
        let story = story::format(plan, checked, Some(dir));
        for DriverTest { name, driver, excerpt, assertion } in tests {
            if self.cases.iter().any(|case| case.test.as_ref() == Some(&name)) {
                continue;
            }
            let origin = format!("failed in the driver {driver}");
            self.add(TestCase {
                seed: plan.seed,
                test: Some(name),
                verdict: RunVerdict::Broken,
                details: format!("{replay}\n\n{origin}:\n{excerpt}\n\n{story}"),
                reason: assertion.or(Some(origin)),
                seconds: took.map(|took| took.as_secs_f64()),
            });
        }
    }

    /// Writes the file. `verdict` is the overall verdict of the test.
    pub(crate) fn write(&self, workload: &str, verdict: RunVerdict) -> Result<(), Failure> {
        let file = self.file.as_ref().expect("a command's report has a file");
        file.is_settled.store(true, Ordering::Relaxed);

        // A failure is a result even if the search for more was interrupted.
        let has_failed = matches!(verdict, RunVerdict::Broken | RunVerdict::NodeError);
        if !has_failed && file.keeps_earlier_report() {
            return Ok(());
        }
        self.write_to(&file.path, workload, verdict).map_err(|error| {
            Failure::input_output(format!("cannot write {}: {error}", file.path.display()))
        })
    }

    fn write_to(&self, path: &Path, workload: &str, verdict: RunVerdict) -> io::Result<()> {
        let mut text = Vec::new();
        self.write_document(workload, verdict, &mut text)?;
        files::replace(path, &text)
    }

    fn case_name(&self, index: usize) -> String {
        if let Some(test) = &self.cases[index].test {
            return escape_for_display(&mask(test)).replace('\n', " ");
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
        let mut xml = Writer::new_with_indent(&mut out, ' ', 2);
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

/// Returns the files that the flags of a test or a hunt name as its inputs.
fn input_files(args: &TestArgs) -> Vec<PathBuf> {
    // `--bin` may start with the name of a node, and may be a directory with a script.
    let programs = args
        .bin
        .iter()
        .flat_map(|bin| [bin.as_str(), bin.split_once('=').map_or(bin.as_str(), |(_, file)| file)]);
    let scripts = programs.clone().filter_map(|dir| find_starter_script(Path::new(dir)));

    let others = args.words.iter().chain(&args.args).chain(&args.nodes_file).map(String::as_str);
    let named = programs.chain(others).map(PathBuf::from);
    named.chain(scripts).chain(args.cluster.clone()).filter(|path| path.is_file()).collect()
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
        let why = mask(self.reason.as_deref().unwrap_or(verdict)).replace('\n', " ");
        let details = mask(&strip_colors(&self.details)).into_owned();
        element.write_inner_content(|xml| {
            xml.create_element(kind)
                .with_attributes([("type", verdict), ("message", &escape_for_display(&why))])
                .write_text_content(BytesText::new(&escape_for_display(&details)))?;
            Ok(())
        })?;
        Ok(())
    }
}
