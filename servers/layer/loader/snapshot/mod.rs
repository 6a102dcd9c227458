//! Saves a machine to a file between two turns, and starts new machines from that file.
//!
//! Threads are saved registers and sockets are memory, so the shared heap holds most of a machine.
//! The rest is each process's memory, and the real descriptors. Their descriptions are kept in the
//! heap too, so they need no encoding. squall copies the private directories.
//!
//! ```text
//! header │ deleted files │ memory of each process │ heap
//! ```
//!
//! `fork` cannot do this job: the copies of several processes could not share a new table of
//! descriptors, or get a new init as their parent.

mod files;
mod image_file;
mod memory;

use alloc::string::String;
use alloc::vec::Vec;

use squall_kernel::{Frame, INIT, Relocation, Turn};

use self::files::SavedFiles;
use self::image_file::{Descriptor, ImageFile};
use self::memory::SavedProcess;
use super::arch::SignalFrame;
use super::state::{Local, PROCESS, Shared, with_shared};
use super::{die, processes, traps};

/// The loader's first argument if the second is the path of a snapshot.
pub(super) const RESTORE_FLAG: &[u8] = b"--restore-snapshot";

/// The descriptor of the snapshot from which this machine has started.
static IMAGE_FD: Local = Local::new(0);

/// An error completes "the program".
type Result<T = ()> = core::result::Result<T, String>;

#[derive(Default)]
pub(super) struct Snapshot {
    /// The frame that is being handled.
    pub(super) request: Option<Frame>,
    image: Option<ImageFile>,
    files: SavedFiles,
    processes: Vec<SavedProcess>,
}

/// Replaces the heap with that of a snapshot. Every earlier allocation becomes invalid.
///
/// # Safety
/// The caller must own no allocation other than `path`.
pub(super) unsafe fn load_heap(path: Vec<u8>) -> bool {
    let opened = Descriptor::open(&path, 0).ok();
    drop(path);
    let Some(file) = opened else { return false };
    IMAGE_FD.set(file.leak());
    // SAFETY: the caller's guarantee, and `path` has been freed.
    let is_loaded = unsafe { image_file::read_heap(IMAGE_FD.get()) };
    if is_loaded {
        with_shared(|shared| shared.machine.processes.clear());
    }
    is_loaded
}

/// Does the calling process's share of the pending request.
pub(super) fn handle_request(frame: &mut SignalFrame) {
    let is_save = with_shared(|it| matches!(it.snapshot.request, Some(Frame::Save { .. })));
    if !is_save {
        return restore();
    }
    match with_shared(|shared| save(shared, frame)) {
        Ok(Some(next)) => processes::switch_to(next),
        result => reply(result.err()),
    }
}

fn reply(error: Option<String>) {
    with_shared(|shared| {
        let mut turn = Turn::default();
        turn.frames.extend(error.map(|what| Frame::Unsupported { what }));
        shared.snapshot = Snapshot::default();
        shared.exchange(turn);
    });
}

/// Saves the calling process. Returns the next one, or else completes the snapshot.
fn save(shared: &mut Shared, frame: &mut SignalFrame) -> Result<Option<u32>> {
    traps::save_running_thread(shared, frame);
    let Shared { kernel, machine, snapshot, .. } = shared;
    if let (None, Some(Frame::Save { path })) = (&snapshot.image, &snapshot.request) {
        let image = snapshot.image.insert(ImageFile::create(path)?);
        snapshot.files = SavedFiles::save(&kernel.real_descriptors(), image)?;
    }
    let mut image = snapshot.image.take().expect("the image has been created");
    if PROCESS.get() != u64::from(INIT) {
        snapshot.processes.push(SavedProcess::save(&mut snapshot.files, &mut image)?);
    }
    let is_saved = |id: u32| id == INIT || snapshot.processes.iter().any(|it| it.id == id);
    let next = machine.processes.keys().copied().find(|id| !is_saved(*id));
    match next {
        Some(_) => snapshot.image = Some(image),
        None => image.finish(shared)?,
    }
    Ok(next)
}

/// Runs in init, and also returns in each process that it creates.
fn restore() {
    let count = restore_step(|shared, relocation| {
        IMAGE_FD.set(shared.snapshot.files.restore(IMAGE_FD.get(), relocation)?);
        shared.kernel.relocate(relocation);
        Ok(shared.snapshot.processes.len())
    });
    for index in 0..count {
        let id = with_shared(|shared| shared.snapshot.processes[index].id);
        processes::fork(id);
        if PROCESS.get() == u64::from(id) {
            restore_step(|Shared { snapshot, .. }, relocation| {
                snapshot.processes[index].restore(IMAGE_FD.get(), &snapshot.files, relocation)
            });
            return processes::switch_to(INIT);
        }
        processes::switch_to(id);
    }
    drop(Descriptor(IMAGE_FD.get()));
    reply(None);
}

fn restore_step<T>(step: impl FnOnce(&mut Shared, &mut Relocation) -> Result<T>) -> T {
    let result = with_shared(|shared| {
        let Some(Frame::Restore { mut relocation }) = shared.snapshot.request.take() else {
            unreachable!("a request saves or restores");
        };
        let result = step(shared, &mut relocation);
        shared.snapshot.request = Some(Frame::Restore { relocation });
        result
    });
    result.unwrap_or_else(|what| die(&what))
}
