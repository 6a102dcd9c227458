//! Works around WebKit's bug 299629: `pad-calls < MODULE > PADDED`.
//!
//! WebKit's interpreter looks up the handler of an exception at the instruction *after* an indirect
//! call. If the call ends a `try`, the exception escapes. If it precedes one, the wrong handler
//! receives it. A `nop` after such a call keeps the lookup on the correct side of the boundary.
//!
//! Emscripten implements both `longjmp` and Rust's panics with exceptions, so the bug affects every
//! Lua error. The padding must follow the optimizer, which would remove it.

use std::error::Error;
use std::io::{self, Read, Write};

use wasm_encoder::{CodeSection, Encode, Instruction, Module, RawSection};
use wasmparser::{
    BinaryReader, CodeSectionReader, FrameKind, FrameStack, FunctionBody, Operator, Parser, Payload,
};

fn main() -> Result<(), Box<dyn Error>> {
    let mut module = Vec::new();
    io::stdin().read_to_end(&mut module)?;

    let mut stdout = io::stdout();
    stdout.write_all(&pad_module(&module)?)?;
    Ok(stdout.flush()?)
}

/// Pads every function, and copies the other sections.
fn pad_module(bytes: &[u8]) -> wasmparser::Result<Vec<u8>> {
    let mut module = Module::new();
    for payload in Parser::new(0).parse_all(bytes) {
        let payload = payload?;
        let Some((id, range)) = payload.as_section() else { continue };
        let data = &bytes[range.start as usize..range.end as usize];

        if let Payload::CodeSectionStart { .. } = payload {
            let mut code = CodeSection::new();
            for function in CodeSectionReader::new(BinaryReader::new(data, range.start))? {
                code.raw(&pad_function(&function?)?);
            }
            module.section(&code);
        } else {
            module.section(&RawSection { id, data });
        }
    }
    Ok(module.finish())
}

/// Returns a function's body, with a `nop` between each call and an adjacent boundary of a `try`.
fn pad_function(function: &FunctionBody<'_>) -> wasmparser::Result<Vec<u8>> {
    let bytes = function.as_bytes();
    let mut operators = function.get_operators_reader()?;
    let mut padded = Vec::new();
    let mut copied = 0;
    let mut follows_call = false;

    while !operators.eof() {
        let block = operators.current_frame();
        let (operator, position) = operators.read_with_offset()?;
        if follows_call && is_try_boundary(&operator, block) {
            let offset = (position - function.range().start) as usize;
            padded.extend(&bytes[copied..offset]);
            Instruction::Nop.encode(&mut padded);
            copied = offset;
        }
        follows_call = is_call(&operator);
    }

    padded.extend(&bytes[copied..]);
    Ok(padded)
}

/// WebKitGTK 2.50 handles a direct call correctly, but other versions of WebKit are untested.
fn is_call(operator: &Operator<'_>) -> bool {
    matches!(
        operator,
        Operator::Call { .. } | Operator::CallIndirect { .. } | Operator::CallRef { .. }
    )
}

/// Returns whether an operator in this kind of block starts or ends the range of a handler.
fn is_try_boundary(operator: &Operator<'_>, block: Option<FrameKind>) -> bool {
    match operator {
        Operator::Try { .. }
        | Operator::TryTable { .. }
        | Operator::Catch { .. }
        | Operator::CatchAll
        | Operator::Delegate { .. } => true,
        Operator::End => block == Some(FrameKind::TryTable),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use wasm_encoder::Instruction::{Block, Catch, CatchAll, Delegate, End, Nop, Try, TryTable};
    use wasm_encoder::{BlockType, Function, FunctionSection};

    use super::*;

    const CALL: Instruction<'_> = Instruction::CallIndirect { type_index: 0, table_index: 0 };
    const TRY: Instruction<'_> = Try(BlockType::Empty);

    fn encode_module<'a>(body: impl Iterator<Item = &'a Instruction<'a>>) -> Vec<u8> {
        let mut function = Function::new([]);
        for instruction in body {
            function.instruction(instruction);
        }

        let mut module = Module::new();
        module.section(FunctionSection::new().function(0));
        module.section(CodeSection::new().function(function.instruction(&End)));
        module.finish()
    }

    #[test]
    fn only_a_call_at_the_boundary_of_a_try_is_padded() {
        let try_table = TryTable(BlockType::Empty, Vec::new().into());
        for expected in [
            &[TRY, CALL, Nop, Catch(0), CALL, End][..],
            &[TRY, CALL, Nop, CatchAll, End],
            &[TRY, CALL, Nop, Delegate(0)],
            &[CALL, Nop, TRY, CatchAll, End],
            &[CALL, Nop, try_table, Block(BlockType::Empty), CALL, End, CALL, Nop, End, CALL],
        ] {
            let original = expected.iter().filter(|instruction| !matches!(instruction, Nop));
            let padded = pad_module(&encode_module(original)).unwrap();
            assert_eq!(padded, encode_module(expected.iter()), "{expected:?}");
        }
    }
}
