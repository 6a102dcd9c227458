//! Converts YAML to entries, resolving aliases and merge keys.
//!
//! Like Compose's parser, `granit-parser` accepts more than the standard does: a closing bracket or
//! the rest of a quoted text below its key, and a tab after a colon.

use std::collections::BTreeMap;

use granit_parser::{ErrorKind, Event, Parser, ScalarStyle, ScanError, StrInput};
use serde_json::{Number, Value};

use crate::{Entry, EntryValue, Error};

/// Maximum number of values, counting each copy that an alias makes. A larger file is rejected.
const VALUES_MAX: usize = 200_000;
/// Maximum nesting depth. A deeper file is rejected.
const DEPTH_MAX: usize = 64;

/// Returns up to `count` documents.
pub(crate) fn parse(text: &str, count: usize) -> Result<Vec<Entry>, Error> {
    let parser = Parser::new_from_str(text);
    let mut reader = YamlReader { parser, anchors: BTreeMap::new(), value_count: 0 };
    let roots = std::iter::from_fn(|| reader.read_value("the file", 0).transpose());
    roots.take(count).map(|root| Ok(Entry { line: 0, ..root? })).collect()
}

struct YamlReader<'t> {
    parser: Parser<'t, StrInput<'t>>,
    /// Each anchor's entry, and the number of values in it.
    anchors: BTreeMap<usize, (Entry, usize)>,
    value_count: usize,
}

impl<'t> YamlReader<'t> {
    /// Returns the next event that starts a value, and its line. Returns `None` at the end of a
    /// list, a table or the file.
    fn next_node(&mut self) -> Result<Option<(Event<'t>, usize)>, Error> {
        for next in &mut self.parser {
            let (event, span) = next.map_err(|error| syntax_error(&error))?;
            match event {
                Event::SequenceEnd { .. } | Event::MappingEnd { .. } => break,
                _ if event.is_node() => return Ok(Some((event, span.start.line()))),
                _ => {}
            }
        }
        Ok(None)
    }

    /// Reads the next value, or returns `None` at the end of the enclosing collection.
    fn read_value(&mut self, key: &str, depth: usize) -> Result<Option<Entry>, Error> {
        let Some((event, line)) = self.next_node()? else { return Ok(None) };
        let before = self.value_count;
        self.value_count += 1;
        if self.value_count > VALUES_MAX || depth > DEPTH_MAX {
            let text = format!("the limit is {VALUES_MAX} values, nested {DEPTH_MAX} deep");
            return Err(Error { line, text });
        }

        let anchor = event.anchor_id();
        let tag = event.tag().map(|tag| [tag.handle(), tag.suffix()].concat());
        let mut unquoted_text = None;
        let item = match event {
            Event::Alias { anchor_id, .. } => {
                let missing = || Error { line, text: "an alias has no earlier anchor".to_owned() };
                let (entry, size) = self.anchors.get(&anchor_id).ok_or_else(missing)?;
                self.value_count += size;
                return Ok(Some(Entry { key: key.to_owned(), line, ..entry.clone() }));
            }
            Event::Scalar { value, style: ScalarStyle::Plain { implicit, .. }, .. } => {
                // The parser reports an omitted value as `~`.
                let text = if implicit { "" } else { &value };
                unquoted_text = Some(text.to_owned());
                EntryValue::Scalar(parse_scalar(text))
            }
            Event::Scalar { value, .. } => EntryValue::Scalar(value.into()),
            Event::SequenceStart { .. } => {
                let elements = std::iter::from_fn(|| self.read_value(key, depth + 1).transpose());
                EntryValue::List(elements.collect::<Result<_, _>>()?)
            }
            Event::MappingStart { .. } => EntryValue::Table(self.read_table(depth + 1)?),
            _ => return Err(Error { line, text: "invalid YAML: expected a value".to_owned() }),
        };

        let entry = Entry { key: key.to_owned(), line, item, tag, unquoted_text };
        if let Some(anchor) = anchor {
            self.anchors.insert(anchor, (entry.clone(), self.value_count - before));
        }
        Ok(Some(entry))
    }

    fn read_table(&mut self, depth: usize) -> Result<Vec<Entry>, Error> {
        let (mut entries, mut merged) = (Vec::new(), Vec::new());
        while let Some(name) = self.read_value("a key", depth)? {
            let key = name.text()?;
            let value = self.read_value(&key, depth)?.unwrap_or_default();
            if key == "<<" {
                merged.extend(
                    value.list().iter().filter_map(|it| it.table().ok()).flatten().cloned(),
                );
            } else {
                entries.push(Entry { line: name.line, ..value });
            }
        }
        let mut keys = std::collections::BTreeSet::new();
        if let Some(twice) = entries.iter().find(|entry| !keys.insert(entry.key.clone())) {
            return Err(twice.error(format!("the key {} appears twice", twice.key)));
        }

        // Compose drops such an entry first, so it does not hide a merged one with the same key.
        for entry in entries.iter().filter(|entry| entry.tag() == Some("!reset")) {
            keys.remove(&entry.key);
        }
        entries.extend(merged.into_iter().filter(|entry| keys.insert(entry.key.clone())));
        Ok(entries)
    }
}

fn syntax_error(error: &ScanError) -> Error {
    let problem = match error.kind() {
        // Compose accepts this, as in `[wget, -O, -, URL]`.
        ErrorKind::PlainScalarStartsWithDashFlowIndicator => {
            "a dash by itself needs quotes within brackets; write \"-\"".to_owned()
        }
        _ => error.info(),
    };
    Error { line: error.marker().line(), text: format!("invalid YAML: {problem}") }
}

/// Resolves the type of an unquoted scalar.
fn parse_scalar(text: &str) -> Value {
    match text {
        "" | "~" | "null" => Value::Null,
        "true" | "True" | "TRUE" => true.into(),
        "false" | "False" | "FALSE" => false.into(),
        _ => {
            let integer = text.parse::<i64>().ok().map(Number::from);
            let number = integer.or_else(|| Number::from_f64(text.parse().ok()?));

            // YAML 1.1 leaves strings such as `08` and `1e3` unquoted, and they must not change.
            let exact = number.filter(|number| number.to_string() == text);
            exact.map_or_else(|| text.into(), Value::Number)
        }
    }
}
