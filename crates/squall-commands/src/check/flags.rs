//! Parses the `squall check` flags that control how a history is interpreted.

use std::fs;
use std::num::{IntErrorKind, NonZeroU64, ParseIntError};

use squall_check::consistency::Model;
use squall_check::isolation::{Registers, ThinAir};
use squall_check::linear::{FailedCas, NilRead};
use squall_history::Value;

use crate::cli::CheckArgs;
use squall_terminal::exit::Failure;
use squall_terminal::out::shell_quote;

/// The accepted values of a flag, by name.
pub(super) type FlagValues<T> = &'static [(&'static str, T)];

pub(super) const NIL_READ_VALUES: FlagValues<NilRead> =
    &[("any", NilRead::Any), ("initial", NilRead::Initial)];
pub(super) const FAILED_CAS_VALUES: FlagValues<FailedCas> =
    &[("drop", FailedCas::Drop), ("observe", FailedCas::Observe)];
pub(super) const THIN_AIR_VALUES: FlagValues<ThinAir> =
    &[("broken", ThinAir::Broken), ("initial", ThinAir::Initial)];

/// How the events of a history are ordered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EventOrder {
    Lines,
    Time,
}

pub(super) const ORDER_VALUES: FlagValues<EventOrder> =
    &[("lines", EventOrder::Lines), ("time", EventOrder::Time)];

pub(super) fn find_flag_value<T: Copy>(rules: FlagValues<T>, arg: &str) -> Option<T> {
    rules.iter().find(|(name, _)| *name == arg).map(|(_, rule)| *rule)
}

pub(super) fn flag_value_name<T: PartialEq>(rules: FlagValues<T>, rule: T) -> Option<&'static str> {
    rules.iter().find(|(_, known)| *known == rule).map(|(name, _)| *name)
}

pub(super) fn parse_number(flag: &str, text: Option<&str>, usual: u64) -> Result<u64, Failure> {
    let Some(text) = text else { return Ok(usual) };
    let wrong = |error: ParseIntError| {
        let is_more = *error.kind() == IntErrorKind::PosOverflow;
        let upper_bound = if is_more { format!(" to {}", u64::MAX) } else { String::new() };
        Failure::usage(format!("{flag} must be a number from 1{upper_bound}, got {text:?}"))
    };
    text.parse::<NonZeroU64>().map(NonZeroU64::get).map_err(wrong)
}

pub(super) fn parse_flag_value<T: Copy>(
    flag: &str,
    arg: Option<&str>,
    known: FlagValues<T>,
) -> Result<Option<T>, Failure> {
    let Some(arg) = arg else { return Ok(None) };
    let names: Vec<_> = known.iter().map(|(name, _)| *name).collect();
    let wrong = || Failure::usage(format!("{flag} must be {}, got {arg:?}", names.join(" or ")));
    find_flag_value(known, arg).map(Some).ok_or_else(wrong)
}

/// Parses a comma-separated list of consistency models.
pub(crate) fn parse_models(list: Option<&str>) -> Result<Vec<Model>, Failure> {
    let names: Vec<_> = Model::all().map(Model::friendly).collect();
    let words = list.into_iter().flat_map(|list| list.split(',')).map(str::trim);
    let model = |name: &str| {
        let wrong = || {
            Failure::usage(squall_terminal::suggestions::unknown_name_message(
                "consistency model",
                name,
                &names,
            ))
        };
        Model::from_name(name).ok_or_else(wrong)
    };
    words.map(model).collect()
}

/// Returns the known facts and assumptions about the registers in transactions.
pub(super) fn parse_register_options(args: &CheckArgs) -> Result<Registers, Failure> {
    let thin_air = parse_flag_value("--thin-air", args.thin_air.as_deref(), THIN_AIR_VALUES);
    let mut known = Registers {
        sequential_keys: args.assume_sequential_keys,
        linearizable_keys: args.assume_linearizable_keys,
        thin_air: thin_air?.unwrap_or(ThinAir::Broken),
        ..Registers::standard()
    };
    for text in &args.initial {
        known.initial.extend(parse_initial_values(text)?);
    }
    if let Some(file) = &args.version_order {
        let cannot = |error| Failure::no_input(format!("{}: {error}", shell_quote(file)));
        let text = fs::read(file).map_err(cannot)?;
        let text = String::from_utf8_lossy(&text).into_owned();
        known.version_order =
            parse_json_or_edn(&text).as_ref().and_then(parse_version_orders).ok_or_else(|| {
                Failure::data(format!(
                    "{} does not have the form [[KEY, [VALUE, …]], …]",
                    shell_quote(file)
                ))
            })?;
    }
    Ok(known)
}

/// Parses an `--initial` value into key-value pairs. A nil key applies to every register.
pub(super) fn parse_initial_values(text: &str) -> Result<Vec<(Value, Value)>, Failure> {
    let wrong = || Failure::usage(format!("--initial must be VALUE or KEY=VALUE, got {text:?}"));
    let of_all = Value::from_json(text).ok();
    let Some((key, value)) = text.split_once('=').filter(|_| of_all.is_none()) else {
        let value = match of_all.or_else(|| parse_json_or_edn(text)).ok_or_else(wrong)? {
            Value::Symbol(word) => Value::Str(word),
            value => value,
        };
        return Ok(vec![(Value::Nil, value)]);
    };
    let [keys, values] =
        [key, value].map(|text| parse_json_or_edn(text).map(expand_bare_word).ok_or_else(wrong));
    let values = values?;
    let pairs = |key: Value| values.iter().map(move |value| (key.clone(), value.clone()));
    Ok(keys?.into_iter().flat_map(pairs).collect())
}

/// Expands a bare word into a string, a keyword and a symbol, to match whichever the history uses.
pub(super) fn expand_bare_word(value: Value) -> Vec<Value> {
    match &value {
        Value::Symbol(word) => vec![Value::str(&**word), Value::keyword(&**word), value],
        _ => vec![value],
    }
}

/// Parses a value as JSON, falling back to EDN.
pub(super) fn parse_json_or_edn(text: &str) -> Option<Value> {
    Value::from_json(text).ok().or_else(|| Value::from_edn(text).ok())
}

/// Parses version orders of the form `[[KEY [VALUE …]] …]`.
pub(super) fn parse_version_orders(all: &Value) -> Option<Vec<(Value, Vec<Value>)>> {
    let key = |pair: &Value| {
        let (key, values) = pair.as_pair()?;
        Some((key.clone(), values.as_list()?.to_vec()))
    };
    all.as_list()?.iter().map(key).collect()
}
