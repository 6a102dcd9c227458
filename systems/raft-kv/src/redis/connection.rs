//! Commands about the connection or the server, which need no node.

use squall_tcp::Step;
use squall_wire::resp::{Reply, write_reply};

use super::{Dialect, Knows, Looks, command_info, scripts, subscribers};
use crate::commands::wrong_arity;

const ONE_SETTING: &str = "ERR CONFIG SET supports only notify-keyspace-events";

impl Dialect {
    /// Handles `CONFIG GET` for the persistence settings that `redis-benchmark` queries. Other
    /// settings are reported as absent.
    fn fixed_setting<M>(&self, used: usize, name: &str) -> Step<M> {
        let value = match name {
            "save" => "",
            "appendonly" => "yes",
            "appendfsync" => "always",
            _ => return self.say(used, Reply::Map(0)),
        };
        let mut bytes = Vec::new();
        for reply in [Reply::Map(1), Reply::Bulk(name.as_bytes()), Reply::Bulk(value.as_bytes())] {
            write_reply(&mut bytes, reply, self.is_third);
        }
        Step::Say { used, bytes }
    }

    /// Handles connection and server commands, such as `PING`, `HELLO` and `AUTH`.
    pub(super) fn greet<M>(
        &mut self,
        (used, knows): (usize, Option<&Knows>),
        name: &str,
        parts: &[&[u8]],
    ) -> Step<M> {
        let args = &parts[1..];
        let word = |at: usize| args.get(at).map(|arg| String::from_utf8_lossy(arg).to_lowercase());
        let first = word(0).unwrap_or_default();
        match (name, args) {
            ("ping", []) => self.say(used, Reply::Simple("PONG")),
            ("ping" | "echo", [text]) => self.say(used, Reply::Bulk(text)),
            ("info", _) => {
                self.looks = Looks::Info;
                Step::Look { used }
            }
            ("cluster", [_, rest @ ..]) => self.cluster(used, &first, rest),
            ("readonly" | "readwrite", []) => {
                self.takes_old = name == "readonly";
                self.say(used, Reply::Simple("OK"))
            }
            ("sq.level", [] | [_]) => self.choose_level(used, word(0).as_deref()),
            ("asking", []) if self.is_in_cluster => self.say(used, Reply::Simple("OK")),
            ("hello", _) => self.hello((used, knows), args),
            ("auth", [_, ..]) => match authenticated(args, knows) {
                Ok(()) => {
                    self.is_known = true;
                    self.say(used, Reply::Simple("OK"))
                }
                Err(text) => self.say(used, Reply::Error(text)),
            },
            ("reset", []) => {
                let pipeline = std::mem::take(&mut self.pipeline);
                *self = Self { is_in_cluster: self.is_in_cluster, pipeline, ..Self::default() };
                self.say(used, Reply::Simple("RESET"))
            }
            ("script", [_, rest @ ..]) => {
                Step::Say { used, bytes: scripts::manage(&first, rest, self.is_third) }
            }
            ("pubsub", [_, rest @ ..]) => {
                Step::Say { used, bytes: subscribers::describe(&first, rest) }
            }
            ("time", []) => Step::Say { used, bytes: scripts::time() },
            ("ping" | "echo" | "auth" | "reset" | "sq.level" | "script" | "time", _) => {
                self.say(used, Reply::Error(&wrong_arity(name)))
            }
            ("client", _) if ["setinfo", "setname"].contains(&&*first) => {
                self.say(used, Reply::Simple("OK"))
            }
            ("client", _) if first == "getname" => self.say(used, Reply::Null),
            ("command", _) => Step::Say { used, bytes: command_info::list(args, self.is_third) },
            ("config", _) if first == "get" => {
                self.fixed_setting(used, &word(1).unwrap_or_default())
            }
            ("config", _) if first == "set" => self.say(used, Reply::Error(ONE_SETTING)),
            // This looks like HTTP, which may be a cross-protocol request from a web page.
            ("post" | "host:", _) => Step::Close { bytes: Vec::new() },
            ("quit", _) => {
                let mut bytes = Vec::new();
                write_reply(&mut bytes, Reply::Simple("OK"), self.is_third);
                Step::Close { bytes }
            }
            _ => self.say(used, Reply::Error(&unknown(parts))),
        }
    }

    /// Handles `HELLO [version [AUTH user password] [SETNAME name]]`. Nothing changes unless all
    /// arguments are valid.
    fn hello<M>(&mut self, (used, knows): (usize, Option<&Knows>), args: &[&[u8]]) -> Step<M> {
        let is_third = match args.first().copied() {
            None => self.is_third,
            Some(b"2") => false,
            Some(b"3") => true,
            Some(other) => {
                let is_number = !other.is_empty() && other.iter().all(u8::is_ascii_digit);
                return self.say(
                    used,
                    Reply::Error(match is_number {
                        true => "NOPROTO unsupported protocol version",
                        false => "ERR Protocol version is not an integer or out of range",
                    }),
                );
            }
        };
        let mut is_known = self.is_known;
        let mut options = args.get(1..).unwrap_or_default();
        while let [option, rest @ ..] = options {
            options = match (option.to_ascii_lowercase().as_slice(), rest) {
                (b"auth", [user, password, rest @ ..]) => {
                    if let Err(text) = authenticated(&[user, password], knows) {
                        return self.say(used, Reply::Error(text));
                    }
                    is_known = true;
                    rest
                }
                (b"setname", [_, rest @ ..]) => rest,
                _ => {
                    let option = String::from_utf8_lossy(&option[..option.len().min(40)]);
                    let text = format!("ERR Syntax error in HELLO option '{option}'");
                    return self.say(used, Reply::Error(&text));
                }
            };
        }
        if knows.is_some() && !is_known {
            let text = "NOAUTH HELLO must be called with the client already authenticated, \
                        otherwise the HELLO <proto> AUTH <user> <pass> option can be used";
            return self.say(used, Reply::Error(text));
        }
        (self.is_third, self.is_known) = (is_third, is_known);
        let mut bytes = Vec::new();
        let mut say = |reply: Reply<'_>| write_reply(&mut bytes, reply, self.is_third);
        say(Reply::Map(7));
        for (name, value) in [("server", "redis"), ("version", "7.0.15")] {
            say(Reply::Bulk(name.as_bytes()));
            say(Reply::Bulk(value.as_bytes()));
        }
        for (name, value) in [("proto", if self.is_third { 3 } else { 2 }), ("id", 1)] {
            say(Reply::Bulk(name.as_bytes()));
            say(Reply::Integer(value));
        }
        for (name, value) in [("mode", self.mode()), ("role", "master")] {
            say(Reply::Bulk(name.as_bytes()));
            say(Reply::Bulk(value.as_bytes()));
        }
        say(Reply::Bulk(b"modules"));
        say(Reply::Array(0));
        Step::Say { used, bytes }
    }
}

/// Returns the error message for an unknown command.
fn unknown(parts: &[&[u8]]) -> String {
    let quoted = |part: &&[u8]| {
        let part = String::from_utf8_lossy(&part[..part.len().min(40)]);
        format!("'{part}'")
    };
    let mut text = format!("ERR unknown command {}, with args beginning with: ", quoted(&parts[0]));
    parts[1..].iter().take(4).for_each(|part| text.extend([&quoted(part), " "]));
    text
}

/// Checks the credentials of the only user, `default`. If `knows` is `None`, any password is
/// accepted, as in a Redis server without passwords.
fn authenticated(args: &[&[u8]], knows: Option<&Knows>) -> Result<(), &'static str> {
    match (args, knows) {
        ([password] | [b"default", password], Some(knows)) if knows(password) => Ok(()),
        ([_], None) => Err("ERR AUTH <password> called without any password configured for the \
                            default user. Are you sure your configuration is correct?"),
        ([b"default", _], None) => Ok(()),
        ([_] | [_, _], _) => Err("WRONGPASS invalid username-password pair or user is disabled."),
        _ => Err("ERR syntax error"),
    }
}
