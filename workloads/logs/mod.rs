//! `logs`: an aggregator collects the lines that applications append to log files (lesson 35).
//!
//! Each node with clients is `squall learn fixture app`. It writes the lines, and forwards searches
//! to the aggregator.

mod check;
pub mod line;

use serde_json::json;
use squall_node::Random;
use squall_workload::{Body, Descriptor, Function, Machine, Request, Turn, Workload, typed_field};

use self::line::{Filter, Line, Row};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor::new(&LOGS, &[]);

static LOGS: Workload = Workload {
    name: "logs",
    help: "a log aggregator stores every line of every host once, and in order",
    functions: &[
        Function { name: "write", is_idempotent: false },
        Function { name: "search", is_idempotent: true },
        Function { name: "read", is_idempotent: true },
    ],
    has_final: true,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |_| Box::new(LogClients { written: 0 }),
    check: check::check,
    figures: &["memory-growth-mb"],
    options: &[],
    promise: "no acknowledged line is lost or duplicated, and each host's lines stay in order",
    rpcs: "write {\"id\":int} -> write_ok {\"growth_mb\":int}; search {\"filter\":{…}} -> \
           search_ok {\"lines\":[[str,int]]}; read {} -> read_ok {\"lines\":[[str,int]]}. squall \
           learn fixture app answers all three",
};

/// One request in this many is a search.
const SEARCH_ONE_IN: u64 = 20;
/// A search covers the time of this many lines, which bounds its cost.
const WINDOW_LINES: u64 = 60;

#[derive(Clone)]
struct LogClients {
    written: u64,
}

impl Machine for LogClients {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        if at.is_down {
            return None;
        } else if random.below(SEARCH_ONE_IN) > 0 {
            self.written += 1;
            return Some(Request::from_map("write", &json!({ "id": self.written })));
        }
        // Aligned windows are searched repeatedly, which shows lines that have vanished.
        let first = random.below(self.written + 1) / WINDOW_LINES * WINDOW_LINES;
        let since_ms = Line(first).time_ms();
        let text = *random.pick(&[None, None, Some("ERROR"), Some("7 x"), Some("error")])?;
        let filter = Filter {
            is_own_host: random.below(2) == 0,
            text: text.map(str::to_owned),
            between_ms: Some((since_ms, since_ms + WINDOW_LINES * line::INTERVAL_MS)),
        };
        Some(Request::from_map("search", &json!({ "filter": filter })))
    }

    fn last(&mut self, _at: Turn) -> Option<Request> {
        let filter = Filter { is_own_host: true, text: None, between_ms: None };
        Some(Request::from_map("read", &json!({ "filter": filter })))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        if request.f == "write" {
            let growth: u64 = typed_field(reply, "growth_mb", "an integer")?;
            return Ok(request.value_with("growth_mb", growth.into()));
        }
        let lines: Vec<Row> = typed_field(reply, "lines", "a list of [host, id]")?;
        Ok(request.value_with("lines", json!(lines)))
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
