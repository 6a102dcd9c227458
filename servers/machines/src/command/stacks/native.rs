//! Unwinds a copy of a stack with the programs' `.eh_frame`, and finds its lines in their DWARF.

use std::fs;
use std::rc::Rc;

use gimli::{
    AArch64, BaseAddresses, CfaRule, Dwarf, EhFrame, EhFrameHdr, EndianRcSlice, LittleEndian,
    Register, RegisterRule, UnwindContext, UnwindSection, Vendor, X86_64,
};
use object::read::elf::ElfFile64;
use object::{Object, ObjectSection, ObjectSegment};
use squall_collections::SortedMap;
use squall_kernel::RawStack;

use super::Location;

/// Outer frames are left out, and so are the frames in a larger file.
const FRAMES_MAX: usize = 128;
const FILE_BYTES_MAX: u64 = 2 << 30;
const POINTER_BYTES: u8 = 8;
const IS_ARM64: bool = cfg!(target_arch = "aarch64");
const STACK_POINTER: Register = if IS_ARM64 { AArch64::SP } else { X86_64::RSP };
const FRAME_POINTER: Register = if IS_ARM64 { AArch64::X29 } else { X86_64::RBP };
const RETURN_ADDRESS: Register = if IS_ARM64 { AArch64::X30 } else { X86_64::RA };

type Bytes = EndianRcSlice<LittleEndian>;

/// The executables and libraries that have been opened, by their paths.
#[derive(Default)]
pub(crate) struct Modules(SortedMap<String, Option<Module>>);

struct Module {
    /// The offset in the file, the size and the address of each segment.
    segments: Vec<[u64; 3]>,
    bases: BaseAddresses,
    index: EhFrameHdr<Bytes>,
    frames: EhFrame<Bytes>,
    lines: Option<addr2line::Context<Bytes>>,
}

#[derive(Clone, Copy)]
struct Pointers {
    instruction: u64,
    stack: u64,
    frame: u64,
    /// The link register, which is known only in the innermost frame.
    link: Option<u64>,
}

impl Pointers {
    fn innermost(stack: &RawStack) -> Self {
        Self {
            instruction: stack.instruction,
            stack: stack.start,
            frame: stack.frame,
            link: Some(stack.link).filter(|it| *it != 0),
        }
    }
}

impl Modules {
    /// `maps` is the text of the process's `/proc/self/maps`.
    pub(super) fn unwind(&mut self, maps: &str, stack: &RawStack) -> Vec<Location> {
        let mut locations = Vec::new();
        let mut pointers = Pointers::innermost(stack);
        for _ in 0..FRAMES_MAX {
            // The address follows a call, and may already belong to the next line.
            let Some((module, address)) = self.find(maps, pointers.instruction.wrapping_sub(1))
            else {
                break;
            };
            module.add_locations(address, &mut locations);
            let Some(caller) = module.find_caller(address, pointers, stack) else { break };
            pointers = caller;
        }
        locations
    }

    /// Returns the frame pointer of the innermost code without `.eh_frame`, such as generated code.
    pub(crate) fn skip_native_frames(&mut self, maps: &str, stack: &RawStack) -> u64 {
        let frames = std::iter::successors(Some(Pointers::innermost(stack)), |own| {
            let (module, address) = self.find(maps, own.instruction.wrapping_sub(1))?;
            module.find_caller(address, *own, stack)
        });
        frames.take(FRAMES_MAX).last().map_or(stack.frame, |it| it.frame)
    }

    /// Returns the module at an address of the process, and its own address for that.
    fn find(&mut self, maps: &str, address: u64) -> Option<(&Module, u64)> {
        let number = |text: &str| u64::from_str_radix(text, 16).ok();
        let (path, offset) = maps.lines().find_map(|line| {
            let mut fields = line.split([' ', '-']);
            let addresses = number(fields.next()?)?..number(fields.next()?)?;
            let offset =
                number(line.split(' ').nth(2)?).filter(|_| addresses.contains(&address))?;
            Some((&line[line.find('/')?..], offset + (address - addresses.start)))
        })?;

        let module =
            self.0.entry(path.to_owned()).or_insert_with(|| Module::open(path)).as_ref()?;
        let mut segments = module.segments.iter();
        let [start, _, base] =
            segments.find(|[start, size, _]| offset.wrapping_sub(*start) < *size)?;
        Some((module, base.checked_add(offset - start)?))
    }
}

impl Module {
    fn open(path: &str) -> Option<Self> {
        fs::metadata(path).ok().filter(|it| it.is_file() && it.len() <= FILE_BYTES_MAX)?;
        let contents = fs::read(path).ok()?;
        let file = ElfFile64::<object::LittleEndian>::parse(&*contents).ok()?;
        let address = |name| file.section_by_name(name).map_or(0, |it| it.address());
        let section = |name| {
            let data = file.section_by_name(name).and_then(|it| it.uncompressed_data().ok());
            Bytes::new(Rc::from(data.unwrap_or_default()), LittleEndian)
        };

        let mut frames = EhFrame::from(section(".eh_frame"));
        frames.set_vendor(if IS_ARM64 { Vendor::AArch64 } else { Vendor::Default });
        let dwarf = Dwarf::load(|id| Ok::<_, gimli::Error>(section(id.name())));
        Some(Self {
            segments: file
                .segments()
                .map(|it| [it.file_range().0, it.file_range().1, it.address()])
                .collect(),
            bases: BaseAddresses::default()
                .set_eh_frame_hdr(address(".eh_frame_hdr"))
                .set_eh_frame(address(".eh_frame")),
            index: section(".eh_frame_hdr").into(),
            frames,
            lines: dwarf.and_then(addr2line::Context::from_dwarf).ok(),
        })
    }

    /// Adds the line at an address, and those of the inlined calls around it.
    fn add_locations(&self, address: u64, locations: &mut Vec<Location>) {
        let frames = self.lines.as_ref().map(|it| it.find_frames(address).skip_all_loads());
        let Some(Ok(mut frames)) = frames else { return };
        while let Ok(Some(frame)) = frames.next() {
            let name =
                frame.function.as_ref().and_then(|it| it.demangle().ok()).unwrap_or_default();
            if let Some((file, line)) = frame.location.and_then(|it| it.file.zip(it.line)) {
                locations.push(Location {
                    file: file.to_owned(),
                    line,
                    function: name.into_owned(),
                });
            }
        }
    }

    fn find_caller(&self, address: u64, own: Pointers, stack: &RawStack) -> Option<Pointers> {
        let Self { bases, frames, .. } = self;
        let index = self.index.parse(bases, POINTER_BYTES).ok();
        // A static executable may lack the index.
        let entry = match index.as_ref().and_then(|it| it.table()) {
            Some(table) => table.fde_for_address(frames, bases, address, EhFrame::cie_from_offset),
            None => frames.fde_for_address(bases, address, EhFrame::cie_from_offset),
        };
        // The C library has no entry for the system call in `clone`, which is a leaf.
        if let (Err(_), Some(instruction)) = (&entry, own.link) {
            return Some(Pointers { instruction, link: None, ..own });
        } else if entry.is_err() && !IS_ARM64 && own.stack == stack.start {
            let instruction = u64::from_le_bytes(*stack.bytes.first_chunk()?);
            return Some(Pointers {
                instruction,
                stack: own.stack + u64::from(POINTER_BYTES),
                ..own
            });
        }
        let mut context = UnwindContext::new();
        let row = entry.ok()?.unwind_info_for_address(frames, bases, &mut context, address).ok()?;

        let CfaRule::RegisterAndOffset { register, offset } = *row.cfa() else { return None };
        let top = match register {
            STACK_POINTER => own.stack.checked_add_signed(offset)?,
            FRAME_POINTER => own.frame.checked_add_signed(offset)?,
            _ => return None,
        };
        let saved = |register| {
            let RegisterRule::Offset(offset) = row.register(register)? else { return None };
            let at = top.checked_add_signed(offset)?.checked_sub(stack.start)?;
            Some(u64::from_le_bytes(*stack.bytes.get(usize::try_from(at).ok()?..)?.first_chunk()?))
        };
        Some(Pointers {
            instruction: saved(RETURN_ADDRESS).or(own.link)?,
            stack: top,
            frame: saved(FRAME_POINTER).unwrap_or(own.frame),
            link: None,
        })
    }
}
