//! System V shared memory, as far as PostgreSQL uses it: one process attaches a new segment, and
//! its children inherit that. A real segment would outlive the run.

use alloc::collections::BTreeMap;

use crate::abi::{EEXIST, EINVAL, ENOENT};
use crate::calls::{Caller, Outcome, fail, require, unsupported};
use crate::{Args, Call};

const IPC_CREAT: u64 = 0o1000;
const IPC_EXCL: u64 = 0o2000;
const IPC_RMID: u64 = 0;
const READ_WRITE: u64 = 3;
const SHARED_AND_ANONYMOUS: u64 = 0x21;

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
        let args = [wanted, segment.size, READ_WRITE, SHARED_AND_ANONYMOUS, u64::MAX, 0];
        let address = self.forward(Call::Mmap, args)?;
        self.kernel.segments.entry(id as u32).and_modify(|it| it.address = Some(address));
        Ok(address)
    }

    pub(crate) fn shmctl(&mut self, [id, command, ..]: Args) -> Outcome {
        self.kernel.segments.remove(&(id as u32)).ok_or(EINVAL)?;
        if command == IPC_RMID { Ok(0) } else { unsupported("inspected System V shared memory") }
    }
}
