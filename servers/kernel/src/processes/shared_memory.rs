//! System V shared memory, as far as PostgreSQL uses it: one process attaches a new segment, and
//! its children inherit that. A real segment would outlive the run.

use alloc::collections::BTreeMap;

use super::mappings::{MAP_ANONYMOUS, MAP_SHARED, PROT_READ, PROT_WRITE};
use crate::Args;
use crate::abi::{EEXIST, EINVAL, ENOENT, IPC_CREAT, IPC_EXCL, IPC_RMID};
use crate::calls::{Caller, Outcome, fail, require, unsupported};

/// The segments by id. Killing the machine's processes removes them.
pub(crate) type Segments = BTreeMap<u32, SharedSegment>;

pub(crate) struct SharedSegment {
    key: u32,
    size: u64,
    address: Option<u64>,
}

impl Caller<'_> {
    pub(crate) fn shmget(&mut self, [key, size, flags, ..]: Args) -> Outcome {
        let key = key as u32;
        match self.kernel.segments.iter().find(|(_, segment)| segment.key == key && key != 0) {
            Some(_) if flags & IPC_EXCL != 0 => return fail(EEXIST),
            Some((id, _)) => return Ok((*id).into()),
            None => require(key == 0 || flags & IPC_CREAT != 0, ENOENT)?,
        }
        let id = self.kernel.new_id();
        self.kernel.segments.insert(id as u32, SharedSegment { key, size, address: None });
        Ok(id)
    }

    pub(crate) fn shmat(&mut self, [id, wanted, ..]: Args) -> Outcome {
        let segment = self.kernel.segments.get(&(id as u32)).ok_or(EINVAL)?;
        if segment.address.is_some() {
            return unsupported("attached System V shared memory a second time");
        }
        let args =
            [wanted, segment.size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, u64::MAX, 0];
        let address = self.mmap(args)?;
        self.kernel.segments.entry(id as u32).and_modify(|it| it.address = Some(address));
        Ok(address)
    }

    pub(crate) fn shmctl(&mut self, [id, command, ..]: Args) -> Outcome {
        self.kernel.segments.remove(&(id as u32)).ok_or(EINVAL)?;
        if command == IPC_RMID { Ok(0) } else { unsupported("inspected System V shared memory") }
    }
}
