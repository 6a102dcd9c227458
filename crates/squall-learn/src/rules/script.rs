//! The interpreter in which a lesson's rules and invariants run.

use mlua::{Lua, LuaOptions, Result, StdLib, Value};

use super::values;
use crate::course::Lesson;

/// A file's name and its Lua code.
pub(super) type Script<'a> = (&'a str, &'a str);

/// Returns an interpreter in which `include` runs the file with this name of another lesson.
pub(super) fn new_interpreter(file: &'static str) -> Result<Lua> {
    let lua = Lua::new_with(StdLib::STRING | StdLib::TABLE | StdLib::MATH, LuaOptions::new())?;
    values::install_globals(&lua)?;
    let include = move |lua: &Lua, lesson: String| {
        let code = Lesson::find(&lesson).ok().and_then(|it| it.file(file));
        let code = code.ok_or_else(|| mlua::Error::runtime(format!("{lesson} has no {file}")))?;
        run(lua, (&format!("{lesson}/{file}"), code))
    };
    lua.globals().set("include", lua.create_function(include)?)?;
    run(&lua, ("common.lua", include_str!("common.lua")))?;
    Ok(lua)
}

/// Returns the value that the script returns.
pub(super) fn run(lua: &Lua, (name, code): Script<'_>) -> Result<Value> {
    lua.load(code).set_name(format!("={name}")).call(())
}
