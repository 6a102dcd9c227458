//! `crawl`: a crawler builds a thesaurus from a generated web (lesson 34).
//!
//! The only node with clients is `squall learn fixture web`. It serves that web, starts the crawl,
//! and finally returns its own access log together with the crawler's graph.

mod check;
pub mod web;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::json;
use squall_node::Random;
use squall_workload::{Body, Descriptor, Function, Machine, Request, Turn, Workload, typed_field};

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor::new(&CRAWL, &[]);

static CRAWL: Workload = Workload {
    name: "crawl",
    help: "a crawler fetches every allowed page of a generated web, within its rate limits",
    functions: &[
        Function { name: "progress", is_idempotent: true },
        Function { name: "result", is_idempotent: true },
    ],
    has_final: true,
    shows_progress: false,
    keeps_client: false,
    concurrency_per_node: 1,
    timeout_ms: None,
    machine: |_| Box::new(Observer),
    check: check::check,
    figures: &["repeated-fetches", "crawl-seconds"],
    options: &[],
    promise: "the crawler obeys robots.txt and its rate limits, and finds every word's synonyms",
    rpcs: "progress {} -> progress_ok {\"requests\":int}; result {} -> result_ok \
           {\"graph\":{str:[str]},\"visits\":[[int,str,int]]}. squall learn fixture web answers \
           both",
};

/// A line of the web's access log: the time of arrival in microseconds, the URL and the status.
pub type Visit = (u64, String, u16);

/// The value of a `result` operation.
#[derive(Deserialize, Serialize)]
struct Crawl {
    graph: Vec<(String, Vec<String>)>,
    visits: Vec<Visit>,
}

#[derive(Clone)]
struct Observer;

impl Machine for Observer {
    fn next(&mut self, at: Turn, _random: &mut Random) -> Option<Request> {
        (!at.is_down).then(|| Request::without_fields("progress"))
    }

    fn last(&mut self, _at: Turn) -> Option<Request> {
        Some(Request::without_fields("result"))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        if request.f == "progress" {
            return typed_field::<u64>(reply, "requests", "an integer").map(|it| it.to_string());
        }
        let graph: BTreeMap<_, _> = typed_field(reply, "graph", "a map from words to lists")?;
        let visits = typed_field(reply, "visits", "a list of [time, url, status]")?;
        Ok(json!(Crawl { graph: graph.into_iter().collect(), visits }).to_string())
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(self.clone())
    }
}
