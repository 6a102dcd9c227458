//! A browser's recording has other hosts, and Safari's lacks some requests.

use serde_json::{Value, json};

use super::{PASSWORD, draft_with_notes, entry, form_post, post, with_headers};

const LOGIN: &str = "username=alice&password=c0rrect+horse%26";
const LOGIN_PAGE: &str = "<form method=POST><input name=username><input name=password></form>";

fn page(url: &str, html: &str) -> Value {
    entry(&format!("GET {url}"), 200, "text/html", html)
}

/// Returns Safari's entry for a form that redirected to this page.
fn merged(form: &str, url: &str, html: &str) -> Value {
    let mut merged = page(url, html);
    merged["request"]["postData"] =
        json!({ "mimeType": "application/x-www-form-urlencoded", "text": form });
    merged
}

#[track_caller]
fn assert_is_for_the_shop(entries: &[Value]) {
    let (_, notes) = draft_with_notes(entries);
    assert!(notes.contains(" for shop.test."), "{notes}");
}

#[test]
fn safaris_redirected_forms_are_recovered_from_their_pages() {
    let list = "<form action=/search><input name=title></form>\
        <form method=post action=1/name><input type=hidden name=v value=1><input name=title></form>\
        <form method=post action=../add><input name=title></form>";
    let (tables, notes) = draft_with_notes(&[
        page("/door", LOGIN_PAGE),
        merged(LOGIN, "/books/mine/", list),
        merged("title=Emma", "/books/12", "Emma"),
    ]);

    assert_eq!(tables["browser"]["login"][0]["ask"], "POST /door");
    let add = &tables["http"]["post_books_add"];
    assert_eq!(add["ask"], "POST /books/add");
    assert_eq!(add["form"], json!({ "title": "Emma" }));
    assert!(add["302"]["id"].is_object() && add["302"] == add["303"], "{add}");
    assert_eq!(tables["http"]["get_books"], json!({ "ask": "GET /books/{book_id}", "200": {} }));
    assert!(notes.contains("recorded pages: POST /books/add, POST /door."), "{notes}");
}

#[test]
fn safari_is_named_if_a_form_cannot_be_recovered() {
    let two = "<form method=post action=/a><input name=n></form>\
               <form method=post action=/b><input name=n></form>";
    let (tables, notes) =
        draft_with_notes(&[merged(LOGIN, "/home", two), merged("n=1", "/thanks", "")]);

    assert_eq!(tables["browser"], json!({}));
    assert_eq!(tables["http"]["get_thanks"], json!({ "ask": "GET /thanks", "200": {} }));
    assert!(notes.contains("Safari") && notes.contains("led to: /home, /thanks."), "{notes}");
    assert!(!notes.contains("record it too"), "{notes}");
}

#[test]
fn an_embedded_frame_is_not_the_application() {
    let frame = page("https://chat.example/frame", "");
    let cart = post("/cart", &json!({}));
    assert_is_for_the_shop(&[frame.clone(), cart.clone()]);

    // Only the headers show that the busier site is the embedded one.
    assert_is_for_the_shop(&[
        with_headers(frame, &[("Sec-Fetch-Dest", "iframe")]),
        post("https://chat.example/open", &json!({})),
        post("https://chat.example/typing", &json!({})),
        cart,
    ]);
}

#[test]
fn trackers_and_identity_providers_are_not_the_application() {
    let referrer = [("Referer", "https://shop.test/")];
    assert_is_for_the_shop(&[
        with_headers(post("https://stats.example/e", &json!({})), &referrer),
        post("https://ads.example/collect", &json!({})),
        page("/", ""),
    ]);
    assert_is_for_the_shop(&[
        page("https://id.example/login", LOGIN_PAGE),
        form_post("https://id.example/login", LOGIN, "https://shop.test/"),
        page("/", ""),
        post("/cart", &json!({})),
    ]);

    // The page has another host than the API, which receives the login.
    assert_is_for_the_shop(&[
        page("https://www.shop.test/", ""),
        post("/login", &json!({ "user": "alice", "password": PASSWORD })),
        post("/cart", &json!({})),
    ]);
}
