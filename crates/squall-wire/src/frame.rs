//! Length-prefixed frames: `len u32 (little endian) · payload`.

use std::fmt;

/// Maximum size of a frame's payload. A larger frame is never written, and receiving one closes the
/// connection.
pub const FRAME_BYTES_MAX: usize = 16 << 20;

const PREFIX_BYTES: usize = 4;

/// Appends a frame.
///
/// # Errors
/// Fails without appending anything if the payload exceeds [`FRAME_BYTES_MAX`].
pub fn write_frame(out: &mut Vec<u8>, payload: &[u8]) -> Result<(), FrameError> {
    let too_long = FrameError { length: payload.len() };
    let length = u32::try_from(payload.len()).map_err(|_| too_long)?;
    if payload.len() > FRAME_BYTES_MAX {
        return Err(too_long);
    }
    out.extend_from_slice(&length.to_le_bytes());
    out.extend_from_slice(payload);
    Ok(())
}

/// Returns the first frame and the remaining bytes, or `None` if the frame is incomplete.
///
/// # Errors
/// Fails if the length prefix exceeds [`FRAME_BYTES_MAX`]. The rest of the stream is then
/// unreadable.
pub fn read_frame(bytes: &[u8]) -> Result<Option<Frame<'_>>, FrameError> {
    let Some((prefix, rest)) = bytes.split_first_chunk::<PREFIX_BYTES>() else { return Ok(None) };
    let length = usize::try_from(u32::from_le_bytes(*prefix)).unwrap_or(usize::MAX);
    if length > FRAME_BYTES_MAX {
        return Err(FrameError { length });
    }
    Ok(rest.split_at_checked(length).map(|(payload, rest)| Frame { payload, rest }))
}

/// A complete frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Frame<'a> {
    /// The frame's contents.
    pub payload: &'a [u8],
    /// The bytes after the frame.
    pub rest: &'a [u8],
}

/// A frame that exceeds [`FRAME_BYTES_MAX`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameError {
    /// The length of the payload.
    pub length: usize,
}

impl fmt::Display for FrameError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a frame of {} bytes exceeds the limit of {FRAME_BYTES_MAX}", self.length)
    }
}

impl std::error::Error for FrameError {}
