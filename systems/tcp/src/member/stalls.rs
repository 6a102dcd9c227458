//! Clients that send a whole pipeline before they read any reply.
//!
//! Normally a member stops reading from a client whose replies pile up. If that client is itself
//! blocked in a write, both would wait forever. So the input of a client that has stopped reading
//! is buffered, without being executed, until it reads again or the buffer is full.

use mio::Token;
use squall_node::{Duration, Instant};

use super::Runtime;
use super::connections::{ConnectionRole, InboundConnection};
use crate::client::ConnectionStage;
use crate::connection::ReadStatus;

/// How long a client must go without reading before its input is buffered.
const STALLED_AFTER: Duration = Duration::from_millis(200);
/// Maximum buffered input of all stalled clients. A client that adds more is sent an error, and the
/// rest of its input is discarded.
const INPUT_BYTES_MAX: usize = 256 << 20;
/// Maximum bytes of unread replies per client; above it, the connection is closed.
const OUTPUT_BYTES_MAX: usize = 256 << 20;

/// A client whose replies pile up.
#[derive(Clone, Copy, Debug)]
pub(super) struct StalledClient {
    /// When the client last read a reply.
    since: Instant,
    /// Unsent output and unprocessed input at the last check.
    output: usize,
    input: usize,
}

impl Runtime<'_> {
    /// Starts watching a client whose replies pile up.
    pub(super) fn track_stalled_client(&mut self, token: Token) {
        let since = self.now();
        self.inbound.stalls.entry(token).or_insert(StalledClient { since, output: 0, input: 0 });
    }

    /// Reads from the stalled clients.
    pub(super) fn read_stalled_clients(&mut self, now: Instant) {
        let mut buffered: usize = self.inbound.stalls.values().map(|stall| stall.input).sum();
        for (token, mut stall) in std::mem::take(&mut self.inbound.stalls) {
            let Some(InboundConnection {
                connection, role: ConnectionRole::Client(client), ..
            }) = self.inbound.connections.get_mut(&token).map(AsMut::as_mut)
            else {
                continue;
            };
            if !client.is_under_backpressure(connection) {
                continue;
            }
            if client.unsent_bytes(connection) > OUTPUT_BYTES_MAX {
                self.log("disconnected a client that does not read its replies".to_owned());
                self.disconnect(token);
                continue;
            }
            if connection.unsent_bytes() < stall.output {
                stall.since = now;
            }
            let mut may_read = now.since(stall.since) >= STALLED_AFTER;
            while may_read {
                let before = connection.unread_input().len();
                may_read =
                    matches!(connection.fill_input(&mut self.inbound.buffer), Ok(ReadStatus::More));
                let added = connection.unread_input().len() - before;
                buffered += added;
                if client.stage == ConnectionStage::Open && added > 0 && buffered > INPUT_BYTES_MAX
                {
                    client.queue_response(&self.protocol.output_overflow_error(), connection);
                    client.write_ready_responses(connection);
                    client.stage = ConnectionStage::Closing;
                }
                if client.stage == ConnectionStage::Closing {
                    connection.consume(connection.unread_input().len());
                    // Read one chunk per turn, so that a client that never stops cannot block the
                    // member.
                    self.inbound.readable_clients.extend(may_read.then_some(token));
                    break;
                }
            }
            (stall.output, stall.input) =
                (connection.unsent_bytes(), connection.unread_input().len());
            self.inbound.stalls.insert(token, stall);
        }
    }
}
