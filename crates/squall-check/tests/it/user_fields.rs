//! Field conventions that programs commonly use, each tested with histories that differ in one
//! field.

use crate::user_histories::check_lines;

/// Checks a sequential history with one operation per line.
fn check_sequential(operations: &[&str]) -> String {
    let line =
        |(at, told): (usize, &&str)| format!("{told},'start':{},'end':{}", 2 * at, 2 * at + 1);
    let lines: Vec<String> = operations.iter().enumerate().map(line).collect();
    check_lines(&lines.iter().map(String::as_str).collect::<Vec<_>>())
}

const PUT_1: &str = "'client':'a','op':'put','key':'x','value':'1'";
const GET_1: &str = "'client':'a','op':'get','key':'x','value':'1'";

#[test]
fn status_field_determines_the_outcome() {
    let put = |status: &str| format!("'client':'b','op':'put','key':'x','value':'2',{status}");
    for (status, right) in [
        ("'status':'OK'", "kv broken"),
        ("'status':'200 OK'", "kv broken"),
        ("'error':'<nil>'", "kv broken"),
        ("'status':'DEADLINE_EXCEEDED'", "kv held"),
        ("'Status':'ETIMEDOUT'", "kv held"),
        ("'status':'not leader'", "kv held"),
        ("'statusCode':503", "kv held"),
        ("'ok':0", "kv held"),
        ("'timedOut':true", "kv held"),
        ("'outcome':'connection reset by peer'", "kv held"),
    ] {
        assert_eq!(check_sequential(&[PUT_1, &put(status), GET_1]), right, "{status}");
    }
}

#[test]
fn common_lock_refusals_are_recognised() {
    let hold = |told: &str| format!("'client':'bob','op':'acquire','lock':'db',{told}");
    for (told, right) in [
        ("'status':'ok'", "owner-mutex broken"),
        ("'result':{'acquired':true}", "owner-mutex broken"),
        ("'status':'busy'", "owner-mutex held"),
        ("'result':{'acquired':false}", "owner-mutex held"),
        ("'gotLock':false", "owner-mutex held"),
    ] {
        let first = "'client':'alice','op':'acquire','lock':'db'";
        let last = "'client':'alice','op':'release','lock':'db'";
        assert_eq!(check_sequential(&[first, &hold(told), last]), right, "{told}");
    }
    let token = |client: &str, token: u32| {
        format!("'client':'{client}','op':'acquire','lock':'L','result':{{'token':{token}}}")
    };
    let release = "'client':'a','op':'release','lock':'L'";
    let both = |second| check_sequential(&[&token("a", 5), release, &token("b", second)]);
    assert_eq!(both(6), "fenced held");
    assert_eq!(both(4), "fenced broken");
}

#[test]
fn lock_holder_keeps_its_identity_after_a_timeout() {
    let of = |client: &str, told: &str| format!("'client':'{client}','lock':'L',{told}");
    let begin = [of("a", "'op':'acquire'"), of("a", "'op':'release','status':'timeout'")];
    let says = |rest: [String; 2]| {
        let lines = [&begin[..], &rest].concat();
        check_sequential(&lines.iter().map(String::as_str).collect::<Vec<_>>())
    };
    let acquired = |client: &str| of(client, "'op':'acquire'");
    assert_eq!(says([of("a", "'op':'release'"), acquired("b")]), "owner-mutex held");
    assert_eq!(says([acquired("b"), acquired("a")]), "owner-mutex broken");
}

#[test]
fn absence_may_be_reported_in_a_separate_field() {
    let deleted =
        |told: &str| format!("'client':'b','op':'delete','key':'x','value':'','deleted':{told}");
    let [gone, not_there] = ["true", "false"].map(deleted);
    assert_eq!(check_sequential(&[PUT_1, &gone, &not_there]), "kv-delete held");
    assert_eq!(check_sequential(&[PUT_1, &gone, &gone]), "kv-delete broken");
    let found = |told: &str| format!("'client':'a','op':'get','key':'x',{told}");
    assert_eq!(
        check_sequential(&[PUT_1, &gone, &found("'value':'','found':false")]),
        "kv-delete held"
    );
    assert_eq!(
        check_sequential(&[PUT_1, &found("'value':'','found':false"), &gone]),
        "kv-delete broken"
    );
    // A cache miss still returns a value.
    assert_eq!(check_sequential(&[PUT_1, &found("'value':'1','hit':false")]), "kv held");
}

#[test]
fn value_field_may_have_other_names() {
    for (written, read, right) in [
        ("'op':'write','data':1", "'op':'read','data':1", "register held"),
        ("'op':'write','data':1", "'op':'read','data':2", "register broken"),
        ("'op':'add','element':5", "'op':'read','result':[5]", "set-full held"),
        ("'op':'add','element':5", "'op':'read','result':[]", "set-full broken"),
        (
            "'op':'write','request':{'value':1},'response':{'ok':true}",
            "'op':'read','request':{},'response':{'value':1}",
            "register held",
        ),
        (
            "'method':'put','params':{'key':'x','value':'1'},'result':null",
            "'method':'get','params':{'key':'x'},'result':'2'",
            "kv broken",
        ),
    ] {
        let [written, read] = [("a", written), ("b", read)]
            .map(|(client, told)| format!("'client':'{client}',{told}"));
        assert_eq!(check_sequential(&[&written, &read]), right, "{written}");
    }
    let cas = |told: &str| format!("'client':'b','op':'cas','key':'x',{told}");
    let first = "'client':'a','op':'write','key':'x','value':1";
    let read = "'client':'a','op':'read','key':'x','value':2";
    for told in ["'expected':1,'new':2", "'from':1,'to':2", "'expected':1,'value':2"] {
        assert_eq!(check_sequential(&[first, &cas(told), read]), "register held", "{told}");
        assert_eq!(check_sequential(&[first, read, &cas(told)]), "register broken", "{told}");
    }
}

#[test]
fn most_specific_field_determines_the_outcome() {
    let write = |told: &str| format!("'client':'a','op':'write','value':1,{told}");
    let read = "'client':'b','op':'read','value':1";
    for (told, right) in [
        ("'ok':false", "register broken"),
        ("'ok':false,'status':'timeout'", "register held"),
        ("'success':false,'err':'i/o timeout'", "register held"),
        ("'ok':false,'reason':'socket hang up'", "register held"),
        ("'status':409,'error':'Conflict'", "register broken"),
        ("'ok':false,'error':'not enough of it'", "register broken"),
        ("'error':'something went wrong'", "register held"),
    ] {
        assert_eq!(check_sequential(&[&write(told), read]), right, "{told}");
    }
    // A client that continues after a timeout is treated as a new client.
    let lines = [
        write("'status':'timeout'"),
        "'client':'a','op':'write','value':2,'status':'rejected'".to_owned(),
        "'client':'a','op':'read','value':1".to_owned(),
    ];
    assert_eq!(check_sequential(&lines.each_ref().map(String::as_str)), "register held");
}

#[test]
fn result_may_use_the_same_field_as_the_argument() {
    let job = |client: &str, f: &str, told: &str| format!("'client':'{client}','op':'{f}',{told}");
    for (told, right) in [("'item':'u'", "fifo held"), ("'item':'v'", "fifo broken")] {
        let lines = [job("p", "enqueue", "'item':'u'"), job("c", "dequeue", told)];
        assert_eq!(check_sequential(&lines.each_ref().map(String::as_str)), right);
    }
    // The program omits fields whose value is zero.
    let lines = [job("a", "write", "'value':5"), job("a", "write", "'key':'y'")];
    let said = check_sequential(&lines.each_ref().map(String::as_str));
    assert_eq!(said, "this `write` has no `value`: add its argument");
}

#[test]
fn response_may_have_extra_fields() {
    let client = |name: &str, told: &str| format!("'client':'{name}',{told}");
    let both = |first: &str, second: &str| {
        check_sequential(&[client("a", first), client("b", second)].each_ref().map(String::as_str))
    };
    let read = |told: &str| both("'op':'write','value':2", &format!("'op':'read','result':{told}"));
    assert_eq!(read("{'value':2,'version':7}"), "register held");
    assert_eq!(read("{'value':3,'version':7}"), "register broken");
    let id = |id: u32| format!("'op':'generate','result':{{'id':{id},'node':'n{id}'}}");
    assert_eq!(both(&id(5), &id(6)), "unique-ids held");
    assert_eq!(both(&id(5), &id(5)), "unique-ids broken");
    // An acquire that returns no token did not get the lock.
    let acquired = "'op':'acquire','result':1";
    assert_eq!(both(acquired, "'op':'acquire','result':null"), "fenced held");
    assert_eq!(both(acquired, "'op':'acquire','result':2"), "fenced broken");
    let read = "'op':'read','result':{'A':9,'B':1}";
    let refused = "'op':'transfer','from':'A','to':'B','amount':50,'result':'insufficient funds'";
    let lines = [client("a", read), client("b", refused), client("a", read)];
    assert_eq!(check_sequential(&lines.each_ref().map(String::as_str)), "bank held");
}

#[test]
fn go_style_field_names_are_accepted() {
    let line = |client: u32, told: &str| format!("'ClientID':{client},'Key':'x','Err':'',{told}");
    let put = line(1, "'Op':'Put','Value':'1'");
    let delete = line(2, "'Op':'Delete','Value':''");
    let [empty, stale] =
        ["''", "'1'"].map(|value| line(1, &format!("'Op':'Get','Value':{value},'Found':false")));
    assert_eq!(check_sequential(&[&put, &delete, &empty]), "kv-delete held");
    assert_eq!(check_sequential(&[&put, &delete, &stale]), "kv-delete broken");
}
