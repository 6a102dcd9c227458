//! A vDSO whose clocks are the model's. Programs read them often, and a trap would cost much more.

use alloc::vec;
use alloc::vec::Vec;

use super::arch;
use super::state::with_shared;

const SECOND: u64 = 1_000_000_000;
const EINVAL: i64 = -22;
const CLOCK_REALTIME: u64 = 0;
/// The offsets of the image's parts, after the ELF header and two program headers.
const DYNAMIC: u64 = 176;
const HASH: u64 = 320;
const SYMBOLS: u64 = 352;
const SYMBOL_VERSIONS: u64 = 448;
const VERSION: u64 = 456;
const NAMES: u64 = 488;
const IMAGE_BYTES: u64 = 640;

#[repr(align(4096))]
struct Image(#[allow(dead_code, reason = "it is used by address")] [u8; IMAGE_BYTES as usize]);

static mut IMAGE: Image = Image([0; IMAGE_BYTES as usize]);

/// Runs on the program's own stack, between two traps.
fn read_clock(id: u64, frame: u64) -> Option<u64> {
    if with_shared(|shared| shared.kernel.is_turn_over()) {
        arch::trap();
    }
    let time = with_shared(|shared| shared.kernel.read_clock(id));
    if with_shared(|shared| shared.kernel.stalls_after_reading(id, &|| arch::call_site(frame))) {
        arch::trap();
    }
    time
}

pub(super) extern "C" fn clock_gettime(id: i32, out: &mut [u64; 2], frame: u64) -> i64 {
    let time = read_clock(id as u64, frame).map(|ns| *out = [ns / SECOND, ns % SECOND]);
    time.map_or(EINVAL, |()| 0)
}

pub(super) extern "C" fn gettimeofday(
    out: Option<&mut [u64; 2]>,
    zone: Option<&mut [u32; 2]>,
    frame: u64,
) -> i64 {
    let ns = read_clock(CLOCK_REALTIME, frame).unwrap_or(0);
    out.into_iter().for_each(|out| *out = [ns / SECOND, ns % SECOND / 1_000]);
    zone.into_iter().for_each(|zone| *zone = [0; 2]);
    0
}

/// Writes the image, and returns its address.
pub(super) fn address() -> u64 {
    let base = (&raw mut IMAGE) as u64;
    let (version, version_hash) = arch::VDSO_VERSION;

    // The header of a 64-bit shared object, a readable and executable segment, and the dynamic one.
    let mut words = vec![0x0001_0102_464c_457f, 0, 1 << 32 | arch::ELF_MACHINE << 16 | 3, 0, 64, 0];
    words.extend([56 << 48 | 64 << 32, 2]);
    words.extend([5 << 32 | 1, 0, 0, 0, IMAGE_BYTES, IMAGE_BYTES, 4_096]);
    words.extend([4 << 32 | 2, DYNAMIC, DYNAMIC, DYNAMIC, HASH - DYNAMIC, HASH - DYNAMIC, 8]);
    // DT_HASH, DT_STRTAB, DT_SYMTAB, DT_STRSZ, DT_SYMENT, the three for versions, and DT_NULL.
    words.extend([4, HASH, 5, NAMES, 6, SYMBOLS, 10, IMAGE_BYTES - NAMES, 11, 24]);
    words.extend([0x6fff_fff0, SYMBOL_VERSIONS, 0x6fff_fffc, VERSION, 0x6fff_fffd, 1, 0, 0]);
    // One bucket, whose chain is the symbols 1, 2 and 3. Symbol 0 is empty.
    words.extend([4 << 32 | 1, 1, 3 << 32 | 2, 0]);
    words.extend([0; 3]);
    let mut names = [b"\0", version.as_bytes(), b"\0"].concat();
    for (name, function) in arch::VDSO_FUNCTIONS {
        let offset = (function as u64).wrapping_sub(base);
        // A global function in section 1.
        words.extend([1 << 48 | 0x12 << 32 | names.len() as u64, offset, 0]);
        names.extend(name.bytes().chain([0]));
    }
    // Every function has version 2, whose definition is followed by the offset of its name.
    words.extend([
        0x0002_0002_0002_0000,
        0x0001_0002_0000_0001,
        20 << 32 | version_hash,
        1 << 32,
        0,
    ]);
    let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).chain(names).collect();
    assert!(bytes.len() as u64 <= IMAGE_BYTES, "the image fits");

    // SAFETY: no reference to the image exists, and the bytes fit.
    unsafe { core::ptr::copy_nonoverlapping(bytes.as_ptr(), base as *mut u8, bytes.len()) };
    base
}
