//! Tests the chat checker: a correct server must pass whatever happens to its requests, and each
//! injected bug must be reported.

use squall_check::checkers::CheckSettings;
use squall_check::{Verdict, chat};
use squall_history::formats::edn;
use squall_history::{Event, History, Kind, Process, Value};

use crate::generate::seeds;
use crate::simulated_objects::SplitMix64;

/// A bug injected into the chat server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InjectedBug {
    DuplicateRetry,
    SkipNumber,
    RepeatLast,
    LoseLast,
    SwapNumbers,
    WrongSender,
    PhantomMessage,
    InsertOutOfOrder,
}

const BUGS: &[(InjectedBug, &str)] = &[
    (InjectedBug::DuplicateRetry, "duplicate"),
    (InjectedBug::SkipNumber, "skipped-message"),
    (InjectedBug::RepeatLast, "repeated-message"),
    (InjectedBug::LoseLast, "unseen"),
    (InjectedBug::SwapNumbers, "inconsistent-offsets"),
    (InjectedBug::WrongSender, "wrong-sender"),
    (InjectedBug::PhantomMessage, "phantom"),
    (InjectedBug::InsertOutOfOrder, "order"),
];

/// Number of chat users.
const USERS: i64 = 3;

fn event(process: i64, kind: Kind, f: &'static str, value: Value, is_final: bool) -> Event {
    let mut event = Event::new(kind, Process::Client(process), f, value);
    event.is_final = is_final;
    event
}

/// Generates a history in which users take turns posting and reading. Some posts get no response
/// and are retried.
fn generate_history(seed: u64, mistake: Option<InjectedBug>) -> History {
    let mut chance = SplitMix64(seed);
    let is = |it: InjectedBug| mistake == Some(it);
    let (mut messages, mut events) = (Vec::<(i64, i64)>::new(), Vec::new());
    let mut cursors = [0_usize; 3];
    let process = |person: i64, is_lost: bool, next: &mut i64| {
        let now = person + USERS * *next;
        *next += i64::from(is_lost);
        now
    };
    let mut incarnations = [0_i64; 3];
    for text in 0..20_i64 {
        let person = text % USERS;
        let at = usize::try_from(person).expect("few people");
        let said = |sequence: Option<usize>| {
            let user = Value::from(format!("u{person}"));
            let all = [("room", 0.into()), ("user", user), ("text", text.into())];
            let sequence = sequence.map(|sequence| ("sequence", Value::uint(sequence as u64)));
            Value::record(all.into_iter().chain(sequence))
        };
        let is_lost = chance.random_below(4) == 0;
        let times = if is_lost || is(InjectedBug::DuplicateRetry) && text == 7 { 2 } else { 1 };
        for time in 0..times {
            let is_unheard = is_lost && time == 0;
            let client = process(person, is_unheard, &mut incarnations[at]);
            events.push(event(client, Kind::Invoke, "say", said(None), false));
            let place = messages.iter().position(|(_, known)| *known == text);
            let is_new = place.is_none() || is(InjectedBug::DuplicateRetry) && text == 7;
            if is_new && !(is_unheard && chance.random_below(2) == 0) {
                match mistake {
                    Some(InjectedBug::InsertOutOfOrder) if text == 9 => {
                        messages.insert(4, (person, text));
                    }
                    _ => messages.push((person, text)),
                }
            }
            let place = messages.iter().position(|(_, known)| *known == text);
            let (kind, place) = match place {
                Some(place) if !is_unheard => (Kind::Ok, Some(place + 1)),
                _ => (Kind::Info, None),
            };
            events.push(event(client, kind, "say", said(place), false));
        }
        if chance.random_below(2) == 0 {
            let client = process(person, false, &mut incarnations[at]);
            push_read(&mut events, client, &messages, &mut cursors[at], mistake, false);
        }
    }
    if is(InjectedBug::LoseLast) {
        messages.truncate(17);
        cursors = [0; 3];
    }
    for person in 0..USERS {
        let at = usize::try_from(person).expect("few people");
        let client = process(person, false, &mut incarnations[at]);
        cursors[at] = 0;
        for _ in 0..4 {
            push_read(&mut events, client, &messages, &mut cursors[at], mistake, true);
        }
    }
    History::new(events)
}

fn push_read(
    events: &mut Vec<Event>,
    client: i64,
    messages: &[(i64, i64)],
    cursor: &mut usize,
    mistake: Option<InjectedBug>,
    is_final: bool,
) {
    let is = |it: InjectedBug| mistake == Some(it);
    let asked = [("room", 0.into()), ("since", Value::uint(*cursor as u64)), ("limit", 10.into())];
    let invoked = Value::record(asked.clone());
    events.push(event(client, Kind::Invoke, "history", invoked, is_final));
    let first = if is(InjectedBug::RepeatLast) { cursor.saturating_sub(1) } else { *cursor };
    let news = messages.iter().enumerate().skip(first).take(10);
    let shown = news.map(|(place, (person, text))| {
        let mut number = place as u64 + 1;
        if is(InjectedBug::SkipNumber) && number > 5 {
            number += 1;
        }
        let mut text = *text;
        if is(InjectedBug::SwapNumbers) && client % USERS == 1 && (3..5).contains(&place) {
            text = messages[7 - place].1;
        }
        if is(InjectedBug::PhantomMessage) && place == 6 {
            text = 1_000;
        }
        let person = if is(InjectedBug::WrongSender) && place == 6 { person + 1 } else { *person };
        Value::list([Value::uint(number), format!("u{person}").into(), text.into()])
    });
    let shown = Value::list(shown.collect::<Vec<_>>());
    *cursor = messages.len().min(first + 10).max(*cursor);
    let told = asked.into_iter().chain([("messages", shown)]);
    events.push(event(client, Kind::Ok, "history", Value::record(told), is_final));
}

/// Returns the history of a correct server for an even seed, and of a buggy one for an odd seed.
pub(crate) fn random_history(seed: u64) -> History {
    let wrong = BUGS[usize::try_from(seed / 2).unwrap_or(0) % BUGS.len()].0;
    generate_history(seed, (seed % 2 == 1).then_some(wrong))
}

#[test]
fn correct_chat_passes() {
    for seed in seeds(1_000) {
        let history = generate_history(seed, None);
        let outcome = chat::check(&history);
        let text = || format!("seed {seed}: {outcome:#?}\n{}", edn::write(&history));
        assert_eq!(outcome.verdict, Verdict::Held, "{}", text());
    }
}

#[test]
fn every_injected_bug_is_reported() {
    for &(mistake, class) in BUGS {
        // The bug has no visible effect in some runs, because the request was lost or no client
        // read at the time.
        let is_named = |seed: &u64| {
            let outcome = chat::check(&generate_history(*seed, Some(mistake)));
            outcome.anomalies.iter().any(|it| it.class.name == class)
        };
        let named = (0..50).filter(is_named).count();
        assert!(named > 25, "{mistake:?}: {named}");
    }
}

/// A client reads a message that is missing from the final read.
#[test]
fn message_lost_after_being_read_is_detected() {
    let say = |text: &str, sequence: i64| {
        [
            format!("0 invoke say {{:room \"r\" :user \"a\" :text \"{text}\"}}"),
            format!("0 ok say {{:room \"r\" :user \"a\" :text \"{text}\" :sequence {sequence}}}"),
        ]
    };
    let read = |f: &str, since: i64, messages: &str| {
        let asked = format!("{{:room \"r\" :since {since}}}");
        let found = format!("{{:room \"r\" :since {since} :messages [{messages}]}}");
        [format!("1 invoke {f} {asked}"), format!("1 ok {f} {found}")]
    };
    let (one, two) = ("[1 \"a\" \"hi\"]", "[2 \"a\" \"yo\"]");
    let begun = [say("hi", 1), say("yo", 2), read("history", 0, &format!("{one} {two}"))].concat();
    let judge = |last: &[String]| {
        let lines = [&begun, last].concat();
        let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
        crate::external_histories::check_history(
            Some("chat"),
            crate::external_histories::parse_history(&lines),
            CheckSettings::standard(),
        )
        .0
    };
    let lost = [read("history!", 0, one), read("history!", 1, "")].concat();
    assert_eq!(judge(&lost), "chat broken unseen");
    let whole = [read("history!", 0, &format!("{one} {two}")), read("history!", 2, "")].concat();
    assert_eq!(judge(&whole), "chat held");
}
