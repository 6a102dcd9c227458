//! What happened, one sentence an event. The page and the terminal say the same.

use std::borrow::Cow;

use squall_history::trace::Line;
use squall_history::{Value, plain};

use super::cuts::links;
use super::{LINE_CHARS_MAX, Scene, systems};
use crate::run::whom;
use crate::text::cut;

/// The error of a request that was not answered in time.
const NET_TIMEOUT: &str = "net-timeout";
/// The error of a request whose answer was wrong.
const MALFORMED_REPLY: &str = "malformed-reply";
/// Letters of a transaction.
const DEED_CHARS_MAX: usize = 120;
/// Messages of a room that are shown; beyond it, the last ones are.
const MESSAGES_SHOWN: usize = 5;

/// What a sentence is about: the page has a sign for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    /// Something was broken.
    Fault,
    /// It was mended.
    Heal,
    /// A node leads.
    Leader,
    /// Another change of roles.
    Role,
    /// A request was answered.
    Ok,
    /// It was refused: it has certainly not happened.
    Refused,
    /// Nobody knows whether it has happened.
    Unknown,
    /// A promise is broken.
    Broken,
    /// A node has said something that is no message.
    Said,
    /// The run takes its course.
    Phase,
}

impl Tone {
    /// Its name in the rows.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Fault => "fault",
            Self::Heal => "heal",
            Self::Leader => "leader",
            Self::Role => "role",
            Self::Ok => "ok",
            Self::Refused => "refused",
            Self::Unknown => "unknown",
            Self::Broken => "broken",
            Self::Said => "said",
            Self::Phase => "phase",
        }
    }
}

impl Scene {
    pub(super) fn say_phase(&mut self, t: u64, name: &str) {
        let text = match name {
            "main" => "Clients begin.",
            "heal" => "All faults end.",
            "final" => "Clients ask for the last time.",
            _ => return,
        };
        self.say(t, Tone::Phase, text);
    }

    pub(super) fn say_life(&mut self, line: &Line<'_>) {
        let node = &line.a;
        let is_first = line.incarnation.unwrap_or(0) == 0;
        let (tone, text) = match line.what_is_done.as_deref().unwrap_or_default() {
            "start" if !is_first => (Tone::Heal, format!("{node} was started again.")),
            "kill" => (Tone::Fault, format!("{node} was killed.")),
            "pause" => (Tone::Fault, format!("{node} was paused.")),
            "resume" => (Tone::Heal, format!("{node} goes on.")),
            "absent" => (Tone::Phase, format!("{node} can join: start {node}.")),
            "exit" => {
                let status = line.status.as_deref().unwrap_or("nobody knows why");
                (Tone::Broken, format!("{node} has ended by itself: {}.", plain(status)))
            }
            _ => return,
        };
        self.say(line.t, tone, &text);
    }

    /// A node has changed its view of itself: who leads, and who would like to.
    pub(super) fn say_role(&mut self, t: u64, node: &str, fields: &str) {
        if !fields.contains("\"role\"") && !fields.contains("\"term\"") {
            return;
        }
        let Ok(fields) = Value::from_json(fields) else { return };
        let (before, term_before) = self.roles.get(node).cloned().unwrap_or_default();
        let role = fields.get("role").and_then(Value::as_text).unwrap_or(&before).to_owned();
        let term = fields.get("term").and_then(|term| u64::try_from(term.as_int()?).ok());
        let term = term.unwrap_or(term_before);
        let is_new = role != before || term != term_before;
        self.roles.insert(node.to_owned(), (role.clone(), term));
        match role.as_str() {
            "leader" if is_new => {
                self.say_lost_votes(t, term);
                self.votes = (term, None);
                self.say(t, Tone::Leader, &format!("{node} leads in term {term}."));
            }
            "candidate" if is_new => {
                self.say_lost_votes(t, term);
                self.votes.1.iter_mut().for_each(|nodes| nodes.push(node.to_owned()));
                self.say(t, Tone::Role, &format!("{node} asks for votes in term {term}."));
            }
            "pre-candidate" if role != before => {
                let text = format!("{node} hears no leader, and asks who would vote for it.");
                self.say(t, Tone::Role, &text);
            }
            "follower" if before == "leader" => {
                let why = match term > term_before {
                    true => format!(": it has heard of the newer term {term}"),
                    false => String::new(),
                };
                self.say(t, Tone::Role, &format!("{node} leads no longer{why}."));
            }
            _ => {}
        }
    }

    /// There is a vote in this term: an earlier one that nobody has won never will be.
    fn say_lost_votes(&mut self, t: u64, term: u64) {
        if term <= self.votes.0 {
            return;
        }
        let (before, nodes) = std::mem::replace(&mut self.votes, (term, Some(Vec::new())));
        if let Some([others @ .., last]) = nodes.as_deref()
            && !others.is_empty()
        {
            let nodes = format!("{} and {last}", others.join(", "));
            let text = format!("Nobody won term {before}: of {nodes}, none got enough votes.");
            self.say(t, Tone::Role, &text);
        }
    }

    pub(super) fn say_fault(&mut self, t: u64, what: &str, targets: &str, begins: bool) {
        // Lives of nodes speak for themselves.
        if matches!(what, "kill" | "pause") {
            return;
        }
        let tone = if begins { Tone::Fault } else { Tone::Heal };
        let names = whom(targets);
        let cut = links(&Value::from_json(targets).unwrap_or_default());
        let text = match (cut.len(), begins) {
            (0, true) => format!("{}: {names}.", described(what)),
            (0, false) => format!("{} is over: {names}.", described(what)),
            (count, _) => {
                if let Some(node) = isolated(&names) {
                    let done = if begins { "was isolated" } else { "is connected again" };
                    return self.say(t, tone, &format!("{node} {done}."));
                }
                let link = named(&cut.into_iter().collect::<Vec<_>>());
                match (link, begins) {
                    (Some(link), true) => format!("{link} was cut."),
                    (Some(link), false) => format!("{link} was healed."),
                    (None, true) => format!("The network was cut: {names}."),
                    (None, false) if count > 0 => format!("The network was healed: {names}."),
                    (None, false) => return,
                }
            }
        };
        self.say(t, tone, &text);
    }

    /// Somebody has touched a message on its way.
    pub(super) fn say_touched(&mut self, line: &Line<'_>) {
        let (tone, done) = match line.what_is_done.as_deref().unwrap_or_default() {
            "hold" => (Tone::Fault, "was held"),
            "deliver" => (Tone::Heal, "was delivered"),
            "repeat" => (Tone::Fault, "was sent twice"),
            _ => (Tone::Fault, "was dropped"),
        };
        let text = |text: &Option<Cow<'_, str>>| text.as_deref().unwrap_or("?").to_owned();
        let (name, from, to) = (text(&line.name), text(&line.from), text(&line.to));
        self.say(
            line.t,
            tone,
            &format!("The message {} from {from} to {to} {done}.", plain(&name)),
        );
    }

    /// An operation has ended. `has_key`: it asked for a key.
    pub(super) fn say_done(&mut self, line: &Line<'_>, has_key: bool) {
        let (client, was, does) = match line.process {
            Some(process) if process >= 0 => (format!("Client {process}"), "was", "does"),
            _ => ("You".to_owned(), "were", "do"),
        };
        let whom = client.to_lowercase();
        let node = line.to.as_deref().unwrap_or("nobody");
        let f = line.f.as_deref().unwrap_or_default();
        let value = line.value.and_then(|value| Value::from_json(value.get()).ok());
        let value = value.unwrap_or_default();
        let error = line.error.and_then(|error| Value::from_json(error.get()).ok());
        let error = error.unwrap_or_default();
        let (tone, text) = match (line.what_is_done.as_deref().unwrap_or_default(), name(&error)) {
            ("ok", _) => (Tone::Ok, format!("{client} {} at {node}.", deed(f, &value, has_key))),
            (_, MALFORMED_REPLY) => {
                let why = reason(&error);
                (Tone::Unknown, format!("The answer of {node} to {whom} was invalid{why}."))
            }
            ("fail", NET_TIMEOUT) => (Tone::Refused, format!("{node} did not answer {whom}.")),
            ("fail", _) => {
                (Tone::Refused, format!("{client} {was} refused by {node}{}.", reason(&error)))
            }
            _ => {
                let text = format!(
                    "{client} {does} not know whether {node} did this: {}.",
                    plain(&request(f, &value))
                );
                (Tone::Unknown, text)
            }
        };
        self.say(line.t, tone, &text);
    }

    /// A node has printed something that is no message.
    pub(super) fn line(&mut self, line: &Line<'_>) {
        let text = plain(line.text.as_deref().unwrap_or_default()).into_owned();
        let text = cut(text.trim_end(), LINE_CHARS_MAX);
        let code = line.code.as_deref().map(|code| format!(" ({code})")).unwrap_or_default();
        let tone = if line.code.is_some() { Tone::Broken } else { Tone::Said };
        self.say(line.t, tone, &format!("{} said{code}: {text}", line.a));
    }
}

/// One link or one node, if that is all that is cut.
fn named(cut: &[(String, String)]) -> Option<String> {
    match cut {
        [(from, to)] => Some(format!("{from} → {to}")),
        [(a, b), (c, d)] if a == d && b == c => Some(format!("{a}–{b}")),
        _ => None,
    }
}

/// The node that no other one hears or reaches, if that is all that is cut.
fn isolated(names: &str) -> Option<&str> {
    let (a, b) = names.split_once(" | ").filter(|(_, rest)| !rest.contains('|'))?;
    let others = if a.contains(' ') { a } else { b };
    let alone = if a.contains(' ') { b } else { a };
    (!alone.contains(' ') && others.contains(' ')).then_some(alone)
}

/// A kind of fault as the subject of a sentence.
fn described(what: &str) -> String {
    match what {
        "drop" => "Messages are lost at random".to_owned(),
        "dup" => "Messages come twice at random".to_owned(),
        "delay" => "Messages are slow".to_owned(),
        "reorder" => "Some messages are late".to_owned(),
        "clock-skew" => "Clocks are wrong".to_owned(),
        "disk" => "A disk is in trouble".to_owned(),
        other => format!("Fault {other}"),
    }
}

/// What a client did, after its name: `wrote key 0 = 3`. `has_key`: it asked for a key.
fn deed(f: &str, value: &Value, has_key: bool) -> String {
    let pair = value.as_list().filter(|list| list.len() == 2);
    match (f, pair) {
        ("read", Some([key, value])) if has_key => {
            format!("read {} = {}", key_name(key), short(value))
        }
        ("peek", Some([key, value])) => {
            format!("saw {} = {}, which may be old,", key_name(key), short(value))
        }
        ("poke", Some([key, value])) => {
            format!("wrote {} = {}, which others may lack,", key_name(key), short(value))
        }
        ("write", Some([key, value])) => format!("wrote {} = {}", key_name(key), short(value)),
        ("cas", Some([key, change])) => match change.as_list() {
            Some([from, to]) => {
                format!("changed {} from {} to {}", key_name(key), short(from), short(to))
            }
            _ => format!("changed {}", key_name(key)),
        },
        ("read", _) => match value.as_list() {
            Some([]) => "read no values".to_owned(),
            Some([one]) => format!("read one value: {}", short(one)),
            Some(list) => format!("read {} values: {}", list.len(), short(value)),
            None => format!("read {}", short(value)),
        },
        ("txn" | "send" | "poll", _) => {
            let steps = value.as_list().unwrap_or_default();
            let steps: Vec<_> = steps.iter().map(step).collect();
            cut(&steps.join(", "), DEED_CHARS_MAX).into_owned()
        }
        ("add", _) => format!("added {}", short(value)),
        ("broadcast", _) => format!("broadcast {}", short(value)),
        ("echo", _) => format!("heard an echo: {}", short(value.get("echo").unwrap_or(value))),
        ("generate", _) => format!("got the id {}", short(value)),
        ("enqueue", Some([id, kind])) => format!("added {} ({})", short(id), short(kind)),
        ("look", Some([id, state])) => format!("saw that {} is {}", short(id), short(state)),
        ("say", _) if value.get("room").is_some() => format!("said {}", said(value)),
        ("history", _) if value.get("room").is_some() => read_room(value),
        ("acquire", _) => "got the lock".to_owned(),
        ("release", _) => "gave the lock back".to_owned(),
        _ => {
            systems::deed(f, value).unwrap_or_else(|| format!("asked {f} and got {}", short(value)))
        }
    }
}

/// A message of a chat: `hello in lobby, as message 3`.
fn said(message: &Value) -> String {
    let field = |name| message.get(name).filter(|it| !it.is_nil()).map(short);
    let text = field("text").unwrap_or_default();
    let room = field("room").map(|room| format!(" in {room}")).unwrap_or_default();
    let number = field("sequence").map(|number| format!(", as message {number}"));
    text + &room + &number.unwrap_or_default()
}

/// What somebody has seen in a room: `"hello" by ada, "bye" by ben in lobby`.
fn read_room(found: &Value) -> String {
    let room = found.get("room").map(short).unwrap_or_default();
    let messages = found.get("messages").and_then(Value::as_list).unwrap_or_default();
    let newest = &messages[messages.len().saturating_sub(MESSAGES_SHOWN)..];
    let shown = newest.iter().filter_map(|message| match message.as_list()? {
        [_, user, text] => Some(format!("\"{}\" by {}", short(text), short(user))),
        _ => None,
    });
    let shown = shown.collect::<Vec<_>>().join(", ");
    match messages.len() {
        0 => format!("found nothing in {room}"),
        count if count > MESSAGES_SHOWN => {
            format!("read {count} messages, at last {shown} in {room}")
        }
        _ => format!("read {shown} in {room}"),
    }
}

/// A step of a transaction, or of a client of logs.
fn step(step: &Value) -> String {
    match step.as_list() {
        Some([f, polled]) if f.as_text() == Some("poll") => {
            let logs = polled.as_pairs().unwrap_or_default();
            match logs.iter().map(|(_, found)| found.as_list().map_or(0, <[_]>::len)).sum() {
                0 => "polled nothing".to_owned(),
                1 => "polled one message".to_owned(),
                count => format!("polled {count} messages"),
            }
        }
        Some([f, key, sent]) if f.as_text() == Some("send") => match sent.as_pair() {
            Some((offset, message)) => {
                let (message, key, offset) = (short(message), short(key), short(offset));
                format!("sent {message} to log {key}, offset {offset}")
            }
            None => format!("sent {} to log {}", short(sent), short(key)),
        },
        Some([f, key, value]) => match f.as_text().unwrap_or_default() {
            "r" => format!("read {} = {}", key_name(key), short(value)),
            "w" => format!("wrote {} = {}", key_name(key), short(value)),
            "append" => format!("appended {} to {}", short(value), key_name(key)),
            _ => short(step),
        },
        _ => short(step),
    }
}

/// What a client has asked for, and does not know whether it was done.
fn request(f: &str, value: &Value) -> String {
    match (f, value.as_list()) {
        ("write" | "poke", Some([key, value])) => {
            format!("write {} = {}", key_name(key), short(value))
        }
        ("cas", Some([key, change])) => match change.as_list() {
            Some([from, to]) => {
                format!("change {} from {} to {}", key_name(key), short(from), short(to))
            }
            _ => format!("change {}", key_name(key)),
        },
        ("say", _) if value.get("room").is_some() => format!("say {}", said(value)),
        _ if value.is_nil() => f.to_owned(),
        _ => format!("{f} {}", short(value)),
    }
}

/// A key: names speak for themselves, numbers do not.
pub(super) fn key_name(key: &Value) -> String {
    match key.as_text() {
        Some(_) => short(key),
        None => format!("key {}", short(key)),
    }
}

/// The name of an error: it comes first, or alone.
fn name(error: &Value) -> &str {
    let name = error.as_list().map_or(Some(error), <[_]>::first);
    name.and_then(Value::as_text).unwrap_or_default()
}

fn reason(error: &Value) -> String {
    let text = match error.as_list() {
        Some(list) => list.last().and_then(Value::as_text),
        None => error.as_text(),
    };
    text.map(|text| format!(": {}", plain(&cut(text, 120)))).unwrap_or_default()
}

pub(super) fn short(value: &Value) -> String {
    let text = match value.as_text() {
        Some(text) => text.to_owned(),
        None if value.is_nil() => "nothing".to_owned(),
        None => value.to_json(),
    };
    plain(&cut(&text, 60)).into_owned()
}
