//! The requests outside the history: those that show that a cluster is ready and empty, and those
//! that show that it still accepts writes at the end. `read_back.rs` looks for those writes.

use std::cell::RefCell;
use std::time::Duration;

use serde_json::Value;
use squall_clients::{HttpStatus, SendOutcome, Session};
use squall_collections::SortedMap;
use squall_node::{Refusal, code};
use squall_terminal::stop;
use squall_workload::{ProbeRequests, Request};
use squall_world::Finding;
use squall_world::real::{FOLLOWER_DOWN, REFUSES_WRITES};
use tokio::time::{Instant, sleep, timeout};

use crate::new_finding;
use crate::sessions::{Connector, PORT_POLL_INTERVAL, timeout_refusal};
use crate::waits::Wait;

/// How long a node must refuse requests that another one serves before it counts as a follower.
const FOLLOWER_GRACE: Duration = Duration::from_secs(3);
/// After this time, every other round of a final write has its original numbers, since those that
/// follow the load's may belong to initial data.
const RENUMBERED_ONLY_TIME: Duration = Duration::from_secs(5);

/// The outcome of a node's latest probe.
#[derive(Clone, Debug)]
pub(crate) enum Readiness {
    /// Holds the fields of the response.
    Serving(Value),
    /// The node responded with this error, and with this status if the client uses a mapping.
    Refusing(String, Option<HttpStatus>),
    /// The node did not respond, or the client found that the cluster is still forming.
    Starting(String),
}

impl Readiness {
    pub(crate) const fn status(&self) -> Option<&HttpStatus> {
        match self {
            Self::Refusing(_, status) => status.as_ref(),
            Self::Serving(_) | Self::Starting(_) => None,
        }
    }

    /// Returns whether the response is typical of an application that serves only browsers.
    pub(crate) fn may_need_browser(&self) -> bool {
        self.status().is_some_and(|status| {
            status.follows_redirect
                || matches!(status.code, 301..=303 | 307 | 308 | 400 | 401 | 403)
        })
    }
}

impl Connector {
    pub(crate) async fn send(
        &self,
        session: &mut dyn Session,
        request: &Request,
    ) -> Result<Value, Refusal> {
        // A server may deduplicate requests by their ids.
        self.probe_count.update(|count| count + 1);
        let body = serde_json::from_str(&request.body(self.probe_count.get())).unwrap_or_default();
        self.send_body(session, body).await
    }

    pub(crate) async fn send_body(
        &self,
        session: &mut dyn Session,
        mut body: Value,
    ) -> Result<Value, Refusal> {
        self.add_request_id("c0", &mut body);
        let response = async {
            match session.send(&body).await? {
                SendOutcome::Done(fields) => Ok(fields),
                SendOutcome::Pipelined(response) => response.await,
            }
        };
        timeout(self.config.rpc_timeout(), response).await.unwrap_or(Err(timeout_refusal()))
    }

    async fn probe_readiness(&self, node: usize, request: Option<&Request>) -> Readiness {
        let mut session = self.new_session(node, "c0");
        let request = request.filter(|request| self.nodes_for(request.f).contains(&node));
        let prepared = timeout(self.config.rpc_timeout(), session.prepare()).await;
        let response = match (prepared.unwrap_or(Err(timeout_refusal())), request) {
            (Err(error), _) => return Readiness::Starting(error.text),
            (Ok(()), Some(request)) => self.send(&mut *session, request).await,
            (Ok(()), None) => Ok(Value::Null),
        };
        match response {
            Ok(fields) => Readiness::Serving(fields),
            Err(it) if it.is_state_error() || it.code == code::NOT_YET => {
                Readiness::Serving(Value::Null)
            }
            Err(error) if error.code == code::TIMEOUT => Readiness::Starting(error.text),
            Err(error) => Readiness::Refusing(error.text, session.take_status()),
        }
    }

    /// Repeats a harmless request until every node serves it, or is a follower that refuses it.
    pub(crate) async fn await_readiness(
        &self,
        request: Option<&Request>,
        states: &RefCell<SortedMap<usize, Readiness>>,
    ) {
        let (file, mut served_at) = (&self.config.file, None);
        let grace = FOLLOWER_GRACE.min(self.config.init_timeout() / 2);
        let mut wait = Wait::begin("the servers to respond");
        loop {
            for node in self.client_facing_nodes() {
                if !matches!(states.borrow().get(&node), Some(Readiness::Serving(_))) {
                    let state = self.probe_readiness(node, request).await;
                    states.borrow_mut().insert(node, state);
                }
            }
            let states = states.borrow().clone();
            let servers = || states.iter().filter(|(_, it)| matches!(it, Readiness::Serving(_)));
            served_at = served_at.or(servers().next().map(|_| Instant::now()));
            let is_ready = |(node, state): (&usize, &Readiness)| match state {
                Readiness::Serving(_) => true,
                Readiness::Refusing(..) => {
                    served_at.is_some_and(|at| at.elapsed() >= grace)
                        && servers().any(|(server, _)| file.are_peers(*node, *server))
                }
                Readiness::Starting(_) => false,
            };
            if states.iter().all(is_ready) {
                return;
            }
            if let Some((node, _)) = states.iter().find(|it| !is_ready(*it)) {
                let name = &file.nodes[*node].machine.name;
                wait.update(format!("{name} to serve {}", request.map_or("clients", |it| it.f)));
            }
            sleep(2 * PORT_POLL_INTERVAL).await;
        }
    }

    /// Returns a response that contains the data of an earlier run, given a node's first response.
    pub(crate) async fn find_leftover_data(
        &self,
        node: usize,
        first: Value,
        probes: &ProbeRequests,
    ) -> Option<Value> {
        let mut responses = vec![first];
        for read in &probes.reads {
            responses.extend(self.send(&mut *self.new_session(node, "c0"), read).await);
        }
        responses.into_iter().find(probes.has_data)
    }

    /// Has some node serve each write. Returns whether each took effect, and sets `delay` to how
    /// long the first one was refused.
    ///
    /// # Errors
    /// Fails with a finding if one is still refused after the start-up timeout.
    #[allow(clippy::result_large_err, reason = "it returns once in a run")]
    pub(crate) async fn retry_final_writes(
        &self,
        writes: &[Request],
        delay: &mut Duration,
    ) -> Result<Vec<bool>, Finding> {
        let (mut accepted, mut turn) = (Vec::new(), 0);
        let begun = Instant::now();
        let is_custom = !self.config.file.operations.is_empty();
        let _wait = Wait::begin("the final writes to succeed");

        // Such writes are unlikely to succeed, and an application's error pages can be expensive.
        let backs_off = self.config.plan.events.is_empty()
            && self.errors.has_only_rejected_writes(&self.config.file.operations);
        for write in writes {
            let mut pause = 5 * PORT_POLL_INTERVAL;
            let renumbered = self.numbering.renumber(&self.config.file.operations, write);
            let targets = self.nodes_for(write.f);
            let deadline = Instant::now() + self.config.init_timeout();
            loop {
                let node = targets[turn % targets.len()];
                let is_original =
                    begun.elapsed() >= RENUMBERED_ONLY_TIME && turn / targets.len() % 2 == 1;
                let write = if is_original { write } else { &renumbered };
                let error = match self.send(&mut *self.new_session(node, "c0"), write).await {
                    Ok(_) => break accepted.push(true),
                    // A full queue or an empty account is a regular result.
                    Err(it) if it.code == code::PRECONDITION_FAILED => break accepted.push(false),
                    Err(it) if is_custom && (it.is_state_error() || it.code == code::NOT_YET) => {
                        break accepted.push(false);
                    }
                    Err(error) => error.text,
                };
                turn += 1;
                if turn % targets.len() != 0 {
                    continue;
                } else if Instant::now() >= deadline || stop::is_requested() {
                    let what = format!("no {} succeeded after the final reads: {error}", write.f);
                    let help = match is_custom {
                        true => "if that is a regular refusal, have the client report it as one",
                        false => "the cluster has become read-only, or has lost a shard",
                    };
                    let name = self.config.plan.nodes[node].clone();
                    return Err(new_finding(REFUSES_WRITES, name, what, String::new(), help));
                }
                sleep(pause).await;
                if backs_off {
                    pause = (2 * pause).min(deadline.saturating_duration_since(Instant::now()));
                }
                if accepted.is_empty() {
                    *delay = begun.elapsed();
                }
            }
        }
        Ok(accepted)
    }

    /// Checks that the nodes are back, if some cannot show that by serving a final read.
    pub(crate) async fn find_closed_port(&self) -> Option<Finding> {
        let plan = &self.config.plan;
        for node in self
            .client_facing_nodes()
            .into_iter()
            .filter(|it| !plan.may_lose_node(&plan.nodes[*it]))
        {
            if timeout(self.config.init_timeout(), self.wait_for_port(node)).await.is_err() {
                let name = plan.nodes[node].clone();
                let what = format!("{name} accepted no connection after the last fault");
                return Some(new_finding(FOLLOWER_DOWN, name, what, String::new(), "read its log"));
            }
        }
        None
    }
}
