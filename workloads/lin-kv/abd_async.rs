//! The quorum register of [`crate::lin_kv::abd`], written in async style. It uses the same
//! messages.

use squall_node::task::{AsyncNode, Cx};
use squall_node::{QuorumOutcome, QuorumRequirement, QuorumResult, Sender, View, Wire, code};

use crate::lin_kv::abd::{HALF_DONE, LOG, Message, Options, POLICY, Replica, Tag};
use squall_workload::kv;

/// The state of the node.
#[derive(Clone, Debug)]
pub struct Abd {
    options: Options,
    replica: Replica,
    incarnation: u32,
}

impl Abd {
    /// Creates the node from its arguments.
    ///
    /// # Errors
    /// If an argument is unknown.
    pub fn new(args: &[String]) -> Result<Self, String> {
        Ok(Self { options: Options::parse(args)?, replica: Replica::default(), incarnation: 0 })
    }
}

/// The error code and text of a failed request.
struct RequestError(u64, &'static str);

const NO_MAJORITY: RequestError = RequestError(code::TIMEOUT, "no majority answered");
const DISK_FULL: RequestError = RequestError(code::TEMPORARILY_UNAVAILABLE, "the disk is full");

async fn call_quorum(
    cx: &Cx<Abd>,
    message: Message,
) -> Result<QuorumOutcome<Message>, RequestError> {
    let members = cx.members();
    let need = QuorumRequirement::Majority(members.to_vec());
    let outcome = cx.call_quorum(&members, message, need, POLICY).await;
    if outcome.result == QuorumResult::Reached { Ok(outcome) } else { Err(NO_MAJORITY) }
}

/// Stores a value if it is newer. The write is durable before any reply is sent.
async fn store(cx: &Cx<Abd>, message: &Message) -> Result<(), RequestError> {
    let Message::Store { key, tag, value } = message else { return Err(DISK_FULL) };
    if !cx.with(|abd| abd.replica.is_newer(key, *tag)) {
        return Ok(());
    }
    let mut record = Vec::new();
    message.encode(&mut record);
    cx.append(LOG, 0, 0, &record).await.map_err(|_| DISK_FULL)?;
    cx.with(|abd| abd.replica.store_if_newer(key.clone(), *tag, value.clone()));
    Ok(())
}

async fn read(cx: &Cx<Abd>, key: String) -> Result<kv::Message, RequestError> {
    let outcome = call_quorum(cx, Message::Query { key: key.clone() }).await?;
    let (tag, value) = cx.with(|abd| abd.replica.latest(&key, &outcome.answers));
    let answer = kv::Message::ReadOk { value: value.clone() };
    cx.sometimes(Replica::has_incomplete_write(tag, &outcome.answers), HALF_DONE);
    if tag == Tag::default() || !cx.with(|abd| abd.options.write_back) {
        return Ok(answer);
    }
    replicate(cx, Message::Store { key, tag, value }).await?;
    Ok(answer)
}

async fn write(cx: &Cx<Abd>, key: String, value: String) -> Result<kv::Message, RequestError> {
    let outcome = call_quorum(cx, Message::Query { key: key.clone() }).await?;
    let me = cx.me();
    let tag = cx.with(|abd| {
        let (latest, _) = abd.replica.latest(&key, &outcome.answers);
        abd.replica.next_tag(latest, me, abd.incarnation)
    });
    replicate(cx, Message::Store { key, tag, value }).await?;
    Ok(kv::Message::WriteOk)
}

async fn replicate(cx: &Cx<Abd>, message: Message) -> Result<(), RequestError> {
    store(cx, &message).await?;
    call_quorum(cx, message).await?;
    Ok(())
}

impl AsyncNode for Abd {
    type Message = Message;

    async fn start(cx: Cx<Self>) {
        let incarnation = cx.incarnation();
        cx.with(|abd| abd.incarnation = incarnation);
        match cx.read_all(LOG).await {
            Ok(records) => {
                cx.with(|abd| {
                    records.iter().for_each(|record| abd.replica.replay(&record.payload));
                });
            }
            // A node must not start without the data that it has acknowledged.
            Err(error) => cx.halt(format!("the log of stores cannot be read: {error}")),
        }
    }

    async fn handle(cx: Cx<Self>, from: Sender, body: Message) {
        let done = match body {
            Message::Kv(kv::Message::Read { key }) => read(&cx, key).await.map(Message::Kv),
            Message::Kv(kv::Message::Write { key, value }) => {
                write(&cx, key, value).await.map(Message::Kv)
            }
            Message::Kv(_) => {
                Err(RequestError(code::NOT_SUPPORTED, "this register can read and write only"))
            }
            Message::Query { key } => Ok(cx.with(|abd| abd.replica.response_for_read(&key))),
            Message::Store { .. } => store(&cx, &body).await.map(|()| Message::Stored),
            Message::Held { .. } | Message::Stored => return,
        };
        match done {
            Ok(answer) => cx.reply(from, answer),
            Err(RequestError(code, text)) => cx.refuse(from, code, text),
        }
    }

    fn view(&self, out: &mut View) {
        out.set("keys", self.replica.key_count());
    }
}
