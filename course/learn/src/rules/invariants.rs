//! A lesson's `invariants.lua`, which watches the messages of every run in a star's search.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use mlua::{Function, Lua, Table, Value};
use squall_world::monitor::{BROKEN_RULE, Monitor, MonitorEvent, Probe};
use squall_world::{Finding, Plan};

use super::script::{self, Script};
use super::values::{to_json, to_lua};
use super::{SkipCause, SkippedRule};
use crate::course::{Lesson, is_overridden};

const FILE: &str = "invariants.lua";
const PRELUDE: Script = ("monitor.lua", include_str!("monitor.lua"));

/// Returns the flag that makes a run check the invariants of a star, if the lesson has any.
pub(crate) fn invariants_flag(lesson: &Lesson, star: usize) -> String {
    invariants_name(lesson, star).map(|name| format!("--invariants {name}")).unwrap_or_default()
}

/// Returns the value of that flag.
pub(crate) fn invariants_name(lesson: &Lesson, star: usize) -> Option<String> {
    lesson.file(FILE).map(|_| format!("{}:{star}", lesson.stored_id()))
}

/// Creates the monitor for a name such as `24:2`, which is a lesson and a star.
///
/// # Errors
/// If the lesson has no invariants, or they cannot be loaded.
pub fn create_monitor(name: &str, plan: &Plan) -> Result<Box<dyn Monitor>, String> {
    let unknown = || format!("unknown invariants {name:?}; name a lesson and a star, as in 24:2");
    let (lesson, star) = name.split_once(':').ok_or_else(unknown)?;
    let source = Lesson::find(lesson).ok().and_then(|it| it.file(FILE)).ok_or_else(unknown)?;
    match LuaMonitor::load(source, star.parse().map_err(|_| unknown())?, plan) {
        Ok(monitor) => Ok(Box::new(monitor)),
        Err(error) => Err(format!("cannot load the invariants of lesson {lesson}: {error}")),
    }
}

/// The title of each skipped invariant, with a reason. The runs of a search create their monitors
/// on many threads.
fn skipped() -> MutexGuard<'static, BTreeSet<(String, String)>> {
    static SKIPPED: Mutex<BTreeSet<(String, String)>> = Mutex::new(BTreeSet::new());
    SKIPPED.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns the invariants that could not read a program's messages since the previous call.
pub(crate) fn take_skipped_invariants() -> Vec<SkippedRule> {
    let to_rule = |(title, why)| SkippedRule { title, why, cause: SkipCause::Design };
    std::mem::take(&mut *skipped()).into_iter().map(to_rule).collect()
}

struct LuaMonitor {
    lua: Lua,
    dispatch: Function,
}

impl LuaMonitor {
    fn load(source: &'static str, star: u8, plan: &Plan) -> mlua::Result<Self> {
        let lua = script::new_interpreter(FILE)?;
        let globals = lua.globals();
        globals.set("nodes", plan.nodes.clone())?;
        globals.set("arguments", plan.knobs.nodes.args.clone())?;
        let start: Function = lua.unpack(script::run(&lua, PRELUDE)?)?;
        script::run(&lua, (FILE, source))?;
        let report_skipped = lua.create_function(|_, (title, why): (String, mlua::BString)| {
            Ok(skipped().insert((title, why.to_string())))
        })?;
        Ok(Self { dispatch: start.call((star, is_overridden(), report_skipped))?, lua })
    }

    fn dispatch(
        &self,
        time_ns: u64,
        event: &MonitorEvent,
        probe: Probe<'_>,
    ) -> mlua::Result<Option<Finding>> {
        let lua = &self.lua;
        let (kind, subject) = match event {
            MonitorEvent::Send(message) => ("send", to_lua(lua, message)?),
            MonitorEvent::Receive(message) => ("receive", to_lua(lua, message)?),
            MonitorEvent::Kill(node) => ("kill", lua.pack(node.as_str())?),
            MonitorEvent::End => ("end", Value::Nil),
            _ => return Ok(None),
        };
        let violation: Option<Table> = lua.scope(|scope| {
            let probe = scope.create_function_mut(|lua, (node, body): (String, Value)| {
                probe(&node, to_json(&body)?).map(|response| to_lua(lua, &response)).transpose()
            })?;
            self.dispatch.call((kind, subject, time_ns, probe))
        })?;
        let Some(violation) = violation else { return Ok(None) };
        Ok(Some(Finding {
            code: BROKEN_RULE,
            node: violation.get("node")?,
            line_no: None,
            column: None,
            raw: violation.get("title")?,
            what: violation.get::<mlua::BString>("text")?.to_string(),
            help: violation.get("hint")?,
        }))
    }
}

impl Monitor for LuaMonitor {
    fn observe(&mut self, time_ns: u64, event: &MonitorEvent, probe: Probe<'_>) -> Option<Finding> {
        self.dispatch(time_ns, event, probe).expect("monitor.lua catches the errors of invariants")
    }
}
