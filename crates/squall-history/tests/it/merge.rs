//! Merging the traces of members with skewed clocks.

use std::io::{BufRead, Cursor};

use squall_history::merge;

const HEADER: &str = concat!(
    r#"{"v":1,"type":"trace","squall":"0","workload":"","seed":"","plan":"","generator":0,"#,
    r#""clock":"wall","actors":[{"name":"n1","role":"node"},{"name":"n2","role":"node"}]}"#
);

/// The trace of n1, whose clock is ten seconds ahead. Events on n2 that follow a message from n1
/// must still be ordered after its send.
const AHEAD_TRACE: &str = r#"
{"e":0,"t":5,"k":"life","a":"n1","hlc":[20,0,0],"do":"start","incarnation":1}
{"e":1,"t":9,"k":"send","a":"n1","hlc":[20,7,0],"c":0,"to":"n2","name":"append"}
{"e":2,"t":9,"k":"send","a":"n1","hlc":[20,7,1],"c":0,"to":"c1","name":"ok"}
{"e":3,"t":900,"k":"no"#;
const BEHIND_TRACE: &str = r#"
{"e":0,"t":1,"k":"life","a":"n2","hlc":[10,0,0],"do":"start","incarnation":4}
{"e":1,"t":2,"k":"recv","a":"n2","hlc":[20,7,1],"from":"n1","sent":[20,7,0]}
{"e":2,"t":2,"k":"timer","a":"n2","hlc":[20,7,2],"c":1,"name":"Beat","armed":0}
"#;

const COMPLETE_TRACE: &str = r#"
{"e":0,"t":0,"k":"life","a":"n2","hlc":[10,0,0],"do":"start","incarnation":4}
{"e":1,"t":10000000000,"k":"life","a":"n1","hlc":[20,0,0],"do":"start","incarnation":1}
{"e":2,"t":10000000007,"k":"send","a":"n1","hlc":[20,7,0],"c":1,"to":"n2","name":"append"}
{"e":3,"t":10000000007,"k":"send","a":"n1","hlc":[20,7,1],"c":1,"to":"c1","name":"ok"}
{"e":4,"t":10000000007,"k":"recv","a":"n2","hlc":[20,7,1],"of":2}
{"e":5,"t":10000000007,"k":"timer","a":"n2","hlc":[20,7,2],"c":4,"name":"Beat","armed":0}
"#;

fn trace_readers(texts: &[&str]) -> Vec<Box<dyn BufRead>> {
    let part = |text: &&str| Box::new(Cursor::new(format!("{HEADER}{text}"))) as Box<dyn BufRead>;
    texts.iter().map(part).collect()
}

#[test]
fn merge_preserves_causal_order() {
    let mut out = Vec::new();
    assert_eq!(merge(trace_readers(&[AHEAD_TRACE, BEHIND_TRACE]), &mut out).unwrap(), 6);
    assert_eq!(String::from_utf8(out).unwrap(), format!("{HEADER}{COMPLETE_TRACE}"));
}

#[test]
fn last_line_needs_no_newline_unless_truncated() {
    let merged = |text: &str| merge(trace_readers(&[text]), &mut Vec::new()).unwrap();
    assert_eq!(merged(BEHIND_TRACE.trim_end()), merged(BEHIND_TRACE));
    assert_eq!(merged(BEHIND_TRACE.trim_end().trim_end_matches('}')), merged(BEHIND_TRACE) - 1);
}

#[test]
fn invalid_part_is_named_in_the_error() {
    for (text, place) in [("\nGET /\n", "part 2, line 1"), (COMPLETE_TRACE.trim_end(), "")] {
        let merged = merge(trace_readers(&[AHEAD_TRACE, text]), &mut Vec::new());
        assert_eq!(merged.is_err(), !place.is_empty(), "{merged:?}");
        assert!(merged.map_or_else(|error| error.to_string(), |_| String::new()).contains(place));
    }
}
