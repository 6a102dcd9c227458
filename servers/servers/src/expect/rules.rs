//! Reads the `expect` list of a cluster file.

use serde_json::{Map, Value};
use squall_config::{Entry, Error};
use squall_terminal::suggestions::unknown_name_message;
use squall_world::operations::{ArgumentSpec, OperationSpec};

/// The key of the list.
pub(crate) const EXPECT: &str = "expect";
/// Maximum number of rules. A file with more is rejected.
const RULES_MAX: usize = 100;
const EXAMPLE: &str = r#"{ value = "post.likes", adds = "like" } or { once = "join" }"#;

#[derive(Debug)]
pub(crate) enum Rule {
    /// At most one request of an operation succeeds for each value of some arguments.
    Once {
        operation: String,
        per: Vec<String>,
    },
    Value(ValueRule),
}

/// A rule about a field in the result of a read.
#[derive(Debug)]
pub(crate) struct ValueRule {
    pub(super) read: OperationSpec,
    pub(super) field: String,
    /// The arguments of the read that name an entity, and those that are always the same.
    pub(super) keys: Vec<String>,
    pub(super) constants: Map<String, Value>,
    /// The operations whose entities are read.
    pub(super) writers: Vec<Writer>,
    /// The value before any request, if the writers add up to it.
    pub(super) start: Option<f64>,
    pub(super) min: Option<f64>,
    pub(super) max: Option<f64>,
    pub(super) is_distinct: bool,
}

#[derive(Debug)]
pub(super) struct Writer {
    pub(super) operation: String,
    /// The argument or result that holds each of [`ValueRule::keys`].
    pub(super) keys: Vec<String>,
    /// The argument with the amount of the change. Without one, the amount is 1.
    pub(super) amount: Option<String>,
    /// 1 if it adds, -1 if it subtracts, and 0 if it only names an entity.
    pub(super) sign: f64,
}

pub(crate) fn parse_rules(settings: &Entry, all: &[OperationSpec]) -> Result<Vec<Rule>, Error> {
    let Some(list) = settings.get(EXPECT) else { return Ok(Vec::new()) };
    if all.is_empty() {
        return Err(list.error("expect needs your own operations, such as [operations.order]"));
    } else if list.list().len() > RULES_MAX {
        return Err(list.error(format!("expect can have at most {RULES_MAX} rules")));
    }

    let parse = |entry: &Entry| match (entry.get("once"), entry.get("value")) {
        (Some(once), None) => parse_once(entry, once, all),
        (None, Some(value)) => parse_value(entry, value, all).map(Rule::Value),
        _ => Err(entry.error(format!("a rule has either value or once, as in {EXAMPLE}"))),
    };
    list.list().iter().map(parse).collect()
}

fn parse_once(entry: &Entry, once: &Entry, all: &[OperationSpec]) -> Result<Rule, Error> {
    entry.check_known_keys(&["once", "per"])?;
    let operation = find_operation(once, &once.text()?, all)?;
    let mut per = Vec::new();
    if let Some(names) = entry.get("per") {
        for name in names.list() {
            per.push(find_argument(name, &name.text()?, operation)?);
        }
    } else {
        let repeated = operation.args.iter().filter(|(_, spec)| !is_unique(spec));
        per.extend(repeated.map(|(name, _)| name.clone()));
    }

    // Such a rule could never fail, or would fail for any two requests.
    let has_only_unique =
        entry.get("per").is_none() && per.is_empty() && !operation.args.is_empty();
    if has_only_unique || per.iter().any(|name| is_unique(&operation.args[name])) {
        let name = &operation.name;
        return Err(entry.error(format!(
            "no two {name} requests have the same arguments; make one of them a \"hot-key\""
        )));
    }
    Ok(Rule::Once { operation: operation.name.clone(), per })
}

fn parse_value(entry: &Entry, value: &Entry, all: &[OperationSpec]) -> Result<ValueRule, Error> {
    entry.check_known_keys(&["value", "adds", "subtracts", "start", "min", "max", "distinct"])?;
    let text = value.text()?;
    let (name, field) = text.split_once('.').ok_or_else(|| {
        value.error("value must be an operation and one of its results, such as \"post.likes\"")
    })?;
    let read = find_operation(value, name, all)?;
    if !read.read_only {
        return Err(value.error(format!("{name} must have read_only = true to be read for a rule")));
    }

    let mut rule = ValueRule {
        read: read.clone(),
        field: field.to_owned(),
        keys: Vec::new(),
        constants: Map::new(),
        writers: Vec::new(),
        start: parse_number(entry, "start")?,
        min: parse_number(entry, "min")?,
        max: parse_number(entry, "max")?,
        is_distinct: entry.get("distinct").map_or(Ok(false), Entry::flag)?,
    };
    for (name, spec) in &read.args {
        match spec {
            ArgumentSpec::OneOf(values) if values.len() == 1 => {
                rule.constants.insert(name.clone(), values[0].clone());
            }
            _ => rule.keys.push(name.clone()),
        }
    }

    for (key, sign) in [("adds", 1.0), ("subtracts", -1.0)] {
        for term in entry.get(key).into_iter().flat_map(Entry::list) {
            rule.writers.push(parse_term(term, sign, &rule, all)?);
        }
    }
    if !rule.writers.is_empty() {
        rule.start.get_or_insert(0.0);
        return Ok(rule);
    } else if rule.start.is_some() {
        return Err(entry.error("start needs adds or subtracts"));
    } else if rule.min.or(rule.max).is_none() && !rule.is_distinct {
        return Err(entry.error("value needs one of adds, subtracts, min, max and distinct"));
    }

    for operation in all.iter().filter(|operation| !operation.read_only) {
        if let Ok(keys) = locate_keys(&rule, operation) {
            let operation = operation.name.clone();
            rule.writers.push(Writer { operation, keys, amount: None, sign: 0.0 });
        }
    }
    if rule.writers.is_empty() {
        let keys = rule.keys.join(", ");
        return Err(value.error(format!("no write has the arguments of {name}: {keys}")));
    }
    Ok(rule)
}

/// Reads `OPERATION` or `OPERATION.ARGUMENT`.
fn parse_term(
    term: &Entry,
    sign: f64,
    rule: &ValueRule,
    all: &[OperationSpec],
) -> Result<Writer, Error> {
    let text = term.text()?;
    let (name, amount) = match text.split_once('.') {
        Some((name, amount)) => (name, Some(amount)),
        None => (&*text, None),
    };
    let operation = find_operation(term, name, all)?;
    let amount = amount.map(|amount| find_argument(term, amount, operation)).transpose()?;
    let keys = locate_keys(rule, operation).map_err(|key| {
        let read = &rule.read.name;
        term.error(format!("{name} needs an argument named {key}, as {read} has"))
    })?;
    Ok(Writer { operation: name.to_owned(), keys, amount, sign })
}

/// Returns the fields of a write that hold a read's keys, or else a key that it lacks.
fn locate_keys(rule: &ValueRule, write: &OperationSpec) -> Result<Vec<String>, String> {
    let locate = |key: &String| match &rule.read.args[key] {
        ArgumentSpec::Earlier { operation, field } if *operation == write.name => Ok(field.clone()),
        _ if write.args.contains_key(key) => Ok(key.clone()),
        _ => Err(key.clone()),
    };
    rule.keys.iter().map(locate).collect()
}

const fn is_unique(spec: &ArgumentSpec) -> bool {
    matches!(spec, ArgumentSpec::Unique | ArgumentSpec::UniqueNumber | ArgumentSpec::Uuid)
}

fn parse_number(entry: &Entry, key: &str) -> Result<Option<f64>, Error> {
    let parse = |number: &Entry| {
        number.json().as_f64().ok_or_else(|| number.error(format!("{key} must be a number")))
    };
    entry.get(key).map(parse).transpose()
}

fn find_operation<'o>(
    entry: &Entry,
    name: &str,
    all: &'o [OperationSpec],
) -> Result<&'o OperationSpec, Error> {
    all.iter().find(|operation| operation.name == name).ok_or_else(|| {
        let names = Vec::from_iter(all.iter().map(|operation| operation.name.as_str()));
        entry.error(unknown_name_message("operation", name, &names))
    })
}

fn find_argument(entry: &Entry, name: &str, operation: &OperationSpec) -> Result<String, Error> {
    let names = Vec::from_iter(operation.args.keys().map(String::as_str));
    if !names.contains(&name) {
        return Err(entry.error(unknown_name_message("argument", name, &names)));
    }
    Ok(name.to_owned())
}
