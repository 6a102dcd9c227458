//! `squall merge`: combines the shards of a sweep into the report of an unsharded one.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Lines};
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, print_stdout};
use squall_workbench::{SavedRunDir, Store, manifest, workloads};

use super::SAVED_MAX;
use super::report::{SavedRun, SweepReport};
use super::shard::{FILE, ShardHeader};
use super::tally::{SeedEntry, SweepTally};
use crate::cli::MergeArgs;
use crate::test::junit::JunitReport;
use crate::test::run_dir_name;
use crate::{hunt, shards};

/// How deep to search below each directory.
const DEPTH_MAX: usize = 6;

/// Merges the shards, prints the report, and returns the sweep's exit code.
pub fn merge(args: &MergeArgs) -> Result<u8, Failure> {
    let mut paths = Vec::new();
    for dir in &args.dirs {
        let before = paths.len();
        let unreadable =
            |error| Failure::no_input(format!("cannot read {}: {error}", dir.display()));
        find_shard_files(dir, DEPTH_MAX, &mut paths).map_err(unreadable)?;
        if paths.len() == before {
            return Err(Failure::no_input(format!(
                "{} contains no finished shard; run one with squall test --seeds A..B --shard I/N",
                dir.display()
            )));
        }
    }
    // One file may have been reached through two arguments.
    let mut seen = BTreeSet::new();
    paths.retain(|path| seen.insert(fs::canonicalize(path).unwrap_or_else(|_| path.clone())));
    let (hunts, paths): (Vec<_>, Vec<_>) =
        paths.into_iter().partition(|it| it.ends_with(hunt::SHARD_FILE));
    match (hunts.first(), paths.first()) {
        (Some(hunt), Some(sweep)) => {
            let (hunt, sweep) = (hunt.display(), sweep.display());
            return Err(Failure::data(format!("{hunt} is from a hunt, and {sweep} from a sweep")));
        }
        (Some(_), None) => return hunt::merge(args, &hunts),
        (None, _) => {}
    }
    let read = |path| ShardReader::open(path).map(|(_, it)| ((it.shard, it.identity()), it));
    let (paths, mut headers): (Vec<_>, Vec<_>) =
        shards::read_complete_set(&paths, "sweeps", read)?.into_iter().unzip();
    let header = headers.swap_remove(0);
    let unknown =
        || Failure::data(format!("the shards have the unknown workload {:?}", header.workload));
    let workload = workloads::find(&header.workload).ok_or_else(unknown)?.name;
    let inputs = Vec::from_iter(paths.iter().map(PathBuf::from));
    let junit = args.junit.as_deref().map(|path| JunitReport::create(path, &inputs)).transpose()?;
    let store = Store::new(&args.store);
    let run_dir = store.create_run(workload, &run_dir_name())?;
    let (tally, mut runs) =
        read_shards(&paths, &run_dir.path, junit).inspect_err(|_| run_dir.abandon())?;
    import_runs(&store, workload, &mut runs)?;
    if args.json {
        print_stdout(&escape_for_display(&header.start))?;
    }
    let ShardHeader { seeds, command, requested_faults, accepted, .. } = header;
    SweepReport {
        workload,
        seeds,
        shard: None,
        command,
        hunt: None,
        requested_faults,
        accepted,
        tally,
        runs,
    }
    .print(args.json)
}

/// Collects the shard files below a directory. Symbolic links such as `latest` are not followed.
fn find_shard_files(dir: &Path, depth: usize, paths: &mut Vec<PathBuf>) -> io::Result<()> {
    let mut entries = fs::read_dir(dir)?.collect::<io::Result<Vec<_>>>()?;
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        if entry.file_name() == FILE || entry.file_name() == hunt::SHARD_FILE {
            paths.push(entry.path());
        } else if depth > 0 && entry.file_type()?.is_dir() {
            find_shard_files(&entry.path(), depth - 1, paths)?;
        }
    }
    Ok(())
}

/// Adds every seed to a new tally. Also returns the saved runs of the worst seeds.
fn read_shards(
    paths: &[&Path],
    dir: &Path,
    junit: Option<JunitReport>,
) -> Result<(SweepTally, Vec<SavedRun>), Failure> {
    let (mut tally, mut saved) = (SweepTally::create(dir, junit)?, BTreeMap::new());
    for path in paths {
        let (mut reader, header) = ShardReader::open(path)?;
        for seed in header.shard.seeds(&header.seeds) {
            let entry: SeedEntry = reader.read_next()?;
            if entry.seed != seed {
                return Err(reader.corruption_error(&format!("expected seed 0x{seed:x}")));
            }
            tally.add(entry);
        }
        let siblings = path.parent().unwrap_or(path);
        let siblings = if siblings.file_name().is_some() {
            siblings.with_file_name("")
        } else {
            siblings.join("..")
        };
        for run in reader.read_next::<Vec<SavedRun>>()? {
            let dir = siblings.join(run.folder.file_name().unwrap_or_default());
            saved.insert(run.seed, SavedRun { folder: dir, ..run });
        }
    }
    tally.finish()?;
    // The worst seeds of the sweep are also among the worst of their shards.
    let runs = tally
        .failed_seeds
        .iter()
        .take(SAVED_MAX)
        .map_while(|(seed, ..)| saved.remove(seed))
        .collect();
    Ok((tally, runs))
}

/// Copies the saved runs into the store, as if the sweep had run here. The worst becomes `latest`.
fn import_runs(store: &Store, workload: &str, runs: &mut [SavedRun]) -> Result<(), Failure> {
    let mut worst = None;
    for run in runs {
        let run_dir = store.create_run(workload, &run_dir_name())?;
        copy_dir(&run.folder, &run_dir.path).map_err(|error| {
            run_dir.abandon();
            let (seed, dir) = (run.seed, run.folder.display());
            Failure::no_input(format!("cannot copy the run of seed 0x{seed:x} from {dir}: {error}"))
        })?;
        run.folder.clone_from(&run_dir.path);
        worst.get_or_insert(run_dir);
    }
    Ok(worst.iter().try_for_each(SavedRunDir::mark_latest)?)
}

/// Copies a run's directory. Its manifest is copied too, so the user's files remain the user's.
pub(crate) fn copy_dir(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    // CI artifacts omit hidden files. The copy then cannot be verified either.
    if !from.join(manifest::FILE).exists() {
        fs::remove_file(to.join(manifest::FILE)).ok();
    }

    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (kind, target) = (entry.file_type()?, to.join(entry.file_name()));
        if kind.is_dir() {
            copy_dir(&entry.path(), &target)?;
        } else if kind.is_file() {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}

/// Reads the lines of a shard's file.
struct ShardReader<'p> {
    path: &'p Path,
    lines: Lines<BufReader<File>>,
    line_number: u64,
}

impl<'p> ShardReader<'p> {
    fn open(path: &'p Path) -> Result<(Self, ShardHeader), Failure> {
        let file = File::open(path).map_err(|error| {
            Failure::no_input(format!("cannot read {}: {error}", path.display()))
        })?;
        let mut reader = Self { path, lines: BufReader::new(file).lines(), line_number: 0 };
        let header = shards::parse_header(path, reader.read_line()?.as_bytes())?;
        Ok((reader, header))
    }

    fn read_line(&mut self) -> Result<String, Failure> {
        self.line_number += 1;
        let line =
            self.lines.next().ok_or_else(|| self.corruption_error("the file ends too early"))?;
        line.map_err(|error| self.corruption_error(&error.to_string()))
    }

    fn read_next<T: DeserializeOwned>(&mut self) -> Result<T, Failure> {
        let line = self.read_line()?;
        serde_json::from_str(&line).map_err(|error| self.corruption_error(&error.to_string()))
    }

    fn corruption_error(&self, why: &str) -> Failure {
        shards::damaged(self.path, format!("line {}: {why}", self.line_number))
    }
}
