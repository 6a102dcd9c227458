//! Hashes, which map fields to values.

use squall_node::Refusal;

use super::super::float::{self, FloatError};
use super::super::{Database, no_request, refused};
use super::{Args, flag, integer, number, scan_options};
use crate::commands::Command;
use crate::store::ValueType;
use crate::words::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::update("hdel", -3, Database::change_hash).frees_space(),
    Command::query("hexists", 3, Database::look_at_hash),
    Command::query("hget", 3, Database::look_at_hash),
    Command::query("hgetall", 2, Database::look_at_hash),
    Command::update("hincrby", 4, Database::change_hash),
    Command::update("hincrbyfloat", 4, Database::change_hash),
    Command::query("hkeys", 2, Database::look_at_hash),
    Command::query("hlen", 2, Database::look_at_hash),
    Command::query("hmget", -3, Database::look_at_hash),
    Command::update("hmset", -4, Database::change_hash),
    Command::query("hscan", -3, Database::look_at_hash),
    Command::update("hset", -4, Database::change_hash),
    Command::update("hsetnx", 4, Database::change_hash),
    Command::query("hstrlen", 3, Database::look_at_hash),
    Command::query("hvals", 2, Database::look_at_hash),
];

impl Database {
    pub(super) fn change_hash(&mut self, name: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let (key, args) = args.split_first().ok_or_else(no_request)?;
        Ok(match (name, args) {
            ("hset" | "hmset", pairs) => {
                let (pairs, rest) = pairs.as_chunks::<2>();
                if !rest.is_empty() {
                    let text = format!("wrong number of arguments for '{name}' command");
                    return Err(refused(&text));
                }
                let mut head = self.opened(key, ValueType::Hash)?;
                let before = head.count;
                for [field, value] in pairs {
                    head.count += u64::from(self.collections.put(head, field, value));
                }
                self.keep(key, head);
                let new = i64::try_from(head.count - before).unwrap_or(i64::MAX);
                if name == "hset" { Reply::Number(new) } else { Reply::Done }
            }
            ("hsetnx", [field, value]) => {
                let mut head = self.opened(key, ValueType::Hash)?;
                let is_new = self.collections.get(head, field).is_none();
                if is_new {
                    self.collections.put(head, field, value);
                    head.count += 1;
                    self.keep(key, head);
                }
                flag(is_new)
            }
            ("hdel", fields) => {
                let Some(mut head) = self.collection(key, ValueType::Hash)? else {
                    return Ok(flag(false));
                };
                let before = head.count;
                for field in fields {
                    head.count -= u64::from(self.collections.remove(head, field).is_some());
                }
                if head.count < before {
                    self.keep(key, head);
                }
                Reply::Number(i64::try_from(before - head.count).unwrap_or(i64::MAX))
            }
            ("hincrby", [field, by]) => {
                let by = integer(by)?;
                let old = self.field(key, field)?.map_or(Some(0), |it| super::super::integer(&it));
                let old = old.ok_or_else(|| refused("hash value is not an integer"))?;
                let new = old.checked_add(by);
                let new = new.ok_or_else(|| refused("increment or decrement would overflow"))?;
                self.set_field(key, field, new.to_string().as_bytes())?;
                Reply::Number(new)
            }
            ("hincrbyfloat", [field, by]) => {
                if float::is_infinite(by) {
                    return Err(refused("value is NaN or Infinity"));
                }
                float::add(b"0", by).map_err(|_| refused(super::NO_FLOAT))?;
                let old = self.field(key, field)?.unwrap_or_else(|| b"0".to_vec());
                let sum = float::add(&old, by).map_err(|wrong| match wrong {
                    FloatError::NoNumber => refused("hash value is not a float"),
                    FloatError::TooLong => {
                        refused("value has more digits than HINCRBYFLOAT supports")
                    }
                })?;
                self.set_field(key, field, sum.as_bytes())?;
                Reply::Value(sum.into_bytes())
            }
            _ => return Err(refused(super::SYNTAX)),
        })
    }

    fn field(&self, key: &[u8], field: &[u8]) -> Result<Option<Vec<u8>>, Refusal> {
        let head = self.collection(key, ValueType::Hash)?;
        Ok(head.and_then(|head| self.collections.get(head, field)).map(<[u8]>::to_vec))
    }

    fn set_field(&mut self, key: &[u8], field: &[u8], value: &[u8]) -> Result<(), Refusal> {
        let mut head = self.opened(key, ValueType::Hash)?;
        head.count += u64::from(self.collections.put(head, field, value));
        self.keep(key, head);
        Ok(())
    }

    pub(super) fn look_at_hash(&self, name: &str, args: Args<'_>) -> Result<Reply, Refusal> {
        let (key, args) = args.split_first().ok_or_else(no_request)?;
        let head = self.collection(key, ValueType::Hash)?;
        let value = |field: &Vec<u8>| head.and_then(|head| self.collections.get(head, field));
        let reply =
            |value: Option<&[u8]>| value.map_or(Reply::Nothing, |it| Reply::Value(it.into()));
        let all = || head.into_iter().flat_map(|head| self.collections.from(head, &[]));
        Ok(match (name, args) {
            ("hget", [field]) => reply(value(field)),
            ("hmget", fields) => {
                super::check_size(fields.iter().filter_map(value))?;
                Reply::List(fields.iter().map(|it| reply(value(it))).collect())
            }
            ("hexists", [field]) => flag(value(field).is_some()),
            ("hstrlen", [field]) => number(value(field).map_or(0, <[u8]>::len)),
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
                let options = scan_options(cursor, options)?;
                let Some(head) = head else { return Ok(Reply::Page(0, Vec::new())) };
                let (next, found) = self.collections.page(head, options)?;
                let found =
                    found.into_iter().flat_map(|(field, value)| [field.into(), value.into()]);
                Reply::Page(next, found.collect())
            }
            _ => return Err(refused(super::SYNTAX)),
        })
    }
}
