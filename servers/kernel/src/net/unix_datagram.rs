//! Unix datagram sockets with names. Unlike UDP, they lose nothing.

use super::socket::Address;
use crate::abi::{EAGAIN, ECONNREFUSED, EINVAL, EMSGSIZE, ENOTCONN, EPERM, MSG_DONTWAIT};
use crate::calls::{Caller, Outcome, require};
use crate::descriptors::{FileId, Object};
use crate::kernel::Kernel;
use crate::memory::Buffers;
use crate::scheduler::Wait;

/// The largest datagram that fits in Linux's default send buffer.
const PAYLOAD_BYTES_MAX: u64 = 212_960;

impl Kernel {
    /// Returns the datagram socket with a name. A path may have been bound again, so the newest
    /// socket counts.
    pub(super) fn find_unix_receiver(&self, name: &Address) -> Option<FileId> {
        let is_named = matches!(name, Address::Unix(name) if !name.is_empty());
        let found = self.files.open.iter().rfind(|(_, file)| {
            matches!(file.object, Object::Datagrams(_))
                && file.socket.as_ref().is_some_and(|socket| socket.local == *name)
        });
        found.filter(|_| is_named).map(|(id, _)| *id)
    }
}

impl Caller<'_> {
    pub(super) fn write_unix_datagram(
        &mut self,
        id: FileId,
        buffers: &Buffers,
        flags: u64,
        to: Option<[u64; 2]>,
    ) -> Outcome {
        let dest = match to {
            Some([address, length]) => {
                let address = self.load_address(id, address, length)?;
                require(address != Address::Unspecified, EINVAL)?;
                self.find_unix_name(&address)?
            }
            None => self.kernel.socket(id).peer.clone(),
        };
        self.is_free = false;
        require(dest != Address::Unspecified, ENOTCONN)?;
        require(buffers.len() <= PAYLOAD_BYTES_MAX, EMSGSIZE)?;

        // A connected socket accepts datagrams only from its peer.
        let receiver = self.kernel.find_unix_receiver(&dest).ok_or(ECONNREFUSED)?;
        let own = self.kernel.socket(id).local.clone();
        let its_peer = &self.kernel.socket(receiver).peer;
        require(*its_peer == Address::Unspecified || *its_peer == own, EPERM)?;

        if self.kernel.datagrams(receiver)?.is_full() {
            require(self.kernel.file(id).is_blocking() && flags & MSG_DONTWAIT == 0, EAGAIN)?;
            return self.wait_restartably(Wait::Backlog);
        }

        let bytes = self.gather(buffers, 0, u64::MAX)?;
        let is_unnamed = matches!(&own, Address::Unix(name) if name.is_empty());
        let src = if is_unnamed { Address::Unspecified } else { own };
        self.kernel.queue_datagram(receiver, src, bytes);
        Ok(buffers.len())
    }
}
