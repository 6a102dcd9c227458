//! Compares each fast path of the store with the plain path or a model, around its threshold.

mod commands;
mod garbage;
mod scripts;
mod strings;

use squall_raft::Index;
use squall_raft_kv::message::{Command, Dialect, Redis};
use squall_raft_kv::operations::Query;
use squall_raft_kv::state::Store;
use squall_replica::{ApplyContext, Message, State};
use squall_tcp::{DecodeStep, Protocol};

const AT: ApplyContext = ApplyContext { index: Index(1), time_ms: 0 };

fn parse_words(words: &[&str]) -> Command {
    let mut request = format!("*{}\r\n", words.len());
    for word in words {
        request += &format!("${}\r\n{word}\r\n", word.len());
    }
    match Redis.decode(&mut Dialect::default(), request.as_bytes()) {
        DecodeStep::Ask { request: Message::Client(command), .. } => command,
        other => panic!("{other:?}"),
    }
}

fn parse(line: &str) -> Command {
    parse_words(&line.split(' ').collect::<Vec<_>>())
}

/// Returns the reply to a command, as a client receives it.
fn execute(store: &mut Store, command: &Command) -> Vec<u8> {
    let answer = match command {
        Command::Get(key) => store.query_now(&Query::Get(key.clone())),
        Command::Ask(query) => store.query_now(query),
        write => store.apply(AT, write),
    };
    let mut reply = Vec::new();
    Redis.encode(&Dialect::default(), answer.map(Message::Client), &mut reply);
    reply
}

fn call(store: &mut Store, line: &str) -> String {
    String::from_utf8_lossy(&execute(store, &parse(line))).trim_end().to_owned()
}

fn below(random: &mut squall_node::Random, limit: usize) -> usize {
    usize::try_from(random.below(limit as u64)).expect("it is below a usize")
}
