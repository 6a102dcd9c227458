//! Adds the hooks to an overlay of Go's standard library.

use std::fs;
use std::path::Path;

use squall_runtimes::go::{MARKS, OS_SYNCS, SYSCALL_SYNCS, VIRTUAL_SYNCS};

use super::super::go::Files;

/// A source file, a text that occurs in it, and the replacement.
type Edit = (&'static str, &'static str, &'static str);

const SYNC_EDITS: &[Edit] = &[
    ("os/file.go", "\nfunc OpenFile(", "\nfunc squallOpenFile("),
    ("os/file_posix.go", "\nfunc (f *File) Sync(", "\nfunc (f *File) squallSync("),
    ("os/file_posix.go", "\nfunc (f *File) Truncate(", "\nfunc (f *File) squallTruncate("),
];
/// Since Go 1.24, `Root` opens files without `OpenFile`.
const ROOT_EDIT: Edit = (
    "os/root.go",
    "\nfunc (r *Root) OpenFile(",
    "\nfunc (r *Root) OpenFile(name string, flag int, perm FileMode) (*File, error) { \
     file, err := r.squallOpenFile(name, flag, perm); squallRecordOpen(file, flag, false); \
     return file, err }; func (r *Root) squallOpenFile(",
);
/// On macOS, `File.Sync` uses `F_FULLFSYNC` instead of `syscall.Fsync`.
const FULL_SYNC_EDIT: Edit = (
    "internal/poll/fd_fsync_darwin.go",
    "defer fd.decref()",
    "defer fd.decref(); if syscall.SquallSkipsSync(fd.Sysfd) { return nil }",
);
/// The files that define `syscall.Fsync`, one for each platform.
const SYSCALL_FILES: [&str; 4] = [
    "syscall/zsyscall_darwin_amd64.go",
    "syscall/zsyscall_darwin_arm64.go",
    "syscall/zsyscall_linux_amd64.go",
    "syscall/zsyscall_linux_arm64.go",
];
/// The signs in `go.mod` or a source file that a program can sync without a hooked function.
const UNHOOKED_CALLS: [&str; 7] = [
    "golang.org/x/sys",
    "Syscall(",
    "Syscall6(",
    "syscall.Sync(",
    "syscall.Mmap(",
    "exec.Command",
    "import \"C\"",
];
/// Source files further below a module's directory are not searched for those signs.
const DEPTH_MAX: usize = 3;

/// Adds the log of syncs, for the program in the directory `module`. Returns `None`, and changes
/// nothing, if this version of Go has moved a function.
pub(crate) fn add_sync_hooks(source: &Path, module: &Path, files: &mut Files) -> Option<()> {
    apply_edits(source, SYNC_EDITS, files)?;
    apply_edits(source, &[ROOT_EDIT], files);

    prepend_to_sync_calls(source, "SquallRecord(\"sync\", fd)", files);

    let mut os = OS_SYNCS.1.to_owned();
    if has_unhooked_calls(module, 0) {
        os = os.replace("= \"open\"", "= \"untracked\"");
    }
    files.insert(OS_SYNCS.0, os);
    files.entry(MARKS.0).or_insert_with(|| MARKS.1.to_owned());
    files.insert(SYSCALL_SYNCS.0, SYSCALL_SYNCS.1.to_owned());
    Some(())
}

/// Leaves out real syncs in virtual time. Must precede [`add_sync_hooks`], which still logs them. A
/// function that this version of Go has changed makes real ones.
pub(crate) fn skip_virtual_syncs(source: &Path, files: &mut Files) {
    files.insert(VIRTUAL_SYNCS.0, VIRTUAL_SYNCS.1.to_owned());
    prepend_to_sync_calls(source, "if SquallSkipsSync(fd) { return nil }", files);
    apply_edits(source, &[FULL_SYNC_EDIT], files);
}

/// Returns the overlay for a server, which is empty if the hooks do not fit this version of Go.
pub(crate) fn files_for_server(source: &Path, module: &Path) -> Files {
    let mut files = Files::new();
    add_sync_hooks(source, module, &mut files);
    files
}

/// Makes `syscall.Fsync` and `syscall.Fdatasync` begin with a statement.
fn prepend_to_sync_calls(source: &Path, statement: &str, files: &mut Files) {
    for name in SYSCALL_FILES {
        let Some(mut text) = read(source, name, files) else { continue };
        for function in ["Fsync", "Fdatasync"] {
            let head = format!("\nfunc {function}(fd int) (err error) {{");
            text = text.replace(&head, &format!("{head} {statement};"));
        }
        files.insert(name, text);
    }
}

fn has_unhooked_calls(dir: &Path, depth: usize) -> bool {
    fs::read_dir(dir).into_iter().flatten().flatten().any(|entry| {
        let path = entry.path();
        if path.extension().is_some_and(|it| it == "go" || it == "mod") {
            let text = fs::read_to_string(path).unwrap_or_default();
            return UNHOOKED_CALLS.iter().any(|call| text.contains(call));
        }
        depth < DEPTH_MAX && has_unhooked_calls(&path, depth + 1)
    })
}

/// Applies all of the edits, or none.
fn apply_edits(source: &Path, edits: &[Edit], files: &mut Files) -> Option<()> {
    let mut edited = files.clone();
    for (name, old, new) in edits {
        let text = read(source, name, &edited).filter(|text| text.matches(old).count() == 1)?;
        edited.insert(name, text.replace(old, new));
    }
    *files = edited;
    Some(())
}

fn read(source: &Path, name: &'static str, files: &Files) -> Option<String> {
    files.get(name).cloned().or_else(|| fs::read_to_string(source.join(name)).ok())
}
