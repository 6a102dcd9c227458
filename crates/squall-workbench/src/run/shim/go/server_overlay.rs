//! The overlay for a server. It extends the nodes' overlay, and passes every system call through
//! the gate in `runtimes/go/service/`. Packages `net` and `os` run almost unchanged on top of that.

use std::fs;
use std::path::Path;

use squall_runtimes::go::{SERVICE, SERVICE_MAPS};

use super::overlay::{self, Files, with_prologue};

const LOOKUP: &str = "net/lookup_unix.go";
const DNS_QUERY: &str = r#"squall.SquallRefuse("queries DNS for more than a host's address")"#;
const INTERFACES: &str = r#"squall.SquallRefuse("lists the network interfaces")"#;
const SUBPROCESS: &str = r#"squall.SquallRefuse("starts a subprocess")"#;
const MODIFICATION_TIME: &str = r#"squall.SquallRefuse("reads a file's modification time")"#;
const PATH_ERROR: &str = "e = &PathError{e.Op, squall.SquallHidePath(e.Path), e.Err}";
const LINK_ERROR: &str =
    "e = &LinkError{e.Op, squall.SquallHidePath(e.Old), squall.SquallHidePath(e.New), e.Err}";
const PID: &str = "if squall.SquallPid != 0 { return squall.SquallPid }";
/// Linux's default, instead of this computer's setting.
const BACKLOG: &str = "return 4096";

/// The files in which the nodes' overlay redirects the standard streams and refuses sockets.
const REVERTED_FILES: [&str; 2] = ["syscall/syscall_unix.go", "syscall/exec_unix.go"];

/// A file, the start of a function's declaration, and the statement that the function begins with.
const PROLOGUES: &[(&str, &str, &str)] = &[
    ("runtime/proc.go", "func newproc(", "squallNoteGoroutine(fn)"),
    ("runtime/netpoll.go", "func netpollAnyWaiters(", "return false"),
    ("runtime/mfinal.go", "func SetFinalizer(", "if !squallMayFinalize(obj) { return }"),
    (
        "runtime/alg.go",
        "func typehash(",
        "if squallIsPointer(t) { return squallHashPointer(p, h) }",
    ),
    // Only the driver may start a collection.
    ("runtime/debug/garbage.go", "func SetGCPercent(", "return 100"),
    ("runtime/debug/garbage.go", "func SetMemoryLimit(", "return 1<<63 - 1"),
    // The recorder's hooks take a goroutine's labels for its frame.
    ("runtime/pprof/runtime.go", "func SetGoroutineLabels(", "return"),
    ("time/time.go", "func Now(", "squall.SquallHasReadWallClock = true"),
    // The gate may suspend the goroutine, which must therefore keep its processor.
    ("syscall/syscall_linux.go", "func Syscall(", "return RawSyscall(trap, a1, a2, a3)"),
    (
        "syscall/syscall_linux.go",
        "func Syscall6(",
        "return RawSyscall6(trap, a1, a2, a3, a4, a5, a6)",
    ),
    ("syscall/zsyscall_linux_amd64.go", "func Getpid(", PID),
    ("syscall/zsyscall_linux_arm64.go", "func Getpid(", PID),
    ("syscall/syscall_unix.go", "func Write(", "if fd == 1 || fd == 2 { squall.SquallLog(p) }"),
    ("syscall/exec_unix.go", "func forkExec(", SUBPROCESS),
    ("syscall/exec_unix.go", "func Exec(", SUBPROCESS),
    (
        "internal/syscall/unix/fcntl_unix.go",
        "func Fcntl(",
        "return syscall.SquallFcntl(fd, cmd, arg)",
    ),
    ("os/exec.go", "func StartProcess(", SUBPROCESS),
    ("os/exec.go", "func Getppid(", "return 1"),
    ("os/sys.go", "func Hostname(", "return squall.SquallHostName, nil"),
    ("os/types_unix.go", "func (fs *fileStat) ModTime(", MODIFICATION_TIME),
    ("io/fs/fs.go", "func (e *PathError) Error(", PATH_ERROR),
    ("os/file.go", "func (e *LinkError) Error(", LINK_ERROR),
    // Without the kernel's help, io.Copy reads and writes.
    ("os/zero_copy_linux.go", "func (f *File) writeTo(", "return"),
    ("os/zero_copy_linux.go", "func (f *File) readFrom(", "return"),
    ("net/splice_linux.go", "func spliceFrom(", "return"),
    ("net/splice_linux.go", "func spliceTo(", "return"),
    ("net/sock_linux.go", "func maxListenerBacklog(", BACKLOG),
    ("net/sock_bsd.go", "func maxListenerBacklog(", BACKLOG),
    ("net/interface_linux.go", "func interfaceTable(", INTERFACES),
    ("net/interface_linux.go", "func interfaceAddrTable(", INTERFACES),
    ("net/interface_bsd.go", "func interfaceTable(", INTERFACES),
    ("net/interface_bsd.go", "func interfaceAddrTable(", INTERFACES),
    (LOOKUP, "func (r *Resolver) lookupHost(", "return r.squallLookupHost(host)"),
    (LOOKUP, "func (r *Resolver) lookupIP(", "return r.squallLookupIP(network, host)"),
    (LOOKUP, "func (r *Resolver) lookupPort(", "return goLookupPort(network, service)"),
    (LOOKUP, "func (r *Resolver) lookupAddr(", DNS_QUERY),
    (LOOKUP, "func (r *Resolver) lookupCNAME(", DNS_QUERY),
    (LOOKUP, "func (r *Resolver) lookupMX(", DNS_QUERY),
    (LOOKUP, "func (r *Resolver) lookupNS(", DNS_QUERY),
    (LOOKUP, "func (r *Resolver) lookupSRV(", DNS_QUERY),
    (LOOKUP, "func (r *Resolver) lookupTXT(", DNS_QUERY),
];

/// Like [`PROLOGUES`], for files that only some versions have.
const VERSIONED_PROLOGUES: &[(&str, &str, &str)] = &[
    ("runtime/mcleanup.go", "func AddCleanup[", "return Cleanup{}"),
    ("crypto/internal/sysrand/rand.go", "func Read(", "squall.SquallRandomBytes(b); return"),
    ("net/sendfile.go", "func sendFile(", "return"),
    ("net/sendfile_linux.go", "func sendFile(", "return"),
    ("net/sendfile_unix_alt.go", "func sendFile(", "return"),
];

/// A file, some text in it, and the replacement for each occurrence.
const REPLACEMENTS: &[(&str, &str, &str)] = &[
    ("runtime/proc.go", "squallStart()", "setGCPercent(-1)"),
    ("runtime/squall_scheduler.go", "func SquallStall(", "func SquallStallAnywhere("),
    ("runtime/netpoll.go", ":= netpollopen(fd, pd)", ":= squallWatch(fd, pd)"),
    ("runtime/netpoll.go", "netpollclose(pd.fd)", "squallUnwatch(pd.fd)"),
    ("runtime/alg.go", " {\n\t\t// Handle ptr sizes", " && !squallHasPointerField(t) {\n\t\t//"),
];

/// The functions that the gate replaces. The originals get the prefix `squall_`.
const LINUX_ENTRIES: &[&str] = &["RawSyscall6"];
const MACOS_ENTRIES: &[&str] =
    &["syscall", "syscallX", "syscall6", "syscall6X", "rawSyscall", "rawSyscall6"];
/// The files that declare or define an entry in some version.
const ENTRY_FILES: [&str; 6] = [
    "syscall/syscall_linux.go",
    "syscall/syscall_darwin.go",
    "syscall/syscall_darwin_amd64.go",
    "syscall/syscall_darwin_arm64.go",
    "runtime/internal/syscall/syscall_linux.go",
    "runtime/sys_darwin.go",
];
/// The assembly that enters the kernel of macOS without the C library.
const TRAP_FILES: [&str; 2] = ["syscall/asm_darwin_amd64.s", "syscall/asm_darwin_arm64.s"];

/// A directory, the prefix of its files that implement maps, their call of a map's hash function,
/// and the replacement.
const HASH_CALLS: [(&str, &str, &str, &str); 2] = [
    ("runtime", "map", "t.Hasher(", "squallHash(t.Key, t.Hasher, "),
    ("internal/runtime/maps", "", "typ.Hasher(", "squallHash(typ.Key, typ.Hasher, "),
];

/// The file with the functions that the compiler calls for keys of 64 bits, since Go 1.26.
const FAST_MAPS: &str = "internal/runtime/maps/runtime_fast64.go";
/// These may compute a hash inline, so a pointer takes the general function instead. Only the
/// compiler's names for them matter, and not how they are implemented.
const FAST_MAP_PROLOGUES: [(&str, &str); 4] = [
    ("func runtime_mapaccess1_fast64(", "return runtime_mapaccess1(typ, m, KEY)"),
    ("func runtime_mapaccess2_fast64(", "return runtime_mapaccess2(typ, m, KEY)"),
    ("func runtime_mapassign_fast64ptr(", "return runtime_mapassign(typ, m, KEY)"),
    (
        "func runtime_mapdelete_fast64(",
        "if m != nil && m.Used() > 0 { m.Delete(typ, KEY) }; return",
    ),
];

/// Returns the contents of the overlay's files, by their path in `source`, which is `GOROOT/src`.
/// Fails with the name of a file that this version of Go has changed too much.
pub(super) fn patched_files(source: &Path) -> Result<Files, &'static str> {
    let mut editor = Editor { source, files: overlay::patched_files(source)? };
    for name in REVERTED_FILES {
        editor.files.remove(name);
    }
    editor.files.extend(SERVICE.map(|(name, text)| (name, text.to_owned())));

    let exists = |name: &str| source.join(name).exists();
    let versioned = VERSIONED_PROLOGUES.iter().filter(|(name, ..)| exists(name));
    for (name, declaration, statement) in PROLOGUES.iter().chain(versioned) {
        editor.edit(name, |text| with_prologue(text, declaration, statement))?;
    }
    for (name, old, new) in REPLACEMENTS {
        editor.edit(name, |text| text.contains(old).then(|| text.replace(old, new)))?;
    }

    for name in ENTRY_FILES.into_iter().filter(|name| exists(name)) {
        let entries = if name.contains("darwin") { MACOS_ENTRIES } else { LINUX_ENTRIES };
        editor.edit(name, |text| Some(rename_entries(text, entries)))?;
    }
    for name in TRAP_FILES {
        editor.edit(name, |text| Some(refuse_traps(text)))?;
    }

    if exists("internal/runtime/maps") {
        editor.files.insert(SERVICE_MAPS.0, SERVICE_MAPS.1.to_owned());
    }
    editor.replace_hash_calls()?;
    for (declaration, general) in FAST_MAP_PROLOGUES.iter().filter(|_| exists(FAST_MAPS)) {
        let general = general.replace("KEY", "abi.NoEscape(unsafe.Pointer(&key))");
        let statement = format!("if typ.Key.Pointers() {{ {general} }}");
        editor.edit(FAST_MAPS, |text| with_prologue(text, declaration, &statement))?;
    }
    super::recorded::add_hooks(source, &mut editor.files);
    Ok(editor.files)
}

struct Editor<'a> {
    source: &'a Path,
    files: Files,
}

impl Editor<'_> {
    fn edit(
        &mut self,
        name: &'static str,
        change: impl FnOnce(&str) -> Option<String>,
    ) -> Result<(), &'static str> {
        let original = || fs::read_to_string(self.source.join(name)).ok();
        let text = self.files.remove(name).or_else(original);
        self.files.insert(name, text.and_then(|text| change(&text)).ok_or(name)?);
        Ok(())
    }

    /// A map would lose keys if one call were missed, and each version names its files differently,
    /// so the directories are searched.
    fn replace_hash_calls(&mut self) -> Result<(), &'static str> {
        for (directory, prefix, old, new) in HASH_CALLS {
            for entry in fs::read_dir(self.source.join(directory)).into_iter().flatten().flatten() {
                let file = entry.file_name().to_string_lossy().into_owned();
                if !file.starts_with(prefix) || file.ends_with("_test.go") {
                    continue;
                }
                let text = fs::read_to_string(entry.path()).unwrap_or_default();
                if !text.contains(".Hasher(") {
                    continue;
                }

                // The overlay's names are static. A process builds only a few servers.
                let name: &'static str = format!("{directory}/{file}").leak();
                let edited = text.replace(old, new);
                if edited.contains(".Hasher(") {
                    return Err(name);
                }
                self.files.insert(name, edited);
            }
        }
        Ok(())
    }
}

fn rename_entries(text: &str, entries: &[&str]) -> String {
    entries.iter().fold(text.to_owned(), |text, entry| {
        // Until Go 1.25, the runtime defines some of them through a linkname.
        text.replace(&format!("\nfunc {entry}(fn,"), &format!("\nfunc squall_{entry}(fn,"))
            .replace(&format!("\nfunc {entry}(trap,"), &format!("\nfunc squall_{entry}(trap,"))
            .replace(&format!(" syscall.{entry}\n"), &format!(" syscall.squall_{entry}\n"))
            .replace(&format!("\n//go:linkname {entry}\n"), "\n//\n")
    })
}

fn refuse_traps(assembly: &str) -> String {
    let mut edited = String::new();
    for line in assembly.lines() {
        edited.push_str(line);
        if line.starts_with("TEXT") {
            edited.push_str("; CALL ·squallRefuseTrap(SB)");
        }
        edited.push('\n');
    }
    edited
}
