//! Hooks with which the course tests durability and long waits without the system-call layer.
//!
//! They exist for Python, Node.js and Go, and do nothing unless their variable is set. The other
//! ends of their protocols are `sync_log.rs` and `rules/fast_clock.rs` in `squall-learn`.

pub(super) mod go;

use std::io;
use std::path::PathBuf;
use std::sync::OnceLock;

use squall_world::ProcessSpec;

pub use super::go::go_hook_variables;
use super::{cache, scripts};

const FILES: &[(&str, &str)] = &[
    ("clock.cjs", include_str!("clock.cjs")),
    ("index.cjs", include_str!("index.cjs")),
    ("syncs.cjs", include_str!("syncs.cjs")),
    ("sitecustomize.py", include_str!("sitecustomize.py")),
    ("squall_hooks/__init__.py", ""),
    ("squall_hooks/builtin.py", include_str!("../python/squall_shim/builtin.py")),
    ("squall_hooks/clock.py", include_str!("clock.py")),
    ("squall_hooks/dates.py", include_str!("../python/squall_shim/dates.py")),
    ("squall_hooks/syncs.py", include_str!("syncs.py")),
];

/// Makes Python and Node.js load the hooks, whichever the program turns out to use.
///
/// # Errors
/// If the cache is not writable.
pub fn add_to_script(spec: &mut ProcessSpec) -> io::Result<()> {
    static HOOK_DIR: OnceLock<PathBuf> = OnceLock::new();
    let dir = cache::unpack_once(&HOOK_DIR, "course-hooks", FILES)?;
    scripts::preload(spec, dir, &dir.join("index.cjs"));
    Ok(())
}
