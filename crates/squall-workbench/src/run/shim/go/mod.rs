//! Builds a Go package or source file into the cache.

mod binaries;
mod overlay;
mod recorded;
mod server;
mod server_overlay;
mod toolchain;

use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use squall_collections::{SortedMap, sort};
use squall_runtimes::versions::Feature;
use squall_terminal::files;
use squall_terminal::out::{escape_for_display, print_stderr};
use squall_world::ProcessSpec;
use tempfile::NamedTempFile;

pub(crate) use self::binaries::{find_source, is_go_binary};
pub(super) use self::overlay::Files;
pub(super) use self::server::build_server;
use self::toolchain::{Toolchain, run};
pub use self::toolchain::{go_build_variables, go_hook_variables, go_test_variables};
use super::{LaunchMode, ProgramError, cache, recorder};

/// A binary that has not been used for this long is deleted by the next build of any program.
const UNUSED_TIME_MAX: Duration = Duration::from_secs(3 * 24 * 3_600);
/// Prints the packages outside the standard library that use cgo.
const CGO_TEMPLATE: &str = "{{if and .CgoFiles (not .Standard)}}{{.ImportPath}}{{end}}";

/// One of the ways to build a program.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Variant {
    pub(super) mode: LaunchMode,
    /// Whether the program gets the file hooks.
    pub(super) has_hooks: bool,
    pub(super) purpose: Purpose,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Purpose {
    Run,
    /// For Delve, without optimizations in the user's module.
    Debug,
    /// With the recorder, and these settings for it.
    Record(OsString),
    /// As a server on the shim, with the recorder if there are settings for it.
    Serve(Option<OsString>),
}

impl Purpose {
    pub(super) fn of(spec: &ProcessSpec) -> Self {
        let find = |wanted: &str| spec.env.iter().find(|(name, _)| name == wanted);
        match find(recorder::VARIABLE) {
            Some((_, settings)) => Self::Record(settings.clone()),
            None if find(super::debugging::VARIABLE).is_some() => Self::Debug,
            None => Self::Run,
        }
    }

    fn recorder_settings(&self) -> Option<&OsStr> {
        match self {
            Self::Record(settings) => Some(settings),
            Self::Serve(settings) => settings.as_deref(),
            Self::Run | Self::Debug => None,
        }
    }
}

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
    variant: &Variant,
) -> Result<PathBuf, ProgramError> {
    let mut builds = BUILDS.lock().unwrap_or_else(PoisonError::into_inner);
    let key = (source.to_owned(), variant.clone());
    builds.entry(key).or_insert_with(|| build_and_report(source, variant)).clone()
}

/// Builds a compiled Go program again from its source, if `spec` asks for the recorder or a
/// debugger. Returns `None` if the program can run as it is.
pub(super) fn rebuild_binary(spec: &ProcessSpec) -> Result<Option<PathBuf>, ProgramError> {
    let purpose = Purpose::of(spec);
    if purpose == Purpose::Run || !is_go_binary(&spec.program) {
        return Ok(None);
    }

    let root =
        purpose.recorder_settings().map_or_else(|| spec.directory.clone(), recorded::root_of);
    let Some(source) = find_source(&spec.program, root.as_deref()) else {
        let why = format!(
            "cannot find the Go source of {}; try: pass its source directory to --bin",
            spec.program.display()
        );
        return if purpose == Purpose::Debug { Ok(None) } else { Err(ProgramError::Recorder(why)) };
    };

    // The binary had neither the shim nor the hooks.
    let variant = Variant { mode: LaunchMode::Plain, has_hooks: false, purpose };

    // A lesson builds its binary again after each edit, so the key includes its contents.
    let key = (spec.program.join(cache::digest(&fs::read(&spec.program)?)), variant.clone());
    let mut builds = BUILDS.lock().unwrap_or_else(PoisonError::into_inner);
    builds.entry(key).or_insert_with(|| build_and_report(&source, &variant)).clone().map(Some)
}

fn build_and_report(source: &Path, variant: &Variant) -> Result<PathBuf, ProgramError> {
    let first = build(source, variant);
    // The file may need the rest of its package.
    let may_be_part = source.is_file() && matches!(first, Err(ProgramError::Build(_)));
    let built = match may_be_part.then(|| build(package_dir(source), variant)) {
        None | Some(Err(ProgramError::Build(_))) => first,
        Some(second) => second,
    };
    let Err(ProgramError::Build(output)) = &built else { return built };

    if variant.purpose.recorder_settings().is_some() {
        let cause = output.lines().find(|line| !line.starts_with('#')).unwrap_or(output);
        return Err(ProgramError::Recorder(format!("go build failed: {cause}")));
    }
    // An error message has room only for the first line. The race detector is optional.
    if variant.mode != LaunchMode::RaceDetector {
        for line in output.lines() {
            print_stderr(&escape_for_display(&line.replace('\t', "    ")));
        }
    }
    built
}

fn build(source: &Path, variant: &Variant) -> Result<PathBuf, ProgramError> {
    let Variant { mode, has_hooks, .. } = *variant;
    let directory = package_dir(source);
    let go = Toolchain::detect(directory)?;
    let targets: Vec<OsString> = match source.is_dir() {
        true if go.has_module() => vec![".".into()],
        true => list_go_files(source).into_iter().map(Into::into).collect(),
        false => vec![source.into()],
    };
    let is_server = matches!(variant.purpose, Purpose::Serve(_));
    let shim = if is_server { Feature::SERVER_SHIM } else { Feature::SHIM };
    let mut command = match mode {
        LaunchMode::Shim => go.shim_build_command(directory, shim, has_hooks)?,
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
    let output = dir.join(cache::digest(format!("{source:?} {variant:?}").as_bytes()));
    let lock = File::create(output.with_extension("lock"))?;
    lock.lock()?;

    command.arg("-buildmode=exe");
    if variant.purpose == Purpose::Debug {
        command.args(debugger_flags(directory));
    } else if is_server {
        command.args(go.flags_without_debug_info());
    }
    let mut command = match variant.purpose.recorder_settings() {
        Some(settings) => {
            let outdated = |error: ProgramError| ProgramError::Recorder(error.to_string());
            go.require(Feature::RECORDER).map_err(outdated)?;
            recorded::wrap_build(&go, &command, settings, &output)?
        }
        None => {
            command.arg("-o").arg(&output);
            command
        }
    };
    let result = link(command.args(&targets), &output);
    let result = match variant.purpose.recorder_settings() {
        Some(_) => Ok(result.map_err(recorded::classify_error)?),
        None => result,
    };

    // Other squall processes may still be starting an earlier version.
    let binary = result.and_then(|()| Ok(dir.join(cache::digest(&fs::read(&output)?))));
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
        if is_server {
            server::check_linked_functions(&output)?;
        }
        fs::hard_link(&output, &binary).or_else(|_| copy_atomically(&output, &binary))?;
    }
    File::open(&binary)?.set_modified(SystemTime::now())?;
    delete_stale_builds(&dir);
    Ok(binary)
}

/// Runs a build that writes `output`. Go takes a truncated executable for up to date, so that of an
/// unfinished build is removed.
fn link(command: &mut Command, output: &Path) -> Result<(), ProgramError> {
    let undo = |_| if output.exists() { fs::remove_file(output) } else { Ok(()) };
    files::attempt(&output.with_extension("attempt"), &undo, |_| run(command).map(drop))
}

fn copy_atomically(from: &Path, to: &Path) -> io::Result<()> {
    let copy = NamedTempFile::new_in(to.parent().unwrap_or(Path::new(".")))?.into_temp_path();
    fs::copy(from, &copy)?;
    Ok(copy.persist(to)?)
}

/// Returns the flags that turn off optimizations in the module around `directory`. The standard
/// library keeps them, so it is not compiled again.
fn debugger_flags(directory: &Path) -> [String; 3] {
    let depth = directory.ancestors().position(|it| it.join("go.mod").is_file()).unwrap_or(0);
    let module = format!("-gcflags=./{}...=-N -l", "../".repeat(depth));
    ["-trimpath=false".to_owned(), "-gcflags=-N -l".to_owned(), module]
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

pub(super) fn is_go_file(path: &Path) -> bool {
    path.extension().is_some_and(|it| it == "go") && path.is_file()
}

/// Returns the Go files of a directory, without its tests and hidden files.
pub(super) fn list_go_files(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let is_ignored = |name: &str| name.ends_with("_test.go") || name.starts_with(['.', '_']);
    let entries = entries.filter(|it| !is_ignored(&it.file_name().to_string_lossy()));
    let mut files: Vec<_> = entries.map(|it| it.path()).filter(|it| is_go_file(it)).collect();
    sort::ascending(&mut files);
    files
}
