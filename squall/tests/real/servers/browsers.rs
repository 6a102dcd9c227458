//! Clients with cookies and logins, `expect` rules, and the template `web`.

use std::fs;

use serde_json::json;

use crate::shell::Shell;

const FILE: &str = r#"
expect = [{ value = "show.likes", adds = "like" }, { once = "join" }]
nodes.app = { port = 8000, run = "python3 -S forum.py {port} MODE" }

[browser]
login = { page = "/door", form = { name = "alice", password = "tulip-garden" } }
headers = { X-Csrf = "{field._csrf}" }

[operations]
create = {}
like = { args = { post = { from = "create.id" } }, weight = 4 }
show = { args = { post = { from = "create.id" } }, read_only = true }
join = { args = { n = "hot-key" }, weight = 3 }

[http]
create = { ask = "POST /posts", 302 = { id = { from = "header.location", match = '(\d+)$' } } }
like = { ask = "POST /posts/{post}/like", 302 = {} }
show = { ask = "GET /posts/{post}", 200 = { likes = { match = '(\d+) likes' } } }
join = { ask = "POST /join", page = "/", form = { n = "{n}" }, 302 = {}, 409 = "refused" }
"#;
const TEST: &str =
    "test --cluster cluster.toml --clock virtual --seed 1 --time-limit 2 --recovery 0 --rate 30";

fn forum(mode: &str, edits: &[(&str, &str)]) -> Shell {
    let shell = Shell::new();
    let mut file = FILE.replace("MODE", mode);
    for (old, new) in edits {
        assert!(file.contains(old), "{old}");
        file = file.replace(old, new);
    }
    fs::write(shell.path("forum.py"), include_str!("forum.py")).unwrap();
    fs::write(shell.path("cluster.toml"), file).unwrap();
    shell
}

#[test]
fn a_redirect_to_the_login_is_no_success_and_an_expired_session_is_renewed() {
    let shell = forum("short-sessions", &[]);
    shell.run(TEST).assert_code(0);

    let history = shell.read("store/latest/history.edn");
    assert!(history.contains("/door, which is the login page"), "{history}");
    assert!(shell.read("store/latest/node-logs/app.log").matches("logged in").count() > 5);
    shell.run("replay latest").assert_code(0);
}

#[test]
fn a_token_that_expired_with_its_session_leads_to_a_new_login() {
    // No operation is a `GET`, which would be redirected to the login page.
    let requests = &FILE[FILE.find("[operations]").unwrap()..];
    let only_posts = "[operations.create]\n[http.create]\nask = 'POST /posts'\n302 = {}";
    let rules = FILE.lines().find(|line| line.starts_with("expect")).unwrap();
    let settings = "check = 'true'\naccept = ['HTTP 400']";
    let shell = forum("short-sessions-400", &[(requests, only_posts), (rules, settings)]);
    shell.run(TEST).assert_code(0);
    assert!(shell.read("store/latest/history.edn").contains("HTTP 400 The CSRF session token"));
}

#[test]
#[ignore = "slow: several seconds"]
fn rules_find_a_lost_update_and_a_duplicate() {
    let lost = forum("lost-update", &[]).run(TEST);
    lost.assert_code(1).assert_stdout_contains("The check failed: show.likes for post=");
    let duplicate = forum("duplicate", &[]).run(TEST);
    duplicate.assert_code(1).assert_stdout_contains("The check failed: join for n=");
}

#[test]
fn each_client_can_sign_up_for_an_account_of_its_own() {
    let signup =
        r#"signup = { page = "/enroll", form = { name = "u{user}", password = "tulip-garden" } }"#;
    let shell =
        forum("plain", &[("alice", "u{user}"), ("[browser]", &format!("[browser]\n{signup}"))]);
    shell.run(TEST).assert_code(0);

    let log = shell.read("store/latest/node-logs/app.log");
    assert!(
        (1..=5).all(|user| log.matches(&format!("logged in: u{user}\n")).count() == 1),
        "{log}"
    );
}

/// Gives `create` and `show` to the only account that may send them in the mode `roles`.
const ADMIN: [(&str, &str); 3] = [
    (
        "[operations]",
        "[browser.accounts.admin]\n\
         login = { page = '/door', form = { name = 'keeper', password = 'orchid-house' } }\n\
         [operations]",
    ),
    ("create = { ask", "create = { account = 'admin', ask"),
    ("show = { ask", "show = { account = 'admin', ask"),
];

#[test]
fn an_operation_and_a_rules_read_are_sent_with_their_account() {
    let shell = forum("roles", &ADMIN);
    shell.run(TEST).assert_code(0);
    assert!(!shell.read("store/latest/history.edn").contains("HTTP 403"));

    let ended = forum("roles", &ADMIN[..1]).run(TEST);
    assert_ne!(ended.code, Some(0), "{ended:#?}");
}

#[test]
fn an_unknown_account_is_an_error_at_its_line() {
    let misspelled = [ADMIN[0], ("create = { ask", "create = { account = 'admn', ask")];
    for edits in [&misspelled[..], &misspelled[1..]] {
        let shell = forum("roles", edits);
        let line =
            1 + shell.read("cluster.toml").lines().position(|it| it.contains("admn")).unwrap();
        let ended = shell.run(TEST);

        let error = &ended.assert_code(65).stderr;
        assert!(error.contains(&format!("cluster.toml:{line}:")), "{error}");
        assert!(error.contains("unknown account"), "{error}");
    }
}

#[test]
fn a_failed_login_names_its_account() {
    let edits = [&ADMIN[..], &[("orchid-house", "rose-garden")]].concat();
    let ended = forum("roles", &edits).run(TEST);
    assert!(ended.assert_code(69).stderr.contains("account admin: login failed"), "{ended:#?}");
}

#[test]
fn a_wrong_password_ends_the_start_up() {
    let ended = forum("plain", &[("tulip-garden", "rose-garden")]).run(TEST);
    let text = "cluster.toml:5: login failed at POST /door: the password form came back";
    assert!(ended.assert_code(69).stderr.contains(text), "{ended:#?}");
    assert!(!ended.stderr.contains("--clock wall"), "{ended:#?}");
}

/// Adds a read that needs no earlier write, and shortens the wait for a request to succeed.
const HOME_PAGE: [(&str, &str); 3] = [
    ("[browser]", "init_timeout = '2s'\n[browser]"),
    ("[operations]", "[operations]\nhome = { read_only = true }"),
    ("[http]", "[http]\nhome = { ask = 'GET /', 200 = { kind = { match = 'type=(text)' } } }"),
];

#[test]
#[ignore = "slow: several seconds"]
fn a_hunt_stops_if_reads_succeed_but_every_write_is_forbidden() {
    let edits = [("X-Csrf", "X-Wrong"), (r#" page = "/","#, "")];
    let shell = forum("plain", &[&HOME_PAGE[..], &edits].concat());
    let ended = shell.run("hunt --cluster cluster.toml --seed 1 --jobs 1 --runs 50");

    let report = Vec::from_iter(ended.assert_code(2).stdout.split_whitespace()).join(" ");
    for part in ["every write was rejected", "create: HTTP 403", "[browser]", "hunt has stopped"] {
        assert!(report.contains(part), "no {part:?} in {}", ended.stdout);
    }
}

#[test]
fn a_redirect_to_the_login_without_a_browser_table_suggests_one() {
    let table = &FILE[FILE.find("[browser]").unwrap()..FILE.find("[operations]").unwrap()];
    let edits = [(table, ""), (r#" page = "/","#, "")];
    let ended = forum("plain", &[&HOME_PAGE[..], &edits].concat()).run(TEST);
    assert!(ended.assert_code(69).stderr.contains("add a [browser] table"), "{ended:#?}");
    assert!(!ended.stderr.contains("--clock wall"), "{ended:#?}");
}

#[test]
fn a_missing_token_is_named_and_no_secret_is_saved() {
    let shell = forum("plain", &[("field._csrf", "meta.token")]);
    let ended = shell.run(TEST);
    assert_ne!(ended.code, Some(0));

    let history = shell.read("store/latest/history.edn");
    assert!(history.contains("HTTP 403 (no response has provided {meta.token}) Bad token in ***"));
    for entry in fs::read_dir(shell.path("store/latest")).unwrap() {
        let path = entry.unwrap().path();
        let text = fs::read_to_string(&path).unwrap_or_default();
        for secret in ["tulip-garden", "VISIT", "=CSRF"] {
            assert!(!text.contains(secret), "{secret} in {}", path.display());
        }
    }
}

#[test]
fn mistakes_in_rules_and_requests_are_explained() {
    for (old, new, text) in [
        ("adds = \"like\"", "adds = \"join\"", "join needs an argument named post, as show has"),
        ("show.likes", "like.likes", "like must have read_only = true"),
        ("\"hot-key\"", "\"unique\"", "no two join requests have the same arguments"),
        ("(\\d+) likes", "(\\d+ likes", "match is not a regular expression: unclosed group"),
        ("tulip-garden", "{env.SQUALL_UNSET}", "set the environment variable SQUALL_UNSET"),
        ("header.location", "cookie.visit", "a response's cookies are not saved with a run"),
        ("port = 8000", "use = \"postgre\"", "did you mean postgres?"),
    ] {
        let ended = forum("plain", &[(old, new)]).run(TEST);
        assert!(ended.assert_code(65).stderr.contains(text), "{ended:#?}");
    }
}

#[test]
fn a_drafted_file_logs_in_and_sends_the_recorded_requests() {
    let entry = |method: &str, path: &str, form: &str, location: &str| {
        let data = json!({ "mimeType": "application/x-www-form-urlencoded", "text": form });
        let headers = json!([{ "name": "Referer", "value": "http://localhost/" }]);
        let url = format!("http://localhost{path}");
        json!({
            "request": { "method": method, "url": url, "postData": data, "headers": headers },
            "response": { "status": 302, "redirectURL": location },
        })
    };
    let entries = [
        entry("POST", "/door", "_csrf=CSRF1&name=alice&password=tulip-garden", "/"),
        entry("POST", "/posts", "_csrf=CSRF2", "/posts/12"),
        entry("POST", "/posts/12/like", "_csrf=CSRF2", "/"),
    ];
    let shell = Shell::new();
    fs::write(shell.path("app.har"), json!({ "log": { "entries": entries } }).to_string()).unwrap();
    fs::write(shell.path("forum.py"), include_str!("forum.py")).unwrap();
    shell.run("new cluster web --har app.har").assert_code(0).assert_stdout_contains("LOGIN_USER");

    // The forum needs neither of the template's servers.
    let draft = shell.read("cluster.toml");
    let requests = &draft[draft.find("[browser]").unwrap()..];
    let node = r#"nodes.app = { port = 8000, run = "python3 -S forum.py {port} plain" }"#;
    fs::write(shell.path("cluster.toml"), format!("check = 'true'\n{node}\n{requests}")).unwrap();
    let mut test = shell.command(TEST);
    let output = test.env("LOGIN_USER", "alice").env("LOGIN_PASSWORD", "tulip-garden").output();
    assert!(output.as_ref().unwrap().status.success(), "{output:?}");
}
