//! The commands that only a member of a cluster supports.

use squall_tcp::DecodeStep;
use squall_wire::resp::Reply;

use super::{AdminCommand, Dialect, KeyScope, LEVELS_UNSUPPORTED};
use crate::slots::slot;

impl Dialect {
    /// Handles `SQ.LEVEL [level]`, which sets or reports the consistency level.
    pub(super) fn handle_consistency_level<M>(
        &mut self,
        used: usize,
        name: Option<&str>,
    ) -> DecodeStep<M> {
        let level = match name {
            _ if !self.is_in_cluster => Err(LEVELS_UNSUPPORTED.to_owned()),
            None => {
                let name = self.level.map_or_else(|| "default".to_owned(), |it| it.to_string());
                return self.reply_step(used, Reply::Bulk(name.as_bytes()));
            }
            Some("default") => Ok(None),
            Some(name) => name.parse().map(Some),
        };
        match level {
            Ok(level) => {
                self.level = level;
                self.reply_step(used, Reply::Simple("OK"))
            }
            Err(why) => self.reply_step(used, Reply::Error(&format!("ERR {why}"))),
        }
    }

    /// Handles a `CLUSTER` subcommand.
    pub(super) fn handle_cluster<M>(
        &mut self,
        used: usize,
        what: &str,
        args: &[&[u8]],
    ) -> DecodeStep<M> {
        let text = |arg: &[u8]| String::from_utf8_lossy(arg).into_owned();
        match (what, args) {
            _ if !self.is_in_cluster => self
                .reply_step(used, Reply::Error("ERR This instance has cluster support disabled")),
            ("keyslot", [key]) => self.reply_step(used, Reply::Integer(slot(key).into())),
            ("forget", [node]) => {
                (self.admin_command, self.target_member) = (AdminCommand::Forget, text(node));
                DecodeStep::Look { used }
            }
            ("meet", [host, port, ..]) => {
                (self.admin_command, self.target_member) =
                    (AdminCommand::Meet, format!("{}:{}", text(host), text(port)));
                DecodeStep::Look { used }
            }
            _ => self.handle_cluster_query(used, what, args.is_empty()),
        }
    }

    /// Handles the `CLUSTER` subcommands that take no arguments.
    pub(super) fn handle_cluster_query<M>(
        &mut self,
        used: usize,
        what: &str,
        is_alone: bool,
    ) -> DecodeStep<M> {
        let query = match what {
            "info" => AdminCommand::Cluster,
            "slots" => AdminCommand::Slots,
            "shards" => AdminCommand::Shards,
            "nodes" => AdminCommand::Nodes,
            "myid" => AdminCommand::Id,
            _ => {
                return self.reply_step(used, Reply::Error("ERR unknown subcommand for 'cluster'"));
            }
        };
        if !is_alone {
            let text = format!("ERR wrong number of arguments for 'cluster|{what}' command");
            return self.reply_step(used, Reply::Error(&text));
        }

        // Only a cluster client asks for the layout, and it may go on using this connection.
        let is_layout =
            matches!(query, AdminCommand::Slots | AdminCommand::Shards | AdminCommand::Nodes);
        if is_layout {
            self.scope = KeyScope::Member;
        }
        self.admin_command = query;
        DecodeStep::Look { used }
    }
}
