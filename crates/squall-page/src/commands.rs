//! Text commands that act on a cluster: `kill n2`, `cut n1 n3`, `set x 7 at n3`. Clicks on the page
//! send the same commands.

use std::fmt;
use std::time::Duration;

use squall_history::trace::Line;

use crate::quoting::{split_words, unquote};

/// A parsed user command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// `kill n2`: stops a node abruptly, like `kill -9` or a power loss.
    Kill(String),
    /// `power n2`: kills a real server and discards its unsynced writes.
    Power(String),
    /// `start n2`: starts a node that was killed.
    Start(String),
    /// `restart n2`: kills a node and starts it again immediately.
    Restart(String),
    /// `pause n2`: suspends a node. Its incoming messages are queued.
    Pause(String),
    /// `resume n2`: resumes a paused node.
    Resume(String),
    /// `isolate n2`, `isolate n1 n2`: cuts all links between the named nodes and the rest.
    Isolate(Vec<String>),
    /// `cut n1 n3`: cuts a link. `cut n1>n3` drops only the messages from n1 to n3.
    Cut {
        /// The sending node.
        from: String,
        /// The receiving node.
        to: String,
        /// Whether the opposite direction still works.
        is_one_way: bool,
    },
    /// `heal`, `heal n2`, `heal n1 n3`: restores all links, one node's links, or a single link.
    Heal(Vec<String>),
    /// `drop n1 n2 append 5`: acts on one message, here `append` number 5 (counting from 0) from n1
    /// to n2.
    Message(MessageAction, MessageId),
    /// `set x 7 at n3`: sends a client request to a node.
    Ask {
        /// The node that receives the request.
        node: String,
        /// The operation.
        f: String,
        /// The operation's arguments, as typed, with any [quotation marks](crate::quoting).
        args: Vec<String>,
    },
    /// `put 100`: adds this many tasks to a queue.
    Put(u64),
    /// `load 12`: sets the background load, in requests per second.
    Load(u64),
    /// `split`: provokes a split vote, in which several nodes request votes at once.
    Split,
    /// `wait 2s`: lets time pass.
    Wait(Duration),
    /// `step`: advances time until a node sends a message to another node.
    Step,
    /// `back 2s`: rewinds time and undoes the actions taken in that period.
    Back(Duration),
    /// `return`: switches back to the timeline that was abandoned by acting in the past.
    Return,
    /// `finish`: ends all faults and checks the whole run.
    Finish,
    /// `status`: shows the state of each node.
    Status,
    /// `help`: lists the available commands.
    Help(String),
}

/// An action on a single message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageAction {
    /// Drops the message.
    Drop,
    /// Holds the message until it is explicitly delivered.
    Hold,
    /// Delivers the message now.
    Deliver,
    /// Delivers the message twice.
    Double,
}

/// Identifies a message by its sender, its receiver, its name and the number of earlier messages
/// with that name on the link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageId {
    /// The sender.
    pub from: String,
    /// The receiver.
    pub to: String,
    /// The message type.
    pub name: String,
    /// The number of earlier messages of this type on the link.
    pub link: u64,
}

impl fmt::Display for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {} {}", self.from, self.to, self.name, self.link)
    }
}

impl MessageId {
    /// Identifies the message sent in a trace line.
    pub fn from_line(line: &Line<'_>) -> Self {
        let text = |text: Option<&str>| text.unwrap_or_default().to_owned();
        let (from, to) = (text(Some(&line.a)), text(line.to.as_deref()));
        Self { from, to, name: text(line.name.as_deref()), link: line.link.unwrap_or(0) }
    }
}

impl fmt::Display for Action {
    /// Formats the command as a user would type it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Kill(node) => write!(f, "kill {node}"),
            Self::Power(node) => write!(f, "power {node}"),
            Self::Start(node) => write!(f, "start {node}"),
            Self::Restart(node) => write!(f, "restart {node}"),
            Self::Pause(node) => write!(f, "pause {node}"),
            Self::Resume(node) => write!(f, "resume {node}"),
            Self::Isolate(nodes) => write!(f, "isolate {}", nodes.join(" ")),
            Self::Cut { from, to, is_one_way } => {
                write!(f, "cut {from}{}{to}", if *is_one_way { '>' } else { ' ' })
            }
            Self::Heal(nodes) => f.write_str(["heal", &nodes.join(" ")].join(" ").trim_end()),
            Self::Message(fate, message) => {
                let verb = match fate {
                    MessageAction::Drop => "drop",
                    MessageAction::Hold => "hold",
                    MessageAction::Deliver => "deliver",
                    MessageAction::Double => "double",
                };
                write!(f, "{verb} {message}")
            }
            Self::Ask { node, f: function, args } => {
                let words = std::iter::once(function).chain(args);
                words.into_iter().try_for_each(|word| write!(f, "{word} "))?;
                write!(f, "at {node}")
            }
            Self::Put(count) => write!(f, "put {count}"),
            Self::Load(0) => f.write_str("load off"),
            Self::Load(rate) => write!(f, "load {rate}"),
            Self::Split => f.write_str("split"),
            Self::Wait(time) => write!(f, "wait {}ms", time.as_millis()),
            Self::Back(time) => write!(f, "back {}ms", time.as_millis()),
            Self::Step => f.write_str("step"),
            Self::Return => f.write_str("return"),
            Self::Finish => f.write_str("finish"),
            Self::Status => f.write_str("status"),
            Self::Help(_) => f.write_str("help"),
        }
    }
}

/// A client operation that a system supports: its name and the names of its arguments.
pub type OperationSignature = (&'static str, &'static [&'static str]);

/// Returns example commands, for the help text and for errors about unknown commands.
fn format_examples(nodes: &[String], functions: &[OperationSignature]) -> String {
    let Some(node) = nodes.get(1).or(nodes.first()) else { return "there are no nodes".into() };
    let mut all =
        ["kill", "start", "pause", "resume"].map(|verb| format!("{verb} {node}")).to_vec();
    if let [first, .., last] = nodes {
        all.extend([format!("cut {first} {last}"), format!("isolate {node}"), "heal".into()]);
    }
    let node = nodes.last().unwrap_or(node);
    all.extend(functions.iter().map(|(f, args)| example_request(f, args, node)));
    format!("try: {}, status, finish", all.join(", "))
}

/// Returns an example request for an operation, such as `write x 7 at n3`.
fn example_request(f: &str, args: &[&str], node: &str) -> String {
    let value = |name: &&str| match *name {
        "key" => "x",
        "room" => "lobby",
        "text" => "hello",
        "to" => "8",
        "type" => "email",
        "payload" => "you",
        "task" => "task-1",
        _ => "7",
    };
    let args = args.iter().map(value).map(str::to_owned).collect();
    Action::Ask { node: node.to_owned(), f: f.to_owned(), args }.to_string()
}

impl Action {
    /// Parses a command for a cluster of `nodes` that supports the client operations in
    /// `functions`. The word `leader` may replace the name of the current leader.
    ///
    /// # Errors
    /// Returns a message that describes the problem and suggests a valid command.
    pub fn parse(
        phrase: &str,
        nodes: &[String],
        functions: &[OperationSignature],
        leader: Option<&str>,
    ) -> Result<Self, String> {
        // Accept a leading slash, as in chat commands.
        let phrase = phrase.trim_start().trim_start_matches('/');
        let words = split_words(phrase);
        let Some((&verb, rest)) = words.split_first() else {
            return Err(format_examples(nodes, functions));
        };
        let verb = verb.to_lowercase();
        if ["help", "?"].contains(&verb.as_str()) {
            return Ok(Self::Help(format_examples(nodes, functions)));
        }
        let node = |name: &str| find_node(name, nodes, leader);
        let one = |make: fn(String) -> Self| match rest {
            [name] => node(name).map(make),
            _ => Err(format!("expected one node, as in: {verb} {}", nodes[0])),
        };
        let all = |make: fn(Vec<String>) -> Self| {
            rest.iter().map(|name| node(name)).collect::<Result<_, _>>().map(make)
        };
        match verb.as_str() {
            "kill" | "crash" => one(Self::Kill),
            "power" => one(Self::Power),
            "start" => one(Self::Start),
            "restart" => one(Self::Restart),
            "pause" => one(Self::Pause),
            "resume" | "continue" => one(Self::Resume),
            "isolate" if rest.len() > 1 => all(Self::Isolate),
            "isolate" => one(|node| Self::Isolate(vec![node])),
            "partition" => parse_partition(rest, nodes, node),
            "cut" => parse_cut_command(rest, node),
            "heal" if rest.len() <= 2 => all(Self::Heal),
            "drop" => parse_message_action(MessageAction::Drop, rest),
            "hold" => parse_message_action(MessageAction::Hold, rest),
            "deliver" => parse_message_action(MessageAction::Deliver, rest),
            "double" => parse_message_action(MessageAction::Double, rest),
            "put" if find_operation("enqueue", functions).is_some() => parse_number(rest)
                .map(Self::Put)
                .ok_or_else(|| "expected a number of tasks, as in: put 100".to_owned()),
            "load" if rest == ["off"] => Ok(Self::Load(0)),
            "load" => parse_number(rest).map(Self::Load).ok_or_else(|| {
                "expected a rate in requests per second, as in: load 12, or load off".to_owned()
            }),
            "split" if rest.is_empty() => Ok(Self::Split),
            "finish" if rest.is_empty() => Ok(Self::Finish),
            "status" if rest.is_empty() => Ok(Self::Status),
            "return" if rest.is_empty() => Ok(Self::Return),
            "step" if rest.is_empty() => Ok(Self::Step),
            "wait" => parse_duration(rest).map(Self::Wait),
            "back" => parse_duration(rest).map(Self::Back),
            _ => match find_operation(&verb, functions) {
                Some(function) => parse_request(&verb, function, rest, (nodes, node)),
                None => {
                    let examples = format_examples(nodes, functions);
                    Err(format!("unknown command {verb:?}; {examples}"))
                }
            },
        }
    }
}

fn find_node(name: &str, nodes: &[String], leader: Option<&str>) -> Result<String, String> {
    let known = || nodes.join(", ");
    match nodes.iter().find(|node| node.eq_ignore_ascii_case(name)) {
        Some(node) => Ok(node.clone()),
        None if name.eq_ignore_ascii_case("leader") => leader
            .map(str::to_owned)
            .ok_or_else(|| format!("no node is the leader right now; the nodes are {}", known())),
        None => Err(format!("unknown node {name}; the nodes are {}", known())),
    }
}

/// Parses `partition n1 n2`, or `partition n1 n2 | n3 n4 n5` as reports print it.
fn parse_partition(
    rest: &[&str],
    nodes: &[String],
    node: impl Fn(&str) -> Result<String, String>,
) -> Result<Action, String> {
    let text = rest.join(" ");
    let side = |names: &str| names.split_whitespace().map(&node).collect::<Result<Vec<_>, _>>();
    let sides = text.split('|').map(side).collect::<Result<Vec<_>, _>>()?;
    let is_split = |one: &[String], other: &[String]| {
        nodes.iter().all(|node| one.contains(node) != other.contains(node))
    };
    match &sides[..] {
        [one] if !one.is_empty() => Ok(Action::Isolate(one.clone())),
        [one, other] if !one.is_empty() && is_split(one, other) => Ok(Action::Isolate(one.clone())),
        _ => Err(format!(
            "expected the nodes on one side, or all nodes on two sides, as in: partition {}",
            nodes.first().map_or("n1", String::as_str)
        )),
    }
}

/// Parses the arguments of `cut n1 n3` or `cut n1>n3`.
fn parse_cut_command(
    rest: &[&str],
    node: impl Fn(&str) -> Result<String, String>,
) -> Result<Action, String> {
    // `>` is a separator only here; in other commands it may be part of a value.
    let link = rest.join(" ").replace('>', " > ");
    let (from, to, is_one_way) = match *link.split_whitespace().collect::<Vec<_>>() {
        [from, ">", to] if from != to => (from, to, true),
        [from, to] if from != to => (from, to, false),
        _ => {
            return Err(
                "expected a link, as in: cut n1 n3, or cut n1>n3 for one direction".to_owned()
            );
        }
    };
    Ok(Action::Cut { from: node(from)?, to: node(to)?, is_one_way })
}

/// Looks up the operation for a verb. `set`/`write` and `get`/`read` are synonyms, since systems
/// differ in naming.
fn find_operation(verb: &str, functions: &[OperationSignature]) -> Option<OperationSignature> {
    let known = |name: &str| functions.iter().copied().find(|(f, _)| *f == name);
    known(verb).or_else(|| match verb {
        "set" => known("write"),
        "get" => known("read"),
        "write" => known("set"),
        "read" => known("get"),
        _ => None,
    })
}

/// Parses a client request such as `set x 7 at n3`. The `at` is optional.
fn parse_request(
    verb: &str,
    (f, names): OperationSignature,
    rest: &[&str],
    (nodes, node): (&[String], impl Fn(&str) -> Result<String, String>),
) -> Result<Action, String> {
    let is_at = |word: &&str| word.eq_ignore_ascii_case("at");
    let first = nodes.first().map_or("n1", String::as_str);

    // A key with a faulty quotation would otherwise end at its first space.
    let mut leading = rest.iter().take(names.len().saturating_sub(1));
    if let Some(word) = leading.find(|word| word.starts_with('"') && unquote(word).is_none()) {
        return Err(format!(
            "invalid quoted text at {word}; close the quotation, and write \\\" and \\\\ within it"
        ));
    }

    if rest.len() == names.len() && !rest.iter().any(is_at) {
        return Err(format!(
            "missing node; try: {} at {first}",
            [&[verb], rest].concat().join(" ")
        ));
    }
    let Some((at, args)) = rest.split_last().filter(|_| rest.len() > names.len()) else {
        return Err(format!(
            "expected arguments and a node, as in: {}",
            example_request(verb, names, first)
        ));
    };
    // Also accept `to n1` and `x = 7`, unless those words could be part of a free-text argument.
    let may_be_text = args.len() <= names.len() || names.last() == Some(&"text");
    let is_place = |word: &&str| {
        let is_near = ["to", "on", "in", "from"].iter().any(|it| it.eq_ignore_ascii_case(word));
        is_at(word) || (is_near && !may_be_text)
    };
    let args = args.split_last().filter(|(last, _)| is_place(last)).map_or(args, |(_, args)| args);
    let mut args: Vec<_> = args.iter().map(|&arg| arg.to_owned()).collect();
    if args.len() > names.len() && names == ["key", "value"] && args[1] == "=" {
        args.remove(1);
    }
    Ok(Action::Ask { node: node(at)?, f: f.to_owned(), args })
}

/// Returns whether the line is `exit` or `quit`.
pub fn is_exit(phrase: &str) -> bool {
    let word = phrase.trim().trim_start_matches('/').to_lowercase();
    ["exit", "quit"].contains(&word.as_str())
}

/// Parses a command's single numeric argument.
fn parse_number(rest: &[&str]) -> Option<u64> {
    let [number] = rest else { return None };
    number.parse().ok()
}

fn parse_message_action(fate: MessageAction, rest: &[&str]) -> Result<Action, String> {
    let wrong = || "expected a message, as in: drop n1 n2 append 5".to_owned();
    let [from, to, name @ .., link] = rest else { return Err(wrong()) };
    if name.is_empty() {
        return Err(wrong());
    }
    let link = link.parse().map_err(|_| wrong())?;
    let (from, to, name) = ((*from).to_owned(), (*to).to_owned(), name.join(" "));
    Ok(Action::Message(fate, MessageId { from, to, name, link }))
}

/// Parses a duration such as `2s` or `2 s`.
fn parse_duration(words: &[&str]) -> Result<Duration, String> {
    let text = words.concat().to_lowercase();
    let is_time = match words {
        [_] => true,
        [_, unit] => !unit.contains(|c: char| c.is_ascii_digit()),
        _ => false,
    };
    let digits = text.trim_end_matches(|c: char| !c.is_ascii_digit());
    let wrong = || format!("expected a duration such as 2s or 500ms, found {:?}", words.join(" "));
    let number = digits.parse::<u64>().ok().filter(|_| is_time).ok_or_else(wrong)?;
    match &text[digits.len()..] {
        "ms" => Ok(Duration::from_millis(number)),
        "s" | "" | "sec" | "second" | "seconds" => Ok(Duration::from_secs(number)),
        "m" | "min" => Ok(Duration::from_secs(number.saturating_mul(60))),
        _ => Err(wrong()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(phrase: &str) -> Result<Action, String> {
        let nodes = ["n1", "n2", "n3"].map(str::to_owned);
        let functions: [OperationSignature; 2] = [("read", &["key"]), ("write", &["key", "value"])];
        Action::parse(phrase, &nodes, &functions, Some("n3"))
    }

    fn name(name: &str) -> String {
        name.to_owned()
    }

    #[test]
    fn phrases_mean_what_they_say() {
        let cut = |is_one_way| Action::Cut { from: name("n1"), to: name("n3"), is_one_way };
        let set =
            Action::Ask { node: name("n3"), f: name("write"), args: vec![name("x"), name("7")] };
        let arrow =
            Action::Ask { node: name("n1"), f: name("write"), args: vec![name("x"), name("a>b")] };
        let append = MessageId { from: name("n1"), to: name("n2"), name: name("append"), link: 5 };
        for (phrase, action) in [
            ("kill n2", Action::Kill(name("n2"))),
            ("  Kill  N2 ", Action::Kill(name("n2"))),
            ("cut n1 n3", cut(false)),
            ("cut n1>n3", cut(true)),
            ("cut n1 > n3", cut(true)),
            ("/kill n2", Action::Kill(name("n2"))),
            ("crash n2", Action::Kill(name("n2"))),
            ("kill leader", Action::Kill(name("n3"))),
            ("set x 7 at leader", set.clone()),
            ("partition n1 n2", Action::Isolate(vec![name("n1"), name("n2")])),
            ("partition leader|n1 n2", Action::Isolate(vec![name("n3")])),
            ("heal", Action::Heal(vec![])),
            ("isolate n1 n2", Action::Isolate(vec![name("n1"), name("n2")])),
            ("write x = 7 to n3", set.clone()),
            ("write x 7 In n3", set.clone()),
            ("heal n1 n3", Action::Heal(vec![name("n1"), name("n3")])),
            ("set x 7 at n3", set.clone()),
            ("WRITE x 7 AT N3", set.clone()),
            ("write x 7 n3", set),
            ("set x a>b at n1", arrow),
            (
                "get x at n1",
                Action::Ask { node: name("n1"), f: name("read"), args: vec![name("x")] },
            ),
            ("drop n1 n2 append 5", Action::Message(MessageAction::Drop, append)),
            ("step", Action::Step),
            ("load off", Action::Load(0)),
            ("wait 500ms", Action::Wait(Duration::from_millis(500))),
            ("wait 2 S", Action::Wait(Duration::from_secs(2))),
            ("back 2s", Action::Back(Duration::from_secs(2))),
            ("wait 2m", Action::Wait(Duration::from_secs(120))),
        ] {
            assert_eq!(parse(&action.to_string()), Ok(action.clone()), "{action}");
            assert_eq!(parse(phrase), Ok(action), "{phrase}");
        }
    }

    #[test]
    fn help_is_an_answer() {
        let help = parse("/help");
        assert!(matches!(&help, Ok(Action::Help(text)) if text.contains("kill n2")), "{help:?}");
    }

    #[test]
    fn whoever_says_something_else_is_told_what_can_be_said() {
        for (phrase, part) in [
            ("", "try: kill n2"),
            ("/", "try: kill n2"),
            ("kill", "kill n1"),
            ("kill n9", "the nodes are n1, n2, n3"),
            ("explode n1", "isolate n2, heal, read x at n3, write x 7 at n3, status, finish"),
            ("partition", "partition n1"),
            ("partition n1 | n2", "all nodes on two sides"),
            ("cut n1", "cut n1 n3"),
            ("cut n1 n1", "cut n1 n3"),
            ("drop n1 n2", "drop n1 n2 append 5"),
            ("wait long", "such as 2s or 500ms"),
            ("wait 1 2s", "such as 2s or 500ms"),
            ("set x 7 at n7", "unknown node n7"),
            ("set x 7", "missing node; try: set x 7 at n1"),
            ("write x", "expected arguments and a node, as in: write x 7 at n1"),
            ("set \"my key 7 at n1", "invalid quoted text at \"my;"),
            ("kill n2 n3", "expected one node, as in: kill n1"),
        ] {
            let why = parse(phrase).expect_err(phrase);
            assert!(why.contains(part), "{phrase}: {why}");
        }
    }
}
