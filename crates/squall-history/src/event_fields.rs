//! Parses the fields of one event, and converts them into an [`Event`].

use std::borrow::Cow;
use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, Visitor};

use crate::edn::{is_tag_entry, parse_unix_nanos};
use crate::event::{Event, Header, Kind, Name, Process, shorten, to_name};
use crate::event_text;
use crate::fields::{arguments, spans};
use crate::json::{FastVisitor, JsonFragment, ParserState, parse_fast};
use crate::problem::ParseError;
use crate::value::Value;

/// The fields of a line that is being parsed.
#[derive(Default)]
pub(crate) struct EventFields {
    index: Option<u64>,
    time: u64,
    type_field: TypeField,
    process: Value,
    f: Name,
    value: Value,
    error: Option<Value>,
    exception: Option<Value>,
    is_final: bool,
    node: Option<Name>,
    other: Vec<(Name, Value)>,
    /// Whether the type has a nonstandard spelling, such as upper case.
    has_nonstandard_case: bool,
    /// The value of `type`, if it is not a known event type.
    unknown_type: Value,
    /// A bit set of the standard fields seen so far.
    seen: u16,
    pub has_name_twice: bool,
}

/// The parsed value of the `type` field.
#[derive(Clone, Copy, Default)]
enum TypeField {
    #[default]
    Missing,
    Kind(Kind),
    Header,
    Unknown,
}

impl TypeField {
    fn parse(text: &str) -> Self {
        // Other tools' names for invocations and completions.
        const TYPE_ALIASES: [(&str, Kind); 8] = [
            ("call", Kind::Invoke),
            ("request", Kind::Invoke),
            ("begin", Kind::Invoke),
            ("start", Kind::Invoke),
            ("return", Kind::Ok),
            ("response", Kind::Ok),
            ("end", Kind::Ok),
            ("finish", Kind::Ok),
        ];
        let other = || TYPE_ALIASES.iter().find(|(alias, _)| text.eq_ignore_ascii_case(alias));
        match event_text::parse_kind(text).or_else(|| other().map(|(_, kind)| *kind)) {
            Some(kind) => Self::Kind(kind),
            None if text == "history" => Self::Header,
            None => Self::Unknown,
        }
    }
}

/// Fallback names for the `process` field, in order of preference.
pub(crate) const PROCESS_FIELDS: [&str; 16] = [
    "client",
    "client_id",
    "clientId",
    "clientid",
    "worker",
    "thread",
    "session",
    "session_id",
    "sessionId",
    "proc",
    "process_id",
    "processId",
    "actor",
    "user",
    "owner",
    "pid",
];
/// Fallback names for the `f` field.
const FUNCTIONS: [&str; 10] =
    ["op", "operation", "function", "func", "fn", "method", "action", "command", "cmd", "op_type"];
/// Maximum number of characters of an unknown type shown in an error.
const TYPE_CHARS_MAX: usize = 40;

/// A field name.
enum FieldKey {
    Index,
    Time,
    Type,
    Process,
    F,
    Value,
    Error,
    Exception,
    Final,
    Node,
    Other(Name),
}

impl FieldKey {
    fn parse(text: &str) -> Self {
        match text {
            "index" => Self::Index,
            "time" => Self::Time,
            "type" => Self::Type,
            "process" => Self::Process,
            "f" => Self::F,
            "value" => Self::Value,
            "error" => Self::Error,
            "exception" => Self::Exception,
            "final?" | "final" => Self::Final,
            "node" => Self::Node,
            other => Self::Other(to_name(other)),
        }
    }

    /// Returns the field's bit in `seen`, or 0 for a nonstandard field.
    fn bit(&self) -> u16 {
        match self {
            Self::Index => 1,
            Self::Time => 1 << 1,
            Self::Type => 1 << 2,
            Self::Process => 1 << 3,
            Self::F => 1 << 4,
            Self::Value => 1 << 5,
            Self::Error => 1 << 6,
            Self::Exception => 1 << 7,
            Self::Final => 1 << 8,
            Self::Node => 1 << 9,
            Self::Other(_) => 0,
        }
    }
}

impl EventFields {
    pub(crate) fn parse(text: &str, parser: &mut ParserState) -> Result<Self, ParseError> {
        parser.stack.clear();
        parser.has_name_twice = false;
        let mut fields = Self::default();
        let Err(error) = parse_fast(text, FieldsVisitor { fields: &mut fields, parser }) else {
            return Ok(fields);
        };
        fields = Self::default();
        for (key, part) in JsonFragment::from_failed_fast_parse(text, &error)?.members()? {
            fields.set(FieldKey::parse(&key), part.parse_value(parser)?);
        }
        Ok(fields)
    }

    /// Records that a field was seen. If a field is repeated, the last value wins.
    fn mark_seen(&mut self, key: &FieldKey) {
        /// Maximum number of nonstandard fields checked for duplicates. No tool writes this many.
        const EXTRA_FIELDS_MAX: usize = 256;
        if let FieldKey::Other(name) = key {
            let is_same = |(known, _): &(Name, Value)| known == name;
            let known = self.other.iter().take(EXTRA_FIELDS_MAX).position(is_same);
            known.map(|at| self.other.remove(at));
            self.has_name_twice |= known.is_some();
        } else {
            self.has_name_twice |= self.seen & key.bit() != 0;
            self.seen |= key.bit();
        }
    }

    fn set_text(&mut self, key: &FieldKey, text: &str) {
        match key {
            FieldKey::Type => {
                self.type_field = TypeField::parse(text);
                self.has_nonstandard_case = Kind::parse(text).is_none();
                if matches!(self.type_field, TypeField::Unknown | TypeField::Header) {
                    self.unknown_type = Value::str(text);
                }
            }
            FieldKey::F => self.f = to_name(text),
            _ => self.node = Some(to_name(text)),
        }
    }

    fn set(&mut self, key: FieldKey, value: Value) {
        self.mark_seen(&key);
        match key {
            FieldKey::Type if value.as_text().is_none() => {
                self.type_field = TypeField::Unknown;
                self.unknown_type = value;
            }
            FieldKey::Type | FieldKey::F | FieldKey::Node => {
                if let Some(text) = value.as_text() {
                    self.set_text(&key, text);
                }
            }
            FieldKey::Index => self.index = value.as_int().and_then(|i| u64::try_from(i).ok()),
            FieldKey::Time => {
                self.time = parse_nanoseconds(&value).unwrap_or(0);
            }
            FieldKey::Process => self.process = value,
            FieldKey::Value => self.value = value,
            FieldKey::Error => self.error = Some(value).filter(|value| !value.is_nil()),
            FieldKey::Exception => self.exception = Some(value).filter(|value| !value.is_nil()),
            FieldKey::Final => {
                self.is_final = matches!(value, Value::Bool(true) | Value::Int(1))
                    || value.as_text().is_some_and(|text| text.eq_ignore_ascii_case("true"));
            }
            FieldKey::Other(name) => self.other.push((name, value)),
        }
    }

    pub(crate) fn is_header(&self) -> bool {
        matches!(self.type_field, TypeField::Header)
    }

    pub(crate) fn into_event(mut self) -> Result<Event, Cow<'static, str>> {
        if matches!(self.type_field, TypeField::Missing)
            || self.other.iter().any(|(name, _)| is_go_style_name(name))
        {
            self.normalize_field_names();
        }
        if self.seen & FieldKey::Process.bit() == 0
            && let Some(at) = PROCESS_FIELDS.iter().find_map(|client| {
                let is_it = |(name, _): &(Name, Value)| name.eq_ignore_ascii_case(client);
                self.other.iter().position(is_it)
            })
        {
            self.process = self.other.remove(at).1;
        }
        self.flatten_porcupine_input();
        if self.seen & FieldKey::F.bit() == 0 {
            self.infer_function();
        }
        if self.seen & FieldKey::Time.bit() == 0 && !self.other.is_empty() {
            self.infer_time();
        }
        let (kind, is_untyped) = match self.type_field {
            TypeField::Kind(kind) => (kind, false),
            _ if spans::is_complete_operation(&self.other)? => (Kind::Ok, true),
            TypeField::Missing => return Err("`type` is missing".into()),
            TypeField::Header | TypeField::Unknown => {
                let known = "must be invoke, ok, fail or info";
                let unknown = shorten(self.unknown_type.to_edn(), TYPE_CHARS_MAX);
                return Err(format!("`type` {known}, not {unknown}").into());
            }
        };
        // A log that writes `OK` also writes `READ`, so lowercase the function too.
        if self.has_nonstandard_case && !self.f.contains(|c: char| c.is_lowercase()) {
            self.f = to_name(&self.f.to_lowercase());
        }
        let process = parse_process(&self.process);
        let mut event = Event {
            index: self.index.unwrap_or(u64::MAX),
            time: self.time,
            kind,
            process: process.ok_or("`process` must be an integer or a name")?,
            f: self.f,
            value: self.value,
            error: self.error,
            exception: self.exception.map(Box::new),
            is_final: self.is_final,
            node: self.node,
            other: self.other,
        };
        if is_untyped {
            if self.seen & FieldKey::Value.bit() == 0 {
                arguments::mark_missing_value(&mut event);
            }
            spans::mark_untyped(&mut event);
        }
        Ok(event)
    }

    /// Takes the time from a nonstandard field. A number counts from 1970, so its magnitude reveals
    /// its unit.
    fn infer_time(&mut self) {
        const TIME_FIELDS: [&str; 4] = ["ts", "timestamp", "datetime", "date"];
        let Some(at) = self.other.iter().position(|(name, _)| TIME_FIELDS.contains(&&**name))
        else {
            return;
        };
        let factor = match self.other[at].1.as_int().unwrap_or_default() {
            1_000_000_000..100_000_000_000 => 1_000_000_000,
            100_000_000_000..100_000_000_000_000 => 1_000_000,
            100_000_000_000_000..100_000_000_000_000_000 => 1_000,
            _ => 1,
        };
        let time = parse_nanoseconds(&self.other[at].1).and_then(|time| time.checked_mul(factor));
        if let Some(time) = time {
            self.time = time;
            self.other.remove(at);
        }
    }

    /// Flattens a `porcupine.Operation`, whose key and value are members of `Input`. Its function
    /// is either another member, or a field beside `Input`.
    fn flatten_porcupine_input(&mut self) {
        let members = |object: &Value| -> Option<Vec<(Name, Value)>> {
            let Value::Map(pairs) = object else { return None };
            let member = |(name, value): &(Value, Value)| {
                Some((to_snake_case(name.as_text()?), value.clone()))
            };
            pairs.iter().map(member).collect()
        };
        let Some(at) = self.other.iter().position(|(name, _)| name == "input") else { return };
        let Some(input) = members(&self.other[at].1) else { return };
        let is_function = |(name, value): &(Name, Value)| {
            (FUNCTIONS.contains(&&**name) || matches!(&**name, "f" | "type" | "kind"))
                && value.as_text().is_some()
        };
        // A nested object other than the value indicates an unknown request format.
        let is_nested =
            |(name, value): &(Name, Value)| name != "value" && matches!(value, Value::Map(_));
        let has_f = self.seen & FieldKey::F.bit() != 0;
        let function = input.iter().position(is_function).filter(|_| !has_f);
        // Without a function, only a key shows that the object is not itself the argument.
        let is_keyed = input.iter().any(|(name, _)| name == "key")
            && input.iter().all(|(name, _)| ["key", "value"].contains(&&**name))
            && self.seen & FieldKey::Value.bit() == 0
            && self.other.iter().all(|(name, _)| name != "key");
        if function.is_none() && !is_keyed || input.iter().any(is_nested) {
            return;
        }
        self.other.remove(at);
        for (at, (member, value)) in input.into_iter().enumerate() {
            match &*member {
                _ if Some(at) == function => self.other.push((to_name("op"), value)),
                "value" if self.seen & FieldKey::Value.bit() == 0 => {
                    self.set(FieldKey::Value, value);
                }
                _ => self.other.push((member, value)),
            }
        }
        if let Some((_, output)) = self.other.iter_mut().find(|(name, _)| name == "output")
            && let Some(members) = members(output)
        {
            *output =
                Value::map(members.into_iter().map(|(name, value)| (Value::str(&*name), value)));
        }
    }

    /// Takes the function from a nonstandard field. In a single-line operation, that field may be
    /// `type`.
    fn infer_function(&mut self) {
        let is_it = |(name, value): &(Name, Value)| {
            FUNCTIONS.contains(&&**name) && value.as_text().is_some()
        };
        if let Some(at) = self.other.iter().position(is_it) {
            let (_, value) = self.other.remove(at);
            let word = value.as_text().unwrap_or_default();
            // Python prints `OpKind.WRITE`.
            let member = word.rsplit_once('.').map_or("", |(_, member)| member);
            let is_member = !member.is_empty() && !member.contains(|c: char| c.is_lowercase());
            let lower = member.to_lowercase();
            let word = if is_member { &lower } else { word };
            // Go programs capitalize both fields and functions, as in `Op` and `Put`.
            self.f = if is_capitalized_word(word) {
                to_name(&word.to_lowercase())
            } else {
                to_name(word)
            };
        } else if let Some(text) = self.unknown_type.as_text() {
            self.f = to_name(text);
        }
    }

    /// Normalizes Go-style field names, such as `Type` to `type` and `ClientID` to `client_id`.
    fn normalize_field_names(&mut self) {
        for (other, value) in std::mem::take(&mut self.other) {
            match FieldKey::parse(&other.to_ascii_lowercase()) {
                FieldKey::Other(lower) if lower == "key" => self.other.push((lower, value)),
                FieldKey::Other(_) if is_go_style_name(&other) => {
                    self.other.push((to_snake_case(&other), value));
                }
                key if key.bit() != 0 && self.seen & key.bit() == 0 => self.set(key, value),
                _ => self.other.push((other, value)),
            }
        }
    }

    pub(crate) fn into_header(self) -> Header {
        let field = |key: &str| self.other.iter().find(|(k, _)| k == key).map(|(_, value)| value);
        let uint = |key| field(key).and_then(Value::as_int).and_then(|i| u64::try_from(i).ok());
        let nodes = field("nodes").and_then(Value::as_list).unwrap_or(&[]);
        Header {
            workload: field("workload").and_then(Value::as_text).map(to_name),
            run: uint("run"),
            concurrency: uint("concurrency"),
            nodes: nodes.iter().filter_map(Value::as_text).map(to_name).collect(),
            check: field("check").cloned().unwrap_or_default(),
        }
    }
}

/// Converts a field to a process. An integer may be of any size, quoted, or followed by `.0`.
pub(crate) fn parse_process(value: &Value) -> Option<Process> {
    if let Some(text) = value.as_text()
        && let Some(number) = text.parse::<i64>().ok().filter(|it| it.to_string() == text)
    {
        return Some(Process::Client(number));
    }
    let Value::Number(number) = value else { return Process::from_value(value) };
    let digits = number.as_str();
    if number.is_integer() {
        return Some(Process::from_name(digits));
    }
    digits.strip_suffix(".0")?.parse().ok().map(Process::Client)
}

/// Converts a field to nanoseconds. It may hold integer nanoseconds, fractional seconds or a
/// timestamp.
pub(crate) fn parse_nanoseconds(value: &Value) -> Option<u64> {
    if let Value::Str(text) = value {
        return parse_unix_nanos(&text.replacen(' ', "T", 1));
    }
    let Value::Number(number) = value else {
        return value.as_int().and_then(|time| u64::try_from(time).ok());
    };
    let Some((seconds, fraction)) = number.as_str().split_once('.') else {
        return number.as_str().parse().ok();
    };
    let fraction = format!("{fraction:0<9}").get(..9)?.parse::<u64>().ok()?;
    seconds.parse::<u64>().ok()?.checked_mul(1_000_000_000)?.checked_add(fraction)
}

/// Returns whether `value` is a transaction step: a list that starts with a known function.
pub(crate) fn is_transaction_step(value: &Value) -> bool {
    const FUNCTIONS: [&str; 7] = ["r", "w", "read", "write", "append", "send", "poll"];
    let first = value.as_list().and_then(<[Value]>::first).and_then(Value::as_text);
    first.is_some_and(|name| FUNCTIONS.contains(&name))
}

/// Reads the fields of a line in one pass.
struct FieldsVisitor<'s> {
    fields: &'s mut EventFields,
    parser: &'s mut ParserState,
}

impl<'de> DeserializeSeed<'de> for FieldsVisitor<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for FieldsVisitor<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<(), A::Error> {
        while let Some(key) = members.next_key_seed(StrVisitor(FieldKey::parse))? {
            match key {
                FieldKey::Type | FieldKey::F | FieldKey::Node => {
                    let fields = &mut *self.fields;
                    fields.mark_seen(&key);
                    members
                        .next_value_seed(StrVisitor(|text: &str| fields.set_text(&key, text)))?;
                }
                key => {
                    members.next_value_seed(FastVisitor { memory: self.parser })?;
                    self.fields.set(key, self.parser.pop_value());
                }
            }
        }
        Ok(())
    }
}

/// Deserializes a string by passing it to a function, without storing it.
struct StrVisitor<F>(F);

impl<'de, T, F: FnOnce(&str) -> T> DeserializeSeed<'de> for StrVisitor<F> {
    type Value = T;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<T, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl<T, F: FnOnce(&str) -> T> Visitor<'_> for StrVisitor<F> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<T, E> {
        Ok((self.0)(text))
    }
}

/// Converts a map with string or keyword keys to an event. The error is the hint for a problem.
pub(crate) fn event_from_map(map: &Value) -> Result<Event, Cow<'static, str>> {
    let Value::Map(pairs) = map else { return Err("an event must be a map".into()) };
    let mut fields = EventFields::default();
    for (key, value) in pairs.iter().filter(|pair| !is_tag_entry(pair)) {
        if let Some(key) = key.as_text() {
            fields.set(FieldKey::parse(key), value.clone());
        }
    }
    fields.into_event()
}

/// Returns whether `text` is a single capitalized word, such as `Put`.
fn is_capitalized_word(text: &str) -> bool {
    is_go_style_name(text) && text.len() > 1 && text[1..].bytes().all(|b| b.is_ascii_lowercase())
}

/// Converts a name to snake case, such as `ClientID` to `client_id`.
fn to_snake_case(odd: &str) -> Name {
    let mut words = String::with_capacity(odd.len() + 4);
    let mut was_small = false;
    for c in odd.chars() {
        if c.is_ascii_uppercase() && was_small {
            words.push('_');
        }
        was_small = !c.is_ascii_uppercase() && c != '_';
        words.push(c.to_ascii_lowercase());
    }
    to_name(&words)
}

/// Returns whether a name is capitalized like a Go field, such as `Value`.
fn is_go_style_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_uppercase())
}
