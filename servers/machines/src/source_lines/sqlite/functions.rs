//! The functions of SQLite's C interface that get breakpoints, and their arguments.

use super::super::process::Process;
use squall_traffic::SqliteValue;

/// A longer value is not recorded.
const VALUE_BYTES_MAX: u64 = 8 << 10;
/// Longer SQL is not recorded.
pub(super) const SQL_BYTES_MAX: u64 = 64 << 10;
/// Most strings end within this many bytes, which are read first.
const SHORT_STRING_BYTES: u64 = 256;
const SQLITE_BLOB: i32 = 4;
const SQLITE_NULL: i32 = 5;

/// The offsets of `sqlite3.aDb`, `Db.pBt`, `Btree.pBt` and `BtShared.pPager`.
const PATH_TO_PAGER: [u64; 4] = [32, 8, 8, 0];
/// A pager's fields have at most this size, and its allocation ends with the names of its files.
const PAGER_FIELD_BYTES: u64 = 320;
const PAGER_BYTES_MAX: u64 = 2_048;
const PATH_BYTES_MAX: u64 = 4_096;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Function {
    /// `(db, sql, length, &statement, &tail)`, with `flags` after `length` in version 3.
    Prepare {
        has_flags: bool,
    },
    /// `(db, sql, …)`.
    Exec,
    /// `(statement, number, value, length)`.
    Bind(Type),
    ClearBindings,
    Step,
    /// `(statement, index)`.
    Column(Type),
    /// `(statement, index)`.
    ColumnBytes,
    ColumnName,
    Reset,
    Finalize,
    Changes,
    ErrorMessage,
    Close,
}

/// The form in which a function takes or returns a value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Type {
    Null,
    Int,
    Int64,
    Double,
    Text,
    Blob,
    Other,
}

const FUNCTIONS: [(&str, Function); 36] = [
    ("prepare", Function::Prepare { has_flags: false }),
    ("prepare_v2", Function::Prepare { has_flags: false }),
    ("prepare_v3", Function::Prepare { has_flags: true }),
    ("exec", Function::Exec),
    ("bind_null", Function::Bind(Type::Null)),
    ("bind_int", Function::Bind(Type::Int)),
    ("bind_int64", Function::Bind(Type::Int64)),
    ("bind_double", Function::Bind(Type::Double)),
    ("bind_text", Function::Bind(Type::Text)),
    ("bind_text64", Function::Bind(Type::Text)),
    ("bind_blob", Function::Bind(Type::Blob)),
    ("bind_blob64", Function::Bind(Type::Blob)),
    ("bind_zeroblob", Function::Bind(Type::Other)),
    ("bind_zeroblob64", Function::Bind(Type::Other)),
    ("bind_text16", Function::Bind(Type::Other)),
    ("bind_pointer", Function::Bind(Type::Other)),
    ("bind_value", Function::Bind(Type::Other)),
    ("clear_bindings", Function::ClearBindings),
    ("step", Function::Step),
    ("column_type", Function::Column(Type::Null)),
    ("column_int", Function::Column(Type::Int)),
    ("column_int64", Function::Column(Type::Int64)),
    ("column_double", Function::Column(Type::Double)),
    ("column_text", Function::Column(Type::Text)),
    ("column_text16", Function::Column(Type::Other)),
    ("column_blob", Function::Column(Type::Blob)),
    ("column_value", Function::Column(Type::Other)),
    ("column_bytes", Function::ColumnBytes),
    ("column_name", Function::ColumnName),
    ("reset", Function::Reset),
    ("finalize", Function::Finalize),
    ("changes", Function::Changes),
    ("changes64", Function::Changes),
    ("errmsg", Function::ErrorMessage),
    ("close", Function::Close),
    ("close_v2", Function::Close),
];

impl Function {
    /// Without one of these, a statement could be confused with an earlier one.
    pub(super) const ESSENTIAL: [Self; 3] = [Self::Step, Self::Reset, Self::Finalize];

    pub(super) fn named(symbol: &str) -> Option<Self> {
        let name = symbol.strip_prefix("sqlite3_")?;
        FUNCTIONS.iter().find(|(known, _)| *known == name).map(|(_, function)| *function)
    }
}

/// The registers of a thread at a breakpoint.
#[derive(Clone, Copy)]
pub(super) struct Registers {
    pub(super) arguments: [u64; 6],
    pub(super) result: u64,
    float: f64,
}

/// Returns the C `int` in a register, whose upper half is undefined.
pub(super) const fn to_int(register: u64) -> i32 {
    ((register & 0xffff_ffff) as u32).cast_signed()
}

impl Registers {
    pub(super) fn decode(values: &[u64]) -> Option<Self> {
        let [arguments @ .., result, float] = <[u64; 8]>::try_from(values).ok()?;
        Some(Self { arguments, result, float: f64::from_bits(float) })
    }

    /// Returns the value that a call of [`Function::Bind`] passes.
    pub(super) fn bound_value(&self, kind: Type, process: &Process) -> SqliteValue {
        let [_, _, value, length, ..] = self.arguments;
        self.read_value(kind, value, u64::try_from(to_int(length)).ok(), process)
    }

    /// Returns the value that a call of [`Function::Column`] has returned, if it shows one.
    pub(super) fn column_value(&self, kind: Type, process: &Process) -> Option<SqliteValue> {
        match kind {
            Type::Null => match to_int(self.result) {
                SQLITE_NULL => Some(SqliteValue::Null),
                SQLITE_BLOB => Some(SqliteValue::Blob),
                _ => None,
            },
            // A value of any type can be read as a blob; see `read_untyped_value`.
            Type::Blob => None,
            _ => Some(self.read_value(kind, self.result, None, process)),
        }
    }

    fn read_value(
        &self,
        kind: Type,
        value: u64,
        length: Option<u64>,
        process: &Process,
    ) -> SqliteValue {
        match kind {
            Type::Null => SqliteValue::Null,
            Type::Text | Type::Blob if value == 0 => SqliteValue::Null,
            Type::Int => SqliteValue::Integer(to_int(value).into()),
            Type::Int64 => SqliteValue::Integer(value.cast_signed()),
            Type::Double => SqliteValue::Real(self.float),
            Type::Text => {
                let bytes = match length {
                    Some(length @ ..=VALUE_BYTES_MAX) => process.bytes(value, length),
                    Some(_) => None,
                    None => read_c_string(process, value, VALUE_BYTES_MAX),
                };
                let text = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
                text.map_or(SqliteValue::Unknown, SqliteValue::Text)
            }
            Type::Blob => SqliteValue::Blob,
            Type::Other => SqliteValue::Unknown,
        }
    }
}

/// Returns a value that a program has read as a blob without asking for its type, as Python's
/// converters do. SQLite returns a number as its digits.
pub(super) fn read_untyped_value(process: &Process, address: u64, length: u64) -> SqliteValue {
    let bytes = (length <= VALUE_BYTES_MAX).then(|| process.bytes(address, length)).flatten();
    let Some(bytes) = bytes else { return SqliteValue::Unknown };
    let Ok(text) = String::from_utf8(bytes) else { return SqliteValue::Blob };

    match text.parse::<i64>() {
        Ok(number) if number.to_string() == text => SqliteValue::Integer(number),
        _ => SqliteValue::Text(text),
    }
}

/// Fails if the string is longer than `bytes_max`.
fn read_c_string(process: &Process, address: u64, bytes_max: u64) -> Option<Vec<u8>> {
    [SHORT_STRING_BYTES, bytes_max].into_iter().find_map(|length| {
        let mut bytes = process.available_bytes(address, length)?;
        bytes.truncate(memchr::memchr(0, &bytes)?);
        Some(bytes)
    })
}

pub(super) fn read_text(process: &Process, address: u64, bytes_max: u64) -> Option<String> {
    Some(String::from_utf8_lossy(&read_c_string(process, address, bytes_max)?).into_owned())
}

/// Returns the file of a connection's main database, or `None` if that is temporary or in memory.
///
/// The interface has no call for this that every program makes, so the path is read from SQLite's
/// structures. The caller must check it against the files that SQLite has locked.
pub(super) fn read_database_path(process: &Process, connection: u64) -> Option<String> {
    let follow = |address: u64, offset: &u64| process.word(address.checked_add(*offset)?);
    let pager = PATH_TO_PAGER.iter().try_fold(connection, follow)?;

    // The field's offset depends on the version. It precedes the name of the journal.
    let fields = process.bytes(pager, PAGER_FIELD_BYTES)?;
    let pointers = fields.as_chunks().0.iter().map(|field| u64::from_le_bytes(*field));
    pointers
        .filter(|pointer| (pager..pager + PAGER_BYTES_MAX).contains(pointer))
        .filter_map(|pointer| read_c_string(process, pointer, PATH_BYTES_MAX))
        .filter_map(|bytes| String::from_utf8(bytes).ok())
        .find(|text| text.starts_with('/'))
}
