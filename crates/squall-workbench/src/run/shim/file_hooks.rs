//! Hooks that copy a program's data directory before each of its file operations, so that it can be
//! killed before one of them. `checkpoints.rs` in `squall-world` describes the protocol.
//!
//! They are independent of the shims, because programs that use a node library need them too.
//! Python has them in `squall_hooks/checkpoints.py`, and Node.js in `hooks/checkpoints.cjs`.

use squall_world::faults::Fault;
use squall_world::{ClockKind, LARGE_DATA_VARIABLE, MARKS_VARIABLE, Plan, ProcessSpec};

use super::scripts;

/// The environment variable that loads `native_writes.py` or `native_writes.cjs`, and that makes
/// Go's hooks copy the data after each message.
const NATIVE_WRITES_VARIABLE: &str = "SQUALL_NATIVE_WRITES";

/// The functions of package `os` that change files, each with its source file.
pub(super) const GO_FUNCTIONS: &[(&str, &str)] = &[
    ("os/file.go", "func OpenFile("),
    ("os/file.go", "func Mkdir("),
    ("os/file.go", "func Rename("),
    ("os/file.go", "func (f *File) Write("),
    ("os/file.go", "func (f *File) WriteAt("),
    ("os/file.go", "func (f *File) ReadFrom("),
    ("os/file_posix.go", "func (f *File) Truncate("),
    ("os/file_unix.go", "func Link("),
    ("os/file_unix.go", "func Remove("),
    ("os/file_unix.go", "func Symlink("),
    ("os/file_unix.go", "func Truncate("),
    ("os/path.go", "func RemoveAll("),
    // `Root` is new in Go 1.24, and has had most of these since 1.25.
    ("os/root.go", "func (r *Root) Link("),
    ("os/root.go", "func (r *Root) Mkdir("),
    ("os/root.go", "func (r *Root) MkdirAll("),
    ("os/root.go", "func (r *Root) OpenFile("),
    ("os/root.go", "func (r *Root) Remove("),
    ("os/root.go", "func (r *Root) RemoveAll("),
    ("os/root.go", "func (r *Root) Rename("),
    ("os/root.go", "func (r *Root) Symlink("),
];

/// Returns whether the programs of a plan get the hooks.
pub(crate) fn are_needed(plan: &Plan) -> bool {
    let knobs = &plan.knobs;
    // A torn write needs them only for their marks.
    let is_needed_by = |fault: &Fault| {
        fault.needs_file_hooks() || fault.tears_writes() && plan.marks_checkpoints()
    };
    plan.clock == ClockKind::Virtual
        && (knobs.nodes.file_hooks || knobs.nodes.sync_log || plan.faults().any(is_needed_by))
}

/// Makes the hooks, or the system-call layer, mark each checkpoint among the program's messages.
pub(crate) fn request_marks(spec: &mut ProcessSpec, plan: &Plan) {
    if plan.marks_checkpoints() && are_needed(plan) {
        spec.env.push((MARKS_VARIABLE.into(), "1".into()));
    }
}

/// Makes the hooks add checkpoints around the writes that bypass them, if the plan asks for that.
pub(crate) fn request_native_writes(spec: &mut ProcessSpec, plan: &Plan) {
    if plan.knobs.nodes.native_writes && are_needed(plan) {
        spec.env.push((NATIVE_WRITES_VARIABLE.into(), "1".into()));
    }
}

/// Raises the limit on the size of the data that gets checkpoints, if the plan asks for that.
pub(crate) fn allow_large_data(spec: &mut ProcessSpec, plan: &Plan) {
    if plan.knobs.nodes.large_data {
        spec.env.push((LARGE_DATA_VARIABLE.into(), "1".into()));
    }
}

/// Returns whether a prepared program is known to have all hooks of the knob `native_writes`.
pub(crate) fn can_watch_native_writes(spec: &ProcessSpec) -> bool {
    scripts::is_interpreted(&spec.program)
}
