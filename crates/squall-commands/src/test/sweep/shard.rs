//! `--shard I/N`: selects a part of the seeds, and records its results for `squall merge`.
//!
//! The file has a [`ShardHeader`], an [`SeedEntry`] for each seed, and the list of saved runs, each
//! as one line of JSON. It gets its final name only when it is complete.

use std::fs;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::json;
use squall_terminal::exit::Failure;
use squall_workbench::check_run;

use super::report::SavedRun;
use super::tally::{LineFileWriter, SeedEntry, add_to_manifest, file_write_error};
use super::{TestRequest, json_start_line};
use crate::shards::{FORMAT_VERSION, Identity, Shard, program_checksums};
use crate::test::command_line::CommandLine;
use crate::test::run_in_virtual_time;

pub(super) const FILE: &str = "shard.jsonl";

/// The first line of the file. [`Identity`] describes most of its fields.
#[derive(Clone, Deserialize, Serialize)]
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
    #[serde(default)]
    pub(super) requested_faults: Vec<String>,
    #[serde(default)]
    pub(super) accepted: Vec<String>,
    programs: Vec<u64>,
    probe: u64,
}

impl ShardHeader {
    pub(super) fn identity(&self) -> Identity {
        let Self { squall, command, seeds: runs, programs, probe, .. } = self.clone();
        Identity { squall, command, runs, programs, probe }
    }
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
            requested_faults: request.requested_faults(),
            accepted: request.settings.knobs.checks.accepted.clone(),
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
        fs::rename(&self.0.path, &path).map_err(|error| file_write_error(&path, &error))?;
        add_to_manifest(&path);
        Ok(())
    }
}
