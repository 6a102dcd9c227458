//! Reads CPython's list of frames. A running coroutine or greenlet is on its thread's list.

mod layouts;
mod tables;
mod tasks;

use std::collections::BTreeMap;
use std::iter::successors;
use std::path::Path;

use squall_kernel::CallEffect;
use squall_runtimes::versions;

use self::layouts::{FIRST_WITH_DEBUG_OFFSETS, Format, Layout, is_free_threaded};
use self::tasks::Tasks;
use super::files::read_text;
use super::process::{Process, mappings};
use super::{Detected, FRAMES_MAX, Runtime, Stack, UnsupportedRuntime};

/// The offsets that all known versions share.
const OBJECT_TYPE: u64 = 8;
const OBJECT_LENGTH: u64 = 16;
const TYPE_NAME: u64 = 24;
const BYTES_DATA: u64 = 32;
const STRING_STATE: u64 = 32;
const NEXT_THREAD: u64 = 8;
/// The bits of a reference that may hold flags.
const REFERENCE_TAG: u64 = 3;
const FINAL_RELEASE: u8 = 0xf0;

/// A `pthread_t` equals the thread pointer on x86-64, and is less than this far below it on ARM64.
const THREAD_BYTES_MAX: u64 = 4_096;
/// Further threads, and frames with longer names, get no lines.
const THREADS_MAX: usize = 8_192;
const NAME_CHARS_MAX: u64 = 4_096;

const LIBRARY_DIRS: [&str; 3] = ["/lib/python3", "/lib64/python3", "/site-packages/"];
/// These run work that their callers have not asked for, such as sending another task's buffer.
const DISPATCHING_FUNCTIONS: [&str; 5] =
    ["run_forever", "run_until_complete", "serve_forever", "mainLoop", "__del__"];
const DISPATCHING_FILES: [&str; 4] =
    ["/asyncio/runners.py", "/uvloop/__init__.py", "/trio/_core/_run.py", "/weakref.py"];

struct Python {
    /// The address of `_PyRuntime`.
    runtime: u64,
    layout: Layout,
    /// Whether each file belongs to the application.
    own_files: BTreeMap<String, bool>,
}

pub(super) fn detect(process: &Process, maps: &str) -> Option<Detected> {
    let unsupported = |version: &str| {
        Some(Detected::Unsupported(UnsupportedRuntime::new(versions::Runtime::PYTHON, version)))
    };

    mappings(maps).find_map(|mapping| {
        let name = mapping.name_after("python")?;
        let variables = mapping.variables(&["_PyRuntime", "Py_Version"])?;

        // Before Python 3.11, only the file's name has the version.
        let [release, _, minor, major] = match variables.get("Py_Version") {
            Some(version) => process.array(version.start)?,
            None => parse_version(name)?,
        };
        if release != FINAL_RELEASE {
            return unsupported(&format!("{major}.{minor} as a pre-release"));
        }
        let Some(mut layout) = Layout::of(major, minor) else {
            return unsupported(&format!("{major}.{minor}"));
        };

        // An executable may only load the library that has the interpreter.
        let runtime = variables.get("_PyRuntime")?.start;
        if minor >= FIRST_WITH_DEBUG_OFFSETS {
            if is_free_threaded(process, runtime)? {
                return unsupported(&format!("{major}.{minor} without the GIL"));
            }
            layout = layout.with_debug_offsets(process, runtime)?;
        }
        Some(Detected::Readable(Box::new(Python { runtime, layout, own_files: BTreeMap::new() })))
    })
}

/// Converts the end of a file's name, such as `3.7m.so`, to the bytes of `Py_Version`.
fn parse_version(name: &str) -> Option<[u8; 4]> {
    let mut numbers = name.split(|letter: char| !letter.is_ascii_digit());
    let major = numbers.next()?.parse().ok()?;
    let minor = numbers.next()?.parse().ok()?;
    Some([FINAL_RELEASE, 0, minor, major])
}

impl Runtime for Python {
    fn walk(
        &mut self,
        process: &Process,
        effect: &CallEffect,
        stack: &mut Stack<'_>,
    ) -> Option<()> {
        let layout = self.layout;
        let innermost = self.innermost_frame(process, effect.thread_pointer);
        let frames = successors(innermost, |frame| process.word(frame + layout.frame.caller));
        let frames: Vec<_> = frames.take(FRAMES_MAX).collect();
        self.add_lines(process, &frames, stack)?;
        if !stack.lines.is_empty() {
            return Some(());
        }

        let tasks = Tasks { process, layout: layout.coroutines? };
        let mut task = tasks.find_running(effect.stack, &frames)?;
        for _ in 0..FRAMES_MAX {
            task = tasks.waiter_of(task)?;
            self.add_lines(process, &tasks.frames(task), stack)?;
        }
        Some(())
    }
}

impl Python {
    fn add_lines(
        &mut self,
        process: &Process,
        frames: &[u64],
        stack: &mut Stack<'_>,
    ) -> Option<()> {
        let layout = self.layout;
        for &frame in frames {
            // A call from C leaves a frame without code.
            let code = process.word(frame + layout.frame.code)? & !REFERENCE_TAG;
            if !has_type(process, code, "code") {
                continue;
            }

            let file = self.read_string(process, code + layout.code.file)?;
            let function = self.read_string(process, code + layout.code.name)?;
            let is_own = self.own_files.entry(file.clone());
            if *is_own.or_insert_with(|| is_own_file(&file, stack)) {
                let line = stack.files.line(stack.cwd, &file, self.line(process, frame, code)?);

                // An event loop that is written in C has no frame of its own.
                let text = line.text().unwrap_or_default();
                let runs_loop = DISPATCHING_FUNCTIONS.iter().any(|name| text.contains(name));
                if runs_loop || function == "<module>" && !stack.lines.is_empty() {
                    break;
                }
                stack.push(line)?;
            } else if DISPATCHING_FUNCTIONS.contains(&&*function)
                || DISPATCHING_FILES.iter().any(|end| file.ends_with(end))
            {
                break;
            }
        }
        Some(())
    }

    fn innermost_frame(&self, process: &Process, thread_pointer: u64) -> Option<u64> {
        let layout = self.layout.threads;
        let first = process.word(process.word(self.runtime + layout.interpreter)? + layout.first);
        let threads = successors(first, |thread| process.word(thread + NEXT_THREAD));

        // A thread that has not started yet may have its creator's ID, but it has no frame.
        threads.take(THREADS_MAX).find_map(|thread| {
            if thread_pointer.checked_sub(process.word(thread + layout.id)?)? >= THREAD_BYTES_MAX {
                return None;
            }
            let frame = process.word(thread + layout.frame)?;
            layout.c_frame.map_or(Some(frame), |offset| process.word(frame + offset))
        })
    }

    fn line(&self, process: &Process, frame: u64, code: u64) -> Option<u32> {
        let layout = self.layout.code;
        let table = process.word(code + layout.table)?;
        let table =
            process.bytes(table + BYTES_DATA, process.u32(table + OBJECT_LENGTH)?.into())?;

        let instruction = frame + self.layout.frame.instruction;
        let index = || u64::try_from(process.u32(instruction)?.cast_signed()).ok();
        let distance = match layout.format {
            Format::Increments => tables::search_increments(&table, index()?),
            Format::Ranges => tables::search_ranges(&table, index()? * tables::INSTRUCTION_BYTES)?,
            Format::Locations(bytecode) => {
                let offset = process.word(instruction)?.checked_sub(code + bytecode)?;
                tables::search_locations(&table, offset)?
            }
        };
        u32::try_from(i64::from(process.u32(code + layout.first_line)?) + distance).ok()
    }

    /// Reads the `str` to which a field refers; see PEP 393.
    fn read_string(&self, process: &Process, field: u64) -> Option<String> {
        const IS_COMPACT: u8 = 1 << 5;
        const IS_ASCII: u8 = 1 << 6;

        let string = process.word(field)?;
        let length = u64::from(process.u32(string + OBJECT_LENGTH)?);
        let [state] = process.array(string + STRING_STATE)?;
        let width = state >> 2 & 7;
        if length > NAME_CHARS_MAX || state & IS_COMPACT == 0 || ![1, 2, 4].contains(&width) {
            return None;
        }

        let [ascii, other] = self.layout.characters;
        if state & IS_ASCII != 0 {
            return String::from_utf8(process.bytes(string + ascii, length)?).ok();
        }
        let bytes = process.bytes(string + other, length * u64::from(width))?;
        let to_number = |it: &[u8]| it.iter().rfold(0, |high, low| high << 8 | u32::from(*low));
        bytes.chunks(width.into()).map(to_number).map(char::from_u32).collect()
    }
}

fn has_type(process: &Process, object: u64, expected: &str) -> bool {
    let name = process.word(object + OBJECT_TYPE).and_then(|it| process.word(it + TYPE_NAME));
    let name = name.and_then(|it| process.bytes(it, expected.len() as u64 + 1));
    name.is_some_and(|it| it.strip_suffix(b"\0") == Some(expected.as_bytes()))
}

fn is_own_file(file: &str, stack: &Stack<'_>) -> bool {
    // A compiled template has the name of its source, but other line numbers.
    let is_source = match Path::new(file).extension() {
        Some(extension) => extension == "py",
        None => !file.contains("/bin/"),
    };
    if !is_source || file.starts_with('<') || LIBRARY_DIRS.iter().any(|dir| file.contains(dir)) {
        return false;
    }
    stack.files.locate(&stack.cwd.join(file)).is_some_and(|real| !is_installed(&real))
}

/// Returns whether a package lists the file. `pip install --target` accepts any directory.
fn is_installed(real: &Path) -> bool {
    real.ancestors().skip(1).any(|dir| {
        let start = format!("{},", real.strip_prefix(dir).unwrap_or(real).display());
        let entries = dir.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
        entries
            .filter(|path| path.extension().is_some_and(|it| it == "dist-info"))
            .filter_map(|package| read_text(&package.join("RECORD")))
            .any(|record| {
                record.contains(&start) && record.lines().any(|it| it.starts_with(&start))
            })
    })
}
