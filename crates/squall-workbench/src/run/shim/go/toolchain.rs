//! Runs the `go` command that the user's module selects.

use std::fs::{self, File};
use std::io::{self, Read, Seek};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process_group};
use serde::Deserialize;
use serde_json::json;
use squall_runtimes::versions::{Feature, Runtime};
use squall_terminal::out::{StatusLine, is_interactive};
use squall_terminal::stop;
use squall_world::LockedSpawn;

use super::super::{BuildNotice, ProgramError, cache, course_hooks, self_test};
use super::{overlay, server_overlay};

const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// A command that takes longer than this shows a progress line.
const PROGRESS_DELAY: Duration = Duration::from_secs(1);

/// The output of `go env`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(super) struct Toolchain {
    goroot: PathBuf,
    #[serde(default)]
    goversion: String,
    #[serde(default)]
    gomodcache: PathBuf,
    #[serde(default)]
    goflags: String,
    #[serde(default)]
    gomod: PathBuf,
    #[serde(default)]
    gocache: String,
}

impl Toolchain {
    /// Returns the toolchain for the package in `directory`.
    pub(super) fn detect(directory: &Path) -> Result<Self, ProgramError> {
        let variables = ["GOROOT", "GOVERSION", "GOMODCACHE", "GOFLAGS", "GOMOD", "GOCACHE"];
        let mut command = Command::new("go");
        let text = run(command.args(["env", "-json"]).args(variables).current_dir(directory))?;
        serde_json::from_str(&text).map_err(|error| ProgramError::Build(format!("go env: {error}")))
    }

    pub(super) fn has_module(&self) -> bool {
        self.gomod.is_file()
    }

    pub(super) fn version(&self) -> &str {
        &self.goversion
    }

    /// Fails if this version is too old for a feature, or is unlisted and fails its self-test.
    pub(super) fn require(&self, feature: Feature) -> Result<(), ProgramError> {
        let supported = Runtime::GO.versions(feature).expect("the table has that row");
        if self.minor().is_some_and(|minor| minor < supported.numbers()[0]) {
            return Err(ProgramError::Outdated(format!(
                "Go {supported} is required for squall's {}, but go is {}; try: install the latest \
                 release from https://go.dev/dl",
                feature.name,
                self.goversion.replace("go1", "Go 1")
            )));
        }
        if feature == Feature::THREAD_SWITCHES {
            // A delay that is missing or misplaced cannot change a verdict.
            return Ok(());
        }
        self.find_failure(feature)?.map_or(Ok(()), |why| Err(ProgramError::Outdated(why)))
    }

    /// Tests a feature if this version is not listed. Returns the reason why it cannot be used.
    fn find_failure(&self, feature: Feature) -> Result<Option<String>, ProgramError> {
        let supported = Runtime::GO.versions(feature).expect("the table has that row");
        if self.minor().is_some_and(|minor| supported.numbers().contains(&minor)) {
            return Ok(None);
        }

        let failure = match self_test::command(Runtime::GO, feature, &self.goroot.join("bin/go")) {
            Ok(None) => return Ok(None),
            Ok(Some(mut test)) => run(&mut test)?,
            Err(why) => why.to_owned(),
        };
        Ok((!failure.is_empty()).then(|| {
            format!(
                "squall's {} failed its self-test on {}: {failure}; it works with Go {}",
                feature.name,
                self.goversion.replace("go1", "Go 1"),
                supported.without_later()
            )
        }))
    }

    /// Returns 22 for Go 1.22.5.
    fn minor(&self) -> Option<u32> {
        let (_, digits) = self.goversion.split_once("go1.")?;
        digits.split(|character: char| !character.is_ascii_digit()).next()?.parse().ok()
    }

    pub(super) fn has_linker_flags(&self) -> bool {
        self.goflags.contains("-ldflags")
    }

    /// Returns the flags that leave out debugging information, unless `GOFLAGS` sets them.
    pub(super) fn flags_without_debug_info(&self) -> impl Iterator<Item = &'static str> {
        let flags = [("-gcflags", "-gcflags=all=-dwarf=false"), ("-ldflags", "-ldflags=-w")];
        flags.into_iter().filter(|(name, _)| !self.goflags.contains(name)).map(|(_, flag)| flag)
    }

    /// Returns `go build` for squall's own source in `directory`, which is outside the module that
    /// has selected this toolchain.
    pub(super) fn tool_build_command(&self, directory: &Path) -> io::Result<Command> {
        let selected = self.goroot.join("bin/go");
        let mut command = Command::new(if selected.is_file() { selected } else { "go".into() });
        self.configure(&mut command, "build", directory)?;
        command.env("GOROOT", &self.goroot);
        command.envs([("GOTOOLCHAIN", "local"), ("GOWORK", "off"), ("GOFLAGS", "-ldflags=-w")]);
        Ok(command)
    }

    /// Returns `go VERB`, to be run in `directory`.
    pub(super) fn command(&self, verb: &str, directory: &Path) -> io::Result<Command> {
        let mut command = Command::new("go");
        self.configure(&mut command, verb, directory)?;
        Ok(command)
    }

    fn configure(&self, command: &mut Command, verb: &str, directory: &Path) -> io::Result<()> {
        command.arg(verb).arg("-buildvcs=false").current_dir(directory).envs(go_build_variables());
        // Go has no build cache for a user without a home directory.
        if self.gocache == "off" || fs::create_dir_all(&self.gocache).is_err() {
            command.env("GOCACHE", cache::cache_dir()?.join("go-build"));
        }
        Ok(())
    }

    /// Returns `go build` with the overlay for a node's or a server's shim.
    pub(super) fn shim_build_command(
        &self,
        directory: &Path,
        feature: Feature,
        has_hooks: bool,
    ) -> Result<Command, ProgramError> {
        let version = self.goversion.replace("go1", "Go 1");

        // With an older version, the overlay is not deterministic.
        let supported = Runtime::GO.versions(feature).expect("the table has that row");
        if self.minor().is_some_and(|minor| minor < supported.numbers()[0]) {
            return Err(ProgramError::NeedsRealTime(format!(
                "virtual time needs Go {} or newer, or a compiled program, but this is {version}",
                supported.oldest()
            )));
        }
        let patch = match feature {
            Feature::SERVER_SHIM => server_overlay::patched_files,
            _ => overlay::patched_files,
        };
        let files = patch(&self.goroot.join("src")).map_err(|file| {
            ProgramError::NeedsRealTime(format!(
                "virtual time does not support {version}, whose {file} has changed; it works with \
                 Go {}",
                supported.without_later()
            ))
        })?;
        if let Some(why) = self.find_failure(feature)? {
            return Err(ProgramError::NeedsRealTime(why));
        }

        let mut command = self.overlay_build_command(directory, files, has_hooks)?;
        let own_tags = self.goflags.split(' ').filter_map(|flag| flag.strip_prefix("-tags="));
        let tags: Vec<_> = own_tags.chain(["faketime"]).collect();
        command.args(["-tags", &tags.join(",")]).env("CGO_ENABLED", "0");
        Ok(command)
    }

    /// Returns `go build` with these files in place of the standard library's.
    pub(super) fn overlay_build_command(
        &self,
        directory: &Path,
        mut files: overlay::Files,
        has_hooks: bool,
    ) -> Result<Command, ProgramError> {
        let root = self.root_for_overlay()?;
        // A server's shim reports its syncs to squall instead.
        if !files.contains_key(squall_runtimes::go::SERVICE[0].0) {
            course_hooks::go::skip_virtual_syncs(&root.join("src"), &mut files);
        }
        if has_hooks {
            self.require(Feature::HOOKS)?;
            overlay::add_file_hooks(&root.join("src"), &mut files);
            course_hooks::go::add_sync_hooks(&root.join("src"), directory, &mut files);
        }
        let file = write_overlay(&root, &files)?;
        let mut command = Command::new("go");
        if root != self.goroot {
            command = Command::new(root.join("bin/go"));
            command.env("GOROOT", &root).env("GOTOOLCHAIN", "local");
        }
        self.configure(&mut command, "build", directory)?;
        command.arg("-overlay").arg(file);
        Ok(command)
    }

    /// Go refuses overlays inside its module cache, where it keeps downloaded toolchains, so such a
    /// toolchain is used through a symbolic link.
    fn root_for_overlay(&self) -> io::Result<PathBuf> {
        if !self.gomodcache.is_absolute() || !self.goroot.starts_with(&self.gomodcache) {
            return Ok(self.goroot.clone());
        }
        let name = cache::digest(self.goroot.as_os_str().as_encoded_bytes());
        let link = cache::cache_dir()?.join(format!("go-root-{name}"));
        match std::os::unix::fs::symlink(&self.goroot, &link) {
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => Err(error),
            _ => Ok(link),
        }
    }
}

/// Returns the variables that make Go's compiler collect garbage less often, which saves a fifth of
/// its time. There are none if the user has configured the collector.
pub fn go_build_variables() -> impl Iterator<Item = (&'static str, &'static str)> {
    let variables = [("GOGC", "400"), ("GOMEMLIMIT", "2GiB")];
    let is_configured = variables.iter().any(|(name, _)| std::env::var_os(name).is_some());
    variables.into_iter().filter(move |_| !is_configured)
}

/// Returns the variables with which `go test` builds tests for the system-call layer.
///
/// # Errors
/// Fails if Go is missing or too old, or if the cache is not writable.
pub fn go_test_variables(directory: &Path) -> Result<Vec<(String, String)>, ProgramError> {
    let go = Toolchain::detect(directory)?;
    go.require(Feature::THREAD_SWITCHES)?;
    overlay_variables(&go, &overlay::files_for_tests(&go.goroot.join("src")), "-count=1 ")
}

/// Returns the variables with which `go build` and `go run` add the course's hooks to a server.
///
/// # Errors
/// Fails if Go is missing or too old, if the cache is not writable, or if the hooks do not compile
/// with this version of Go.
pub fn go_hook_variables(directory: &Path) -> Result<Vec<(String, String)>, ProgramError> {
    let go = Toolchain::detect(directory)?;
    go.require(Feature::HOOKS)?;
    let files = course_hooks::go::files_for_server(&go.goroot.join("src"), directory);
    let variables = overlay_variables(&go, &files, "")?;

    // An error in the hooks must not look like one in the user's program.
    run(go.command("build", directory)?.arg("os").envs(variables.clone()))?;
    Ok(variables)
}

/// Returns the variables that make every `go` command use an overlay, after `first_flags`.
fn overlay_variables(
    go: &Toolchain,
    files: &overlay::Files,
    first_flags: &str,
) -> Result<Vec<(String, String)>, ProgramError> {
    let root = go.root_for_overlay()?;
    let file = write_overlay(&root, files)?;
    let flags = format!("{first_flags}'-overlay={}' {}", file.display(), go.goflags);
    let mut variables = vec![("GOFLAGS", flags)];
    if root != go.goroot {
        let path = format!("{}/bin:{}", root.display(), std::env::var("PATH").unwrap_or_default());
        variables.extend([("GOROOT", root.display().to_string()), ("PATH", path)]);
        variables.push(("GOTOOLCHAIN", "local".to_owned()));
    }
    Ok(variables.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
}

/// Writes the files to the cache, and returns the argument of `-overlay`.
fn write_overlay(root: &Path, files: &overlay::Files) -> Result<PathBuf, ProgramError> {
    let files: Vec<_> = files.iter().map(|(name, text)| (*name, text.as_str())).collect();
    let dir = cache::unpack_files("go-overlay", &files)?;
    let original = |name: &str| root.join("src").join(name).to_string_lossy().into_owned();
    let replace: serde_json::Map<_, _> =
        files.iter().map(|(name, _)| (original(name), json!(dir.join(name)))).collect();
    let list = json!({ "Replace": replace }).to_string();
    let file = dir.join(cache::digest(list.as_bytes())).with_extension("json");
    cache::write_atomically(&file, list.as_bytes())?;
    Ok(file)
}

/// Runs a `go` command until it ends or the user interrupts it, and returns its standard output.
pub(super) fn run(command: &mut Command) -> Result<String, ProgramError> {
    let (stdout, stderr) = (tempfile::tempfile()?, tempfile::tempfile()?);
    command.stdin(Stdio::null()).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?);
    // Until squall handles Ctrl-C itself, the terminal must be able to interrupt the compiler.
    if stop::is_handler_installed() {
        command.process_group(0);
    }
    let mut child = command.spawn_locked().map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => ProgramError::NoGo,
        _ => error.into(),
    })?;
    let (begun, mut status) = (Instant::now(), StatusLine::new());
    let _notice = (!is_interactive(&io::stderr())).then(BuildNotice::start);
    let exit = loop {
        if let Some(exit) = child.try_wait()? {
            break exit;
        } else if stop::is_requested() {
            kill_process_group(Pid::from_child(&child), Signal::KILL).ok();
            child.kill().and_then(|()| child.wait())?;
            return Err(ProgramError::Interrupted);
        } else if begun.elapsed() > PROGRESS_DELAY {
            let seconds = begun.elapsed().as_secs();
            status.set(&format!("{seconds} s: compiling (only the first build is slow)"));
        }
        std::thread::sleep(POLL_INTERVAL);
    };
    if exit.success() {
        Ok(read_output(stdout)?)
    } else {
        Err(ProgramError::Build(read_output(stderr)?))
    }
}

fn read_output(mut file: File) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).trim_end().to_owned())
}
