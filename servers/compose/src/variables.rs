//! Compose's variables: interpolation, and its dialect of `.env` files.

use std::collections::BTreeMap;

use serde_json::Value;
use squall_config::Error;

use crate::warn_once;

/// Environment variables by name.
pub type Variables = BTreeMap<String, String>;

/// A value beyond one of these limits is rejected. The first is Linux's limit on a variable.
const VALUE_BYTES_MAX: usize = 128 << 10;
const NESTING_MAX: usize = 16;

/// Interpolates all strings in a value, except those of extensions such as `x-squall`.
pub(crate) fn interpolate_all(value: &mut Value, variables: &Variables) -> Result<(), String> {
    match value {
        Value::String(text) => *text = interpolate(text, variables)?,
        Value::Array(items) => {
            items.iter_mut().try_for_each(|it| interpolate_all(it, variables))?;
        }
        Value::Object(fields) => {
            for (_, field) in fields.iter_mut().filter(|(key, _)| *key != "x-squall") {
                interpolate_all(field, variables)?;
            }
        }
        _ => {}
    }
    Ok(())
}

pub(crate) fn interpolate(text: &str, variables: &Variables) -> Result<String, String> {
    let mut result = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('$') {
        result.push_str(before);
        let name;
        (name, rest) = split_name(after);

        if !name.is_empty() {
            result.extend(variables.get(name).cloned());
        } else if after.starts_with('{') {
            let end = find_closing_brace(after).ok_or("a ${ is not closed; for a $, write $$")?;
            result.push_str(&expand(&after[1..end], variables)?);
            rest = &after[end + 1..];
        } else {
            result.push('$');
            rest = after.strip_prefix('$').unwrap_or(after);
        }

        if result.len() > VALUE_BYTES_MAX {
            return Err(format!("a value is longer than {} KiB", VALUE_BYTES_MAX >> 10));
        }
    }
    Ok(result + rest)
}

fn split_name(text: &str) -> (&str, &str) {
    let end = text.find(|it: char| !it.is_ascii_alphanumeric() && it != '_');
    let starts_with_digit = text.starts_with(|it: char| it.is_ascii_digit());
    text.split_at(if starts_with_digit { 0 } else { end.unwrap_or(text.len()) })
}

fn find_closing_brace(text: &str) -> Option<usize> {
    let mut depth = 0;
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            b'{' if depth == NESTING_MAX => break,
            b'{' => depth += 1,
            b'}' if depth == 1 => return Some(at),
            b'}' => depth -= 1,
            _ => {}
        }
    }
    None
}

/// Evaluates the text between the braces of `${NAME:-default}` and its relatives.
fn expand(expression: &str, variables: &Variables) -> Result<String, String> {
    let (name, modifier) = split_name(expression);
    // With a colon, an empty value counts as unset.
    let value = variables.get(name).filter(|it| !it.is_empty() || !modifier.starts_with(':'));
    let operation = modifier.strip_prefix(':').unwrap_or(modifier).split_at_checked(1);

    match (operation.filter(|_| !name.is_empty()), value) {
        _ if modifier.is_empty() && !name.is_empty() => {
            if value.is_none() {
                warn_once(format!("the variable {name} is not set, so it is empty"));
            }
            Ok(value.cloned().unwrap_or_default())
        }
        (Some(("-" | "?", _)), Some(value)) => Ok(value.clone()),
        (Some(("-", text)), None) | (Some(("+", text)), Some(_)) => interpolate(text, variables),
        (Some(("+", _)), None) => Ok(String::new()),
        (Some(("?", text)), None) => Err(format!("the variable {name} is required: {text}")),
        _ => Err("a ${ is not followed by a variable; for a $, write $$".to_owned()),
    }
}

/// Adds the variables of a file to `own`. Its values can refer to `outer`, and else to `own`.
pub(crate) fn parse_env_file(
    text: &str,
    outer: &Variables,
    own: &mut Variables,
) -> Result<(), Error> {
    let mut visible = own.clone();
    visible.extend(outer.clone());

    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let (line, mut after) = rest.split_once('\n').unwrap_or((rest, ""));
        let separator = line.find(['=', ':']);
        let name = line[..separator.unwrap_or(line.len())].trim();
        let exported = name.strip_prefix("export").filter(|it| it.starts_with([' ', '\t']));
        let name = exported.map_or(name, str::trim_start);

        // The line may hold a secret, so an error does not quote it.
        let before = &text[..text.len() - rest.len()];
        let error = |text| Error { line: before.split('\n').count(), text };
        let is_valid = name.chars().all(|it| it.is_alphanumeric() || "_.-[]".contains(it));
        match separator {
            _ if line.starts_with('#') => {}
            _ if !is_valid => return Err(error("expected NAME=VALUE".to_owned())),
            Some(at) => {
                let value;
                (value, after) = parse_value(&rest[at + 1..], &visible)
                    .map_err(|why| error(format!("{name}: {why}")))?;
                visible.insert(name.to_owned(), outer.get(name).unwrap_or(&value).clone());
                own.insert(name.to_owned(), value);
            }
            None => own.extend(outer.get(name).map(|it| (name.to_owned(), it.clone()))),
        }
        rest = after.trim_start();
    }
    Ok(())
}

/// Returns the value at the start of a text, and the rest.
fn parse_value<'t>(text: &'t str, variables: &Variables) -> Result<(String, &'t str), String> {
    let trimmed = text.trim_start_matches([' ', '\t']);
    let mut chars = trimmed.chars();
    let Some(quote @ ('"' | '\'')) = chars.next() else {
        // In `NAME= # text`, Compose takes the comment as the value.
        let (line, rest) = trimmed.split_once('\n').unwrap_or((trimmed, ""));
        let value = line.split(" #").next().unwrap_or_default().trim();
        return Ok((interpolate(value, variables)?, rest));
    };

    let mut value = String::new();
    loop {
        match chars.next().ok_or("a quote is not closed")? {
            '\'' if quote == '\'' => return Ok((value, chars.as_str())),
            '"' if quote == '"' => return Ok((interpolate(&value, variables)?, chars.as_str())),
            '\\' => match (quote, chars.next().unwrap_or_default()) {
                ('"', 'n') => value.push('\n'),
                ('"', 'r') => value.push('\r'),
                ('"', 't') => value.push('\t'),
                ('"', 'a') => value.push('\x07'),
                ('"', 'b') => value.push('\x08'),
                ('"', 'f') => value.push('\x0c'),
                ('"', 'v') => value.push('\x0b'),
                ('"', '$') => value.push_str("$$"),
                ('"', escaped @ ('"' | '\\')) | ('\'', escaped @ '\'') => value.push(escaped),
                (_, other) => value.extend(['\\', other]),
            },
            other => value.push(other),
        }
    }
}
