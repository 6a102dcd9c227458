//! The queue as `squall run` sees it.

mod load;
mod panel;
mod requests;
mod worker;

use std::env;

use crate::beanstalk::Limits;
use crate::http::Settings;
use crate::server::{Http, serve_with};
use squall_tcp::Handle;
use squall_view::wording::format_truncated;

use self::requests::TaskRequest;

use squall_cluster::Failure;
use squall_cluster::stop;
use squall_cluster::{ClientProfile, Descriptor, Endpoint, StartConfig, serve_failure};

/// The system's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    clients: ClientProfile {
        functions: &[("enqueue", &["type", "payload"]), ("look", &["task"])],
        parse: TaskRequest::parse,
        load: Some(load::start_clients),
        // No default load, since it would distort the user's task counts.
        page_rate: 0,
        things: "tasks",
        example: "put 100, kill worker-2, load 12",
        hint: "add 100 tasks, then kill a worker.",
        wording: describe_operation,
        ..ClientProfile::EXTERNAL
    },
    panel: Some(panel::PANEL),
    worker: Some(worker::run_worker),
    setup: Some(|port| {
        let task = r#"{"type":"email","payload":"hello"}"#;
        format!(
            "Add a task for your own workers (squall new python worker):\n\n  curl \
             http://127.0.0.1:{port}/task -d '{task}'\n"
        )
    }),
    ..Descriptor::new(
        "queue",
        "a work queue over HTTP and the beanstalk protocol",
        ENDPOINTS,
        serve,
    )
};

const ENDPOINTS: &[Endpoint] = &[
    Endpoint::http(3_000),
    Endpoint {
        protocol: "beanstalk",
        port: 11_300,
        client: "beanstalk ",
        has_passwords: false,
        is_extra: false,
    },
];

fn describe_operation(f: &str, value: &squall_history::Value) -> Option<String> {
    let (id, detail) = value.as_pair()?;
    let (id, detail) = (format_truncated(id), format_truncated(detail));
    Some(if f == "enqueue" {
        format!("added {id} ({detail})")
    } else {
        format!("saw that {id} is {detail}")
    })
}

/// Reads the size of the largest beanstalkd job.
fn read_job_size() -> Result<u32, Failure> {
    /// A job must fit in a log entry, and in a page of a listing.
    const JOB_BYTES_MAX: u32 = 4 << 20;
    let Some(text) = env::var_os("MAX_JOB_BYTES") else { return Ok(Limits::default().job_bytes) };
    let text = text.to_string_lossy();
    text.trim().parse().ok().filter(|bytes| (1..=JOB_BYTES_MAX).contains(bytes)).ok_or_else(|| {
        Failure::configuration(format!(
            "MAX_JOB_BYTES={text}: expected a number from 1 to {JOB_BYTES_MAX}"
        ))
    })
}

/// Runs a member.
fn serve(start: StartConfig, ready: &mut dyn FnMut(Handle)) -> Result<(), Failure> {
    let settings = Settings::read(|name| env::var(name).ok()).map_err(Failure::configuration)?;
    let http = Http { address: start.doors[0], settings, entry: start.entry };
    let job_bytes = read_job_size()?;
    let mut options = start.options;
    let beanstalk = start.doors.get(1).map(|address| {
        options.clients = *address;
        Limits { waiting: settings.waiting_max, bytes: settings.bytes_max, job_bytes }
    });
    serve_with(options, beanstalk, http, stop::flag(), ready).map_err(serve_failure)
}
