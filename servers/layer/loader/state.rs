//! The loader's global state.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::sync::atomic::{AtomicPtr, AtomicU32, AtomicU64, Ordering};

use squall_kernel::{INIT, Kernel};

use super::snapshot::Snapshot;
use super::transport::Transport;

/// The state that all processes share.
#[derive(Default)]
pub(super) struct Shared {
    pub(super) kernel: Kernel,
    pub(super) transport: Transport,
    pub(super) machine: Machine,
    pub(super) snapshot: Snapshot,
}

#[derive(Default)]
pub(super) struct Machine {
    /// The real id of each process of the model, and its futex.
    pub(super) processes: BTreeMap<u32, (u64, &'static AtomicU32)>,
    /// The auxiliary vector that the real kernel gave to init.
    pub(super) auxiliary: Vec<[u64; 2]>,
    /// The futexes of processes that have ended.
    pub(super) spare_futexes: Vec<&'static AtomicU32>,
}

/// A number of which each process has its own copy. Signal handlers may use it.
pub(super) struct Local(AtomicU64);

static SHARED: AtomicPtr<Shared> = AtomicPtr::new(core::ptr::null_mut());
/// Whether this process is inside [`with_shared`].
static IS_BORROWED: Local = Local::new(0);
/// This process's id in the model.
pub(super) static PROCESS: Local = Local::new(INIT as u64);

impl Local {
    pub(super) const fn new(value: u64) -> Self {
        Self(AtomicU64::new(value))
    }

    pub(super) fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    pub(super) fn set(&self, value: u64) {
        self.0.store(value, Ordering::Relaxed);
    }
}

impl Machine {
    /// Returns an entry of the real auxiliary vector, or 0.
    pub(super) fn auxiliary_value(&self, key: u64) -> u64 {
        self.auxiliary.iter().find(|entry| entry[0] == key).map_or(0, |entry| entry[1])
    }
}

pub(super) fn initialize(auxiliary: Vec<[u64; 2]>) {
    let shared =
        Shared { machine: Machine { auxiliary, ..Machine::default() }, ..Shared::default() };
    SHARED.store(Box::into_raw(Box::new(shared)), Ordering::Relaxed);
}

/// Uses the state in a restored heap instead of calling [`initialize`].
///
/// # Safety
/// `shared` must stay valid for good.
pub(super) unsafe fn adopt(shared: *mut Shared) {
    SHARED.store(shared, Ordering::Relaxed);
}

/// Lends the shared state to `work`, which must not pass the baton on.
///
/// # Panics
/// Panics if `work` calls this again.
pub(super) fn with_shared<T>(work: impl FnOnce(&mut Shared) -> T) -> T {
    assert!(IS_BORROWED.get() == 0, "the shared state is borrowed only once");
    IS_BORROWED.set(1);

    // SAFETY: `initialize` runs first, and the box is never freed. Only the process that holds the
    // baton runs, and it has no other reference.
    let result = work(unsafe { &mut *SHARED.load(Ordering::Relaxed) });
    IS_BORROWED.set(0);
    result
}

/// Lets [`with_shared`] be called while an outer call is in progress.
///
/// # Safety
/// The outer call must never continue.
pub(super) unsafe fn abandon_borrow() {
    IS_BORROWED.set(0);
}
