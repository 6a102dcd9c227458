//! Wire formats for messages between processes: Maelstrom's JSON lines, and binary frames.
//!
//! **Internal to squall.**
//!
//! ```text
//! {"src":"n0","dest":"c2","body":{"type":"echo_ok","in_reply_to":1,"echo":"hi"}}
//! ```
//!
//! [`parse_line`] reads the envelope and the three protocol keys of the body (`type`, `msg_id`,
//! `in_reply_to`). The body is passed on byte for byte, which preserves large integers, key order
//! and whitespace. [`write_line`] is the inverse.
//!
//! # Bounds
//!
//! Decoding never panics: any input yields a value or a [`LineError`] with a column and a hint. It
//! takes linear time and does not recurse. A body nested deeper than [`DEPTH_MAX`] levels is
//! rejected, so that later parsers can recurse safely.
//!
//! # What this does not do
//!
//! - It does not read from pipes. The caller splits the input into lines.
//! - It does not validate bodies. Each workload does that itself.

mod error;
mod head;
mod line;

mod binary;
mod frame;
mod write;

pub mod resp;

pub use binary::{BINARY_NAME, BinaryError, decode_binary, write_binary};
pub use error::{LineError, LineErrorKind};
pub use frame::{FRAME_BYTES_MAX, Frame, FrameError, read_frame, write_frame};
pub use head::{Head, Id};
pub use line::{DEPTH_MAX, Line, parse_line};
pub use write::{write_line, write_node_line};
