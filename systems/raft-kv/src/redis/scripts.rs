//! Translation of `EVAL`, `EVALSHA` and `SCRIPT`, and of the commands that scripts call.

use std::borrow::Cow;
use std::time::Duration;

use squall_node::Refusal;
use squall_wire::resp::{Reply, write_reply};

use super::{commands, replies};
use crate::commands::{CommandSpec, Context, KeyPositions, ParseResult, Request, arity_error};
use crate::message::Command;
use crate::operations::Change;
use crate::operations::level1::{REPEATED_SCRIPT, SCRIPT};
use crate::script::{self, Deadline, Job, SCRIPT_BYTES_MAX};

pub(crate) const COMMANDS: &[CommandSpec] =
    &[eval_spec("eval"), eval_spec("eval_ro"), eval_spec("evalsha"), eval_spec("evalsha_ro")];

const fn eval_spec(name: &'static str) -> CommandSpec {
    CommandSpec::typed_read(name, -3, parse_script)
        .with_keys(KeyPositions::NONE)
        .with_counted_keys(2)
}

/// A request to run a script.
pub(crate) struct Script<'s> {
    pub(crate) job: Job<'s>,
    pub(crate) is_readonly: bool,
    /// Whether it may access only the slot of its keys.
    pub(crate) is_in_cluster: bool,
}

impl<'s> Script<'s> {
    /// Decodes the arguments of a call to [`SCRIPT`].
    pub(crate) fn decode(words: &'s [Vec<u8>]) -> Option<Self> {
        let [flags, source, count, rest @ ..] = words else { return None };
        let flags = <[u8; 4]>::try_from(&flags[..]).ok()?.map(|flag| flag == 1);
        let [is_resp3, is_compile_only, is_readonly, is_in_cluster] = flags;
        let (keys, args) = rest.split_at_checked(String::from_utf8_lossy(count).parse().ok()?)?;
        Some(Self {
            job: Job { source, keys, args, is_resp3, is_compile_only },
            is_readonly,
            is_in_cluster,
        })
    }

    /// Decodes the arguments of a call to [`REPEATED_SCRIPT`].
    pub(crate) fn decode_repeated(words: &'s [Vec<u8>], sources: &'s [Vec<u8>]) -> Option<Self> {
        let mut script = Self::decode(words)?;
        script.job.source = sources.get(usize::from(*script.job.source.first()?))?;
        Some(script)
    }
}

/// Builds the call that [`Script::decode`] reads. `words` are the keys and then the arguments.
fn script_call(
    flags: [bool; 4],
    source: Vec<u8>,
    key_count: usize,
    words: impl Iterator<Item = Vec<u8>>,
) -> Command {
    let head = [SCRIPT.into(), flags.map(u8::from).into(), source, key_count.to_string().into()];
    Command::Change(Change::Call(head.into_iter().chain(words).collect()))
}

/// A transaction contains a copy of the source for each use of a script, up to this total. Later
/// uses refer to the first.
const COPIED_SOURCE_BYTES_MAX: usize = 4 << 20;

/// Returns the first distinct sources in these commands, as many as a byte can refer to.
fn script_sources<'c>(commands: impl Iterator<Item = &'c Command>) -> Vec<&'c [u8]> {
    let mut sources = Vec::new();
    for script in commands.filter_map(|command| Script::decode(command.as_call(SCRIPT)?)) {
        if sources.len() <= usize::from(u8::MAX) && !sources.contains(&script.job.source) {
            sources.push(script.job.source);
        }
    }
    sources
}

impl Command {
    /// Returns the sources that the [`REPEATED_SCRIPT`] calls of this transaction refer to.
    pub(crate) fn repeated_script_sources(&self) -> Vec<Vec<u8>> {
        match self {
            Self::Exec(transaction)
                if self.has_command_matching(&|word| word.as_call(REPEATED_SCRIPT).is_some()) =>
            {
                script_sources(transaction.words.iter()).into_iter().map(<[u8]>::to_vec).collect()
            }
            _ => Vec::new(),
        }
    }
}

/// The scripts of a transaction that is being queued.
#[derive(Clone, Debug, Default)]
pub(super) struct QueuedScripts {
    /// The positions among the commands of those that [`script_sources`] returns.
    positions: Vec<usize>,
    /// The total size of the sources that the commands contain.
    pub(super) bytes: usize,
}

impl QueuedScripts {
    /// Records the `command` that follows the `earlier` ones. Once their sources are large, it is
    /// made to refer to an earlier one, since `EVALSHA` is much shorter than its script.
    pub(super) fn add(&mut self, command: &mut Command, earlier: &[Command]) {
        let Some(script) = command.as_call(SCRIPT).and_then(Script::decode) else { return };
        let source = script.job.source;
        let known = self.positions.iter().filter_map(|&at| earlier.get(at)?.as_call(SCRIPT));
        let (number, length) =
            (known.map(|args| &args[1]).position(|it| it == source), source.len());
        match (number.and_then(|it| u8::try_from(it).ok()), command) {
            (Some(number), Command::Change(Change::Call(words)))
                if self.bytes > COPIED_SOURCE_BYTES_MAX =>
            {
                (words[0], words[2]) = (REPEATED_SCRIPT.into(), vec![number]);
            }
            (number, _) => {
                let is_new = number.is_none() && self.positions.len() <= usize::from(u8::MAX);
                self.positions.extend(is_new.then_some(earlier.len()));
                self.bytes += length;
            }
        }
    }
}

fn check_size(source: &[u8]) -> Result<(), String> {
    let too_long = || format!("ERR a script may have at most {SCRIPT_BYTES_MAX} bytes");
    (source.len() <= SCRIPT_BYTES_MAX).then_some(()).ok_or_else(too_long)
}

/// Translates `EVAL`, `EVALSHA` and their read-only variants.
fn parse_script(request: &Request<'_>) -> ParseResult {
    let name = request.command.name;
    let script = request.args[0];
    let words = &request.args[2..];
    let count = usize::try_from(request.integer_arg(1)?)
        .map_err(|_| "ERR Number of keys can't be negative")?;
    if count > words.len() {
        return Err("ERR Number of keys can't be greater than number of args".to_owned());
    }

    let source = if name.starts_with("evalsha") {
        script::lookup(script).ok_or("NOSCRIPT No matching script. Please use EVAL.")?
    } else {
        check_size(script).map(|()| drop(script::load(script)))?;
        script.to_vec()
    };
    let Context { is_resp3, is_in_cluster, .. } = request.context;
    let is_compile_only = false;
    let flags = [is_resp3, is_compile_only, name.ends_with("_ro"), is_in_cluster];
    Ok(script_call(flags, source, count, words.iter().map(|word| word.to_vec())))
}

/// Returns the reply to a `SCRIPT` command.
pub(super) fn script_command_reply(verb: &str, args: &[&[u8]], is_resp3: bool) -> Vec<u8> {
    let mut out = Vec::new();
    let mut write = |reply: Reply<'_>| write_reply(&mut out, reply, is_resp3);
    match (verb, args) {
        ("load", [source]) => match check_size(source).map(|()| compile(source.to_vec())) {
            Ok(Ok(reply)) if reply.starts_with(b"-") => return reply,
            Ok(Ok(_)) => write(Reply::Bulk(script::load(source).as_bytes())),
            Ok(Err(limit)) => {
                write(Reply::Error(&format!("ERR the script exceeds a limit: {limit}")));
            }
            Err(text) => write(Reply::Error(&text)),
        },
        ("exists", [_, ..]) => {
            write(Reply::Array(args.len()));
            args.iter()
                .for_each(|hash| write(Reply::Integer(script::lookup(hash).is_some().into())));
        }
        ("flush", [] | [_]) => {
            script::flush();
            write(Reply::Simple("OK"));
        }
        ("kill", []) => write(Reply::Error("NOTBUSY No scripts in execution right now.")),
        ("load" | "exists" | "flush" | "kill", _) => {
            write(Reply::Error(&arity_error(&format!("script|{verb}"))));
        }
        _ => write(Reply::Error("ERR unknown subcommand for 'script'")),
    }
    out
}

/// Checks a script's syntax. If that takes long, an error is reported only when the script runs.
fn compile(source: Vec<u8>) -> script::Outcome {
    const WAIT_MAX: Duration = Duration::from_millis(200);
    let Some(thread) = script::Reservation::try_new(false) else { return Ok(Vec::new()) };
    let outcome = thread.spawn(move || {
        let job =
            Job { source: &source, keys: &[], args: &[], is_resp3: false, is_compile_only: true };
        script::run(job, &mut |_, _| {}, Deadline::after(script::CPU_TIME_MAX))
    });
    outcome.recv_timeout(WAIT_MAX).unwrap_or(Ok(Vec::new()))
}

/// Returns the reply to `TIME`.
pub(super) fn time_reply() -> Vec<u8> {
    let now = squall_tcp::agreed_unix_time();
    let mut out = Vec::new();
    write_reply(&mut out, Reply::Array(2), false);
    for part in [now.as_secs(), now.subsec_micros().into()] {
        write_reply(&mut out, Reply::Bulk(part.to_string().as_bytes()), false);
    }
    out
}

/// Translates a command that a script calls. Returns the reply instead if it needs no state.
pub(crate) fn translate_for_script(
    words: &[Vec<u8>],
    context: Context,
) -> Result<Command, Vec<u8>> {
    let few: [&[u8]; super::INLINE_ARGS_MAX] =
        std::array::from_fn(|at| words.get(at).map_or(&[][..], Vec::as_slice));
    let parts = match few.get(..words.len()) {
        Some(few) => Cow::Borrowed(few),
        None => words.iter().map(Vec::as_slice).collect(),
    };

    let (name, args) = parts.split_first().ok_or_else(Vec::new)?;
    let mut buffer = [0; super::INLINE_NAME_BYTES];
    let name = super::lowercase(name, &mut buffer);
    let reply = |reply: Reply<'_>| {
        let mut out = Vec::new();
        write_reply(&mut out, reply, false);
        out
    };
    let error = |text: &str| Err(reply(Reply::Error(text)));
    if name.starts_with("eval")
        || ["config", "multi", "script", "subscribe", "watch"].contains(&&*name)
    {
        return error("ERR This Redis command is not allowed from script");
    }
    match commands::parse_command(&name, args, context) {
        Some(Ok(cmd))
            if name.starts_with("xread") && matches!(cmd.blocking_condition(), Ok(Some(_))) =>
        {
            error(&format!(
                "ERR {} command is not allowed with BLOCK option from scripts",
                String::from_utf8_lossy(&words[0])
            ))
        }
        Some(Ok(cmd)) => Ok(cmd),
        Some(Err(text))
            if text == arity_error(&name)
                && !crate::commands::find_command(name.as_bytes())
                    .is_some_and(|it| it.accepts_arg_count(args.len())) =>
        {
            error("ERR Wrong number of args calling Redis command from script")
        }
        Some(Err(text)) if text.contains(&format!("arguments for '{name}|")) => {
            error("ERR Wrong number of args calling Redis command from script")
        }
        Some(Err(text)) if text.starts_with("ERR unknown subcommand '") => {
            error("ERR Unknown Redis command called from script")
        }
        Some(Err(text)) => error(&text),
        None if name == "time" => Err(time_reply()),
        None if name == "pubsub" && !args.is_empty() => {
            let verb = String::from_utf8_lossy(args[0]).to_ascii_lowercase();
            Err(super::subscribers::pubsub_reply(&verb, &args[1..]))
        }
        None => match super::transaction::local_reply(&name, args) {
            Some(local) => Err(reply(local)),
            None => error("ERR Unknown Redis command called from script"),
        },
    }
}

/// Appends the result of a command that a script has called.
pub(crate) fn write_result(out: &mut Vec<u8>, result: &Result<Command, Refusal>) {
    match result {
        Ok(command) => replies::write_response(out, command, false),
        Err(refusal) => write_reply(out, Reply::Error(&replies::format_refusal(refusal)), false),
    }
}
