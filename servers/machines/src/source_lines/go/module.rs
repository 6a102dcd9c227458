//! Reads the tables from which Go makes its own tracebacks, which a stripped executable has too.
//! The names are those of `runtime/symtab.go`.

use std::ops::Range;

use super::super::FRAMES_MAX;
use super::super::process::{Process, is_address, take_signed, take_unsigned};

/// The offsets in `moduledata`.
const FUNCTION_NAMES: u64 = 8;
const UNITS: u64 = 32;
const FILE_NAMES: u64 = 56;
const VALUE_TABLES: u64 = 80;
const FUNCTIONS: u64 = 104;
const FUNCTION_INDEX: u64 = 128;
const TEXT: u64 = 176;
const BSS: u64 = 224;
/// The offsets in `pcHeader`, and a bound on its padded size.
const INSTRUCTION_BYTES: u64 = 6;
const HEADER_NAMES: u64 = 32;
const HEADER_BYTES_MAX: u64 = 256;
/// The offsets in `_func`.
const NAME: u64 = 4;
const FILE_TABLE: u64 = 20;
const LINE_TABLE: u64 = 24;
const TABLE_COUNT: u64 = 28;
const UNIT: u64 = 32;
/// `PCDATA_InlTreeIndex` and `FUNCDATA_InlTree`.
const INLINE_TABLE: u64 = 2;
const INLINE_TREE: u64 = 3;

/// An instruction whose name or table is longer gets no line.
const NAME_BYTES_MAX: u64 = 4_096;
const TABLE_BYTES_MAX: u64 = 64 << 10;

/// The sizes and offsets that depend on the version.
#[derive(Clone, Copy)]
pub(super) struct Layout {
    magic: u32,
    /// `moduledata.gofunc`.
    function_data: u64,
    function_bytes: u64,
    /// The size of `inlinedCall`, and its fields.
    call_bytes: u64,
    call_name: u64,
    call_parent: u64,
    /// `g.sched.bp`.
    pub(super) saved_frame: u64,
}

const V22: Layout = Layout {
    magic: 0xffff_fff1,
    function_data: 320,
    function_bytes: 44,
    call_bytes: 16,
    call_name: 4,
    call_parent: 8,
    saved_frame: 104,
};

impl Layout {
    /// Returns the layout of Go 1.`minor`.
    pub(super) const fn of(minor: u32) -> Option<Self> {
        match minor {
            22..=24 => Some(V22),
            25 | 26 => Some(Self { saved_frame: 96, ..V22 }),
            27 => Some(Self { function_data: 344, saved_frame: 96, ..V22 }),
            _ => None,
        }
    }
}

/// A frame of a traceback.
#[derive(Clone)]
pub(super) struct Location {
    pub(super) function: String,
    pub(super) file: String,
    pub(super) line: u32,
}

pub(super) struct Module {
    pub(super) layout: Layout,
    pub(super) text: Range<u64>,
    pub(super) bss: Range<u64>,
    /// The address of `moduledata`.
    address: u64,
    instruction_bytes: u64,
    /// For each function, in order, the offsets of its first instruction and of its `_func`.
    index: Vec<[u32; 2]>,
}

impl Module {
    /// Searches a copy of the program's data, which begins at the address `start`.
    pub(super) fn find(process: &Process, layout: Layout, start: u64, data: &[u8]) -> Option<Self> {
        // `moduledata` begins with pointers to the header, and to the names that follow that.
        let is_module = |pair: &[[u8; 8]]| {
            let header = u64::from_le_bytes(pair[0]);
            let distance = u64::from_le_bytes(pair[1]).wrapping_sub(header);
            is_address(header)
                && (HEADER_NAMES..HEADER_BYTES_MAX).contains(&distance)
                && process.u32(header) == Some(layout.magic)
                && process.word(header + HEADER_NAMES) == Some(distance)
        };
        let address = start + 8 * data.as_chunks().0.windows(2).position(is_module)? as u64;

        let field = |offset: u64| process.word(address + offset);
        let index = process.bytes(field(FUNCTION_INDEX)?, 8 * field(FUNCTION_INDEX + 8)?)?;
        let pairs = index.as_chunks::<4>().0.as_chunks::<2>().0;
        let [instruction_bytes] = process.array(field(0)? + INSTRUCTION_BYTES)?;
        Some(Self {
            layout,
            text: field(TEXT)?..field(TEXT + 8)?,
            bss: field(BSS)?..field(BSS + 8)?,
            address,
            instruction_bytes: instruction_bytes.into(),
            index: pairs.iter().map(|pair| pair.map(u32::from_le_bytes)).collect(),
        })
    }

    /// Returns the directory of the standard library, which is empty with `-trimpath`.
    pub(super) fn library_dir(&self, process: &Process) -> Option<String> {
        let names = self.address + FILE_NAMES;
        let names = process.bytes(process.word(names)?, process.word(names + 8)?)?;
        let names = String::from_utf8_lossy(&names);
        names.split('\0').find_map(|it| it.strip_suffix("runtime/proc.go")).map(str::to_owned)
    }

    /// Returns the location of an instruction, and then those of the inlined calls around it.
    pub(super) fn locate(&self, process: &Process, instruction: u64) -> Option<Vec<Location>> {
        let field = |offset: u64| process.word(self.address + offset);
        let number = |address: u64| process.u32(address).map(u64::from);
        let string = |table: u64, offset: u64| {
            let bytes = process.available_bytes(field(table)? + offset, NAME_BYTES_MAX)?;
            Some(std::ffi::CStr::from_bytes_until_nul(&bytes).ok()?.to_str().ok()?.to_owned())
        };

        // The last entry only marks the end of the code.
        let in_text = instruction.checked_sub(self.text.start)?;
        let next = self.index.partition_point(|[entry, _]| u64::from(*entry) <= in_text);
        self.index.get(next)?;
        let [entry, function] = self.index[next.checked_sub(1)?].map(u64::from);
        let function = field(FUNCTIONS)? + function;
        let tables = function + self.layout.function_bytes;
        let table_count = number(function + TABLE_COUNT)?;

        let mut locations = Vec::new();
        let mut offset = in_text - entry;
        for _ in 0..FRAMES_MAX {
            let value = |table: u64| self.look_up(process, number(table)?, offset);
            let file = number(function + UNIT)? + u64::from(value(function + FILE_TABLE)?);
            let file = string(FILE_NAMES, number(field(UNITS)? + 4 * file)?)?;
            let line = value(function + LINE_TABLE)?;

            let has_table = table_count > INLINE_TABLE;
            let Some(call) = has_table.then(|| value(tables + 4 * INLINE_TABLE)).flatten() else {
                let function = string(FUNCTION_NAMES, number(function + NAME)?)?;
                locations.push(Location { function, file, line });
                return Some(locations);
            };

            let tree = number(tables + 4 * (table_count + INLINE_TREE))?;
            let tree = field(self.layout.function_data)? + tree;
            let call = tree + u64::from(call) * self.layout.call_bytes;
            let function = string(FUNCTION_NAMES, number(call + self.layout.call_name)?)?;
            locations.push(Location { function, file, line });
            offset = number(call + self.layout.call_parent)?;
        }
        None
    }

    /// Returns a table's value at an offset in its function, unless it is negative; see `pcvalue`.
    fn look_up(&self, process: &Process, table: u64, offset: u64) -> Option<u32> {
        if table == 0 {
            return None;
        }
        let start = process.word(self.address + VALUE_TABLES)? + table;
        let bytes = process.available_bytes(start, TABLE_BYTES_MAX)?;

        let mut rest = bytes.as_slice();
        let mut value = -1_i64;
        let mut end = 0_u64;
        while end <= offset {
            // Only the first change can be zero without ending the table.
            value = value.checked_add(take_signed(&mut rest).filter(|it| *it != 0 || end == 0)?)?;
            end =
                end.checked_add(take_unsigned(&mut rest)?.checked_mul(self.instruction_bytes)?)?;
        }
        u32::try_from(value).ok()
    }
}

#[cfg(test)]
mod tests {
    use squall_runtimes::versions::Runtime;

    use super::super::super::unsupported::listed_numbers;
    use super::*;

    #[test]
    fn the_layouts_are_those_of_the_table_of_versions() {
        let known: Vec<_> = (0..100).filter(|minor| Layout::of(*minor).is_some()).collect();
        assert_eq!(known, listed_numbers(Runtime::GO));
    }
}
