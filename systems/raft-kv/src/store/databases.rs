//! Numbered databases, and the commands that select them or move keys between them.

use squall_node::Refusal;

use super::collections::KeyDump;
use super::{Database, Store, command_error, not_a_request_error};
use crate::commands::{
    Args, CommandSpec, KeyPositions, ParseResult, Request, SYNTAX_ERROR, parse_integer,
};
use crate::message::Command;
use crate::operations::databases::{
    DATABASE_COUNT, FLUSH_DATABASE, IN_DATABASE, SELECT, START_IN_DATABASE, unwrap_database_query,
};
use crate::operations::{Change, Query, Reply};

/// `COPY` with the option `DB`: the source, the destination, its database, and whether to replace.
const COPY_TO_DATABASE: &str = "sq.copy";

const FLUSH_TIPS: &[&str] = &["request_policy:all_shards", "response_policy:all_succeeded"];

pub(super) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::typed_write("flushall", -1, parse_flush)
        .with_keys(KeyPositions::NONE)
        .with_tips(FLUSH_TIPS),
    CommandSpec::global_update(FLUSH_DATABASE, -1, Store::flush_selected)
        .with_parser(parse_flush)
        .mark_frees_space()
        .with_feature_level(3)
        .with_tips(FLUSH_TIPS),
    CommandSpec::global_update("move", 3, Store::move_key)
        .with_parser(parse_move)
        .mark_frees_space()
        .with_keys(KeyPositions::ONE)
        .with_feature_level(3),
    CommandSpec::global_update(SELECT, 2, Store::select)
        .with_parser(parse_select)
        .readonly()
        .with_feature_level(3),
    CommandSpec::global_update(COPY_TO_DATABASE, 5, Store::copy_to_database)
        .with_keys(KeyPositions::TWO)
        .mark_copies_data()
        .with_feature_level(3),
    CommandSpec::global_update(IN_DATABASE, 2, Store::select).readonly().with_feature_level(3),
    CommandSpec::global_update(START_IN_DATABASE, 2, Store::select)
        .readonly()
        .with_feature_level(3),
];

fn parse_db_number(text: &[u8]) -> Result<u8, String> {
    let number = i32::try_from(parse_integer(text)?)
        .map_err(|_| "ERR value is out of range, value must between -2147483648 and 2147483647")?;
    u8::try_from(number)
        .ok()
        .filter(|it| *it < DATABASE_COUNT)
        .ok_or_else(|| "ERR DB index is out of range".to_owned())
}

fn parse_select(request: &Request<'_>) -> ParseResult {
    if request.context.is_in_cluster && request.integer_arg(0)? != 0 {
        return Err("ERR SELECT is not allowed in cluster mode".to_owned());
    }
    Ok(Command::select_database_call(SELECT, parse_db_number(request.args[0])?))
}

fn parse_flush(request: &Request<'_>) -> ParseResult {
    let is_mode =
        |mode: &[u8]| mode.eq_ignore_ascii_case(b"sync") || mode.eq_ignore_ascii_case(b"async");
    match request.args {
        [mode] if !is_mode(mode) => Err(SYNTAX_ERROR.to_owned()),
        [_, _, ..] => Err(SYNTAX_ERROR.to_owned()),
        _ if request.command.name == FLUSH_DATABASE && !request.context.is_in_cluster => {
            Ok(Command::Change(Change::Call(vec![FLUSH_DATABASE.into()])))
        }
        _ => Ok(Command::Change(Change::FlushAll)),
    }
}

fn parse_move(request: &Request<'_>) -> ParseResult {
    if request.context.is_in_cluster {
        return Err("ERR MOVE is not allowed in cluster mode".to_owned());
    }
    Ok(Command::Change(Change::Call(vec![
        "move".into(),
        request.bytes_arg(0),
        vec![parse_db_number(request.args[1])?],
    ])))
}

/// Translates `COPY`. The plain call rejects every database but 0, as it does in existing logs.
pub(super) fn parse_copy(request: &Request<'_>) -> ParseResult {
    let (mut options, mut target, mut replaces) = (&request.args[2..], None, false);
    while !options.is_empty() {
        options = match options {
            [option, rest @ ..] if option.eq_ignore_ascii_case(b"replace") => {
                replaces = true;
                rest
            }
            [option, number, rest @ ..] if option.eq_ignore_ascii_case(b"db") => {
                target = Some(parse_db_number(number)?);
                rest
            }
            _ => return Err(SYNTAX_ERROR.to_owned()),
        };
    }
    match target.filter(|target| *target != 0 || request.context.database != 0) {
        None => Ok(request.to_call([])),
        Some(_) if request.context.is_in_cluster => {
            Err("ERR Copying to another database is not allowed in cluster mode".to_owned())
        }
        Some(target) => {
            let (name, replaces) = (COPY_TO_DATABASE.into(), vec![u8::from(replaces)]);
            Ok(Command::Change(Change::Call(vec![
                name,
                request.bytes_arg(0),
                request.bytes_arg(1),
                vec![target],
                replaces,
            ])))
        }
    }
}

fn decode_db_number(arg: Option<&Vec<u8>>) -> Result<u8, Refusal> {
    match arg.map(Vec::as_slice) {
        Some(&[number]) if number < DATABASE_COUNT => Ok(number),
        _ => Err(not_a_request_error()),
    }
}

fn same_object_error() -> Refusal {
    command_error("source and destination objects are the same")
}

impl Store {
    pub(super) fn databases(&self) -> impl Iterator<Item = &Database> {
        [&self.first].into_iter().chain(self.others.values())
    }

    pub(super) fn databases_mut(&mut self) -> impl Iterator<Item = &mut Database> {
        [&mut self.first].into_iter().chain(self.others.values_mut())
    }

    /// Returns a database, unless it has never been written to.
    pub(super) fn database(&self, number: u8) -> Option<&Database> {
        if number == 0 { Some(&self.first) } else { self.others.get(&number) }
    }

    pub(super) fn database_mut(&mut self, number: u8) -> &mut Database {
        match number {
            0 => &mut self.first,
            _ => self.others.entry(number).or_insert_with(|| self.first.empty_like(number)),
        }
    }

    /// Runs a query in the database that it names, or else in the selected one.
    pub(super) fn execute_query(&self, query: &Query) -> Result<Command, Refusal> {
        let named = unwrap_database_query(query);
        let (number, query) =
            named.as_ref().map_or((self.selected, query), |(number, query)| (*number, query));
        match self.database(number) {
            Some(database) => database.execute_query(query),
            None => Database::default().execute_query(query),
        }
    }

    fn select(&mut self, _: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        self.selected = decode_db_number(args.first())?;
        Ok(Reply::Done)
    }

    fn flush_selected(&mut self, _: &str, _: Args<'_>) -> Result<Reply, Refusal> {
        self.database_mut(self.selected).flush();
        Ok(Reply::Done)
    }

    fn move_key(&mut self, _: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let (source, target, key) = (self.selected, decode_db_number(args.get(1))?, &args[0]);
        if source == target {
            return Err(same_object_error());
        }
        let Some(dump) = self.dump_for_transfer(key, (target, key), false) else {
            return Ok(Reply::Number(0));
        };
        self.database_mut(source).remove(key);
        self.notify_key_event(source, "move_from", key);
        self.database_mut(target).restore_key(key, dump);
        self.notify_key_event(target, "move_to", key);
        Ok(Reply::Number(1))
    }

    fn copy_to_database(&mut self, _: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let [key, to, target, replaces] = args else { return Err(not_a_request_error()) };
        let target = decode_db_number(Some(target))?;
        if target == self.selected && key == to {
            return Err(same_object_error());
        }
        let Some(dump) = self.dump_for_transfer(key, (target, to), replaces == &[1]) else {
            return Ok(Reply::Number(0));
        };
        self.database_mut(target).restore_key(to, dump);
        self.notify_key_event(target, "copy_to", to);
        Ok(Reply::Number(1))
    }

    /// Returns the contents of a key, if it exists and may be written to the destination.
    fn dump_for_transfer(
        &self,
        key: &[u8],
        (target, to): (u8, &[u8]),
        replaces: bool,
    ) -> Option<KeyDump> {
        let is_taken = self.database(target).is_some_and(|it| it.value(to).is_some());
        if is_taken && !replaces { None } else { self.database(self.selected)?.dump_key(key) }
    }

    fn notify_key_event(&mut self, number: u8, event: &str, key: &[u8]) {
        let events = &mut self.database_mut(number).events;
        events.forget_changes();
        events.notify(b'g', event, key);
        self.collect_events(number);
    }
}
