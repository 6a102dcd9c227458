//! Finds the position in its script that a function has reached.

use super::super::process::{take_signed, take_unsigned};
use super::heap::{ARRAY_LENGTH, Heap, Type};

/// The offsets of a shared function's bytecode or baseline code, and of the code's entry point.
const SHARED_DATA: u64 = 8;
const CODE_START: u64 = 40;
/// The prefixes that double and quadruple the size of the next bytecode's operands.
const WIDE: u8 = 0;
const EXTRA_WIDE: u8 = 1;
const SCALES: usize = 3;
/// The flags of an entry tell whether it is a statement, and whether it can have a breakpoint.
const ENTRY_FLAG_BITS: u32 = 2;
/// A `SourcePosition` has a flag, and then the offset in the script plus one.
const POSITION_MASK: i64 = (1 << 30) - 1;

impl Heap<'_> {
    /// Returns the position for the offset that an interpreted frame or an `await` has saved.
    pub(super) fn saved_position(&self, function: u64, field: u64) -> Option<usize> {
        // It counts from the tagged address of the array.
        let offset = (self.integer(field)? + 1).checked_sub(self.layout.offsets.bytecode_data)?;
        self.position(self.bytecode(function)?, offset)
    }

    /// Returns the position for a return address, if it is in the function's baseline code; see
    /// V8's `BytecodeOffsetIterator`.
    pub(super) fn baseline_position(&self, function: u64, address: u64) -> Option<usize> {
        let offsets = &self.layout.offsets;
        let code = self.object(self.shared(function)? + SHARED_DATA, Type::Code)?;
        let in_code = address.checked_sub(self.process.word(code + CODE_START)?)?;
        let array = self.bytecode(function)?;
        let length = self.integer(array + ARRAY_LENGTH)?;
        let bytecodes = self.process.bytes(array + offsets.bytecode_data, length)?;

        let sizes = self.layout.bytecode_sizes.as_ref()?;
        let size_of = |scale: usize, bytecode: u8| {
            sizes
                .get(scale * sizes.len() / SCALES + usize::from(bytecode))
                .copied()
                .map(usize::from)
        };

        // The table has the size of the prologue, and then that of each bytecode's machine code.
        let table = self.bytes(code + offsets.code_table)?;
        let mut rest = table.as_slice();
        let mut end = take_unsigned(&mut rest)?;
        let mut offset = 0;
        loop {
            end = end.checked_add(take_unsigned(&mut rest)?)?;
            if in_code <= end {
                return self.position(array, offset as u64);
            }
            offset += match *bytecodes.get(offset..)? {
                [WIDE, bytecode, ..] => 1 + size_of(1, bytecode)?,
                [EXTRA_WIDE, bytecode, ..] => 1 + size_of(2, bytecode)?,
                [bytecode, ..] => size_of(0, bytecode)?,
                [] => return None,
            };
        }
    }

    fn bytecode(&self, function: u64) -> Option<u64> {
        let field = self.shared(function)? + SHARED_DATA;
        let in_code = |code| code + self.layout.offsets.code_bytecode;
        self.object(self.object(field, Type::Code).map_or(field, in_code), Type::Bytecode)
    }

    /// See V8's `SourcePositionTableIterator`.
    fn position(&self, bytecode: u64, offset: u64) -> Option<usize> {
        let table = self.bytes(bytecode + self.layout.offsets.bytecode_positions)?;
        let mut rest = table.as_slice();
        let mut start = 0_u64;
        let mut position = 0_i64;

        while let Some(entry) = take_unsigned(&mut rest) {
            // Above its flags, an entry has its distance from the previous one in the bytecode.
            start = start.checked_add(entry >> ENTRY_FLAG_BITS)?;
            if start > offset {
                break;
            }
            position = position.checked_add(take_signed(&mut rest)?)?;
        }
        usize::try_from((position >> 1 & POSITION_MASK) - 1).ok()
    }
}
