//! Commands about the connection or the server, which need no node.

use squall_tcp::DecodeStep;
use squall_wire::resp::{Reply, write_reply};

use super::status::{MAX_MEMORY, StatusQuery};
use super::{Dialect, PasswordCheck, command_info, scripts, subscribers};
use crate::commands::arity_error;

const UNSUPPORTED_SETTING: &str = "ERR CONFIG SET supports only notify-keyspace-events";
/// Maximum length of a client's name. A longer one is refused.
const NAME_BYTES_MAX: usize = 4 << 10;

impl Dialect {
    /// Handles `CONFIG GET` for the memory limit, and for the persistence settings that
    /// `redis-benchmark` queries. Other settings are reported as absent.
    fn handle_fixed_config<M>(&mut self, used: usize, name: &str) -> DecodeStep<M> {
        let value = match name {
            MAX_MEMORY => return self.query_status(used, StatusQuery::MaxMemory),
            "maxmemory-policy" => "noeviction",
            "save" => "",
            "appendonly" => "yes",
            "appendfsync" => "always",
            _ => return self.reply_step(used, Reply::Map(0)),
        };
        let mut bytes = Vec::new();
        for reply in [Reply::Map(1), Reply::Bulk(name.as_bytes()), Reply::Bulk(value.as_bytes())] {
            write_reply(&mut bytes, reply, self.is_resp3);
        }
        DecodeStep::Say { used, bytes }
    }

    /// Handles connection and server commands, such as `PING`, `HELLO` and `AUTH`.
    pub(super) fn handle_connection_command<M>(
        &mut self,
        (used, knows): (usize, Option<&PasswordCheck>),
        name: &str,
        parts: &[&[u8]],
    ) -> DecodeStep<M> {
        let args = &parts[1..];
        let lower_arg =
            |at: usize| args.get(at).map(|arg| String::from_utf8_lossy(arg).to_lowercase());
        let first = lower_arg(0).unwrap_or_default();
        match (name, args) {
            ("ping", []) => self.reply_step(used, Reply::Simple("PONG")),
            ("ping" | "echo", [text]) => self.reply_step(used, Reply::Bulk(text)),
            ("info", _) => self.query_status(used, StatusQuery::Info),
            ("wait", [count, timeout]) => self.handle_wait(used, count, timeout),
            ("cluster", [_, rest @ ..]) => self.handle_cluster(used, &first, rest),
            // Libraries send `READONLY` by default, and it has no effect on a primary in Redis.
            ("readonly" | "readwrite", []) => self.reply_step(used, Reply::Simple("OK")),
            ("sq.stale", [_]) if first == "on" || first == "off" => {
                self.allows_stale_reads = first == "on";
                self.reply_step(used, Reply::Simple("OK"))
            }
            ("sq.stale", _) => self.reply_step(used, Reply::Error("ERR expected ON or OFF")),
            ("sq.level", [] | [_]) => self.handle_consistency_level(used, lower_arg(0).as_deref()),
            ("asking", []) if self.is_in_cluster => self.reply_step(used, Reply::Simple("OK")),
            ("hello", _) => self.handle_hello((used, knows), args),
            ("auth", [_, ..]) => match check_credentials(args, knows) {
                Ok(()) => {
                    self.is_authenticated = true;
                    self.reply_step(used, Reply::Simple("OK"))
                }
                Err(text) => self.reply_step(used, Reply::Error(text)),
            },
            ("reset", []) => {
                let pipeline = std::mem::take(&mut self.pipeline);
                let Self { is_in_cluster, scope, .. } = *self;
                *self = Self { is_in_cluster, scope, pipeline, ..Self::default() };
                self.reply_step(used, Reply::Simple("RESET"))
            }
            ("script", [_, rest @ ..]) => DecodeStep::Say {
                used,
                bytes: scripts::script_command_reply(&first, rest, self.is_resp3),
            },
            ("pubsub", [_, rest @ ..]) => {
                DecodeStep::Say { used, bytes: subscribers::pubsub_reply(&first, rest) }
            }
            ("time", []) => DecodeStep::Say { used, bytes: scripts::time_reply() },
            ("ping" | "echo" | "auth" | "reset" | "sq.level" | "script" | "time" | "wait", _) => {
                self.reply_step(used, Reply::Error(&arity_error(name)))
            }
            ("client", _) if first == "setinfo" => self.reply_step(used, Reply::Simple("OK")),
            ("client", [_, rest @ ..]) if first == "setname" || first == "getname" => {
                self.handle_client_name(used, &first, rest)
            }
            ("command", _) => DecodeStep::Say {
                used,
                bytes: command_info::command_info_reply(args, self.is_resp3),
            },
            ("config", _) if first == "get" => {
                self.handle_fixed_config(used, &lower_arg(1).unwrap_or_default())
            }
            ("config", _) if first == "set" => {
                self.reply_step(used, Reply::Error(UNSUPPORTED_SETTING))
            }
            // This looks like HTTP, which may be a cross-protocol request from a web page.
            ("post" | "host:", _) => DecodeStep::Close { bytes: Vec::new() },
            ("quit", _) => {
                let mut bytes = Vec::new();
                write_reply(&mut bytes, Reply::Simple("OK"), self.is_resp3);
                DecodeStep::Close { bytes }
            }
            _ => self.reply_step(used, Reply::Error(&unknown_command_error(parts))),
        }
    }

    /// Handles `CLIENT SETNAME` and `CLIENT GETNAME`.
    fn handle_client_name<M>(&mut self, used: usize, what: &str, args: &[&[u8]]) -> DecodeStep<M> {
        match (what, args) {
            ("getname", []) if self.name.is_empty() => self.reply_step(used, Reply::Null),
            ("getname", []) => self.reply_step(used, Reply::Bulk(&self.name)),
            ("setname", [name]) => match check_client_name(name) {
                Ok(()) => {
                    self.name = name.to_vec();
                    self.reply_step(used, Reply::Simple("OK"))
                }
                Err(text) => self.reply_step(used, Reply::Error(text)),
            },
            _ => self.reply_step(used, Reply::Error(&arity_error(&format!("client|{what}")))),
        }
    }

    /// Handles `HELLO [version [AUTH user password] [SETNAME name]]`. Nothing changes unless all
    /// arguments are valid.
    fn handle_hello<M>(
        &mut self,
        (used, knows): (usize, Option<&PasswordCheck>),
        args: &[&[u8]],
    ) -> DecodeStep<M> {
        let is_resp3 = match args.first().copied() {
            None => self.is_resp3,
            Some(b"2") => false,
            Some(b"3") => true,
            Some(other) => {
                let is_number = !other.is_empty() && other.iter().all(u8::is_ascii_digit);
                return self.reply_step(
                    used,
                    Reply::Error(match is_number {
                        true => "NOPROTO unsupported protocol version",
                        false => "ERR Protocol version is not an integer or out of range",
                    }),
                );
            }
        };
        let mut is_known = self.is_authenticated;
        let mut new_name = None;
        let mut options = args.get(1..).unwrap_or_default();
        while let [option, rest @ ..] = options {
            options = match (option.to_ascii_lowercase().as_slice(), rest) {
                (b"auth", [user, password, rest @ ..]) => {
                    if let Err(text) = check_credentials(&[user, password], knows) {
                        return self.reply_step(used, Reply::Error(text));
                    }
                    is_known = true;
                    rest
                }
                (b"setname", [name, rest @ ..]) => {
                    if let Err(text) = check_client_name(name) {
                        return self.reply_step(used, Reply::Error(text));
                    }
                    new_name = Some(name);
                    rest
                }
                _ => {
                    let option = String::from_utf8_lossy(&option[..option.len().min(40)]);
                    let text = format!("ERR Syntax error in HELLO option '{option}'");
                    return self.reply_step(used, Reply::Error(&text));
                }
            };
        }
        if knows.is_some() && !is_known {
            let text = "NOAUTH HELLO must be called with the client already authenticated, \
                        otherwise the HELLO <proto> AUTH <user> <pass> option can be used";
            return self.reply_step(used, Reply::Error(text));
        }
        (self.is_resp3, self.is_authenticated) = (is_resp3, is_known);
        if let Some(name) = new_name {
            self.name = name.to_vec();
        }
        let mut bytes = Vec::new();
        let mut write = |reply: Reply<'_>| write_reply(&mut bytes, reply, self.is_resp3);
        write(Reply::Map(7));
        for (name, value) in [("server", "redis"), ("version", "7.0.15")] {
            write(Reply::Bulk(name.as_bytes()));
            write(Reply::Bulk(value.as_bytes()));
        }
        for (name, value) in [("proto", if self.is_resp3 { 3 } else { 2 }), ("id", 1)] {
            write(Reply::Bulk(name.as_bytes()));
            write(Reply::Integer(value));
        }
        for (name, value) in [("mode", self.server_mode()), ("role", "master")] {
            write(Reply::Bulk(name.as_bytes()));
            write(Reply::Bulk(value.as_bytes()));
        }
        write(Reply::Bulk(b"modules"));
        write(Reply::Array(0));
        DecodeStep::Say { used, bytes }
    }
}

/// Returns the error message for an unknown command.
fn unknown_command_error(parts: &[&[u8]]) -> String {
    let quoted = |part: &&[u8]| {
        let part = String::from_utf8_lossy(&part[..part.len().min(40)]);
        format!("'{part}'")
    };
    let mut text = format!("ERR unknown command {}, with args beginning with: ", quoted(&parts[0]));
    parts[1..].iter().take(4).for_each(|part| text.extend([&quoted(part), " "]));
    text
}

fn check_client_name(name: &[u8]) -> Result<(), &'static str> {
    if name.len() > NAME_BYTES_MAX {
        return Err("ERR Client names are limited to 4 KiB.");
    }
    if !name.iter().all(u8::is_ascii_graphic) {
        return Err("ERR Client names cannot contain spaces, newlines or special characters.");
    }
    Ok(())
}

/// Checks the credentials of the only user, `default`. If `knows` is `None`, any password is
/// accepted, as in a Redis server without passwords.
fn check_credentials(args: &[&[u8]], knows: Option<&PasswordCheck>) -> Result<(), &'static str> {
    match (args, knows) {
        ([password] | [b"default", password], Some(knows)) if knows(password) => Ok(()),
        ([_], None) => Err("ERR AUTH <password> called without any password configured for the \
                            default user. Are you sure your configuration is correct?"),
        ([b"default", _], None) => Ok(()),
        ([_] | [_, _], _) => Err("WRONGPASS invalid username-password pair or user is disabled."),
        _ => Err("ERR syntax error"),
    }
}
