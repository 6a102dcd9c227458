//! The sandboxed Lua 5.1 interpreter.

use std::cell::{Cell, RefCell};
use std::io::Write;
use std::rc::Rc;

use mlua::chunk::ChunkMode;
use mlua::{
    Error, Function, HookTriggers, Lua, LuaOptions, LuaString, MultiValue, RegistryKey, Result,
    StdLib, Table, Value, VmState,
};
use squall_collections::SortedMap;
use squall_wire::resp::{REQUEST_BYTES_MAX, Reply, write_reply};

use super::arguments::TOO_MANY_VALUES;
use super::cache::sha1_hex;
use super::patterns::{Match, MatchGuard};
use super::{
    Allowance, CommandExecutor, Deadline, Job, Outcome, bit, inline, json, msgpack, replies,
    structs,
};

/// The time is checked after this many instructions. Until then, a script keeps its allowance.
const INSTRUCTIONS_STEP: u32 = 500;
/// The interpreter is replaced if it holds more memory or more compiled scripts after a run.
pub(super) const IDLE_BYTES_MAX: usize = 16 << 20;
const COMPILED_MAX: usize = 256;
/// The total size of this many arguments is not worth checking before they are copied.
const FEW_ARGUMENTS: usize = 4;
/// The number and the size of the buffers for words that are kept for reuse.
const WORDS_KEPT: usize = 16;
const WORD_BYTES_KEPT: usize = 1 << 10;
const CHUNK_NAME: &str = "@user_script";
/// Lua's error for a failed allocation.
const OUT_OF_MEMORY: &str = "not enough memory";
/// Allocations fail only this far beyond the largest allowance. Lua reports a stack that cannot
/// grow with many different messages, but the allowance has been exceeded by then.
const STACK_RESERVE_BYTES: usize = 8 << 20;

/// The state of the current run.
#[derive(Default)]
struct RunState {
    deadline: Cell<Option<Deadline>>,
    /// The first limit that has been exceeded.
    exceeded: RefCell<Option<String>>,
    matches: RefCell<MatchGuard>,
    /// The line of the script at which an error was raised.
    line: Cell<Option<usize>>,
}

impl RunState {
    /// Returns the limit that has been exceeded, if any, given the latest error.
    fn exceeded_limit(&self, lua: &Lua, error: &Value) -> Option<String> {
        // Only the script and its commands raise tables. Any other error may stem from a smaller
        // allowance, whatever its text, so a run with the largest must decide.
        let allowance = Allowance::current();
        let is_in_doubt = !allowance.is_largest && !error.is_table();
        if is_in_doubt || error_message(error) == OUT_OF_MEMORY {
            self.exceed(allowance.interpreter_limit().to_owned());
        }

        if self.check_memory(lua).is_ok()
            && matches!(error.as_error().map(root_cause), Some(Error::StackError))
        {
            self.exceed(TOO_MANY_VALUES.to_owned());
        }
        self.exceeded.borrow().clone()
    }

    fn check_memory(&self, lua: &Lua) -> Result<()> {
        let allowance = Allowance::current();
        if allowance.is_largest && lua.used_memory() > allowance.interpreter_bytes {
            return Err(self.exceed(allowance.interpreter_limit().to_owned()));
        }
        Ok(())
    }

    /// Returns the error that stops the script.
    fn exceed(&self, limit: String) -> Error {
        Error::runtime(self.exceeded.borrow_mut().get_or_insert(limit))
    }

    fn check_time(&self) -> Result<()> {
        self.deadline.get().map_or(Ok(()), |it| it.check()).map_err(|limit| self.exceed(limit))
    }

    fn check_match(&self, call: Match) -> Result<()> {
        let time_max = self.deadline.get().map(|it| it.match_time_max()).unwrap_or_default();
        let limit = self.matches.borrow_mut().find_exceeded_limit(call, time_max);
        limit.map_or_else(|| self.check_time(), |limit| Err(self.exceed(limit)))
    }
}

/// Fails if the script's time is up. For library functions, which execute no instructions.
pub(super) fn check_time(lua: &Lua) -> Result<()> {
    lua.app_data_ref::<Rc<RunState>>().map_or(Ok(()), |run| run.check_time())
}

/// Returns the error for a limit that Redis does not have. A script that is correct there must not
/// stop halfway here, so it has no effect.
pub(super) fn limit_error(lua: &Lua, limit: &str) -> Error {
    let run = lua.app_data_ref::<Rc<RunState>>().expect("every interpreter has a state");
    run.exceed(limit.to_owned())
}

/// Runs a script on this thread.
pub(crate) fn run(job: Job<'_>, commands: CommandExecutor<'_>, deadline: Deadline) -> Outcome {
    thread_local! {
        static INTERPRETER: Cell<Option<Interpreter>> = const { Cell::new(None) };
        static INLINE_INTERPRETER: Cell<Option<Interpreter>> = const { Cell::new(None) };
    }
    deadline.check()?;
    let (slot, idle_bytes_max) = match inline::is_active() {
        true => (&INLINE_INTERPRETER, inline::IDLE_BYTES_MAX),
        false => (&INTERPRETER, IDLE_BYTES_MAX),
    };

    // A panic drops the interpreter, whose state is then unknown.
    let mut interpreter = slot.take().unwrap_or_else(Interpreter::new);
    let outcome = interpreter.run(job, commands, deadline);
    if interpreter.lua.used_memory() <= idle_bytes_max && interpreter.compiled.len() <= COMPILED_MAX
    {
        slot.set(Some(interpreter));
    }
    outcome
}

struct Interpreter {
    lua: Lua,
    /// The function that `sandbox.lua` returns.
    start: Function,
    /// `string.format`
    format: Function,
    /// A `Function` would take one of the 8,000 references that a call's arguments need.
    compiled: SortedMap<Vec<u8>, RegistryKey>,
    run: Rc<RunState>,
    /// Reusable buffers for the words of a command.
    words: Vec<Vec<u8>>,
}

fn root_cause(error: &Error) -> &Error {
    match error {
        Error::CallbackError { cause, .. } => root_cause(cause),
        other => other,
    }
}

/// Returns the message of an error value.
fn error_message(error: &Value) -> String {
    match error {
        Value::Error(error) => match root_cause(error) {
            Error::MemoryError(_) => OUT_OF_MEMORY.to_owned(),
            Error::RuntimeError(text) | Error::SyntaxError { message: text, .. } => text.clone(),
            other => other.to_string(),
        },
        Value::String(text) => text.to_string_lossy(),
        Value::Integer(number) => number.to_string(),
        Value::Number(number) => number.to_string(),
        other => other.type_name().to_owned(),
    }
}

/// Returns the functions that `sandbox.lua` builds on.
fn create_host_functions(lua: &Lua, run: &Rc<RunState>) -> Result<Table> {
    let (host, limits, position) = (lua.create_table()?, Rc::clone(run), Rc::clone(run));
    let is_exhausted =
        move |lua: &Lua, error: Value| Ok(limits.exceeded_limit(lua, &error).is_some());
    let locate = move |lua: &Lua, error: Value| {
        let line = |frame: &mlua::debug::Debug<'_>| {
            frame.current_line().filter(|_| frame.source().source.as_deref() == Some(CHUNK_NAME))
        };
        position.line.set((0..8).find_map(|level| lua.inspect_stack(level, line).flatten()));
        Ok(error)
    };
    let sha1hex = |lua: &Lua, text: LuaString| check_time(lua).map(|()| sha1_hex(&text.as_bytes()));
    host.raw_set("is_exhausted", lua.create_function(is_exhausted)?)?;
    let guard = Rc::clone(run);
    host.raw_set(
        "check_match",
        lua.create_function(move |_, (kind, subject, pattern, number, replacement)| {
            guard.check_match(Match { kind, subject, pattern, number, replacement })
        })?,
    )?;
    host.raw_set("locate", lua.create_function(locate)?)?;
    host.raw_set("describe", lua.create_function(|_, error: Value| Ok(error_message(&error)))?)?;
    host.raw_set("sha1hex", lua.create_function(sha1hex)?)?;
    host.raw_set("cjson", json::create_library(lua)?)?;
    host.raw_set("cmsgpack", msgpack::create_library(lua)?)?;
    host.raw_set("struct", structs::create_library(lua)?)?;
    host.raw_set("bit", bit::create_library(lua)?)?;
    Ok(host)
}

/// Copies a command into reusable buffers. Returns the error reply's text if it is invalid.
fn copy_arguments(
    args: &MultiValue,
    words: &mut Vec<Vec<u8>>,
    format: &Function,
) -> Result<Option<&'static str>> {
    if args.is_empty() {
        return Ok(Some("ERR Please specify at least one argument for this redis lib call"));
    }
    words.resize(words.len().max(args.len()), Vec::new());
    for (arg, word) in args.iter().zip(words.iter_mut()) {
        word.clear();
        word.shrink_to(WORD_BYTES_KEPT);
        match arg {
            Value::String(text) => word.extend_from_slice(&text.as_bytes()),
            Value::Integer(number) if number.unsigned_abs() < 1 << 53 => write!(word, "{number}")?,
            Value::Integer(_) | Value::Number(_) => {
                word.extend_from_slice(&format.call::<LuaString>(("%.17g", arg))?.as_bytes());
            }
            _ => {
                return Ok(Some("ERR Lua redis lib command arguments must be strings or integers"));
            }
        }
    }
    Ok(None)
}

fn error_reply(text: &str) -> Vec<u8> {
    let mut out = Vec::new();
    write_reply(&mut out, Reply::Error(text), false);
    out
}

impl Interpreter {
    fn new() -> Self {
        Self::try_new().expect("the sandbox is valid Lua")
    }

    fn try_new() -> Result<Self> {
        let lua = Lua::new_with(StdLib::STRING | StdLib::TABLE | StdLib::MATH, LuaOptions::new())?;
        let run = Rc::<RunState>::default();
        lua.set_app_data(Rc::clone(&run));
        let host = create_host_functions(&lua, &run)?;
        lua.load(include_str!("guards.lua")).set_name("=sandbox").call::<()>(&host)?;
        let sandbox = lua.load(include_str!("sandbox.lua")).set_name("=sandbox");
        let (start, counted) = (sandbox.call(&host)?, Rc::clone(&run));

        let mut step = INSTRUCTIONS_STEP;
        if inline::is_active() {
            step = inline::INSTRUCTIONS_STEP;
            let run = Rc::clone(&run);
            let abandon = lua.create_function(move |_, ()| {
                Err::<(), _>(run.exceed("the library functions of an inline attempt".to_owned()))
            })?;
            lua.load(include_str!("inline.lua")).call::<()>((host, abandon))?;
        }

        lua.set_hook(HookTriggers::new().every_nth_instruction(step), move |lua, _| {
            counted.check_memory(lua)?;
            counted.check_time().map(|()| VmState::Continue)
        })?;
        // Lua 5.1 could collect a chunk's name while it parses the chunk.
        lua.set_named_registry_value("chunk name", CHUNK_NAME)?;
        let format = lua.globals().get::<Table>("string")?.get("format")?;
        Ok(Self { lua, start, format, compiled: SortedMap::new(), run, words: Vec::new() })
    }

    fn run(&mut self, job: Job<'_>, commands: CommandExecutor<'_>, deadline: Deadline) -> Outcome {
        self.run.deadline.set(Some(deadline));
        self.run.exceeded.take();
        self.run.line.set(None);
        let outcome = match self.try_run(job, commands) {
            Ok(Ok(reply)) => Ok(reply),
            Ok(Err(error)) => self.error_outcome(job, &error),
            Err(error) => self.error_outcome(job, &Value::Error(Box::new(error))),
        };
        self.run.matches.borrow_mut().subject = None;
        self.words.truncate(WORDS_KEPT);
        self.words.retain(|word| word.capacity() <= WORD_BYTES_KEPT);

        // A limit counts even if its error did not end the script.
        self.run.exceeded.take().map_or(outcome, Err)
    }

    /// Returns the reply, or the value that the script raised as an error.
    fn try_run(
        &mut self,
        job: Job<'_>,
        commands: CommandExecutor<'_>,
    ) -> Result<std::result::Result<Vec<u8>, Value>> {
        let (lua, mut reply) = (&self.lua, Vec::new());
        let allowance = Allowance::current();
        let idle_bytes = if inline::is_active() { lua.used_memory() } else { 0 };
        let reserve = if allowance.is_largest { STACK_RESERVE_BYTES } else { 0 };
        lua.set_memory_limit(idle_bytes + allowance.interpreter_bytes + reserve)?;

        if !self.compiled.contains_key(job.source) {
            let chunk = lua.load(job.source).set_name(CHUNK_NAME).set_mode(ChunkMode::Text);
            match chunk.into_function() {
                Err(Error::SyntaxError { message, .. }) => {
                    let text = format!("ERR Error compiling script (new function): {message}");
                    return Ok(Ok(error_reply(&text)));
                }
                script => {
                    self.compiled.insert(job.source.to_vec(), lua.create_registry_value(script?)?)
                }
            };
        }
        if job.is_compile_only {
            write_reply(&mut reply, Reply::Bulk(sha1_hex(job.source).as_bytes()), false);
            return Ok(Ok(reply));
        }
        let list = |all: &[Vec<u8>]| lua.create_sequence_from(all.iter().map(LuaString::wrap));
        let (script, keys, args) = (&self.compiled[job.source], list(job.keys)?, list(job.args)?);
        let words = &mut self.words;
        let (is_ok, value): (bool, Value) = lua.scope(|scope| {
            let execute = scope.create_function_mut(|lua, args: MultiValue| {
                self.run.check_time()?;
                let mut result = std::mem::take(&mut reply);
                let bytes = args.iter().filter_map(Value::as_string).map(|it| it.as_bytes().len());
                // One string can be passed thousands of times.
                if args.len() > FEW_ARGUMENTS && bytes.sum::<usize>() > REQUEST_BYTES_MAX {
                    return Err(self.run.exceed(super::TOO_MUCH_OUTPUT.to_owned()));
                }
                match copy_arguments(&args, words, &self.format)? {
                    None => commands(&words[..args.len()], &mut result),
                    Some(text) => result = error_reply(text),
                }
                let values = (replies::to_lua(lua, &mut &result[..])?, result.starts_with(b"-"));
                result.clear();
                reply = result;
                Ok(values)
            })?;
            self.start.call((script, keys, args, execute))
        })?;

        // Reading the result allocates only the names of fields. If that failed, an error reply
        // would be taken for an empty array.
        lua.set_memory_limit(usize::MAX)?;
        if !is_ok {
            return Ok(Err(value));
        }
        let converted = replies::write_lua_value(lua, &value, job.is_resp3, 0, &mut reply);
        if reply.len() > REQUEST_BYTES_MAX {
            return Err(self.run.exceed(super::TOO_MUCH_OUTPUT.to_owned()));
        }
        converted.map(|()| Ok(reply))
    }

    fn error_outcome(&self, job: Job<'_>, error: &Value) -> Outcome {
        if let Some(limit) = self.run.exceeded_limit(&self.lua, error) {
            return Err(limit);
        }
        let reply = error.as_table().and_then(|table| table.raw_get::<LuaString>("err").ok());
        let text = reply
            .map_or_else(|| format!("ERR {}", error_message(error)), |it| it.to_string_lossy());
        // A tail call leaves no line behind.
        let line = self.run.line.get().map(|line| format!(", on {CHUNK_NAME}:{line}"));
        let (hash, line) = (sha1_hex(job.source), line.unwrap_or_default());
        Ok(error_reply(&format!("{text} script: {hash}{line}.")))
    }
}
