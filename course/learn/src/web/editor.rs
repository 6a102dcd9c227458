//! Provides CodeMirror to a build that does not include it. Without it, a page uses a text area.

use std::process::Command;
use std::sync::OnceLock;
use std::{fs, io};

use squall_terminal::out::print_stderr;
use squall_workbench::shim::cache_dir;
use squall_world::LockedSpawn;

/// The name under which the pages load the bundle.
pub(super) const BUNDLE: &str = "codemirror.js";
const PACKAGE: [(&str, &str); 3] = [
    ("package.json", include_str!("../../editor/package.json")),
    ("package-lock.json", include_str!("../../editor/package-lock.json")),
    ("index.js", include_str!("../../editor/index.js")),
];
/// The arguments of npm. Without a network, the first command must fail quickly.
const BUILD_STEPS: [&str; 2] = [
    "ci --include=dev --ignore-scripts --no-audit --fetch-retries=0 --fetch-timeout=20000",
    "run build",
];

/// Returns the bundle, and installs it first if necessary. That is tried only once.
pub(super) fn bundle() -> Option<&'static str> {
    static TEXT: OnceLock<Option<String>> = OnceLock::new();
    let warn = |error: &io::Error| {
        print_stderr(&format!(
            "squall: using a basic editor, because CodeMirror cannot be installed: {error}"
        ));
    };
    TEXT.get_or_init(|| install().inspect_err(warn).ok()).as_deref()
}

fn install() -> io::Result<String> {
    let cache = cache_dir()?;
    let version = squall_node::hash_bytes(format!("{PACKAGE:?}").as_bytes());
    let cached = cache.join(format!("codemirror-{version:016x}.js"));
    if let Ok(text) = fs::read_to_string(&cached) {
        return Ok(text);
    }

    let dir = tempfile::tempdir_in(&cache)?;
    for (name, text) in PACKAGE {
        fs::write(dir.path().join(name), text)?;
    }
    for step in BUILD_STEPS {
        let mut npm = Command::new("npm");
        npm.args(step.split(' ')).current_dir(&dir);
        let output = npm.output_locked().map_err(|_| io::Error::other("npm was not found"))?;
        if !output.status.success() {
            let errors = String::from_utf8_lossy(&output.stderr);
            return Err(io::Error::other(errors.lines().next().unwrap_or("npm failed")));
        }
    }

    fs::rename(dir.path().join(BUNDLE), &cached)?;
    fs::read_to_string(cached)
}
