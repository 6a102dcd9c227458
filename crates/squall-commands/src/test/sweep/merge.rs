//! `squall merge`: combines the shards of a sweep into the report of an unsharded one.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Lines};
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use squall_terminal::exit::Failure;
use squall_terminal::out::{escape_for_display, print_stdout};
use squall_workbench::{SavedRunDir, Store, workloads};

use super::SAVED_MAX;
use super::report::{SavedRun, SweepReport};
use super::shard::{FILE, FORMAT_VERSION, ShardHeader};
use super::tally::{SeedEntry, SweepTally};
use crate::cli::MergeArgs;
use crate::hunt;
use crate::test::command_line::CommandLine;
use crate::test::junit::JunitReport;
use crate::test::run_dir_name;

/// How deep to search below each directory.
const DEPTH_MAX: usize = 6;
/// Maximum number of missing shards to name.
const LISTED_MAX: usize = 10;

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
    let (header, paths) = validate_and_sort_shards(&paths)?;
    let unknown =
        || Failure::data(format!("the shards have the unknown workload {:?}", header.workload));
    let workload = workloads::find(&header.workload).ok_or_else(unknown)?.name;
    let junit = args.junit.as_deref().map(JunitReport::create).transpose()?;
    let store = Store::new(&args.store);
    let run_dir = store.create_run(workload, &run_dir_name())?;
    let (tally, mut runs) =
        read_shards(&paths, &run_dir.path, junit).inspect_err(|_| run_dir.abandon())?;
    import_runs(&store, workload, &mut runs)?;
    if args.json {
        print_stdout(&escape_for_display(&header.start))?;
    }
    let ShardHeader { seeds, command, .. } = header;
    SweepReport { workload, seeds, shard: None, command, hunt: None, tally, runs }.print(args.json)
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

/// Checks that the files are exactly the shards of one sweep. Returns one header, and the files in
/// the order of their seeds.
fn validate_and_sort_shards(paths: &[PathBuf]) -> Result<(ShardHeader, Vec<PathBuf>), Failure> {
    let (_, first) = ShardReader::open(&paths[0])?;
    let mut shards = BTreeMap::new();
    for path in paths {
        let (_, header) = ShardReader::open(path)?;
        let both = |other: &Path| format!("{} and {}", other.display(), path.display());
        if let Some(why) = describe_mismatch(&first, &header) {
            return Err(Failure::data(format!(
                "{} are from different sweeps: {why}",
                both(&paths[0])
            )));
        } else if let Some(other) = shards.insert(header.shard.index, path.clone()) {
            let (both, shard) = (both(&other), header.shard);
            return Err(Failure::data(format!(
                "{both} are both shard {shard}; remove one of them"
            )));
        }
    }
    check_all_shards_present(&shards, first.shard.count)?;
    Ok((first, shards.into_values().collect()))
}

/// Checks that every one of `count` shards is present.
pub(crate) fn check_all_shards_present<T>(
    shards: &BTreeMap<u64, T>,
    count: u64,
) -> Result<(), Failure> {
    let missing = (0..count).filter(|index| !shards.contains_key(index)).take(LISTED_MAX);
    let missing: Vec<_> = missing.map(|index| format!("{index}/{count}")).collect();
    if !missing.is_empty() {
        let total = count - shards.len() as u64;
        let more = if total > missing.len() as u64 { ", …" } else { "" };
        let verb = if total == 1 { "is" } else { "are" };
        return Err(Failure::data(format!(
            "{total} of {count} shards {verb} missing or unfinished: {}{more}",
            missing.join(", ")
        )));
    }
    Ok(())
}

/// Describes the first difference between the sweeps of two shards.
fn describe_mismatch(a: &ShardHeader, b: &ShardHeader) -> Option<String> {
    let line = |it: &ShardHeader| it.command.as_ref().map(CommandLine::to_line).unwrap_or_default();
    Some(
        escape_for_display(&if a.squall != b.squall {
            format!("they were run by squall {} and {}", a.squall, b.squall)
        } else if a.shard.count != b.shard.count {
            format!("they are shards {} and {}", a.shard, b.shard)
        } else if a.command != b.command || a.seeds != b.seeds {
            format!("their commands are `{}` and `{}`", line(a), line(b))
        } else if a.programs != b.programs {
            "their programs (--bin) have different contents".to_owned()
        } else if a.probe != b.probe {
            format!("seed 0x{:x} ran differently, so squall or the nodes differ", a.seeds.start)
        } else {
            return None;
        })
        .to_string(),
    )
}

/// Adds every seed to a new tally. Also returns the saved runs of the worst seeds.
fn read_shards(
    paths: &[PathBuf],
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

/// Copies a run's directory.
pub(crate) fn copy_dir(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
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
        let header: serde_json::Value = reader.read_next()?;
        if header["v"].as_u64() > Some(FORMAT_VERSION) {
            return Err(Failure::data(format!(
                "{} needs a newer version of squall",
                path.display()
            )));
        }
        let header: ShardHeader = serde_json::from_value(header)
            .map_err(|it| reader.corruption_error(&it.to_string()))?;
        if header.shard.index >= header.shard.count || header.seeds.is_empty() {
            return Err(reader.corruption_error("the shard has no seeds"));
        }
        Ok((reader, header))
    }

    fn read_next<T: DeserializeOwned>(&mut self) -> Result<T, Failure> {
        self.line_number += 1;
        let line =
            self.lines.next().ok_or_else(|| self.corruption_error("the file ends too early"))?;
        let line = line.map_err(|error| self.corruption_error(&error.to_string()))?;
        serde_json::from_str(&line).map_err(|error| self.corruption_error(&error.to_string()))
    }

    fn corruption_error(&self, why: &str) -> Failure {
        let (path, number) = (self.path.display(), self.line_number);
        Failure::data(format!("{path}, line {number}: {why}; copy or run this shard again"))
    }
}
