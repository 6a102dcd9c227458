//! Translates between turns and the lines of squall's protocol for shims, so that a program on
//! standard input and output looks like one with a shim.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::{Command, Config, DATA_DIR, Frame, NEVER, Segment, Turn};

/// With `SQUALL_POWER` set, disk events go to the data directory's path with this suffix.
pub const DISK_JOURNAL_SUFFIX: &str = ".journal";

const STDIN: u64 = 0;
const STDOUT: u64 = 2;
/// The variable that asks for a mark after each checkpoint, and the line of that mark.
const MARKS_VARIABLE: &str = "SQUALL_CHECKPOINT_MARKS";
const MARK: &[u8] = b"{\"src\":\"\",\"dest\":\"timer\",\"body\":{\"type\":\"checkpoint\"}}\n";
/// The variables that differ between two runs of one plan, and could change a program's addresses.
const VOLATILE_VARIABLES: [&str; 8] =
    [MARKS_VARIABLE, "SQUALL_SHIM", "SQUALL_RUN", "SQUALL_DATA", "PWD", "OLDPWD", "SHLVL", "_"];
/// A shim delays threads at locks. The model sees only the rarer waits for a lock, and delays fewer
/// of them, because a runtime's own threads wait far more often.
const STALL_RARITY: u64 = 8;
/// A line that grows beyond this size is passed on unfinished, so that squall can reject it.
const LINE_BYTES_MAX: usize = 64 << 20;

/// The state of the translation.
#[derive(Debug, Default)]
pub struct Stdio {
    lines_read: u64,
    /// The time and the wall offset of the last line.
    clock: [u64; 2],
    /// Output that does not end a line yet.
    unfinished: Vec<u8>,
    journal_path: Vec<u8>,
}

/// What a turn writes.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct StdioOutput {
    /// The program's lines, followed by the end of the turn unless the program has ended.
    pub stdout: Vec<u8>,
    /// The program's log.
    pub stderr: Vec<u8>,
    /// The program's status as from `waitpid`, if it has ended.
    pub status: Option<u32>,
    /// The bytes to append to the file at [`Stdio::journal_path`].
    pub journal: Vec<u8>,
}

fn numbers<const N: usize>(text: &[u8], separator: char) -> Option<[u64; N]> {
    let numbers = str::from_utf8(text).ok()?.split(separator).map(|word| word.parse().ok());
    numbers.collect::<Option<Vec<u64>>>()?.try_into().ok()
}

/// Splits `text` around the last occurrence of `separator`.
fn split_last<'t>(text: &'t [u8], separator: &[u8]) -> Option<(&'t [u8], &'t [u8])> {
    let at = text.windows(separator.len()).rposition(|window| window == separator)?;
    Some((&text[..at], &text[at + separator.len()..]))
}

impl Stdio {
    /// Returns the turn that starts a program, or `None` if `env` lacks the settings of a shim.
    pub fn start(
        &mut self,
        args: Vec<Vec<u8>>,
        mut env: Vec<Vec<u8>>,
        cwd: Vec<u8>,
    ) -> Option<Turn> {
        let value = |entry: &[u8], name: &str| {
            Some(entry.strip_prefix(name.as_bytes())?.strip_prefix(b"=")?.to_vec())
        };
        let get = |name| env.iter().find_map(|entry| value(entry, name));
        let [time, offset, seed, one_in, stall_max_ms, _] = numbers(&get("SQUALL_SHIM")?, ' ')?;
        let (data_dir, name) = (get("SQUALL_DATA")?, String::from_utf8(get("SQUALL_NODE")?).ok()?);
        let sibling = |suffix: &str| [&data_dir, suffix.as_bytes()].concat();
        self.journal_path = sibling(DISK_JOURNAL_SUFFIX);
        let config = Config {
            reports_disk: get("SQUALL_POWER").is_some(),
            seed,
            hosts: format!("127.0.0.1 localhost {name}\n"),
            name,
            temp_dir: sibling(".tmp"),
            checkpoint_dir: Some(sibling(".checkpoints")),
            marks_checkpoints: get(MARKS_VARIABLE).is_some(),
            data_dir,
            preempt_one_in: one_in,
            stall_one_in: one_in * STALL_RARITY,
            stall_max_ms,
            ..Config::default()
        };
        env.retain(|entry| VOLATILE_VARIABLES.iter().all(|name| value(entry, name).is_none()));
        env.push(format!("SQUALL_DATA={DATA_DIR}").into());
        let command = Command {
            args,
            env,
            cwd,
            stdin: Some(STDIN),
            stdout: Some(STDOUT),
            ..Command::default()
        };
        self.clock = [time, offset];
        Some(self.turn([Frame::Configure { config }, Frame::Spawn { command }].into()))
    }

    /// Returns the path of the file for disk events.
    #[must_use]
    pub fn journal_path(&self) -> &[u8] {
        &self.journal_path
    }

    fn turn(&self, frames: Vec<Frame>) -> Turn {
        Turn { time: self.clock[0] * 1_000, wall_offset: self.clock[1] * 1_000, frames }
    }

    /// Returns the turn for a line of input without its line break, or for the end of the input.
    pub fn read(&mut self, line: Option<&[u8]>) -> Turn {
        let frame = |segment| Frame::Segment { end: STDIN, segment };
        let Some(line) = line else { return self.turn([frame(Segment::Finish)].into()) };
        self.lines_read += 1;
        let parsed = split_last(line, b",\"clock\":[").and_then(|(rest, clock)| {
            Some((split_last(rest, b",\"now\":")?.0, numbers(clock.strip_suffix(b"]}")?, ',')?))
        });
        let bytes = match parsed {
            Some((message, [time, offset, is_wake_up])) => {
                self.clock = [time, offset];
                (is_wake_up == 0).then(|| [message, b"}\n"].concat())
            }
            None => Some([line, b"\n"].concat()),
        };
        self.turn(bytes.map(|bytes| frame(Segment::Data { bytes })).into_iter().collect())
    }

    /// Returns the output for the end of a turn.
    pub fn write(&mut self, turn: Turn) -> StdioOutput {
        let (mut output, mut own) = (StdioOutput::default(), String::new());
        for frame in turn.frames {
            match frame {
                Frame::Segment { segment: Segment::Data { bytes }, .. } => {
                    let complete = bytes.iter().rposition(|it| *it == b'\n').map_or(0, |at| at + 1);
                    if complete > 0 || self.unfinished.len() > LINE_BYTES_MAX {
                        output.stdout.append(&mut self.unfinished);
                    }
                    output.stdout.extend_from_slice(&bytes[..complete]);
                    self.unfinished.extend_from_slice(&bytes[complete..]);
                }
                Frame::Checkpoint => output.stdout.extend_from_slice(MARK),
                Frame::Disk { .. } => self.turn([frame].into()).encode(&mut output.journal),
                Frame::Log { bytes, .. } => output.stderr.extend(bytes),
                Frame::Exited { status, .. } => output.status = Some(status),
                Frame::Unsupported { what } => {
                    let is_plain = |c: &char| !c.is_control() && !"\"\\".contains(*c);
                    own = format!(
                        r#","own":"it {}""#,
                        what.chars().filter(is_plain).collect::<String>()
                    );
                }
                _ => {}
            }
        }
        if output.status.is_some() && own.is_empty() {
            output.stdout.append(&mut self.unfinished);
            return output;
        }
        let wake = if turn.time == NEVER { -1 } else { turn.time.div_ceil(1_000).cast_signed() };
        let body = format!(r#"{{"type":"turn","read":{},"wake":{wake}{own}}}"#, self.lines_read);
        output
            .stdout
            .extend(format!("{{\"src\":\"\",\"dest\":\"timer\",\"body\":{body}}}\n").bytes());
        output
    }
}
