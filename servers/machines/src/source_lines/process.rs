//! The memory of a real process, and the ELF files that it has mapped.

use std::fs::{self, File};
use std::ops::Range;
use std::os::unix::fs::FileExt;

use object::read::elf::ElfFile64;
use object::{LittleEndian, Object, ObjectSegment, ObjectSymbol};
use squall_collections::SortedMap;

/// A longer read fails, and a larger executable is not searched for symbols.
const READ_BYTES_MAX: u64 = 64 << 20;
pub(super) const FILE_BYTES_MAX: u64 = 1 << 30;
/// Programs have no higher address. Below it, adding an offset cannot overflow.
const ADDRESS_MAX: u64 = 1 << 48;

pub(super) struct Process {
    id: u32,
    memory: File,
}

impl Process {
    /// Fails where a process may not read the memory of its descendants.
    pub(super) fn open(id: u32) -> Option<Self> {
        Some(Self { id, memory: File::open(format!("/proc/{id}/mem")).ok()? })
    }

    pub(super) fn maps(&self) -> Option<String> {
        let text = fs::read(format!("/proc/{}/maps", self.id)).ok()?;
        Some(String::from_utf8_lossy(&text).into_owned())
    }

    /// Reads up to `length` bytes, as far as they are mapped.
    pub(super) fn available_bytes(&self, address: u64, length: u64) -> Option<Vec<u8>> {
        let mut bytes = vec![0; usize::try_from(length.min(READ_BYTES_MAX)).ok()?];
        let count = self.memory.read_at(&mut bytes, address).ok()?;
        bytes.truncate(count);
        Some(bytes)
    }

    pub(super) fn bytes(&self, address: u64, length: u64) -> Option<Vec<u8>> {
        self.available_bytes(address, length).filter(|bytes| bytes.len() as u64 == length)
    }

    pub(super) fn array<const N: usize>(&self, address: u64) -> Option<[u8; N]> {
        let mut bytes = [0; N];
        self.memory.read_exact_at(&mut bytes, address).ok()?;
        Some(bytes)
    }

    pub(super) fn u32(&self, address: u64) -> Option<u32> {
        self.array(address).map(u32::from_le_bytes)
    }

    /// Reads a pointer or a length. Fails if it is zero or impossibly large.
    pub(super) fn word(&self, address: u64) -> Option<u64> {
        self.array(address).map(u64::from_le_bytes).filter(|it| is_address(*it))
    }

    /// Follows a chain of frame pointers, starting with `first`.
    pub(super) fn frames(&self, first: u64) -> impl Iterator<Item = u64> {
        let first = is_address(first).then_some(first);
        std::iter::successors(first, |frame| self.word(*frame)).take(super::FRAMES_MAX)
    }
}

pub(super) const fn is_address(value: u64) -> bool {
    0 < value && value < ADDRESS_MAX
}

/// Takes a number in LEB128 from the start of a table.
pub(super) fn take_unsigned(table: &mut &[u8]) -> Option<u64> {
    let mut reader = gimli::EndianSlice::new(table, gimli::LittleEndian);
    let value = gimli::leb128::read::unsigned(&mut reader).ok()?;
    *table = reader.slice();
    Some(value)
}

/// Takes a number in LEB128 whose sign is in zigzag encoding.
pub(super) fn take_signed(table: &mut &[u8]) -> Option<i64> {
    let value = take_unsigned(table)?;
    Some((value >> 1).cast_signed() ^ -(value & 1).cast_signed())
}

/// A line of `/proc/PID/maps`.
pub(super) struct Mapping<'a> {
    pub(super) addresses: Range<u64>,
    pub(super) is_writable: bool,
    pub(super) is_executable: bool,
    /// The position of its start in the file.
    pub(super) offset: u64,
    /// The file, or an empty string.
    pub(super) path: &'a str,
    pub(super) is_start_of_file: bool,
}

pub(super) fn mappings(maps: &str) -> impl Iterator<Item = Mapping<'_>> {
    let number = |text: &str| u64::from_str_radix(text, 16).ok();
    maps.lines().filter_map(move |line| {
        let mut fields = line.split(' ');
        let (start, end) = fields.next()?.split_once('-')?;
        let path = line.find('/').map_or("", |at| &line[at..]);
        let permissions = fields.next()?;
        let offset = number(fields.next()?)?;
        Some(Mapping {
            addresses: number(start)?..number(end)?,
            is_writable: permissions.contains('w'),
            is_executable: permissions.contains('x'),
            offset,
            is_start_of_file: offset == 0 && !path.is_empty(),
            path,
        })
    })
}

impl Mapping<'_> {
    /// Returns the rest of the file's name, if this is the start of a runtime's executable or
    /// library. For `python`, the rest of `libpython3.9.so` is `3.9.so`.
    pub(super) fn name_after(&self, runtime: &str) -> Option<&str> {
        if !self.is_start_of_file {
            return None;
        }
        self.path.rsplit('/').next()?.trim_start_matches("lib").strip_prefix(runtime)
    }

    /// Returns the addresses of the file's variables whose names have one of these prefixes.
    pub(super) fn variables(&self, prefixes: &[&str]) -> Option<SortedMap<String, Range<u64>>> {
        fs::metadata(self.path).ok().filter(|it| it.is_file() && it.len() <= FILE_BYTES_MAX)?;
        let contents = fs::read(self.path).ok()?;
        let file = ElfFile64::<LittleEndian>::parse(&*contents).ok()?;
        let bias = self.addresses.start.checked_sub(file.segments().next()?.address())?;

        let mut variables = SortedMap::new();
        for symbol in file.dynamic_symbols().chain(file.symbols()) {
            if symbol.kind() == object::SymbolKind::Data
                && symbol.is_definition()
                && let Ok(name) = symbol.name()
                && prefixes.iter().any(|prefix| name.starts_with(prefix))
            {
                let start = bias.checked_add(symbol.address()).filter(|it| is_address(*it))?;
                variables.insert(name.to_owned(), start..start.checked_add(symbol.size())?);
            }
        }
        Some(variables)
    }
}
