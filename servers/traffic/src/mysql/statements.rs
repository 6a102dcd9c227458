//! Prepared statements, and the parameters of their executions.

use std::rc::Rc;

use super::responses::Column;
use super::values::{Packet, Type};
use crate::sql::{Dialect, Query, count_parameters};

/// The flag of a bulk execution that has the types of its parameters.
const BULK_HAS_TYPES: u64 = 0x80;
// In a bulk execution, one of these precedes each value.
const INDICATOR_VALUE: u64 = 0;
const INDICATOR_NULL: u64 = 1;
const INDICATOR_DEFAULT: u64 = 2;
const PARAMETER_UNSIGNED: u8 = 0x80;

pub(super) struct Statement {
    sql: String,
    dialect: Dialect,
    /// For each parameter, the size of the data that was sent ahead of the next execution.
    long_data: Vec<Option<usize>>,
    /// A client sends the types only when they change.
    types: Vec<Type>,
    pub(super) columns: Vec<Column>,
    /// The latest execution, whose rows a cursor fetches.
    pub(super) execution: Option<Rc<Query>>,
    /// The error with which the server has refused to prepare it.
    pub(super) error: Option<String>,
}

impl Statement {
    pub(super) fn new(sql: &[u8], dialect: Dialect) -> Self {
        let sql = String::from_utf8_lossy(sql).into_owned();
        // A direct execution is sent before the server has reported the number of parameters.
        let long_data = vec![None; count_parameters(&sql, dialect)];
        Self {
            sql,
            dialect,
            long_data,
            types: Vec::new(),
            columns: Vec::new(),
            execution: None,
            error: None,
        }
    }

    pub(super) fn bind(&self, values: &[String]) -> Query {
        Query::new(&self.sql, self.dialect, values)
    }

    pub(super) fn add_long_data(&mut self, mut packet: Packet<'_>) -> Option<()> {
        let index = usize::try_from(packet.integer(2)?).ok()?;
        *self.long_data.get_mut(index)?.get_or_insert(0) += packet.0.len();
        Some(())
    }

    pub(super) fn reset(&mut self) {
        self.long_data.fill(None);
    }

    pub(super) fn forget_parameters(&mut self) {
        self.reset();
        self.types.clear();
        self.execution = None;
    }

    /// If the values cannot be read, the query keeps its question marks.
    pub(super) fn execute(&mut self, packet: Packet<'_>, has_attributes: bool) -> Rc<Query> {
        let values = self.read_parameters(packet, has_attributes).unwrap_or_default();
        let query = Rc::new(self.bind(&values));
        self.execution = Some(Rc::clone(&query));
        self.reset();
        query
    }

    /// Returns one statement for each row of values.
    pub(super) fn execute_in_bulk(&mut self, mut packet: Packet<'_>) -> Option<Query> {
        if packet.integer(2)? & BULK_HAS_TYPES != 0 {
            self.types = read_types(&mut packet, self.long_data.len(), false)?;
        }
        if self.types.is_empty() {
            return Some(self.bind(&[]));
        }

        let mut query = self.read_bulk_row(&mut packet)?;
        while !packet.0.is_empty() {
            query.append(&self.read_bulk_row(&mut packet)?);
        }
        Some(query)
    }

    fn read_bulk_row(&self, packet: &mut Packet<'_>) -> Option<Query> {
        let values = self.types.iter().map(|kind| match packet.integer(1)? {
            INDICATOR_VALUE => packet.binary_value(*kind),
            INDICATOR_NULL => Some("NULL".to_owned()),
            INDICATOR_DEFAULT => Some("DEFAULT".to_owned()),
            _ => None,
        });
        Some(self.bind(&values.collect::<Option<Vec<_>>>()?))
    }

    fn read_parameters(&mut self, mut packet: Packet<'_>, has_names: bool) -> Option<Vec<String>> {
        let _flags_and_iterations = packet.take(5)?;
        let count = if has_names { packet.length()? } else { self.long_data.len() };
        let nulls = packet.take(count.div_ceil(8))?;
        let has_types = packet.integer(1)? == 1;
        if has_types {
            self.types = read_types(&mut packet, count, has_names)?;
        }

        let mut values = Vec::new();
        for (index, kind) in self.types.iter().enumerate() {
            values.push(match self.long_data.get(index) {
                Some(Some(size)) => format!("({size} bytes)"),
                _ => packet.nullable_value(*kind, nulls, index)?,
            });
        }
        packet.0.is_empty().then_some(values)
    }
}

/// Skips the query attributes that precede the text of a query.
pub(super) fn skip_attributes(packet: &mut Packet<'_>) -> Option<()> {
    let count = packet.length()?;
    let _sets = packet.length()?;
    if count > 0 {
        let nulls = packet.take(count.div_ceil(8))?;
        let _has_types = packet.take(1)?;
        for (index, kind) in read_types(packet, count, true)?.into_iter().enumerate() {
            packet.nullable_value(kind, nulls, index)?;
        }
    }
    Some(())
}

fn read_types(packet: &mut Packet<'_>, count: usize, has_names: bool) -> Option<Vec<Type>> {
    let mut types = Vec::new();
    for _ in 0..count {
        let [code, flags] = *packet.take(2)?.first_chunk()?;
        types.push(Type { code, is_unsigned: flags & PARAMETER_UNSIGNED != 0 });
        if has_names {
            packet.string()?;
        }
    }
    Some(types)
}
