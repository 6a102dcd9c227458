//! Chooses the steps of a story, and puts them into words.

use squall_collections::{SortedMap, SortedSet, sort};

use super::events::{Events, Fault, Message, Moment, Operation, Remark};
use super::exchanges::{self, Exchange};
use super::supplement::Supplement;
use super::{EventSequence, SequenceStep, StepInput, StepKind, inputs, logs};
use crate::text::truncate;

/// An exchange with at least a certain score is added if the story stays within a number of lines.
const FILLS: [(i32, usize); 4] = [(13, 28), (9, 20), (6, 15), (3, 12)];
/// The lines for which exchanges have room, however many other steps there are.
const EXCHANGE_LINES_MIN: usize = 6;
const FALLBACK_EXCHANGES: usize = 3;
/// Each further exchange with the same name loses this much of its score.
const REPETITION_PENALTY: i32 = 1;
/// The typical width of a step's text in a terminal.
const LINE_CHARS: usize = 50;
/// With more exchanges than this, the run was not shrunk, and only those about the proof are shown.
const UNRELATED_EXCHANGES_MAX: usize = 500;
/// Maximum numbers of steps of the other kinds. The latest ones are shown.
const FAULTS_MAX: usize = 6;
const CHANGES_MAX: usize = 6;
const FINDINGS_MAX: usize = 2;
const OTHER_OPERATIONS_MAX: usize = 3;
/// A run with at most this many operations before the final ones has probably been shrunk, so it
/// needs every fault.
const SHRUNK_OPERATIONS_MAX: usize = 30;
/// Maximum number of faults in the story of such a run.
const SHRUNK_FAULTS_MAX: usize = 24;
/// Logs get this many steps, and more only in a story that stays within [`FILLS`].
const RARE_LOGS_MIN: usize = 2;
/// Maximum number of characters in a step's text.
const TEXT_CHARS_MAX: usize = 240;
/// Reports show the operations of the proof in full elsewhere.
const OPERATION_CHARS_MAX: usize = 88;
const RESULT_CHARS_MAX: usize = 44;
/// A longer list of nodes is replaced with their number.
const NAMES_CHARS_MAX: usize = 12;

/// A step, with the trace line that determines its position.
type Placed = (u64, SequenceStep);

pub(super) fn step(at: Moment, kind: StepKind, actors: String, text: &str) -> Placed {
    let text = truncate(text.trim_end(), TEXT_CHARS_MAX).into_owned();
    (
        at.e,
        SequenceStep {
            t: at.t,
            kind,
            actors,
            text,
            context: String::new(),
            needed: Vec::new(),
            mark: None,
            input: None,
            code: Vec::new(),
        },
    )
}

fn with_input((line, step): Placed, input: Option<StepInput>) -> Placed {
    (line, SequenceStep { input, ..step })
}

fn remark_step(events: &Events, remark: &Remark, kind: StepKind) -> Placed {
    let input = events.node_inputs.at(&remark.node, remark.at.e);
    with_input(step(remark.at, kind, remark.node.clone(), &remark.text), input)
}

pub(super) fn seconds(us: u64) -> String {
    format!("{}.{:03}", us / 1_000_000, us / 1_000 % 1_000)
}

pub(super) fn select(events: &Events, mut exchanges: Vec<Exchange<'_>>) -> EventSequence {
    let is_long = exchanges.len() > UNRELATED_EXCHANGES_MAX;
    let proof = || events.operations.values().filter(|it| it.is_proof);
    if is_long && proof().next().is_some() {
        exchanges.retain(|it| it.serves_proof || it.carries_proof);
    }
    exchanges::sort(&mut exchanges);
    let mut placed = node_steps(events);
    // An operation may take two steps.
    let fixed = placed.len() + proof().count() * 3 / 2 + events.faults.len().min(FAULTS_MAX);
    let (ranked, lines) = choose_exchanges(&exchanges, fixed);

    // A message in both lists is shown as part of the later one, which has the result of a replay.
    let supplement = Supplement::select(events, &ranked, FILLS[2].1.saturating_sub(fixed + lines));
    let singles = Vec::from_iter(supplement.messages.iter().copied().map(Exchange::from_message));
    let chosen: Vec<_> = singles.iter().chain(ranked).collect();

    let mut room = FILLS[3].1.saturating_sub(fixed + lines) / 2;
    for (index, (line, is_rare)) in logs::rank(events).into_iter().enumerate() {
        let is_told = placed.iter().any(|(_, it)| {
            it.kind == StepKind::State && (it.t, &it.actors) == (line.at.t, &line.node)
        });
        if !is_told && (is_rare && index < RARE_LOGS_MIN || room > 0) {
            placed.push(remark_step(events, line, StepKind::Log));
            room = room.saturating_sub(1);
        }
    }
    let logs = placed.iter().filter(|it| it.1.kind == StepKind::Log).count();
    let operations = choose_operations(events, &chosen);
    let sends: SortedSet<u64> =
        chosen.iter().flat_map(|it| &it.messages).map(|it| it.sent.e).collect();
    let shown = logs + operations.len() + sends.len();

    let others: SortedSet<u64> = placed.iter().map(|it| it.0).collect();
    placed.extend(message_steps(events, &chosen, &others, supplement.redelivery_line));
    let first =
        placed.iter().map(|it| it.1.t).chain(operations.iter().map(|it| it.invoked.t)).min();
    placed.extend(fault_steps(events, first.unwrap_or(0)));
    placed.extend(operation_steps(events, &operations, &placed.iter().map(|it| it.0).collect()));
    placed.extend(operations.iter().flat_map(|it| deciding_steps(events, it)));
    sort::by_key(&mut placed, |(line, step)| (step.t, *line));
    let mut steps: Vec<SequenceStep> = placed.into_iter().map(|(_, step)| step).collect();
    let mut marks = SortedMap::new();
    for step in steps.iter_mut().filter(|step| !step.needed.is_empty()) {
        let next = marks.len() + 1;
        step.mark = Some(*marks.entry(step.needed.clone()).or_insert(next));
    }
    let (omitted, is_disagreement) =
        (events.total.saturating_sub(shown), !events.claims.is_empty());
    EventSequence { steps, omitted, is_disagreement, ..EventSequence::default() }
}

/// Returns the best exchanges that fit beside `fixed` other lines, and their number of lines.
fn choose_exchanges<'e, 'a>(
    sorted: &'e [Exchange<'a>],
    fixed: usize,
) -> (Vec<&'e Exchange<'a>>, usize) {
    let mut repetitions: SortedMap<&str, i32> = SortedMap::new();
    let rank = |it: &'e Exchange<'a>| {
        let earlier = repetitions.entry(&it.messages[0].key.name).or_insert(-1);
        *earlier += 1;
        (it.score() - REPETITION_PENALTY * *earlier, it)
    };
    let mut ranked: Vec<_> = sorted.iter().map(rank).collect();
    sort::by_key(&mut ranked, |(score, _)| -score);
    let (mut chosen, mut lines) = (Vec::new(), 0);
    for (score, exchange) in ranked {
        let first = exchange.messages[0];
        let chars = (first.key.name.len() + first.fields.len()).min(TEXT_CHARS_MAX);
        let total = lines + chars / LINE_CHARS + 1 + usize::from(first.is_late && first.is_edited);
        let length = FILLS.iter().find(|it| score >= it.0).map(|it| it.1);
        if length.is_some_and(|it| total <= it.saturating_sub(fixed).max(EXCHANGE_LINES_MIN)) {
            chosen.push(exchange);
            lines = total;
        }
    }
    if chosen.is_empty() {
        // Without replays or a proof nothing may stand out, but the latest messages still help.
        chosen.extend(sorted.iter().filter(|it| it.is_needed.is_none()).take(FALLBACK_EXCHANGES));
        lines = chosen.len();
    }
    (chosen, lines)
}

/// Returns the findings, the claims that they contradict, and the changes of state.
fn node_steps(events: &Events) -> Vec<Placed> {
    let changes = events.state.notable();
    let mut changes: Vec<_> =
        changes.filter(|(_, it)| events.precedes_violation(&it.node, it.at.t)).collect();
    sort::by_key(&mut changes, |(kind, remark)| (*kind, remark.at));
    let changes = changes.into_iter().rev().take(CHANGES_MAX).map(|(_, remark)| remark);
    let mut seen = SortedSet::new();
    let findings = events.findings.iter().filter(|it| seen.insert(&it.text)).take(FINDINGS_MAX);
    let states = changes.chain(&events.claims).map(|it| remark_step(events, it, StepKind::State));
    states.chain(findings.map(|it| remark_step(events, it, StepKind::Finding))).collect()
}

/// Returns the operations of the proof, and a few others: all of them in a short run, or else those
/// that have led to a chosen message.
fn choose_operations<'a>(events: &'a Events, chosen: &[&Exchange<'_>]) -> Vec<&'a Operation> {
    let (mut shown, others): (Vec<_>, Vec<_>) =
        events.operations.iter().partition(|(_, it)| it.is_proof);
    let mut others: Vec<_> = others.into_iter().filter(|(_, it)| !it.is_final).collect();
    if others.len() > OTHER_OPERATIONS_MAX {
        let origins = chosen.iter().filter_map(|it| it.messages[0].origin);
        let origins: SortedSet<u64> = origins.map(|it| it.operation).collect();
        others.retain(|(index, _)| origins.contains(index));
    }
    shown.extend(others.into_iter().rev().take(OTHER_OPERATIONS_MAX));
    shown.into_iter().map(|(_, operation)| operation).collect()
}

/// An operation takes one step, unless one of the `others` lies between its request and its result.
fn operation_steps(
    events: &Events,
    operations: &[&Operation],
    others: &SortedSet<u64>,
) -> Vec<Placed> {
    let mut steps = Vec::new();
    for operation in operations {
        let Operation { client, node, invoked, request, completion, is_proof, .. } = operation;
        let [arrival, last_input] = inputs::of_operation(events, operation);
        let asking = |text: &str| {
            let actors = format!("{client} → {node}");
            with_input(step(*invoked, StepKind::Client, actors, text), arrival.clone())
        };

        let request = &truncate(request, OPERATION_CHARS_MAX);
        let Some((at, stage, result)) = completion else {
            steps.push(asking(request));
            continue;
        };
        let outcome = match stage.as_str() {
            "ok" => "ok",
            "fail" => "failed",
            _ => "unknown outcome",
        };
        if others.range(invoked.e..at.e).next().is_none() {
            let result = truncate(result, OPERATION_CHARS_MAX);
            steps.push(asking(&format!("{result} ({outcome})")));
        } else if *is_proof && stage != "info" {
            let (actors, result) =
                (format!("{node} → {client}"), truncate(result, RESULT_CHARS_MAX));
            steps.push(asking(request));
            let response = step(*at, StepKind::Client, actors, &format!("{outcome}: {result}"));
            steps.push(with_input(response, last_input));
        } else {
            steps.push(asking(request));
        }
    }
    steps
}

/// Returns the steps for [`Operation::deciding_messages`], under the names that the node knows.
fn deciding_steps(events: &Events, operation: &Operation) -> Vec<Placed> {
    let Operation { client, node, deciding_messages, .. } = operation;
    let messages = deciding_messages.iter().filter_map(|line| events.messages.get(line));
    let to_step = |message: &Message| {
        let [from, to] = if message.key.to == *node { [client, node] } else { [node, client] };
        let text = format!("{} {}", message.key.name, message.fields);
        let text = truncate(&text, TEXT_CHARS_MAX);
        let placed = step(message.sent, StepKind::Message, format!("{from} → {to}"), &text);
        with_input(placed, events.node_inputs.of_message(message))
    };
    messages.map(to_step).collect()
}

/// Returns the faults, except those that ended before `first_us` if there are too many.
fn fault_steps(events: &Events, first_us: u64) -> Vec<Placed> {
    let operations = events.operations.values().filter(|it| !it.is_final).count();
    let limit = if operations <= SHRUNK_OPERATIONS_MAX { SHRUNK_FAULTS_MAX } else { FAULTS_MAX };

    let is_relevant = |fault: &&Fault| {
        events.faults.len() <= limit || fault.end.is_none_or(|end| end.t >= first_us)
    };
    let mut faults: Vec<_> = events.faults.iter().filter(is_relevant).collect();
    sort::by_key(&mut faults, |fault| (is_crash(fault), fault.begin));
    let describe = |it: &Fault| step(it.begin, StepKind::Fault, String::new(), &describe_fault(it));
    faults.into_iter().rev().take(limit).map(describe).collect()
}

pub(super) fn is_crash(fault: &Fault) -> bool {
    matches!(fault.what.as_str(), "kill" | "kill-between-writes" | "torn-write")
}

pub(super) fn describe_fault(
    fault @ Fault { what, targets, settings, begin, end, .. }: &Fault,
) -> String {
    let power = if settings["power"] == true { " by a power loss" } else { "" };
    let how =
        match (what.as_str(), settings["after"].as_u64().filter(|_| settings["point"].is_null())) {
            ("kill-between-writes", Some(count)) if settings["on_restart"] == true => {
                format!("{power} after file operation {count} of its restart")
            }
            ("kill-between-writes", Some(count)) => {
                format!("{power} after file operation {count} of a step")
            }
            ("kill-between-writes", None) if settings["sent"].is_string() => {
                format!("{power} between a send and a file operation")
            }
            ("kill-between-writes", None) => {
                format!("{power} after one of its next file operations")
            }
            ("torn-write", _) => " in the middle of a write".to_owned(),
            _ => power.to_owned(),
        };
    // A command has the name that the cluster file gives it.
    let what = settings["name"].as_str().filter(|_| what == "command").unwrap_or(what);
    match (is_crash(fault), end.map(|end| seconds(end.t))) {
        (true, Some(end)) if end == seconds(begin.t) => format!("restart {targets}{how}"),
        (true, Some(end)) => format!("kill {targets}{how} until {end}"),
        (true, None) => format!("kill {targets}{how}"),
        (false, Some(end)) => format!("{what} {targets} until {end}"),
        (false, None) => format!("{what} {targets}"),
    }
}

/// The first sends of one sender in an exchange, or of several if nothing lies between them.
struct Burst<'a> {
    exchange: usize,
    messages: Vec<&'a Message>,
}

fn message_steps(
    events: &Events,
    chosen: &[&Exchange<'_>],
    others: &SortedSet<u64>,
    redelivery_line: Option<u64>,
) -> Vec<Placed> {
    let mut firsts: SortedMap<u64, (usize, &Message)> = SortedMap::new();
    for (index, exchange) in chosen.iter().enumerate() {
        let mut links = SortedSet::new();
        let senders: SortedSet<_> =
            exchange.messages.iter().filter(|it| it.is_ancestor).map(|it| &it.key.from).collect();
        let matters = |it: &&&Message| {
            let is_missed = it.is_lost && exchange.serves_proof;
            senders.is_empty() || senders.contains(&it.key.from) || is_missed
        };
        let is_new =
            |it: &&&Message| links.insert((it.key.from.clone(), it.key.to.clone(), it.is_lost));
        let new = exchange.messages.iter().filter(matters).filter(is_new);
        firsts.extend(new.map(|message| (message.sent.e, (index, *message))));
    }
    let (mut bursts, mut previous): (Vec<Burst<'_>>, u64) = (Vec::new(), 0);
    for (line, (exchange, message)) in &firsts {
        let is_adjacent = others.range(previous..*line).next().is_none();
        let is_same_step = |it: &Burst<'_>| {
            let last = it.messages[it.messages.len() - 1];
            (&last.key.from, last.sent.t) == (&message.key.from, message.sent.t)
        };
        let latest = bursts.len().saturating_sub(1);
        let joined = bursts.iter_mut().enumerate().rev().find(|(index, it)| {
            let is_alike = it.messages.iter().all(|other| other.is_lost == message.is_lost);
            let continues = *index == latest && is_adjacent && is_alike;
            it.exchange == *exchange && (is_same_step(it) || continues)
        });
        match joined {
            Some((_, burst)) => burst.messages.push(message),
            None => bursts.push(Burst { exchange: *exchange, messages: vec![message] }),
        }
        previous = *line;
    }
    let all: Vec<&Message> = firsts.values().map(|it| it.1).collect();
    let arrivals = all.iter().filter_map(|message| arrival_step(events, message, &all));
    let to_step = |burst: &Burst<'_>| {
        let (line, mut step) = burst_step(events, burst, chosen[burst.exchange]);
        if let Some(again) = burst.messages.iter().find(|it| Some(it.sent.e) == redelivery_line) {
            step.text.push_str(&format!(" (reaches {} again)", again.key.to));
            step.input = events.node_inputs.of_message(again);
        }
        (line, step)
    };
    bursts.iter().map(to_step).chain(arrivals).collect()
}

fn burst_step(
    events: &Events,
    Burst { messages, .. }: &Burst<'_>,
    exchange: &Exchange<'_>,
) -> Placed {
    let first = messages[0];
    let senders: SortedSet<&str> = messages.iter().map(|it| &*it.key.from).collect();
    let recipients = |is_lost| -> SortedSet<&str> {
        messages.iter().filter(|it| it.is_lost == is_lost).map(|it| &*it.key.to).collect()
    };
    let list = |names: &SortedSet<&str>, implied: &SortedSet<&str>| {
        let text = Vec::from_iter(names.iter().copied()).join(" ");
        let is_all = events.nodes.iter().all(|it| names.contains(&**it) || implied.contains(&**it));
        match names.len() {
            3.. if is_all => "all".to_owned(),
            count @ 2.. if text.len() > NAMES_CHARS_MAX => format!("{count} nodes"),
            _ => text,
        }
    };
    let mut actors = list(&senders, &SortedSet::new());
    for (arrow, names) in [('→', recipients(false)), ('↛', recipients(true))] {
        actors.extend((!names.is_empty()).then(|| format!(" {arrow} {}", list(&names, &senders))));
    }
    if messages.len() > 1
        && messages.windows(2).all(|it| {
            it[0].key.to == it[1].key.from && it[1].key.to != it[1].key.from && !it[1].is_lost
        })
    {
        let hops = messages.iter().map(|it| &*it.key.to);
        actors = Vec::from_iter([&*first.key.from].into_iter().chain(hops)).join(" → ");
    }
    let mut text = format!("{} {}", first.key.name, first.fields).trim_end().to_owned();
    let is_on_link =
        |it: &&&Message| (&it.key.from, &it.key.to) == (&first.key.from, &first.key.to);
    let (times, is_lost) =
        (exchange.messages.iter().filter(is_on_link).count(), recipients(false).is_empty());
    text.extend((times > 1).then(|| format!(" ({times} times)")));
    if first.is_late && first.is_edited && !first.is_lost && first.received.is_none() {
        text.push_str(" (delayed until after the violation)");
    }

    let (line, mut shown) = match first.received.filter(|_| first.key.is_copy) {
        Some(at) => step(at, StepKind::Fault, actors, &format!("a copy of {text}")),
        // The fault that loses a message must precede it.
        None if is_lost => step(first.lost.unwrap_or(first.sent), StepKind::Lost, actors, &text),
        None => step(first.sent, StepKind::Message, actors, &text),
    };
    if exchange.is_needed == Some(true) && !is_lost {
        shown.needed = exchange.keys();
    }

    // Of several recipients, the one at which the violation shows is the most likely to matter.
    let is_witness = |node: &str| events.witness.as_deref() == Some(node);
    let main =
        messages.iter().min_by_key(|it| (!it.is_ancestor, it.is_lost, !is_witness(&it.key.to)));
    shown.input = main.and_then(|it| events.node_inputs.of_message(it));
    (line, shown)
}

/// Returns a step for the arrival of a message, if that is late, is overtaken by a similar message,
/// or follows a restart of the recipient.
fn arrival_step(events: &Events, message: &Message, shown: &[&Message]) -> Option<Placed> {
    let (Message { key, sent, .. }, at) =
        (message, message.received.filter(|_| !message.key.is_copy)?);
    let overtakes = |it: &&&Message| {
        (&it.key.to, &it.key.name) == (&key.to, &key.name)
            && it.fields != message.fields
            && it.sent > *sent
            && it.received.is_some_and(|other| other < at)
    };
    let is_restart = |fault: &Fault| {
        is_crash(fault)
            && (*sent..at).contains(&fault.begin)
            && fault.targets.split(' ').any(|name| name == key.to)
    };
    let earlier = format!("the {} of {}", key.name, seconds(sent.t));
    let late = || format!("{earlier} arrives {} ms late", (at.t - sent.t) / 1_000);
    // A random delay is worth a step only if the recipient serves the proof in the meantime.
    let intervenes =
        |it: &Operation| it.is_proof && it.node == key.to && (*sent..at).contains(&it.invoked);

    let text = match () {
        () if message.is_late && message.is_edited => late(),
        () if shown.iter().any(|it| overtakes(&it)) => {
            format!("{} {} arrives after a later one", key.name, message.fields)
        }
        () if events.faults.iter().any(is_restart) => {
            format!("{earlier} arrives after the restart")
        }
        () if message.is_late && events.operations.values().any(intervenes) => late(),
        () => return None,
    };
    let placed = step(at, StepKind::Fault, format!("{} → {}", key.from, key.to), &text);
    Some(with_input(placed, events.node_inputs.of_message(message)))
}
