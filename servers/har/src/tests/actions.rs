//! Each recorded action is an operation, or a note names it.

use serde_json::{Value, json};

use super::{
    PASSWORD, TOKEN, draft, draft_with_notes, entry, form_post, operation_names, post, text_post,
    with_headers,
};
use crate::OPERATIONS_MAX;

fn graphql(document: &str) -> Value {
    post("/graphql", &json!({ "query": document }))
}

#[test]
fn each_graphql_document_after_the_login_is_an_operation() {
    let variables = json!({ "email": "alice@shop.test", "password": PASSWORD });
    let login = json!({ "query": "mutation Enter { enter { ok } }", "variables": variables });
    let (tables, notes) = draft_with_notes(&[
        post("/graphql", &login),
        graphql("{ shelf { title } }"),
        graphql("mutation BorrowBook { borrow(book: 1) { due } }"),
        graphql("mutation BorrowBook { borrow(book: 2) { due } }"),
        graphql("mutation { giveBack(book: 1) }"),
    ]);

    let names = ["post_graphql_borrow_book", "post_graphql_give_back", "post_graphql_shelf"];
    assert_eq!(operation_names(&tables), names);
    assert_eq!(tables["browser"]["login"][0]["body"]["variables"]["email"], "{env.LOGIN_USER}");
    assert_eq!(tables["operations"]["post_graphql_shelf"], json!({ "read_only": true }));
    assert_eq!(tables["operations"]["post_graphql_give_back"], json!({}));
    assert!(notes.contains("other values: POST /graphql (borrow_book)."), "{notes}");
}

#[test]
fn a_credential_within_a_graphql_document_is_not_copied() {
    let tables = draft(&[
        graphql(r#"mutation { enter(name: "alice", pw: "zq") }"#),
        graphql(r#"mutation { confirm(code: "8231") }"#),
    ]);

    let text = tables.to_string();
    assert!(!text.contains("zq") && !text.contains("8231"), "{text}");
}

#[test]
fn fields_and_headers_tell_the_actions_of_a_route_apart() {
    let overridden =
        |method| with_headers(post("/door", &json!({})), &[("X-HTTP-Method-Override", method)]);
    let tables = draft(&[
        form_post("/cart", "intent=add&item=1", "/"),
        form_post("/cart", "intent=remove&item=1", "/"),
        post("/rpc", &json!({ "method": "deposit", "params": [5] })),
        post("/rpc", &json!({ "method": "withdraw", "params": [5] })),
        post("/todo", &json!({ "done": true })),
        post("/todo", &json!({ "done": false })),
        post("/todo", &json!({ "title": "tea" })),
        overridden("PUT"),
        overridden("DELETE"),
    ]);

    let names = "post_cart_add post_cart_remove post_door_delete post_door_put post_rpc_deposit \
                 post_rpc_withdraw post_todo post_todo_2 post_todo_3";
    assert_eq!(operation_names(&tables).join(" "), names);
}

#[test]
fn a_rejected_form_does_not_stand_for_its_action() {
    let mut rejected = form_post("/notes", "title=", "");
    rejected["response"] = json!({ "status": 200, "content": { "mimeType": "text/html" } });
    let (tables, notes) = draft_with_notes(&[rejected, form_post("/notes", "title=tea", "/")]);

    assert_eq!(tables["http"]["post_notes"]["form"], json!({ "title": "tea" }));
    assert!(notes.contains("POST /notes (the form came back)"), "{notes}");
}

#[test]
fn the_notes_list_every_request_that_was_left_out() {
    let unrecorded = entry("PUT /avatar", 200, "", "");
    let (_, notes) = draft_with_notes(&[
        post("/basket", &json!({ "item": 1 })),
        post("/login", &json!({ "user": "alice", "password": PASSWORD })),
        post("/orders", &json!({ "item": 1 })),
        post("/orders", &json!({ "item": 2 })),
        entry(&format!("DELETE /users/alice/invites/{TOKEN}"), 403, "", ""),
        post("/settings", &json!({ "password": "other horse" })),
        text_post("/import", "text/csv", "a,b"),
        with_headers(unrecorded, &[("Content-Length", "90000")]),
        entry("GET wss://shop.test/live", 101, "", ""),
        entry("PROPFIND /files", 207, "", ""),
        entry("GET /site.css", 200, "text/css", ""),
        entry("GET /two words", 200, "", ""),
        form_post("/logout", "", "/"),
    ]);

    for part in [
        "before the login: POST /basket.",
        "other values: POST /orders.",
        "redirected: DELETE /users/*/invites/* (403).",
        "with a password: POST /settings.",
        "nor JSON: POST /import, PUT /avatar.",
        "GET /live, PROPFIND /files.",
        "1 request for static files",
        "1 request with an invalid URL",
        "login pages: POST /logout.",
    ] {
        assert!(notes.contains(part), "{part} is not in {notes}");
    }
}

#[test]
fn the_actions_beyond_the_limit_are_named() {
    let route = |number| post(&format!("/route{number}"), &json!({}));
    let mut entries = Vec::from_iter((0..OPERATIONS_MAX).map(route));
    entries.push(post("/last", &json!({})));
    let (tables, notes) = draft_with_notes(&entries);

    assert_eq!(operation_names(&tables).len(), OPERATIONS_MAX);
    assert!(notes.contains("after the first 50: POST /last."), "{notes}");
}
