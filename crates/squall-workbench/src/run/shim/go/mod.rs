//! Builds a Go package or source file into the cache.

mod overlay;
mod toolchain;

use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use squall_collections::{SortedMap, sort};
use squall_terminal::out::{escape_for_display, print_stderr};

pub(super) use self::overlay::Files;
use self::toolchain::{Toolchain, run};
pub use self::toolchain::{go_hook_variables, go_test_variables};
use super::{LaunchMode, ProgramError, cache};

/// A binary that has not been used for this long is deleted by the next build of any program.
const UNUSED_TIME_MAX: Duration = Duration::from_secs(3 * 24 * 3_600);
/// Prints the packages outside the standard library that use cgo.
const CGO_TEMPLATE: &str = "{{if and .CgoFiles (not .Standard)}}{{.ImportPath}}{{end}}";

/// A launch mode, and whether the program gets the file hooks.
type Variant = (LaunchMode, bool);
type BuildCache = SortedMap<(PathBuf, Variant), Result<PathBuf, ProgramError>>;

/// The builds of this process. All runs of a sweep or a hunt use the same binary, even if the
/// source changes meanwhile.
static BUILDS: Mutex<BuildCache> = Mutex::new(SortedMap::new());

/// Returns whether a path is a Go source file, or a directory with one.
pub(super) fn is_source(path: &Path) -> bool {
    // A script can have any extension.
    let is_script = || super::first_line(path).starts_with("#!");
    (is_go_file(path) && !is_script()) || !list_go_files(path).is_empty()
}

/// Returns whether the package, or one directly below it, implements the turn protocol.
pub(super) fn has_node_library(source: &Path) -> bool {
    let directory = package_dir(source);
    let below = fs::read_dir(directory).into_iter().flatten().flatten().map(|it| it.path());
    let mut files = below.chain([directory.to_owned()]).flat_map(|it| list_go_files(&it));
    files.any(|file| fs::read_to_string(file).is_ok_and(|text| text.contains("\"SQUALL_TURNS\"")))
}

/// Makes the next call of [`get_or_build_binary`] look at the source again.
pub(super) fn invalidate_builds(source: &Path) {
    BUILDS.lock().unwrap_or_else(PoisonError::into_inner).retain(|(path, _), _| path != source);
}

/// Returns the binary for a package directory or source file, and builds it if necessary.
pub(super) fn get_or_build_binary(
    source: &Path,
    variant: Variant,
) -> Result<PathBuf, ProgramError> {
    let mut builds = BUILDS.lock().unwrap_or_else(PoisonError::into_inner);
    let built = builds.entry((source.to_owned(), variant)).or_insert_with(|| {
        let first = build(source, variant);
        // The file may need the rest of its package.
        let may_be_part = source.is_file() && matches!(first, Err(ProgramError::Build(_)));
        let built = if may_be_part { build(package_dir(source), variant).or(first) } else { first };
        // An error message has room only for the first line. The race detector is optional.
        if let Err(ProgramError::Build(output)) = &built
            && variant.0 != LaunchMode::RaceDetector
        {
            output
                .lines()
                .for_each(|line| print_stderr(&escape_for_display(&line.replace('\t', "    "))));
        }
        built
    });
    built.clone()
}

fn build(source: &Path, (mode, has_hooks): Variant) -> Result<PathBuf, ProgramError> {
    let directory = package_dir(source);
    let go = Toolchain::detect(directory)?;
    let targets: Vec<OsString> = match source.is_dir() {
        true if go.has_module() => vec![".".into()],
        true => list_go_files(source).into_iter().map(Into::into).collect(),
        false => vec![source.into()],
    };
    let mut command = match mode {
        LaunchMode::Shim => go.shim_build_command(directory, has_hooks)?,
        LaunchMode::Plain if has_hooks => {
            go.overlay_build_command(directory, Files::new(), true)?
        }
        LaunchMode::Plain | LaunchMode::Layer | LaunchMode::RaceDetector => {
            go.command("build", directory)?
        }
    };
    if mode == LaunchMode::RaceDetector {
        command.arg("-race").env("CGO_ENABLED", "1");
    }
    let dir = cache::cache_dir()?.join("go");
    fs::create_dir_all(&dir)?;
    // Go skips the linker if its output is up to date, so the output keeps its name.
    let output = dir.join(cache::digest(format!("{source:?} {mode:?} {has_hooks}").as_bytes()));
    let lock = File::create(output.with_extension("lock"))?;
    lock.lock()?;
    let result = run(command.args(["-buildmode=exe", "-o"]).arg(&output).args(&targets));
    // Other squall processes may still be starting an earlier version.
    let binary = result.and_then(|_| Ok(dir.join(cache::digest(&fs::read(&output)?))));
    if !binary.as_ref().is_ok_and(|binary| binary.exists()) && mode == LaunchMode::Shim {
        let mut list = go.command("list", directory)?;
        list.args(["-e", "-deps", "-f", CGO_TEMPLATE]).args(&targets).env("CGO_ENABLED", "1");
        if let Some(package) = run(&mut list).unwrap_or_default().split_whitespace().next() {
            let why = format!("package {package} uses cgo");
            return Err(ProgramError::NeedsRealTime(why));
        }
    }
    let binary = binary?;
    if !binary.exists() {
        fs::hard_link(&output, &binary).or_else(|_| fs::copy(&output, &binary).map(drop))?;
    }
    File::open(&binary)?.set_modified(SystemTime::now())?;
    delete_stale_builds(&dir);
    Ok(binary)
}

fn delete_stale_builds(dir: &Path) {
    for file in fs::read_dir(dir).into_iter().flatten().flatten() {
        let age = file.metadata().and_then(|it| it.modified()).map(|time| time.elapsed());
        if matches!(age, Ok(Ok(age)) if age > UNUSED_TIME_MAX) {
            fs::remove_file(file.path()).ok();
        }
    }
}

fn package_dir(source: &Path) -> &Path {
    source.parent().filter(|_| !source.is_dir()).unwrap_or(source)
}

fn is_go_file(path: &Path) -> bool {
    path.extension().is_some_and(|it| it == "go") && path.is_file()
}

/// Returns the Go files of a directory, without its tests and hidden files.
fn list_go_files(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let is_ignored = |name: &str| name.ends_with("_test.go") || name.starts_with(['.', '_']);
    let entries = entries.filter(|it| !is_ignored(&it.file_name().to_string_lossy()));
    let mut files: Vec<_> = entries.map(|it| it.path()).filter(|it| is_go_file(it)).collect();
    sort::ascending(&mut files);
    files
}
