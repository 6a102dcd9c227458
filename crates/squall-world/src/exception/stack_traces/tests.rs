use super::{Scope, StackTrace, StackTraceScanner};

fn scan(log: &str) -> Vec<StackTrace> {
    let mut scanner = StackTraceScanner::new("/shop");
    for line in log.lines() {
        scanner.scan_line(line, 0);
    }
    scanner.traces().to_vec()
}

/// Returns the description and the scope of a log's only trace.
fn only_trace(log: &str) -> (String, Scope) {
    let traces = scan(log);
    assert_eq!(traces.len(), 1, "{traces:?}");
    (traces[0].describe(), traces[0].scope)
}

const DJANGO: &str = r#"Internal Server Error: /posts/3/reply
Traceback (most recent call last):
  File "/shop/lib/django/db/backends/utils.py", line 105, in _execute
    return self.cursor.execute(sql, params)
psycopg.errors.UniqueViolation: duplicate key
DETAIL:  Key (position)=(1) already exists.

The above exception was the direct cause of the following exception:

Traceback (most recent call last):
  File "/shop/forum/middleware.py", line 4, in wrap
    return respond(request)
  File "/shop/forum/views.py", line 12, in reply
    Reply.objects.create(position=position)
  File "/shop/.venv/lib/python3.11/site-packages/other/query.py", line 9, in create
    obj.save()
  File "/shop/lib/django/db/backends/utils.py", line 105, in _execute
    return self.cursor.execute(sql, params)
django.db.utils.IntegrityError: duplicate key
DETAIL:  Key (position)=(1) already exists.
"#;

#[test]
fn a_chain_is_one_exception_at_the_applications_innermost_line() {
    let expected = "django.db.utils.IntegrityError: duplicate key (at forum/views.py:12)";
    assert_eq!(only_trace(DJANGO), (expected.to_owned(), Scope::Request));
    assert_eq!(only_trace(&DJANGO.replace('\n', "\r\n")).0, expected);
    assert_eq!(scan(DJANGO)[0].path.as_deref(), Some("/posts/3/reply"));
    assert_eq!(scan(DJANGO)[0].type_name(), "django.db.utils.IntegrityError");
    assert_eq!(scan(&DJANGO.repeat(2)).len(), 2);
}

#[test]
fn an_exception_group_is_reduced_to_its_member() {
    let log = r#"ERROR:    Exception in ASGI application
  + Exception Group Traceback (most recent call last):
  |   File "/env/site-packages/anyio/tasks.py", line 7, in run
  | ExceptionGroup: unhandled errors in a TaskGroup (1 sub-exception)
  +-+---------------- 1 ----------------
    | Traceback (most recent call last):
    |   File "/shop/main.py", line 21, in buy
    |     stock[item] -= 1
    | KeyError: 3
    +------------------------------------
"#;
    assert_eq!(only_trace(log), ("KeyError: 3 (at main.py:21)".to_owned(), Scope::Request));
}

#[test]
fn an_exception_that_the_application_logs_itself_has_no_scope() {
    let traceback = "Traceback (most recent call last):\n  File \"a.py\", line 3, in f\n\
                     INFO:     another thread\nqueue.Empty\n";
    let described = "queue.Empty (at a.py:3)".to_owned();
    let handled = format!("ERROR:root:will try again\n{traceback}");
    assert_eq!(only_trace(&handled), (described.clone(), Scope::Unknown));

    let later = format!("Internal Server Error: /earlier\n{handled}");
    assert_eq!(only_trace(&later).1, Scope::Unknown);

    let task = format!("Task exception was never retrieved\nfuture: <Task>\n{traceback}");
    assert_eq!(only_trace(&task), (described, Scope::Background));
}

#[test]
fn overlapping_tracebacks_are_marked() {
    let start = "Traceback (most recent call last):\n  File \"a.py\", line 3, in f\n";
    assert!(scan(&format!("{start}{start}KeyError: 1\nKeyError: 2\n"))[0].is_interleaved);
    assert!(!scan(&format!("{start}KeyError: 1\n"))[0].is_interleaved);
}

#[test]
fn a_node_js_stack_skips_the_frames_of_packages() {
    let log = "listening\nerror: duplicate key\n    at /shop/node_modules/pg/client.js:5:7\n    \
               at process.run (node:internal/queues:9:5)\n    at async file:///shop/app.mjs:12:3 \
               {\n  code: '23505'\n}\n";
    let described = "error: duplicate key (at app.mjs:12)".to_owned();
    assert_eq!(only_trace(log), (described.clone(), Scope::Unknown));
    assert_eq!(only_trace(&format!("{log}\nNode.js v22.1.0")), (described, Scope::Background));

    let long = "QueryError: bad query\nin line two\n    at run (/shop/db (old)/a.js:3:7)";
    assert_eq!(only_trace(long).0, "QueryError: bad query (at db (old)/a.js:3)");

    let record = r#"{"level":50,"err":{"stack":"TypeError: x\n    at f (/shop/a.js:3:7)"}}"#;
    assert_eq!(only_trace(record).0, "TypeError: x (at a.js:3)");
}

#[test]
fn a_go_panic_is_placed_below_the_code_that_recovers() {
    let log = "2024/01/02 03:04:05 http: panic serving 198.18.0.1:5000: assignment to nil map\n\
               goroutine 7 [running]:\nmain.guard.func1()\n\t/shop/guard.go:8 +0xbe\n\
               panic({0x1, 0x2})\n\t/go/src/runtime/panic.go:770 +0x132\n\
               strings.Repeat(...)\n\t/go/src/strings/strings.go:5\n\
               shop/cart.Add(0x1)\n\t/shop/cart/cart.go:14 +0x1d\n\
               main.main.func1()\n\t/shop/main.go:30 +0x1d\n\
               created by net/http.(*Server).Serve\n\t/go/src/net/http/s.go:3 +0x4\n";
    let described = "panic: assignment to nil map (at cart/cart.go:14)".to_owned();
    assert_eq!(only_trace(log), (described, Scope::Request));
}

#[test]
fn other_text_is_no_stack_trace() {
    let log = "Internal Server Error: /a\nERROR:  duplicate key\n  at least once\nTraceback\n\
               KeyError: only a line\n    at noon\n{\"text\":\"a\\nb\"}\n";
    assert_eq!(scan(log), []);
}
