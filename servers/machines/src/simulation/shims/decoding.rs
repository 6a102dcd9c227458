//! Decodes a shim's calls, which `runtimes/services.md` specifies.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::str::FromStr;

use squall_kernel::SocketCall;

use super::process::{MALFORMED, RawCall};

#[derive(Clone, Copy)]
pub(super) enum Call<'a> {
    Start {
        real_pid: u32,
    },
    Wait {
        wake_us: Option<u64>,
        has_read_wall_clock: bool,
    },
    Clock,
    Threads,
    /// The program is about to do what these words describe, which cannot be simulated.
    Escape(&'a [u8]),
    Build(&'a Path),
    /// The shell is about to execute the interpreter that the payload describes.
    Launch,
    /// The payload has a recorder's events.
    Record,
    File(FileCall<'a>),
    /// A call on sockets, and its payload.
    Socket(SocketCall<'a>, &'a [u8]),
    Unknown,
}

/// A call on files. `Change` and `Write` precede an operation, and the others follow one.
#[derive(Clone, Copy)]
pub(super) enum FileCall<'a> {
    Change(&'a Path),
    Changed(&'a Path),
    Renamed { from: &'a Path, to: Option<&'a Path> },
    Write { inode: u64 },
    Written { inode: u64, count: u64, offset: Option<u64>, is_durable: bool },
    Sync { inode: u64, is_repeated: bool },
}

impl<'a> Call<'a> {
    /// # Errors
    /// Fails if an argument is not a number, although it must be one.
    pub(super) fn decode(raw: &'a RawCall) -> Result<Self, &'static str> {
        let words: Vec<&str> = raw.line.split(' ').collect();
        let payload = &raw.payload[..];

        Ok(match words[..] {
            ["start", real_pid] => Self::Start { real_pid: parse(real_pid)? },
            ["wait", wake, has_read_wall_clock] => Self::Wait {
                wake_us: u64::try_from(parse::<i128>(wake)?).ok(),
                has_read_wall_clock: has_read_wall_clock == "1",
            },
            ["clock"] => Self::Clock,
            ["threads"] => Self::Threads,
            ["escape"] => Self::Escape(payload),
            ["build"] => Self::Build(as_path(payload)),
            ["launch"] => Self::Launch,
            ["record"] => Self::Record,
            ["change"] => Self::File(FileCall::Change(as_path(payload))),
            ["changed"] => Self::File(FileCall::Changed(as_path(payload))),
            ["renamed"] => {
                let mut paths = payload.split(|byte| *byte == 0).map(as_path);
                let from = paths.next().ok_or(MALFORMED)?;
                Self::File(FileCall::Renamed { from, to: paths.next() })
            }
            ["write", inode] => Self::File(FileCall::Write { inode: parse(inode)? }),
            ["written", inode, count, offset, is_durable] => Self::File(FileCall::Written {
                inode: parse(inode)?,
                count: parse(count)?,
                offset: u64::try_from(parse::<i64>(offset)?).ok(),
                is_durable: is_durable == "1",
            }),
            ["sync", inode, is_repeated] => {
                Self::File(FileCall::Sync { inode: parse(inode)?, is_repeated: is_repeated == "1" })
            }
            _ => {
                SocketCall::parse(&words).map_or(Self::Unknown, |call| Self::Socket(call, payload))
            }
        })
    }
}

fn as_path(bytes: &[u8]) -> &Path {
    Path::new(OsStr::from_bytes(bytes))
}

fn parse<T: FromStr>(word: &str) -> Result<T, &'static str> {
    word.parse().map_err(|_| MALFORMED)
}
