//! `lin-kv` as a stateless proxy for the service of the same name.
//!
//! Every request is forwarded once and never retried, because a write retried after a timeout could
//! undo a later one. If no response arrives, the client is told that the outcome is unknown.
//!
//! An argument can select `seq-kv` or `lww-kv` instead, to demonstrate their weaker guarantees.

use squall_collections::SortedMap;
use squall_node::{
    ActorId, CallError, Ctx, Duration, Input, Never, Node, Policy, Sender, View, code,
};

use squall_workload::kv::Message;
use squall_workload::rules::{Rule, Rules};

/// A node that forwards every request to the service.
#[derive(Clone, Debug)]
pub struct Proxy {
    rules: Rules,
    name: &'static str,
    service: Option<ActorId>,
    /// A cache of the writes that this node has seen. It may be stale.
    cache: SortedMap<String, String>,
    /// The keys that were written last, oldest first.
    recent_keys: Vec<String>,
}

/// Maximum number of cached values in the view. Those of older keys are left out.
const SHOWN_KEYS_MAX: usize = 8;

const SERVICES: [&str; 3] = ["lin-kv", "seq-kv", "lww-kv"];

const READ_FROM_SERVICE: Rule = Rule {
    name: "ask",
    without: "nodes share their writes and serve reads from a local cache",
    anomaly: "not-linearizable",
    flags: "--nemesis partition",
};
const COMPARE_VALUE: Rule = Rule {
    name: "compare",
    without: "a cas writes without comparing the value",
    anomaly: "future-read",
    flags: "",
};
const REPORT_REJECTION: Rule = Rule {
    name: "refuse",
    without: "a cas that the service rejects is reported as successful",
    anomaly: "future-read",
    flags: "",
};

/// The rules that can be disabled.
pub(crate) const RULES: &[Rule] = &[READ_FROM_SERVICE, COMPARE_VALUE, REPORT_REJECTION];

/// Timeout for service calls. The node cannot know the link latency and a late response is better
/// than none, so it waits longer than any client.
const CALL_TIMEOUT: Duration = Duration::from_secs(600);

impl Proxy {
    /// Creates the node from its arguments.
    ///
    /// # Errors
    /// If the arguments are neither a service name nor `--without` and one of the node's rules.
    pub fn new(args: &[String]) -> Result<Self, String> {
        let service = match args {
            [name] => SERVICES.iter().find(|known| *known == name),
            _ => None,
        };
        let rules = match service {
            Some(_) => Rules::default(),
            None => Rules::parse(args, RULES).map_err(|error| {
                format!("{error}; it also accepts a service name: {}", SERVICES.join(", "))
            })?,
        };
        let name = service.unwrap_or(&SERVICES[0]);
        Ok(Self { rules, name, service: None, cache: SortedMap::new(), recent_keys: Vec::new() })
    }

    /// Forwards a client's request to the service.
    fn forward(&mut self, ctx: &mut Ctx<'_, Self>, client: Sender, mut body: Message) {
        let Some(service) = self.service else {
            return ctx.refuse(client, code::NODE_NOT_FOUND, "there is no such service");
        };
        if !self.rules.is_enabled(&READ_FROM_SERVICE) {
            if let Message::Read { key } = &body
                && let Some(value) = self.cache.get(key).cloned()
            {
                return ctx.reply(client, &Message::ReadOk { value });
            }
            self.update_cache(&body);
            ctx.peers().into_iter().for_each(|peer| ctx.send(peer, &body));
        }
        let is_cas = matches!(body, Message::Cas { .. });
        if let Message::Cas { key, to, .. } = &body
            && !self.rules.is_enabled(&COMPARE_VALUE)
        {
            body = Message::Write { key: key.clone(), value: to.clone() };
        }
        ctx.call(service, &body, Policy::once(CALL_TIMEOUT), (client, is_cas));
    }

    /// Updates the cache: a write sets the key, and a cas invalidates it.
    fn update_cache(&mut self, change: &Message) {
        match change {
            Message::Write { key, value } => {
                self.cache.insert(key.clone(), value.clone());
                self.recent_keys.retain(|recent| recent != key);
                self.recent_keys.push(key.clone());
                if self.recent_keys.len() > SHOWN_KEYS_MAX {
                    self.recent_keys.remove(0);
                }
            }
            Message::Cas { key, .. } => drop(self.cache.remove(key)),
            _ => {}
        }
    }
}

impl Node for Proxy {
    type Message = Message;
    type Timer = Never;
    /// The client, and whether its request is a cas.
    type Pending = (Sender, bool);

    fn handle(&mut self, ctx: &mut Ctx<'_, Self>, input: Input<Self>) {
        match input {
            Input::Start => self.service = ctx.actor(self.name),
            // A one-way notification from another node.
            Input::Message { from, body } if from.msg_id.is_none() => self.update_cache(&body),
            Input::Message { from, body } => self.forward(ctx, from, body),
            // The service has responded.
            Input::Reply { pending: (client, is_cas), outcome: Ok((_, answer)) } => {
                ctx.reply(client, if is_cas { &Message::CasOk } else { &answer });
            }
            Input::Reply { pending: (client, is_cas), outcome: Err(error) } => match error {
                CallError::Refused(_) if is_cas && !self.rules.is_enabled(&REPORT_REJECTION) => {
                    ctx.reply(client, &Message::CasOk);
                }
                CallError::Refused(refusal) => ctx.refuse(client, refusal.code, refusal.text),
                CallError::Timeout => ctx.refuse(client, code::TIMEOUT, "no answer of the service"),
                CallError::Malformed(what) => ctx.refuse(client, code::CRASH, what),
            },
            Input::Timer(_)
            | Input::Synced(_)
            | Input::Quorum { .. }
            | Input::Disk(_)
            | Input::PeerGone { .. }
            | Input::Stop => {}
        }
    }

    fn view(&self, out: &mut View) {
        if self.rules.is_enabled(&READ_FROM_SERVICE) {
            return;
        }
        out.set("keys", self.cache.len());
        for key in &self.recent_keys {
            if let Some(value) = self.cache.get(key) {
                out.set(format!("key {}", key.trim_matches('"')), value.as_str());
            }
        }
    }
}
