//! Arguments and errors of library functions, with the conversions and messages of Lua's C API.

use mlua::debug::Debug;
use mlua::{Error, Function, IntoLuaMulti, Lua, LuaString, MultiValue, Result, Value};

use super::Allowance;
use super::lua::limit_error;

/// Maximum size of an encoded value. A larger one stops the script.
const ENCODED_BYTES_MAX: usize = 32 << 20;
/// Maximum number of values that one call unpacks, just below the size of Lua's stack. More stop
/// the script.
pub(super) const RESULTS_MAX: usize = 7_900;
pub(super) const TOO_MANY_VALUES: &str = "7,900 values in one call";

/// Fails if an encoder's output is too large, or could not be passed to the interpreter anyway.
pub(super) fn check_encoded_size(lua: &Lua, bytes: usize) -> Result<()> {
    if bytes > ENCODED_BYTES_MAX.min(Allowance::current().interpreter_bytes) {
        return Err(limit_error(lua, "32 MiB for one encoded value"));
    }
    Ok(())
}

/// 2^63, the first number that does not fit in an `i64`.
pub(super) const I64_LIMIT: f64 = -(i64::MIN as f64);

/// Converts a number as C does on x86-64, where one that is out of range becomes `i64::MIN`.
#[expect(clippy::cast_possible_truncation, reason = "the range is checked")]
pub(super) fn truncate_to_i64(number: f64) -> i64 {
    if number < I64_LIMIT { number as i64 } else { i64::MIN }
}

/// One call of a library function. Positions of arguments start at 1.
pub(super) struct LibraryCall<'l> {
    pub(super) lua: &'l Lua,
    pub(super) arguments: MultiValue,
}

/// Makes a Lua function from its implementation.
pub(super) fn create_function<R: IntoLuaMulti + 'static>(
    lua: &Lua,
    body: fn(&LibraryCall<'_>) -> Result<R>,
) -> Result<Function> {
    lua.create_function(move |lua, arguments| {
        super::lua::check_time(lua)?;
        body(&LibraryCall { lua, arguments })
    })
}

impl LibraryCall<'_> {
    /// Returns a string argument. A number is converted.
    pub(super) fn string_arg(&self, position: usize) -> Result<LuaString> {
        let text = self.lua.coerce_string(self.get(position).cloned().unwrap_or_default())?;
        text.ok_or_else(|| self.type_error(position, "string"))
    }

    /// Returns a numeric argument. A string is converted.
    pub(super) fn number_arg(&self, position: usize) -> Result<f64> {
        let number = self.lua.coerce_number(self.get(position).cloned().unwrap_or_default())?;
        number.ok_or_else(|| self.type_error(position, "number"))
    }

    pub(super) fn integer_arg_or(&self, position: usize, default: i64) -> Result<i64> {
        match self.get(position) {
            None | Some(Value::Nil) => Ok(default),
            Some(_) => self.number_arg(position).map(truncate_to_i64),
        }
    }

    /// Returns an error that starts with the caller's position in the script.
    pub(super) fn error(&self, text: &str) -> Error {
        let position = |frame: &Debug<'_>| {
            Some(format!("{}:{}: ", frame.source().short_src?, frame.current_line()?))
        };
        let position = self.lua.inspect_stack(1, position).flatten().unwrap_or_default();
        Error::runtime(position + text)
    }

    pub(super) fn argument_error(&self, position: usize, why: &str) -> Error {
        let name = self.lua.inspect_stack(0, |frame| frame.names().name.map(String::from));
        let name = name.flatten().unwrap_or_else(|| "?".to_owned());
        self.error(&format!("bad argument #{position} to '{name}' ({why})"))
    }

    fn get(&self, position: usize) -> Option<&Value> {
        self.arguments.get(position - 1)
    }

    fn type_error(&self, position: usize, expected: &str) -> Error {
        let found = match self.get(position) {
            None => "no value",
            Some(Value::LightUserData(_)) => "userdata",
            Some(value) => value.type_name(),
        };
        self.argument_error(position, &format!("{expected} expected, got {found}"))
    }
}
