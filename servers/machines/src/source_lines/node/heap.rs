//! Reads V8's objects. Node.js exports the numbers of their types for debuggers.

use std::ops::RangeInclusive;

use super::super::process::{Mapping, Process};

const VERSION: &str = "_ZN2v88internal7Version6";
/// It begins with the version of Node.js. A longer text is not a version.
const METADATA: &str = "_ZN4node11per_process8metadataE";
const RELEASE_BYTES_MAX: u64 = 48;
const BYTECODE_SIZES: &str = "_ZN2v88internal11interpreter9Bytecodes14kBytecodeSizesE";
const TYPES: [(Type, &str); 12] = [
    (Type::Function, "JSFunction__JS_FUNCTION_TYPE"),
    (Type::Shared, "SharedFunctionInfo__SHARED_FUNCTION_INFO_TYPE"),
    (Type::Script, "Script__SCRIPT_TYPE"),
    (Type::Bytecode, "BytecodeArray__BYTECODE_ARRAY_TYPE"),
    (Type::Bytes, "ByteArray__BYTE_ARRAY_TYPE"),
    (Type::Bytes, "TrustedByteArray__TRUSTED_BYTE_ARRAY_TYPE"),
    (Type::Code, "Code__CODE_TYPE"),
    (Type::Promise, "JSPromise__JS_PROMISE_TYPE"),
    (Type::AsyncCall, "JSAsyncFunctionObject__JS_ASYNC_FUNCTION_OBJECT_TYPE"),
    (Type::Plain, "JSObject__JS_OBJECT_TYPE"),
    (Type::Symbol, "Symbol__SYMBOL_TYPE"),
    (Type::Cell, "ContextCell__CONTEXT_CELL_TYPE"),
];

/// The offsets that all known versions share.
pub(super) const ARRAY_LENGTH: u64 = 8;
pub(super) const ARRAY_DATA: u64 = 16;
const MAP_TYPE: u64 = 12;
pub(super) const STRING_LENGTH: u64 = 12;
const STRING_FIELDS: [u64; 2] = [16, 24];
/// A string that consists of more parts, or is longer, is not read.
const STRING_PARTS_MAX: usize = 256;
const STRING_UNITS_MAX: u64 = 1 << 20;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Type {
    Function,
    /// The part of a function that all its closures share.
    Shared,
    Script,
    Bytecode,
    Bytes,
    /// Machine code.
    Code,
    Promise,
    /// The state of one call of an `async` function.
    AsyncCall,
    /// An object literal, or an instance of a class.
    Plain,
    Symbol,
    /// The box around a variable in a scope.
    Cell,
}

/// The offsets that depend on the version, each named after its object and its field.
pub(super) struct Offsets {
    function_shared: u64,
    pub(super) function_context: u64,
    shared_script: u64,
    pub(super) bytecode_positions: u64,
    pub(super) bytecode_data: u64,
    pub(super) code_bytecode: u64,
    pub(super) code_table: u64,
    pub(super) reaction_next: u64,
}

const NODE_26: Offsets = Offsets {
    function_shared: 32,
    function_context: 40,
    shared_script: 40,
    bytecode_positions: 24,
    bytecode_data: 64,
    code_bytecode: 8,
    code_table: 16,
    reaction_next: 16,
};

/// Each major version of Node.js, with the version of V8 that all its releases have.
const RELEASES: [(u32, (u32, u32), Offsets); 1] = [(26, (14, 6), NODE_26)];

pub(super) struct Layout {
    pub(super) offsets: Offsets,
    /// The size of each bytecode at each of the three scales. Some builds lack the symbol.
    pub(super) bytecode_sizes: Option<Vec<u8>>,
    /// The offset of the first entry in a map's array of descriptors.
    pub(super) first_descriptor: u64,
    types: Vec<(Type, u32)>,
    scope_types: RangeInclusive<u32>,
}

/// The result of examining a file of Node.js.
pub(super) enum Build {
    Known(Layout),
    /// Holds the version, and anything else that makes the build unknown.
    Unknown(String),
}

impl Build {
    /// Returns `None` unless the file contains V8.
    pub(super) fn read(process: &Process, file: &Mapping<'_>) -> Option<Self> {
        let variables = file.variables(&["v8dbg_", VERSION, BYTECODE_SIZES, METADATA])?;
        let number = |prefix: &str, name: &str| {
            process.u32(variables.get(&format!("{prefix}{name}"))?.start)
        };
        let v8 = (number(VERSION, "major_E")?, number(VERSION, "minor_E")?);
        let unknown = |remark: &str| {
            let release = variables.get(METADATA).and_then(|at| read_release(process, at.start));
            let release = release.unwrap_or_else(|| format!("with V8 {}.{}", v8.0, v8.1));
            Some(Self::Unknown(format!("{release}{remark}")))
        };

        let Some((.., offsets)) = RELEASES.into_iter().find(|(_, known, _)| *known == v8) else {
            return unknown("");
        };
        let Some(shared) = number("v8dbg_class_", "JSFunction__shared__SharedFunctionInfo") else {
            return unknown(" without V8's symbols for debuggers");
        };
        if u64::from(shared) != offsets.function_shared {
            return unknown(" with compressed pointers");
        }

        let sizes = variables.get(BYTECODE_SIZES);
        let types = TYPES.iter().filter_map(|(it, name)| Some((*it, number("v8dbg_type_", name)?)));
        Some(Self::Known(Layout {
            offsets,
            bytecode_sizes: sizes.and_then(|it| process.bytes(it.start, it.end - it.start)),
            first_descriptor: number("v8dbg_class_", "DescriptorArray__header_size__uintptr_t")?
                .into(),
            types: types.collect(),
            scope_types: number("v8dbg_", "FirstContextType")?
                ..=number("v8dbg_", "LastContextType")?,
        }))
    }
}

/// Reads a version such as `26.1.0` from a `std::string`, which has a pointer and then a length.
fn read_release(process: &Process, string: u64) -> Option<String> {
    let length = process.word(string + 8).filter(|length| *length <= RELEASE_BYTES_MAX)?;
    let release = String::from_utf8(process.bytes(process.word(string)?, length)?).ok()?;
    release.starts_with(|first: char| first.is_ascii_digit()).then_some(release)
}

/// A `field` is the address of a tagged value. Objects are addresses without their tags.
pub(super) struct Heap<'a> {
    pub(super) process: &'a Process,
    pub(super) layout: &'a Layout,
}

impl Heap<'_> {
    pub(super) fn any_object(&self, field: u64) -> Option<u64> {
        self.process.word(field).filter(|it| it % 8 == 1).map(|it| it - 1)
    }

    pub(super) fn object(&self, field: u64, expected: Type) -> Option<u64> {
        let object = self.any_object(field)?;
        self.layout.types.contains(&(expected, self.type_of(object)?.into())).then_some(object)
    }

    /// Reads a context, which holds the captured variables of one scope.
    pub(super) fn scope(&self, field: u64) -> Option<u64> {
        let object = self.any_object(field)?;
        self.layout.scope_types.contains(&self.type_of(object)?.into()).then_some(object)
    }

    /// Reads a small integer, which occupies the upper half of its field.
    pub(super) fn integer(&self, field: u64) -> Option<u64> {
        let value = u64::from_le_bytes(self.process.array(field)?);
        (value.trailing_zeros() >= 32).then_some(value >> 32)
    }

    pub(super) fn bytes(&self, field: u64) -> Option<Vec<u8>> {
        let array = self.object(field, Type::Bytes)?;
        self.process.bytes(array + ARRAY_DATA, self.integer(array + ARRAY_LENGTH)?)
    }

    pub(super) fn shared(&self, function: u64) -> Option<u64> {
        self.object(function + self.layout.offsets.function_shared, Type::Shared)
    }

    /// A built-in function has no script.
    pub(super) fn script(&self, function: u64) -> Option<u64> {
        self.object(self.shared(function)? + self.layout.offsets.shared_script, Type::Script)
    }

    /// Reads a string as UTF-16. A slice of another string is not read.
    pub(super) fn string(&self, field: u64) -> Option<Vec<u16>> {
        const FIRST_OTHER_TYPE: u16 = 128;
        const IS_LATIN_1: u16 = 8;
        const SEQUENTIAL: u16 = 0;
        const CONCATENATED: u16 = 1;
        const FORWARDED: u16 = 5;

        let mut units = Vec::new();
        let mut pending = vec![field];
        for _ in 0..STRING_PARTS_MAX {
            let Some(field) = pending.pop() else { return Some(units) };
            let string = self.any_object(field)?;
            let kind = self.type_of(string).filter(|it| *it < FIRST_OTHER_TYPE)?;
            let length = u64::from(self.process.u32(string + STRING_LENGTH)?);
            let [first, second] = STRING_FIELDS.map(|offset| string + offset);

            match kind % IS_LATIN_1 {
                _ if units.len() as u64 + length > STRING_UNITS_MAX => break,
                SEQUENTIAL if kind & IS_LATIN_1 != 0 => {
                    units.extend(self.process.bytes(first, length)?.into_iter().map(u16::from));
                }
                SEQUENTIAL => {
                    let bytes = self.process.bytes(first, 2 * length)?;
                    units.extend(bytes.as_chunks().0.iter().copied().map(u16::from_le_bytes));
                }
                CONCATENATED => pending.extend([second, first]),
                FORWARDED => pending.push(first),
                _ => break,
            }
        }
        None
    }

    fn type_of(&self, object: u64) -> Option<u16> {
        self.process.array(self.any_object(object)? + MAP_TYPE).map(u16::from_le_bytes)
    }
}

#[cfg(test)]
mod tests {
    use squall_runtimes::versions::Runtime;

    use super::super::super::unsupported::listed_numbers;
    use super::*;

    #[test]
    fn the_layouts_are_those_of_the_table_of_versions() {
        assert_eq!(RELEASES.map(|(major, ..)| major).to_vec(), listed_numbers(Runtime::NODE));
    }
}
