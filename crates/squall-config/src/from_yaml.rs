//! Converts YAML to entries, resolving aliases and merge keys.

use std::collections::BTreeMap;
use std::str::Chars;

use serde_json::Value;
use yaml_rust2::Yaml;
use yaml_rust2::parser::{Event, Parser};
use yaml_rust2::scanner::TScalarStyle;

use crate::{Entry, EntryValue, Error};

/// Maximum number of values, counting each copy that an alias makes. A larger file is rejected.
const VALUES_MAX: usize = 200_000;
/// Maximum nesting depth. A deeper file is rejected.
const DEPTH_MAX: usize = 64;

pub(crate) fn parse(text: &str) -> Result<Entry, Error> {
    let parser = Parser::new_from_str(text);
    let root = YamlReader { parser, anchors: BTreeMap::new(), value_count: 0 }
        .read_value("the file", 0)?;
    Ok(Entry { key: "the file".to_owned(), line: 0, ..root.unwrap_or_default() })
}

struct YamlReader<'t> {
    parser: Parser<Chars<'t>>,
    /// Each anchor's entry, and the number of values in it.
    anchors: BTreeMap<usize, (Entry, usize)>,
    value_count: usize,
}

impl YamlReader<'_> {
    /// Reads the next value, or returns `None` at the end of the enclosing collection.
    fn read_value(&mut self, key: &str, depth: usize) -> Result<Option<Entry>, Error> {
        let (event, marker) = self.parser.next_token().map_err(|error| Error {
            line: error.marker().line(),
            text: format!("invalid YAML: {}", error.info()),
        })?;
        let (line, before) = (marker.line(), self.value_count);
        self.value_count += 1;
        if self.value_count > VALUES_MAX || depth > DEPTH_MAX {
            let text = format!("the limit is {VALUES_MAX} values, nested {DEPTH_MAX} deep");
            return Err(Error { line, text });
        }
        let (item, anchor) = match event {
            Event::StreamStart | Event::DocumentStart => return self.read_value(key, depth),
            Event::Alias(anchor) => {
                let missing = || Error { line, text: "an alias refers to itself".to_owned() };
                let (entry, size) = self.anchors.get(&anchor).ok_or_else(missing)?;
                self.value_count += size;
                (entry.item.clone(), 0)
            }
            Event::Scalar(text, style, anchor, _) => {
                (EntryValue::Scalar(parse_scalar(text, style)), anchor)
            }
            Event::SequenceStart(anchor, _) => {
                let elements = std::iter::from_fn(|| self.read_value(key, depth + 1).transpose());
                (EntryValue::List(elements.collect::<Result<_, _>>()?), anchor)
            }
            Event::MappingStart(anchor, _) => {
                (EntryValue::Table(self.read_table(depth + 1)?), anchor)
            }
            _ => return Ok(None),
        };
        let entry = Entry { key: key.to_owned(), line, item };
        if anchor > 0 {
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
        entries.extend(merged.into_iter().filter(|entry| keys.insert(entry.key.clone())));
        Ok(entries)
    }
}

fn parse_scalar(text: String, style: TScalarStyle) -> Value {
    if style != TScalarStyle::Plain {
        return text.into();
    }
    let value: Value = match Yaml::from_str(&text) {
        Yaml::Integer(number) => number.into(),
        Yaml::Boolean(flag) => flag.into(),
        Yaml::Null => Value::Null,
        real @ Yaml::Real(_) => real.as_f64().into(),
        _ => return text.into(),
    };
    // YAML 1.1 leaves strings such as `08` and `1e3` unquoted, and they must not change.
    let printed = value.to_string();
    if value.is_number() && printed != text { text.into() } else { value }
}
