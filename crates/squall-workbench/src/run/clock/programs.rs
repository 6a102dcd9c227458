//! Finds out how the programs of a test can run in virtual time.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use squall_collections::SortedSet;
use squall_world::knobs::NodeKnobs;
use squall_world::{Plan, ProbeResult, ProcessSpec};

use crate::plan::RunError;
use crate::plan::settings::{NodeChoice, Settings};
use crate::run::launchers::probe_once;
use crate::run::programs::timer_service_env_var;
use crate::run::sandbox::create_guarded_dir;
use crate::run::shim::{self, LaunchMode, ProgramError};

/// The distinct programs of a cluster, and how they are started.
#[derive(Clone, Debug)]
pub struct Programs {
    paths: SortedSet<PathBuf>,
    args: Vec<OsString>,
    directory: Option<PathBuf>,
    nodes: Vec<String>,
}

impl Programs {
    pub(super) fn from_settings(settings: &Settings) -> Self {
        let mut paths: SortedSet<_> = settings.mixed.iter().map(|(_, file)| file.clone()).collect();
        if let NodeChoice::Program(program) = &settings.node {
            paths.insert(program.clone());
        }
        let args = settings.args.iter().map(Into::into).collect();
        Self { paths, args, directory: settings.node_cwd.clone(), nodes: settings.nodes.clone() }
    }

    /// Returns the programs of a plan.
    #[must_use]
    pub fn from_plan(plan: &Plan) -> Self {
        let NodeKnobs { bin, bins, args, node_cwd: directory, .. } = plan.knobs.nodes.clone();
        let args = args.iter().map(Into::into).collect();
        Self {
            paths: bins.into_values().chain(bin).collect(),
            args,
            directory,
            nodes: plan.nodes.clone(),
        }
    }

    /// Returns whether any program is Go source.
    pub fn has_go_source(&self) -> bool {
        self.paths.iter().any(|path| shim::is_go_source(path))
    }

    /// Returns whether any program may be able to load a shim.
    pub fn may_load_shims(&self) -> bool {
        self.paths.iter().any(|path| shim::may_load_shim(path))
    }

    pub(super) fn are_python_or_node(&self) -> bool {
        self.paths.iter().all(|path| shim::is_python_or_node(path))
    }

    /// Builds the Go source with the race detector. Returns `false` if there is none, or if that is
    /// impossible.
    pub fn build_with_race_detector(&self) -> bool {
        let builds =
            |path: &PathBuf| shim::resolve_executable(path, LaunchMode::RaceDetector).is_ok();
        self.has_go_source() && self.paths.iter().all(builds)
    }

    /// Returns the first program that does not follow the turn protocol by itself, and what it does
    /// instead. If `is_trusted` is set, a program may also respond before it reports a turn.
    pub fn find_without_turn_protocol(
        &self,
        is_trusted: bool,
    ) -> Result<Option<(&Path, ProbeResult)>, RunError> {
        for program in &self.paths {
            // Go source is not built without its shim unless that is needed.
            let found = match shim::is_plain_go_source(program) {
                true => ProbeResult::NoTurns,
                false => self.probe_clock(program, LaunchMode::Plain, is_trusted)??,
            };
            if !matches!(found, ProbeResult::Turns | ProbeResult::LateTurns) {
                return Ok(Some((program, found)));
            }
        }
        Ok(None)
    }

    /// Returns the reason why the programs cannot run with shims, if one shows before their first
    /// message.
    pub fn shim_incompatibility(&self) -> Result<Option<String>, RunError> {
        for program in &self.paths {
            let found = match shim::is_go_source(program) {
                true => {
                    shim::resolve_executable(program, LaunchMode::Shim).map(|_| ProbeResult::Turns)
                }
                false => self.probe_clock(program, LaunchMode::Shim, false)?,
            };
            let why = match found {
                Ok(ProbeResult::Turns | ProbeResult::LateTurns) => continue,
                Ok(_) if shim::is_go_binary(program) && squall_layer::executable().is_err() => {
                    " is a compiled Go program; pass its source directory to --bin instead"
                }
                Ok(_) if shim::is_python_or_node(program) => {
                    " did not start with squall's shim, which Python's -I and -E flags prevent"
                }
                Ok(_) => &match squall_layer::executable() {
                    Ok(_) => " did not respond to init in virtual time".to_owned(),
                    Err(why) => format!(
                        " is not Go source, Python or Node.js, and the system-call layer for other \
                         programs {why}"
                    ),
                },
                Err(ProgramError::NeedsRealTime(why)) => &format!(" cannot be simulated: {why}"),
                Err(error) => return Err(error.into()),
            };
            return Ok(Some(program_name(program) + why));
        }
        Ok(None)
    }

    /// Returns whether the system-call layer can replace the shims of the programs' languages.
    pub fn can_use_layer(&self) -> Result<bool, RunError> {
        if !self.may_load_shims() || squall_layer::executable().is_err() {
            return Ok(false);
        }
        for program in &self.paths {
            if self.probe_clock(program, LaunchMode::Layer, false)? != Ok(ProbeResult::Turns) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn probe_clock(
        &self,
        program: &Path,
        mode: LaunchMode,
        awaits_late_turn: bool,
    ) -> Result<Result<ProbeResult, ProgramError>, RunError> {
        let (dir, _guard) = create_guarded_dir(&std::env::temp_dir())?;
        let spec = ProcessSpec {
            program: program.to_owned(),
            args: self.args.clone(),
            directory: self.directory.clone(),
            data: dir.path().join("data"),
            seed: 0,
            env: vec![timer_service_env_var()],
        };
        let spec = shim::prepare_launch_with(spec, mode, false, &self.nodes);
        let command =
            format!("{:?}", (program, &self.args, &self.directory, mode, awaits_late_turn));
        Ok(spec.map(|spec| {
            let probe = || spec.probe_turn_protocol(&self.nodes, awaits_late_turn);
            probe_once(command, &self.nodes, probe)
        }))
    }
}

/// Returns why a program runs in real time unless the user asks otherwise, and the faster way.
pub(super) fn default_real_time_reason(program: &Path, probe: ProbeResult) -> String {
    let faster = if probe != ProbeResult::NoTurns {
        ""
    } else if shim::is_python_or_node(program) || squall_layer::executable().is_ok() {
        "; add --clock virtual for a much faster run that can be replayed"
    } else if shim::is_go_binary(program) {
        "; pass its Go source directory to --bin for a much faster run in virtual time"
    } else if shim::may_load_shim(program) {
        "; if it starts Python or Node.js, add --clock virtual for a much faster run"
    } else {
        ""
    };
    format!(
        "{} does not use a squall library that supports virtual time{faster}",
        program_name(program)
    )
}

fn program_name(program: &Path) -> String {
    let name = program.file_name().unwrap_or(program.as_os_str());
    name.to_string_lossy().into_owned()
}
