//! Drafts small recordings. This file has their builders, and the tests of logins and secrets.

mod actions;
mod browsers;
mod fidelity;

use serde_json::{Value, json};
use squall_config::Entry;

use super::draft_from_har;

const PASSWORD: &str = "c0rrect horse&";
const TOKEN: &str = "Zk3mQ9vB2xT7nL5cW8rY1pH4sD6gJ0aE";
const OTHER_TOKEN: &str = "eyJhbGciOiJIUzI1NiJ9x1.eyJzdWIiOiIxIn0";

/// Returns an entry for a request such as `GET /`, whose response has this status and body.
fn entry(request: &str, status: u16, media_type: &str, text: &str) -> Value {
    let (method, url) = request.split_once(' ').unwrap();
    let url = if url.starts_with('/') { format!("https://shop.test{url}") } else { url.to_owned() };
    json!({
        "request": { "method": method, "url": url, "headers": [{ "name": ":path", "value": "/" }] },
        "response": { "status": status, "content": { "mimeType": media_type, "text": text } },
    })
}

fn form_post(path: &str, text: &str, location: &str) -> Value {
    let mut post = entry(&format!("POST {path}"), 302, "x-unknown", "");
    let media_type = "application/x-www-form-urlencoded; charset=UTF-8";
    post["request"]["postData"] = json!({ "mimeType": media_type, "text": text });
    post["response"]["redirectURL"] = json!(location);
    post
}

fn json_post(path: &str, body: &Value, header: (&str, &str), response: &Value) -> Value {
    let mut post = entry(&format!("POST {path}"), 200, "application/json", &response.to_string());
    post["request"]["postData"] =
        json!({ "mimeType": "application/json", "text": body.to_string() });
    post["request"]["headers"] = json!([{ "name": header.0, "value": header.1 }]);
    post
}

/// Returns an entry for a successful `POST` with a body of this type.
fn text_post(path: &str, content_type: &str, text: &str) -> Value {
    let mut post = entry(&format!("POST {path}"), 200, "application/json", "{}");
    post["request"]["postData"] = json!({ "mimeType": content_type, "text": text });
    post
}

fn post(path: &str, body: &Value) -> Value {
    text_post(path, "application/json", &body.to_string())
}

fn with_headers(mut entry: Value, headers: &[(&str, &str)]) -> Value {
    let headers = headers.iter().map(|(name, value)| json!({ "name": name, "value": value }));
    entry["request"]["headers"] = headers.collect();
    entry
}

/// Returns the drafted tables and the notes, after checking that they have no secret.
fn draft_with_notes(entries: &[Value]) -> (Value, String) {
    let text = json!({ "log": { "entries": entries } }).to_string();
    let draft = draft_from_har(&text).unwrap();
    for secret in ["horse", "alice", TOKEN, OTHER_TOKEN] {
        assert!(!format!("{draft:?}").contains(secret), "{draft:?}");
    }
    (Entry::from_toml(&draft.tables).unwrap().json(), draft.notes.join("\n"))
}

fn draft(entries: &[Value]) -> Value {
    draft_with_notes(entries).0
}

fn operation_names(tables: &Value) -> Vec<&str> {
    let mut names = Vec::from_iter(tables["http"].as_object().unwrap().keys().map(String::as_str));
    names.sort_unstable();
    names
}

#[test]
fn forms_get_their_pages_and_ids_come_from_redirects() {
    let form = format!("<form><input type=hidden name=_csrf value={TOKEN}></form>");
    let login = format!("_csrf={TOKEN}&username=alice&password=c0rrect+horse%26");
    let tables = draft(&[
        entry("GET /login?next=/", 200, "text/html", &form),
        entry("GET /static/site.css?v=2", 304, "", ""),
        entry("POST https://stats.example/collect", 204, "", ""),
        form_post("/login", &login.replace("c0", "co"), "/login"),
        form_post("/login", &login, "/"),
        entry("GET /posts/new", 200, "text/html", &form),
        form_post("/posts", &format!("_csrf={TOKEN}&title=%7Bx%7D&tag=a&tag=b"), "/posts/7/"),
        entry("GET /posts/7/", 304, "text/html", ""),
        entry("GET /authors/7/", 200, "text/html", ""),
        entry("GET /missing", 404, "text/html", ""),
        form_post("/logout", "", "/"),
    ]);

    let credentials = json!({ "username": "{env.LOGIN_USER}", "password": "{env.LOGIN_PASSWORD}" });
    let login = json!([{ "ask": "POST /login", "page": "/login", "form": credentials }]);
    assert_eq!(tables["browser"], json!({ "login": login }));
    assert_eq!(tables["http"]["post_posts"]["200"], "refused");
    assert_eq!(tables["http"]["post_posts"]["page"], "/posts/new");
    assert_eq!(
        tables["http"]["post_posts"]["form"],
        json!({ "title": "{{x}}", "tag": ["a", "b"] })
    );
    assert_eq!(tables["http"]["get_posts"], json!({ "ask": "GET /posts/{post_id}/", "200": {} }));
    let operations = json!({
        "get_posts_new": { "read_only": true },
        "post_posts": {},
        "get_posts": { "args": { "post_id": { "from": "post_posts.id" } }, "read_only": true },
        "get_authors": { "args": { "author_id": [7] }, "read_only": true },
    });
    assert_eq!(tables["operations"], operations);
}

#[test]
fn tokens_in_headers_refer_to_the_responses_that_had_them() {
    let credentials = json!({ "email": "alice@shop.test", "password": PASSWORD });
    let session = json!({ "data": { "token": OTHER_TOKEN } });
    let order = json!({ "item": 2, "api_key": "short" });
    let tables = draft(&[
        entry("GET /api/csrf", 200, "application/json", &json!({ "value": TOKEN }).to_string()),
        json_post("/api/session", &credentials, ("X-CSRF-Token", TOKEN), &session),
        json_post("/api/orders", &order, ("Accept", "*/*"), &json!({ "id": 4 })),
        json_post("/api/pay", &json!({ "orderId": 4 }), ("Cookie", TOKEN), &json!({})),
    ]);

    let headers =
        json!({ "authorization": "Bearer {json.data.token}", "x-csrf-token": "{json.value}" });
    assert_eq!(tables["browser"]["headers"], headers);
    assert_eq!(tables["browser"]["login"][0], json!({ "ask": "GET /api/csrf" }));
    assert_eq!(
        tables["http"]["post_orders"]["body"],
        json!({ "item": 2, "api_key": "{env.APP_API_KEY}" })
    );
    assert_eq!(tables["http"]["post_pay"]["body"], json!({ "orderId": "{order_id}" }));
}

#[test]
fn login_codes_and_payment_details_are_not_copied() {
    // The card number and the IBAN are the examples of their standards.
    let card = ["4111", "1111", "1111", "1111"];
    let payment = json!({
        "method": { "number": card.concat(), "exp_month": 11, "cvc": "737" },
        "note": format!("use {}, please", card.join(" ")), "to": "GB82 WEST 1234 5698 7654 32",
        "quantity": 11, "country_code": "GB", "zipCode": "90210", "at": 1_767_225_600_003_u64,
    });
    let tables = draft(&[
        form_post("/login", "username=alice&password=c0rrect+horse%26&second=204817", "/"),
        form_post("/two-step", "code=K7QX-2M&trust=on", "/"),
        entry("GET /verify/550193", 200, "text/html", ""),
        json_post("/pay", &payment, ("Accept", "*/*"), &json!({})),
    ]);

    let text = tables.to_string();
    for private in ["204817", "K7QX", "550193", "4111", "737", "WEST"] {
        assert!(!text.contains(private), "{private} is in {text}");
    }
    let form = json!({ "code": "{env.APP_CODE}", "trust": "on" });
    assert_eq!(tables["http"]["post_two_step"]["form"], form);

    // A secret number stays a number, so its placeholder has no quotes.
    let text = tables["http"]["post_pay"]["text"].as_str().unwrap();
    let body: Value = serde_json::from_str(&text.replace("{env.APP_EXP_MONTH}", "1")).unwrap();
    assert_eq!(body["method"]["exp_month"], 1);
    for public in ["quantity", "country_code", "zipCode", "at"] {
        assert_eq!(body[public], payment[public]);
    }
}

#[test]
fn other_files_are_refused_with_the_reason() {
    for (text, reason) in [
        ("<html>", "not valid JSON"),
        ("{\"log\": {", "ends too early"),
        ("[]", "no log.entries"),
        ("{\"log\": {\"entries\": [1]}}", "no successful request"),
    ] {
        assert!(draft_from_har(text).unwrap_err().text.contains(reason), "{text}");
    }
}
