//! What can be done to a cluster, as words: `kill n2`, `cut n1 n3`, `set x 7 at n3`. A click on the
//! page says the same words.

use std::fmt;
use std::time::Duration;

use squall_history::trace::Line;

/// What somebody wants to be done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Deed {
    /// `kill n2`: as by `kill -9` or a loss of power.
    Kill(String),
    /// `start n2`, after it was killed.
    Start(String),
    /// `restart n2`
    Restart(String),
    /// `pause n2`: it stands still, and messages for it wait.
    Pause(String),
    /// `resume n2`
    Resume(String),
    /// `isolate n2`, `isolate n1 n2`: all links between these and the others are cut.
    Isolate(Vec<String>),
    /// `cut n1 n3`, or `cut n1>n3`: what n1 sends to n3 is lost, and nothing else.
    Cut { from: String, to: String, is_one_way: bool },
    /// `heal`, `heal n2`, `heal n1 n3`: every cut link, those of a node, or one.
    Heal(Vec<String>),
    /// `drop n1 n2 append 5`: the message of this name on this way after 5 others.
    Message(Fate, Named),
    /// `set x 7 at n3`: a client asks a node.
    Ask { node: String, f: String, args: Vec<String> },
    /// `put 100`: so many tasks for the workers of a queue.
    Put(u64),
    /// `load 12`: so many requests a second from other clients.
    Load(u64),
    /// `split`: several nodes ask for votes at the same time.
    Split,
    /// `wait 2s`: time passes.
    Wait(Duration),
    /// `step`: time passes until a node sends a message to another one.
    Step,
    /// `back 2s`: that time has not passed yet, and what was done in it has not happened.
    Back(Duration),
    /// `return`: to the future that somebody has left by acting in the past.
    Return,
    /// `finish`: all faults end, and the run is judged as a whole.
    Finish,
    /// `status`: what each node is doing.
    Status,
    /// `help`: what can be said here.
    Help(String),
}

/// What becomes of a single message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// It is lost.
    Drop,
    /// It waits until somebody delivers it.
    Hold,
    /// It goes on now.
    Deliver,
    /// It arrives twice.
    Double,
}

/// A message: between whom it goes, and after how many others of its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Named {
    pub(crate) from: String,
    pub(crate) to: String,
    pub(crate) name: String,
    pub(crate) link: u64,
}

impl fmt::Display for Named {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {} {}", self.from, self.to, self.name, self.link)
    }
}

impl Named {
    /// The message that a line of a trace sends.
    pub(crate) fn of(line: &Line<'_>) -> Self {
        let text = |text: Option<&str>| text.unwrap_or_default().to_owned();
        let (from, to) = (text(Some(&line.a)), text(line.to.as_deref()));
        Self { from, to, name: text(line.name.as_deref()), link: line.link.unwrap_or(0) }
    }
}

impl fmt::Display for Deed {
    /// The words that mean it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Kill(node) => write!(f, "kill {node}"),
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
                    Fate::Drop => "drop",
                    Fate::Hold => "hold",
                    Fate::Deliver => "deliver",
                    Fate::Double => "double",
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

/// What clients of a system can ask for: its name, and those of its arguments.
pub(crate) type Function = (&'static str, &'static [&'static str]);

/// What can be said here, for whoever has said something else.
fn examples(nodes: &[String], functions: &[Function]) -> String {
    let Some(node) = nodes.get(1).or(nodes.first()) else { return "there are no nodes".into() };
    let mut all =
        ["kill", "start", "pause", "resume"].map(|verb| format!("{verb} {node}")).to_vec();
    if let [first, .., last] = nodes {
        all.extend([format!("cut {first} {last}"), format!("isolate {node}"), "heal".into()]);
    }
    let node = nodes.last().unwrap_or(node);
    all.extend(functions.iter().map(|(f, args)| asking(f, args, node)));
    format!("try: {}, status, finish", all.join(", "))
}

/// How a client asks for this: `write x 7 at n3`.
fn asking(f: &str, args: &[&str], node: &str) -> String {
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
    Deed::Ask { node: node.to_owned(), f: f.to_owned(), args }.to_string()
}

impl Deed {
    /// Reads a phrase about these nodes. `functions` are what clients of this system can ask for.
    ///
    /// # Errors
    /// What is wrong with it, and what can be said.
    pub(crate) fn parse(
        phrase: &str,
        nodes: &[String],
        functions: &[Function],
    ) -> Result<Self, String> {
        // People who know chats begin a command with a slash.
        let phrase = phrase.trim_start().trim_start_matches('/');
        let words: Vec<&str> = phrase.split_whitespace().collect();
        let Some((&verb, rest)) = words.split_first() else {
            return Err(examples(nodes, functions));
        };
        let verb = verb.to_lowercase();
        if ["help", "?"].contains(&verb.as_str()) {
            return Ok(Self::Help(examples(nodes, functions)));
        }
        let node = |name: &str| {
            let found = nodes.iter().find(|node| node.eq_ignore_ascii_case(name));
            found.cloned().ok_or_else(|| {
                format!("there is no node {name}: the nodes are {}", nodes.join(", "))
            })
        };
        let one = |make: fn(String) -> Self| match rest {
            [name] => node(name).map(make),
            _ => Err(format!("name one node: {verb} {}", nodes[0])),
        };
        let all = |make: fn(Vec<String>) -> Self| {
            rest.iter().map(|name| node(name)).collect::<Result<_, _>>().map(make)
        };
        match verb.as_str() {
            "kill" => one(Self::Kill),
            "start" => one(Self::Start),
            "restart" => one(Self::Restart),
            "pause" => one(Self::Pause),
            "resume" | "continue" => one(Self::Resume),
            "isolate" if rest.len() > 1 => all(Self::Isolate),
            "isolate" => one(|node| Self::Isolate(vec![node])),
            "cut" => cut(rest, node),
            "heal" if rest.len() <= 2 => all(Self::Heal),
            "drop" => message(Fate::Drop, rest),
            "hold" => message(Fate::Hold, rest),
            "deliver" => message(Fate::Deliver, rest),
            "double" => message(Fate::Double, rest),
            "put" if asked("enqueue", functions).is_some() => {
                number(rest).map(Self::Put).ok_or_else(|| "say how many tasks: put 100".to_owned())
            }
            "load" if rest == ["off"] => Ok(Self::Load(0)),
            "load" => number(rest)
                .map(Self::Load)
                .ok_or_else(|| "say how many requests a second: load 12, or load off".to_owned()),
            "split" if rest.is_empty() => Ok(Self::Split),
            "finish" if rest.is_empty() => Ok(Self::Finish),
            "status" if rest.is_empty() => Ok(Self::Status),
            "return" if rest.is_empty() => Ok(Self::Return),
            "step" if rest.is_empty() => Ok(Self::Step),
            "wait" => duration(rest).map(Self::Wait),
            "back" => duration(rest).map(Self::Back),
            _ => match asked(&verb, functions) {
                Some(function) => ask(&verb, function, rest, (nodes, node)),
                None => {
                    let examples = examples(nodes, functions);
                    Err(format!("there is no command {verb:?}; {examples}"))
                }
            },
        }
    }
}

/// `cut n1 n3`, or `cut n1>n3`.
fn cut(rest: &[&str], node: impl Fn(&str) -> Result<String, String>) -> Result<Deed, String> {
    // Only here it is a sign; values may have it, too.
    let link = rest.join(" ").replace('>', " > ");
    let (from, to, is_one_way) = match *link.split_whitespace().collect::<Vec<_>>() {
        [from, ">", to] if from != to => (from, to, true),
        [from, to] if from != to => (from, to, false),
        _ => return Err("say which link: cut n1 n3, or cut n1>n3 for one direction".to_owned()),
    };
    Ok(Deed::Cut { from: node(from)?, to: node(to)?, is_one_way })
}

/// What this verb asks for: systems call the same by different names.
fn asked(verb: &str, functions: &[Function]) -> Option<Function> {
    let known = |name: &str| functions.iter().copied().find(|(f, _)| *f == name);
    known(verb).or_else(|| match verb {
        "set" => known("write"),
        "get" => known("read"),
        "write" => known("set"),
        "read" => known("get"),
        _ => None,
    })
}

/// `set x 7 at n3`, or the same without `at`.
fn ask(
    verb: &str,
    (f, names): Function,
    rest: &[&str],
    (nodes, node): (&[String], impl Fn(&str) -> Result<String, String>),
) -> Result<Deed, String> {
    let is_at = |word: &&str| word.eq_ignore_ascii_case("at");
    let first = nodes.first().map_or("n1", String::as_str);
    if rest.len() == names.len() && !rest.iter().any(is_at) {
        return Err(format!("say where: {} at {first}", [&[verb], rest].concat().join(" ")));
    }
    let Some((at, args)) = rest.split_last().filter(|_| rest.len() > names.len()) else {
        return Err(format!("say what, and where: {}", asking(verb, names, first)));
    };
    // People also write `to n1`, and `x = 7`: but these may be words of a text.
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
    Ok(Deed::Ask { node: node(at)?, f: f.to_owned(), args })
}

/// Whether somebody wants to leave.
pub(crate) fn is_exit(phrase: &str) -> bool {
    let word = phrase.trim().trim_start_matches('/').to_lowercase();
    ["exit", "quit"].contains(&word.as_str())
}

/// The only argument.
fn number(rest: &[&str]) -> Option<u64> {
    let [number] = rest else { return None };
    number.parse().ok()
}

fn message(fate: Fate, rest: &[&str]) -> Result<Deed, String> {
    let wrong = || "name the message: drop n1 n2 append 5".to_owned();
    let [from, to, name @ .., link] = rest else { return Err(wrong()) };
    if name.is_empty() {
        return Err(wrong());
    }
    let link = link.parse().map_err(|_| wrong())?;
    let (from, to, name) = ((*from).to_owned(), (*to).to_owned(), name.join(" "));
    Ok(Deed::Message(fate, Named { from, to, name, link }))
}

/// `2s`, or `2 s`.
fn duration(words: &[&str]) -> Result<Duration, String> {
    let text = words.concat().to_lowercase();
    let is_time = match words {
        [_] => true,
        [_, unit] => !unit.contains(|c: char| c.is_ascii_digit()),
        _ => false,
    };
    let digits = text.trim_end_matches(|c: char| !c.is_ascii_digit());
    let wrong = || format!("say how long, such as 2s or 500ms, not {:?}", words.join(" "));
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

    fn parse(phrase: &str) -> Result<Deed, String> {
        let nodes = ["n1", "n2", "n3"].map(str::to_owned);
        let functions: [Function; 2] = [("read", &["key"]), ("write", &["key", "value"])];
        Deed::parse(phrase, &nodes, &functions)
    }

    fn name(name: &str) -> String {
        name.to_owned()
    }

    #[test]
    fn phrases_mean_what_they_say() {
        let cut = |is_one_way| Deed::Cut { from: name("n1"), to: name("n3"), is_one_way };
        let set =
            Deed::Ask { node: name("n3"), f: name("write"), args: vec![name("x"), name("7")] };
        let arrow =
            Deed::Ask { node: name("n1"), f: name("write"), args: vec![name("x"), name("a>b")] };
        let append = Named { from: name("n1"), to: name("n2"), name: name("append"), link: 5 };
        for (phrase, deed) in [
            ("kill n2", Deed::Kill(name("n2"))),
            ("  Kill  N2 ", Deed::Kill(name("n2"))),
            ("cut n1 n3", cut(false)),
            ("cut n1>n3", cut(true)),
            ("cut n1 > n3", cut(true)),
            ("/kill n2", Deed::Kill(name("n2"))),
            ("heal", Deed::Heal(vec![])),
            ("isolate n1 n2", Deed::Isolate(vec![name("n1"), name("n2")])),
            ("write x = 7 to n3", set.clone()),
            ("write x 7 In n3", set.clone()),
            ("heal n1 n3", Deed::Heal(vec![name("n1"), name("n3")])),
            ("set x 7 at n3", set.clone()),
            ("WRITE x 7 AT N3", set.clone()),
            ("write x 7 n3", set),
            ("set x a>b at n1", arrow),
            ("get x at n1", Deed::Ask { node: name("n1"), f: name("read"), args: vec![name("x")] }),
            ("drop n1 n2 append 5", Deed::Message(Fate::Drop, append)),
            ("step", Deed::Step),
            ("load off", Deed::Load(0)),
            ("wait 500ms", Deed::Wait(Duration::from_millis(500))),
            ("wait 2 S", Deed::Wait(Duration::from_secs(2))),
            ("back 2s", Deed::Back(Duration::from_secs(2))),
            ("wait 2m", Deed::Wait(Duration::from_secs(120))),
        ] {
            assert_eq!(parse(&deed.to_string()), Ok(deed.clone()), "{deed}");
            assert_eq!(parse(phrase), Ok(deed), "{phrase}");
        }
    }

    #[test]
    fn help_is_an_answer() {
        let help = parse("/help");
        assert!(matches!(&help, Ok(Deed::Help(text)) if text.contains("kill n2")), "{help:?}");
    }

    #[test]
    fn whoever_says_something_else_is_told_what_can_be_said() {
        for (phrase, part) in [
            ("", "try: kill n2"),
            ("/", "try: kill n2"),
            ("kill", "kill n1"),
            ("kill n9", "the nodes are n1, n2, n3"),
            ("explode n1", "isolate n2, heal, read x at n3, write x 7 at n3, status, finish"),
            ("cut n1", "cut n1 n3"),
            ("cut n1 n1", "cut n1 n3"),
            ("drop n1 n2", "drop n1 n2 append 5"),
            ("wait long", "such as 2s or 500ms"),
            ("wait 1 2s", "such as 2s or 500ms"),
            ("set x 7 at n7", "there is no node n7"),
            ("set x 7", "say where: set x 7 at n1"),
            ("write x", "say what, and where: write x 7 at n1"),
            ("kill n2 n3", "name one node: kill n1"),
        ] {
            let why = parse(phrase).expect_err(phrase);
            assert!(why.contains(part), "{phrase}: {why}");
        }
    }
}
