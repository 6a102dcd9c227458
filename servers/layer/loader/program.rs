//! Maps an executable and its dynamic linker, and builds the first stack, as `execve` does.

use alloc::vec;
use alloc::vec::Vec;

use squall_kernel::Program;

use super::address_space::{
    self, MAP_ANONYMOUS, MAP_FIXED, MAP_NORESERVE, MAP_PRIVATE, PAGE_BYTES, READ_WRITE, STACK,
};
use super::arch;
use super::state::Machine;
use super::{system, vdso};

const ET_DYN: u64 = 3;
const PT_LOAD: u64 = 1;
const PT_INTERP: u64 = 3;
const HEADER_BYTES: u64 = 64;
const SEGMENT_BYTES: u64 = 56;
/// The entries of the auxiliary vector that a program inherits: the page size, the user and the
/// group, the CPU's features, the clock ticks, and the size of a signal frame.
const INHERITED: [u64; 9] = [6, 11, 12, 13, 14, 16, 17, 26, 51];
const AT_PHDR: u64 = 3;
const AT_PHENT: u64 = 4;
const AT_PHNUM: u64 = 5;
const AT_BASE: u64 = 7;
const AT_ENTRY: u64 = 9;
const AT_PLATFORM: u64 = 15;
const AT_SECURE: u64 = 23;
const AT_RANDOM: u64 = 25;
const AT_EXECFN: u64 = 31;
const AT_SYSINFO_EHDR: u64 = 33;
/// The arguments and the environment take a multiple of this, so that a small difference in them
/// does not move the stack.
const STRINGS_STEP: u64 = 256 << 10;
/// The stack moves by a random number of steps. A step is a multiple of any alignment that
/// compilers use, so that frames keep their sizes, which identify the sites of delays.
const STACK_RANDOM_BITS: u32 = 10;
const STACK_STEP: u64 = 64;

const NOT_LOADABLE: &str = "started a file that is not a 64-bit program for this computer";
const NO_MEMORY: &str = "started a program that does not fit in its address space";

/// An ELF file in memory.
#[derive(Default)]
struct Image {
    base: u64,
    entry: u64,
    /// The address and the number of its program headers.
    headers: [u64; 2],
    needs_linker: bool,
}

/// A program header.
struct Segment {
    kind: u64,
    protection: u64,
    offset: u64,
    address: u64,
    file_bytes: u64,
    memory_bytes: u64,
    alignment: u64,
}

fn field(bytes: &[u8], at: usize, size: usize) -> u64 {
    bytes[at..at + size].iter().rev().fold(0, |value, byte| value << 8 | u64::from(*byte))
}

fn read_at(fd: u64, offset: u64, length: u64) -> Result<Vec<u8>, &'static str> {
    let mut bytes = vec![0; length.min(1 << 20) as usize];
    let is_complete = bytes.len() as u64 == length && system::read_exact_at(fd, &mut bytes, offset);
    if is_complete { Ok(bytes) } else { Err(NOT_LOADABLE) }
}

fn map(args: [u64; 6]) -> Result<u64, &'static str> {
    u64::try_from(address_space::map(args)).map_err(|_| NO_MEMORY)
}

impl Segment {
    fn parse(bytes: &[u8]) -> Self {
        let [offset, address, file_bytes, memory_bytes, alignment] =
            [8, 16, 32, 40, 48].map(|at| field(bytes, at, 8));
        // ELF has the bits for reading and executing the other way round.
        let protection = u64::from(bytes[4].reverse_bits() >> 5);
        let kind = field(bytes, 0, 4);
        Self { kind, protection, offset, address, file_bytes, memory_bytes, alignment }
    }

    fn map(&self, fd: u64, base: u64) -> Result<(), &'static str> {
        let (start, flags) = (base + self.address, MAP_PRIVATE | MAP_FIXED);
        let (skew, filled) = (start % PAGE_BYTES, start + self.file_bytes);
        let mut rest = start - skew;
        if self.file_bytes > 0 {
            map([rest, skew + self.file_bytes, self.protection, flags, fd, self.offset - skew])?;
            rest = filled.next_multiple_of(PAGE_BYTES);
        }
        if self.memory_bytes > self.file_bytes && rest > filled {
            arch::write_memory(filled, &vec![0; (rest - filled) as usize]);
        }
        if let Some(length @ 1..) = (start + self.memory_bytes).checked_sub(rest) {
            map([rest, length, self.protection, flags | MAP_ANONYMOUS, u64::MAX, 0])?;
        }
        Ok(())
    }
}

/// Returns the ELF header and the program headers.
fn read_headers(fd: u64) -> Result<(Vec<u8>, Vec<Segment>), &'static str> {
    let header = read_at(fd, 0, HEADER_BYTES)?;
    if !header.starts_with(b"\x7fELF\x02") || field(&header, 18, 2) != arch::ELF_MACHINE {
        return Err(NOT_LOADABLE);
    }
    let (table, count) = (field(&header, 32, 8), field(&header, 56, 2));
    let segments = read_at(fd, table, count * SEGMENT_BYTES)?;
    Ok((header, segments.chunks(SEGMENT_BYTES as usize).map(Segment::parse).collect()))
}

/// Returns the path of the dynamic linker that an executable asks for.
pub(super) fn dynamic_linker(fd: u64) -> Option<Vec<u8>> {
    let (_, segments) = read_headers(fd).ok()?;
    let segment = segments.iter().find(|segment| segment.kind == PT_INTERP)?;
    let path = read_at(fd, segment.offset, segment.file_bytes).ok()?;
    path.split(|byte| *byte == 0).next().map(<[u8]>::to_vec)
}

fn map_image(fd: u64) -> Result<Image, &'static str> {
    let (header, segments) = read_headers(fd)?;
    let table = field(&header, 32, 8);
    let count = segments.len() as u64;
    let loaded = || segments.iter().filter(|segment| segment.kind == PT_LOAD);
    let mut image = Image::default();
    if field(&header, 16, 2) == ET_DYN {
        let end = loaded().map(|it| it.address + it.memory_bytes).max().ok_or(NOT_LOADABLE)?;
        let alignment = loaded().map(|it| it.alignment).fold(PAGE_BYTES, u64::max);
        let reserved = map([0, end + alignment, 0, MAP_PRIVATE | MAP_ANONYMOUS, u64::MAX, 0])?;
        image.base = reserved.next_multiple_of(alignment);
    }
    image.entry = image.base + field(&header, 24, 8);
    for segment in loaded() {
        segment.map(fd, image.base)?;
        if (segment.offset..segment.offset + segment.file_bytes).contains(&table) {
            image.headers = [image.base + segment.address + table - segment.offset, count];
        }
    }
    image.needs_linker = segments.iter().any(|segment| segment.kind == PT_INTERP);
    Ok(image)
}

/// Replaces the process's memory. Returns the first instruction's address and the stack pointer.
pub(super) fn load(program: &Program, machine: &Machine) -> Result<(u64, u64), &'static str> {
    address_space::clear();
    address_space::randomize(program.layout);
    let image = map_image(program.fd)?;
    let mut linker = Image { entry: image.entry, ..Image::default() };
    if image.needs_linker {
        let fd = program.linker_fd.ok_or("started a program whose dynamic linker is missing")?;
        linker = map_image(fd)?;
    }
    let mut auxiliary = vec![
        [AT_SYSINFO_EHDR, vdso::address()],
        [AT_PHDR, image.headers[0]],
        [AT_PHENT, SEGMENT_BYTES],
        [AT_PHNUM, image.headers[1]],
        [AT_BASE, linker.base],
        [AT_ENTRY, image.entry],
        [AT_SECURE, 0],
    ];
    for &[key, value] in machine.auxiliary.iter().filter(|entry| INHERITED.contains(&entry[0])) {
        auxiliary.push([key, arch::restrict_auxiliary_value(key, value)]);
    }
    system::set_process_name(program.path.rsplit(|byte| *byte == b'/').next().unwrap_or_default());
    Ok((linker.entry, build_stack(program, auxiliary)?))
}

fn build_stack(program: &Program, mut auxiliary: Vec<[u64; 2]>) -> Result<u64, &'static str> {
    address_space::map_exactly(STACK, READ_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE)
        .map_err(|_| NO_MEMORY)?;
    let all = program.args.iter().chain(&program.env).chain([&program.path]);
    let size: u64 = all.map(|text| text.len() as u64 + 9).sum();
    let reserved = (size + PAGE_BYTES).next_multiple_of(STRINGS_STEP);
    let (strings_start, mut strings) = (STACK.end - reserved, Vec::new());
    let mut add = |text: &[u8]| {
        strings.extend([text, &[0]].concat());
        strings_start + (strings.len() - text.len() - 1) as u64
    };
    auxiliary
        .extend([[AT_RANDOM, add(&program.random)], [AT_PLATFORM, add(arch::NAME.as_bytes())]]);
    let mut words = vec![program.args.len() as u64];
    for list in [&program.args, &program.env] {
        words.extend(list.iter().map(|text| add(text)));
        words.push(0);
    }
    auxiliary.extend([[AT_EXECFN, add(&program.path)], [0, 0]]);
    words.extend(auxiliary.as_flattened());
    let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
    let gap = (program.layout >> (u64::BITS - STACK_RANDOM_BITS)) * STACK_STEP;
    let top = strings_start - gap - (bytes.len() as u64).next_multiple_of(4 * PAGE_BYTES);
    let is_written = arch::write_memory(strings_start, &strings) && arch::write_memory(top, &bytes);
    if is_written { Ok(top) } else { Err(NO_MEMORY) }
}
