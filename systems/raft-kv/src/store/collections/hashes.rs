//! Hashes, which map fields to values.

use squall_node::Refusal;

use super::super::float::{self, FloatError};
use super::super::{Database, command_error, not_a_request_error};
use super::{Args, bool_reply, count_reply, parse_integer, parse_scan_options};
use crate::commands::CommandSpec;
use crate::operations::Reply;
use crate::store::ValueType;

pub(super) const COMMANDS: &[CommandSpec] = &[
    CommandSpec::update("hdel", -3, Database::execute_hash_write).mark_frees_space(),
    CommandSpec::query("hexists", 3, Database::execute_hash_read),
    CommandSpec::query("hget", 3, Database::execute_hash_read),
    CommandSpec::query("hgetall", 2, Database::execute_hash_read),
    CommandSpec::update("hincrby", 4, Database::execute_hash_write),
    CommandSpec::update("hincrbyfloat", 4, Database::execute_hash_write),
    CommandSpec::query("hkeys", 2, Database::execute_hash_read),
    CommandSpec::query("hlen", 2, Database::execute_hash_read),
    CommandSpec::query("hmget", -3, Database::execute_hash_read),
    CommandSpec::update("hmset", -4, Database::execute_hash_write),
    CommandSpec::query("hscan", -3, Database::execute_hash_read),
    CommandSpec::update("hset", -4, Database::execute_hash_write),
    CommandSpec::update("hsetnx", 4, Database::execute_hash_write),
    CommandSpec::query("hstrlen", 3, Database::execute_hash_read),
    CommandSpec::query("hvals", 2, Database::execute_hash_read),
];

impl Database {
    pub(super) fn execute_hash_write(
        &mut self,
        name: &str,
        args: Args<'_>,
    ) -> Result<Reply, Refusal> {
        let (key, args) = args.split_first().ok_or_else(not_a_request_error)?;
        Ok(match (name, args) {
            ("hset" | "hmset", pairs) => {
                let (pairs, rest) = pairs.as_chunks::<2>();
                if !rest.is_empty() {
                    let text = format!("wrong number of arguments for '{name}' command");
                    return Err(command_error(&text));
                }
                let mut head = self.collection_or_new(key, ValueType::Hash)?;
                let before = head.count;
                for [field, value] in pairs {
                    head.count += u64::from(self.collections.put(head, field, value));
                }
                self.store_collection(key, head);
                let new = i64::try_from(head.count - before).unwrap_or(i64::MAX);
                if name == "hset" { Reply::Number(new) } else { Reply::Done }
            }
            ("hsetnx", [field, value]) => {
                let mut head = self.collection_or_new(key, ValueType::Hash)?;
                let is_new = self.collections.get(head, field).is_none();
                if is_new {
                    self.collections.put(head, field, value);
                    head.count += 1;
                    self.store_collection(key, head);
                }
                bool_reply(is_new)
            }
            ("hdel", fields) => {
                let Some(mut head) = self.collection(key, ValueType::Hash)? else {
                    return Ok(bool_reply(false));
                };
                let before = head.count;
                for field in fields {
                    head.count -= u64::from(self.collections.remove(head, field).is_some());
                }
                if head.count < before {
                    self.store_collection(key, head);
                }
                Reply::Number(i64::try_from(before - head.count).unwrap_or(i64::MAX))
            }
            ("hincrby", [field, by]) => {
                let by = parse_integer(by)?;
                let old =
                    self.get_field(key, field)?.map_or(Some(0), |it| super::super::parse_i64(&it));
                let old = old.ok_or_else(|| command_error("hash value is not an integer"))?;
                let new = old.checked_add(by);
                let new =
                    new.ok_or_else(|| command_error("increment or decrement would overflow"))?;
                self.set_field(key, field, new.to_string().as_bytes())?;
                Reply::Number(new)
            }
            ("hincrbyfloat", [field, by]) => {
                if float::is_infinite(by) {
                    return Err(command_error("value is NaN or Infinity"));
                }
                float::add_decimals(b"0", by).map_err(|_| command_error(super::NOT_A_FLOAT))?;
                let old = self.get_field(key, field)?.unwrap_or_else(|| b"0".to_vec());
                let sum = float::add_decimals(&old, by).map_err(|wrong| match wrong {
                    FloatError::NotANumber => command_error("hash value is not a float"),
                    FloatError::TooManyDigits => {
                        crate::store::limits::Limit::HashFloatDigits.error()
                    }
                })?;
                self.set_field(key, field, sum.as_bytes())?;
                Reply::Value(sum.into_bytes())
            }
            _ => return Err(command_error(super::SYNTAX_ERROR)),
        })
    }

    fn get_field(&self, key: &[u8], field: &[u8]) -> Result<Option<Vec<u8>>, Refusal> {
        let head = self.collection(key, ValueType::Hash)?;
        Ok(head.and_then(|head| self.collections.get(head, field)).map(<[u8]>::to_vec))
    }

    fn set_field(&mut self, key: &[u8], field: &[u8], value: &[u8]) -> Result<(), Refusal> {
        let mut head = self.collection_or_new(key, ValueType::Hash)?;
        head.count += u64::from(self.collections.put(head, field, value));
        self.store_collection(key, head);
        Ok(())
    }

    pub(super) fn execute_hash_read(&self, name: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let (key, args) = args.split_first().ok_or_else(not_a_request_error)?;
        let head = self.collection(key, ValueType::Hash)?;
        let value = |field: &Vec<u8>| head.and_then(|head| self.collections.get(head, field));
        let reply =
            |value: Option<&[u8]>| value.map_or(Reply::Nothing, |it| Reply::Value(it.into()));
        let all = || head.into_iter().flat_map(|head| self.collections.iter_from(head, &[]));
        Ok(match (name, args) {
            ("hget", [field]) => reply(value(field)),
            ("hmget", fields) => {
                super::check_size(fields.iter().filter_map(value))?;
                Reply::List(fields.iter().map(|it| reply(value(it))).collect())
            }
            ("hexists", [field]) => bool_reply(value(field).is_some()),
            ("hstrlen", [field]) => count_reply(value(field).map_or(0, <[u8]>::len)),
            ("hlen", []) => Reply::Number(head.map_or(0, |head| head.count.cast_signed())),
            ("hgetall", []) => {
                Reply::Pairs(all().map(|(field, value)| (field.into(), value.into())).collect())
            }
            ("hkeys", []) => {
                Reply::List(all().map(|(field, _)| Reply::Value(field.into())).collect())
            }
            ("hvals", []) => {
                Reply::List(all().map(|(_, value)| Reply::Value(value.into())).collect())
            }
            ("hscan", [cursor, options @ ..]) => {
                let options = parse_scan_options(cursor, options)?;
                let Some(head) = head else { return Ok(Reply::Page(0, Vec::new())) };
                let (next, found) = self.collections.scan_page(head, options)?;
                let found =
                    found.into_iter().flat_map(|(field, value)| [field.into(), value.into()]);
                Reply::Page(next, found.collect())
            }
            _ => return Err(command_error(super::SYNTAX_ERROR)),
        })
    }
}
