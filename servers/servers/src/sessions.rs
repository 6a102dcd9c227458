//! Runs a session for each of the workload's clients, and returns its responses to the World.

use std::cell::Cell;
use std::path::Path;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use squall_clients::adapter::Adapter;
use squall_clients::{
    MALFORMED_REPLY_CODE, Protocol, REQUEST_ID, SendOutcome, Session, Target, refusal, request_id,
};
use squall_collections::SortedMap;
use squall_config::Error;
use squall_machines::{LaunchSpec, Machines};
use squall_node::{Bytes, Form, Refusal, code};
use squall_workload::Machine;
use squall_world::faults::Property;
use squall_world::{Output, PrintedMessage};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::antithesis::Sdk;
use crate::assertions::Assertions;
use crate::errors::{ErrorWatch, Submission};
use crate::faults::LostResponses;
use crate::file::{ClientChoice, Script};
use crate::host::Mailbox;
use crate::lifecycle::Restarts;
use crate::livelock::Livelock;
use crate::numbering::Numbering;
use crate::queues::JobQueues;
use crate::runtime::{RuntimeConfig, actor_id, finding_output};
use crate::waits::Wait;
use crate::{new_finding, placeholders};

/// How often to try a port that is not open yet.
pub(crate) const PORT_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A server may close a connection that has been idle for this long, just as a request is sent.
const IDLE_TIME_MIN: Duration = Duration::from_millis(500);

/// Creates sessions and responds on their behalf.
#[derive(Clone)]
pub(crate) struct Connector {
    pub(crate) config: Rc<RuntimeConfig>,
    pub(crate) machines: Rc<Machines>,
    pub(crate) mailboxes: Arc<[Mailbox]>,
    pub(crate) queues: Rc<JobQueues>,
    /// The adapter of each node that has one.
    pub(crate) adapters: SortedMap<usize, Rc<Adapter>>,
    pub(crate) tokens: Rc<Cell<u64>>,
    /// The number of requests outside the history so far.
    pub(crate) probe_count: Rc<Cell<u64>>,
    pub(crate) assertions: Rc<Assertions>,
    pub(crate) errors: Rc<ErrorWatch>,
    pub(crate) sdk: Rc<Sdk>,
    pub(crate) lost_responses: Rc<LostResponses>,
    pub(crate) restarts: Rc<Restarts>,
    pub(crate) numbering: Rc<Numbering>,
    /// The reason why the run must end early, once there is one.
    pub(crate) livelock: Rc<Cell<Option<Livelock>>>,
    pub(crate) is_final: bool,
}

pub(crate) struct Sessions {
    connector: Rc<Connector>,
    /// The workload, which knows the responses to requests that the client does not support.
    workload: Box<dyn Machine>,
    /// The requests of each client for each node. A client has a limited number in flight.
    queues: SortedMap<(String, usize), UnboundedSender<(Value, Submission)>>,
}

impl Sessions {
    pub(crate) fn new(connector: Connector, workload: Box<dyn Machine>) -> Self {
        Self { connector: Rc::new(connector), workload, queues: SortedMap::new() }
    }

    pub(crate) fn submit(
        &mut self,
        node: usize,
        client: String,
        mut request: Value,
        history_ns: u64,
    ) {
        let connector = Rc::clone(&self.connector);
        let kind = request["type"].as_str().unwrap_or_default();
        if kind == "init" {
            spawn_local(async move {
                // A grace period does not count toward the time that a server has for its start.
                if connector
                    .config
                    .plan
                    .faults()
                    .any(|fault| fault.has(Property::ReplacesContainer))
                {
                    connector.wait_for_pending_changes(node).await;
                }

                // A server that never comes back is reported after the final requests.
                timeout(connector.config.init_timeout(), connector.wait_for_port(node)).await.ok();
                connector.respond((node, &client), &request, Ok(Value::Null));
            });
        } else if connector.machines.nodes()[node].machine.port.is_none() {
            let error = refusal(code::NOT_SUPPORTED, "this node has no port for clients");
            connector.respond((node, &client), &request, Err(error));
        } else if let Some(fields) = self.workload.assumed_response(kind) {
            let fields = serde_json::from_str(fields).unwrap_or_default();
            connector.respond((node, &client), &request, Ok(fields));
        } else {
            let submission = Submission { at: Instant::now(), history_ns };
            connector.numbering.record(&connector.config.file.operations, &request);
            connector.add_request_id(&client, &mut request);
            let queue = self.queues.entry((client.clone(), node)).or_insert_with(|| {
                let (queue, requests) = unbounded_channel();
                spawn_local(connector.run_client_session(node, client, requests));
                queue
            });
            queue.send((request, submission)).ok();
        }
    }

    pub(crate) fn disconnect(&mut self, client: &str) {
        self.connector.errors.record_disconnect();
        self.queues.retain(|(name, _), _| name != client);
        if let Some(protocol) = self.connector.config.file.client.protocol() {
            protocol.release_client(client);
        }
    }

    /// Closes all connections, so that no final request goes to a server that has been replaced.
    pub(crate) fn begin_final_phase(&mut self) {
        self.connector.errors.record_disconnect();
        self.queues.clear();
        self.connector = Rc::new(Connector { is_final: true, ..Connector::clone(&self.connector) });
    }
}

/// A request in flight. It returns its session with the outcome.
type Exchange = Pin<Box<dyn Future<Output = (Box<dyn Session>, Result<SendOutcome, Refusal>)>>>;

fn begin_exchange(mut session: Box<dyn Session>, request: Rc<Value>) -> Exchange {
    Box::pin(async move {
        let outcome = session.send(&request).await;
        (session, outcome)
    })
}

/// Joins words to a shell command. Each gets single quotes, which also keeps placeholders whole.
pub(crate) fn quote_words(words: &[&str]) -> String {
    let quoted = words.iter().map(|word| format!("'{}'", word.replace('\'', r"'\''")));
    Vec::from_iter(quoted).join(" ")
}

pub(crate) fn timeout_refusal() -> Refusal {
    refusal(code::TIMEOUT, "the server did not respond in time")
}

impl Connector {
    pub(crate) fn new_session(&self, node: usize, client: &str) -> Box<dyn Session> {
        let ClientChoice::BuiltIn(protocol) = &self.config.file.client else {
            return self.adapters[&node].new_session(client);
        };
        protocol.new_session(self.target(node, client))
    }

    pub(crate) fn target(&self, node: usize, client: &str) -> Target {
        Target {
            machines: Rc::clone(&self.machines),
            node,
            workload: self.config.workload.name,
            client: client.to_owned(),
            pipelines: self.config.plan.knobs.clients.pipeline.is_some(),
            is_final: self.is_final,
            tokens: Rc::clone(&self.tokens),
            results: self.config.results.clone(),
        }
    }

    /// Tells an adapter which requests are retries of each other. It gets new message ids for them.
    pub(crate) fn add_request_id(&self, client: &str, request: &mut Value) {
        let RuntimeConfig { file, plan, .. } = &*self.config;
        let may_retry = plan.knobs.clients.retries > 0 || !file.operations.is_empty();
        if may_retry && file.supports_retries() && request.get(REQUEST_ID).is_none() {
            request[REQUEST_ID] = request_id(client, request);
        }
    }

    /// Returns the nodes that receive requests of this type.
    pub(crate) fn nodes_for(&self, f: &str) -> Vec<usize> {
        let operation = self.config.file.operations.iter().find(|it| it.name == f);
        let mut nodes = self.client_facing_nodes();
        nodes.retain(|node| {
            operation.is_none_or(|it| it.is_sent_to(&self.config.plan.nodes[*node]))
        });
        nodes
    }

    /// Returns the nodes that serve clients.
    pub(crate) fn client_facing_nodes(&self) -> Vec<usize> {
        let nodes = self.machines.nodes();
        (0..nodes.len()).filter(|node| nodes[*node].machine.port.is_some()).collect()
    }

    /// Prepares a command that runs on `machine`, and whose placeholders describe `subject`.
    pub(crate) fn prepare_launch(
        &self,
        script: &Script,
        (machine, subject): (usize, usize),
        log: &Path,
    ) -> Result<LaunchSpec, Error> {
        let file = &self.config.file;
        let fill = |script| placeholders::expand(script, file, &self.machines, (machine, subject));
        let mut launch = self.literal_launch(fill(script)?, machine, log);
        if machine < file.services.len() {
            launch.command = quote_words(&["/bin/sh", "-c", &launch.command]);
        }
        for (name, value) in file.nodes.get(machine).into_iter().flat_map(|node| &node.env) {
            launch.env.push((name.clone(), fill(value)?));
        }
        Ok(launch)
    }

    /// Prepares the command of a Compose service.
    pub(crate) fn service_launch(&self, node: usize, log: &Path) -> LaunchSpec {
        let args = self.config.file.services.get(node).into_iter().flat_map(|it| &it.args);
        self.literal_launch(quote_words(&Vec::from_iter(args.map(String::as_str))), node, log)
    }

    /// Prepares a command that has no placeholders.
    pub(crate) fn literal_launch(&self, command: String, machine: usize, log: &Path) -> LaunchSpec {
        let path = self.config.search_path();
        let mut env =
            vec![("PATH".to_owned(), path), ("PYTHONUNBUFFERED".to_owned(), "1".to_owned())];
        env.extend(self.machines.sdk_variables(machine));
        LaunchSpec { command, env, cwd: self.config.file.directory(), log: log.to_owned() }
    }

    /// Waits until all earlier changes to a node have taken effect.
    pub(crate) async fn wait_for_pending_changes(&self, node: usize) {
        self.queues.drain(node).await;
        self.machines.wait_for_changes(node).await;
    }

    /// Waits until a node accepts connections. A node without a port is always ready.
    pub(crate) async fn wait_for_port(&self, node: usize) {
        // Until a kill has taken effect, the previous server still has the port open.
        self.wait_for_pending_changes(node).await;
        let Some(port) = self.machines.nodes()[node].machine.port else { return };
        let name = &self.machines.nodes()[node].machine.name;
        let _wait = Wait::begin(format!("{name} to open port {port}"));
        while self.machines.connect(node, port).await.is_err() {
            sleep(PORT_POLL_INTERVAL).await;
        }
    }

    /// Waits for the nodes that only other nodes connect to. Their port may be a UDP port, so this
    /// gives up after half of the start-up timeout.
    pub(crate) async fn wait_for_internal_ports(&self) {
        let all_open = async {
            for (node, placed) in self.machines.nodes().iter().enumerate() {
                let _wait = Wait::begin(format!("{} to open its port", placed.machine.name));
                while let (None, Some(port)) = (placed.machine.port, placed.machine.peer_port)
                    && self.machines.connect(node, port).await.is_err()
                {
                    sleep(PORT_POLL_INTERVAL).await;
                }
            }
        };
        timeout(self.config.init_timeout() / 2, all_open).await.ok();
    }

    /// Sends one client's requests in order.
    async fn run_client_session(
        self: Rc<Self>,
        node: usize,
        client: String,
        mut requests: UnboundedReceiver<(Value, Submission)>,
    ) {
        let mut session = self.new_session(node, &client);
        let mut answered_at: Option<Instant> = None;
        while let Some((request, submission)) = requests.recv().await {
            let deadline = submission.at + self.config.rpc_timeout();
            let _turn = self.errors.take_turn().await;
            let was_idle = answered_at.is_some_and(|at| at.elapsed() >= IDLE_TIME_MIN);
            let request = Rc::new(request);
            let outcome = if Instant::now() >= deadline {
                Err(refusal(
                    code::TEMPORARILY_UNAVAILABLE,
                    "an earlier request blocked the connection",
                ))
            } else {
                let mut exchange = begin_exchange(session, Rc::clone(&request));
                let Ok((returned, outcome)) = timeout_at(deadline, &mut exchange).await else {
                    self.abandon(node, &request, submission, exchange);
                    session = self.new_session(node, &client);
                    let result = self.lost_responses.filter(node, Err(timeout_refusal()));
                    self.respond((node, &client), &request, result);
                    continue;
                };
                session = returned;
                outcome
            };

            let result = match outcome {
                Ok(SendOutcome::Done(fields)) => Ok(fields),
                Ok(SendOutcome::Pipelined(response)) => {
                    let (this, client) = (Rc::clone(&self), client.clone());
                    spawn_local(async move {
                        let result = timeout_at(deadline, response).await;
                        let result = result.unwrap_or(Err(timeout_refusal()));
                        let error = result.as_ref().err();
                        this.errors.record_result(node, &request, submission, error, None);
                        let result = this.lost_responses.filter(node, result);
                        this.respond((node, &client), &request, result);
                    });
                    continue;
                }
                Err(error) => Err(error),
            };
            let status = session.take_status();
            if let Err(error) = &result
                && !error.is_definite()
                && status.is_none()
                && !was_idle
                && self.watches_responses()
            {
                self.errors.record_broken_response(node, &request, submission, error);
            }
            answered_at = Some(Instant::now());
            self.errors.count_response(&request, status.as_ref());
            self.errors.record_result(node, &request, submission, result.as_ref().err(), status);
            self.respond((node, &client), &request, self.lost_responses.filter(node, result));
        }
    }

    /// Returns whether hangs and broken responses count, as they do for an HTTP application.
    fn watches_responses(&self) -> bool {
        let RuntimeConfig { file, plan, .. } = &*self.config;
        plan.knobs.checks.fail_on_errors
            && !file.operations.is_empty()
            && file.client.protocol().is_some()
    }

    /// Gives up a request that has timed out. Until the first fault, that of an application stays
    /// open, since only its response can tell a slow server from one that hangs.
    fn abandon(
        self: &Rc<Self>,
        node: usize,
        request: &Rc<Value>,
        submission: Submission,
        exchange: Exchange,
    ) {
        self.errors.count_response(request, None);
        let is_watched = self.watches_responses();
        let Some(key) =
            is_watched.then(|| self.errors.record_overdue(node, request, submission)).flatten()
        else {
            let error = timeout_refusal();
            return self.errors.record_result(node, request, submission, Some(&error), None);
        };

        let (errors, request) = (Rc::clone(&self.errors), Rc::clone(request));
        spawn_local(async move {
            tokio::select! {
                biased;
                () = errors.wait_for_end() => {}
                (mut session, outcome) = exchange => {
                    errors.record_late_response(key);
                    let (error, status) = (outcome.as_ref().err(), session.take_status());
                    errors.record_result(node, &request, submission, error, status);
                    errors.record_disconnect();
                }
            }
        });
    }

    fn report_malformed_reply(&self, node: usize, error: &Refusal) {
        let name = self.config.plan.nodes[node].clone();
        let help = "a valid command gets its specified reply, or else -TRYAGAIN if it has had no \
                    effect, or -UNKNOWN if it may have had one";
        let finding = new_finding("SQ04", name, error.text.clone(), String::new(), help);
        self.mailboxes[node].push_output(None, finding_output(node, finding));
    }

    fn respond(
        &self,
        (node, client): (usize, &str),
        request: &Value,
        result: Result<Value, Refusal>,
    ) {
        // An adapter or a mapping may use any code for its own errors.
        if let Err(error) = &result
            && error.code == MALFORMED_REPLY_CODE
            && self.config.file.client.protocol().is_some_and(Protocol::reports_malformed_replies)
        {
            self.report_malformed_reply(node, error);
        }

        let mut body = result
            .unwrap_or_else(|it| json!({ "type": "error", "code": it.code, "text": it.text }));
        if body["type"].is_null() {
            body["type"] = format!("{}_ok", request["type"].as_str().unwrap_or_default()).into();
        }
        body["in_reply_to"] = request["msg_id"].clone();
        let response = PrintedMessage {
            by: actor_id(node),
            src: self.machines.nodes()[node].machine.name.clone(),
            dest: client.to_owned(),
            name: body["type"].as_str().unwrap_or_default().to_owned(),
            msg_id: None,
            in_reply_to: request["msg_id"].as_u64(),
            form: Form::Json,
            body: Bytes::from(body.to_string().as_bytes()),
            line_no: 0,
        };
        self.mailboxes[node].push_output(None, Output::Spoken(response));
    }
}
