//! The clients and the checker for `--consistency siblings`: concurrent writes are all kept.
//!
//! A read returns all of a key's values, and an opaque context. A write passes on the context of
//! its client's last read of that key, and replaces exactly the values that this read returned.
//!
//! | operation | value in the history |
//! |---|---|
//! | `read` | `[key [value …]]` |
//! | `write` | `[key {value, replaces}]` |

use squall_check::{Anomaly, Class, OpRef, Outcome};
use squall_collections::{SortedMap, SortedSet};
use squall_history::{History, Kind, Operation, Value};
use squall_node::{Duration, Random};
use squall_workload::{Body, Machine, Request, Turn, field, truncate_for_display};

/// Wraps the usual clients of `store`, whose choice of keys and final reads it keeps.
pub(super) struct SiblingClients {
    inner: Box<dyn Machine>,
    /// The values and the context of the last read, by process and key. All are JSON text.
    last_read: SortedMap<(i64, String), (String, String)>,
}

fn request_key(request: &Request) -> &str {
    request.value.split([',', '[']).nth(1).unwrap_or("null")
}

impl SiblingClients {
    pub(super) const fn new(inner: Box<dyn Machine>) -> Self {
        Self { inner, last_read: SortedMap::new() }
    }

    /// Turns a write into a read if its client has not read the key since it last wrote it.
    fn ensure_read_before_write(&mut self, at: Turn, request: &Request) -> Request {
        let key = request_key(request);
        let read = self.last_read.remove(&(at.process, key.to_owned()));
        let Some((values, context)) = read.filter(|_| request.f == "write") else {
            let fields = format!("\"key\":{key},\"siblings\":true");
            return Request { f: "read", value: format!("[{key},null]"), fields };
        };
        let written = at.slot + 1;
        Request {
            f: "write",
            value: format!("[{key},{{\"value\":{written},\"replaces\":{values}}}]"),
            fields: format!("{},\"context\":{context}", request.fields),
        }
    }
}

impl Machine for SiblingClients {
    fn next(&mut self, at: Turn, random: &mut Random) -> Option<Request> {
        // Keys stay in use four times as long, since every write needs a read before it.
        let mut request = self.inner.next(Turn { slot: at.slot / 4, ..at }, random)?;
        let key = request_key(&request).to_owned();
        request.f = if random.below(4) == 0 { "read" } else { "write" };
        request.fields = format!("\"key\":{key},\"value\":{}", at.slot + 1);
        Some(self.ensure_read_before_write(at, &request))
    }

    fn last(&mut self, at: Turn) -> Option<Request> {
        self.inner.last(at).map(|read| self.ensure_read_before_write(at, &read))
    }

    fn further(&mut self, at: Turn) -> Option<(Duration, Request)> {
        self.inner
            .further(at)
            .map(|(after, read)| (after, self.ensure_read_before_write(at, &read)))
    }

    fn reply(&self, request: &Request, reply: &Body<'_>) -> Result<String, String> {
        let values = match request.f {
            "read" if request.fields.contains("\"siblings\"") => field(reply, "values")?.get(),
            _ => return self.inner.reply(request, reply),
        };
        field(reply, "context")?;
        reply.deny_unknown_keys(&["values", "context"])?;
        if !values.starts_with('[') {
            return Err(format!("\"values\" must be a list, got {}", truncate_for_display(values)));
        }
        Ok(format!("[{},{values}]", request_key(request)))
    }

    fn more(&mut self, process: i64, request: &Request, reply: &Body<'_>) -> Option<Request> {
        let text = |name| reply.field(name).map(|raw| raw.get().to_owned());
        let read = text("values").zip(text("context"))?;
        self.last_read.insert((process, request_key(request).to_owned()), read);
        None
    }

    fn has_progressed(&self, at: Turn) -> bool {
        self.inner.has_progressed(at)
    }

    fn probes(&self) -> Option<squall_workload::ProbeRequests> {
        // A write needs the context of a read, which a probe cannot wait for.
        let mut probes = self.inner.probes()?;
        probes.writes.clear();
        Some(probes)
    }

    fn may_repeat(&self, f: &str) -> bool {
        f == "read"
    }

    fn copy(&self) -> Box<dyn Machine> {
        Box::new(Self { inner: self.inner.copy(), last_read: self.last_read.clone() })
    }
}

static LOST_SIBLING: Class = Class::new(
    "lost-sibling",
    5,
    "An acknowledged value is gone, although no client that had read it wrote over it.",
    "check that a write replaces only the values that its context covers, and reaches every node",
);
static STALE_SIBLING: Class = Class::new(
    "stale-sibling",
    4,
    "A value is still returned, although a client has read it and written over it.",
    "check that every node discards the values that a write's context covers",
);
static UNWRITTEN_SIBLING: Class = Class::new(
    "unwritten-sibling",
    5,
    "A read returned a value that was never written to that key, or returned a value twice.",
    "check where the values in the reply come from, and how repeated writes are recognized",
);

type Op<'h> = &'h Operation<'h>;

#[derive(Default)]
struct KeyHistory<'h> {
    /// The writes that may have taken effect, by value.
    writes: SortedMap<&'h Value, Op<'h>>,
    /// For each replaced value, a write that replaces it: an acknowledged one if there is any.
    replaced: SortedMap<&'h Value, Op<'h>>,
    reads: Vec<(Op<'h>, &'h [Value])>,
}

/// Checks that the final reads return exactly the values that no write has replaced. A write with
/// an unknown outcome may or may not have taken effect.
pub(super) fn check(history: &History) -> Outcome {
    let operations = history.operations();
    let mut keys: SortedMap<&Value, KeyHistory<'_>> = SortedMap::new();
    for op in operations.list.iter().filter(|op| op.outcome() != Kind::Fail) {
        let Some((key, value)) = op.value().as_pair() else { continue };
        let (key, is_ok) = (keys.entry(key).or_default(), op.outcome() == Kind::Ok);
        if op.f() == "read" {
            key.reads.extend(value.as_list().filter(|_| is_ok).map(|values| (op, values)));
            continue;
        }
        key.writes.insert(value.get("value").unwrap_or(value), op);
        for old in value.get("replaces").and_then(Value::as_list).unwrap_or_default() {
            let known = key.replaced.entry(old).or_insert(op);
            if is_ok {
                *known = op;
            }
        }
    }
    let anomaly = keys.iter().find_map(|(name, key)| {
        key.reads.iter().find_map(|&(read, values)| key.check_read(name, read, values))
    });
    let finals = keys.values().flat_map(|key| &key.reads).filter(|(read, _)| read.is_final());
    let conflicts = finals.clone().filter(|(_, values)| values.len() > 1).count();
    let is_written =
        keys.values().any(|key| key.writes.values().any(|it| it.outcome() == Kind::Ok));
    Outcome::from_anomaly(anomaly, if is_written { finals.count() } else { 0 })
        .with_metric("conflict-count", conflicts as u64)
}

impl KeyHistory<'_> {
    fn check_read(&self, name: &Value, read: Op<'_>, values: &[Value]) -> Option<Anomaly> {
        let found = |class, what: String, ops: &[Op<'_>]| {
            let node = read.invocation.node.as_deref().unwrap_or("a node");
            let title = format!("key {} on {node} {what}", name.to_edn());
            let ops = ops.iter().copied().chain([read]).map(OpRef::from_operation).collect();
            Some(Anomaly::new(class, title, ops))
        };
        let mut has = SortedSet::new();
        let is_written = |value| self.writes.get(value).is_some_and(|it| Some(it.start) < read.end);
        if let Some(value) = values.iter().find(|&value| !is_written(value) || !has.insert(value)) {
            let what = format!("has {} more often than it was written", value.to_edn());
            return found(&UNWRITTEN_SIBLING, what, &[]);
        }
        if !read.is_final() {
            return None;
        }
        self.writes.iter().find_map(|(&value, &write)| match self.replaced.get(value) {
            Some(&newer) if has.contains(value) && newer.outcome() == Kind::Ok => {
                let what = format!("still has {}, which a client has replaced", value.to_edn());
                found(&STALE_SIBLING, what, &[write, newer])
            }
            None if !has.contains(value) && write.outcome() == Kind::Ok => {
                let what = format!("has lost {}, which no client has replaced", value.to_edn());
                found(&LOST_SIBLING, what, &[write])
            }
            _ => None,
        })
    }
}
