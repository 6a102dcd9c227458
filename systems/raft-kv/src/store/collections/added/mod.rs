//! The commands of feature level 1.

mod bitfield;
mod bits;
mod combine;
mod lcs;

use squall_node::Refusal;
use squall_replica::not_yet;

use super::super::{Database, no_request, refused};
use super::lists::is_left;
use super::parts::{Row, name};
use super::random::{REPEATS_MAX, sample};
use super::sorted::{member_of, scored};
use super::waiting::blocking_pop;
use super::{Args, SYNTAX, check_size, flag, integer};
use crate::commands::{Command, Keys, with_seed_and_protocol};
use crate::store::ValueType;
use crate::store::databases::parse_copy;
use crate::words::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::query("bitcount", -2, Database::look_at_added).level(1),
    Command::update("bitfield", -2, Database::change_added).level(1),
    Command::query("bitfield_ro", -2, Database::look_at_added).level(1),
    Command::update("bitop", -4, Database::change_added).keys(Keys::FROM_SECOND).copies().level(1),
    Command::query("bitpos", -3, Database::look_at_added).level(1),
    Command::update("blmpop", -5, Database::change_added)
        .keys(Keys::NONE)
        .counted_keys(2)
        .frees_space()
        .blocks(blocking_pop)
        .level(1),
    Command::update("bzmpop", -5, Database::change_added)
        .keys(Keys::NONE)
        .counted_keys(2)
        .frees_space()
        .blocks(blocking_pop)
        .level(1),
    Command::update("copy", -3, Database::change_added)
        .keys(Keys::TWO)
        .copies()
        .parsed_by(parse_copy)
        .level(1),
    Command::query("getbit", 3, Database::look_at_added).level(1),
    Command::query("hrandfield", -2, Database::look_at_added)
        .parsed_by(with_seed_and_protocol)
        .level(1),
    Command::query("lcs", -3, Database::look_at_added)
        .keys(Keys::TWO)
        .parsed_by(with_seed_and_protocol)
        .level(1),
    Command::update("lmpop", -4, Database::change_added)
        .keys(Keys::NONE)
        .counted_keys(1)
        .frees_space()
        .level(1),
    Command::update("setbit", 4, Database::change_added).level(1),
    Command::query("sintercard", -3, Database::look_at_added)
        .keys(Keys::NONE)
        .counted_keys(1)
        .level(1),
    Command::query("zdiff", -3, Database::look_at_added).keys(Keys::NONE).counted_keys(1).level(1),
    Command::update("zdiffstore", -4, Database::change_added).counted_keys(2).copies().level(1),
    Command::query("zinter", -3, Database::look_at_added).keys(Keys::NONE).counted_keys(1).level(1),
    Command::query("zintercard", -3, Database::look_at_added)
        .keys(Keys::NONE)
        .counted_keys(1)
        .level(1),
    Command::update("zinterstore", -4, Database::change_added).counted_keys(2).copies().level(1),
    Command::update("zmpop", -4, Database::change_added)
        .keys(Keys::NONE)
        .counted_keys(1)
        .frees_space()
        .level(1),
    Command::query("zrandmember", -2, Database::look_at_added)
        .parsed_by(with_seed_and_protocol)
        .level(1),
    Command::update("zrangestore", -5, Database::change_added).keys(Keys::TWO).copies().level(1),
    Command::query("zunion", -3, Database::look_at_added).keys(Keys::NONE).counted_keys(1).level(1),
    Command::update("zunionstore", -4, Database::change_added).counted_keys(2).copies().level(1),
];

fn is(word: &[u8], option: &str) -> bool {
    word.eq_ignore_ascii_case(option.as_bytes())
}

/// Parses a number that must be at least `min`.
fn at_least(min: usize, text: &[u8], error: &str) -> Result<usize, Refusal> {
    let number = integer(text).ok().and_then(|number| usize::try_from(number).ok());
    number.filter(|number| *number >= min).ok_or_else(|| refused(error))
}

/// The arguments of `LMPOP` and `ZMPOP`.
pub(super) struct MultiPop<'a> {
    pub(super) keys: Args<'a>,
    pub(super) kind: ValueType,
    /// The command that pops from one key, and its count.
    command: &'static str,
    count: usize,
}

impl<'a> MultiPop<'a> {
    /// Parses `numkeys key… end [COUNT count]`.
    pub(super) fn parse(is_sorted: bool, args: Args<'a>) -> Result<Self, Refusal> {
        let (count, rest) = args.split_first().ok_or_else(no_request)?;
        let count = at_least(1, count, "numkeys should be greater than 0")?;
        let Some((keys, [end, options @ ..])) = rest.split_at_checked(count) else {
            return Err(refused(SYNTAX));
        };
        let (kind, command) = match is_sorted {
            true if is(end, "min") => (ValueType::SortedSet, "zpopmin"),
            true if is(end, "max") => (ValueType::SortedSet, "zpopmax"),
            true => return Err(refused(SYNTAX)),
            false => (ValueType::List, if is_left(end)? { "lpop" } else { "rpop" }),
        };
        let count = match options {
            [] => 1,
            [option, count] if is(option, "count") => {
                at_least(1, count, "count should be greater than 0")?
            }
            _ => return Err(refused(SYNTAX)),
        };
        Ok(Self { keys, kind, command, count })
    }
}

impl Database {
    pub(super) fn change_added(&mut self, name: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        match (name, args) {
            ("setbit", [key, offset, bit]) => self.set_bit(key, offset, bit),
            ("bitop", [operation, key, sources @ ..]) => self.combine_bits(operation, key, sources),
            ("bitfield", [key, rest @ ..]) => self.change_fields(key, rest),
            ("copy", [key, to, options @ ..]) => self.copy(key, to, options),
            ("lmpop" | "zmpop", _) => {
                Ok(self.pop_first(name == "zmpop", args)?.unwrap_or(Reply::NoList))
            }
            ("blmpop" | "bzmpop", [_, rest @ ..]) => {
                self.pop_first(name == "bzmpop", rest)?.ok_or_else(not_yet)
            }
            ("zdiffstore" | "zinterstore" | "zunionstore", [key, rest @ ..]) => {
                let (members, _) = self.combined(name, rest)?;
                Ok(self.store_sorted(key, &members))
            }
            ("zrangestore", [key, source, rest @ ..]) => {
                let members = self.range_with_scores(source, rest)?;
                Ok(self.store_sorted(key, &members))
            }
            _ => Err(no_request()),
        }
    }

    /// The door appends a random seed and the protocol version to the commands that need them.
    pub(super) fn look_at_added(&self, name: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        match (name, args) {
            ("getbit", [key, offset]) => self.get_bit(key, offset),
            ("bitcount", [key, range @ ..]) => self.count_bits(key, range),
            ("bitpos", [key, bit, range @ ..]) => self.find_bit(key, bit, range),
            ("bitfield_ro", [key, rest @ ..]) => self.read_fields(key, rest),
            ("lcs", [a, b, options @ .., _, version]) => self.lcs([a, b], options, version == b"3"),
            ("hrandfield" | "zrandmember", [key, options @ .., seed, version]) => {
                let kind =
                    if name == "hrandfield" { ValueType::Hash } else { ValueType::SortedSet };
                self.sample((key, kind), options, integer(seed)?.cast_unsigned(), version == b"3")
            }
            ("sintercard" | "zintercard", _) => self.count_common(name, args),
            ("zdiff" | "zinter" | "zunion", _) => Ok(match self.combined(name, args)? {
                (members, true) => Reply::Scores(members),
                (members, false) => {
                    Reply::List(members.into_iter().map(|it| Reply::Value(it.0)).collect())
                }
            }),
            _ => Err(no_request()),
        }
    }

    /// Pops from the first key that exists.
    fn pop_first(&mut self, is_sorted: bool, args: Args<'_>) -> Result<Option<Reply>, Refusal> {
        let MultiPop { keys, kind, command, count } = MultiPop::parse(is_sorted, args)?;
        for key in keys {
            if self.collection(key, kind)?.is_none() {
                continue;
            }
            let pair =
                |(member, score)| Reply::List(vec![Reply::Value(member), Reply::Score(score)]);
            let popped =
                match self.call(&[command.into(), key.clone(), count.to_string().into()])? {
                    Reply::Scores(members) => Reply::List(members.into_iter().map(pair).collect()),
                    values => values,
                };
            return Ok(Some(Reply::List(vec![Reply::Value(key.clone()), popped])));
        }
        Ok(None)
    }

    fn copy(&mut self, key: &[u8], to: &[u8], mut options: Args<'_>) -> Result<Reply, Refusal> {
        let mut replaces = false;
        while !options.is_empty() {
            options = match options {
                [option, rest @ ..] if is(option, "replace") => {
                    replaces = true;
                    rest
                }
                [option, db, rest @ ..] if is(option, "db") && integer(db)? == 0 => rest,
                [option, _, ..] if is(option, "db") => {
                    return Err(refused("DB index is out of range"));
                }
                _ => return Err(refused(SYNTAX)),
            };
        }
        if key == to {
            return Err(refused("source and destination objects are the same"));
        }
        let is_allowed = replaces || self.value(to).is_none();
        let Some(dump) = is_allowed.then(|| self.dump_key(key)).flatten() else {
            return Ok(flag(false));
        };
        self.restore_key(to, dump);
        Ok(flag(true))
    }

    /// Executes `HRANDFIELD` or `ZRANDMEMBER`.
    fn sample(
        &self,
        (key, kind): (&[u8], ValueType),
        options: Args<'_>,
        seed: u64,
        is_third: bool,
    ) -> Result<Reply, Refusal> {
        let wanted = options.first().map_or(Ok(1), |count| integer(count))?;
        let has_values = match options {
            [] | [_] => false,
            [_, it]
                if is(it, if kind == ValueType::Hash { "withvalues" } else { "withscores" }) =>
            {
                true
            }
            _ => return Err(refused(SYNTAX)),
        };
        let found = match self.collection(key, kind)? {
            None => Vec::new(),
            Some(_) if wanted < -REPEATS_MAX => return Err(refused("value is out of range")),
            Some(head) if kind == ValueType::Hash => {
                sample(self.collections.rows(head), head.count, wanted, seed)
            }
            Some(head) => sample(self.by_rank(head), head.count, wanted, seed),
        };
        check_size(found.iter().flat_map(|(key, value)| match kind {
            ValueType::Hash => [name(key), if has_values { value } else { &[] }],
            _ => [member_of(key), &[]],
        }))?;
        let mut found = found
            .into_iter()
            .map(|row: &Row| match kind {
                ValueType::Hash if has_values => {
                    (name(&row.0).to_vec(), Reply::Value(row.1.to_vec()))
                }
                ValueType::Hash => (name(&row.0).to_vec(), Reply::Nothing),
                _ => (member_of(&row.0).to_vec(), Reply::Score(scored(row).1)),
            })
            .map(|(name, value)| (Reply::Value(name), value));
        Ok(match options {
            [] => found.next().map_or(Reply::Nothing, |(name, _)| name),
            _ if !has_values => Reply::List(found.map(|(name, _)| name).collect()),
            _ if is_third => Reply::List(found.map(|(a, b)| Reply::List(vec![a, b])).collect()),
            _ => Reply::List(found.flat_map(|(name, value)| [name, value]).collect()),
        })
    }
}
