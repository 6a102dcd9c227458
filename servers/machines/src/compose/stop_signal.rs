//! The signal that stops a service.

use nix::sys::signal::Signal;

/// The range of real-time signals, as Docker names them.
const SIGRTMIN: u32 = 34;
const SIGRTMAX: u32 = 64;

/// Parses a number or a name, such as `SIGQUIT`, `int` or `RTMIN+3`. The default is `SIGTERM`.
pub(crate) fn parse_signal(text: &str) -> Option<u32> {
    let text = text.to_ascii_uppercase();
    let name = if text.is_empty() { "TERM" } else { text.strip_prefix("SIG").unwrap_or(&text) };
    let relative_to = |base: u32, offset: &str| match offset {
        "" => Some(base),
        _ => base.checked_add_signed(offset.parse().ok()?),
    };

    let number = if let Some(offset) = name.strip_prefix("RTMIN") {
        relative_to(SIGRTMIN, offset)?
    } else if let Some(offset) = name.strip_prefix("RTMAX") {
        relative_to(SIGRTMAX, offset)?
    } else if let Ok(signal) = format!("SIG{name}").parse::<Signal>() {
        signal as u32
    } else {
        name.parse().ok()?
    };
    (1..=SIGRTMAX).contains(&number).then_some(number)
}

pub(crate) fn signal_name(number: u32) -> String {
    match Signal::try_from(number.cast_signed()) {
        Ok(signal) => signal.as_str().to_owned(),
        Err(_) => format!("signal {number}"),
    }
}
