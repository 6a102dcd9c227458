//! Shows values as text, in the notation of their program.

use squall_history::shorten;

use super::difference::{Difference, TimedSlot};
use super::heap::{Datum, ObjectId, ObjectKind, Slot, WriteId};
use super::{Model, StepId};

/// Objects at this depth are shown without their entries.
const DEPTH_MAX: usize = 4;
/// A nested value has at least this many characters before it is abbreviated.
const NESTED_CHARS_MIN: usize = 16;
/// A list of this length may be a tuple, which is read from its start.
const TUPLE_ITEMS_MAX: usize = 4;
/// Two long texts are shown from this many characters before their first difference.
const CONTEXT_CHARS: usize = 8;

impl Model {
    /// Formats a slot's value in about `chars` characters.
    pub(crate) fn format_slot(&self, slot: &Slot, time: WriteId, chars: usize) -> String {
        let is_member = self.heap.objects[slot.object].kind == ObjectKind::Set;
        match self.heap.value(slot, time) {
            Some(_) if is_member => "present".to_owned(),
            Some(value) => {
                let step =
                    self.heap.last_change(slot, time).map_or(0, |id| self.heap.writes[id].step);
                self.format_value(value, time, chars, 0) + &self.client_remark(value, step)
            }
            None => "absent".to_owned(),
        }
    }

    /// Formats an old and a new value. If abbreviation would make them look equal, each shows only
    /// the first part that differs, as in `{…, n7: 2}`.
    pub(crate) fn format_change(
        &self,
        old: TimedSlot<'_>,
        new: TimedSlot<'_>,
        chars: usize,
    ) -> [String; 2] {
        let texts = [old, new].map(|(slot, time)| self.format_slot(slot, time, chars));
        if texts[0] != texts[1] {
            return texts;
        }
        let Difference::At(path) = self.heap.compare(old, new) else { return texts };

        // Begin with the unequal parts, which may be long strings themselves.
        let times = [old.1, new.1];
        let parts = &path[path.len() - 1];
        let format = |chars| [0, 1].map(|side| self.format_slot(&parts[side], times[side], chars));
        let mut texts = format(chars);
        if texts[0] == texts[1] {
            texts = cut_to_difference(&format(usize::MAX), chars);
        }

        // Put each part into the collections that lead to it.
        for slots in path[1..].iter().rev() {
            texts = [0, 1].map(|side| self.format_entry(&slots[side], times[side], &texts[side]));
        }
        texts
    }

    /// Formats a collection with only one of its entries.
    fn format_entry(&self, slot: &Slot, time: WriteId, value: &str) -> String {
        let own_count = usize::from(self.heap.value(slot, time).is_some());
        let others = if self.heap.size(slot.object, time) > own_count { "…, " } else { "" };
        let entry = format!("{others}{}: {value}", unquote_name(&self.format_key(slot)));
        match self.heap.objects[slot.object].kind {
            ObjectKind::List => format!("[{entry}]"),
            _ => format!("{{{entry}}}"),
        }
    }

    /// Returns a remark such as ` (client 4)` if a value is a client's id, and otherwise nothing.
    /// `step` is the one that stored the value.
    pub(crate) fn client_remark(&self, value: &Datum, step: StepId) -> String {
        let Datum::String(id) = value else { return String::new() };
        self.client_name(id, step).map(|name| format!(" ({name})")).unwrap_or_default()
    }

    /// Formats a variable's name, a field or a key.
    pub(crate) fn format_key(&self, Slot { object, key }: &Slot) -> String {
        match (self.heap.objects[*object].kind, key) {
            (_, Datum::Result) => match self.frames.get(*object) {
                Some(frame) => format!("{}()", self.function(frame).short_name()),
                None => String::new(),
            },
            (ObjectKind::Frame, Datum::String(name)) => {
                name.split('#').next().unwrap_or(name).to_owned()
            }
            (ObjectKind::Record, Datum::String(name)) => name.clone(),
            _ => self.format_value(key, 0, usize::MAX, DEPTH_MAX),
        }
    }

    fn format_value(&self, value: &Datum, time: WriteId, chars: usize, depth: usize) -> String {
        let [null, yes, no] =
            match self.sources.first().and_then(|source| source.path.rsplit('.').next()) {
                Some("py") => ["None", "True", "False"],
                Some("go") => ["nil", "true", "false"],
                _ => ["null", "true", "false"],
            };
        match value {
            Datum::Null | Datum::Result => null.to_owned(),
            Datum::Bool(flag) => if *flag { yes } else { no }.to_owned(),
            Datum::Integer(number) => number.to_string(),
            // Escapes would make embedded JSON unreadable.
            Datum::String(text) if text.contains('"') => {
                format!("'{}'", shorten(text.trim_end().to_owned(), chars))
            }
            Datum::String(text) => format!("{:?}", shorten(text.clone(), chars)),
            Datum::Text(text) => shorten(text.clone(), chars),
            Datum::Opaque(type_name) => format!("<{type_name}>"),
            Datum::Object(object) => self.format_object(*object, time, chars, depth),
        }
    }

    fn format_object(&self, id: ObjectId, time: WriteId, chars: usize, depth: usize) -> String {
        let kind = self.heap.objects[id].kind;
        let mut entries = self.heap.entries(id, time);
        entries.retain(|write| {
            kind != ObjectKind::Record
                || !matches!(self.heap.writes[*write].value, Some(Datum::Opaque(_)))
        });

        let type_name = &self.heap.objects[id].type_name;
        if kind == ObjectKind::Record && entries.is_empty() && !type_name.is_empty() {
            return format!("<{type_name}>");
        }

        // The end of a log says more than its start.
        let is_tuple = || {
            entries.len() <= TUPLE_ITEMS_MAX
                && entries.first().is_some_and(|write| {
                    !matches!(self.heap.writes[*write].value, Some(Datum::Object(_)))
                })
        };
        let is_log = kind == ObjectKind::List && !is_tuple();
        if is_log {
            entries.reverse();
        }
        let mut parts = Vec::new();
        let mut room = chars;
        for write in entries.iter().map(|write| &self.heap.writes[*write]) {
            if room == 0 || depth >= DEPTH_MAX {
                let left = entries.len() - parts.len();
                parts.push(if kind == ObjectKind::List && left > 1 {
                    format!("… {left} more")
                } else {
                    "…".to_owned()
                });
                break;
            }

            let value = write.value.as_ref().unwrap_or(&Datum::Null);
            let value_remark = self.client_remark(value, self.heap.writes[write.change].step);
            let value = self.format_value(value, time, room.max(NESTED_CHARS_MIN), depth + 1);
            let remark = self.client_remark(&write.slot.key, write.step);
            let key = self.format_key(&write.slot);
            let part = match kind {
                ObjectKind::List => value,
                ObjectKind::Set => key + &remark,
                _ => format!("{}{remark}: {value}", unquote_name(&key)),
            };
            room = room.saturating_sub(part.chars().count() + 2);
            parts.push(part + &value_remark);
        }

        if is_log {
            parts.reverse();
        }
        if kind == ObjectKind::List {
            return format!("[{}]", parts.join(", "));
        }
        format!("{{{}}}", parts.join(", "))
    }
}

/// Cuts two texts to about `chars` characters, from just before their first difference.
fn cut_to_difference(texts: &[String; 2], chars: usize) -> [String; 2] {
    let common = texts[0].chars().zip(texts[1].chars()).take_while(|(a, b)| a == b).count();
    let start = common.saturating_sub(CONTEXT_CHARS);
    let length = chars.max(2 * CONTEXT_CHARS);
    texts.each_ref().map(|text| {
        let part: String = text.chars().skip(start).take(length).collect();
        let before = if start > 0 { "…" } else { "" };
        let after = if text.chars().count() > start + length { "…" } else { "" };
        format!("{before}{part}{after}")
    })
}

/// Removes the quotes of a key that cannot be mistaken for a number.
fn unquote_name(key: &str) -> &str {
    let name = key.trim_matches('"');
    let is_name = name.starts_with(char::is_alphabetic)
        && name.chars().all(|character| character.is_alphanumeric() || character == '_');
    if is_name { name } else { key }
}
