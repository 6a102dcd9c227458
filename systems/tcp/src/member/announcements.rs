//! Delivers the node's announcements to subscribers, and bounds the memory that they hold.

use mio::Token;
use squall_collections::sort;
use squall_node::Outgoing;

use super::Runtime;
use super::connections::ConnectionRole;
use crate::client::ConnectionStage;

/// Maximum bytes of unread announcements per client; above it, the connection is closed.
const ANNOUNCED_BYTES_MAX: usize = 32 << 20;
/// The lowest limit on the total backlog, which leaves room for the largest message.
const BACKLOG_LIMIT_MIN: usize = 16 << 20;

impl Runtime<'_> {
    /// Sends an announcement from the node to all subscribed clients.
    pub(super) fn announce(&mut self, message: &Outgoing) {
        let Some(announce) = self.protocol.announcement_encoder(message) else { return };
        let limit = self.inbound.backlog_limit.max(BACKLOG_LIMIT_MIN);
        let (mut backlogs, mut total, mut slow) = (Vec::<(usize, Token)>::new(), 0, Vec::new());
        for (token, connection) in &mut self.inbound.connections {
            let ConnectionRole::Client(client) = &mut connection.role else { continue };
            let mut bytes = Vec::new();
            announce(client.actor, &mut bytes);
            if !bytes.is_empty() && client.stage == ConnectionStage::Open {
                client.is_subscriber = true;
                client.queue_response(&bytes, &mut connection.connection);
                self.inbound.needs_flush.insert(*token);
            }
            if !client.is_subscriber {
                continue;
            }
            if total + client.unsent_bytes(&connection.connection) > limit {
                // A subscriber that reads must not be blamed for output that was never offered to
                // it. A broken connection is noticed at the end of the turn.
                connection.connection.flush().ok();
            }
            match client.unsent_bytes(&connection.connection) {
                0 => {}
                backlog if backlog > ANNOUNCED_BYTES_MAX => slow.push(*token),
                backlog => {
                    total += backlog;
                    backlogs.push((backlog, *token));
                }
            }
        }
        drop(announce);
        if total > limit {
            sort::ascending(&mut backlogs);
        }
        while total > limit
            && let Some((backlog, token)) = backlogs.pop()
        {
            total -= backlog;
            slow.push(token);
        }
        for token in slow {
            self.log("disconnected a subscriber that does not read its messages".into());
            self.disconnect(token);
        }
    }
}
