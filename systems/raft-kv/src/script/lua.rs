//! The sandboxed Lua 5.1 interpreter.

use std::cell::Cell;
use std::rc::Rc;

use mlua::chunk::ChunkMode;
use mlua::{
    Error, Function, HookTriggers, Lua, LuaOptions, LuaString, Result, StdLib, Table, Value,
    Variadic, VmState,
};
use squall_collections::SortedMap;
use squall_wire::resp::{REQUEST_BYTES_MAX, Reply, write_reply};

use super::cache::sha1_hex;
use super::{CommandExecutor, Job, Outcome, json, msgpack, replies, structs};

/// A script is stopped after this many instructions, which are counted in steps.
const INSTRUCTIONS_MAX: u32 = 5_000_000;
const INSTRUCTIONS_STEP: u32 = 1_000;
/// A script is stopped once the interpreter has allocated this much.
const MEMORY_BYTES_MAX: usize = 128 << 20;
/// The interpreter is replaced if it holds more memory or more compiled scripts after a run.
const IDLE_BYTES_MAX: usize = 16 << 20;
const COMPILED_MAX: usize = 256;
const CHUNK_NAME: &str = "@user_script";
/// Lua's error for a failed allocation.
const OUT_OF_MEMORY: &str = "not enough memory";

/// The state of the current run.
#[derive(Default)]
struct RunState {
    instructions: Cell<u32>,
    is_out_of_memory: Cell<bool>,
    is_reply_too_long: Cell<bool>,
    /// The line of the script at which an error was raised.
    line: Cell<Option<usize>>,
}

impl RunState {
    /// Returns the limit that has been exceeded, if any, given the latest error.
    fn exceeded_limit(&self, error: &Value) -> Option<String> {
        if error_message(error) == OUT_OF_MEMORY {
            self.is_out_of_memory.set(true);
        }
        if self.is_reply_too_long.get() {
            return Some("the size of its writes and its reply".to_owned());
        }
        if self.instructions.get() > INSTRUCTIONS_MAX {
            return Some(format!("{INSTRUCTIONS_MAX} instructions"));
        }
        self.is_out_of_memory.get().then(|| format!("{} MiB of memory", MEMORY_BYTES_MAX >> 20))
    }
}

pub(super) struct Interpreter {
    lua: Lua,
    /// The function that `sandbox.lua` returns.
    start: Function,
    compiled: SortedMap<Vec<u8>, Function>,
    run: Rc<RunState>,
}

/// Returns the message of an error value.
fn error_message(error: &Value) -> String {
    fn root_cause_message(error: &Error) -> String {
        match error {
            Error::CallbackError { cause, .. } => root_cause_message(cause),
            Error::MemoryError(_) => OUT_OF_MEMORY.to_owned(),
            Error::RuntimeError(text) | Error::SyntaxError { message: text, .. } => text.clone(),
            other => other.to_string(),
        }
    }
    match error {
        Value::Error(error) => root_cause_message(error),
        Value::String(text) => text.to_string_lossy(),
        Value::Integer(number) => number.to_string(),
        Value::Number(number) => number.to_string(),
        other => other.type_name().to_owned(),
    }
}

/// Returns the library `bit`, which works on signed 32-bit integers.
#[expect(clippy::cast_possible_truncation, reason = "operands are taken modulo 2^32")]
fn create_bit_library(lua: &Lua) -> Result<Table> {
    type BinaryOp = fn(i32, i32) -> i32;
    let bits = |number: f64| number.round_ties_even() as i64 as i32;
    let operations: [(&str, BinaryOp); 8] = [
        ("band", |a, b| a & b),
        ("bor", |a, b| a | b),
        ("bxor", |a, b| a ^ b),
        ("lshift", |a, b| a << (b & 31)),
        ("rshift", |a, b| (a.cast_unsigned() >> (b & 31)).cast_signed()),
        ("arshift", |a, b| a >> (b & 31)),
        ("rol", |a, b| a.rotate_left(b.cast_unsigned())),
        ("ror", |a, b| a.rotate_right(b.cast_unsigned())),
    ];
    let library = lua.create_table()?;
    for (name, operation) in operations {
        let apply =
            move |_: &Lua, all: Variadic<f64>| Ok(all.iter().copied().map(bits).reduce(operation));
        library.raw_set(name, lua.create_function(apply)?)?;
    }
    library.raw_set("tobit", lua.create_function(move |_, number| Ok(bits(number)))?)?;
    library.raw_set("bnot", lua.create_function(move |_, number| Ok(!bits(number)))?)?;
    library.raw_set("bswap", lua.create_function(move |_, it| Ok(bits(it).swap_bytes()))?)?;
    // A negative width selects upper case.
    let tohex = move |_: &Lua, (number, width): (f64, Option<f64>)| {
        let (width, digits) = (width.map_or(8, bits), format!("{:08x}", bits(number)));
        let digits = &digits[8 - width.unsigned_abs().min(8) as usize..];
        Ok(if width < 0 { digits.to_uppercase() } else { digits.to_owned() })
    };
    library.raw_set("tohex", lua.create_function(tohex)?)?;
    Ok(library)
}

/// Returns the functions that `sandbox.lua` builds on.
fn create_host_functions(lua: &Lua, run: &Rc<RunState>) -> Result<Table> {
    let (host, limits, position) = (lua.create_table()?, Rc::clone(run), Rc::clone(run));
    let is_exhausted = move |_: &Lua, error: Value| Ok(limits.exceeded_limit(&error).is_some());
    let locate = move |lua: &Lua, error: Value| {
        let line = |frame: &mlua::debug::Debug<'_>| {
            frame.current_line().filter(|_| frame.source().source.as_deref() == Some(CHUNK_NAME))
        };
        position.line.set((0..8).find_map(|level| lua.inspect_stack(level, line).flatten()));
        Ok(error)
    };
    let sha1hex = |_: &Lua, text: LuaString| Ok(sha1_hex(&text.as_bytes()));
    host.raw_set("is_exhausted", lua.create_function(is_exhausted)?)?;
    host.raw_set("locate", lua.create_function(locate)?)?;
    host.raw_set("describe", lua.create_function(|_, error: Value| Ok(error_message(&error)))?)?;
    host.raw_set("sha1hex", lua.create_function(sha1hex)?)?;
    host.raw_set("cjson", json::create_library(lua)?)?;
    host.raw_set("cmsgpack", msgpack::create_library(lua)?)?;
    host.raw_set("struct", structs::create_library(lua)?)?;
    host.raw_set("bit", create_bit_library(lua)?)?;
    Ok(host)
}

fn error_reply(text: &str) -> Vec<u8> {
    let mut out = Vec::new();
    write_reply(&mut out, Reply::Error(text), false);
    out
}

impl Interpreter {
    pub(super) fn new() -> Self {
        Self::try_new().expect("the sandbox is valid Lua")
    }

    fn try_new() -> Result<Self> {
        let lua = Lua::new_with(StdLib::STRING | StdLib::TABLE | StdLib::MATH, LuaOptions::new())?;
        let run = Rc::<RunState>::default();
        let sandbox = lua.load(include_str!("sandbox.lua")).set_name("=sandbox");
        let (start, counted) = (sandbox.call(create_host_functions(&lua, &run)?)?, Rc::clone(&run));
        lua.set_hook(HookTriggers::new().every_nth_instruction(INSTRUCTIONS_STEP), move |_, _| {
            counted.instructions.set(counted.instructions.get().saturating_add(INSTRUCTIONS_STEP));
            match counted.instructions.get() {
                ..=INSTRUCTIONS_MAX => Ok(VmState::Continue),
                _ => Err(Error::runtime("too many instructions")),
            }
        })?;
        lua.set_memory_limit(MEMORY_BYTES_MAX)?;
        Ok(Self { lua, start, compiled: SortedMap::new(), run })
    }

    pub(super) fn run(&mut self, job: Job<'_>, commands: CommandExecutor<'_>) -> Outcome {
        self.run.instructions.set(0);
        self.run.is_out_of_memory.set(false);
        self.run.is_reply_too_long.set(false);
        self.run.line.set(None);
        let outcome = match self.try_run(job, commands) {
            Ok(Ok(reply)) => Ok(reply),
            Ok(Err(error)) => self.error_outcome(job, &error),
            Err(error) => self.error_outcome(job, &Value::Error(Box::new(error))),
        };
        if self.lua.used_memory() > IDLE_BYTES_MAX || self.compiled.len() > COMPILED_MAX {
            *self = Self::new();
        }
        outcome
    }

    /// Returns the reply, or the value that the script raised as an error.
    fn try_run(
        &mut self,
        job: Job<'_>,
        commands: CommandExecutor<'_>,
    ) -> Result<std::result::Result<Vec<u8>, Value>> {
        let (lua, mut reply) = (&self.lua, Vec::new());
        if !self.compiled.contains_key(job.source) {
            let chunk = lua.load(job.source).set_name(CHUNK_NAME).set_mode(ChunkMode::Text);
            match chunk.into_function() {
                Err(Error::SyntaxError { message, .. }) => {
                    let text = format!("ERR Error compiling script (new function): {message}");
                    return Ok(Ok(error_reply(&text)));
                }
                script => self.compiled.insert(job.source.to_vec(), script?),
            };
        }
        if job.is_compile_only {
            write_reply(&mut reply, Reply::Bulk(sha1_hex(job.source).as_bytes()), false);
            return Ok(Ok(reply));
        }
        let list = |all: &[Vec<u8>]| {
            let list = lua.create_table()?;
            all.iter().try_for_each(|it| list.raw_push(lua.create_string(it)?)).map(|()| list)
        };
        let (script, keys, args) = (&self.compiled[job.source], list(job.keys)?, list(job.args)?);
        let (is_ok, value): (bool, Value) = lua.scope(|scope| {
            let execute = scope.create_function_mut(|lua, words: Table| {
                let words =
                    words.sequence_values::<LuaString>().map(|it| Ok(it?.as_bytes().to_vec()));
                replies::to_lua(lua, &mut &commands(words.collect::<Result<_>>()?)[..])
            })?;
            self.start.call((script, keys, args, execute))
        })?;
        if !is_ok {
            return Ok(Err(value));
        }
        let converted = replies::write_lua_value(&value, job.is_resp3, 0, &mut reply);
        self.run.is_reply_too_long.set(reply.len() > REQUEST_BYTES_MAX);
        converted.map(|()| Ok(reply))
    }

    fn error_outcome(&self, job: Job<'_>, error: &Value) -> Outcome {
        if let Some(limit) = self.run.exceeded_limit(error) {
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
