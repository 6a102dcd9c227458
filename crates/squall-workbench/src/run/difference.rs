//! Finds and describes the first event at which two traces diverge.

use std::fmt;

use serde_json::value::RawValue;
use squall_collections::SortedMap;
use squall_history::trace::{Kind, Line};

/// A description of the first line at which two traces differ.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The last line common to both traces.
    pub same: Option<String>,
    /// The next line of the first trace, or `None` if it ends here.
    pub first: Option<String>,
    /// The next line of the second trace, or `None` if it ends here.
    pub second: Option<String>,
    /// A summary of how the two lines differ.
    pub differs_in: String,
    /// The actor involved, and its view just before the difference.
    pub state: Option<(String, String)>,
    /// The last input that the actor handled before the difference.
    pub last_step: Option<String>,
}

impl Difference {
    /// Compares two traces, ignoring their headers and verdicts.
    #[must_use]
    pub fn between(first: &str, second: &str) -> Option<Self> {
        let (a, b) = (event_lines(first), event_lines(second));
        let same = a.iter().zip(&b).take_while(|(a, b)| a == b).count();
        if same == a.len() && same == b.len() {
            return None;
        }
        let of = |lines: &[&str], at: usize| lines.get(at).map(|line| describe_line(line, lines));
        let parsed = |lines: &[&'_ str]| -> Option<String> {
            lines.get(same).and_then(|line| parse_line(line)).map(|line| line.a.into_owned())
        };
        let actor = parsed(&a).or_else(|| parsed(&b));
        let before = &a[..same];
        Some(Self {
            same: same.checked_sub(1).and_then(|last| of(&a, last)),
            first: of(&a, same),
            second: of(&b, same),
            differs_in: describe_differences(a.get(same).copied(), b.get(same).copied()),
            state: actor
                .as_ref()
                .and_then(|actor| Some((actor.clone(), last_view(before, actor)?))),
            last_step: actor.and_then(|actor| describe_last_step(before, &actor)),
        })
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let end = || "(end of trace)".to_owned();
        if let Some(same) = &self.same {
            writeln!(f, "  same until   {same}")?;
        }
        writeln!(f, "  run 1        {}", self.first.clone().unwrap_or_else(end))?;
        writeln!(f, "  run 2        {}", self.second.clone().unwrap_or_else(end))?;
        writeln!(f, "  differs in   {}", self.differs_in)?;
        if let Some((actor, state)) = &self.state {
            writeln!(f, "  state of {actor} before the difference: {state}")?;
        }
        if let Some(step) = &self.last_step {
            writeln!(f, "  last step of that actor before the difference: {step}")?;
        }
        Ok(())
    }
}

fn event_lines(trace: &str) -> Vec<&str> {
    let is_verdict = |line: &&str| line.contains("\"k\":\"verdict\"");
    trace.lines().skip(1).filter(|line| !is_verdict(line)).collect()
}

fn parse_line(line: &str) -> Option<Line<'_>> {
    serde_json::from_str(line).ok()
}

/// Describes a trace line. `all` holds every line of the trace, indexed by event number.
fn describe_line(text: &str, all: &[&str]) -> String {
    let Some(line) = parse_line(text) else { return text.to_owned() };
    let field = |text: &Option<std::borrow::Cow<'_, str>>| text.as_deref().unwrap_or("").to_owned();
    let raw = |value: Option<&RawValue>| value.map_or_else(String::new, |v| truncate(v.get()));
    let what = match line.k {
        Kind::Send => match &line.text {
            // For a binary body, show its text form.
            Some(text) => format!("send to {}: {text}", field(&line.to)),
            None => format!("send {} to {} {}", field(&line.name), field(&line.to), raw(line.body)),
        },
        Kind::Recv | Kind::Lost => {
            let sent = line.of.and_then(|of| all.get(usize::try_from(of).ok()?).copied());
            let sent = sent.and_then(parse_line);
            let (name, from) =
                sent.map_or_else(Default::default, |sent| (field(&sent.name), sent.a.into_owned()));
            let verb = if line.k == Kind::Recv { "message" } else { "lost" };
            format!("{verb} {name} from {from}")
        }
        Kind::Timer => format!("timer {}", field(&line.name)),
        Kind::Disk => format!("disk {} {}", field(&line.what_is_done), field(&line.file)),
        Kind::Op => {
            let (stage, f) = (field(&line.what_is_done), field(&line.f));
            format!("operation {stage} {f} {}", raw(line.value))
        }
        Kind::Fault => format!("fault {} {}", field(&line.what), field(&line.what_is_done)),
        Kind::Life => format!("life {} {}", field(&line.what_is_done), field(&line.status)),
        Kind::Note | Kind::View => {
            format!("{} {} {}", kind_name(line.k), field(&line.name), raw(line.fields))
        }
        Kind::Line => format!("line {}", field(&line.text)),
        Kind::Phase | Kind::Verdict => format!("{} {}", kind_name(line.k), field(&line.name)),
    };
    let (seconds, ns) = (line.t / 1_000_000_000, line.t % 1_000_000_000);
    format!("#{}  t={seconds}.{ns:09}s  {}  {}", line.e, line.a, what.trim_end())
}

fn kind_name(kind: Kind) -> &'static str {
    match kind {
        Kind::Send => "send",
        Kind::Recv => "message",
        Kind::Lost => "lost message",
        Kind::Timer => "timer",
        Kind::Disk => "disk",
        Kind::Op => "operation",
        Kind::Fault => "fault",
        Kind::Life => "life",
        Kind::Note => "note",
        Kind::View => "view",
        Kind::Line => "line",
        Kind::Phase => "phase",
        Kind::Verdict => "verdict",
    }
}

fn truncate(text: &str) -> String {
    const DISPLAY_MAX: usize = 80;
    match text.char_indices().nth(DISPLAY_MAX) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

fn describe_differences(a: Option<&str>, b: Option<&str>) -> String {
    let (Some(a), Some(b)) = (a.and_then(parse_line), b.and_then(parse_line)) else {
        return "length: one of the traces ends here".to_owned();
    };
    let mut parts = Vec::new();
    if a.k != b.k {
        parts.push(format!("kind of event ({} | {})", kind_name(a.k), kind_name(b.k)));
    }
    if a.a != b.a {
        parts.push(format!("actor ({} | {})", a.a, b.a));
    }
    if a.t != b.t {
        parts.push("time".to_owned());
    } else if a.k != b.k || a.a != b.a {
        parts.push("same instant, different order".to_owned());
    }
    if a.k == b.k && a.name != b.name {
        parts.push("name".to_owned());
    }
    if a.k == b.k && a.to != b.to {
        parts.push("receiver".to_owned());
    }
    let body = |line: &Line<'_>| line.body.map(|body| body.get().to_owned());
    if a.k == b.k && body(&a) != body(&b) {
        parts.push("body".to_owned());
    }
    if parts.is_empty() {
        parts.push("details".to_owned());
    }
    parts.join("; ")
}

/// Returns the view of `actor` after the lines in `before`.
fn last_view(before: &[&str], actor: &str) -> Option<String> {
    let mut values: SortedMap<String, serde_json::Value> = SortedMap::new();
    for line in before.iter().filter(|line| line.contains("\"k\":\"view\"")) {
        let Some(line) = parse_line(line).filter(|line| line.a == actor) else { continue };
        let fields = line.fields.map_or("{}", RawValue::get);
        let changed: SortedMap<String, serde_json::Value> =
            serde_json::from_str(fields).unwrap_or_default();
        values.extend(changed);
    }
    let pairs: Vec<_> = values.iter().map(|(name, value)| format!("{name} {value}")).collect();
    Some(pairs.join("   ")).filter(|text| !text.is_empty())
}

fn describe_last_step(before: &[&str], actor: &str) -> Option<String> {
    let is_step = |line: &&&str| {
        parse_line(line).is_some_and(|line| {
            line.a == actor && matches!(line.k, Kind::Recv | Kind::Timer | Kind::Life)
        })
    };
    before.iter().rev().find(is_step).map(|line| describe_line(line, before))
}
