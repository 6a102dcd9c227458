//! Untrusted text from nodes and clients is displayed but never interpreted.

use base64::Engine;
use roxmltree::{Document, ParsingOptions};
use sha2::{Digest, Sha256};
use squall_history::Kind;
use squall_view::PICTURES;

use crate::sample::{build_history, build_trace, draw};

/// A string that closes an attribute, a tag, a comment and a script, sends a terminal escape,
/// reverses the text direction and is invalid XML.
const HOSTILE: &str = "\"'><script>alert(1)</script><img src=x onerror=alert(1)>]]>--&amp;\
                       \u{0}\u{1b}[2J\u{202e}\u{2066}\u{ffff}é🌩";

/// The hostile string as it must be displayed.
const DISPLAYED: &str = "\"'><script>alert(1)</script><img src=x onerror=alert(1)>]]>--&amp;\
                    \\u{0}\\u{1b}[2J\\u{202e}\\u{2066}\\u{ffff}é🌩";

/// The elements that a diagram may contain.
const ALLOWED_ELEMENTS: &[&str] = &[
    "svg", "title", "style", "defs", "marker", "polygon", "rect", "text", "line", "path", "g",
    "html", "head", "meta", "body", "h1", "p", "header", "main", "strong",
];

#[test]
fn hostile_text_is_escaped_in_every_diagram() {
    let word = serde_json::to_string(HOSTILE).unwrap();
    let asked = [(0, HOSTILE, word.as_str(), [1, 900], Kind::Info)];
    let targets = format!(r#""a":"nemesis","targets":{{"nodes":[{word}]}}"#);
    let trace = build_trace(&[
        format!(r#""t":0,"k":"fault","id":1,"do":"begin","what":{word},{targets}"#),
        format!(r#""t":0,"k":"send","a":{word},"to":"n0","name":{word},"body":[{word}]"#),
        format!(r#""t":5,"k":"lost","a":"n0","of":1,"why":{word}"#),
    ]);
    for picture in PICTURES {
        let bytes = draw(picture.file, &build_history(&asked), &trace);
        if picture.file.ends_with(".png") {
            continue;
        }
        let text = String::from_utf8(bytes).unwrap();
        let options = ParsingOptions { allow_dtd: true, ..ParsingOptions::default() };
        let document = Document::parse_with_options(&text, options)
            .unwrap_or_else(|error| panic!("{}: {error}", picture.file));
        for element in document.descendants().filter(roxmltree::Node::is_element) {
            let name = element.tag_name().name();
            assert!(ALLOWED_ELEMENTS.contains(&name), "{} has a {name}", picture.file);
            for attribute in element.attributes() {
                let name = attribute.name();
                assert!(!name.starts_with("on") && name != "href", "{}: {name}", picture.file);
            }
        }
        let mut texts = document.descendants().filter_map(|node| node.text());
        assert!(texts.any(|text| text.contains(DISPLAYED)), "{} hides it: {text}", picture.file);
    }
}

#[test]
fn the_timeline_allows_its_own_style_and_nothing_else() {
    let page =
        String::from_utf8(draw("timeline.html", &build_history(&[]), &build_trace(&[]))).unwrap();
    let (_, rest) = page.split_once("<style>").unwrap();
    let (style, _) = rest.split_once("</style>").unwrap();
    let hash = base64::prelude::BASE64_STANDARD.encode(Sha256::digest(style));
    let policy = format!("content=\"default-src 'none'; style-src 'sha256-{hash}'\"");
    assert!(page.contains(&policy), "the page must say {policy}");
    assert!(!page.contains("style="), "a style in an attribute is not allowed, and does nothing");
}
