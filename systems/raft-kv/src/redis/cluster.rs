//! The commands that only a member of a cluster supports.

use squall_tcp::Step;
use squall_wire::resp::Reply;

use super::{Dialect, Looks, NO_LEVELS};
use crate::slots::slot;

impl Dialect {
    /// Handles `SQ.LEVEL [level]`, which sets or reports the consistency level.
    pub(super) fn choose_level<M>(&mut self, used: usize, name: Option<&str>) -> Step<M> {
        let level = match name {
            _ if !self.is_in_cluster => Err(NO_LEVELS.to_owned()),
            None => {
                let name = self.level.map_or_else(|| "default".to_owned(), |it| it.to_string());
                return self.say(used, Reply::Bulk(name.as_bytes()));
            }
            Some("default") => Ok(None),
            Some(name) => name.parse().map(Some),
        };
        match level {
            Ok(level) => {
                self.level = level;
                self.say(used, Reply::Simple("OK"))
            }
            Err(why) => self.say(used, Reply::Error(&format!("ERR {why}"))),
        }
    }

    /// Handles a `CLUSTER` subcommand.
    pub(super) fn cluster<M>(&mut self, used: usize, what: &str, args: &[&[u8]]) -> Step<M> {
        let text = |arg: &[u8]| String::from_utf8_lossy(arg).into_owned();
        match (what, args) {
            _ if !self.is_in_cluster => {
                self.say(used, Reply::Error("ERR This instance has cluster support disabled"))
            }
            ("keyslot", [key]) => self.say(used, Reply::Integer(slot(key).into())),
            ("forget", [node]) => {
                (self.looks, self.named) = (Looks::Forget, text(node));
                Step::Look { used }
            }
            ("meet", [host, port, ..]) => {
                (self.looks, self.named) = (Looks::Meet, format!("{}:{}", text(host), text(port)));
                Step::Look { used }
            }
            _ => self.look(used, what, args.is_empty()),
        }
    }

    /// Handles the `CLUSTER` subcommands that take no arguments.
    pub(super) fn look<M>(&mut self, used: usize, what: &str, is_alone: bool) -> Step<M> {
        let looks = match what {
            "info" => Looks::Cluster,
            "slots" => Looks::Slots,
            "shards" => Looks::Shards,
            "nodes" => Looks::Nodes,
            "myid" => Looks::Id,
            _ => return self.say(used, Reply::Error("ERR unknown subcommand for 'cluster'")),
        };
        if !is_alone {
            let text = format!("ERR wrong number of arguments for 'cluster|{what}' command");
            return self.say(used, Reply::Error(&text));
        }
        self.looks = looks;
        Step::Look { used }
    }
}
