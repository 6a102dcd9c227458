//! Accumulates the results of a sweep's seeds, whether they come from runs or from shards.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use squall_check::Verdict;
use squall_terminal::exit::Failure;
use squall_terminal::secrets::mask_json;
use squall_workbench::manifest::Additions;
use squall_workbench::{RunVerdict, SeedResult, Summary};

use super::SAVED_MAX;
use crate::test::Warnings;
use crate::test::junit::{JunitReport, TestCase};

/// The metrics that the report summarizes, because they are the most commonly asserted.
const SUMMARY_METRICS: [&str; 4] = ["msgs-per-op", "stable-p50", "stable-max", "ok-fraction"];

/// Everything that the report needs to know about one seed.
#[derive(Deserialize, Serialize)]
pub(super) struct SeedEntry {
    pub(super) seed: u64,
    #[serde(with = "VerdictName")]
    verdict: RunVerdict,
    why: Option<String>,
    /// The seed's line in `sweep.jsonl`.
    line: String,
    figures: BTreeMap<String, String>,
    faults: BTreeMap<String, u64>,
    goals: BTreeMap<String, u64>,
    /// Each assertion, and whether it held. `None` if the run lacks its metric.
    asserted: Vec<(String, Option<bool>)>,
    /// If the seed was run twice, the difference between the runs, if any.
    twice: Option<Result<(), String>>,
    /// The exceptions that handlers raised.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    exceptions: Vec<String>,
}

#[derive(Deserialize, Serialize)]
#[serde(remote = "RunVerdict", rename_all = "kebab-case")]
enum VerdictName {
    Held,
    NotExercised,
    Unknown,
    NodeError,
    Broken,
}

impl SeedEntry {
    pub(super) fn from_row(row: SeedResult, exceptions: Vec<String>) -> Self {
        let line = row.to_json_line();
        let figures = row.figures.into_iter().filter(|(name, _)| SUMMARY_METRICS.contains(name));
        let has_held = |verdict| match verdict {
            Verdict::Held | Verdict::Broken => Some(verdict == Verdict::Held),
            Verdict::Unknown | Verdict::NotExercised => None,
        };
        Self {
            seed: row.seed,
            verdict: row.verdict,
            why: row.why,
            line,
            exceptions,
            figures: figures.map(|(name, text)| (name.to_owned(), text)).collect(),
            faults: row.faults,
            goals: row.goals,
            asserted: row.asserted.into_iter().map(|it| (it.text, has_held(it.verdict))).collect(),
            twice: row.twin.map(|twin| twin.map_err(|divergence| divergence.to_string())),
        }
    }
}

/// A file of lines, which reports the first failed write when it is finished.
pub(super) struct LineFileWriter {
    pub(super) path: PathBuf,
    writer: BufWriter<File>,
    failure: Option<io::Error>,
}

impl LineFileWriter {
    pub(super) fn create(path: PathBuf) -> Result<Self, Failure> {
        let writer =
            BufWriter::new(File::create(&path).map_err(|it| file_write_error(&path, &it))?);
        Ok(Self { path, writer, failure: None })
    }

    pub(super) fn write(&mut self, line: &str) {
        let line = mask_json(line);
        self.failure = self.failure.take().or_else(|| writeln!(self.writer, "{line}").err());
    }

    pub(super) fn finish(&mut self) -> Result<(), Failure> {
        let flushed = self.failure.take().map_or_else(|| self.writer.flush(), Err);
        flushed.map_err(|error| file_write_error(&self.path, &error))
    }
}

impl Drop for LineFileWriter {
    /// Also lists the file of an interrupted sweep.
    fn drop(&mut self) {
        self.writer.flush().ok();
        add_to_manifest(&self.path);
    }
}

/// Lists a file of the sweep's directory, if it exists.
pub(super) fn add_to_manifest(path: &Path) {
    if let Some((dir, name)) = path.parent().zip(path.file_name()) {
        Additions::to(dir).add_file(&name.to_string_lossy());
    }
}

pub(super) fn file_write_error(path: &Path, error: &io::Error) -> Failure {
    Failure::input_output(format!("cannot write {}: {error}", path.display()))
}

pub(super) struct SweepTally {
    /// `sweep.jsonl`.
    pub(super) lines: LineFileWriter,
    pub(super) junit: Option<JunitReport>,
    pub(super) summary: Summary,
    /// The seeds that did not hold. After `finish`, the worst is first.
    pub(super) failed_seeds: Vec<(u64, RunVerdict, Option<String>)>,
    /// For each assertion, the number of seeds in which it held, failed or lacked its metric.
    pub(super) assertion_counts: BTreeMap<String, [u64; 3]>,
    metrics: BTreeMap<String, Vec<f64>>,
    /// The first few seeds that diverged when run twice.
    pub(super) diverged_seeds: Vec<(u64, String)>,
    pub(super) warnings: Warnings,
}

impl SweepTally {
    /// Starts a tally that writes `sweep.jsonl` in `dir`.
    pub(super) fn create(dir: &Path, junit: Option<JunitReport>) -> Result<Self, Failure> {
        let (summary, failed_seeds, assertion_counts, metrics, diverged_seeds, warnings) =
            Default::default();
        let lines = LineFileWriter::create(dir.join("sweep.jsonl"))?;
        Ok(Self {
            lines,
            junit,
            summary,
            failed_seeds,
            assertion_counts,
            metrics,
            diverged_seeds,
            warnings,
        })
    }

    /// Adds the next seed.
    pub(super) fn add(&mut self, entry: SeedEntry) {
        let SeedEntry { seed, verdict, why, faults, goals, .. } = entry;
        self.lines.write(&entry.line);
        self.warnings.add(seed, &entry.exceptions);
        let (hash, figures, asserted, twin) = Default::default();
        self.summary.add(&SeedResult {
            seed,
            verdict,
            hash,
            figures,
            faults,
            goals,
            why: None,
            asserted,
            twin,
        });
        if let Some(junit) = &mut self.junit {
            let details = format!("rerun the command with --seed 0x{seed:x} instead of --seeds");
            junit.add(TestCase {
                seed,
                test: None,
                verdict,
                reason: why.clone(),
                details,
                seconds: None,
            });
        }
        for (text, has_held) in entry.asserted {
            self.assertion_counts.entry(text).or_default()
                [has_held.map_or(2, |it| usize::from(!it))] += 1;
        }
        for (name, text) in entry.figures {
            if let Ok(number) = text.parse() {
                self.metrics.entry(name).or_default().push(number);
            }
        }
        if verdict != RunVerdict::Held {
            self.failed_seeds.push((seed, verdict, why));
        }
        self.summary.twins.0 += u64::from(entry.twice.is_some());
        if let Some(Err(divergence)) = entry.twice {
            self.summary.twins.1 += 1;
            self.diverged_seeds
                .extend((self.diverged_seeds.len() < SAVED_MAX).then_some((seed, divergence)));
        }
    }

    pub(super) fn finish(&mut self) -> Result<(), Failure> {
        // Sort by severity, so that `not exercised` seeds do not crowd out violations.
        self.failed_seeds.sort_by_key(|(seed, verdict, _)| (Reverse(*verdict), *seed));
        self.metrics.values_mut().for_each(|values| values.sort_by(f64::total_cmp));
        self.lines.finish()
    }

    /// Returns the minimum, median and maximum of each metric, after `finish`.
    pub(super) fn metric_summaries(&self) -> BTreeMap<&str, [f64; 3]> {
        let spread = |values: &[f64]| [0, values.len() / 2, values.len() - 1].map(|at| values[at]);
        self.metrics.iter().map(|(name, values)| (name.as_str(), spread(values))).collect()
    }
}
