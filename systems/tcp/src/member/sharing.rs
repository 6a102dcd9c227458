//! Sends the door's [shared data](crate::Protocol::share) to the other members.

use squall_node::{Duration, Instant};

use super::Runtime;
use crate::frame;
use crate::os::wall_ns;

/// The pause after sending, for each byte. It bounds the cost of frequent changes to large data.
const PAUSE_PER_BYTE: Duration = Duration(500);

/// The version that each member has been sent, and the earliest time for the next one.
#[derive(Debug, Default)]
pub(super) struct SharedDataState {
    sent: Vec<u64>,
    due: Option<Instant>,
}

impl Runtime<'_> {
    pub(super) fn send_shared_data(&mut self, now: Instant) {
        let version = self.protocol.peer_state_version();
        if version == 0 {
            return;
        }
        let (peers, mut data) = (&mut self.peers, None);
        let is_due = peers.sharing.due.is_none_or(|due| due <= now);
        peers.sharing.sent.resize(peers.links.len(), 0);
        for (link, sent) in peers.links.iter_mut().zip(&mut peers.sharing.sent) {
            // A member forgets the data when the connection ends.
            let Some(link) = link.as_mut().filter(|it| it.has_capacity(now)) else {
                *sent = 0;
                continue;
            };
            if is_due && std::mem::replace(sent, version) != version {
                let data = data.get_or_insert_with(|| {
                    let mut data = Vec::new();
                    self.protocol.encode_peer_state(&mut data);
                    data
                });
                link.send_control_message(
                    frame::SHARED_DATA,
                    data,
                    self.time.clock.tick(wall_ns()),
                );
                peers.sharing.due = Some(now + PAUSE_PER_BYTE.saturating_mul(data.len() as u64));
            }
        }
    }
}
