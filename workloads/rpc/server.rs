//! The servers of `rpc`: `squall-rpc` services behind a simulated socket. Like TCP, the socket
//! keeps the order of the bytes but not the boundaries between writes.

use std::pin::pin;
use std::task::{self, Poll, Waker};

use serde_json::{Value, json};
use squall_collections::SortedMap;
use squall_node::{ActorId, Ctx, Duration, Input, Never, Node, Sender, code, mix};
use squall_rpc::{Context, Encoding, Error, Server, service};
use squall_stdio::Json;
use squall_workload::handler_launcher;
use squall_workload::servers::Servers;
use squall_world::Plan;

use super::frames;

pub(super) const SERVERS: Servers = Servers {
    count: 2,
    launch: |plan, index| {
        let users = UserService { seed: plan.seed };
        let server = if has_new_schema(plan, index) {
            Server::new(NewSchema::dispatcher(users), 0)
        } else {
            Server::new(OldSchema::dispatcher(users), 0)
        };
        handler_launcher(Socket { server, connections: SortedMap::new(), last_number: 0 })
    },
};

/// Maximum length of a request. A longer one closes the connection.
const FRAME_BYTES_MAX: usize = 4_096;
/// Maximum number of unread bytes on a connection. Beyond it, the connection is closed.
const UNREAD_BYTES_MAX: usize = 1 << 20;
/// Maximum number of bytes that one read returns, which is about two responses.
const READ_BYTES_MAX: u64 = 160;
/// A call takes up to this long, so responses overtake each other.
const CALL_TIME_MAX: Duration = Duration::from_millis(40);

/// Returns whether a server has the new schema. A single server has the old one.
pub(super) fn has_new_schema(plan: &Plan, index: u64) -> bool {
    SERVERS.names(plan).len() > 1 && (index ^ mix(plan.seed)) & 1 == 1
}

/// Returns a user's name and email address. Names have multi-byte characters.
pub(super) fn generate_user(seed: u64, id: u64) -> (String, String) {
    const NAMES: [&str; 4] = ["Zoë", "José", "Søren", "美咲"];
    let [choice, a, b, c, ..] = mix(mix(seed) ^ id).to_le_bytes();
    let tag = frames::to_hex(&[a, b, c]);
    (format!("{} {tag}", NAMES[usize::from(choice) % NAMES.len()]), format!("{tag}@example.org"))
}

service! {
    trait OldSchema, stub OldClient {
        idempotent fn get_user(id: u64) -> Value;
    }
}

service! {
    trait NewSchema, stub NewClient {
        idempotent fn get_user(id: u64, with_email: Option<bool>) -> Value;
    }
}

struct UserService {
    seed: u64,
}

impl OldSchema for UserService {
    async fn get_user(&self, _: Context, id: u64) -> Result<Value, Error> {
        Ok(json!({ "name": generate_user(self.seed, id).0 }))
    }
}

impl NewSchema for UserService {
    async fn get_user(
        &self,
        _: Context,
        id: u64,
        with_email: Option<bool>,
    ) -> Result<Value, Error> {
        let (name, email) = generate_user(self.seed, id);
        // Clients must ignore the field that they do not know.
        let mut user = json!({ "name": name, "verified": true });
        if with_email == Some(true) {
            user["email"] = email.into();
        }
        Ok(user)
    }
}

#[derive(Clone, Debug)]
struct Socket {
    server: Server,
    /// Each node has at most one connection.
    connections: SortedMap<ActorId, Connection>,
    /// The last number given to a connection or a response.
    last_number: u64,
}

#[derive(Clone, Debug, Default)]
struct Connection {
    id: u64,
    input: Vec<u8>,
    /// The responses of the calls in progress, by number.
    running: SortedMap<u64, Vec<u8>>,
    output: Vec<u8>,
    /// The `read` that waits for output.
    reader: Option<Sender>,
}

impl Connection {
    fn complete_pending_read(&mut self, ctx: &mut Ctx<'_, Socket>) {
        let Some(reader) = self.reader.take_if(|_| !self.output.is_empty()) else { return };
        let count = usize::try_from(1 + ctx.random().below(READ_BYTES_MAX)).unwrap_or(1);
        let bytes: Vec<u8> = self.output.drain(..count.min(self.output.len())).collect();
        ctx.reply(reader, &Json(json!({ "type": "read_ok", "hex": frames::to_hex(&bytes) })));
    }
}

impl Socket {
    fn handle_request(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: Sender,
        body: &Json,
    ) -> Result<(), String> {
        if body.kind() == "connect" {
            self.last_number += 1;
            let id = self.last_number;
            self.connections.insert(from.actor, Connection { id, ..Connection::default() });
            ctx.reply(from, &Json(json!({ "type": "connect_ok", "connection": id })));
            return Ok(());
        }
        let connection = self.connections.get_mut(&from.actor);
        let connection = connection.filter(|it| body["connection"] == it.id);
        let connection = connection.ok_or("the connection is closed")?;
        match body.kind() {
            "read" if connection.reader.is_some() => return Err("a read is in progress".into()),
            "read" => {
                connection.reader = Some(from);
                connection.complete_pending_read(ctx);
            }
            "write" => {
                let bytes = frames::from_hex(&body["hex"]).ok_or("hex must be hexadecimal")?;
                connection.input.extend(bytes);
                self.execute_buffered_calls(ctx, from.actor).inspect_err(|_| {
                    self.connections.remove(&from.actor);
                })?;
                ctx.reply(from, &Json(json!({ "type": "write_ok" })));
            }
            _ => return Err("a server supports only connect, write and read".into()),
        }
        Ok(())
    }

    fn execute_buffered_calls(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        node: ActorId,
    ) -> Result<(), String> {
        let Some(connection) = self.connections.get_mut(&node) else { return Ok(()) };
        let mut random = ctx.random();
        while let Some(length) = frames::peek_frame_length(&connection.input) {
            if length > FRAME_BYTES_MAX {
                return Err(format!("a frame starts with the length {length}, which is too large"));
            } else if connection.output.len() > UNREAD_BYTES_MAX {
                return Err("too many responses are unread".into());
            }
            let Some(message) = frames::take_frame(&mut connection.input) else { break };
            let encoding = Encoding::detect(&message);
            let request = encoding.decode(&message);
            let request = request.map_err(|error| format!("a frame cannot be decoded: {error}"))?;
            // These handlers never wait.
            let call = pin!(self.server.handle(request, ctx.now()));
            if let Poll::Ready(Some(response)) =
                call.poll(&mut task::Context::from_waker(Waker::noop()))
            {
                self.last_number += 1;
                connection
                    .running
                    .insert(self.last_number, frames::encode_frame(encoding, &response));
                ctx.arm(Duration(random.below(CALL_TIME_MAX.0)), (node, self.last_number));
            }
        }
        Ok(())
    }
}

impl Node for Socket {
    type Message = Json;
    /// A call has finished: the caller, and the response's number.
    type Timer = (ActorId, u64);
    type Pending = Never;

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Message { from, body } => {
                if let Err(why) = self.handle_request(ctx, from, &body) {
                    ctx.refuse(from, code::MALFORMED_REQUEST, why);
                }
            }
            Input::Timer((node, number)) => {
                if let Some(connection) = self.connections.get_mut(&node) {
                    connection
                        .output
                        .extend(connection.running.remove(&number).unwrap_or_default());
                    connection.complete_pending_read(ctx);
                }
            }
            _ => {}
        }
    }
}
