//! The overlay that makes Go's standard library deterministic. `go build -overlay` reads the edited
//! copies instead of the originals, so the toolchain itself never changes.
//!
//! With one processor and no `sysmon` thread, a goroutine runs until it blocks. The edits keep all
//! line numbers, so stack traces still match Go's source.

use std::fs;
use std::path::Path;

use squall_collections::SortedMap;
use squall_runtimes::go::{FILE_HOOK, MARKS, PREEMPTION, SHIM};

use super::super::file_hooks::GO_FUNCTIONS;

/// The contents of files, by their path in `GOROOT/src`.
pub(crate) type Files = SortedMap<&'static str, String>;

const STALL_CALL: &str = "squall.SquallStall()";
const TICK_CALL: &str = "squall.SquallTick()";
const SUBPROCESS_CALL: &str = r#"squall.SquallEscape("it starts a subprocess")"#;

/// A file, the start of a function's declaration, and the statement that the function begins with.
const PROLOGUES: &[(&str, &str, &str)] = &[
    ("runtime/proc.go", "func procresize(", "nprocs = 1"),
    ("runtime/proc.go", "func Gosched(", "squallSpin()"),
    ("runtime/debug.go", "func NumCPU(", "return 4"),
    ("runtime/mgcscavenge.go", "func (s *scavengerState) wake(", "return"),
    ("runtime/chan.go", "func chansend1(", "SquallStall()"),
    ("runtime/chan.go", "func selectnbsend(", "squallSpin()"),
    ("runtime/chan.go", "func selectnbrecv(", "squallSpin()"),
    ("runtime/select.go", "func selectgo(", "squallSpin()"),
    ("runtime/rand.go", "func rand(", "return squallRand()"),
    ("runtime/rand.go", "func bootstrapRand(", "return squallNext(&squallRuntimeState)"),
    ("runtime/rand.go", "func cheaprand(", "return uint32(squallNext(&squallRuntimeState))"),
    ("runtime/rand.go", "func mrandinit(", "return"),
    ("sync/mutex.go", "func (m *Mutex) Lock(", STALL_CALL),
    ("sync/rwmutex.go", "func (rw *RWMutex) RLock(", STALL_CALL),
    // Otherwise the moment of a garbage collection would affect the program.
    ("sync/pool.go", "func poolCleanup(", "return"),
    ("time/time.go", "func Now(", TICK_CALL),
    ("time/time.go", "func Since(", TICK_CALL),
    ("time/time.go", "func Until(", TICK_CALL),
    ("os/exec.go", "func Getpid(", "return squall.SquallPid"),
    ("os/signal/signal.go", "func Notify(", "return"),
    ("syscall/syscall_unix.go", "func Read(", "if fd == 0 { return squall.SquallRead(p), nil }"),
    ("syscall/syscall_unix.go", "func Write(", "if fd == 1 { return squall.SquallWrite(p), nil }"),
    ("syscall/syscall_unix.go", "func Write(", "if fd == 2 { squall.SquallLog(p) }"),
    ("syscall/syscall_unix.go", "func Socket(", r#"squall.SquallEscape("it opens a socket")"#),
    ("syscall/exec_unix.go", "func forkExec(", SUBPROCESS_CALL),
    ("syscall/exec_unix.go", "func Exec(", SUBPROCESS_CALL),
];

/// Like [`PROLOGUES`], for functions that only some versions have in this file.
const OPTIONAL_PROLOGUES: &[(&str, &str, &str)] = &[
    ("sync/map.go", "func (m *Map) Store(", STALL_CALL),
    ("sync/hashtriemap.go", "func (m *Map) Store(", STALL_CALL),
    ("runtime/panic.go", "func gopanic(e any)", "SquallRecorder.Panic(e)"),
    ("runtime/panic.go", "func sync_fatal(s string)", "SquallRecorder.Panic(s)"),
    ("runtime/panic.go", "func internal_sync_fatal(s string)", "SquallRecorder.Panic(s)"),
    ("os/proc.go", "func Exit(", "squall.SquallRecorder.Exit()"),
];

/// The functions before which a test's goroutine can be delayed.
const PREEMPTED_FUNCTIONS: &[(&str, &str)] = &[
    ("runtime/proc.go", "func newproc("),
    ("runtime/proc.go", "func Gosched("),
    // The sweeper calls this in a loop while it waits for another thread.
    ("runtime/mgcwork.go", "func freeSomeWbufs("),
    ("runtime/chan.go", "func chansend("),
    ("runtime/chan.go", "func chanrecv("),
    ("runtime/chan.go", "func closechan("),
    ("runtime/select.go", "func selectgo("),
    ("sync/mutex.go", "func (m *Mutex) Lock("),
    ("sync/mutex.go", "func (m *Mutex) TryLock("),
    ("sync/rwmutex.go", "func (rw *RWMutex) RLock("),
    ("sync/waitgroup.go", "func (wg *WaitGroup) Add("),
];

/// A file, some text in it, and the replacement.
const REPLACEMENTS: &[(&str, &str, &str)] = &[
    ("runtime/proc.go", "newm(sysmon, nil, -1)", ""),
    ("runtime/proc.go", "\tgcenable()", "\tgcenable(); squallStart()"),
    ("runtime/proc.go", "\t// local runq", "\tsquallShuffle(pp)"),
    ("runtime/proc.go", "beforeIdle(now, pollUntil)", "squallIdle(pp, pollUntil)"),
    ("runtime/select.go", "cheaprandn(uint32(norder + 1))", "squallRand() % uint64(norder+1)"),
    // Copies of the environment would shift the addresses by which some maps are ordered.
    ("runtime/runtime1.go", "envs[i] = gostring(", "envs[i] = gostringnocopy("),
];

/// Returns the contents of the overlay's files, by their path in `source`, which is `GOROOT/src`.
/// Fails with the name of a file that this version of Go has changed too much.
pub(super) fn patched_files(source: &Path) -> Result<Files, &'static str> {
    let mut files: SortedMap<_, _> = SHIM.map(|(name, text)| (name, text.to_owned())).into();
    let mut edit = |name: &'static str,
                    change: &dyn Fn(&str) -> Option<String>|
     -> Result<(), &'static str> {
        let text = files.get(name).cloned().or_else(|| fs::read_to_string(source.join(name)).ok());
        files.insert(name, text.and_then(|text| change(&text)).ok_or(name)?);
        Ok(())
    };
    for (name, declaration, statement) in PROLOGUES {
        edit(name, &|text| with_prologue(text, declaration, statement))?;
    }
    for (name, declaration, statement) in OPTIONAL_PROLOGUES {
        edit(name, &|text| with_prologue(text, declaration, statement)).ok();
    }
    for (name, old, new) in REPLACEMENTS {
        edit(name, &|text| (text.matches(old).count() == 1).then(|| text.replace(old, new)))?;
    }
    Ok(files)
}

/// Returns the overlay for tests on the system-call layer. It adds preemption points, and shuffles
/// the run queues as `-race` does. A function that this version of Go has moved goes without.
pub(super) fn files_for_tests(source: &Path) -> Files {
    let point = (PREEMPTION.0, PREEMPTION.1.to_owned());
    let mut files = Files::from([point]);
    for (name, declaration) in PREEMPTED_FUNCTIONS {
        let package = if name.starts_with("runtime/") { "" } else { "squall." };
        let call = format!("{package}SquallPreemptionPoint()");
        let text = files.get(name).cloned().or_else(|| fs::read_to_string(source.join(name)).ok());
        let text = text.and_then(|it| with_prologue(&it, declaration, &call));
        files.extend(text.map(|it| (*name, it)));
    }
    if let Some(text) = files.get_mut("runtime/proc.go") {
        *text = text.replace("Scheduler = raceenabled", "Scheduler = true");
        // These statistics would make a print statement shift later clock readings.
        *text = text.replace("gp.tracking = true", "gp.tracking = false");
    }
    files
}

/// Adds the file hooks. A function that this version of Go has moved goes without.
pub(super) fn add_file_hooks(source: &Path, files: &mut Files) {
    files.insert(FILE_HOOK.0, FILE_HOOK.1.to_owned());

    // A shim holds the program's output until the end of the turn, and a mark must not overtake it.
    let (name, marks) = MARKS;
    let through_shim = files.contains_key("runtime/squall_turns.go").then(|| {
        with_prologue(marks, "func squallSend(", "squall.SquallSend(line); return")
            .expect("the file has that function")
    });
    files.insert(name, through_shim.unwrap_or_else(|| marks.to_owned()));

    for (name, declaration) in GO_FUNCTIONS {
        let call = match declaration.contains("(f *File)") {
            true if declaration.ends_with(" Write(") => {
                "if f == Stdout { defer squallAfterOutput() } \
                 else if f != Stderr { squallCheckpoint() }"
            }
            true => "if f != Stdout && f != Stderr { squallCheckpoint() }",
            false => "squallCheckpoint()",
        };
        let text = files.get(name).cloned().or_else(|| fs::read_to_string(source.join(name)).ok());
        files.extend(
            text.and_then(|it| with_prologue(&it, declaration, call)).map(|it| (*name, it)),
        );
    }
}

/// Inserts `statement` at the start of a function. It may call package runtime as `squall`.
pub(super) fn with_prologue(text: &str, declaration: &str, statement: &str) -> Option<String> {
    const IMPORT: &str = r#"; import squall "runtime""#;
    let start = text.find(&format!("\n{declaration}"))?;
    let (head, tail) = text.split_at(start + text[start..].find(" {")? + " {".len());
    let mut edited = format!("{head} {statement};{tail}");
    if statement.contains("squall.") && !text.contains(IMPORT) {
        let clause = text.find("\npackage ")? + 1;
        edited.insert_str(clause + text[clause..].find(['\r', '\n'])?, IMPORT);
    }
    Some(edited)
}
