//! The commands of feature level 1.

mod bitfield;
mod bits;
mod combine;
mod lcs;

use squall_node::Refusal;
use squall_replica::not_yet;

use super::super::{Database, command_error, not_a_request_error};
use super::blocking::pop_wait_condition;
use super::elements::{Row, element_name};
use super::lists::parse_is_left;
use super::random::{REPEATS_MAX, sample};
use super::sorted::{decode_scored_member, member_from_key};
use super::{Args, SYNTAX_ERROR, bool_reply, check_size, parse_integer};
use crate::commands::{CommandSpec, KeyPositions, parse_with_seed_and_protocol};
use crate::operations::Reply;
use crate::store::ValueType;
use crate::store::databases::parse_copy;

pub(super) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::query("bitcount", -2, Database::execute_level1_read).with_feature_level(1),
    CommandSpec::update("bitfield", -2, Database::execute_level1_write).with_feature_level(1),
    CommandSpec::query("bitfield_ro", -2, Database::execute_level1_read).with_feature_level(1),
    CommandSpec::update("bitop", -4, Database::execute_level1_write)
        .with_keys(KeyPositions::FROM_SECOND)
        .mark_copies_data()
        .with_feature_level(1),
    CommandSpec::query("bitpos", -3, Database::execute_level1_read).with_feature_level(1),
    CommandSpec::update("blmpop", -5, Database::execute_level1_write)
        .with_keys(KeyPositions::NONE)
        .with_counted_keys(2)
        .mark_frees_space()
        .with_blocking(pop_wait_condition)
        .with_feature_level(1),
    CommandSpec::update("bzmpop", -5, Database::execute_level1_write)
        .with_keys(KeyPositions::NONE)
        .with_counted_keys(2)
        .mark_frees_space()
        .with_blocking(pop_wait_condition)
        .with_feature_level(1),
    CommandSpec::update("copy", -3, Database::execute_level1_write)
        .with_keys(KeyPositions::TWO)
        .mark_copies_data()
        .with_parser(parse_copy)
        .with_feature_level(1),
    CommandSpec::query("getbit", 3, Database::execute_level1_read).with_feature_level(1),
    CommandSpec::query("hrandfield", -2, Database::execute_level1_read)
        .with_parser(parse_with_seed_and_protocol)
        .with_feature_level(1),
    CommandSpec::query("lcs", -3, Database::execute_level1_read)
        .with_keys(KeyPositions::TWO)
        .with_parser(parse_with_seed_and_protocol)
        .with_feature_level(1),
    CommandSpec::update("lmpop", -4, Database::execute_level1_write)
        .with_keys(KeyPositions::NONE)
        .with_counted_keys(1)
        .mark_frees_space()
        .with_feature_level(1),
    CommandSpec::update("setbit", 4, Database::execute_level1_write).with_feature_level(1),
    CommandSpec::query("sintercard", -3, Database::execute_level1_read)
        .with_keys(KeyPositions::NONE)
        .with_counted_keys(1)
        .with_feature_level(1),
    CommandSpec::query("zdiff", -3, Database::execute_level1_read)
        .with_keys(KeyPositions::NONE)
        .with_counted_keys(1)
        .with_feature_level(1),
    CommandSpec::update("zdiffstore", -4, Database::execute_level1_write)
        .with_counted_keys(2)
        .mark_copies_data()
        .with_feature_level(1),
    CommandSpec::query("zinter", -3, Database::execute_level1_read)
        .with_keys(KeyPositions::NONE)
        .with_counted_keys(1)
        .with_feature_level(1),
    CommandSpec::query("zintercard", -3, Database::execute_level1_read)
        .with_keys(KeyPositions::NONE)
        .with_counted_keys(1)
        .with_feature_level(1),
    CommandSpec::update("zinterstore", -4, Database::execute_level1_write)
        .with_counted_keys(2)
        .mark_copies_data()
        .with_feature_level(1),
    CommandSpec::update("zmpop", -4, Database::execute_level1_write)
        .with_keys(KeyPositions::NONE)
        .with_counted_keys(1)
        .mark_frees_space()
        .with_feature_level(1),
    CommandSpec::query("zrandmember", -2, Database::execute_level1_read)
        .with_parser(parse_with_seed_and_protocol)
        .with_feature_level(1),
    CommandSpec::update("zrangestore", -5, Database::execute_level1_write)
        .with_keys(KeyPositions::TWO)
        .mark_copies_data()
        .with_feature_level(1),
    CommandSpec::query("zunion", -3, Database::execute_level1_read)
        .with_keys(KeyPositions::NONE)
        .with_counted_keys(1)
        .with_feature_level(1),
    CommandSpec::update("zunionstore", -4, Database::execute_level1_write)
        .with_counted_keys(2)
        .mark_copies_data()
        .with_feature_level(1),
];

fn is_option(arg: &[u8], option: &str) -> bool {
    arg.eq_ignore_ascii_case(option.as_bytes())
}

/// Parses a number that must be at least `min`.
fn parse_at_least(min: usize, text: &[u8], error: &str) -> Result<usize, Refusal> {
    let number = parse_integer(text).ok().and_then(|number| usize::try_from(number).ok());
    number.filter(|number| *number >= min).ok_or_else(|| command_error(error))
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
        let (count, rest) = args.split_first().ok_or_else(not_a_request_error)?;
        let count = parse_at_least(1, count, "numkeys should be greater than 0")?;
        let Some((keys, [end, options @ ..])) = rest.split_at_checked(count) else {
            return Err(command_error(SYNTAX_ERROR));
        };
        let (kind, command) = match is_sorted {
            true if is_option(end, "min") => (ValueType::SortedSet, "zpopmin"),
            true if is_option(end, "max") => (ValueType::SortedSet, "zpopmax"),
            true => return Err(command_error(SYNTAX_ERROR)),
            false => (ValueType::List, if parse_is_left(end)? { "lpop" } else { "rpop" }),
        };
        let count = match options {
            [] => 1,
            [option, count] if is_option(option, "count") => {
                parse_at_least(1, count, "count should be greater than 0")?
            }
            _ => return Err(command_error(SYNTAX_ERROR)),
        };
        Ok(Self { keys, kind, command, count })
    }
}

impl Database {
    pub(super) fn execute_level1_write(
        &mut self,
        name: &str,
        args: Args<'_>,
    ) -> Result<Reply, Refusal> {
        match (name, args) {
            ("setbit", [key, offset, bit]) => self.set_bit(key, offset, bit),
            ("bitop", [operation, key, sources @ ..]) => self.combine_bits(operation, key, sources),
            ("bitfield", [key, rest @ ..]) => self.write_bitfields(key, rest),
            ("copy", [key, to, options @ ..]) => self.copy(key, to, options),
            ("lmpop" | "zmpop", _) => {
                Ok(self.pop_first_nonempty(name == "zmpop", args)?.unwrap_or(Reply::NoList))
            }
            ("blmpop" | "bzmpop", [_, rest @ ..]) => {
                self.pop_first_nonempty(name == "bzmpop", rest)?.ok_or_else(not_yet)
            }
            ("zdiffstore" | "zinterstore" | "zunionstore", [key, rest @ ..]) => {
                let (members, _) = self.combine_sorted_sets(name, rest)?;
                Ok(self.store_sorted_set(key, &members))
            }
            ("zrangestore", [key, source, rest @ ..]) => {
                let members = self.range_with_scores(source, rest)?;
                Ok(self.store_sorted_set(key, &members))
            }
            _ => Err(not_a_request_error()),
        }
    }

    /// The door appends a random seed and the protocol version to the commands that need them.
    pub(super) fn execute_level1_read(&self, name: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        match (name, args) {
            ("getbit", [key, offset]) => self.get_bit(key, offset),
            ("bitcount", [key, range @ ..]) => self.count_bits(key, range),
            ("bitpos", [key, bit, range @ ..]) => self.find_bit(key, bit, range),
            ("bitfield_ro", [key, rest @ ..]) => self.read_bitfields(key, rest),
            ("lcs", [a, b, options @ .., _, version]) => self.lcs([a, b], options, version == b"3"),
            ("hrandfield" | "zrandmember", [key, options @ .., seed, version]) => {
                let kind =
                    if name == "hrandfield" { ValueType::Hash } else { ValueType::SortedSet };
                self.sample_elements(
                    (key, kind),
                    options,
                    parse_integer(seed)?.cast_unsigned(),
                    version == b"3",
                )
            }
            ("sintercard" | "zintercard", _) => self.count_intersection(name, args),
            ("zdiff" | "zinter" | "zunion", _) => {
                Ok(match self.combine_sorted_sets(name, args)? {
                    (members, true) => Reply::Scores(members),
                    (members, false) => {
                        Reply::List(members.into_iter().map(|it| Reply::Value(it.0)).collect())
                    }
                })
            }
            _ => Err(not_a_request_error()),
        }
    }

    /// Pops from the first key that exists.
    fn pop_first_nonempty(
        &mut self,
        is_sorted: bool,
        args: Args<'_>,
    ) -> Result<Option<Reply>, Refusal> {
        let MultiPop { keys, kind, command, count } = MultiPop::parse(is_sorted, args)?;
        for key in keys {
            if self.collection(key, kind)?.is_none() {
                continue;
            }
            let pair =
                |(member, score)| Reply::List(vec![Reply::Value(member), Reply::Score(score)]);
            let popped = match self.execute_raw_command(&[
                command.into(),
                key.clone(),
                count.to_string().into(),
            ])? {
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
                [option, rest @ ..] if is_option(option, "replace") => {
                    replaces = true;
                    rest
                }
                [option, db, rest @ ..] if is_option(option, "db") && parse_integer(db)? == 0 => {
                    rest
                }
                [option, _, ..] if is_option(option, "db") => {
                    return Err(command_error("DB index is out of range"));
                }
                _ => return Err(command_error(SYNTAX_ERROR)),
            };
        }
        if key == to {
            return Err(command_error("source and destination objects are the same"));
        }
        let is_allowed = replaces || self.value(to).is_none();
        let Some(dump) = is_allowed.then(|| self.dump_key(key)).flatten() else {
            return Ok(bool_reply(false));
        };
        self.restore_key(to, dump);
        Ok(bool_reply(true))
    }

    /// Executes `HRANDFIELD` or `ZRANDMEMBER`.
    fn sample_elements(
        &self,
        (key, kind): (&[u8], ValueType),
        options: Args<'_>,
        seed: u64,
        is_resp3: bool,
    ) -> Result<Reply, Refusal> {
        let wanted = options.first().map_or(Ok(1), |count| parse_integer(count))?;
        let has_values = match options {
            [] | [_] => false,
            [_, it]
                if is_option(
                    it,
                    if kind == ValueType::Hash { "withvalues" } else { "withscores" },
                ) =>
            {
                true
            }
            _ => return Err(command_error(SYNTAX_ERROR)),
        };
        let found = match self.collection(key, kind)? {
            None => Vec::new(),
            Some(_) if wanted < -REPEATS_MAX => return Err(command_error("value is out of range")),
            Some(head) if kind == ValueType::Hash => {
                sample(self.collections.rows(head), head.count, wanted, seed)
            }
            Some(head) => sample(self.rows_by_score(head), head.count, wanted, seed),
        };
        check_size(found.iter().flat_map(|(key, value)| match kind {
            ValueType::Hash => [element_name(key), if has_values { value } else { &[] }],
            _ => [member_from_key(key), &[]],
        }))?;
        let mut found = found
            .into_iter()
            .map(|row: &Row| match kind {
                ValueType::Hash if has_values => {
                    (element_name(&row.0).to_vec(), Reply::Value(row.1.to_vec()))
                }
                ValueType::Hash => (element_name(&row.0).to_vec(), Reply::Nothing),
                _ => (member_from_key(&row.0).to_vec(), Reply::Score(decode_scored_member(row).1)),
            })
            .map(|(name, value)| (Reply::Value(name), value));
        Ok(match options {
            [] => found.next().map_or(Reply::Nothing, |(name, _)| name),
            _ if !has_values => Reply::List(found.map(|(name, _)| name).collect()),
            _ if is_resp3 => Reply::List(found.map(|(a, b)| Reply::List(vec![a, b])).collect()),
            _ => Reply::List(found.flat_map(|(name, value)| [name, value]).collect()),
        })
    }
}
