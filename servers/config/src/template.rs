//! Placeholders in strings, such as `{port}`.
//!
//! Only a name in single braces is a placeholder, so JSON and the shell's `${NAME}` need no
//! escaping. `{{name}}` stands for the text `{name}`.

/// Replaces each placeholder in `text` with the result of `value`.
///
/// # Errors
/// Returns the name of the first placeholder that has no value.
pub fn fill(text: &str, value: &mut dyn FnMut(&str) -> Option<String>) -> Result<String, String> {
    let (mut filled, mut rest) = (String::new(), text);
    while let Some(open) = rest.find('{') {
        filled.push_str(&rest[..open]);
        rest = &rest[open..];
        let escaped =
            leading_placeholder(&rest[1..]).filter(|name| rest[name.len() + 3..].starts_with('}'));
        let used = match (escaped, leading_placeholder(rest)) {
            (Some(name), _) => {
                filled.push_str(&format!("{{{name}}}"));
                name.len() + 4
            }
            (None, Some(name)) if !filled.ends_with('$') => {
                filled.push_str(&value(name).ok_or(name)?);
                name.len() + 2
            }
            _ => {
                filled.push('{');
                1
            }
        };
        rest = &rest[used..];
    }
    Ok(filled + rest)
}

/// Returns a template without placeholders, for which [`fill`] returns `text`.
#[must_use]
pub fn escape(text: &str) -> String {
    let mut escaped = String::new();
    let mut rest = text;
    while let Some(open) = rest.find('{') {
        escaped.push_str(&rest[..open]);
        rest = &rest[open..];

        // The braces around a name are doubled even if the text has already doubled them.
        let used = if let Some(name) = leading_placeholder(rest) {
            escaped.push_str(&format!("{{{{{name}}}}}"));
            name.len() + 2
        } else {
            escaped.push('{');
            1
        };
        rest = &rest[used..];
    }
    escaped + rest
}

/// Returns the name of the placeholder that is all of `text`, if it is one.
#[must_use]
pub fn sole_placeholder(text: &str) -> Option<&str> {
    leading_placeholder(text).filter(|name| name.len() + 2 == text.len())
}

/// Returns the name of the placeholder at the start of `text`.
fn leading_placeholder(text: &str) -> Option<&str> {
    let inside = text.strip_prefix('{')?;
    let end = inside.find(|c: char| !c.is_ascii_alphanumeric() && !"_-.".contains(c))?;
    let is_name = inside.starts_with(|c: char| c.is_ascii_alphabetic());
    (is_name && inside[end..].starts_with('}')).then(|| &inside[..end])
}
