//! Passes descriptors over Unix sockets, with `SCM_RIGHTS`.

use alloc::vec::Vec;
use core::ops::Range;

use crate::abi::{EINVAL, ENOBUFS, MSG_PEEK, O_CLOEXEC, SOL_SOCKET};
use crate::calls::{Caller, Outcome, fail, require, unsupported};
use crate::descriptors::{FileId, Object};
use crate::kernel::Kernel;
use crate::memory::{integers, number, words};

const SCM_RIGHTS: u32 = 1;
const SCM_CREDENTIALS: u32 = 2;
const MSG_CMSG_CLOEXEC: u64 = 0x4000_0000;
const HEADER_BYTES: usize = 16;
/// Linux's limits on the descriptors and on the ancillary data of one message.
const FILES_MAX: usize = 253;
const CONTROL_BYTES_MAX: u64 = 20_480;

/// Files in transit. They hold a reference each.
pub(super) struct Rights {
    /// The positions in the stream of the bytes, or of the message, that they were sent with.
    pub(super) span: Range<u64>,
    pub(super) files: Vec<FileId>,
}

impl Kernel {
    /// Attaches files to the next `length` bytes that a Unix socket sends.
    pub(super) fn attach_rights(
        &mut self,
        id: FileId,
        files: &[FileId],
        length: usize,
    ) -> Outcome<()> {
        let end = self.stream(id)?.end;
        let Some(&peer) = self.network.ends.get(&(end ^ 1)) else { return Ok(()) };
        let peer = self.stream(peer)?;
        let start = peer.write_position();
        let span = start..start + peer.positions_for(length);
        if !span.is_empty() {
            peer.rights.push_back(Rights { span, files: files.to_vec() });
            files.iter().for_each(|file| self.file(*file).references += 1);
        }
        Ok(())
    }

    /// Returns the files that arrive with a read of `count` bytes, each with a reference for the
    /// caller, and shortens the read so that it does not go beyond their bytes.
    pub(super) fn take_rights(
        &mut self,
        id: FileId,
        count: &mut usize,
        flags: u64,
    ) -> Outcome<Vec<FileId>> {
        let stream = self.stream(id)?;
        let end = stream.read_position + stream.positions_for(*count);
        let Some(next) = stream.rights.front().filter(|next| next.span.start < end) else {
            return Ok(Vec::new());
        };
        *count -= end.saturating_sub(next.span.end) as usize;
        let files = next.files.clone();
        if flags & MSG_PEEK == 0 {
            stream.rights.pop_front();
        } else {
            files.iter().for_each(|file| self.file(*file).references += 1);
        }
        Ok(files)
    }

    pub(crate) fn discard_all_rights(&mut self) {
        let mut files = Vec::new();
        for file in self.files.open.values_mut() {
            if let Object::Stream(stream) = &mut file.object {
                files.extend(stream.rights.drain(..).flat_map(|rights| rights.files));
            }
        }
        self.release_all(&files);
    }

    pub(crate) fn release_all(&mut self, files: &[FileId]) {
        files.iter().for_each(|file| self.release(*file));
    }
}

impl Caller<'_> {
    /// Returns the files in the ancillary data of a message.
    pub(super) fn load_rights(
        &mut self,
        address: u64,
        length: u64,
        is_unix: bool,
    ) -> Outcome<Vec<FileId>> {
        require(length <= CONTROL_BYTES_MAX, ENOBUFS)?;
        let control = self.load_bytes(address, length as usize)?;
        let mut rest = &control[..];
        let mut files = Vec::new();
        while rest.len() >= HEADER_BYTES {
            let length = number(rest) as usize;
            let data = rest.get(HEADER_BYTES..length).ok_or(EINVAL)?;
            match [8, 12].map(|at| number(&rest[at..at + 4]) as u32) {
                [SOL_SOCKET, SCM_RIGHTS] if is_unix => {
                    for fd in data.as_chunks::<4>().0 {
                        files.push(self.lookup(number(fd))?);
                    }
                }
                // Only a receiver with `SO_PASSCRED` would see credentials.
                [SOL_SOCKET, SCM_RIGHTS | SCM_CREDENTIALS] => {}
                [SOL_SOCKET, _] if is_unix => return fail(EINVAL),
                _ if is_unix => {}
                _ => return unsupported("sent ancillary data, such as IP_PKTINFO, over IP"),
            }
            rest = rest.get(length.next_multiple_of(8)..).unwrap_or_default();
        }
        require(files.len() <= FILES_MAX, EINVAL).map(|()| files)
    }

    /// Gives descriptors to as many files as fit into a buffer for ancillary data. Returns the
    /// bytes used, and whether any file was left out.
    pub(super) fn store_rights(
        &mut self,
        files: &[FileId],
        [address, room]: [u64; 2],
        flags: u64,
    ) -> Outcome<(u64, bool)> {
        let flags = if flags & MSG_CMSG_CLOEXEC == 0 { 0 } else { O_CLOEXEC };
        let fitting = files.iter().take((room as usize).saturating_sub(HEADER_BYTES) / 4);
        let fds: Vec<_> =
            fitting.map_while(|file| Some(self.install(*file, flags).ok()? as u32)).collect();
        if fds.is_empty() {
            return Ok((0, !files.is_empty()));
        }
        let length = (HEADER_BYTES + 4 * fds.len()) as u64;
        let parts = [words(&[length]), integers(&[SOL_SOCKET, SCM_RIGHTS]), integers(&fds)];
        self.store(address, &parts.concat())?;
        Ok((room.min(length.next_multiple_of(8)), fds.len() < files.len()))
    }
}
