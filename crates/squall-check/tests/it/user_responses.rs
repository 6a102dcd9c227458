//! Responses in user-written formats, where results must be distinguished from arguments.

use crate::user_histories::check_lines;

/// Formats an operation as an invocation and a completion, given its process, function, argument
/// and response.
fn format_operation(process: u32, f: &str, asked: &str, answered: &str) -> [String; 2] {
    let event =
        |kind: &str, value: &str| format!("'type':'{kind}','process':{process},'f':'{f}'{value}");
    [event("invoke", asked), event("ok", answered)]
}

fn check_sequential(operations: &[(u32, &str, &str, &str)]) -> String {
    let lines: Vec<String> = operations
        .iter()
        .flat_map(|(process, f, asked, told)| format_operation(*process, f, asked, told))
        .collect();
    check_lines(&lines.iter().map(String::as_str).collect::<Vec<_>>())
}

#[test]
fn value_of_a_single_line_operation_may_be_its_result() {
    let lines = |lines: &[(u32, &str)]| -> String {
        let line = |(at, (process, told)): (usize, &(u32, &str))| {
            format!("'process':{process},{told},'start':{},'end':{}", 2 * at, 2 * at + 1)
        };
        let lines: Vec<String> = lines.iter().enumerate().map(line).collect();
        check_lines(&lines.iter().map(String::as_str).collect::<Vec<_>>())
    };
    for (told, right) in [
        (
            &[
                (0, "'f':'acquire','key':'L','value':true"),
                (0, "'f':'release','key':'L'"),
                (1, "'f':'acquire','key':'L','value':true"),
            ][..],
            "owner-mutex held",
        ),
        (
            &[
                (0, "'f':'try-acquire','value':true"),
                (1, "'f':'try-acquire','value':false"),
                (2, "'f':'try-acquire','value':false"),
            ],
            "owner-mutex held",
        ),
        (
            &[(0, "'f':'try-acquire','value':true"), (1, "'f':'try-acquire','value':true")],
            "owner-mutex broken",
        ),
        (
            &[
                (0, "'f':'acquire','lock':'L','value':9"),
                (0, "'f':'release','lock':'L'"),
                (1, "'f':'acquire','lock':'L','value':7"),
            ],
            "fenced broken",
        ),
        (
            &[
                (0, "'f':'send','value':[['send','k',[0,7]]]"),
                (1, "'f':'assign','value':['k']"),
                (1, "'f':'poll','value':[['poll',{'k':[[0,7]]}]]"),
            ],
            "kafka held",
        ),
        (&[(0, "'f':'add','value':2"), (0, "'f':'contains','value':[2,true]")], "set held"),
        (&[(0, "'f':'add','value':2"), (0, "'f':'contains','value':[2,false]")], "set broken"),
        // The error field is always present, and empty on success.
        (
            &[
                (0, "'f':'write','value':1,'error':''"),
                (0, "'f':'write','value':2,'error':''"),
                (1, "'f':'read','value':1,'error':''"),
            ],
            "register broken",
        ),
    ] {
        assert_eq!(lines(told), right, "{told:?}");
    }
    // These values could be arguments or results, so the file must specify which.
    for told in [
        &[(0, "'f':'acquire','value':9"), (0, "'f':'release'"), (1, "'f':'acquire','value':7")][..],
        &[(0, "'f':'put','value':5"), (0, "'f':'get-and-set','value':6")],
        &[(0, "'f':'put-if-absent','value':true"), (0, "'f':'get','value':5")],
    ] {
        let said = lines(told);
        assert!(said.contains(" could be "), "{told:?}: {said}");
    }
}

#[test]
fn result_next_to_an_argument_works_with_and_without_keys() {
    for key in ["", "'key':'x',"] {
        let value = |value: &str| format!(",{key}'value':{value}");
        let says = |f: &[(&str, &str, &str)]| {
            let told: Vec<_> =
                f.iter().map(|(f, asked, told)| (*f, value(asked), value(told))).collect();
            check_sequential(
                &told.iter().map(|(f, asked, told)| (0, *f, &**asked, &**told)).collect::<Vec<_>>(),
            )
        };
        let first = ("put-if-absent", "5", "true");
        assert_eq!(says(&[first, ("put-if-absent", "6", "false")]), "kv-delete held", "{key}");
        assert_eq!(says(&[first, ("put-if-absent", "6", "true")]), "kv-delete broken", "{key}");
        let put = ("put", "1", "1");
        assert_eq!(says(&[put, ("get-and-set", "2", "1")]), "kv-delete held", "{key}");
        assert_eq!(says(&[put, ("get-and-set", "2", "null")]), "kv-delete broken", "{key}");
        let add = ("add", "1", "1");
        assert_eq!(says(&[add, ("contains", "1", "true")]), "set held", "{key}");
        assert_eq!(says(&[add, ("contains", "1", "false")]), "set broken", "{key}");
        assert_eq!(says(&[add, ("add-and-get", "2", "3")]), "pn-counter held", "{key}");
        assert_eq!(says(&[add, ("add-and-get", "2", "4")]), "pn-counter broken", "{key}");
    }
}

#[test]
fn count_response_is_not_a_value() {
    let (five, one) = (",'value':5", ",'value':1");
    let read = |value| (1, "read", "", value);
    // The responses are the new size of the set and the number of rows written.
    let added = [(0, "add", five, one), (0, "add", ",'value':6", ",'value':2")];
    assert_eq!(check_sequential(&[added[0], added[1], read(",'value':[5,6]")]), "set-full held");
    assert_eq!(check_sequential(&[(0, "write", five, one), read(five)]), "register held");
    assert_eq!(check_sequential(&[(0, "write", five, one), read(one)]), "register broken");
}

#[test]
fn queue_may_report_empty_as_an_error() {
    let [asked, _] = format_operation(1, "dequeue", "", "");
    for (error, right) in
        [("'empty'", "fifo broken"), ("'Queue is empty'", "fifo broken"), ("'busy'", "fifo held")]
    {
        let [enqueued, done] = format_operation(0, "enqueue", ",'value':1", ",'value':1");
        let refused = format!("'type':'fail','process':1,'f':'dequeue','error':{error}");
        let said = check_lines(&[&enqueued, &done, &asked, &refused]);
        assert_eq!(said, right, "{error}");
    }
}

#[test]
fn store_may_start_with_empty_strings() {
    let get = |value| (0, "get", "", value);
    let put = (0, "put", ",'value':'a'", ",'value':'a'");
    let (empty, a) = (",'value':''", ",'value':'a'");
    assert_eq!(check_sequential(&[get(empty), put, get(a)]), "kv held");
    assert_eq!(check_sequential(&[get(empty), put, get(empty)]), "kv broken");
}

#[test]
fn mismatched_function_does_not_complete_an_operation() {
    let told = [
        "'type':'invoke','process':0,'f':'write','value':1",
        "'type':'ok','process':0,'f':'read','value':2",
        "'type':'invoke','process':1,'f':'read'",
        "'type':'ok','process':1,'f':'read','value':1",
    ];
    assert_eq!(check_lines(&told), "register unknown");
}

#[test]
fn transaction_response_may_contain_only_reads() {
    let write = |told| (0, "txn", ",'value':[['w','x',1]]", told);
    let read = (1, "txn", ",'value':[['r','x',null]]", ",'value':[['r','x',1]]");
    let both = ",'value':[['r','x',null],['w','y',2]]";
    for told in [",'value':[]", ",'value':[['w','x',1]]"] {
        assert_eq!(check_sequential(&[write(told), read]), "rw-register held", "{told}");
    }
    let short = (1, "txn", both, ",'value':[['r','x',1]]");
    let later = (0, "txn", ",'value':[['r','y',null]]", ",'value':[['r','y',2]]");
    assert_eq!(check_sequential(&[write(",'value':[]"), short, later]), "rw-register held");
    let stale = (0, "txn", ",'value':[['r','y',null]]", ",'value':[['r','y',3]]");
    assert_eq!(check_sequential(&[write(",'value':[]"), short, stale]), "rw-register broken");
}

#[test]
fn response_may_indicate_an_unknown_outcome() {
    let write = |value, told| (0, "write", value, told);
    let read = (1, "read", "", ",'value':1");
    for told in [
        ",'value':'timeout'",
        ",'output':'error'",
        ",'output':{'ok':false,'error':'conflict'}",
        ",'accepted':false",
        ",'state':'aborted'",
        ",'aborted':true",
    ] {
        let lines = [write(",'value':1", ",'value':1"), write(",'value':2", told), read];
        assert_eq!(check_sequential(&lines), "register held", "{told}");
    }
    // A dequeue that timed out could be have removed an element.
    let told = [
        "'process':0,'f':'enqueue','value':1,'start':0,'end':1",
        "'process':0,'f':'enqueue','value':2,'start':2,'end':3",
        "'process':1,'f':'dequeue','error':'timeout','start':4,'end':5",
        "'process':2,'f':'dequeue','value':2,'start':6,'end':7",
    ];
    assert_eq!(check_lines(&told), "fifo held");
}
