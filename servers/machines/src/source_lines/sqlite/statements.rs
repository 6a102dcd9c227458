//! Assembles statements from the calls that a process makes to SQLite.

use std::sync::Arc;

use squall_collections::SortedMap;
use squall_traffic::{SqliteResult, SqliteStatement, SqliteValue};

use super::super::CallSource;
use super::super::process::Process;
use super::functions::{
    Function, Registers, SQL_BYTES_MAX, Type, read_database_path, read_text, read_untyped_value,
    to_int,
};
use super::timeline::{Mark, Timeline};

/// The number of rows that are kept of a result.
const ROWS_MAX: usize = 3;
/// Further parameters and columns stay unknown.
const VALUES_MAX: usize = 512;
const NAME_BYTES_MAX: u64 = 1_024;
/// Further prepared statements of a process are not followed.
const PREPARED_MAX: usize = 4_096;
/// The primary result codes that are not errors.
const SQLITE_OK: i32 = 0;
const SQLITE_ROW: i32 = 100;
const SQLITE_DONE: i32 = 101;

/// One execution of a statement.
pub(super) struct Execution {
    pub(super) statement: SqliteStatement,
    pub(super) source: CallSource,
    /// The moment at which it took effect, or at which it began if it has not returned.
    pub(super) executed: Mark,
    pub(super) returned: Option<Mark>,
    /// The start of its first call, and the return from its latest one.
    pub(super) span: [Mark; 2],
    /// Whether all its calls have been seen; see [`Statements::abandon`].
    pub(super) is_valid: bool,
}

/// The results of all processes of a machine.
#[derive(Default)]
pub(super) struct Log {
    pub(super) timeline: Timeline,
    pub(super) executions: Vec<Execution>,
    /// An estimate of the memory that the executions use.
    pub(super) bytes: usize,
    connections: u64,
}

/// A call that has not returned yet.
pub(super) struct Call {
    pub(super) function: Function,
    pub(super) registers: Registers,
    /// The execution that it begins or continues.
    pub(super) execution: Option<usize>,
    /// Its first release of a lock since it last acquired one. Its reads precede that moment.
    pub(super) released: Option<Mark>,
    /// The moment at which it has committed a transaction.
    pub(super) committed: Option<Mark>,
}

struct Connection {
    number: u64,
    path: Arc<str>,
    /// The execution that has ended last, to which a count of changes or a message belongs.
    last_ended: Option<usize>,
}

struct Prepared {
    /// The address of its connection.
    connection: u64,
    sql: Arc<str>,
    parameters: Vec<SqliteValue>,
    columns: Vec<String>,
    /// The execution in progress.
    execution: Option<usize>,
    /// The index and the address of a column that has been read as a blob, until its length is.
    untyped_column: Option<(usize, u64)>,
}

/// The connections and prepared statements of one process, by their addresses.
#[derive(Default)]
pub(super) struct Statements {
    connections: SortedMap<u64, Option<Connection>>,
    prepared: SortedMap<u64, Prepared>,
    /// The statements whose current row is kept.
    open_rows: Vec<u64>,
}

impl Statements {
    /// Returns whether the values that the program reads from a row are needed.
    pub(super) const fn wants_columns(&self) -> bool {
        !self.open_rows.is_empty()
    }

    /// Returns whether the length of a column is needed to read its value.
    pub(super) fn wants_length(&self) -> bool {
        let mut open = self.open_rows.iter().filter_map(|handle| self.prepared.get(handle));
        open.any(|prepared| prepared.untyped_column.is_some())
    }

    /// Handles the start of a call. `source` reads the application's stack.
    pub(super) fn enter(
        &mut self,
        call: &mut Call,
        process: &Process,
        log: &mut Log,
        source: &mut dyn FnMut() -> CallSource,
    ) -> Option<()> {
        let [handle, second, ..] = call.registers.arguments;
        match call.function {
            Function::Exec => {
                let sql = read_text(process, second, SQL_BYTES_MAX)?;
                let connection = self.connect(handle, process, log)?;
                let statement = SqliteStatement { is_script: true, ..connection.start(sql.into()) };
                call.execution = Some(log.add(statement, source()));
            }
            Function::Step => {
                self.open_rows.retain(|statement| *statement != handle);
                let prepared = self.prepared.get_mut(&handle)?;
                let connection = self.connections.get(&prepared.connection)?.as_ref()?;
                call.execution = Some(*prepared.execution.get_or_insert_with(|| {
                    let mut statement = connection.start(Arc::clone(&prepared.sql));
                    statement.parameters.clone_from(&prepared.parameters);
                    statement.columns.clone_from(&prepared.columns);
                    log.add(statement, source())
                }));
            }
            Function::Reset | Function::Finalize => {
                self.open_rows.retain(|statement| *statement != handle);
                call.execution = self.prepared.get(&handle)?.execution;
            }
            _ => {}
        }
        Some(())
    }

    /// Handles the return from a call.
    pub(super) fn leave(
        &mut self,
        call: &Call,
        returned: &Registers,
        process: &Process,
        log: &mut Log,
        source: &mut dyn FnMut() -> CallSource,
    ) -> Option<()> {
        let [handle, second, ..] = call.registers.arguments;
        let code = to_int(returned.result);
        let index = usize::try_from(to_int(second)).ok().filter(|index| *index < VALUES_MAX);
        match call.function {
            Function::Prepare { .. } => self.prepare(call, code, process, log, source)?,
            Function::Exec => self.end(handle, call, code, log),
            Function::Step | Function::Reset | Function::Finalize => {
                self.advance(call, code, log)?;
            }
            Function::Bind(kind) if code == SQLITE_OK => {
                let parameters = &mut self.prepared.get_mut(&handle)?.parameters;
                store(
                    parameters,
                    index?.checked_sub(1)?,
                    call.registers.bound_value(kind, process),
                );
            }
            Function::Bind(_) | Function::ClearBindings => {
                self.prepared.get_mut(&handle)?.parameters.clear();
            }
            Function::Column(_) | Function::ColumnBytes if self.open_rows.contains(&handle) => {
                let prepared = self.prepared.get_mut(&handle)?;
                prepared.record_column(call.function, index?, returned, process, log)?;
            }
            Function::Column(_) | Function::ColumnBytes => {}
            Function::ColumnName => {
                let name = read_text(process, returned.result, NAME_BYTES_MAX)?;
                let prepared = self.prepared.get_mut(&handle)?;
                store(&mut prepared.columns, index?, name.clone());
                store(&mut log.executions[prepared.execution?].statement.columns, index?, name);
            }
            Function::Changes => {
                let result = log.result_of(self.connections.get(&handle)?.as_ref()?.last_ended?)?;
                result.changes = u64::try_from(code).ok();
            }
            Function::ErrorMessage => {
                let result = log.result_of(self.connections.get(&handle)?.as_ref()?.last_ended?)?;
                if result.error_code.is_some() && result.error_message.is_none() {
                    result.error_message = read_text(process, returned.result, NAME_BYTES_MAX);
                }
            }
            Function::Close if code == SQLITE_OK => drop(self.connections.remove(&handle)),
            Function::Close => {}
        }
        Some(())
    }

    /// Discards the executions in progress, whose further calls will not be seen.
    pub(super) fn abandon(&mut self, log: &mut Log) {
        for index in self.prepared.values().filter_map(|prepared| prepared.execution) {
            log.executions[index].is_valid = false;
        }
        *self = Self::default();
    }

    /// Returns `None` for a database without a file.
    fn connect(&mut self, handle: u64, process: &Process, log: &mut Log) -> Option<&Connection> {
        let connection = self.connections.entry(handle).or_insert_with(|| {
            log.connections += 1;
            let path = read_database_path(process, handle)?.into();
            Some(Connection { number: log.connections, path, last_ended: None })
        });
        connection.as_ref()
    }

    fn prepare(
        &mut self,
        call: &Call,
        code: i32,
        process: &Process,
        log: &mut Log,
        source: &mut dyn FnMut() -> CallSource,
    ) -> Option<()> {
        let [handle, start, length, rest @ ..] = call.registers.arguments;
        let has_flags = call.function == Function::Prepare { has_flags: true };
        let outputs = &rest[usize::from(has_flags)..];
        let address = process.word(outputs[0]).filter(|_| code == SQLITE_OK);
        if let Some(address) = address {
            self.prepared.remove(&address);
        }

        // Only the first statement of the text has been compiled.
        let tail = address.and(process.word(outputs[1])).and_then(|tail| tail.checked_sub(start));
        let sql = match tail.or(u64::try_from(to_int(length)).ok()) {
            Some(length @ ..=SQL_BYTES_MAX) => {
                String::from_utf8_lossy(&process.available_bytes(start, length)?).into_owned()
            }
            Some(_) => return None,
            None => read_text(process, start, SQL_BYTES_MAX)?,
        };
        let sql = Arc::from(sql.split('\0').next()?);
        let connection = self.connect(handle, process, log)?;

        if code != SQLITE_OK {
            let execution = Some(log.add(connection.start(sql), source()));
            self.end(handle, &Call { execution, ..*call }, code, log);
        } else if self.prepared.len() < PREPARED_MAX {
            let prepared = Prepared {
                connection: handle,
                sql,
                parameters: Vec::new(),
                columns: Vec::new(),
                execution: None,
                untyped_column: None,
            };
            self.prepared.insert(address?, prepared);
        }
        Some(())
    }

    /// Handles the return from a step, a reset or a finalization.
    fn advance(&mut self, call: &Call, code: i32, log: &mut Log) -> Option<()> {
        let [handle, ..] = call.registers.arguments;
        let prepared = self.prepared.get_mut(&handle)?;
        prepared.untyped_column = None;
        if code == SQLITE_ROW {
            let result = log.note_return(call)?;
            result.has_more_rows = result.rows.len() == ROWS_MAX;
            if !result.has_more_rows {
                result.rows.push(Vec::new());
                self.open_rows.push(handle);
            }
            return Some(());
        }

        prepared.execution = None;
        let connection = prepared.connection;
        if call.function == Function::Finalize {
            self.prepared.remove(&handle);
        }
        self.end(connection, call, code, log);
        Some(())
    }

    fn end(&mut self, connection: u64, call: &Call, code: i32, log: &mut Log) {
        let Some(result) = log.note_return(call) else { return };
        result.error_code = Some(code).filter(|code| ![SQLITE_OK, SQLITE_DONE].contains(code));
        if let Some(Some(connection)) = self.connections.get_mut(&connection) {
            connection.last_ended = call.execution;
        }
    }
}

impl Prepared {
    /// Handles the return from a call that examines a column of the current row.
    fn record_column(
        &mut self,
        function: Function,
        index: usize,
        returned: &Registers,
        process: &Process,
        log: &mut Log,
    ) -> Option<()> {
        let row = log.result_of(self.execution?)?.rows.last_mut()?;
        let value = match function {
            Function::Column(Type::Blob) => {
                // An empty value is a null pointer, like `NULL`.
                let is_known = row.get(index).is_some_and(|value| *value != SqliteValue::Unknown);
                let is_needed = !is_known && returned.result != 0;
                self.untyped_column = is_needed.then_some((index, returned.result));
                return Some(());
            }
            Function::Column(kind) => {
                // A conversion may free the memory that an earlier call has returned.
                self.untyped_column = None;
                returned.column_value(kind, process)?
            }
            _ => {
                let (_, address) = self.untyped_column.take_if(|(column, _)| *column == index)?;
                let length = u64::try_from(to_int(returned.result)).ok()?;
                read_untyped_value(process, address, length)
            }
        };

        let size = memory_size(&value);
        store(row, index, value);
        log.bytes += size;
        Some(())
    }
}

impl Connection {
    fn start(&self, sql: Arc<str>) -> SqliteStatement {
        let path = Arc::clone(&self.path);
        SqliteStatement { path, connection: self.number, sql, ..SqliteStatement::default() }
    }
}

impl Log {
    fn add(&mut self, statement: SqliteStatement, source: CallSource) -> usize {
        let values: usize = statement.parameters.iter().map(memory_size).sum();
        self.bytes += size_of::<Execution>() + statement.sql.len() + values;

        let executed = self.timeline.mark();
        self.executions.push(Execution {
            statement,
            source,
            executed,
            returned: None,
            span: [executed; 2],
            is_valid: true,
        });
        self.executions.len() - 1
    }

    fn result_of(&mut self, execution: usize) -> Option<&mut SqliteResult> {
        self.executions[execution].statement.result.as_mut()
    }

    /// Dates the execution of a call that has returned, and returns its result so far.
    ///
    /// A thread can be delayed at any system call within SQLite. Neither the start nor the end of
    /// a call therefore shows in which order two statements have used the data, but the locks do.
    fn note_return(&mut self, call: &Call) -> Option<&mut SqliteResult> {
        let execution = &mut self.executions[call.execution?];
        let now = self.timeline.mark();
        execution.span[1] = now;
        if execution.returned.is_none() || call.committed.is_some() {
            execution.executed = call.committed.or(call.released).unwrap_or(now);
            execution.returned = Some(now);
        }
        Some(execution.statement.result.get_or_insert_default())
    }
}

fn store<T: Default>(values: &mut Vec<T>, index: usize, value: T) {
    assert!(index < VALUES_MAX, "the caller has checked the index");
    if values.len() <= index {
        values.resize_with(index + 1, T::default);
    }
    values[index] = value;
}

const fn memory_size(value: &SqliteValue) -> usize {
    size_of::<SqliteValue>() + if let SqliteValue::Text(text) = value { text.len() } else { 0 }
}
