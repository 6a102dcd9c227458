//! Tests a feature on a runtime that is newer than `runtimes/versions.txt`, before its first use.
//!
//! The test is a separate `squall __self-test` process, which caches its result. Go's build starts
//! it from here. The version of Python or Node.js is known only inside that runtime, so the loaders
//! start it themselves, as [`VARIABLE`] tells them.

mod trials;

use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Duration;

use squall_runtimes::versions::{Feature, Runtime};
use squall_world::LockedSpawn;

use super::{cache, scripts};

/// The environment variable with the newest listed versions of Python and Node.js, and the path of
/// squall, separated by spaces. A loader without it tests nothing.
pub(super) const VARIABLE: &str = "SQUALL_SELF_TEST";
/// The environment variable that is set during a self-test, whose own runs must not start another.
const RUNNING_VARIABLE: &str = "SQUALL_IN_SELF_TEST";
/// The hidden command that calls [`run`].
const COMMAND: &str = "__self-test";
/// A full disk or a busy machine can fail a test, so a failure must occur twice, and is cached only
/// for this long.
const FAILURE_LIFETIME: Duration = Duration::from_mins(30);

static SQUALL: OnceLock<PathBuf> = OnceLock::new();

/// Announces that the current executable is the `squall` command. Without it, no unlisted version
/// can be tested, and so none is used.
pub fn enable() {
    if let Ok(path) = std::env::current_exe() {
        SQUALL.set(path).ok();
    }
}

/// Returns the path of the `squall` command, if this process is one.
pub(super) fn squall_path() -> Option<&'static Path> {
    SQUALL.get().map(PathBuf::as_path)
}

fn is_running() -> bool {
    std::env::var_os(RUNNING_VARIABLE).is_some()
}

/// Returns the value of [`VARIABLE`].
pub(super) fn loader_settings() -> Option<OsString> {
    let newest = |runtime: Runtime| Some(runtime.versions(Feature::SHIM)?.newest());
    let versions = format!("{} {} ", newest(Runtime::PYTHON)?, newest(Runtime::NODE)?);

    let mut settings = OsString::from(versions);
    settings.extend(SQUALL.get().map(|path| path.as_os_str()));
    (!is_running()).then_some(settings)
}

/// Returns the command that tests a feature, or `None` during a self-test. It prints the reason for
/// a failure, and nothing otherwise.
///
/// # Errors
/// Returns the reason if this program cannot run a self-test.
pub(super) fn command(
    runtime: Runtime,
    feature: Feature,
    executable: &Path,
) -> Result<Option<Command>, &'static str> {
    if is_running() {
        return Ok(None);
    }
    let mut command = Command::new(SQUALL.get().ok_or("only the squall command can test it")?);
    command.args([COMMAND, runtime.key, feature.key]).arg(executable);
    Ok(Some(command))
}

/// Tests a feature before a node starts, if its interpreter is known to be unlisted.
/// The loader then finds the result at once. Otherwise the test would count as the node's own time.
pub(super) fn prepare(program: &Path, feature: Feature) {
    static PREPARED: Mutex<Vec<(PathBuf, Feature)>> = Mutex::new(Vec::new());
    let mut prepared = PREPARED.lock().unwrap_or_else(PoisonError::into_inner);
    let key = (program.to_owned(), feature);
    if cfg!(target_family = "wasm") || prepared.contains(&key) {
        return;
    }
    prepared.push(key);

    if let Some((runtime, version, interpreter)) = scripts::identify_interpreter(program)
        && runtime.versions(feature).is_some_and(|listed| listed.numbers().last() < Some(&version))
        && let Ok(Some(mut test)) = command(runtime, feature, &interpreter)
    {
        // The loader reports the result.
        test.output_locked().ok();
    }
}

/// Tests a row of `runtimes/versions.txt` with a runtime's executable, unless the cache has the
/// result. Returns the reason why the feature cannot be used, if there is one.
///
/// # Errors
/// If the test could not be performed. That is not cached.
pub fn run(runtime: &str, feature: &str, executable: &Path) -> io::Result<Option<String>> {
    let runtime = Runtime::ALL.into_iter().find(|known| known.key == runtime);
    let feature = Feature::ALL.into_iter().find(|known| known.key == feature);
    let (runtime, feature) = runtime
        .zip(feature)
        .ok_or_else(|| io::Error::other("runtimes/versions.txt has no such row"))?;

    let squall = std::env::current_exe()?;
    let key = format!("{:?} {:?} {}", identify(&squall)?, identify(executable)?, feature.key);
    let directory = cache::cache_dir()?.join("self-tests");
    fs::create_dir_all(&directory)?;
    let result = directory.join(cache::digest(key.as_bytes()));

    // All nodes of a cluster may ask at once.
    let lock = File::create(result.with_extension("lock"))?;
    lock.lock()?;
    if !is_current(&result) {
        let perform = || trials::perform(&squall, runtime, feature, executable);
        let reason = if perform()?.is_some() { perform()? } else { None };
        cache::write_atomically(&result, reason.unwrap_or_default().as_bytes())?;
    }
    fs::read_to_string(result).map(|reason| Some(reason).filter(|reason| !reason.is_empty()))
}

/// Returns whether a cached result exists and still counts. An empty file means a pass.
fn is_current(result: &Path) -> bool {
    let Ok(status) = fs::metadata(result) else { return false };
    let age = status.modified().ok().and_then(|time| time.elapsed().ok());
    status.len() == 0 || age.is_some_and(|age| age < FAILURE_LIFETIME)
}

/// Returns values that change when a program is replaced.
fn identify(program: &Path) -> io::Result<(PathBuf, u64, i64)> {
    let status = fs::metadata(program)?;
    Ok((program.canonicalize()?, status.len(), status.ctime()))
}
