//! The offsets in CPython's structures, from the headers of each version's 64-bit release build.

use super::super::process::Process;

/// In `_Py_DebugOffsets`, the flag of a build without the GIL, whose objects have another header.
const IS_FREE_THREADED: u64 = 16;
/// The minor version from which `_PyRuntime` begins with that structure.
pub(super) const FIRST_WITH_DEBUG_OFFSETS: u8 = 13;

#[derive(Clone, Copy)]
pub(super) struct Layout {
    pub(super) threads: Threads,
    pub(super) frame: Frame,
    pub(super) code: Code,
    /// The start of the characters in an ASCII string, and in any other.
    pub(super) characters: [u64; 2],
    pub(super) coroutines: Coroutines,
    /// The distance of an awaited coroutine from the end of its caller's stack of values.
    pub(super) awaited: u64,
    /// The offsets of a function's closure and of a tuple's items.
    pub(super) closure: u64,
    pub(super) tuple_items: u64,
    pub(super) attributes: Attributes,
}

/// The place of the values of an instance's attributes.
#[derive(Clone, Copy)]
pub(super) enum Attributes {
    /// They are in its dictionary.
    Dictionary,
    /// A pointer at this distance before the instance leads to them. Its lowest bit may be a tag.
    Separate(u64),
    /// They follow its header.
    Inline,
}

/// The offsets of a coroutine's frame, and of the stack of values in that frame.
#[derive(Clone, Copy)]
pub(super) enum Coroutines {
    /// The frame has a pointer to the stack's end.
    Pointer { frame: u64, end: u64 },
    /// The frame has a pointer to the stack's start, and a count.
    Depth { frame: u64, start: u64, depth: u64 },
    /// The coroutine contains the frame, which contains the stack.
    Inline { frame: u64, start: u64, depth: u64 },
    /// The coroutine contains the frame, which has a pointer to the stack's end.
    InlinePointer { frame: u64, end: u64 },
}

/// The path from `_PyRuntime` to each thread's innermost frame.
#[derive(Clone, Copy)]
pub(super) struct Threads {
    pub(super) interpreter: u64,
    pub(super) first: u64,
    pub(super) id: u64,
    pub(super) frame: u64,
    /// The offset of the frame in a `_PyCFrame`, if `frame` points to one.
    pub(super) c_frame: Option<u64>,
}

#[derive(Clone, Copy)]
pub(super) struct Frame {
    pub(super) caller: u64,
    pub(super) code: u64,
    pub(super) instruction: u64,
    pub(super) locals: u64,
}

#[derive(Clone, Copy)]
pub(super) struct Code {
    pub(super) flags: u64,
    pub(super) local_count: u64,
    pub(super) first_line: u64,
    pub(super) file: u64,
    pub(super) name: u64,
    pub(super) table: u64,
    pub(super) format: Format,
}

/// The encoding of a frame's instruction and of the table of lines.
#[derive(Clone, Copy)]
pub(super) enum Format {
    /// An offset in bytes, and `co_lnotab`.
    Increments,
    /// An index, and the table of PEP 626.
    Ranges,
    /// A pointer into the bytecode, which has this offset in the code, and the table of PEP 657.
    Locations(u64),
}

const V9: Layout = Layout {
    threads: Threads { interpreter: 32, first: 8, id: 176, frame: 24, c_frame: None },
    frame: Frame { caller: 24, code: 32, instruction: 104, locals: 360 },
    code: Code {
        flags: 36,
        local_count: 28,
        first_line: 40,
        file: 104,
        name: 112,
        table: 120,
        format: Format::Increments,
    },
    characters: [48, 72],
    coroutines: Coroutines::Pointer { frame: 16, end: 72 },
    awaited: 8,
    closure: 48,
    tuple_items: 24,
    attributes: Attributes::Dictionary,
};
const V10: Layout = Layout {
    frame: Frame { instruction: 96, locals: 352, ..V9.frame },
    code: Code { format: Format::Ranges, ..V9.code },
    coroutines: Coroutines::Depth { frame: 16, start: 64, depth: 80 },
    closure: 72,
    ..V9
};
const V11: Layout = Layout {
    threads: Threads { interpreter: 40, first: 16, id: 152, frame: 56, c_frame: Some(8) },
    frame: Frame { caller: 48, code: 32, instruction: 56, locals: 72 },
    code: Code {
        flags: 48,
        local_count: 80,
        first_line: 72,
        file: 112,
        name: 120,
        table: 136,
        format: Format::Locations(184),
    },
    coroutines: Coroutines::Inline { frame: 80, start: 72, depth: 64 },
    attributes: Attributes::Separate(32),
    ..V10
};
const V12: Layout = Layout {
    threads: Threads { interpreter: 40, first: 72, id: 136, frame: 56, c_frame: Some(0) },
    frame: Frame { caller: 8, code: 0, ..V11.frame },
    code: Code { first_line: 68, format: Format::Locations(192), ..V11.code },
    characters: [40, 56],
    coroutines: Coroutines::Inline { frame: 72, start: 72, depth: 64 },
    attributes: Attributes::Separate(24),
    ..V11
};

/// From here on, `threads` holds the positions of its offsets in `_Py_DebugOffsets`, because the
/// offsets themselves can change between patch releases.
const V13: Layout = Layout {
    threads: Threads { interpreter: 40, first: 72, id: 192, frame: 184, c_frame: None },
    code: Code { format: Format::Locations(200), ..V12.code },
    attributes: Attributes::Inline,
    ..V12
};
const V14: Layout = Layout {
    threads: Threads { id: 216, frame: 208, ..V13.threads },
    code: Code { format: Format::Locations(208), ..V12.code },
    frame: Frame { locals: 80, ..V12.frame },
    coroutines: Coroutines::InlinePointer { frame: 72, end: 64 },
    tuple_items: 32,
    ..V13
};
const V15: Layout = Layout { threads: Threads { id: 240, ..V14.threads }, awaited: 16, ..V14 };

impl Layout {
    /// Returns the layout of a version of Python.
    pub(super) const fn of(major: u8, minor: u8) -> Option<Self> {
        match (major, minor) {
            (3, 9) => Some(V9),
            (3, 10) => Some(V10),
            (3, 11) => Some(V11),
            (3, 12) => Some(V12),
            (3, 13) => Some(V13),
            (3, 14) => Some(V14),
            (3, 15) => Some(V15),
            _ => None,
        }
    }

    /// Reads the offsets of `threads` from the `_PyRuntime` at `runtime`.
    pub(super) fn with_debug_offsets(mut self, process: &Process, runtime: u64) -> Option<Self> {
        let Threads { interpreter, first, id, frame, .. } = &mut self.threads;
        for offset in [interpreter, first, id, frame] {
            *offset = process.word(runtime + *offset)?;
        }
        Some(self)
    }
}

/// Returns `None` unless `runtime` is the address of a `_Py_DebugOffsets`.
pub(super) fn is_free_threaded(process: &Process, runtime: u64) -> Option<bool> {
    if process.array(runtime)? != *b"xdebugpy" {
        return None;
    }
    Some(process.u32(runtime + IS_FREE_THREADED)? != 0)
}

#[cfg(test)]
mod tests {
    use squall_runtimes::versions::Runtime;

    use super::super::super::unsupported::listed_numbers;
    use super::*;

    #[test]
    fn the_layouts_are_those_of_the_table_of_versions() {
        let known = (0..100).filter(|minor| Layout::of(3, *minor).is_some());
        assert_eq!(known.map(u32::from).collect::<Vec<_>>(), listed_numbers(Runtime::PYTHON));
    }
}
