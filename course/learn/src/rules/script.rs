//! The interpreter in which a lesson's rules and invariants run.

use mlua::{Lua, LuaOptions, Result, StdLib, Table, Value};

use super::values;
use crate::course::Lesson;

/// A file's name and its Lua code.
pub(super) type Script<'a> = (&'a str, &'a str);

/// Returns an interpreter in which `include` runs a file of another lesson, by default `file`.
pub(super) fn new_interpreter(file: &'static str) -> Result<Lua> {
    let lua = Lua::new_with(StdLib::STRING | StdLib::TABLE | StdLib::MATH, LuaOptions::new())?;
    values::install_globals(&lua)?;
    let include = move |lua: &Lua, (lesson, other): (String, Option<String>)| {
        let file = other.as_deref().unwrap_or(file);
        let code = Lesson::find(&lesson).ok().and_then(|it| it.file(file));
        let code = code.ok_or_else(|| mlua::Error::runtime(format!("{lesson} has no {file}")))?;
        run(lua, (&format!("{lesson}/{file}"), code))
    };
    lua.globals().set("include", lua.create_function(include)?)?;
    lua.globals().set("sources", lua.create_table()?)?;
    run(&lua, ("common.lua", include_str!("common.lua")))?;
    run(&lua, ("malformed.lua", include_str!("malformed.lua")))?;
    Ok(lua)
}

/// Returns the value that the script returns.
pub(super) fn run(lua: &Lua, (name, code): Script<'_>) -> Result<Value> {
    // `malformed.lua` reads the line of an error.
    lua.globals().get::<Table>("sources")?.set(name, code)?;
    lua.load(code).set_name(format!("={name}")).call(())
}

#[cfg(test)]
mod tests {
    use crate::course::{lessons, sessions};

    #[test]
    fn every_rule_and_invariant_begins_with_its_own_hint() {
        for lesson in lessons().chain(sessions()) {
            for code in ["rules.lua", "invariants.lua"].iter().filter_map(|it| lesson.file(it)) {
                let starts = ["\nrule(\"", " rule(\"", "\ninvariant(\""];
                for definition in starts.iter().flat_map(|start| code.split(start).skip(1)) {
                    let head = definition.split("\n\n").next().unwrap_or_default();
                    // A definition may also reuse the body of another.
                    let body = head.split_once("function()\n").map(|(_, body)| body.trim_start());
                    assert!(
                        body.is_none_or(|it| it.starts_with("hint")),
                        "{}: {head}",
                        lesson.name
                    );
                }
            }
        }
    }
}
