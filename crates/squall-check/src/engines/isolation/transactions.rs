//! Converts operations to a columnar form, in which transactions, micro-operations, keys and
//! elements are identified by number.
//!
//! An **element** is a value that was written to a key or observed in a read of it: either a list
//! element or a register version.

use squall_history::{Kind, Operation, PROBLEMS_MAX, Problem, Value};

use super::Registers;
use super::list_append::lists::ListReads;
use crate::base::intern::{DeterministicMap, Interner, SmallIntTable};
pub(crate) use crate::base::intern::{NO_ID, to_u32};
use crate::base::micro_operation::{MicroOpKind, MicroOperation};

/// The initial version of a register, which has no writer.
pub(super) const INITIAL_VERSION: u32 = u32::MAX - 1;

/// The outcome of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TxnOutcome {
    /// The transaction took effect, and its read results are valid.
    Ok,
    /// The transaction may have taken effect; its read results are unknown.
    Unknown,
    /// The transaction had no effect.
    Failed,
}

/// The data model that transactions operate on.
#[derive(Clone, Copy, Debug)]
pub(super) enum DataModel<'h> {
    /// Lists, with appends and reads.
    ListAppend,
    /// Registers, with writes and reads.
    RwRegister(&'h Registers),
}

/// The kind of access that a micro-operation makes to its key.
#[derive(Clone, Copy, Debug)]
pub(super) enum Access {
    /// Appends this element, or writes this version.
    Write(u32),
    /// A read that returned the first `len` elements of the key's list or, unless `odd` is
    /// [`NO_ID`], the `len` elements at offset `odd` in the storage for conflicting reads.
    ReadList { len: u32, odd: u32 },
    /// A read that returned this version, which may be [`INITIAL_VERSION`].
    ReadVersion(u32),
    /// A read whose result is unknown.
    UnknownRead,
}

/// One step of a transaction.
#[derive(Clone, Copy, Debug)]
pub(super) struct MicroOp {
    pub key: u32,
    pub access: Access,
}

/// A value that was written to a key or observed in a read of it.
pub(super) struct Element<'h> {
    pub key: u32,
    pub value: &'h Value,
    /// The transaction that wrote this element, preferring one that did not fail.
    pub writer: u32,
    /// The micro-operation that wrote this element.
    pub writer_mop: u32,
    /// Whether this is its transaction's last write to the key.
    pub is_final: bool,
    /// Whether the element was written more than once, which makes its writer ambiguous.
    pub is_twice: bool,
    /// Index of the element's first occurrence in the key's list.
    pub place: u32,
    /// The first read that contains this element.
    pub reader_mop: u32,
}

/// Per-key state.
#[derive(Default)]
struct KeyState<'h> {
    /// The register's initial value, unless it is nil.
    initial: Option<&'h Value>,
    /// Whether any transaction wrote the initial value.
    is_initial_written: bool,
    /// Lookup table for elements whose values are small integers.
    small: SmallIntTable,
    /// The last transaction that wrote to the key, and the element it wrote.
    written: Option<(u32, u32)>,
}

/// A value written to the same key by two transactions that may have committed.
pub(super) struct DuplicateWrite {
    pub element: u32,
    /// The first writer, or [`NO_ID`] if the value is the key's initial value.
    pub first: u32,
    pub second: u32,
}

/// All transactions of a history. `ops` and `fates` are indexed by transaction number.
pub(super) struct Transactions<'h> {
    family: DataModel<'h>,
    /// In order of invocation.
    pub ops: Vec<Operation<'h>>,
    pub fates: Vec<TxnOutcome>,
    /// Offset of each transaction's first micro-operation, followed by the total count.
    first_mop: Vec<u32>,
    pub mops: Vec<MicroOp>,
    pub elements: Vec<Element<'h>>,
    keys: Vec<KeyState<'h>>,
    pub lists: ListReads<'h>,
    /// Transactions whose completion does not match their invocation.
    pub mismatches: Vec<u32>,
    /// The first duplicate write.
    pub twice: Option<DuplicateWrite>,
    /// Whether any transaction is so malformed that its writes are unknown.
    pub is_unreadable: bool,
    pub problems: Vec<Problem>,
    names: Interner<'h>,
    by_value: DeterministicMap<(u32, &'h Value), u32>,
    /// Scratch buffer for the shapes of the transaction being added.
    shapes: Vec<MicroOpShape<'h>>,
}

/// The syntactic form of a micro-operation in the history.
#[derive(Clone, Copy)]
enum MicroOpShape<'h> {
    Write {
        key: &'h Value,
        value: &'h Value,
    },
    Read {
        key: &'h Value,
        result: &'h Value,
    },
    /// A read without a result field.
    ReadWithoutResult {
        key: &'h Value,
    },
    /// A read whose result has an invalid type.
    BadRead {
        key: &'h Value,
    },
    Malformed,
}

impl<'h> MicroOpShape<'h> {
    /// Returns whether `other` is a valid completion of this micro-operation.
    fn is_completed_by(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Write { key, value }, Self::Write { key: other_key, value: other_value }) => {
                key == other_key && value == other_value
            }
            (
                Self::Read { key, .. } | Self::ReadWithoutResult { key } | Self::BadRead { key },
                Self::Read { key: other, .. }
                | Self::ReadWithoutResult { key: other }
                | Self::BadRead { key: other },
            ) => key == other,
            _ => false,
        }
    }
}

impl<'h> DataModel<'h> {
    fn parse_shape(self, mop: &'h Value) -> MicroOpShape<'h> {
        let Some(mop) = MicroOperation::parse(mop) else { return MicroOpShape::Malformed };
        let MicroOperation { function, key, value, is_open } = mop;
        if is_open {
            return MicroOpShape::ReadWithoutResult { key };
        }
        match (self, function, value) {
            (Self::ListAppend, MicroOpKind::Append, value)
            | (Self::RwRegister(_), MicroOpKind::Write, value) => {
                MicroOpShape::Write { key, value }
            }
            (Self::RwRegister(_), MicroOpKind::Read, result)
            | (Self::ListAppend, MicroOpKind::Read, result @ (Value::Nil | Value::List(_))) => {
                MicroOpShape::Read { key, result }
            }
            (Self::ListAppend, MicroOpKind::Read, _) => MicroOpShape::BadRead { key },
            (Self::ListAppend, MicroOpKind::Write, _)
            | (Self::RwRegister(_), MicroOpKind::Append, _) => MicroOpShape::Malformed,
        }
    }

    /// Describes the expected syntax of this family's transactions.
    fn syntax_hint(self) -> &'static str {
        match self {
            Self::ListAppend => {
                "a transaction is a list of [\"r\", key, nil or list] and [\"append\", key, value]"
            }
            Self::RwRegister(_) => {
                "a transaction is a list of [\"r\", key, nil or value] and [\"w\", key, value]"
            }
        }
    }
}

impl<'h> Transactions<'h> {
    /// Treats every operation as a transaction, regardless of its function name. Malformed
    /// transactions are recorded in `problems`.
    pub(super) fn new(operations: Vec<Operation<'h>>, family: DataModel<'h>) -> Self {
        let mut all = Self {
            family,
            fates: Vec::with_capacity(operations.len()),
            ops: operations,
            first_mop: vec![0],
            mops: Vec::new(),
            elements: Vec::new(),
            keys: Vec::new(),
            lists: ListReads::default(),
            mismatches: Vec::new(),
            twice: None,
            is_unreadable: false,
            problems: Vec::new(),
            names: Interner::default(),
            by_value: DeterministicMap::default(),
            shapes: Vec::new(),
        };
        for txn in 0..to_u32(all.ops.len()) {
            all.add_txn(txn);
        }
        all
    }

    pub(super) fn count(&self) -> usize {
        self.ops.len()
    }

    pub(super) fn key_count(&self) -> usize {
        self.keys.len()
    }

    /// Returns the range of micro-operations that belong to a transaction.
    pub(super) fn mop_range(&self, txn: u32) -> std::ops::Range<usize> {
        self.first_mop[txn as usize] as usize..self.first_mop[txn as usize + 1] as usize
    }

    /// Returns the transaction that a micro-operation belongs to.
    pub(super) fn txn_index(&self, mop: u32) -> u32 {
        let after = self.first_mop.partition_point(|&first| first <= mop);
        to_u32(after - 1)
    }

    /// Returns the index of a micro-operation within its transaction.
    pub(super) fn step_index(&self, mop: u32) -> u32 {
        mop - self.first_mop[self.txn_index(mop) as usize]
    }

    pub(super) fn key_name(&self, key: u32) -> &'h Value {
        self.names.value(key)
    }

    /// Returns the elements observed by a list read.
    pub(super) fn list_contents(&self, mop: MicroOp) -> &[u32] {
        match mop.access {
            Access::ReadList { len, odd } => self.lists.observed_elements(mop.key, len, odd),
            Access::Write(_) | Access::ReadVersion(_) | Access::UnknownRead => &[],
        }
    }

    /// Returns whether any read has a result, even if it is nil.
    pub(super) fn has_read_result(&self) -> bool {
        self.mops
            .iter()
            .any(|mop| matches!(mop.access, Access::ReadList { .. } | Access::ReadVersion(_)))
    }

    /// Returns the version that a read observed: the last element written, or `Some(None)` for the
    /// initial version. Returns `None` if `mop` is not a read or the version is ambiguous.
    pub(super) fn observed_version(&self, mop: MicroOp) -> Option<Option<u32>> {
        match mop.access {
            Access::ReadList { .. } => Some(self.list_contents(mop).last().copied()),
            Access::ReadVersion(INITIAL_VERSION) => {
                (!self.keys[mop.key as usize].is_initial_written).then_some(None)
            }
            Access::ReadVersion(element) => {
                (!self.elements[element as usize].is_twice).then_some(Some(element))
            }
            Access::Write(_) | Access::UnknownRead => None,
        }
    }

    /// Returns the writer of an element, if it is unambiguous and did not fail.
    pub(super) fn possible_writer(&self, element: u32) -> Option<u32> {
        let Element { writer, is_twice, .. } = self.elements[element as usize];
        let is_possible = writer != NO_ID && self.fates[writer as usize] != TxnOutcome::Failed;
        (is_possible && !is_twice).then_some(writer)
    }

    pub(super) fn has_failed(&self, txn: u32) -> bool {
        txn != NO_ID && self.fates[txn as usize] == TxnOutcome::Failed
    }

    /// Returns whether any transaction wrote the key's initial value, which makes reads of that
    /// value ambiguous.
    pub(super) fn is_initial_value_written(&self, key: u32) -> bool {
        self.keys[key as usize].is_initial_written
    }

    /// Returns the initial value of a register.
    pub(super) fn initial_value(&self, key: u32) -> Value {
        self.keys[key as usize].initial.cloned().unwrap_or_default()
    }

    fn add_txn(&mut self, txn: u32) {
        let operation = self.ops[txn as usize];
        let family = self.family;
        let invoked = operation.invocation.value.as_list();
        let answered = operation.completion.and_then(|completion| completion.value.as_list());
        let (mut fate, mops) = match (operation.outcome(), answered) {
            (Kind::Ok, Some(answered)) => (TxnOutcome::Ok, Some(answered)),
            (Kind::Fail, _) => (TxnOutcome::Failed, invoked.or(answered)),
            (Kind::Ok | Kind::Info | Kind::Invoke, _) => {
                (TxnOutcome::Unknown, invoked.or(answered))
            }
        };
        let mut shapes = std::mem::take(&mut self.shapes);
        shapes.clear();
        shapes.extend(mops.unwrap_or_default().iter().map(|mop| family.parse_shape(mop)));
        let has = |is_it: fn(&MicroOpShape<'_>) -> bool| shapes.iter().any(is_it);
        let is_strange = mops.is_none() || has(|shape| matches!(shape, MicroOpShape::Malformed));
        self.is_unreadable |= is_strange;
        let has_bad_read = has(|shape| matches!(shape, MicroOpShape::BadRead { .. }));
        let has_no_result = operation.outcome() == Kind::Ok && fate != TxnOutcome::Ok;
        if is_strange || has_bad_read || has_no_result {
            if self.problems.len() < PROBLEMS_MAX {
                self.problems.push(operation.malformed_value_problem(family.syntax_hint()));
            }
            fate = if fate == TxnOutcome::Failed { fate } else { TxnOutcome::Unknown };
        }
        if let (TxnOutcome::Ok, Some(invoked), Some(answered)) = (fate, invoked, answered) {
            let mut pairs = invoked.iter().zip(answered).zip(&shapes);
            // Writes appear in both the invocation and the completion, usually as one shared list.
            let agrees = |((invoked, answered), shape): ((&'h Value, &Value), _)| {
                let is_same = match (invoked.as_list(), answered.as_list()) {
                    (Some(invoked), Some(answered)) => std::ptr::eq(invoked, answered),
                    _ => false,
                };
                is_same || family.parse_shape(invoked).is_completed_by(shape)
            };
            if invoked.len() != answered.len() || !pairs.all(agrees) {
                self.mismatches.push(txn);
            }
        }
        self.fates.push(fate);
        for shape in shapes.iter().copied() {
            let mop = to_u32(self.mops.len());
            let (key, access) = match shape {
                MicroOpShape::Write { key, value } => {
                    let key = self.intern_key(key);
                    (key, self.record_write(key, value, txn, mop))
                }
                MicroOpShape::Read { key, result } if fate == TxnOutcome::Ok => {
                    let key = self.intern_key(key);
                    (key, self.record_read(key, result, mop))
                }
                MicroOpShape::Read { key, .. }
                | MicroOpShape::ReadWithoutResult { key }
                | MicroOpShape::BadRead { key } => (self.intern_key(key), Access::UnknownRead),
                MicroOpShape::Malformed => continue,
            };
            self.mops.push(MicroOp { key, access });
        }
        self.first_mop.push(to_u32(self.mops.len()));
        self.shapes = shapes;
    }

    fn intern_key(&mut self, name: &'h Value) -> u32 {
        let key = self.names.intern(name);
        if key as usize == self.keys.len() {
            let mut fresh = KeyState::default();
            match self.family {
                DataModel::ListAppend => self.lists.add_key(),
                DataModel::RwRegister(registers) => fresh.initial = registers.initial_value(name),
            }
            self.keys.push(fresh);
        }
        key
    }

    fn record_write(&mut self, key: u32, value: &'h Value, txn: u32, mop: u32) -> Access {
        let element = self.intern_element(key, value);
        let fate = self.fates[txn as usize];
        let known = &self.elements[element as usize];
        let is_initial =
            matches!(self.family, DataModel::RwRegister(_)) && self.is_initial_value(key, value);
        let is_written = known.writer != NO_ID && !self.has_failed(known.writer);
        if fate != TxnOutcome::Failed && (is_initial || is_written) {
            let first = if is_written { known.writer } else { NO_ID };
            self.twice.get_or_insert(DuplicateWrite { element, first, second: txn });
            self.elements[element as usize].is_twice = true;
            self.keys[key as usize].is_initial_written |= is_initial;
        }
        let known = &self.elements[element as usize];
        if known.writer == NO_ID || (fate != TxnOutcome::Failed && self.has_failed(known.writer)) {
            let element = &mut self.elements[element as usize];
            (element.writer, element.writer_mop, element.is_final) = (txn, mop, true);
        }
        let before = self.keys[key as usize].written.replace((txn, element));
        if let Some((by, earlier)) = before
            && by == txn
            && self.elements[earlier as usize].writer == txn
        {
            self.elements[earlier as usize].is_final = false;
        }
        Access::Write(element)
    }

    fn record_read(&mut self, key: u32, result: &'h Value, mop: u32) -> Access {
        match self.family {
            DataModel::ListAppend => {
                self.record_list_read(key, result.as_list().unwrap_or_default(), mop)
            }
            DataModel::RwRegister(_) if self.is_initial_value(key, result) => {
                Access::ReadVersion(INITIAL_VERSION)
            }
            DataModel::RwRegister(_) => {
                Access::ReadVersion(self.record_observed_element(key, result, mop))
            }
        }
    }

    /// Returns whether `value` is the register's initial value.
    pub(super) fn is_initial_value(&self, key: u32, value: &Value) -> bool {
        value.is_nil() || self.keys[key as usize].initial == Some(value)
    }

    /// Returns the element for a value observed in a read, and records its first reader.
    pub(super) fn record_observed_element(&mut self, key: u32, value: &'h Value, mop: u32) -> u32 {
        let element = self.intern_element(key, value);
        let reader = &mut self.elements[element as usize].reader_mop;
        *reader = (*reader).min(mop);
        element
    }

    /// Looks up the numbers of a key and one of its values, if they were ever written or read.
    pub(super) fn lookup_ids(&self, key: &Value, value: &Value) -> Option<(u32, Option<u32>)> {
        let key = self.names.get(key)?;
        let small = self.keys[key as usize].small.get(value);
        Some((key, small.or_else(|| self.by_value.get(&(key, value)).copied())))
    }

    fn intern_element(&mut self, key: u32, value: &'h Value) -> u32 {
        let small = &mut self.keys[key as usize].small;
        if let Some(element) = small.get(value) {
            return element;
        }
        if !self.by_value.is_empty()
            && let Some(&element) = self.by_value.get(&(key, value))
        {
            return element;
        }
        let element = to_u32(self.elements.len());
        if !small.insert(value, element) {
            self.by_value.insert((key, value), element);
        }
        self.elements.push(Element {
            key,
            value,
            writer: NO_ID,
            writer_mop: NO_ID,
            is_final: false,
            is_twice: false,
            place: NO_ID,
            reader_mop: NO_ID,
        });
        element
    }
}
