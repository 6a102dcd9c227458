//! A fully scripted environment for a node process.

use std::borrow::Cow;
use std::cell::Cell;
use std::collections::VecDeque;
use std::io;
use std::path::PathBuf;

use squall_node::{
    Bounds, CallError, Ctx, Duration, Form, Input, Instant, Node, Policy, Sender, Wire, WireError,
};
use squall_stdio::{HarnessClock, Options, ProcessIo, serve_with_io};

/// One step of a script: either input bytes, or a number of milliseconds that pass.
pub(crate) enum ScriptStep {
    Bytes(String),
    Wait(u64),
}

/// A scripted `ProcessIo`, whose input ends when the script does.
#[derive(Default)]
pub(crate) struct ScriptedIo {
    turns: VecDeque<ScriptStep>,
    now: Cell<u64>,
    /// The output of the process, with one entry per turn.
    pub(crate) output: Vec<String>,
    pub(crate) logs: Vec<String>,
    /// The deadline of each wait, in ms.
    pub(crate) waits: Vec<Option<u64>>,
}

impl ProcessIo for ScriptedIo {
    fn now(&self) -> Instant {
        Instant(self.now.get() * 1_000_000)
    }

    fn wall(&self) -> u64 {
        self.now.get()
    }

    fn wait(&mut self, until: Option<Instant>, into: &mut Vec<u8>) -> io::Result<bool> {
        self.waits.push(until.map(|it| it.0 / 1_000_000));
        match self.turns.pop_front() {
            Some(ScriptStep::Bytes(text)) => into.extend_from_slice(text.as_bytes()),
            Some(ScriptStep::Wait(ms)) => self.now.set(self.now.get() + ms),
            None => return Ok(false),
        }
        Ok(true)
    }

    fn say(&mut self, lines: &[u8]) -> io::Result<()> {
        self.output.push(String::from_utf8(lines.to_vec()).unwrap());
        Ok(())
    }

    fn remark(&mut self, line: &str) {
        self.logs.push(line.to_owned());
    }
}

pub(crate) const INIT: &str = concat!(
    r#"{"src":"c0","dest":"n2","body":{"type":"init","node_id":"n2","#,
    r#""node_ids":["n1","n2","n3"],"msg_id":1}}"#
);

pub(crate) fn options() -> Options {
    Options { data: None, seed: 1, notes: true, timer: false }
}

/// Runs a process through `turns`, and returns the script with the recorded output.
pub(crate) fn run(options: &Options, turns: Vec<ScriptStep>) -> ScriptedIo {
    let mut script = ScriptedIo { turns: turns.into(), ..ScriptedIo::default() };
    serve_with_io(&mut script, || TestNode, options).unwrap();
    script
}

/// Like `run`, but with the time supplied by the harness.
pub(crate) fn run_with_harness_clock(turns: Vec<ScriptStep>) -> ScriptedIo {
    let mut script = ScriptedIo { turns: turns.into(), ..ScriptedIo::default() };
    serve_with_io(&mut HarnessClock::new(&mut script), || TestNode, &options()).unwrap();
    script
}

impl ProcessIo for &mut ScriptedIo {
    fn now(&self) -> Instant {
        (**self).now()
    }

    fn wall(&self) -> u64 {
        (**self).wall()
    }

    fn wait(&mut self, until: Option<Instant>, into: &mut Vec<u8>) -> io::Result<bool> {
        (**self).wait(until, into)
    }

    fn say(&mut self, lines: &[u8]) -> io::Result<()> {
        (**self).say(lines)
    }

    fn remark(&mut self, line: &str) {
        (**self).remark(line);
    }
}

/// Returns one turn for each line.
pub(crate) fn line_steps(lines: &[&str]) -> Vec<ScriptStep> {
    lines.iter().map(|line| ScriptStep::Bytes(format!("{line}\n"))).collect()
}

pub(crate) fn options_with_directory(directory: &std::path::Path) -> Options {
    Options { data: Some(PathBuf::from(directory)), ..options() }
}

/// A message with a text payload, encoded as JSON or as raw bytes.
#[derive(Clone, Debug)]
pub(crate) struct TextMessage {
    name: String,
    text: String,
    form: Form,
}

impl TextMessage {
    fn json(name: &str, text: impl Into<String>) -> Self {
        Self { name: name.to_owned(), text: text.into(), form: Form::Json }
    }
}

impl Wire for TextMessage {
    fn name(&self) -> Cow<'static, str> {
        Cow::Owned(self.name.clone())
    }

    fn form(&self) -> Form {
        self.form
    }

    fn encode(&self, out: &mut Vec<u8>) {
        match self.form {
            Form::Binary => out.extend_from_slice(self.text.as_bytes()),
            Form::Json => {
                let body = serde_json::json!({ "type": self.name, "text": self.text });
                out.extend_from_slice(body.to_string().as_bytes());
            }
        }
    }

    fn decode(name: &str, form: Form, body: &[u8]) -> Result<Self, WireError> {
        if name.is_empty() || name == "squall" {
            return Err(WireError::UnknownName);
        }
        let text = match form {
            Form::Binary => String::from_utf8_lossy(body).into_owned(),
            Form::Json => {
                let body: serde_json::Value = serde_json::from_slice(body)
                    .map_err(|error| WireError::Malformed(error.to_string()))?;
                body["text"].as_str().unwrap_or_default().to_owned()
            }
        };
        Ok(Self { name: name.to_owned(), text, form })
    }
}

/// A node that performs a different action for each message name.
pub(crate) struct TestNode;

impl Node for TestNode {
    type Message = TextMessage;
    type Timer = u64;
    type Pending = Sender;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Message { from, body } => self.handle_message(ctx, from, &body),
            Input::Timer(timer) => {
                let to = ctx.actor("n1").unwrap();
                ctx.send(to, &TextMessage::json("rang", timer.to_string()));
            }
            Input::Reply { pending, outcome } => {
                let text = match outcome {
                    Ok((_, answer)) => answer.text,
                    Err(CallError::Refused(refusal)) => refusal.to_string(),
                    Err(other) => format!("{other:?}"),
                };
                ctx.reply(pending, &TextMessage::json("asked", text));
            }
            Input::Stop => {
                if let Some(to) = ctx.actor("n1") {
                    ctx.send(to, &TextMessage::json("bye", ""));
                }
            }
            _ => {}
        }
    }
}

impl TestNode {
    fn handle_message(&mut self, ctx: &mut Ctx<'_, Self>, from: Sender, body: &TextMessage) {
        match &*body.name {
            "echo" => ctx.reply(from, &TextMessage { name: "echoed".to_owned(), ..body.clone() }),
            "who" => {
                let names: Vec<_> = ctx.members().iter().map(|&it| ctx.name(it).unwrap()).collect();
                let me = ctx.name(ctx.me()).unwrap();
                let text = format!("{me} of {} life {}", names.join(","), ctx.incarnation());
                ctx.reply(from, &TextMessage::json("i-am", text));
            }
            "ring" => {
                let after: u64 = body.text.parse().unwrap();
                ctx.arm(Duration::from_millis(after), after);
            }
            "ask" => {
                let to = ctx.actor(&body.text).unwrap();
                let policy = Policy::once(Duration::from_millis(100));
                ctx.call(to, &TextMessage::json("read", "x"), policy, from);
            }
            "keep" => {
                ctx.disk().append("log", 0, 0, body.text.as_bytes()).unwrap();
                ctx.note("kept", |view| view.set("text", body.text.as_str()));
                let Bounds { next, .. } = ctx.disk().bounds("log").unwrap();
                ctx.reply(from, &TextMessage::json("kept", (next - 1).to_string()));
            }
            "draw" => {
                ctx.reply(from, &TextMessage::json("drawn", ctx.random().next_u64().to_string()));
            }
            _ => {}
        }
    }
}
