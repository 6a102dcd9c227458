//! `stream`: the nodes sum events in windows of event time, exactly once.

mod check;
mod client;
mod node;
mod operator;
mod rules;

use serde_json::json;
use squall_history::Value;
use squall_workload::manual::ManualFunctions;
use squall_workload::{
    BuiltInNode, Descriptor, Request, built_in, from_history_value, handler_launcher,
};

use self::check::{Event, WindowTotals};

/// The length of a window, in milliseconds of event time.
const WINDOW_MS: u64 = 1_000;
/// The watermark trails the largest event time by this much.
const LATENESS_MS: u64 = 1_000;

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    manual: ManualFunctions::new(
        &[("event", &["number", "number"]), ("windows", &[])],
        |f, args| match args {
            [time, amount] => Request::from_map(f, &json!({ "time": time, "amount": amount })),
            _ => client::windows_request(0),
        },
    ),
    wording: describe_operation,
    ..Descriptor::new(&client::STREAM, NODES)
};

const NODES: &[BuiltInNode] = &[BuiltInNode {
    rules: rules::ALL,
    ..built_in!(
        "stream",
        "stream",
        "logs its clients' events, and sums all logs with watermarks and checkpoints",
        |args| node::Stream::new(args).map(handler_launcher)
    )
}];

/// Returns the number of windows that may be closed once an event with this time has been seen.
const fn closable_windows(time_ms: u64) -> u64 {
    time_ms.saturating_sub(LATENESS_MS) / WINDOW_MS
}

fn describe_operation(f: &str, value: &Value) -> Option<String> {
    match f {
        "event" => from_history_value(value).map(|event: Event| {
            let late = if event.is_late() { ", which was late" } else { "" };
            format!("sent {} for time {}{late}", event.amount, event.time)
        }),
        "windows" => from_history_value(value)
            .map(|WindowTotals { from, totals }| format!("read {totals:?} from window {from} on")),
        _ => None,
    }
}
