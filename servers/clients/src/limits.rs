//! Limits the memory that responses occupy while they arrive.
//!
//! A limit for each response is not enough: a server that stops ending its responses does so for
//! all clients at once. The large responses of a run therefore also share a budget. A client that
//! exceeds either limit closes its connection.

use std::cell::Cell;

use squall_machines::Stream;
use squall_node::Refusal;
use tokio::io::{AsyncBufReadExt, BufReader};

use crate::indeterminate_error;

/// Maximum size of a response. A larger one makes the outcome unknown.
pub(crate) const RESPONSE_BYTES_MAX: usize = 64 << 20;
/// Maximum total size of the large responses in progress. The one that exceeds it has an unknown
/// outcome.
const SHARED_BYTES_MAX: usize = 128 << 20;
/// A response up to this size is not large, so that it never fails because of another.
const SMALL_BYTES_MAX: usize = 1 << 20;

thread_local! {
    /// The sum of all reservations. The clients of a run share one thread.
    static SHARED_BYTES: Cell<usize> = const { Cell::new(0) };
}

/// One response's part of the shared budget. Dropping it returns that part.
#[derive(Default)]
pub(crate) struct Reservation {
    bytes: usize,
}

impl Reservation {
    /// Sets the size of the response so far. Fails if that exceeds a limit.
    pub(crate) fn resize(&mut self, size: usize) -> Result<(), Refusal> {
        if size > RESPONSE_BYTES_MAX {
            return Err(too_large_error(RESPONSE_BYTES_MAX));
        }

        let bytes = if size > SMALL_BYTES_MAX { size } else { 0 };
        let total = SHARED_BYTES.get() - self.bytes + bytes;
        if total > SHARED_BYTES_MAX {
            return Err(indeterminate_error(format!(
                "the responses in progress together exceed squall's limit of {} MiB",
                SHARED_BYTES_MAX >> 20
            )));
        }
        SHARED_BYTES.set(total);
        self.bytes = bytes;
        Ok(())
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        SHARED_BYTES.set(SHARED_BYTES.get() - self.bytes);
    }
}

/// Returns the error for a response that is larger than `bytes_max`, a multiple of 1 MiB.
pub(crate) fn too_large_error(bytes_max: usize) -> Refusal {
    indeterminate_error(format!("the response exceeds squall's limit of {} MiB", bytes_max >> 20))
}

/// Reads a line, including its end.
pub(crate) async fn read_line(stream: &mut BufReader<Stream>) -> Result<String, Refusal> {
    let mut line = Vec::new();
    let mut reservation = Reservation::default();
    while !line.ends_with(b"\n") {
        let available = fill_buffer(stream).await?;
        let end = available.iter().position(|byte| *byte == b'\n');
        let count = end.map_or(available.len(), |index| index + 1);
        reservation.resize(line.len() + count)?;
        line.extend_from_slice(&available[..count]);
        stream.consume(count);
    }
    String::from_utf8(line).map_err(indeterminate_error)
}

/// Reads the number of bytes that a server has announced.
pub(crate) async fn read_bytes(
    stream: &mut BufReader<Stream>,
    size: usize,
) -> Result<Vec<u8>, Refusal> {
    let mut reservation = Reservation::default();
    reservation.resize(size)?;

    let mut bytes = Vec::with_capacity(size);
    while bytes.len() < size {
        let available = fill_buffer(stream).await?;
        let count = available.len().min(size - bytes.len());
        bytes.extend_from_slice(&available[..count]);
        stream.consume(count);
    }
    Ok(bytes)
}

/// Waits for at least one byte.
async fn fill_buffer(stream: &mut BufReader<Stream>) -> Result<&[u8], Refusal> {
    let available = stream.fill_buf().await.map_err(indeterminate_error)?;
    if available.is_empty() {
        return Err(indeterminate_error("the connection was closed"));
    }
    Ok(available)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_responses_share_a_budget_that_spares_small_ones() {
        let mut first = Reservation::default();
        let mut second = Reservation::default();
        let mut third = Reservation::default();
        assert!(first.resize(RESPONSE_BYTES_MAX + 1).unwrap_err().text.contains("64 MiB"));
        first.resize(RESPONSE_BYTES_MAX).unwrap();
        second.resize(RESPONSE_BYTES_MAX).unwrap();

        third.resize(SMALL_BYTES_MAX).unwrap();
        assert!(third.resize(SMALL_BYTES_MAX + 1).unwrap_err().text.contains("128 MiB"));
        drop(first);
        third.resize(RESPONSE_BYTES_MAX).unwrap();
    }
}
