//! The request parser. It accepts and rejects the same lines as beanstalkd 1.12.

use crate::Status;

/// Maximum length of a line in bytes, including the line terminator.
pub(super) const LINE_MAX: usize = 224;
const NAME_MAX: usize = 200;

/// A parsed request. Times are in seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Request<'l> {
    /// The job body follows the line. `ends` is false if the line has trailing characters.
    Put {
        priority: u32,
        delay: u32,
        lease: u32,
        size: u32,
        ends: bool,
    },
    /// A `wait` of `None` blocks indefinitely.
    Reserve {
        wait: Option<u32>,
        is_timed: bool,
    },
    ReserveJob(u64),
    Delete(u64),
    Release {
        id: u64,
        priority: u32,
        delay: u32,
    },
    Bury {
        id: u64,
        priority: u32,
    },
    Touch(u64),
    Peek(u64),
    PeekFirst(Status),
    Kick(u32),
    KickJob(u64),
    Pause {
        tube: &'l str,
        delay: u32,
    },
    Use(&'l str),
    Watch(&'l str),
    Ignore(&'l str),
    StatsJob(u64),
    StatsTube(&'l str),
    Stats,
    ListTubes,
    ListUsed,
    ListWatched,
    Quit,
}

/// The reason why a line is not a valid request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ParseError {
    UnknownCommand,
    BadFormat,
}

type ArgsParser = for<'l> fn(&'l [u8]) -> Option<Request<'l>>;

/// The prefix of each request, with the parser for the rest of the line. The first match wins.
const REQUEST_PARSERS: &[(&[u8], ArgsParser)] = &[
    (b"put ", parse_put),
    (b"reserve-with-timeout ", parse_reserve_with_timeout),
    (b"reserve-job ", |rest| parse_last_u64(rest).map(Request::ReserveJob)),
    (b"reserve", |rest| expect_no_args(rest, Request::Reserve { wait: None, is_timed: false })),
    (b"delete ", |rest| parse_last_u64(rest).map(Request::Delete)),
    (b"release ", parse_release),
    (b"bury ", parse_bury),
    (b"touch ", |rest| parse_last_u64(rest).map(Request::Touch)),
    (b"peek-ready", |rest| expect_no_args(rest, Request::PeekFirst(Status::Ready))),
    (b"peek-delayed", |rest| expect_no_args(rest, Request::PeekFirst(Status::Delayed))),
    (b"peek-buried", |rest| expect_no_args(rest, Request::PeekFirst(Status::Buried))),
    (b"peek ", |rest| parse_last_u64(rest).map(Request::Peek)),
    // Anything after the number is ignored.
    (b"kick ", |mut rest| parse_u32(&mut rest).map(Request::Kick)),
    (b"kick-job ", |rest| parse_last_u64(rest).map(Request::KickJob)),
    (b"pause-tube ", parse_pause),
    (b"use ", |rest| parse_tube_name(rest).map(Request::Use)),
    (b"watch ", |rest| parse_tube_name(rest).map(Request::Watch)),
    (b"ignore ", |rest| parse_tube_name(rest).map(Request::Ignore)),
    (b"stats-job ", |rest| parse_last_u64(rest).map(Request::StatsJob)),
    (b"stats-tube ", |rest| parse_tube_name(rest).map(Request::StatsTube)),
    (b"stats", |rest| expect_no_args(rest, Request::Stats)),
    (b"list-tubes-watched", |rest| expect_no_args(rest, Request::ListWatched)),
    (b"list-tube-used", |rest| expect_no_args(rest, Request::ListUsed)),
    (b"list-tubes", |rest| expect_no_args(rest, Request::ListTubes)),
    (b"quit", |_| Some(Request::Quit)),
];

/// Parses a line without its terminator.
pub(super) fn parse_request(line: &[u8]) -> Result<Request<'_>, ParseError> {
    if line.contains(&0) {
        return Err(ParseError::BadFormat);
    }
    let known =
        REQUEST_PARSERS.iter().find_map(|(prefix, read)| Some((line.strip_prefix(*prefix)?, read)));
    let (rest, read) = known.ok_or(ParseError::UnknownCommand)?;
    read(rest).ok_or(ParseError::BadFormat)
}

fn parse_put(mut rest: &[u8]) -> Option<Request<'_>> {
    let [priority, delay, lease, size] = [
        parse_u32(&mut rest)?,
        parse_u32(&mut rest)?,
        parse_u32(&mut rest)?,
        parse_u32(&mut rest)?,
    ];
    Some(Request::Put { priority, delay, lease, size, ends: rest.is_empty() })
}

fn parse_release(mut rest: &[u8]) -> Option<Request<'_>> {
    let (id, priority) = (parse_u64(&mut rest)?, parse_u32(&mut rest)?);
    Some(Request::Release { id, priority, delay: parse_last_u32(rest)? })
}

fn parse_bury(mut rest: &[u8]) -> Option<Request<'_>> {
    let id = parse_u64(&mut rest)?;
    Some(Request::Bury { id, priority: parse_last_u32(rest)? })
}

fn parse_pause(rest: &[u8]) -> Option<Request<'_>> {
    let rest = rest.trim_ascii_start();
    let end = rest.iter().position(|&byte| byte == b' ')?;
    Some(Request::Pause {
        tube: parse_tube_name(&rest[..end])?,
        delay: parse_last_u32(&rest[end..])?,
    })
}

/// beanstalkd parses this timeout differently from other numbers: non-numeric input means 0, and a
/// negative value means no timeout.
fn parse_reserve_with_timeout(rest: &[u8]) -> Option<Request<'_>> {
    let rest = rest.trim_ascii_start();
    let (is_negative, rest) = match rest {
        [b'-', rest @ ..] => (true, rest),
        [b'+', rest @ ..] | rest => (false, rest),
    };
    let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let number = match &rest[..digits] {
        [] => 0,
        digits => std::str::from_utf8(digits).ok()?.parse::<i64>().ok()?,
    };
    let wait = u32::try_from(number).ok().filter(|&wait| i32::try_from(wait).is_ok());
    Some(Request::Reserve { wait: wait.filter(|_| !is_negative || number == 0), is_timed: true })
}

fn expect_no_args<'l>(rest: &[u8], request: Request<'l>) -> Option<Request<'l>> {
    rest.is_empty().then_some(request)
}

/// Parses the next number, skipping leading spaces.
fn parse_u64(rest: &mut &[u8]) -> Option<u64> {
    let blanks = rest.iter().take_while(|&&byte| byte == b' ').count();
    let text = &rest[blanks..];
    let digits = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let number = std::str::from_utf8(&text[..digits]).ok()?.parse().ok()?;
    *rest = &text[digits..];
    Some(number)
}

fn parse_u32(rest: &mut &[u8]) -> Option<u32> {
    u32::try_from(parse_u64(rest)?).ok()
}

/// Parses a number that must end the line.
fn parse_last_u64(mut rest: &[u8]) -> Option<u64> {
    parse_u64(&mut rest).filter(|_| rest.is_empty())
}

fn parse_last_u32(rest: &[u8]) -> Option<u32> {
    u32::try_from(parse_last_u64(rest)?).ok()
}

/// Parses a tube name.
fn parse_tube_name(text: &[u8]) -> Option<&str> {
    let is_valid = |byte: &u8| byte.is_ascii_alphanumeric() || b"-+/;.$_()".contains(byte);
    let is_name = (1..=NAME_MAX).contains(&text.len()) && text.iter().all(is_valid);
    std::str::from_utf8(text).ok().filter(|text| is_name && !text.starts_with('-'))
}
