//! The memory of one process in a snapshot: its mappings, and the pages that no file holds.

use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;

use squall_kernel::Relocation;

use super::super::address_space::{
    self, HEAP, LOADER, MAP_ANONYMOUS, MAP_FIXED, MAP_NORESERVE, MAP_PRIVATE, MAP_SHARED,
    PAGE_BYTES, READ_WRITE,
};
use super::super::arch::{
    MADV_WIPEONFORK, MADVISE, MINCORE, MMAP, MPROTECT, UMASK, call, plain_call,
};
use super::super::state::PROCESS;
use super::super::{system, vdso};
use super::Result;
use super::files::{DELETED, FileName, O_RDWR, SavedFiles};
use super::image_file::{Descriptor, Extent, ImageFile, checked};

const PROT_READ: u64 = 1;
const MADV_POPULATE_WRITE: u64 = 23;
/// The bits of an entry in `pagemap`: present or swapped out, and backed by a file.
const PAGE_EXISTS: u64 = 3 << 62;
const PAGE_HAS_FILE: u64 = 1 << 61;
/// The number of pages whose states are read at once.
const BATCH_PAGES: usize = 2_048;
/// The limit on a mapping that is searched for used pages. A larger one prevents the snapshot.
const SEARCHED_BYTES_MAX: u64 = 256 << 30;

pub(super) struct SavedProcess {
    pub(super) id: u32,
    name: [u8; 16],
    umask: u64,
    cursors: [u64; 2],
    regions: Vec<Region>,
}

/// An entry of `/proc/self/smaps`.
#[derive(Default)]
struct Region {
    addresses: Range<u64>,
    protection: u64,
    flags: u64,
    file: Option<FileName>,
    offset: u64,
    may_write: bool,
    wipes_on_fork: bool,
    has_private_pages: bool,
    has_swapped_pages: bool,
    extents: Vec<Extent>,
}

impl SavedProcess {
    /// Saves the calling process.
    pub(super) fn save(files: &mut SavedFiles, image: &mut ImageFile) -> Result<Self> {
        let mut regions = read_regions()?;
        regions
            .retain(|it| it.addresses.end <= HEAP.start && !LOADER.contains(&it.addresses.start));
        let page_map = Descriptor::open(b"/proc/self/pagemap", 0)?;
        for region in &mut regions {
            region.save(&page_map, files, image)?;
        }
        let name = system::process_name();
        let umask = plain_call(UMASK, [0]) as u64;
        plain_call(UMASK, [umask]);
        let cursors = address_space::cursors();
        Ok(Self { id: PROCESS.get() as u32, name, umask, cursors, regions })
    }

    /// Turns the calling process, which has no program yet, into this one.
    pub(super) fn restore(&self, image: u64, files: &SavedFiles, moved: &Relocation) -> Result {
        address_space::clear();
        address_space::set_cursors(self.cursors);
        vdso::address();
        for region in &self.regions {
            region.restore(image, files, moved)?;
        }
        system::set_process_name(&self.name);
        plain_call(UMASK, [self.umask]);
        Ok(())
    }
}

fn read_regions() -> Result<Vec<Region>> {
    let file = Descriptor::open(b"/proc/self/smaps", 0)?;
    let mut regions: Vec<Region> = Vec::new();
    let mut buffer = vec![0; 16 << 10];
    let mut line = Vec::new();
    loop {
        let count = checked(system::read(file.0, &mut buffer))?;
        if count == 0 {
            return Ok(regions);
        }
        for piece in buffer[..count as usize].split_inclusive(|byte| *byte == b'\n') {
            line.extend_from_slice(piece);
            if line.pop_if(|byte| *byte == b'\n').is_none() {
                continue;
            }
            match regions.last_mut().filter(|_| line.first().is_some_and(u8::is_ascii_uppercase)) {
                Some(region) => region.add_detail(&line),
                None => regions.push(Region::parse(&line).ok_or("has an unknown kind of mapping")?),
            }
            line.clear();
        }
    }
}

impl Region {
    fn parse(line: &[u8]) -> Option<Self> {
        let number = |text, radix| u64::from_str_radix(str::from_utf8(text).ok()?, radix).ok();
        let mut fields = line.splitn(6, |byte| *byte == b' ');
        let mut bounds = fields.next()?.split(|byte| *byte == b'-');
        let addresses = number(bounds.next()?, 16)?..number(bounds.next()?, 16)?;
        let access = fields.next()?;
        let offset = number(fields.next()?, 16)?;
        let inode = number(fields.nth(1)?, 10)?;
        let path = fields.next().unwrap_or_default().trim_ascii_start();
        Some(Self {
            addresses,
            protection: (0..3).filter(|bit| access[*bit] != b'-').map(|bit| 1 << bit).sum(),
            flags: if access.ends_with(b"s") { MAP_SHARED } else { MAP_PRIVATE },
            file: path.starts_with(b"/").then(|| FileName { path: path.to_vec(), inode }),
            offset,
            ..Self::default()
        })
    }

    fn add_detail(&mut self, line: &[u8]) {
        let is_nonzero = |name: &[u8]| line.starts_with(name) && !line.ends_with(b" 0 kB");
        self.has_swapped_pages |= is_nonzero(b"Swap:");
        self.has_private_pages |= is_nonzero(b"Anonymous:") || self.has_swapped_pages;
        if let Some(flags) = line.strip_prefix(b"VmFlags:") {
            let has = |name: &[u8]| flags.split(|byte| *byte == b' ').any(|flag| flag == name);
            self.may_write = has(b"mw");
            self.wipes_on_fork = has(b"wf");
            self.flags |= if has(b"nr") { MAP_NORESERVE } else { 0 };
        }
    }

    const fn length(&self) -> u64 {
        self.addresses.end - self.addresses.start
    }

    fn save(&mut self, map: &Descriptor, files: &mut SavedFiles, image: &mut ImageFile) -> Result {
        let unnamed = self.file.clone().filter(|file| file.path.ends_with(DELETED));
        match (unnamed, self.flags & MAP_SHARED != 0) {
            (None, false) if self.has_private_pages => {
                self.extents = self.save_pages(&self.private_pages(map)?, image)?;
            }
            (None, _) => {}
            // A library that was unpacked, loaded and deleted becomes anonymous memory.
            (Some(_), false) => {
                self.extents = self.save_pages(core::slice::from_ref(&self.addresses), image)?;
                self.file = None;
            }
            (Some(name), true) => {
                let file = files.unnamed_file(&name);
                let range = self.offset..self.offset + self.length();
                if !file.saved.iter().any(|it| it.start <= range.start && range.end <= it.end) {
                    for extent in self.save_pages(&self.shared_pages(&name)?, image)? {
                        let start = extent.start - self.addresses.start + self.offset;
                        file.extents.push(Extent { start, ..extent });
                    }
                    file.saved.push(range);
                }
            }
        }
        Ok(())
    }

    fn private_pages(&self, page_map: &Descriptor) -> Result<Vec<Range<u64>>> {
        self.select_pages(&|address, selected| {
            let entries = &mut [[0; 8]; BATCH_PAGES][..selected.len()];
            if !system::read_exact_at(page_map.0, entries.as_flattened_mut(), address / 512) {
                return Err("cannot be copied: its page map is incomplete".into());
            }
            for (is_selected, entry) in selected.iter_mut().zip(entries) {
                let entry = u64::from_le_bytes(*entry);
                *is_selected = u8::from(entry & PAGE_EXISTS != 0 && entry & PAGE_HAS_FILE == 0);
            }
            Ok(())
        })
    }

    /// Reading an unused page of shared memory would allocate it.
    fn shared_pages(&self, file: &FileName) -> Result<Vec<Range<u64>>> {
        let is_memory = file.path.starts_with(b"/dev/zero") || file.path.starts_with(b"/memfd:");
        if !is_memory || self.has_swapped_pages {
            return Ok(Vec::from([self.addresses.clone()]));
        }
        self.select_pages(&|address, selected| {
            let length = selected.len() as u64 * PAGE_BYTES;
            // SAFETY: the call writes one byte for each page.
            checked(unsafe { call(MINCORE, [address, length, selected.as_mut_ptr() as u64]) })
                .map(drop)
        })
    }

    /// Returns the pages for which `select` sets the lowest bit, given the address of the first.
    fn select_pages(&self, select: &dyn Fn(u64, &mut [u8]) -> Result) -> Result<Vec<Range<u64>>> {
        if self.length() > SEARCHED_BYTES_MAX {
            return Err(alloc::format!("uses a mapping of {} GiB", self.length() >> 30));
        }
        let mut ranges: Vec<Range<u64>> = Vec::new();
        let mut address = self.addresses.start;
        while address < self.addresses.end {
            let count = ((self.addresses.end - address) / PAGE_BYTES) as usize;
            let selected = &mut [0; BATCH_PAGES][..count.min(BATCH_PAGES)];
            select(address, selected)?;
            for is_selected in selected {
                match ranges.last_mut() {
                    _ if *is_selected & 1 == 0 => {}
                    Some(last) if last.end == address => last.end += PAGE_BYTES,
                    _ => ranges.push(address..address + PAGE_BYTES),
                }
                address += PAGE_BYTES;
            }
        }
        Ok(ranges)
    }

    fn save_pages(&self, pages: &[Range<u64>], image: &mut ImageFile) -> Result<Vec<Extent>> {
        self.protect(self.protection | PROT_READ)?;
        let saved =
            pages.iter().map(|it| image.append_memory(it.start, it.end - it.start)).collect();
        self.protect(self.protection).and(saved)
    }

    fn protect(&self, protection: u64) -> Result {
        // SAFETY: only the program's regions are saved.
        checked(unsafe { call(MPROTECT, [self.addresses.start, self.length(), protection]) })
            .map(drop)
    }

    fn restore(&self, image: u64, files: &SavedFiles, relocation: &Relocation) -> Result {
        let mode = if self.may_write && self.flags & MAP_SHARED != 0 { O_RDWR } else { 0 };
        let file = self.file.as_ref().map(|it| files.reopen(it, mode, relocation)).transpose()?;
        let [flags, fd, offset] = match &file {
            Some(file) => [self.flags, file.0, self.offset],
            None => [self.flags | MAP_ANONYMOUS, u64::MAX, 0],
        };
        let protection = if self.extents.is_empty() { self.protection } else { READ_WRITE };
        let start = self.addresses.start;
        let length = self.length();
        assert!(!address_space::is_reserved(start, length), "only the program's regions are saved");

        // SAFETY: the region belongs to the program, and holds all its extents.
        unsafe {
            checked(call(MMAP, [start, length, protection, flags | MAP_FIXED, fd, offset]))?;
            for extent in &self.extents {
                // This only saves a fault for each page, and older kernels lack it.
                call(MADVISE, [extent.start, extent.length, MADV_POPULATE_WRITE]);
                if !system::read_exact_into(image, extent.start, extent.length, extent.position) {
                    return Err("cannot be restored: its snapshot is incomplete".into());
                }
            }
            if self.wipes_on_fork {
                checked(call(MADVISE, [start, length, MADV_WIPEONFORK]))?;
            }
        }
        if protection == self.protection { Ok(()) } else { self.protect(self.protection) }
    }
}
