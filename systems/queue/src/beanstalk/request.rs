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
    Unknown,
    Format,
}

type Read = for<'l> fn(&'l [u8]) -> Option<Request<'l>>;

/// The prefix of each request, with the parser for the rest of the line. The first match wins.
const REQUESTS: &[(&[u8], Read)] = &[
    (b"put ", put),
    (b"reserve-with-timeout ", reserve_for),
    (b"reserve-job ", |rest| whole(rest).map(Request::ReserveJob)),
    (b"reserve", |rest| alone(rest, Request::Reserve { wait: None, is_timed: false })),
    (b"delete ", |rest| whole(rest).map(Request::Delete)),
    (b"release ", release),
    (b"bury ", bury),
    (b"touch ", |rest| whole(rest).map(Request::Touch)),
    (b"peek-ready", |rest| alone(rest, Request::PeekFirst(Status::Ready))),
    (b"peek-delayed", |rest| alone(rest, Request::PeekFirst(Status::Delayed))),
    (b"peek-buried", |rest| alone(rest, Request::PeekFirst(Status::Buried))),
    (b"peek ", |rest| whole(rest).map(Request::Peek)),
    // Anything after the number is ignored.
    (b"kick ", |mut rest| short(&mut rest).map(Request::Kick)),
    (b"kick-job ", |rest| whole(rest).map(Request::KickJob)),
    (b"pause-tube ", pause),
    (b"use ", |rest| name(rest).map(Request::Use)),
    (b"watch ", |rest| name(rest).map(Request::Watch)),
    (b"ignore ", |rest| name(rest).map(Request::Ignore)),
    (b"stats-job ", |rest| whole(rest).map(Request::StatsJob)),
    (b"stats-tube ", |rest| name(rest).map(Request::StatsTube)),
    (b"stats", |rest| alone(rest, Request::Stats)),
    (b"list-tubes-watched", |rest| alone(rest, Request::ListWatched)),
    (b"list-tube-used", |rest| alone(rest, Request::ListUsed)),
    (b"list-tubes", |rest| alone(rest, Request::ListTubes)),
    (b"quit", |_| Some(Request::Quit)),
];

/// Parses a line without its terminator.
pub(super) fn read(line: &[u8]) -> Result<Request<'_>, ParseError> {
    if line.contains(&0) {
        return Err(ParseError::Format);
    }
    let known = REQUESTS.iter().find_map(|(word, read)| Some((line.strip_prefix(*word)?, read)));
    let (rest, read) = known.ok_or(ParseError::Unknown)?;
    read(rest).ok_or(ParseError::Format)
}

fn put(mut rest: &[u8]) -> Option<Request<'_>> {
    let [priority, delay, lease, size] =
        [short(&mut rest)?, short(&mut rest)?, short(&mut rest)?, short(&mut rest)?];
    Some(Request::Put { priority, delay, lease, size, ends: rest.is_empty() })
}

fn release(mut rest: &[u8]) -> Option<Request<'_>> {
    let (id, priority) = (number(&mut rest)?, short(&mut rest)?);
    Some(Request::Release { id, priority, delay: last(rest)? })
}

fn bury(mut rest: &[u8]) -> Option<Request<'_>> {
    let id = number(&mut rest)?;
    Some(Request::Bury { id, priority: last(rest)? })
}

fn pause(rest: &[u8]) -> Option<Request<'_>> {
    let rest = rest.trim_ascii_start();
    let end = rest.iter().position(|&byte| byte == b' ')?;
    Some(Request::Pause { tube: name(&rest[..end])?, delay: last(&rest[end..])? })
}

/// beanstalkd parses this timeout differently from other numbers: non-numeric input means 0, and a
/// negative value means no timeout.
fn reserve_for(rest: &[u8]) -> Option<Request<'_>> {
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

fn alone<'l>(rest: &[u8], request: Request<'l>) -> Option<Request<'l>> {
    rest.is_empty().then_some(request)
}

/// Parses the next number, skipping leading spaces.
fn number(rest: &mut &[u8]) -> Option<u64> {
    let blanks = rest.iter().take_while(|&&byte| byte == b' ').count();
    let text = &rest[blanks..];
    let digits = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let number = std::str::from_utf8(&text[..digits]).ok()?.parse().ok()?;
    *rest = &text[digits..];
    Some(number)
}

fn short(rest: &mut &[u8]) -> Option<u32> {
    u32::try_from(number(rest)?).ok()
}

/// Parses a number that must end the line.
fn whole(mut rest: &[u8]) -> Option<u64> {
    number(&mut rest).filter(|_| rest.is_empty())
}

fn last(rest: &[u8]) -> Option<u32> {
    u32::try_from(whole(rest)?).ok()
}

/// Parses a tube name.
fn name(text: &[u8]) -> Option<&str> {
    let is_fit = |byte: &u8| byte.is_ascii_alphanumeric() || b"-+/;.$_()".contains(byte);
    let is_name = (1..=NAME_MAX).contains(&text.len()) && text.iter().all(is_fit);
    std::str::from_utf8(text).ok().filter(|text| is_name && !text.starts_with('-'))
}
