//! The variables and directories that simulated programs get from the computer that runs them.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use squall_collections::sort;
use squall_history::observations::ObservationLog;
use squall_kernel::{Command, Config, Mount};

use super::changed_files::VIEW_DIR;
use super::{ShimLauncher, Snapshots};
use crate::source_lines::{LineReader, SourceFiles};
use crate::{LaunchSpec, SimulatedService};

/// The variables that differ between two shells or two days, and the starts of such names. Even
/// their lengths can move a program's objects, and so change the order of its hash tables.
const VOLATILE_VARIABLES: [&str; 9] =
    ["_", "PWD", "OLDPWD", "SHLVL", "TMPDIR", "COLUMNS", "LINES", "WINDOWID", "STY"];
const VOLATILE_PREFIXES: [&str; 8] =
    ["SSH_", "TERM", "TMUX", "XDG_SESSION", "DBUS_", "VSCODE_", "GITHUB_", "SQUALL_SECRET_"];

/// The environment variables, mounts, tracing options and snapshots of simulated programs.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Environment {
    /// The variables of every command, in order.
    pub variables: Vec<(OsString, OsString)>,
    /// Real directories, each with the path under which programs see it. The first match applies.
    pub mounts: Vec<(PathBuf, PathBuf)>,
    /// Whether to keep track of the installed files that programs read, and of the nodes' activity.
    pub reports_files: bool,
    /// Whether [`Simulation::activity`](super::Simulation::activity) works without `reports_files`.
    pub records_activity: bool,
    /// Whether [`Simulation::take_activity`](super::Simulation::take_activity) returns the traffic
    /// without `reports_files`. Needs `records_activity`.
    pub reports_calls: bool,
    /// Whether [`Simulation::take_journal`](super::Simulation::take_journal) has entries.
    pub keeps_journal: bool,
    /// Whether the activity includes the application's lines. A run with snapshots has none.
    pub reads_lines: bool,
    /// The directory with the sources of compiled services that have no build context.
    pub project_dir: PathBuf,
    /// The name of a node, and the file to which its system calls are logged.
    pub call_log: Option<(String, PathBuf)>,
    /// The snapshots that the run may start from, and to which it adds its own.
    pub snapshots: Option<Snapshots>,
    /// When to take snapshots, in µs since the start of the load. One is always taken before it.
    pub snapshot_times_us: Vec<u64>,
    /// The real directory that programs see as `/`, such as an unpacked container image. The
    /// default is the root of this computer. No run changes it, or any mount.
    pub root: Option<PathBuf>,
    /// The wall clock at the start, in ns since 1970. No installed file seems newer. By default, it
    /// is 2026-01-01, and files keep their times.
    pub start_time_ns: Option<u64>,
    /// The directory in which the images of a Compose file are cached.
    pub image_cache: PathBuf,
    /// The services of a Compose file, one for each node. They get none of the variables or mounts.
    pub services: Vec<SimulatedService>,
    /// If present, the programs run on the shims instead of the layer. They then have no private
    /// view, snapshots, source lines or log of system calls.
    pub shims: Option<Arc<dyn ShimLauncher>>,
    /// Whether the nodes' own files in the private view have crash points, and can lose power.
    pub view_loses_power: bool,
    /// The log of a replay for the debugger, on the shims.
    #[doc(hidden)]
    pub observations: Option<ObservationLog>,
}

impl Environment {
    /// Returns the variables of this process, without proxies and those that describe its terminal.
    #[must_use]
    pub fn inherit() -> Self {
        let is_kept = |(name, _): &(OsString, OsString)| !Self::is_volatile(name);
        let mut variables: Vec<_> = std::env::vars_os().filter(is_kept).collect();
        sort::ascending(&mut variables);
        Self { variables, ..Self::default() }
    }

    pub(super) fn wall_offset(&self) -> u64 {
        self.start_time_ns.unwrap_or(super::EPOCH_NS)
    }

    pub(crate) fn is_volatile(name: &OsStr) -> bool {
        let name = name.to_string_lossy();
        VOLATILE_VARIABLES.contains(&&*name)
            || VOLATILE_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
            || name.to_lowercase().ends_with("_proxy")
    }

    pub(crate) fn configure(&self, config: &mut Config) {
        config.is_copy_on_write = true;
        config.start_time = self.start_time_ns;
        config.root = self.root.clone().unwrap_or_default().into_os_string().into_vec();
        config.reports_files = self.reports_files || self.keeps_journal && config.reports_disk;
        config.reports_effects =
            self.reads_lines && self.snapshots.is_none() && self.shims.is_none();
        config.logs_calls = self.call_log.as_ref().is_some_and(|(node, _)| *node == config.name);
        for (source, target) in &self.mounts {
            let mut mount = Mount::default();
            mount.source = source.clone().into_os_string().into_vec();
            mount.target = target.clone().into_os_string().into_vec();
            config.mounts.push(mount);
        }
        if let Some(service) = self.services.get(config.index as usize) {
            service.configure(config);
        }
    }

    /// Returns the reader for a machine whose private files are below `root`.
    pub(super) fn line_reader(&self, config: &Config, root: &Path) -> LineReader {
        let service = self.services.get(config.index as usize);
        let context = service.map(|it| it.build_context.as_ref().unwrap_or(&self.project_dir));
        LineReader::new(SourceFiles::new(config, &root.join(VIEW_DIR), context.cloned()))
    }

    /// Returns the command that a machine runs for a launch.
    pub(super) fn command_on(&self, machine: usize, launch: &LaunchSpec) -> Command {
        let Some(service) = self.services.get(machine) else { return self.command(launch) };
        let own = launch.env.iter().filter(|(name, _)| !service.env.contains_key(name));
        let variables = service.env.iter().chain(own.map(|(name, value)| (name, value)));

        let mut command = Command::default();
        command.args = shlex::bytes::split(launch.command.as_bytes()).unwrap_or_default();
        command.env = variables.map(|(name, value)| format!("{name}={value}").into()).collect();
        command.is_main = command.args.iter().eq(service.args.iter().map(String::as_bytes));
        command.cwd = service.working_dir.clone().into_os_string().into_vec();
        command
    }

    /// Returns the path under which the guest sees a machine's file, unless an image holds it.
    pub(super) fn path_for_guest(&self, machine: usize, path: Vec<u8>) -> Option<Vec<u8>> {
        let Some(service) = self.services.get(machine) else { return Some(path) };
        let to_path = |bytes: &[u8]| PathBuf::from(OsString::from_vec(bytes.to_vec()));
        let mount =
            service.mounts.iter().find(|it| to_path(&path).starts_with(to_path(&it.target)))?;
        let real = to_path(&[&mount.source, &path[mount.target.len()..]].concat());
        let is_cached = real.starts_with(&self.image_cache);
        (!is_cached).then(|| self.seen_path(&real).into_os_string().into_vec())
    }

    pub(crate) fn command(&self, launch: &LaunchSpec) -> Command {
        let mut command = Command::default();
        command.args = ["/bin/sh", "-c", &launch.command].map(Vec::from).into();
        command.env = self.entries_with(&launch.env);
        command.cwd = self.seen_path(&launch.cwd).into_os_string().into_vec();
        command
    }

    /// Returns the variables as `NAME=value`, including those of one command.
    pub(super) fn entries_with(&self, own: &[(String, String)]) -> Vec<Vec<u8>> {
        // A run that compiles a module would differ from the next one, which finds it compiled.
        let fixed = [("PYTHONDONTWRITEBYTECODE".to_owned(), "1".to_owned())];
        let mut variables = self.variables.clone();
        for (name, value) in fixed.iter().chain(own) {
            variables.retain(|(other, _)| other != name.as_str());
            variables.push((name.into(), value.into()));
        }
        variables
            .iter()
            .map(|(name, value)| [name.as_bytes(), value.as_bytes()].join(&b'='))
            .collect()
    }

    pub(super) fn seen_path(&self, real: &Path) -> PathBuf {
        let real = real.canonicalize().unwrap_or_else(|_| real.to_owned());
        let seen = self.all_mounts().find_map(|(source, target)| rebase(&real, source, target));
        seen.unwrap_or(real)
    }

    pub(crate) fn real_path(&self, seen: PathBuf) -> PathBuf {
        let real = self.all_mounts().find_map(|(source, target)| rebase(&seen, target, source));
        real.unwrap_or(seen)
    }

    /// Returns the mounts, followed by the root.
    fn all_mounts(&self) -> impl Iterator<Item = (&Path, &Path)> {
        let mounts = self.mounts.iter().map(|(source, target)| (&**source, &**target));
        mounts.chain(self.root.as_deref().map(|root| (root, Path::new("/"))))
    }
}

/// Moves a path from below one directory to below another.
fn rebase(path: &Path, from: &Path, to: &Path) -> Option<PathBuf> {
    Some(to.join(path.strip_prefix(from).ok()?))
}
