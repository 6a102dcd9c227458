//! Hashes, which map fields to values.

use squall_node::Refusal;

use super::elements::element_name;
use super::random::SampleOptions;
use crate::commands::{Args, CommandSpec, parse_with_seed_and_protocol};
use crate::operations::Reply;
use crate::store::calls::{
    CallResult, NOT_A_FLOAT, bool_reply, check_size, count_reply, exactly, list_reply,
    parse_integer, split, value_reply,
};
use crate::store::float::{self, FloatError};
use crate::store::limits::Limit;
use crate::store::{Database, ValueType, command_error, parse_i64};

pub(super) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::update("hdel", -3, Database::hdel).mark_frees_space().mark_plain_write(),
    CommandSpec::query("hexists", 3, Database::hexists),
    CommandSpec::query("hget", 3, Database::hget),
    CommandSpec::query("hgetall", 2, Database::hgetall),
    CommandSpec::update("hincrby", 4, Database::hincrby).mark_plain_write(),
    CommandSpec::update("hincrbyfloat", 4, Database::hincrbyfloat),
    CommandSpec::query("hkeys", 2, Database::hkeys),
    CommandSpec::query("hlen", 2, Database::hlen),
    CommandSpec::query("hmget", -3, Database::hmget),
    CommandSpec::update("hmset", -4, Database::hset).mark_plain_write(),
    CommandSpec::query("hrandfield", -2, Database::hrandfield)
        .with_parser(parse_with_seed_and_protocol)
        .with_feature_level(1),
    CommandSpec::query("hscan", -3, Database::hscan),
    CommandSpec::update("hset", -4, Database::hset).mark_plain_write(),
    CommandSpec::update("hsetnx", 4, Database::hsetnx).mark_plain_write(),
    CommandSpec::query("hstrlen", 3, Database::hstrlen),
    CommandSpec::query("hvals", 2, Database::hvals),
];

impl Database {
    fn hset(&mut self, name: &str, args: Args<'_>) -> CallResult {
        let ([key], pairs) = split(args)?;
        let (pairs, []) = pairs.as_chunks::<2>() else {
            return Err(command_error(&format!("wrong number of arguments for '{name}' command")));
        };
        let mut head = self.collection_or_new(key, ValueType::Hash)?;
        let new = pairs.iter().filter(|it| self.collections.put(head, &it[0], &it[1])).count();
        head.count += new as u64;
        self.store_collection(key, head);
        Ok(if name == "hset" { count_reply(new) } else { Reply::Done })
    }

    fn hsetnx(&mut self, _: &str, args: Args<'_>) -> CallResult {
        let [key, field, _] = exactly(args)?;
        if self.field(key, field)?.is_some() {
            Ok(bool_reply(false))
        } else {
            self.hset("hset", args)
        }
    }

    fn hdel(&mut self, _: &str, args: Args<'_>) -> CallResult {
        self.remove_elements(args, ValueType::Hash)
    }

    fn hincrby(&mut self, name: &str, args: Args<'_>) -> CallResult {
        let [key, field, by] = exactly(args)?;
        let (by, old) = (parse_integer(by)?, self.field(key, field)?.map_or(Some(0), parse_i64));
        let new = old.ok_or_else(|| command_error("hash value is not an integer"))?.checked_add(by);
        let new = new.ok_or_else(|| command_error("increment or decrement would overflow"))?;
        self.hset(name, &[key.clone(), field.clone(), new.to_string().into()])?;
        Ok(Reply::Number(new))
    }

    fn hincrbyfloat(&mut self, name: &str, args: Args<'_>) -> CallResult {
        let [key, field, by] = exactly(args)?;
        if float::is_infinite(by) {
            return Err(command_error("value is NaN or Infinity"));
        }
        float::add_decimals(b"0", by).map_err(|_| command_error(NOT_A_FLOAT))?;
        let old = self.field(key, field)?.unwrap_or(b"0");
        let sum = float::add_decimals(old, by).map_err(|wrong| match wrong {
            FloatError::NotANumber => command_error("hash value is not a float"),
            FloatError::TooManyDigits => Limit::HashFloatDigits.error(),
        })?;
        self.hset(name, &[key.clone(), field.clone(), sum.clone().into()])?;
        Ok(Reply::Value(sum.into()))
    }

    fn hget(&self, _: &str, args: Args<'_>) -> CallResult {
        let [key, field] = exactly(args)?;
        Ok(value_reply(self.field(key, field)?))
    }

    fn hmget(&self, _: &str, args: Args<'_>) -> CallResult {
        let ([key], fields) = split(args)?;
        let head = self.collection(key, ValueType::Hash)?;
        let values = fields.iter().map(|field| self.collections.get(head?, field));
        check_size(values.clone().flatten())?;
        Ok(Reply::List(values.map(value_reply).collect()))
    }

    fn hexists(&self, _: &str, args: Args<'_>) -> CallResult {
        let [key, field] = exactly(args)?;
        Ok(bool_reply(self.field(key, field)?.is_some()))
    }

    fn hstrlen(&self, _: &str, args: Args<'_>) -> CallResult {
        let [key, field] = exactly(args)?;
        Ok(count_reply(self.field(key, field)?.map_or(0, <[u8]>::len)))
    }

    fn hlen(&self, _: &str, args: Args<'_>) -> CallResult {
        self.count_elements(args, ValueType::Hash)
    }

    fn hgetall(&self, _: &str, args: Args<'_>) -> CallResult {
        Ok(Reply::Pairs(self.fields(args)?.map(|it| (it.0.into(), it.1.into())).collect()))
    }

    fn hkeys(&self, _: &str, args: Args<'_>) -> CallResult {
        Ok(list_reply(self.fields(args)?.map(|(field, _)| field)))
    }

    fn hvals(&self, _: &str, args: Args<'_>) -> CallResult {
        Ok(list_reply(self.fields(args)?.map(|(_, value)| value)))
    }

    fn hscan(&self, _: &str, args: Args<'_>) -> CallResult {
        self.scan_elements(args, ValueType::Hash, |field, value| [field.into(), value.into()])
    }

    fn hrandfield(&self, _: &str, args: Args<'_>) -> CallResult {
        let options = SampleOptions::parse(args, "withvalues")?;
        let head = self.collection(options.key, ValueType::Hash)?;
        let rows = head.map(|head| (self.collections.rows(head), head.count));
        options.reply(rows, element_name, |row| Reply::Value(row.1.to_vec()))
    }

    fn field(&self, key: &[u8], field: &[u8]) -> Result<Option<&[u8]>, Refusal> {
        Ok(self.collection(key, ValueType::Hash)?.and_then(|it| self.collections.get(it, field)))
    }

    /// Returns the fields and values of the hash at the only argument.
    fn fields(&self, args: Args<'_>) -> Result<impl Iterator<Item = (&[u8], &[u8])>, Refusal> {
        let head = self.collection(&exactly::<1>(args)?[0], ValueType::Hash)?;
        Ok(head.into_iter().flat_map(|head| self.collections.iter_from(head, &[])))
    }
}
