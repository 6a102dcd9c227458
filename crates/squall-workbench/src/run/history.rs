//! Converts the records of a run into a history in Maelstrom's form.

use squall_collections::SortedMap;
use squall_history::{Event, History, JsonReader, Kind, Name, Process, Value, to_name};
use squall_world::{End, HistoryRecord, Plan, RecordKind, Report, Stage, faults};

use crate::run::clients::convergence;
use crate::run::errors;

/// Builds the history of a run, including its faults.
pub(crate) fn build_history(plan: &Plan, recorded: &[HistoryRecord], end: &End) -> History {
    let mut history = History::default();
    let mut json = JsonReader::default();
    for entry in recorded {
        match &entry.what {
            RecordKind::Op(op) => {
                let kind = match op.stage {
                    Stage::Invoke => Kind::Invoke,
                    Stage::Ok => Kind::Ok,
                    Stage::Fail => Kind::Fail,
                    Stage::Info => Kind::Info,
                };
                let value = json.read(&*op.value).unwrap_or_default();
                let process = Process::Client(op.process);
                let mut event = Event::new(kind, process, op.f.clone(), value);
                event.time = entry.time_ns;
                event.error = op.error.as_ref().and_then(|text| json.read(&**text).ok());
                event.exception = to_client_exception(event.error.as_ref()).map(Box::new);
                event.other = parse_fields(&mut json, op.fields.as_deref());
                event.is_final = op.is_final;
                event.node =
                    op.node.and_then(|id| plan.nodes.get(id.index()).cloned()).map(Name::from);
                history.push(event);
            }
            RecordKind::Life { .. } | RecordKind::Edited { .. } => {}
            RecordKind::Fault { event, begins, .. } => {
                for value in nemesis_values(plan, *event, *begins) {
                    let names = plan.events[*event].fault().ops;
                    let f = if *begins { names.0 } else { names.1 };
                    let mut event = Event::new(Kind::Info, Process::NEMESIS, f, value);
                    event.time = entry.time_ns;
                    history.push(event);
                }
            }
        }
    }
    if plan.has_servers() {
        convergence::keep_last_round_final(&mut history);
    }
    if *end != End::Done || plan.knobs.clients.safety_only {
        history.mark_interrupted();
    }
    history
}

/// Returns the history as if the run had been cut off before its final reads.
pub(crate) fn without_final_reads(history: &History) -> History {
    let mut history = history.clone();
    history.events.iter_mut().for_each(|event| event.is_final = false);
    history.mark_interrupted();
    history
}

/// Formats the clients' events of a run as JSON lines, for a cluster file's check.
#[must_use]
pub fn format_client_history(plan: &Plan, report: &Report) -> String {
    let (history, mut text) = (build_history(plan, &report.history, &report.end), String::new());
    let events = history.events.iter().filter(|event| event.process.is_client());
    events.for_each(|event| squall_history::jsonl::write_event(event, &mut text));
    text
}

/// Parses the extra fields of an event.
fn parse_fields(json: &mut JsonReader, text: Option<&str>) -> Vec<(Name, Value)> {
    let Some(Ok(Value::Map(fields))) = text.map(|text| json.read(text)) else { return Vec::new() };
    let named = |(key, value): &(Value, Value)| Some((to_name(key.as_text()?), value.clone()));
    fields.iter().filter_map(named).collect()
}

/// Converts a malformed-reply error into a client exception.
fn to_client_exception(error: Option<&Value>) -> Option<Value> {
    let [name, text] = error?.as_list()? else { return None };
    if name.as_text() != Some(errors::MALFORMED_REPLY) {
        return None;
    }
    let class = ("class", Value::str("malformed-reply"));
    Some(Value::record([class, ("message", text.clone())]))
}

/// Returns the values of the two events that Maelstrom records when a fault starts or ends: the
/// invocation and the completion.
fn nemesis_values(plan: &Plan, event: usize, begins: bool) -> [Value; 2] {
    let event = &plan.events[event];
    let fault = event.fault();
    if !begins {
        return [Value::Nil, Value::keyword(fault.ended)];
    }
    let parameters = serde_json::Value::Object(event.parameters.clone());
    let kind = Value::keyword((fault.describe)(&parameters));
    let of = |name: &str| squall_world::node_id(&plan.nodes, name);
    let done = match event.to_action(&of) {
        Ok(faults::FaultAction::Cut(cuts)) => {
            let mut blocked: SortedMap<_, Vec<Value>> = SortedMap::new();
            for (src, dest) in cuts {
                let name = |id: squall_node::ActorId| Value::str(plan.nodes[id.index()].as_str());
                blocked.entry(name(dest)).or_default().push(name(src));
            }
            let map = blocked.into_iter().map(|(node, from)| (node, Value::set(from)));
            Value::list([Value::keyword("isolated"), Value::map(map)])
        }
        Ok(action) => {
            action.nodes().iter().map(|id| Value::str(plan.nodes[id.index()].as_str())).collect()
        }
        Err(_) => Value::Nil,
    };
    [kind, done]
}
