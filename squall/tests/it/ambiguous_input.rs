//! The questions and notes that `squall check` prints when a file's fields are ambiguous.

use std::fs;

use crate::shell::{CommandOutput, Shell};

/// Checks a sequential history. Each item holds the fields of a complete operation, without
/// timestamps and with `'` in place of `"`.
fn check_history(operations: &[&str], flags: &str) -> CommandOutput {
    let shell = Shell::new();
    let line = |(at, told): (usize, &&str)| {
        format!("{{{told},'start':{},'end':{}}}\n", 2 * at, 2 * at + 1).replace('\'', "\"")
    };
    let text: String = operations.iter().enumerate().map(line).collect();
    fs::write(shell.path("ops.jsonl"), text).unwrap();
    shell.run(&format!("check ops.jsonl {flags}"))
}

/// Asserts that the command asked for clarification instead of giving a verdict.
#[track_caller]
fn assert_rejected_as_ambiguous(ended: &CommandOutput, text: &str) {
    ended.assert_code(65);
    assert!(ended.stderr.contains(text), "{text:?} is not in {ended:#?}");
}

#[test]
fn unknown_status_needs_clarification() {
    let put = "'client':'b','op':'write','value':2,'status':'gnarled'";
    let [first, read] = ["write", "read"].map(|f| format!("'client':'a','op':'{f}','value':1"));
    let asked = "whether a request with `status` \"gnarled\" succeeded";
    assert_rejected_as_ambiguous(&check_history(&[&first, put, &read], ""), asked);
    check_history(&[&first, &format!("{put},'type':'fail'"), &read], "").assert_code(0);
    // If the written value was read, the status is irrelevant.
    let read = read.replace("'value':1", "'value':2");
    check_history(&[&first, put, &read], "").assert_code(0);
}

#[test]
fn an_ignored_field_does_not_silently_cause_a_violation() {
    let write = "'client':'a','op':'write','value':1";
    let stale = |field: &str| format!("'client':'b','op':'read','value':7,{field}");
    let read = "'client':'a','op':'read','value':1";
    check_history(&[write, &stale("'Unknown':true"), read], "").assert_code(0);
    for field in ["'gaveUp':true", "'why':'socket went away'"] {
        assert_rejected_as_ambiguous(
            &check_history(&[write, &stale(field), read], ""),
            "whether the requests with `",
        );
    }
    let on = |line: &str| format!("{line},'replica':'r1'");
    check_history(&[&on(write), &stale("'replica':'r2'"), &on(read)], "").assert_code(1);
}

#[test]
fn the_function_may_be_beside_an_input_that_has_the_key() {
    let put = "'ClientId':0,'Op':'put','Input':{'Key':'x','Value':'1'},'Output':null";
    let get = |value| {
        format!("'ClientId':1,'Op':'get','Input':{{'Key':'x'}},'Output':{{'Value':'{value}'}}")
    };
    check_history(&[put, &get(1)], "").assert_code(0);
    check_history(&[put, &get(2)], "").assert_code(1);
}

#[test]
fn any_field_may_identify_the_object() {
    let of = |client: &str, f: &str, user: &str, value: u32| {
        format!("'client':'{client}','op':'{f}','userId':'{user}','value':{value}")
    };
    let lines = [
        of("a", "write", "u1", 1),
        of("a", "write", "u2", 2),
        of("b", "read", "u1", 1),
        of("b", "read", "u2", 2),
    ];
    let lines: Vec<&str> = lines.iter().map(String::as_str).collect();
    assert_rejected_as_ambiguous(
        &check_history(&lines, ""),
        "whether `userId` identifies the object",
    );
    check_history(&lines, "--no-independent").assert_code(1);
    let keys: Vec<String> = lines.iter().map(|line| line.replace("userId", "key")).collect();
    check_history(&keys.iter().map(String::as_str).collect::<Vec<_>>(), "").assert_code(0);
}

/// With a separate value field, `item` may identify the object. Without one, it is an element of a
/// queue or set.
#[test]
fn item_with_a_value_may_identify_the_object() {
    let of = |client: &str, f: &str, item: &str, val: u32| {
        format!("'client':'{client}','op':'{f}','item':'{item}','val':{val}")
    };
    let right = [
        of("a", "set", "pears", 1),
        of("b", "set", "apples", 2),
        of("a", "get", "pears", 1),
        of("b", "get", "apples", 2),
    ];
    let asked = "whether `item` identifies the object";
    assert_rejected_as_ambiguous(&check_history(&right.each_ref().map(String::as_str), ""), asked);
    let keys = right.each_ref().map(|line| line.replace("item", "key"));
    check_history(&keys.each_ref().map(String::as_str), "").assert_code(0);
    // This history is valid for one shared register, but not for one register per item.
    let mixed = [of("a", "set", "pears", 1), right[1].clone(), of("a", "get", "pears", 2)];
    let again = of("b", "get", "apples", 2);
    let mixed = mixed.each_ref().map(String::as_str);
    assert_rejected_as_ambiguous(&check_history(&[&mixed[..], &[&*again]].concat(), ""), asked);
    let stale = [of("a", "set", "pears", 1), of("b", "set", "pears", 2), right[2].clone()];
    let stale = stale.each_ref().map(String::as_str);
    check_history(&stale, "").assert_code(1).assert_stdout_contains("read 1, but the value was 2");
    // Both interpretations are invalid, but because of different operations.
    let both = check_history(&[&stale[..], &[&right[1], &right[3]]].concat(), "");
    both.assert_code(1)
        .assert_stdout_contains("rename it to `key`; the history is then still broken");
    let jobs = ["enqueue", "dequeue"].map(|f| format!("'client':'a','op':'{f}','item':7"));
    check_history(&jobs.each_ref().map(String::as_str), "")
        .assert_code(0)
        .assert_stdout_contains("queue");
}

#[test]
fn order_time_sorts_concatenated_logs() {
    let shell = Shell::new();
    let event = |time: u32, client: &str, kind: &str, f: &str, value: &str| {
        format!(
            "{{\"ts\":{time},\"type\":\"{kind}\",\"process\":\"{client}\",\"f\":\"{f}\",\
             \"value\":{value}}}\n"
        )
    };
    let operation = |time: u32, client: &str, f: &str, value: &str| {
        let asked = if f == "read" { "null" } else { value };
        event(time, client, "invoke", f, asked) + &event(time + 1, client, "ok", f, value)
    };
    let writes = operation(1, "a", "write", "1") + &operation(5, "a", "write", "2");
    let early = writes.clone() + &operation(3, "b", "read", "1");
    let late = operation(9, "b", "read", "1") + &writes;
    fs::write(shell.path("early.jsonl"), early).unwrap();
    fs::write(shell.path("late.jsonl"), late).unwrap();
    let note = "in timestamp order, the history has no violation; if these are concatenated logs, \
         add --order time";
    shell.run("check early.jsonl").assert_code(1).assert_stdout_contains(note);
    shell.run("check early.jsonl --order time").assert_code(0);
    shell
        .run("check late.jsonl --order time")
        .assert_code(1)
        .assert_stdout_contains("but the value was 2");
    shell.run("check late.jsonl --order file").assert_code(64);
}

#[test]
fn ambiguous_semantics_need_clarification_if_they_matter() {
    let lease = |client: &str, token: u32| {
        format!("'client':'{client}','op':'acquire','lock':'L','ttl_ms':9,'result':{token}")
    };
    let locks = [lease("a", 1), lease("b", 2)];
    let locks = locks.each_ref().map(String::as_str);
    assert_rejected_as_ambiguous(&check_history(&locks, ""), "when a lock expired");
    let of = |f: &str, item: u32| format!("'client':'a','queue':'jobs','op':'{f}','item':{item}");
    let jobs = [of("put", 1), of("put", 2), of("get", 1), of("get", 2)];
    let jobs = jobs.each_ref().map(String::as_str);
    assert_rejected_as_ambiguous(&check_history(&jobs, ""), "operate on a store or a queue");
    let of = |f: &str, value: u32| format!("'client':'a','key':'x','op':'{f}','value':{value}");
    let pairs = [of("get", 0), of("put", 4)];
    assert_rejected_as_ambiguous(
        &check_history(&pairs.each_ref().map(String::as_str), ""),
        "whether 0 means that a key",
    );
}

#[test]
fn library_function_names_are_recognized() {
    let of = |client: &str, f: &str| format!("'client':'{client}','op':'{f}','lock':'L'");
    let held = [of("a", "lock"), of("a", "unlock"), of("b", "lock")];
    check_history(&held.each_ref().map(String::as_str), "").assert_code(0);
    let broken = [of("a", "lock"), of("b", "lock"), of("a", "unlock")];
    check_history(&broken.each_ref().map(String::as_str), "").assert_code(1);
}

/// These responses are outside the checker's guarantee, but may still reveal a bug.
#[test]
fn unchecked_responses_are_noted() {
    let add = |client: &str, value: u32, total: u32| {
        format!("'client':'{client}','op':'add','value':{value},'result':{total}")
    };
    let read = "'client':'a','op':'read','result':8,'final':true".to_owned();
    let note = "the totals that `add` returned were not checked";
    let sums = [add("a", 5, 5), add("b", 3, 9), read.clone()];
    check_history(&sums.each_ref().map(String::as_str), "")
        .assert_code(0)
        .assert_stdout_contains(note);
    let right = [add("a", 5, 5), add("b", 3, 8), read];
    let ended = check_history(&right.each_ref().map(String::as_str), "");
    assert!(!ended.assert_code(0).stdout.contains(note), "{ended:#?}");
}

#[test]
fn reuse_processes_treats_a_client_without_a_response_as_new() {
    let shell = Shell::new();
    let event = |kind: &str, f: &str, value: u32| {
        format!("{{\"type\":\"{kind}\",\"process\":1,\"f\":\"{f}\",\"value\":{value}}}\n")
    };
    let text = event("invoke", "write", 1)
        + &event("invoke", "write", 2)
        + &event("ok", "write", 2)
        + &event("invoke", "read", 1)
        + &event("ok", "read", 1);
    fs::write(
        shell.path("open.jsonl"),
        text.replace("\"read\",\"value\":1}\n{\"type\":\"ok\"", "\"read\"}\n{\"type\":\"ok\""),
    )
    .unwrap();
    shell.run("check open.jsonl").assert_code(2).assert_stdout_contains("--reuse-processes");
    shell.run("check open.jsonl --reuse-processes").assert_code(0);
}
