//! Loads squall's code into Python and Node.js before the program starts.
//!
//! Each language has one loader in `runtimes/`: `sitecustomize.py` and `preload.cjs`. Environment
//! variables select it and its parts, so they also reach a program behind a wrapper script.

use std::ffi::{OsStr, OsString};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use squall_runtimes::versions::Feature;
use squall_runtimes::{File, node, python};
use squall_world::ProcessSpec;

use super::{cache, recorder, scripts, self_test};

/// The environment variable that lists the parts to load. The loaders decide their order.
const PARTS_VARIABLE: &str = "SQUALL_PARTS";

/// All files, grouped by their language's directory.
const LAYOUT: &[(&str, &[File])] = &[
    ("node", node::LOADER),
    ("node", node::RECORDER),
    ("python", python::LOADER),
    ("python", python::SHARED_MODULES),
    ("python", python::RECORDER),
];

/// Code that a loader can install.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Shim,
    /// The shim for a server.
    Service,
    FileHooks,
    CourseHooks,
    Recorder,
    Debugger,
}

impl Part {
    const fn name(self) -> &'static str {
        match self {
            Self::Shim => "shim",
            Self::Service => "service",
            Self::FileHooks => "file-hooks",
            Self::CourseHooks => "course-hooks",
            Self::Recorder => "recorder",
            Self::Debugger => "debugger",
        }
    }
}

/// Adds the parts that a node's script needs, if any.
pub(super) fn prepare_script(
    spec: &mut ProcessSpec,
    has_shim: bool,
    has_hooks: bool,
) -> io::Result<()> {
    let is_recorded = recorder::is_requested(spec);
    let features =
        [(Feature::SHIM, has_shim), (Feature::HOOKS, has_hooks), (Feature::RECORDER, is_recorded)];
    for (feature, _) in features.into_iter().filter(|(_, is_needed)| *is_needed) {
        self_test::prepare(&spec.program, feature);
    }

    if has_shim {
        add_part(spec, Part::Shim)?;
        // File operations then finish in the order in which they began.
        spec.env.push(("UV_THREADPOOL_SIZE".into(), "1".into()));
        scripts::enable_site_module(spec);
    }

    // A program that `-S` keeps from loading the hooks must not get them in its recorded replay.
    let skipped_loader = is_recorded && scripts::enable_site_module(spec);
    if has_hooks && !skipped_loader {
        add_part(spec, Part::FileHooks)?;
    }
    if is_recorded {
        add_part(spec, Part::Recorder)?;
    }
    Ok(())
}

/// Makes Python and Node.js load a part, whichever the program turns out to use.
pub(super) fn add_part(spec: &mut ProcessSpec, part: Part) -> io::Result<()> {
    if let Some((_, parts)) = spec.env.iter_mut().find(|(name, _)| name == PARTS_VARIABLE) {
        parts.push(" ");
        parts.push(part.name());
        return Ok(());
    }

    let dir = unpack()?;
    let option = format!("--require {}", serde_json::json!(dir.join("node/preload.cjs")));
    prepend_to_env_var(spec, "PYTHONPATH", dir.join("python").as_os_str(), ":");
    prepend_to_env_var(spec, "NODE_OPTIONS", option.as_ref(), " ");
    spec.env.push((PARTS_VARIABLE.into(), part.name().into()));
    spec.env.extend(self_test::loader_settings().map(|it| (self_test::VARIABLE.into(), it)));
    Ok(())
}

/// Returns the directory with the loaders and all their parts.
fn unpack() -> io::Result<&'static Path> {
    static DIR: OnceLock<PathBuf> = OnceLock::new();
    if let Some(dir) = DIR.get() {
        return Ok(dir);
    }

    let mut files = Vec::new();
    for (language, group) in LAYOUT {
        files.extend(group.iter().map(|(name, text)| (format!("{language}/{name}"), *text)));
    }
    let files: Vec<_> = files.iter().map(|(path, text)| (path.as_str(), *text)).collect();
    cache::unpack_once(&DIR, "loader", &files)
}

fn prepend_to_env_var(spec: &mut ProcessSpec, name: &str, first: &OsStr, separator: &str) {
    let own = spec.env.iter().position(|(known, _)| known == name).map(|at| spec.env.remove(at).1);
    let mut value: OsString = first.to_owned();
    if let Some(rest) = own.or_else(|| std::env::var_os(name)).filter(|rest| !rest.is_empty()) {
        value.extend([separator.as_ref(), rest.as_os_str()]);
    }
    spec.env.push((name.into(), value));
}
