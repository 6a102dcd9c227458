//! Adds the HTTP traffic of real servers to a trace.

use serde_json::{Value, json};
use squall_servers::HttpMessage;

use crate::simulation::observer::{OUTSIDE_PROCESS, TraceBuffer};

impl TraceBuffer {
    /// Adds the lines for a message between real servers, which the World does not see.
    pub(super) fn add_http_message(&self, message: &HttpMessage, nodes: &[String], t: u64) {
        let (src, dest, e) = (&nodes[message.src], &nodes[message.dest], u64::MAX);
        if let Some(request) = &message.request {
            return self.add_http_exchange((request, message), dest, t);
        }
        let mut send = json!({ "e": e, "t": t, "k": "send", "a": src, "to": dest });
        send["name"] = message.name.as_str().into();
        send["body"] = message.body.as_object().cloned().unwrap_or_default().into();
        let lines = if message.is_blocked {
            send["fate"] = "cut".into();
            format!("{send}\n")
        } else {
            send["due"] = t.into();
            format!("{send}\n{}\n", json!({ "e": e, "t": t, "k": "recv", "a": dest, "of": e }))
        };
        self.append(lines.as_bytes());
    }

    /// Adds a request from another program, such as the user's `curl`, as an operation by hand.
    fn add_http_exchange(
        &self,
        ((name, body), response): (&(String, Value), &HttpMessage),
        node: &str,
        t: u64,
    ) {
        let mut line = json!({
            "e": u64::MAX, "t": t, "k": "op", "a": "outside", "to": node, "do": "invoke",
            "process": OUTSIDE_PROCESS, "f": name, "value": body.as_object(),
        });
        let invocation = format!("{line}\n");
        let content = Some(&response.body).filter(|it| !it.is_null()).map(|it| format!(" {it}"));
        line["value"] = format!("→ {}{}", response.name, content.unwrap_or_default()).into();
        line["do"] = match response.name.chars().next() {
            Some('4') => "fail",
            Some('5') => "info",
            _ => "ok",
        }
        .into();
        let lines = format!("{invocation}{line}\n");
        self.append(lines.as_bytes());
    }
}
