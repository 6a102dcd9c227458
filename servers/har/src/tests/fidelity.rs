//! An operation sends the request that was recorded.

use serde_json::{Value, json};
use squall_config::template;

use super::{
    PASSWORD, TOKEN, draft, draft_with_notes, entry, form_post, json_post, post, text_post,
    with_headers,
};

/// Returns the text that a client sends for a template without placeholders.
fn sent(text: &Value) -> String {
    template::fill(text.as_str().unwrap(), &mut |_| None).unwrap()
}

#[test]
fn every_arrangement_of_braces_survives_a_template() {
    const LENGTH: u32 = 8;
    let letters = ['{', '}', 'a', '$'];
    for number in 0..4_usize.pow(LENGTH) {
        let text = String::from_iter((0..LENGTH).map(|place| letters[(number >> (2 * place)) & 3]));
        assert_eq!(sent(&json!(template::escape(&text))), text);
    }
}

#[test]
fn double_braces_are_sent_as_typed() {
    let text = "Hi {{client}}, ${{due}} {{{raw}}}";
    let tables = draft(&[
        post("/mail", &json!({ "subject": text })),
        form_post("/snippets", "%7B%7Bname%7D%7D=%7B%7Bclient%7D%7D", "/"),
    ]);

    assert_eq!(sent(&tables["http"]["post_mail"]["body"]["subject"]), text);
    assert_eq!(tables["http"]["post_snippets"]["form"], json!({ "{{{name}}}": "{{{client}}}" }));
}

#[test]
fn nulls_and_long_numbers_stay_in_a_body() {
    for body in [
        r#"{"due":null,"tags":[null,"{x}"],"quote":"a \"b\" \\"}"#,
        r#"{"serial":18446744073709551615}"#,
        r#"{"ratio":0.1234567890123456789}"#,
        "null",
    ] {
        let tables = draft(&[text_post("/tasks", "application/json", body)]);
        let request = &tables["http"]["post_tasks"];
        assert_eq!(sent(&request["text"]), body);
        assert_eq!(request["headers"], json!({ "content-type": "application/json" }));
    }
}

#[test]
fn an_id_keeps_its_recorded_type() {
    let tables = draft(&[
        json_post("/lists", &json!({}), ("Accept", "*/*"), &json!({ "id": 4 })),
        post("/pin", &json!({ "listId": "4" })),
        post("/move", &json!({ "after": null, "listId": 4 })),
    ]);

    assert_eq!(tables["http"]["post_pin"]["body"], json!({ "listId": "{list_id.text}" }));
    assert_eq!(tables["http"]["post_move"]["text"], r#"{"after":null,"listId":{list_id}}"#);
}

#[test]
fn a_url_keeps_its_spelling() {
    let tables = draft(&[entry("GET /rooms/007?free&sort=a,b&q=x+y", 200, "text/html", "")]);

    assert_eq!(tables["http"]["get_rooms"]["ask"], "GET /rooms/{room_id}?free&sort=a,b&q=x+y");
    assert_eq!(tables["operations"]["get_rooms"]["args"], json!({ "room_id": ["007"] }));
}

#[test]
fn a_body_keeps_its_encoding() {
    let multipart = |boundary: &str| {
        let head = "Content-Disposition: form-data; name=\"bio\"";
        format!("--{boundary}\r\n{head}\r\n\r\none\r\ntwo\r\n--{boundary}--\r\n")
    };
    let rows = "r%5B%5D%5Ba%5D=1&r%5B%5D%5Bb%5D=2&r%5B%5D%5Ba%5D=3";
    let tables = draft(&[
        text_post("/profile", "multipart/form-data; boundary=Cut", &multipart("Cut")),
        text_post("/articles", "application/vnd.api+json", r#"{"a":1}"#),
        form_post("/rows", rows, "/"),
    ]);

    let content_type = |name: &str| tables["http"][name]["headers"]["content-type"].clone();
    assert_eq!(tables["http"]["post_profile"]["text"], multipart("squall-form-boundary"));
    assert_eq!(content_type("post_profile"), "multipart/form-data; boundary=squall-form-boundary");
    assert_eq!(content_type("post_articles"), "application/vnd.api+json");
    assert_eq!(tables["http"]["post_rows"]["text"], rows);
}

#[test]
fn a_hidden_field_that_a_script_changed_is_sent() {
    let page = format!(
        "<form><input type=hidden name=_csrf value={TOKEN}><input type=hidden name=stars value=0>\
         <input type=hidden name=version value=3></form>"
    );
    let tables = draft(&[
        entry("GET /film", 200, "text/html", &page),
        form_post("/rate", &format!("_csrf={TOKEN}&stars=5&version=3"), "/"),
    ]);

    assert_eq!(tables["http"]["post_rate"]["form"], json!({ "stars": "5" }));
}

#[test]
fn the_headers_of_scripts_are_sent_without_their_secrets() {
    let headers = [
        ("User-Agent", "Firefox"),
        ("X-Tenant", "acme"),
        ("X-Admin-Key", "horse"),
        ("X-Context", r#"{"who":"alice"}"#),
    ];
    let (tables, notes) = draft_with_notes(&[with_headers(post("/jobs", &json!({})), &headers)]);

    let expected = json!({ "x-tenant": "acme", "x-admin-key": "{env.APP_X_ADMIN_KEY}" });
    assert_eq!(tables["http"]["post_jobs"]["headers"], expected);
    assert!(notes.contains("may contain secrets: x-context."), "{notes}");
}

#[test]
fn different_secrets_get_different_variables() {
    let login = json!({ "account": "acme", "email": "alice@shop.test", "password": PASSWORD });
    let tables = draft(&[
        post("/login", &login),
        post("/first", &json!({ "secret": "one", "text": format!("it is {PASSWORD}") })),
        post("/second", &json!({ "secret": "two" })),
    ]);

    let login = &tables["browser"]["login"][0]["body"];
    assert_eq!(login["account"], "{env.APP_ACCOUNT}");
    assert_eq!(login["email"], "{env.LOGIN_USER}");
    let first = json!({ "secret": "{env.APP_SECRET}", "text": "{env.APP_TEXT}" });
    assert_eq!(tables["http"]["post_first"]["body"], first);
    assert_eq!(tables["http"]["post_second"]["body"], json!({ "secret": "{env.APP_SECRET_2}" }));
}

#[test]
fn a_form_that_redirects_with_301_succeeds_unless_only_its_slash_is_corrected() {
    let moved = |path: &str, location: &str| {
        let mut post = form_post(path, "title=Emma", location);
        post["response"]["status"] = json!(301);
        post
    };
    let tables = draft(&[
        moved("/books", "/thanks"),
        moved("/notes", "/notes/"),
        moved("/tags", "https://shop.test/tags/"),
    ]);

    assert_eq!(tables["http"]["post_books"]["301"], json!({}));
    assert_eq!(tables["http"]["post_books"]["200"], "refused");
    assert_eq!(tables["http"].as_object().unwrap().len(), 1, "{tables}");
}
