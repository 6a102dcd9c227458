//! Converts TOML to entries.

use serde_json::Value;
use toml::de::{DeTable, DeValue};

use crate::{Entry, EntryValue, Error};

pub(crate) fn parse(text: &str) -> Result<Entry, Error> {
    let lines = LineIndex(text.match_indices('\n').map(|(at, _)| at).collect());
    let root = DeTable::parse(text).map_err(|error| Error {
        line: error.span().map_or(0, |span| lines.line_at(span.start)),
        text: format!("invalid TOML: {}", error.message()),
    })?;
    Ok(Entry {
        key: "the file".to_owned(),
        line: 0,
        item: lines.convert_table(root.get_ref()),
        ..Entry::default()
    })
}

/// The offsets of a text's line breaks.
struct LineIndex(Vec<usize>);

impl LineIndex {
    fn line_at(&self, offset: usize) -> usize {
        self.0.partition_point(|end| *end < offset) + 1
    }

    fn convert_table(&self, table: &DeTable<'_>) -> EntryValue {
        let mut pairs: Vec<_> = table.iter().collect();
        pairs.sort_by_key(|(key, _)| key.span().start);
        let mut entries = Vec::new();
        for (key, value) in pairs {
            entries.push(self.convert_entry(key.get_ref(), key.span().start, value.get_ref()));
        }
        EntryValue::Table(entries)
    }

    fn convert_entry(&self, key: &str, offset: usize, value: &DeValue<'_>) -> Entry {
        let item = match value {
            DeValue::String(text) => EntryValue::Scalar(text.to_string().into()),
            DeValue::Integer(number) => {
                let parsed = i64::from_str_radix(number.as_str(), number.radix());
                EntryValue::Scalar(parsed.map_or_else(|_| number.to_string().into(), Value::from))
            }
            DeValue::Float(number) => {
                EntryValue::Scalar(number.as_str().parse::<f64>().ok().into())
            }
            DeValue::Boolean(flag) => EntryValue::Scalar((*flag).into()),
            DeValue::Datetime(time) => EntryValue::Scalar(time.to_string().into()),
            DeValue::Array(list) => EntryValue::List(
                list.iter()
                    .map(|it| self.convert_entry(key, it.span().start, it.get_ref()))
                    .collect(),
            ),
            DeValue::Table(table) => self.convert_table(table),
        };
        Entry { key: key.to_owned(), line: self.line_at(offset), item, ..Entry::default() }
    }
}
