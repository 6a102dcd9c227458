//! Follows the frame pointers of a Go program.

mod goroutines;
mod module;

use std::path::Path;
use std::time::SystemTime;

use squall_collections::SortedMap;
use squall_kernel::CallEffect;
use squall_runtimes::versions;

use self::goroutines::{Goroutines, system_stack};
use self::module::{Layout, Location, Module};
use super::process::{Mapping, Process, mappings, take_unsigned};
use super::{Detected, Runtime, SourceLine, Stack, UnsupportedRuntime};
use crate::attribution::{Executor, Strand, StrandId};

/// The header of `.go.buildinfo`; see `debug/buildinfo`.
const BUILD_INFO_MAGIC: &[u8] = b"\xff Go buildinf:";
const BUILD_INFO_ALIGNMENT: usize = 16;
const BUILD_INFO_BYTES: usize = 32;

/// An HTTP/1 client sends from the first method, while its caller waits in the second.
const HTTP_SENDER: &str = "net/http.(*persistConn).writeLoop";
const HTTP_CALLER: &str = "net/http.(*persistConn).roundTrip";
/// The caller's method is among this many innermost frames.
const WAITING_FRAMES_MAX: usize = 16;
/// The offsets from a frame pointer.
const RETURN_ADDRESS: u64 = 8;
const FIRST_ARGUMENT: u64 = 16;

struct Go {
    module: Module,
    goroutines: Option<Goroutines>,
    library_dir: String,
    /// The path of the main module, followed by a slash.
    main_module: String,
    built: Option<SystemTime>,
    /// The locations of the calls that have been seen, by their return addresses.
    calls: SortedMap<u64, Option<Vec<Location>>>,
}

pub(super) fn detect(process: &Process, maps: &str) -> Option<Detected> {
    // A database's shared memory is a writable file too, and is too large to search.
    let is_elf = |it: &Mapping<'_>| {
        it.is_start_of_file && process.array(it.addresses.start) == Some(*b"\x7fELF")
    };
    let mut programs = mappings(maps).filter(|it| !it.path.contains(".so")).filter(is_elf);

    programs.find_map(|program| {
        let data = mappings(maps).filter(|it| it.is_writable && it.path == program.path);
        let data = data.map(|it| it.addresses).reduce(|first, last| first.start..last.end)?;
        let bytes = process.available_bytes(data.start, data.end - data.start)?;

        let (version, main_module) = read_build_info(&bytes)?;
        let Some(layout) = parse_minor(&version).and_then(Layout::of) else {
            let runtime = UnsupportedRuntime::new(versions::Runtime::GO, &version);
            return Some(Detected::Unsupported(runtime));
        };

        let module = Module::find(process, layout, data.start, &bytes)?;
        Some(Detected::Readable(Box::new(Go {
            goroutines: Goroutines::find(process, &module.bss),
            library_dir: module.library_dir(process)?,
            module,
            main_module,
            built: modified(Path::new(program.path)),
            calls: SortedMap::new(),
        })))
    })
}

/// Returns the version of Go, such as `1.22.5`, and the prefix of the main module's files.
fn read_build_info(data: &[u8]) -> Option<(String, String)> {
    let index =
        data.chunks(BUILD_INFO_ALIGNMENT).position(|it| it.starts_with(BUILD_INFO_MAGIC))?;
    let mut rest = data.get(index * BUILD_INFO_ALIGNMENT + BUILD_INFO_BYTES..)?;
    let mut take_string = || {
        let length = usize::try_from(take_unsigned(&mut rest)?).ok()?;
        rest.split_off(..length).map(String::from_utf8_lossy)
    };

    // The toolchain may be `go1.22.5 X:boringcrypto`, or `devel go1.27-9c3f1e`.
    let toolchain = take_string()?;
    let version = toolchain.split(' ').find_map(|word| word.strip_prefix("go1."))?;

    let modules = take_string()?;
    let main = modules.lines().find_map(|line| line.strip_prefix("mod\t")?.split('\t').next());
    Some((format!("1.{version}"), format!("{}/", main.unwrap_or("."))))
}

/// Returns 22 for `1.22.5`. A pre-release, such as `1.22rc1`, has none.
fn parse_minor(version: &str) -> Option<u32> {
    version.split('.').nth(1)?.parse().ok()
}

fn modified(path: &Path) -> Option<SystemTime> {
    path.metadata().ok()?.modified().ok()
}

impl Runtime for Go {
    fn walk(
        &mut self,
        process: &Process,
        effect: &CallEffect,
        stack: &mut Stack<'_>,
    ) -> Option<()> {
        let innermost = self.innermost_frame(process, effect)?;
        let mut callee = String::new();
        for frame in process.frames(innermost) {
            for location in self.callers(process, frame)?.to_vec() {
                if self.is_own(&location) {
                    let line = self.find_source(&location, &callee, stack);
                    stack.push(line)?;
                }
                callee = location.function;
            }
        }
        Some(())
    }

    fn identify(&mut self, process: &Process, effect: &CallEffect) -> Option<Executor> {
        let frame = self.innermost_frame(process, effect)?;
        let goroutine = self.goroutines?.owner_of(process, frame)?;
        Some(Executor::Strands(vec![Strand::new(StrandId::Fiber(goroutine))]))
    }
}

impl Go {
    /// Returns the innermost frame of the goroutine on whose behalf a call is made.
    fn innermost_frame(&mut self, process: &Process, effect: &CallEffect) -> Option<u64> {
        let frame = match self.module.text.contains(&effect.instruction) {
            true => effect.frame,
            false => self.find_caller_of_c(process, effect.stack)?,
        };
        match self.receiver_of(HTTP_SENDER, process, frame, usize::MAX) {
            Some(connection) => self.find_http_caller(process, connection),
            None => Some(frame),
        }
    }

    /// Returns the locations to which a frame returns, innermost first.
    fn callers(&mut self, process: &Process, frame: u64) -> Option<&[Location]> {
        // The address follows the call, and may already belong to the next line.
        let address = process.word(frame + RETURN_ADDRESS)?;
        let locate = || self.module.locate(process, address - 1);
        self.calls.entry(address).or_insert_with(locate).as_deref()
    }

    /// Returns the receiver of a method that is among the `depth` innermost frames.
    fn receiver_of(
        &mut self,
        method: &str,
        process: &Process,
        innermost: u64,
        depth: usize,
    ) -> Option<u64> {
        let callee = process.frames(innermost).take(depth).find(|frame| {
            let caller = self.callers(process, *frame).and_then(<[_]>::last);
            caller.is_some_and(|it| it.function == method)
        })?;

        // An argument that is needed after a call is spilled into the caller's frame. On ARM64, a
        // frame pointer is at the bottom of its frame.
        let frame = process.word(callee)?;
        let base = if cfg!(target_arch = "aarch64") { process.word(frame)? } else { frame };
        process.word(base + FIRST_ARGUMENT)
    }

    /// Returns the innermost frame of the only goroutine that awaits a response on a connection.
    fn find_http_caller(&mut self, process: &Process, connection: u64) -> Option<u64> {
        let saved_frame = self.module.layout.saved_frame;
        let goroutines = self.goroutines?.list(process)?;
        let mut frames =
            goroutines.iter().filter_map(|it| process.word(it + saved_frame)).filter(|it| {
                self.receiver_of(HTTP_CALLER, process, *it, WAITING_FRAMES_MAX) == Some(connection)
            });

        let first = frames.next()?;
        frames.next().is_none().then_some(first)
    }

    /// Returns the innermost frame of the goroutine whose thread runs C code on this stack.
    fn find_caller_of_c(&self, process: &Process, stack: u64) -> Option<u64> {
        let is_caller = |it: &u64| system_stack(process, *it).is_some_and(|it| it.contains(&stack));
        let goroutine = self.goroutines?.list(process)?.into_iter().find(is_caller)?;
        process.word(goroutine + self.module.layout.saved_frame)
    }

    fn is_own(&self, Location { file, function, .. }: &Location) -> bool {
        let is_generated = !file.ends_with(".go")
            || file.contains("_cgo_")
            || [".gowrap", ".deferwrap"].iter().any(|wrapper| function.contains(wrapper));
        if is_generated || file.contains("@v") || file.contains("/vendor/") {
            return false;
        }

        match self.library_dir.as_str() {
            "" => file.starts_with(&self.main_module) || file.starts_with("./"),
            library => !file.starts_with(library),
        }
    }

    /// A source file may be newer than the program, or another one of the same name. Its text is
    /// then used only if the line names the function that was called.
    fn find_source(&self, location: &Location, callee: &str, stack: &mut Stack<'_>) -> SourceLine {
        let Location { file, line, .. } = location;
        let callee = callee.trim_end_matches("[...]").rsplit('.').next().unwrap_or_default();

        // A closure has no name, but its own line may have confirmed the file.
        let is_closure = callee.trim_start_matches("func").parse::<u32>().is_ok();
        let confirmed = stack.lines.last().and_then(|inner| inner.source.clone());
        let has_call = |line: &SourceLine| {
            if is_closure {
                return confirmed.is_some() && line.source == confirmed;
            }
            let words = line.text().unwrap_or_default();
            let mut words = words.split(|it: char| !it.is_alphanumeric() && it != '_');
            !callee.is_empty() && words.any(|word| word == callee)
        };

        let exact = stack.files.line(stack.cwd, file, *line);
        let edited = stack.files.locate(Path::new(file)).and_then(|real| modified(&real));
        if edited.is_some() && edited <= self.built || has_call(&exact) {
            return exact;
        }

        match stack.files.guess_line(stack.cwd, file, *line) {
            Some(guess) if has_call(&guess) => guess,
            _ => SourceLine { source: None, ..exact },
        }
    }
}
