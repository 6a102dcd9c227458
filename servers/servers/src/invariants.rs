//! Checks a plan's invariants against the recorded HTTP calls between simulated servers.

use serde_json::{Value, json};
use squall_machines::{Activity, ActivityKind};
use squall_traffic::{Call, Decoder};
use squall_world::Finding;
use squall_world::monitor::{Monitor, MonitorEvent};

use crate::activity::decode_calls;

/// Returns the first violation, and the index of the activity at which it occurred.
pub(crate) fn find_violation(
    monitor: &mut dyn Monitor,
    list: &[Activity],
    nodes: &[String],
) -> Option<(usize, Finding)> {
    let mut events: Vec<Vec<MonitorEvent>> = vec![Vec::new(); list.len()];
    // An invariant that misses one message could blame a node for acting on it.
    let mut decoded = list.len();
    for (id, call) in decode_calls(Decoder::verbatim(), list).iter().enumerate() {
        if call.from.max(call.to) >= nodes.len() {
            continue;
        }
        let request = parse_request(call, id, nodes);
        let response = request.as_ref().and_then(|request| parse_response(call, request));
        let parts = [(Some(&call.request), request), (call.response.as_ref(), response)];
        for (recorded, message) in parts {
            match (recorded, message) {
                (Some(recorded), Some(message)) => {
                    events[recorded.sent].push(MonitorEvent::Send(message.clone()));
                    if let Some(arrived) = recorded.arrived {
                        events[arrived].push(MonitorEvent::Receive(message));
                    }
                }
                (Some(recorded), None) => decoded = decoded.min(recorded.sent),
                (None, _) => {}
            }
        }
    }
    for (index, (activity, mut events)) in list.iter().zip(events).enumerate().take(decoded) {
        if let ActivityKind::Killed(_) = activity.kind {
            events.extend(nodes.get(activity.node).cloned().map(MonitorEvent::Kill));
        }
        let time_ns = activity.at_ms * 1_000_000;
        let observe = |event| monitor.observe(time_ns, event, &mut |_, _| None);
        if let Some(finding) = events.iter().find_map(observe) {
            return Some((index, finding));
        }
    }
    None
}

fn parse_request(call: &Call, id: usize, nodes: &[String]) -> Option<Value> {
    let (method, rest) = call.request.text.as_ref()?.split_once(' ')?;
    let (path, body) = rest.split_once(' ')?;
    Some(json!({
        "id": id, "src": nodes[call.from], "dest": nodes[call.to], "method": method, "path": path,
        "body": parse_body(body),
    }))
}

fn parse_response(call: &Call, request: &Value) -> Option<Value> {
    let text = call.response.as_ref()?.text.as_ref()?;
    let (status, body) = text.split_once(' ').unwrap_or((text, ""));
    Some(json!({
        "src": request["dest"], "dest": request["src"], "status": status.parse::<u16>().ok()?,
        "body": parse_body(body), "request": request,
    }))
}

fn parse_body(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_default()
}
