//! The log of a machine's system calls. Writing it does not change the run.

use alloc::format;
use alloc::string::String;

use crate::abi::{MICROSECOND, SECOND, error_name};
use crate::calls::{Caller, Outcome, Stop};
use crate::{Args, Call, Frame};

/// Numbers up to this magnitude are shown in decimal. Larger ones are mostly addresses or flags.
const DECIMAL_MAX: u64 = 0xffff;

fn format_number(value: u64) -> String {
    // A negative `int` may fill only half of its register.
    match u32::try_from(value).map_or(value.cast_signed(), |low| low.cast_signed().into()) {
        small if small.unsigned_abs() <= DECIMAL_MAX => format!("{small}"),
        _ => format!("{value:#x}"),
    }
}

impl Caller<'_> {
    /// Logs one attempt of a call, with all six argument registers.
    pub(crate) fn log_call(&mut self, call: Call, args: Args, outcome: &Outcome) {
        let strings = core::mem::take(&mut self.kernel.logged_strings);
        let args = args.map(|arg| match strings.iter().find(|(address, _)| *address == arg) {
            Some((_, text)) => format!("\"{}\"", text.escape_ascii()),
            None => format_number(arg),
        });
        let result = match outcome {
            Ok(value) => format!("= {}", format_number(*value)),
            Err(Stop::Error(error)) => match error_name(*error) {
                Some(name) => format!("= {name}"),
                None => format!("= error {error}"),
            },
            Err(Stop::Block) => "waits".into(),
            Err(Stop::Yield) => "is delayed".into(),
            Err(Stop::NoReturn) => "does not return".into(),
            Err(Stop::Unsupported(_)) => "is unsupported".into(),
        };
        let now = self.kernel.clock.now;
        let time = format!("{}.{:06}", now / SECOND, now % SECOND / MICROSECOND);
        let line = format!("{time} {} {}({}) {result}\n", self.tid, call.name(), args.join(", "));
        self.kernel.observations.push(Frame::CallLog { line });
    }
}
