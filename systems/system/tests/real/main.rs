//! Tests a member of a small system through its HTTP routes.

#![allow(clippy::unwrap_used, reason = "a test ends where something is not as it set it up")]

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use serde::{Deserialize, Serialize};
use squall_harness::{TIMEOUT, free_address};
use squall_system::axum::routing::{get, post};
use squall_system::axum::{Json, Router};
use squall_system::{ApplyContext, Client, Error, Group, Refusal, System, refuse, serve};
use squall_tcp::{Options, Peer};
use squall_web::AccessControl;

/// An account that cannot be overdrawn.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Account {
    cents: i64,
}

impl System for Account {
    const NAME: &str = "account";
    const PORT: u16 = 0;
    type Command = i64;
    type Answer = i64;

    fn apply(&mut self, _: ApplyContext, change: &i64) -> Result<i64, Refusal> {
        self.cents += change;
        assert!(*change != i64::MIN, "a mistake of the author");
        if self.cents < 0 { refuse("there is not so much") } else { Ok(self.cents) }
    }

    fn routes(group: Group<Self>) -> Router {
        let other = group.clone();
        let change = async move |Json(cents)| Ok::<_, Error>(Json(other.apply(cents).await?));
        let look = async move || Ok::<_, Error>(Json(group.read().await?.cents));
        Router::new().route("/change", post(change)).route("/cents", get(look))
    }
}

/// Runs a single-member group for the duration of the `client` callback.
fn with_member(data: &Path, client: impl FnOnce(&str)) {
    let clients = free_address();
    let members = vec![Peer { name: "n1".to_owned(), address: free_address().to_string() }];
    let options = Options {
        members,
        me: 0,
        clients,
        data: data.to_owned(),
        recovers: false,
        trace: None,
        fail_sync: None,
        remark: |_| {},
    };
    let stop = AtomicBool::new(false);
    thread::scope(|scope| {
        let member =
            scope.spawn(|| serve::<Account>(options, AccessControl::default(), &stop, |_| {}));
        client(&format!("http://{clients}"));
        stop.store(true, Ordering::Relaxed);
        member.join().unwrap().unwrap();
    });
}

/// Sends a request, retrying until the member has started and become the leader.
fn send_request(address: &str, change: Option<i64>) -> (u16, String) {
    let mut client = Client::new(vec![address.to_owned()]);
    let path = if change.is_some() { "/change" } else { "/cents" };
    loop {
        match client.request(path, change.map(Into::into).as_ref(), TIMEOUT) {
            Ok(reply) if reply.status != 503 => return (reply.status, reply.body.to_string()),
            _ => thread::yield_now(),
        }
    }
}

#[test]
fn acknowledged_writes_survive_a_restart() {
    let data = tempfile::tempdir().unwrap();
    with_member(data.path(), |at| {
        assert_eq!(send_request(at, Some(500)), (200, "500".to_owned()));
        let refused = r#"{"error":"there is not so much"}"#.to_owned();
        assert_eq!(send_request(at, Some(-501)), (409, refused));
        assert_eq!(send_request(at, Some(-200)), (200, "300".to_owned()));
        assert_eq!(send_request(at, Some(i64::MIN)).0, 409);
    });
    with_member(data.path(), |at| assert_eq!(send_request(at, None), (200, "300".to_owned())));
}
