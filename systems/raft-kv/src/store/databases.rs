//! Numbered databases, and the commands that select them or move keys between them.

use squall_node::Refusal;

use super::collections::KeyDump;
use super::{Database, Store, command_error, not_a_request_error};
use crate::commands::{Args, CommandSpec, KeyPositions, Parsed, Request, SYNTAX, parse_integer};
use crate::message::Command;
use crate::operations::databases::{
    DATABASES, FLUSH_DATABASE, IN_DATABASE, SELECT, START_IN, decode_query,
};
use crate::operations::{Change, Query, Reply};

/// `COPY` with the option `DB`: the source, the destination, its database, and whether to replace.
const COPY_TO_DATABASE: &str = "sq.copy";

const FLUSH_TIPS: &[&str] = &["request_policy:all_shards", "response_policy:all_succeeded"];

pub(super) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::write("flushall", -1, parse_flush).keys(KeyPositions::NONE).tips(FLUSH_TIPS),
    CommandSpec::global(FLUSH_DATABASE, -1, Store::flush_selected)
        .parsed_by(parse_flush)
        .frees_space()
        .level(3)
        .tips(FLUSH_TIPS),
    CommandSpec::global("move", 3, Store::move_key)
        .parsed_by(parse_move)
        .keys(KeyPositions::ONE)
        .level(3),
    CommandSpec::global(SELECT, 2, Store::select).parsed_by(parse_select).readonly().level(3),
    CommandSpec::global(COPY_TO_DATABASE, 5, Store::copy_to_database)
        .keys(KeyPositions::TWO)
        .is_copy_command()
        .level(3),
    CommandSpec::global(IN_DATABASE, 2, Store::select).readonly().level(3),
    CommandSpec::global(START_IN, 2, Store::select).readonly().level(3),
];

fn parse_number(text: &[u8]) -> Result<u8, String> {
    let number = i32::try_from(parse_integer(text)?)
        .map_err(|_| "ERR value is out of range, value must between -2147483648 and 2147483647")?;
    u8::try_from(number)
        .ok()
        .filter(|it| *it < DATABASES)
        .ok_or_else(|| "ERR DB index is out of range".to_owned())
}

fn parse_select(request: &Request<'_>) -> Parsed {
    if request.context.is_in_cluster && request.integer(0)? != 0 {
        return Err("ERR SELECT is not allowed in cluster mode".to_owned());
    }
    Ok(Command::select(SELECT, parse_number(request.args[0])?))
}

fn parse_flush(request: &Request<'_>) -> Parsed {
    let is_mode =
        |mode: &[u8]| mode.eq_ignore_ascii_case(b"sync") || mode.eq_ignore_ascii_case(b"async");
    match request.args {
        [mode] if !is_mode(mode) => Err(SYNTAX.to_owned()),
        [_, _, ..] => Err(SYNTAX.to_owned()),
        _ if request.command.name == FLUSH_DATABASE && !request.context.is_in_cluster => {
            Ok(Command::Change(Change::Call(vec![FLUSH_DATABASE.into()])))
        }
        _ => Ok(Command::Change(Change::FlushAll)),
    }
}

fn parse_move(request: &Request<'_>) -> Parsed {
    if request.context.is_in_cluster {
        return Err("ERR MOVE is not allowed in cluster mode".to_owned());
    }
    Ok(Command::Change(Change::Call(vec![
        "move".into(),
        request.bytes(0),
        vec![parse_number(request.args[1])?],
    ])))
}

/// Translates `COPY`. The plain call rejects every database but 0, as it does in existing logs.
pub(super) fn parse_copy(request: &Request<'_>) -> Parsed {
    let (mut options, mut target, mut replaces) = (&request.args[2..], None, false);
    while !options.is_empty() {
        options = match options {
            [option, rest @ ..] if option.eq_ignore_ascii_case(b"replace") => {
                replaces = true;
                rest
            }
            [option, number, rest @ ..] if option.eq_ignore_ascii_case(b"db") => {
                target = Some(parse_number(number)?);
                rest
            }
            _ => return Err(SYNTAX.to_owned()),
        };
    }
    match target.filter(|target| *target != 0 || request.context.database != 0) {
        None => Ok(request.call([])),
        Some(_) if request.context.is_in_cluster => {
            Err("ERR Copying to another database is not allowed in cluster mode".to_owned())
        }
        Some(target) => {
            let (name, replaces) = (COPY_TO_DATABASE.into(), vec![u8::from(replaces)]);
            Ok(Command::Change(Change::Call(vec![
                name,
                request.bytes(0),
                request.bytes(1),
                vec![target],
                replaces,
            ])))
        }
    }
}

fn decode_number(arg: Option<&Vec<u8>>) -> Result<u8, Refusal> {
    match arg.map(Vec::as_slice) {
        Some(&[number]) if number < DATABASES => Ok(number),
        _ => Err(not_a_request_error()),
    }
}

fn same_object() -> Refusal {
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
            _ => self.others.entry(number).or_insert_with(|| self.first.sibling(number)),
        }
    }

    /// Runs a query in the database that it names, or else in the selected one.
    pub(super) fn answer(&self, query: &Query) -> Result<Command, Refusal> {
        let named = decode_query(query);
        let (number, query) =
            named.as_ref().map_or((self.selected, query), |(number, query)| (*number, query));
        match self.database(number) {
            Some(database) => database.execute_query(query),
            None => Database::default().execute_query(query),
        }
    }

    fn select(&mut self, _: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        self.selected = decode_number(args.first())?;
        Ok(Reply::Done)
    }

    fn flush_selected(&mut self, _: &str, _: Args<'_>) -> Result<Reply, Refusal> {
        self.database_mut(self.selected).flush();
        Ok(Reply::Done)
    }

    fn move_key(&mut self, _: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let (source, target, key) = (self.selected, decode_number(args.get(1))?, &args[0]);
        if source == target {
            return Err(same_object());
        }
        let Some(dump) = self.dump_for(key, (target, key), false) else {
            return Ok(Reply::Number(0));
        };
        self.database_mut(source).remove(key);
        self.notify(source, "move_from", key);
        self.database_mut(target).restore_key(key, dump);
        self.notify(target, "move_to", key);
        Ok(Reply::Number(1))
    }

    fn copy_to_database(&mut self, _: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let [key, to, target, replaces] = args else { return Err(not_a_request_error()) };
        let target = decode_number(Some(target))?;
        if target == self.selected && key == to {
            return Err(same_object());
        }
        let Some(dump) = self.dump_for(key, (target, to), replaces == &[1]) else {
            return Ok(Reply::Number(0));
        };
        self.database_mut(target).restore_key(to, dump);
        self.notify(target, "copy_to", to);
        Ok(Reply::Number(1))
    }

    /// Returns the contents of a key, if it exists and may be written to the destination.
    fn dump_for(&self, key: &[u8], (target, to): (u8, &[u8]), replaces: bool) -> Option<KeyDump> {
        let is_taken = self.database(target).is_some_and(|it| it.value(to).is_some());
        if is_taken && !replaces { None } else { self.database(self.selected)?.dump_key(key) }
    }

    fn notify(&mut self, number: u8, event: &str, key: &[u8]) {
        let events = &mut self.database_mut(number).events;
        events.forget_changes();
        events.notify(b'g', event, key);
        self.collect_events(number);
    }
}
