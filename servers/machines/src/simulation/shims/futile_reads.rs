//! Detects a program that reads from a socket in an endless loop.

use squall_kernel::{ShimResponse, SocketCall, SocketOperation};

use super::decoding::Call;

/// A program whose count exceeds this is in an endless loop.
const COUNT_MAX: u32 = 20_000;
/// Each wait or other call excuses this many reads at the end of a stream.
const EXCUSED_READS: u32 = 10;

/// Counts a program's calls that have read nothing from a socket.
#[derive(Debug, Default)]
pub(super) struct FutileReads {
    /// The number of such calls in a row. Polling is fine, as long as the program also waits.
    consecutive: u32,
    /// The number of those at the end of a stream, less the excused ones. It is never simply reset,
    /// because the shim preempts the looping thread, and other threads then make calls.
    past_end: u32,
}

impl FutileReads {
    pub(super) fn count_call(&mut self, call: Call<'_>, response: &ShimResponse) {
        if let Call::Socket(SocketCall::On(_, SocketOperation::Receive { .. }), _) = call
            && response.payload.is_empty()
        {
            self.consecutive += 1;
            self.past_end += u32::from(response.error.is_none());
        } else {
            self.count_progress();
        }
    }

    pub(super) const fn count_progress(&mut self) {
        self.consecutive = 0;
        self.past_end = self.past_end.saturating_sub(EXCUSED_READS);
    }

    pub(super) const fn is_endless(&self) -> bool {
        self.consecutive > COUNT_MAX || self.past_end > COUNT_MAX
    }
}
