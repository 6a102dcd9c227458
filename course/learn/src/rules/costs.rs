//! Measures the syncs and messages that a database needs for each command.

use mlua::{Function, Table, Value};
use serde::{Deserialize, Serialize};
use squall_terminal::threads;

use super::{Rules, TestedProgram, shared_pool, values};

/// The averages for each kind of command.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Costs {
    pub(crate) set: Cost,
    pub(crate) get: Cost,
}

/// The work of all nodes for one command.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Cost {
    pub(crate) syncs: f64,
    pub(crate) messages: f64,
}

/// Calls a script's `measure_costs`. Returns `None` in real time, or if the program fails.
pub(crate) fn measure_costs(script: &str, subject: &TestedProgram) -> Option<Costs> {
    let measure = || -> mlua::Result<serde_json::Value> {
        let (lua, _host, _) = Rules::new(script, 1, false).load(subject, shared_pool(subject))?;
        let definitions: Table = lua.globals().get("rules")?;
        definitions.set("current", lua.create_table()?)?;
        values::to_json(&lua.globals().get::<Function>("measure_costs")?.call::<Value>(())?)
    };

    // A simulation pins its thread to one CPU, which later threads must not inherit.
    let costs = subject.is_simulated_service().then(|| threads::join(|| measure().ok(), || ()).0);
    serde_json::from_value(costs??).ok()
}
