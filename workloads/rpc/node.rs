//! The built-in node of `rpc`: a client stub with one connection to each server.

use serde_json::{Value, json};
use squall_collections::SortedMap;
use squall_node::{ActorId, Ctx, Duration, Input, Never, Node, Policy, Sender, code};
use squall_rpc::{Encoding, Error};
use squall_stdio::Json;
use squall_workload::rules::{Rule, Rules};

use super::frames;

/// Messages to the servers are never lost, and a read waits for as long as there is no data.
const SOCKET_POLICY: Policy = Policy::once(Duration::from_secs(86_400));

const BUFFERING: Rule = Rule {
    name: "buffering",
    without: "each read is assumed to end with a complete frame",
    anomaly: "failed-call",
    flags: "",
};
const REQUEST_IDS: Rule = Rule {
    name: "ids",
    without: "responses are assumed to arrive in the order of the requests",
    anomaly: "wrong-user",
    flags: "--servers 1 --rate 500 --concurrency 50 --time-limit 5",
};
const FALLBACK: Rule = Rule {
    name: "fallback",
    without: "every server is assumed to know the new parameter",
    anomaly: "failed-call",
    flags: "",
};

pub(super) const RULES: &[Rule] = &[BUFFERING, REQUEST_IDS, FALLBACK];

#[derive(Clone, Debug, Default)]
pub(super) struct ClientStub {
    rules: Rules,
    links: SortedMap<ActorId, ServerConnection>,
}

/// The connection to one server.
#[derive(Clone, Debug, Default)]
struct ServerConnection {
    /// Null until the server has accepted the connection.
    connection: Value,
    has_old_schema: bool,
    last_id: u64,
    /// The client and the user of each call, by request id.
    calls: SortedMap<u64, (Sender, Value)>,
    unsent: Vec<u8>,
    received: Vec<u8>,
}

impl ServerConnection {
    fn call(&mut self, client: Sender, user: Value) {
        let params = if self.has_old_schema { json!([user]) } else { json!([user, true]) };
        self.last_id += 1;
        let request =
            json!({"jsonrpc":"2.0", "id":self.last_id, "method":"get_user", "params":params});
        self.unsent.extend(frames::encode_frame(Encoding::Json, &request));
        self.calls.insert(self.last_id, (client, user));
    }

    fn flush(&mut self, ctx: &mut Ctx<'_, ClientStub>, server: ActorId) {
        if !self.connection.is_null() && !self.unsent.is_empty() {
            let hex = frames::to_hex(&std::mem::take(&mut self.unsent));
            let write = json!({ "type": "write", "connection": self.connection, "hex": hex });
            ctx.call(server, &Json(write), SOCKET_POLICY, server);
        }
    }

    fn receive(&mut self, ctx: &mut Ctx<'_, ClientStub>, bytes: &[u8], rules: Rules) {
        self.received.extend(bytes);
        while let Some(message) = frames::take_frame(&mut self.received) {
            let response = Encoding::Json.decode(&message).unwrap_or_default();
            let call = match rules.is_enabled(&REQUEST_IDS) {
                true => response["id"].as_u64().and_then(|id| self.calls.remove(&id)),
                false => self.calls.pop_first().map(|(_, call)| call),
            };
            let Some((client, user)) = call else { continue };
            if let Some(result) = response.get("result") {
                let (name, email) = (&result["name"], &result["email"]);
                ctx.reply(
                    client,
                    &Json(json!({ "type": "lookup_ok", "name": name, "email": email })),
                );
            } else if response["error"]["code"] == Error::INVALID_PARAMS
                && user.is_u64()
                && rules.is_enabled(&FALLBACK)
            {
                self.has_old_schema = true;
                self.call(client, user);
            } else {
                ctx.refuse(client, code::ABORT, response["error"]["data"].to_string());
            }
        }
        if !rules.is_enabled(&BUFFERING) {
            self.received.clear();
        }
    }
}

impl ClientStub {
    pub(super) fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { rules: Rules::parse(args, RULES)?, ..Self::default() })
    }

    fn lookup(&mut self, ctx: &mut Ctx<'_, Self>, client: Sender, body: &Json) {
        let server = body["server"].as_str().and_then(|name| ctx.actor(name));
        let Some(server) = server.filter(|_| body.kind() == "lookup") else {
            return ctx.refuse(client, code::NOT_SUPPORTED, "expected lookup with a known server");
        };
        let link = self.links.entry(server).or_insert_with(|| {
            ctx.call(server, &Json(json!({ "type": "connect" })), SOCKET_POLICY, server);
            ServerConnection::default()
        });
        link.call(client, body["id"].clone());
        link.flush(ctx, server);
    }

    fn handle_socket_reply(&mut self, ctx: &mut Ctx<'_, Self>, server: ActorId, body: &Json) {
        let Some(link) = self.links.get_mut(&server) else { return };
        match body.kind() {
            "connect_ok" => link.connection = body["connection"].clone(),
            "read_ok" => {
                link.receive(ctx, &frames::from_hex(&body["hex"]).unwrap_or_default(), self.rules);
            }
            _ => return,
        }
        let read = json!({ "type": "read", "connection": link.connection });
        ctx.call(server, &Json(read), SOCKET_POLICY, server);
        link.flush(ctx, server);
    }
}

impl Node for ClientStub {
    type Message = Json;
    type Timer = Never;
    /// The server.
    type Pending = ActorId;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Message { from, body } => self.lookup(ctx, from, &body),
            Input::Reply { pending: server, outcome: Ok((_, body)) } => {
                self.handle_socket_reply(ctx, server, &body);
            }
            // The connection is closed. The next lookup opens a new one.
            Input::Reply { pending: server, outcome: Err(_) } => {
                for (client, _) in self.links.remove(&server).unwrap_or_default().calls.values() {
                    ctx.refuse(*client, code::TEMPORARILY_UNAVAILABLE, "the connection is closed");
                }
            }
            _ => {}
        }
    }
}
