//! A key-value store with revisions, modeled on etcd.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use squall_collections::sort;
use squall_history::Value;

use super::parse_integer;
use crate::engines::linear::spec::{Call, OpParseError, Spec};

/// A store in which every change has a revision number, starting from 1:
///
/// | function | argument | response |
/// |---|---|---|
/// | `put` | `[key value]` | revision |
/// | `get` | key | `[value mod create version revision]`; a missing key is `[nil 0 0 0 revision]` |
/// | `delete` | key, or the half-open range `[from to]` | `[count, revision]` |
/// | `txn` | `[[comparison…] [then…] [else…]]` | `[succeeded, revision, [result…]]` |
///
/// A comparison is `[field relation key operand]`, where *field* is `value`, `version`, `create` or
/// `mod`, and *relation* is `=`, `!=`, `<` or `>`. As in etcd, the numeric fields of a missing key
/// are zero, and every comparison with its value is false, even `!=`.
///
/// A transaction's actions are `["put" key value]` → nil, `["get" key]` → `[value mod create
/// version]` and `["delete" key]` → count. All its changes share one revision, and it must not put
/// a key twice.
#[derive(Clone, Copy, Debug)]
pub struct EtcdKv;

/// A value with its revisions, which are all zero for a missing key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Entry {
    value: Value,
    modified: i64,
    created: i64,
    version: i64,
}

/// The entries, and the revision of the last change.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct State {
    entries: BTreeMap<Value, Entry>,
    revision: i64,
}

/// The field of an entry that a comparison tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Field {
    Value,
    Version,
    CreateRevision,
    ModRevision,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Relation {
    Equal,
    Unequal,
    Less,
    Greater,
}

/// A condition that a transaction tests before it runs.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Comparison {
    field: Field,
    relation: Relation,
    key: Value,
    operand: Value,
}

/// One action in a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum TxnAction {
    /// Sets a key.
    Put(Value, Value),
    /// Returns an entry.
    Get(Value),
    /// Deletes a key.
    Delete(Value),
}

/// An operation on the store. Unknown results are `None`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Op {
    /// Set a key, at this revision.
    Put(Value, Value, Option<i64>),
    /// Returned this entry, at this revision.
    Get(Value, Entry, i64),
    /// Deleted one key, or the range from the first key up to the second. The result is the number
    /// of keys deleted and the revision.
    Delete(Value, Option<Value>, Option<(i64, i64)>),
    /// Ran one branch of a transaction.
    Txn(Box<Txn>),
}

/// A transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Txn {
    compare: Vec<Comparison>,
    then: Vec<TxnAction>,
    otherwise: Vec<TxnAction>,
    response: Option<TxnResponse>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct TxnResponse {
    has_succeeded: bool,
    revision: i64,
    results: Vec<Value>,
}

impl Comparison {
    fn parse(value: &Value) -> Option<Self> {
        let [field, relation, key, with] = value.as_list()? else { return None };
        let field = match field.as_text()? {
            "value" => Field::Value,
            "version" => Field::Version,
            "create" => Field::CreateRevision,
            "mod" => Field::ModRevision,
            _ => return None,
        };
        let relation = match relation.as_text()? {
            "=" => Relation::Equal,
            "!=" => Relation::Unequal,
            "<" => Relation::Less,
            ">" => Relation::Greater,
            _ => return None,
        };
        Some(Self { field, relation, key: key.clone(), operand: with.clone() })
    }

    fn holds(&self, state: &State) -> bool {
        let entry = state.entry(&self.key);
        if self.field == Field::Value && entry.version == 0 {
            return false;
        }
        let own = match self.field {
            Field::Value => entry.value,
            Field::Version => Value::Int(entry.version),
            Field::CreateRevision => Value::Int(entry.created),
            Field::ModRevision => Value::Int(entry.modified),
        };
        let order = own.cmp(&self.operand);
        match self.relation {
            Relation::Equal => order == Ordering::Equal,
            Relation::Unequal => order != Ordering::Equal,
            Relation::Less => order == Ordering::Less,
            Relation::Greater => order == Ordering::Greater,
        }
    }
}

impl TxnAction {
    fn parse(value: &Value) -> Option<Self> {
        match value.as_list()? {
            [f, key, value] if f.as_text() == Some("put") => {
                Some(Self::Put(key.clone(), value.clone()))
            }
            [f, key] if f.as_text() == Some("get") => Some(Self::Get(key.clone())),
            [f, key] if f.as_text() == Some("delete") => Some(Self::Delete(key.clone())),
            _ => None,
        }
    }
}

/// Parses every item of a list, or returns `None` if any is invalid.
fn parse_list<T>(value: &Value, read: impl Fn(&Value) -> Option<T>) -> Option<Vec<T>> {
    value.as_list()?.iter().map(read).collect()
}

impl Txn {
    fn parse(call: &Call<'_>) -> Result<Self, OpParseError> {
        const SHAPE_ERROR: OpParseError =
            OpParseError::Shape("a txn must have three lists: comparisons, then and else");
        let Some([compare, then, otherwise]) = call.argument.as_list() else {
            return Err(SHAPE_ERROR);
        };
        let txn = Self {
            compare: parse_list(compare, Comparison::parse).ok_or(SHAPE_ERROR)?,
            then: parse_list(then, TxnAction::parse).ok_or(SHAPE_ERROR)?,
            otherwise: parse_list(otherwise, TxnAction::parse).ok_or(SHAPE_ERROR)?,
            response: call.response()?.map(TxnResponse::parse).transpose()?,
        };
        for acts in [&txn.then, &txn.otherwise] {
            let mut keys: Vec<&Value> = Vec::new();
            keys.extend(acts.iter().filter_map(|act| match act {
                TxnAction::Put(key, _) => Some(key),
                TxnAction::Get(_) | TxnAction::Delete(_) => None,
            }));
            sort::ascending(&mut keys);
            if keys.windows(2).any(|pair| pair[0] == pair[1]) {
                return Err("a txn must not put the same key twice".into());
            }
        }
        Ok(txn)
    }

    fn is_observer(&self) -> bool {
        self.then.iter().chain(&self.otherwise).all(|act| matches!(act, TxnAction::Get(_)))
    }
}

impl TxnResponse {
    fn parse(value: &Value) -> Result<Self, OpParseError> {
        match value.as_list() {
            Some([branch, revision, results]) => Ok(Self {
                has_succeeded: super::parse_bool(branch)?,
                revision: parse_integer(revision)?,
                results: results.as_list().unwrap_or_default().to_vec(),
            }),
            _ => Err("a txn must return the branch taken, a revision and a list of results".into()),
        }
    }
}

impl Entry {
    fn to_value(&self) -> Value {
        let numbers = [self.modified, self.created, self.version].map(Value::Int);
        [self.value.clone()].into_iter().chain(numbers).collect()
    }
}

impl State {
    fn entry(&self, key: &Value) -> Entry {
        self.entries.get(key).cloned().unwrap_or_default()
    }

    /// Sets a key at the given revision.
    fn put(&mut self, key: &Value, value: &Value, revision: i64) {
        let entry = self.entries.entry(key.clone()).or_default();
        if entry.version == 0 {
            entry.created = revision;
        }
        entry.value = value.clone();
        entry.modified = revision;
        entry.version += 1;
    }

    /// Deletes a key or a range, and returns the number of keys deleted.
    fn delete(&mut self, from: &Value, to: Option<&Value>) -> i64 {
        let before = self.entries.len();
        match to {
            None => drop(self.entries.remove(from)),
            Some(to) => self.entries.retain(|key, _| key < from || to <= key),
        }
        i64::try_from(before - self.entries.len()).unwrap_or(i64::MAX)
    }

    /// Runs one branch of a transaction. Returns the results and whether anything changed.
    fn run_branch(&mut self, acts: &[TxnAction], revision: i64) -> (Vec<Value>, bool) {
        let mut has_changed = false;
        let mut results = Vec::with_capacity(acts.len());
        for act in acts {
            results.push(match act {
                TxnAction::Put(key, value) => {
                    self.put(key, value, revision);
                    has_changed = true;
                    Value::Nil
                }
                TxnAction::Get(key) => self.entry(key).to_value(),
                TxnAction::Delete(key) => {
                    let count = self.delete(key, None);
                    has_changed |= 0 < count;
                    Value::Int(count)
                }
            });
        }
        (results, has_changed)
    }

    fn apply_txn(&self, txn: &Txn) -> Option<Self> {
        let has_succeeded = txn.compare.iter().all(|comparison| comparison.holds(self));
        let acts = if has_succeeded { &txn.then } else { &txn.otherwise };
        let mut after = self.clone();
        let (results, has_changed) = after.run_branch(acts, self.revision + 1);
        after.revision += i64::from(has_changed);
        let answer = TxnResponse { has_succeeded, revision: after.revision, results };
        txn.response.as_ref().is_none_or(|own| *own == answer).then_some(after)
    }
}

impl Spec for EtcdKv {
    type State = State;
    type Op = Op;

    fn initial(&self) -> State {
        State { entries: BTreeMap::new(), revision: 1 }
    }

    fn read(&self, call: &Call<'_>) -> Result<Option<Op>, OpParseError> {
        let answer = call.response()?;
        match call.f {
            "put" => {
                let (key, value) = call
                    .argument
                    .as_pair()
                    .ok_or(OpParseError::Shape("a put must have a key and a value"))?;
                Ok(Some(Op::Put(
                    key.clone(),
                    value.clone(),
                    answer.map(parse_integer).transpose()?,
                )))
            }
            "get" => match answer.map(|answer| answer.as_list()) {
                None => Ok(None),
                Some(Some([value, modified, created, version, revision])) => {
                    let entry = Entry {
                        value: value.clone(),
                        modified: parse_integer(modified)?,
                        created: parse_integer(created)?,
                        version: parse_integer(version)?,
                    };
                    Ok(Some(Op::Get(call.argument.clone(), entry, parse_integer(revision)?)))
                }
                Some(_) => Err("a get must return a value and four numbers".into()),
            },
            "delete" => {
                let (from, to) = match call.argument.as_pair() {
                    None => (call.argument, None),
                    Some((from, to)) => (from, Some(to.clone())),
                };
                let answer = match answer.map(Value::as_pair) {
                    None => None,
                    Some(None) => return Err("a delete must return two numbers".into()),
                    Some(Some((count, revision))) => {
                        Some((parse_integer(count)?, parse_integer(revision)?))
                    }
                };
                Ok(Some(Op::Delete(from.clone(), to, answer)))
            }
            "txn" => Ok(Some(Op::Txn(Box::new(Txn::parse(call)?)))),
            _ => Err("this store supports only put, get, delete and txn".into()),
        }
    }

    fn step(&self, state: &State, op: &Op) -> Option<State> {
        let mut after = state.clone();
        match op {
            Op::Put(key, value, revision) => {
                after.revision += 1;
                after.put(key, value, after.revision);
                revision.is_none_or(|own| own == after.revision).then_some(after)
            }
            Op::Get(key, entry, revision) => {
                (*revision == state.revision && *entry == state.entry(key)).then_some(after)
            }
            Op::Delete(from, to, answer) => {
                let count = after.delete(from, to.as_ref());
                after.revision += i64::from(0 < count);
                answer.is_none_or(|own| own == (count, after.revision)).then_some(after)
            }
            Op::Txn(txn) => state.apply_txn(txn),
        }
    }

    fn describe_state(&self, state: &State) -> String {
        let entries = state.entries.iter().map(|(key, entry)| (key.clone(), entry.to_value()));
        format!("{} at revision {}", Value::map(entries).to_edn(), state.revision)
    }

    fn is_observer(&self, op: &Op) -> bool {
        match op {
            Op::Get(..) | Op::Delete(_, _, Some((0, _))) => true,
            Op::Txn(txn) => txn.is_observer(),
            Op::Put(..) | Op::Delete(..) => false,
        }
    }

    fn state_size(&self, state: &State) -> usize {
        super::estimate_map_size::<Value, Entry>(state.entries.len())
    }
}
