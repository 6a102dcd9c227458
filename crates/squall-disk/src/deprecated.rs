//! The former names of public methods, which released programs still use.

use std::path::Path;

use squall_node::DiskError;

use crate::{
    Device, DirectoryLock, DiskFault, FileDevice, LockError, MemoryDevice, Store, SyncJob, SyncMark,
};

#[doc(hidden)]
impl FileDevice {
    #[deprecated = "use `without_fsync`"]
    pub const fn only_writing(self) -> Self {
        self.without_fsync()
    }

    #[deprecated = "use `take_sync_job`"]
    pub const fn job(&mut self) -> Option<SyncJob> {
        self.take_sync_job()
    }

    #[deprecated = "use `set_sync_result`"]
    pub fn done(&mut self, outcome: Result<(), DiskError>) {
        self.set_sync_result(outcome);
    }
}

#[doc(hidden)]
impl DirectoryLock {
    #[deprecated = "use `acquire`"]
    pub fn take(directory: &Path) -> Result<Self, LockError> {
        Self::acquire(directory)
    }
}

#[doc(hidden)]
impl DiskFault {
    #[deprecated = "use `is_corruption`"]
    pub const fn is_damage(self) -> bool {
        self.is_corruption()
    }
}

#[doc(hidden)]
impl MemoryDevice {
    #[deprecated = "use `inject_fault`"]
    pub fn harm(&mut self, harm: DiskFault, key: u64) -> bool {
        self.inject_fault(harm, key)
    }

    #[deprecated = "use `enable_page_cache`"]
    pub fn cache_lost(&mut self) {
        self.enable_page_cache();
    }
}

#[doc(hidden)]
impl<D: Device> Store<D> {
    #[deprecated = "use `end_sync_without_hint`"]
    pub fn end_sync_first(&mut self, mark: SyncMark) -> Result<(), DiskError> {
        self.end_sync_without_hint(mark)
    }

    #[deprecated = "use `write_durability_hint`"]
    pub fn vouch(&mut self) {
        self.write_durability_hint();
    }

    #[deprecated = "use `next_incarnation`"]
    pub fn count_life(&mut self) -> Result<u32, DiskError> {
        self.next_incarnation()
    }

    #[deprecated = "use `persist_durability_marks`"]
    pub fn remember(&mut self) -> Result<(), DiskError> {
        self.persist_durability_marks()
    }
}

#[doc(hidden)]
impl Store<MemoryDevice> {
    #[deprecated = "use `inject_fault`"]
    pub fn harm(&mut self, harm: DiskFault, key: u64) -> bool {
        self.inject_fault(harm, key)
    }
}

#[doc(hidden)]
impl SyncJob {
    #[deprecated = "use `is_small`"]
    pub fn is_short(&self) -> bool {
        self.is_small()
    }
}
