//! Reads the `operations` table, in which a cluster file defines its own workload.

use squall_config::{Entry, Error};
use squall_terminal::suggestions::unknown_name_message;
use squall_workload::CRASH;
use squall_world::operations::{
    ArgumentSpec, MESSAGE_FIELDS, OPERATIONS, OperationSpec, RESULT_KEY, check_name,
};

use super::Node;

/// Maximum number of operations. A file with more is rejected.
const OPERATIONS_MAX: usize = 1_000;
const HOT_KEYS: u16 = 2;
const USES_PER_HOT_KEY: u16 = 8;
/// The arguments that a word stands for.
const GENERATORS: [(&str, ArgumentSpec); 4] = [
    ("unique", ArgumentSpec::Unique),
    ("unique-number", ArgumentSpec::UniqueNumber),
    ("uuid", ArgumentSpec::Uuid),
    ("hot-key", ArgumentSpec::HotKey { keys: HOT_KEYS, uses: USES_PER_HOT_KEY }),
];

/// Returns the file's operations, without their nodes. The list is empty if it has no such table.
pub(super) fn parse_operations(settings: &Entry) -> Result<Vec<OperationSpec>, Error> {
    let Some(table) = settings.get(OPERATIONS) else { return Ok(Vec::new()) };
    let entries = table.table()?;
    if entries.is_empty() || entries.len() > OPERATIONS_MAX {
        return Err(table.error(format!(
            "operations needs 1 to {OPERATIONS_MAX} tables, such as [operations.order]"
        )));
    }
    let names: Vec<_> = entries.iter().map(|entry| entry.key.as_str()).collect();
    let operations = entries.iter().map(|entry| parse_operation(entry, &names));
    let operations = operations.collect::<Result<Vec<_>, _>>()?;
    let mut possible: Vec<&str> = Vec::new();
    while let Some(next) = operations.iter().find(|operation| {
        !possible.contains(&&*operation.name)
            && operation.prerequisites().all(|name| possible.contains(&name))
    }) {
        possible.push(&next.name);
    }
    match entries.iter().find(|entry| !possible.contains(&&*entry.key)) {
        Some(entry) => Err(entry.error(format!(
            "{} could never be sent, because its arguments under \"from\" lead to a cycle",
            entry.key
        ))),
        None => Ok(operations),
    }
}

fn parse_operation(entry: &Entry, names: &[&str]) -> Result<OperationSpec, Error> {
    if !entry.is_table() {
        let key = &entry.key;
        return Err(entry.error(format!("{key} belongs in a table such as [operations.order]")));
    }
    check_name(&entry.key, &["init", "error", "always", "sometimes", CRASH])
        .map_err(|why| entry.error(why))?;
    entry.check_known_keys(&["weight", "args", "retry", "read_only", "nodes"])?;
    let mut operation = OperationSpec::default();
    operation.name.clone_from(&entry.key);
    operation.weight = entry.get("weight").map_or(Ok(1), |it| it.number(1, u16::MAX))?;
    operation.retry = entry.get("retry").map(Entry::flag).transpose()?;
    operation.read_only = entry.get("read_only").map_or(Ok(false), Entry::flag)?;
    for argument in entry.get("args").map(Entry::table).transpose()?.unwrap_or_default() {
        let reserved = [&MESSAGE_FIELDS[..], &[RESULT_KEY, "client"]].concat();
        check_name(&argument.key, &reserved).map_err(|why| argument.error(why))?;
        operation.args.insert(argument.key.clone(), parse_argument(argument, names)?);
    }
    Ok(operation)
}

fn parse_argument(entry: &Entry, operations: &[&str]) -> Result<ArgumentSpec, Error> {
    let (name, value) = (&entry.key, entry.json());
    if let Some(word) = value.as_str() {
        let found = GENERATORS.into_iter().find(|(known, _)| *known == word);
        return found.map(|(_, argument)| argument).ok_or_else(|| {
            let text = unknown_name_message("generator", word, &GENERATORS.map(|it| it.0));
            entry.error(format!("{text}; for a constant, write {name} = [{value}]"))
        });
    }
    match value.as_array() {
        Some(values) if values.is_empty() => Err(entry.error(format!("{name} lists no value"))),
        Some(values) => Ok(ArgumentSpec::OneOf(values.clone())),
        None if !entry.is_table() => Ok(ArgumentSpec::OneOf(vec![value])),
        None => parse_generator_table(entry, operations),
    }
}

fn parse_generator_table(entry: &Entry, operations: &[&str]) -> Result<ArgumentSpec, Error> {
    entry.check_known_keys(&["min", "max", "hot_keys", "uses", "from"])?;
    if let Some(from) = entry.get("from") {
        entry.check_known_keys(&["from"])?;
        let text = from.text()?;
        let (operation, field) = text.split_once('.').ok_or_else(|| {
            from.error("from must be an operation and one of its fields, such as \"order.id\"")
        })?;
        if !operations.contains(&operation) {
            return Err(from.error(unknown_name_message("operation", operation, operations)));
        }
        check_name(field, &MESSAGE_FIELDS).map_err(|why| from.error(why))?;
        Ok(ArgumentSpec::Earlier { operation: operation.to_owned(), field: field.to_owned() })
    } else if entry.get("hot_keys").or(entry.get("uses")).is_some() {
        entry.check_known_keys(&["hot_keys", "uses"])?;
        let number = |key, default| entry.get(key).map_or(Ok(default), |it| it.number(1, u16::MAX));
        let (keys, uses) = (number("hot_keys", HOT_KEYS)?, number("uses", USES_PER_HOT_KEY)?);
        Ok(ArgumentSpec::HotKey { keys, uses })
    } else {
        let bound = |key, example| {
            let bound = entry.require(key, example)?;
            bound.json().as_i64().ok_or_else(|| bound.error(format!("{key} must be an integer")))
        };
        match (bound("min", "1")?, bound("max", "100")?) {
            (min, max) if min > max => Err(entry.error(format!("min {min} exceeds max {max}"))),
            (min, max) => Ok(ArgumentSpec::Range(min, max)),
        }
    }
}

/// Fills in the nodes of each operation. The name of a group stands for all of its nodes.
pub(super) fn assign_nodes(
    settings: &Entry,
    operations: &mut [OperationSpec],
    nodes: &[Node],
) -> Result<(), Error> {
    let targets = nodes.iter().filter(|node| node.machine.port.is_some());
    let targets: Vec<_> = targets.map(|node| node.machine.name.as_str()).collect();
    for operation in operations {
        let table = settings.get(OPERATIONS).and_then(|all| all.get(&operation.name));
        let Some(list) = table.and_then(|table| table.get("nodes")) else { continue };
        if list.list().is_empty() {
            return Err(list.error("nodes lists no node"));
        }
        for entry in list.list() {
            let (name, count) = (entry.text()?, operation.nodes.len());
            let is_member = |node: &str| {
                let index = node.strip_prefix(&name).map(|it| it.trim_start_matches('-'));
                !targets.contains(&&*name) && index.is_some_and(|it| it.parse::<u16>().is_ok())
            };
            let named = targets.iter().filter(|node| **node == name || is_member(node));
            operation.nodes.extend(named.map(|node| (*node).to_owned()));
            if operation.nodes.len() == count {
                return Err(entry.error(unknown_name_message("node with a port", &name, &targets)));
            }
        }
    }
    Ok(())
}
