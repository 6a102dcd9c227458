//! Sets breakpoints in the code of a waiting process, through `/proc/PID/mem`.
//!
//! The original of a byte is read from the mapped file. A breakpoint that a child has inherited
//! from its parent can therefore be removed without any record of it.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;

use object::read::elf::ElfFile64;
use object::{LittleEndian, Object, ObjectSegment, ObjectSymbol, SymbolKind};
use squall_collections::{SortedMap, SortedSet};

use super::super::process::{FILE_BYTES_MAX, Process, mappings};
use super::functions::Function;

const INT3: u8 = 0xcc;

/// The offsets of SQLite's functions in each file that has been searched, by its path.
#[derive(Default)]
pub(super) struct Libraries(SortedMap<String, Vec<(u64, Function)>>);

impl Libraries {
    /// Returns the functions of every copy of SQLite in a process, by their addresses.
    pub(super) fn find_functions(&mut self, process: &Process) -> SortedMap<u64, Function> {
        let maps = process.maps().unwrap_or_default();
        let mut functions = SortedMap::new();
        for code in mappings(&maps).filter(|mapping| mapping.is_executable) {
            let search = || read_functions(code.path).unwrap_or_default();
            for (offset, function) in self.0.entry(code.path.to_owned()).or_insert_with(search) {
                let address =
                    offset.checked_sub(code.offset).map(|rest| code.addresses.start + rest);
                if let Some(address) = address.filter(|address| code.addresses.contains(address)) {
                    functions.insert(address, *function);
                }
            }
        }
        functions
    }
}

/// Returns `None` unless the file has the symbols that every statement needs.
fn read_functions(path: &str) -> Option<Vec<(u64, Function)>> {
    fs::metadata(path).ok().filter(|file| file.is_file() && file.len() <= FILE_BYTES_MAX)?;
    let contents = fs::read(path).ok()?;
    let file = ElfFile64::<LittleEndian>::parse(&*contents).ok()?;
    let to_offset = |address: u64| {
        file.segments().find_map(|segment| {
            let (start, length) = segment.file_range();
            start.checked_add(address.checked_sub(segment.address()).filter(|rest| *rest < length)?)
        })
    };

    let mut functions = Vec::new();
    for symbol in file.dynamic_symbols().chain(file.symbols()) {
        if symbol.kind() == SymbolKind::Text
            && symbol.is_definition()
            && let Some(function) = symbol.name().ok().and_then(Function::named)
        {
            functions.push((to_offset(symbol.address())?, function));
        }
    }
    let has = |needed: &Function| functions.iter().any(|(_, function)| function == needed);
    Function::ESSENTIAL.iter().all(has).then_some(functions)
}

/// The breakpoints of one process.
pub(super) struct Breakpoints {
    pub(super) process: Process,
    writable_memory: File,
    originals: SortedMap<u64, Option<u8>>,
    set: SortedSet<u64>,
}

impl Breakpoints {
    /// Fails on other architectures than x86-64, and without access to the process's memory.
    pub(super) fn open(id: u32) -> Option<Self> {
        if !cfg!(target_arch = "x86_64") {
            return None;
        }
        Some(Self {
            process: Process::open(id)?,
            writable_memory: File::options().write(true).open(format!("/proc/{id}/mem")).ok()?,
            originals: SortedMap::new(),
            set: SortedSet::new(),
        })
    }

    /// Returns `false` if the process has ended, or has loaded another program.
    pub(super) fn are_intact(&self) -> bool {
        self.set.first().is_none_or(|address| self.process.array(*address) == Some([INT3]))
    }

    /// Returns whether an address is in a file's code, and is not the program's own breakpoint.
    pub(super) fn is_possible(&mut self, address: u64) -> bool {
        self.original(address).is_some()
    }

    /// Removes a breakpoint that has been hit. Returns `false` if it is the program's own.
    pub(super) fn remove(&mut self, address: u64) -> bool {
        let Some(original) = self.original(address) else { return false };
        self.set.remove(&address);
        self.writable_memory.write_all_at(&[original], address).is_ok()
    }

    /// Sets the `wanted` breakpoints, and removes the others.
    pub(super) fn update(&mut self, wanted: &SortedSet<u64>) {
        for address in Vec::from_iter(self.set.difference(wanted).copied()) {
            self.remove(address);
        }
        for address in Vec::from_iter(wanted.difference(&self.set).copied()) {
            if self.is_possible(address)
                && self.writable_memory.write_all_at(&[INT3], address).is_ok()
            {
                self.set.insert(address);
            }
        }
    }

    fn original(&mut self, address: u64) -> Option<u8> {
        let process = &self.process;
        *self.originals.entry(address).or_insert_with(|| {
            let maps = process.maps()?;
            let code = mappings(&maps).find(|mapping| mapping.addresses.contains(&address))?;
            let mut original = [0];
            let offset = code.offset + (address - code.addresses.start);
            File::open(code.path).ok()?.read_exact_at(&mut original, offset).ok()?;

            // The file may have been replaced since it was mapped.
            let current = process.array(address)?;
            let is_same = current == original || current == [INT3];
            (code.is_executable && is_same && original != [INT3]).then_some(original[0])
        })
    }
}
