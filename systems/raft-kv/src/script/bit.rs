//! The library `bit`, which works on signed 32-bit integers.

use mlua::{Lua, Result, Table, Variadic};

#[expect(clippy::cast_possible_truncation, reason = "operands are taken modulo 2^32")]
pub(super) fn create_library(lua: &Lua) -> Result<Table> {
    type BinaryOp = fn(i32, i32) -> i32;
    let bits = |number: f64| number.round_ties_even() as i64 as i32;
    let operations: [(&str, BinaryOp); 8] = [
        ("band", |a, b| a & b),
        ("bor", |a, b| a | b),
        ("bxor", |a, b| a ^ b),
        ("lshift", |a, b| a << (b & 31)),
        ("rshift", |a, b| (a.cast_unsigned() >> (b & 31)).cast_signed()),
        ("arshift", |a, b| a >> (b & 31)),
        ("rol", |a, b| a.rotate_left(b.cast_unsigned())),
        ("ror", |a, b| a.rotate_right(b.cast_unsigned())),
    ];
    let library = lua.create_table()?;
    for (name, operation) in operations {
        let apply =
            move |_: &Lua, all: Variadic<f64>| Ok(all.iter().copied().map(bits).reduce(operation));
        library.raw_set(name, lua.create_function(apply)?)?;
    }
    library.raw_set("tobit", lua.create_function(move |_, number| Ok(bits(number)))?)?;
    library.raw_set("bnot", lua.create_function(move |_, number| Ok(!bits(number)))?)?;
    library.raw_set("bswap", lua.create_function(move |_, it| Ok(bits(it).swap_bytes()))?)?;
    // A negative width selects upper case.
    let tohex = move |_: &Lua, (number, width): (f64, Option<f64>)| {
        let (width, digits) = (width.map_or(8, bits), format!("{:08x}", bits(number)));
        let digits = &digits[8 - width.unsigned_abs().min(8) as usize..];
        Ok(if width < 0 { digits.to_uppercase() } else { digits.to_owned() })
    };
    library.raw_set("tohex", lua.create_function(tohex)?)?;
    Ok(library)
}
