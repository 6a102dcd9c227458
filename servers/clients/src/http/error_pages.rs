//! Reduces an HTML error page to the words that tell its reader what went wrong.

use html5gum::{DefaultEmitter, Token, Tokenizer};

use super::reply::Reply;

/// Only this many tokens of a page are read. Its title and its message come early.
const TOKENS_MAX: usize = 500;

/// Returns the title and the message of a page, or `None` if the response is not one.
pub(super) fn summarize_page(reply: &Reply) -> Option<String> {
    let (page, text) = reply.page().zip(reply.body.as_str())?;
    let title = first_text_in(b"title", text).or_else(|| first_text_in(b"h1", text));
    let Some(title) = title else { return Some(page.text.clone()) };

    // Django and Express put an exception in a `pre`. The paragraphs of a 5xx page only apologize.
    let paragraph = || first_text_in(b"p", text).filter(|_| reply.status < 500);
    Some(match first_text_in(b"pre", text).or_else(paragraph) {
        Some(message) if title == "Error" => message,
        Some(message) if message != title => format!("{title}: {message}"),
        _ => title,
    })
}

/// Returns the first line of text in the first element with this name, unless that is empty.
fn first_text_in(name: &[u8], page: &str) -> Option<String> {
    let mut emitter = DefaultEmitter::<()>::default();
    emitter.naively_switch_states(true);
    let mut tokens = Tokenizer::new_with_emitter(page, emitter).flatten().take(TOKENS_MAX);
    tokens.find(|token| matches!(token, Token::StartTag(tag) if tag.name.as_slice() == name))?;

    let mut text = String::new();
    for token in tokens {
        match token {
            Token::String(part) => text.push_str(&String::from_utf8_lossy(&part)),
            Token::StartTag(tag) if tag.name.as_slice() == b"br" => break,
            Token::EndTag(tag) if tag.name.as_slice() == name => break,
            _ => {}
        }
    }

    // Line breaks matter only in preformatted text.
    let text = if name == b"pre" { text.trim().lines().next()? } else { &text };
    Some(Vec::from_iter(text.split_whitespace()).join(" ")).filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use hyper::Response;

    use super::*;

    fn summarize(status: u16, body: &str) -> Option<String> {
        summarize_page(&Reply::new(Response::builder().status(status).body(body.into()).unwrap()))
    }

    #[test]
    fn an_error_page_is_reduced_to_its_title_and_its_message() {
        let debug = "<!doctype html><title>KeyError\n  at /a</title><style>p > b {}</style>\
                     <pre>&#x27;id&#x27;\nmore</pre>";
        assert_eq!(summarize(500, debug).unwrap(), "KeyError at /a: 'id'");
        let stack = "<title>Error</title><pre>TypeError: x<br> &nbsp;at f (a.js:1:2)</pre>";
        assert_eq!(summarize(500, stack).unwrap(), "TypeError: x");

        let plain = "<h1>No</h1><p>Bad <b>token</b></p>";
        assert_eq!(summarize(500, plain).unwrap(), "No");
        assert_eq!(summarize(403, plain).unwrap(), "No: Bad token");
        assert_eq!(summarize(500, "a < b"), None);
    }
}
