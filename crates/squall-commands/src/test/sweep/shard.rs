//! `--shard I/N`: selects a part of the seeds, and records its results for `squall merge`.
//!
//! The file has a [`ShardHeader`], an [`SeedEntry`] for each seed, and the list of saved runs, each
//! as one line of JSON. It gets its final name only when it is complete.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::{fmt, fs};

use serde::{Deserialize, Serialize};
use serde_json::json;
use squall_node::hash_bytes;
use squall_terminal::exit::Failure;
use squall_workbench::{NodeChoice, Settings, check_run};

use super::report::SavedRun;
use super::tally::{LineFileWriter, SeedEntry, file_write_error};
use super::{TestRequest, json_start_line};
use crate::test::command_line::CommandLine;
use crate::test::run_in_virtual_time;

pub(super) const FILE: &str = "shard.jsonl";
/// The version of the file's format.
pub(super) const FORMAT_VERSION: u64 = 1;

/// One of `count` consecutive parts of a range of seeds.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, Serialize)]
pub(crate) struct Shard {
    pub(crate) index: u64,
    pub(crate) count: u64,
}

impl Shard {
    pub(crate) fn parse(text: &str, seeds: &Range<u64>) -> Result<Self, Failure> {
        let number = |part: &str| part.trim().parse::<u64>().ok();
        let parts = text.split_once('/').and_then(|(i, n)| number(i).zip(number(n)));
        let total = seeds.end - seeds.start;
        Err(Failure::usage(match parts.filter(|(_, count)| *count > 0) {
            None => format!("--shard {text}: expected I/N, for example 0/8"),
            Some((index, count)) if index >= count => {
                format!("--shard {text}: the shards are numbered from 0 to {}", count - 1)
            }
            Some((_, count)) if count > total => {
                format!("--shard {text}: there are more shards than seeds ({total})")
            }
            Some((index, count)) => return Ok(Self { index, count }),
        }))
    }

    /// Returns this shard's seeds. The sizes of two shards differ by at most one.
    pub(crate) fn seeds(self, all: &Range<u64>) -> Range<u64> {
        let (size, larger) =
            ((all.end - all.start) / self.count, (all.end - all.start) % self.count);
        let start = |index: u64| all.start + index * size + index.min(larger);
        start(self.index)..start(self.index + 1)
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}

#[derive(Deserialize, Serialize)]
pub(super) struct ShardHeader {
    pub(super) v: u64,
    pub(super) shard: Shard,
    pub(super) squall: String,
    pub(super) workload: String,
    /// The seeds of the whole sweep.
    pub(super) seeds: Range<u64>,
    pub(super) command: Option<CommandLine>,
    /// The first line of the whole sweep's `--json` output.
    pub(super) start: String,
    /// The checksums of the files under `--bin`.
    pub(super) programs: Vec<u64>,
    /// The trace hash of the whole sweep's first seed. Every shard runs it, which exposes
    /// differences in squall or in the nodes that the other fields miss.
    pub(super) probe: u64,
}

/// Returns the checksums of the files under `--bin`.
pub(crate) fn program_checksums(settings: &Settings) -> Vec<u64> {
    let main = match &settings.node {
        NodeChoice::Program(path) => Some(path),
        NodeChoice::Embedded(_) | NodeChoice::Own => None,
    };
    let programs = main.into_iter().chain(settings.mixed.iter().map(|(_, path)| path));
    programs.map(|path| hash_bytes(&fs::read(path).unwrap_or_default())).collect()
}

pub(super) struct ShardWriter(LineFileWriter);

impl ShardWriter {
    pub(super) fn create(request: &TestRequest, shard: Shard, dir: &Path) -> Result<Self, Failure> {
        let seeds = request.seeds.clone().unwrap_or(0..0);
        let plan = Arc::new(request.generate_plan(seeds.start));
        let header = ShardHeader {
            v: FORMAT_VERSION,
            shard,
            squall: env!("CARGO_PKG_VERSION").to_owned(),
            workload: plan.workload.clone(),
            command: CommandLine::current().map(CommandLine::without_local_flags),
            start: json_start_line(request, &seeds),
            programs: program_checksums(&request.settings),
            probe: check_run(&plan, run_in_virtual_time(&plan, None)?).hash,
            seeds,
        };
        let mut lines = LineFileWriter::create(dir.join(FILE).with_extension("partial"))?;
        lines.write(&json!(header).to_string());
        Ok(Self(lines))
    }

    pub(super) fn add(&mut self, entry: &SeedEntry) {
        self.0.write(&json!(entry).to_string());
    }

    /// Completes the file. The runs are siblings of the sweep's directory, so their names suffice.
    pub(super) fn finish(mut self, runs: &[SavedRun]) -> Result<(), Failure> {
        let by_name = |run: &SavedRun| SavedRun {
            folder: run.folder.file_name().unwrap_or_default().into(),
            ..run.clone()
        };
        self.0.write(&json!(runs.iter().map(by_name).collect::<Vec<_>>()).to_string());
        self.0.finish()?;
        let path = self.0.path.with_file_name(FILE);
        fs::rename(&self.0.path, &path).map_err(|error| file_write_error(&path, &error))
    }
}
