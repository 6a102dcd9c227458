//! Descriptions of operations on queues, elections and similar systems. Their values are maps, of
//! which only one or two fields are worth showing.

use squall_history::Value;

use super::sentences::{key_name, short};

/// Describes a client's operation, such as `took job 4`, or returns `None` if it is unknown.
pub(super) fn describe_operation(f: &str, value: &Value) -> Option<String> {
    let field = |name: &str| value.get(name).filter(|it| !it.is_nil()).map(short);
    let of_job = |what: &str| Some(format!("{what} job {}", field("job")?));
    Some(match f {
        "enqueue" => of_job("added")?,
        "dequeue" => of_job("took").unwrap_or_else(|| "found no job".to_owned()),
        "complete" => of_job("finished")?,
        "fail" => of_job("gave up on")?,
        "heartbeat" => of_job("sent a heartbeat for")?,
        "dead_letters" => match value.as_list()? {
            [] => "found no dead letters".to_owned(),
            jobs => format!("found these dead letters: {}", names(jobs)),
        },
        "post" => format!("posted letter {} to {}", field("letter")?, field("to")?),
        "diary" => match value.as_list()?.len() {
            1 => "read a diary with 1 event".to_owned(),
            count => format!("read a diary with {count} events"),
        },
        "leader" => match (field("leader"), field("term")?) {
            (Some(leader), term) => format!("learned that {leader} leads in term {term}"),
            (None, term) => format!("learned that term {term} has no leader"),
        },
        "delete" => format!("deleted {}", key_name(value.as_pair()?.0)),
        "place" => format!("learned that {} is on {}", field("key")?, field("server")?),
        "alive" => format!("reported that {} is online", field("user")?),
        "online" => match value.as_list()? {
            [] => "saw nobody online".to_owned(),
            users => format!("saw {}", names(users)),
        },
        _ => return None,
    })
}

fn names(all: &[Value]) -> String {
    all.iter().map(short).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_answer_has_a_sentence() {
        let told = |f: &str, text: &str| {
            let event = format!("{{\"type\":\"ok\",\"process\":1,\"f\":\"{f}\",\"value\":{text}}}");
            let read = squall_history::jsonl::read(event.as_bytes()).expect("an event");
            describe_operation(f, &read.history.events[0].value)
        };
        for (f, value, said) in [
            ("dequeue", "{\"lease_ms\":2400,\"job\":4,\"token\":6}", "took job 4"),
            ("dequeue", "{\"lease_ms\":2400}", "found no job"),
            ("dead_letters", "[1,2]", "found these dead letters: 1, 2"),
            ("post", "{\"letter\":7,\"to\":\"n2\"}", "posted letter 7 to n2"),
            ("diary", "[[\"sent\",1,1]]", "read a diary with 1 event"),
            ("leader", "{\"leader\":null,\"term\":0}", "learned that term 0 has no leader"),
            ("leader", "{\"leader\":\"n4\",\"term\":3}", "learned that n4 leads in term 3"),
            ("online", "[\"ada\",\"ben\"]", "saw ada, ben"),
        ] {
            assert_eq!(told(f, value).as_deref(), Some(said), "{f} {value}");
        }
        assert_eq!(told("dance", "1"), None);
    }
}
