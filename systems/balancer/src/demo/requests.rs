//! The requests of the page and the terminal, and the background load.

use std::net::SocketAddr;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use squall_cluster::load::{Clients, RETRY_DELAY, Tally};
use squall_cluster::{Client, ClientProfile, Request, RequestOutcome, WebRequest};

use super::backend::{DELAY_MS_MAX, DELAY_PATH};

pub(super) const CLIENTS: ClientProfile = ClientProfile {
    functions: &[("get", &["key"]), ("slow", &["milliseconds"])],
    parse,
    load: Some(|cluster, pacer| {
        let tally = Arc::new(Tally::new(cluster, pacer, "every response belongs to its request"));
        tally.start_clients(|| {
            let tally = Arc::clone(&tally);
            move |user: &mut _, slot| Load::send_get(&tally, user, slot)
        });
        Arc::new(Load(tally))
    }),
    page_rate: 15,
    things: "requests",
    example: "load 15, slow 1000 at b1, kill b2, start b2, get x at lb",
    hint: "slow down or kill a back end.",
    wording: |f, value| match f {
        "slow" => Some(format!("set the delay to {} ms", value.as_int()?)),
        _ => {
            let text = |name| value.get(name)?.as_text();
            Some(format!("got {} from {}", text("path")?, text("server")?))
        }
    },
    ..ClientProfile::EXTERNAL
};

/// The number of paths that the load requests.
const PATH_COUNT: u64 = 100;

#[derive(Debug)]
enum DemoRequest {
    Get(String),
    SetDelay(u64),
}

fn parse(f: &str, args: &[String]) -> Result<Box<dyn Request>, String> {
    match (f, args) {
        ("get", [key]) => {
            Ok(Box::new(DemoRequest::Get(format!("/{}", key.trim_start_matches('/')))))
        }
        (_, [ms]) => match ms.trim_end_matches("ms").parse() {
            Ok(ms @ ..=DELAY_MS_MAX) => Ok(Box::new(DemoRequest::SetDelay(ms))),
            _ => Err(format!("expected up to {DELAY_MS_MAX} milliseconds, as in: slow 1000 at b1")),
        },
        _ => Err("try: get x at lb, or slow 1000 at b1".to_owned()),
    }
}

impl Request for DemoRequest {
    fn ask(&self, at: SocketAddr, timeout: Duration) -> RequestOutcome {
        self.ask_by(&mut Client::new(vec![format!("http://{at}")]), timeout)
    }

    fn event(&self, found: Option<&str>) -> (&'static str, Value) {
        match self {
            Self::Get(path) => {
                let response = found.and_then(|body| body.parse().ok());
                ("get", response.unwrap_or_else(|| json!(path)))
            }
            Self::SetDelay(ms) => ("slow", json!(ms)),
        }
    }
}

impl WebRequest for DemoRequest {
    fn ask_by(&self, client: &mut Client, timeout: Duration) -> RequestOutcome {
        let reply = match self {
            Self::Get(path) => client.request(path, None, timeout),
            Self::SetDelay(ms) => client.request(DELAY_PATH, Some(&json!(ms)), timeout),
        };
        RequestOutcome::from_reply(reply, false, |body| Some(body.to_string()))
    }
}

#[derive(Debug)]
struct Load(Arc<Tally>);

impl Load {
    fn send_get(
        tally: &Tally,
        user: &mut squall_cluster::load::User,
        slot: squall_cluster::load::Slot,
    ) {
        let path = format!("/{}", slot.number % PATH_COUNT);
        if let RequestOutcome::Done(Some(body)) =
            user.send_write(&DemoRequest::Get(path.clone()), 0, slot)
            && body.parse::<Value>().is_ok_and(|body| body["path"] != path)
        {
            tally.report_losses(&[format!("A request for {path} got the response {body}.")]);
        }
    }
}

impl Clients for Load {
    fn finish(&self) -> bool {
        while self.0.is_busy() {
            thread::sleep(RETRY_DELAY);
        }
        self.0.publish_counts();
        true
    }
}
