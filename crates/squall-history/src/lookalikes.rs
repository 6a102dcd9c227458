//! Detects lookalike characters from word processors and web pages, and other common JSON mistakes.

/// Returns the byte length of a leading non-ASCII space, such as a no-break space, a zero-width
/// space or a byte-order mark.
pub(crate) fn non_ascii_space_len(text: &[u8]) -> Option<usize> {
    match text {
        [0xc2, 0x85 | 0xa0, ..] => Some(2),
        [0xe1, 0x9a, 0x80, ..]
        | [0xe2, 0x80, 0x80..=0x8b | 0xa8 | 0xa9 | 0xaf, ..]
        | [0xe2, 0x81, 0x9f | 0xa0, ..]
        | [0xe3, 0x80, 0x80, ..]
        | [0xef, 0xbb, 0xbf, ..] => Some(3),
        _ => None,
    }
}

/// Returns the offset of a typographic quotation mark in `word`, with an error message.
pub(crate) fn find_typographic_quote(word: &str) -> Option<(usize, &'static str)> {
    const MESSAGE: &str =
        "unexpected typographic quotation mark; replace it with a straight one (\")";
    if word.is_ascii() {
        return None;
    }
    let is_double = |c: char| matches!(c, '\u{201c}'..='\u{201f}' | '«' | '»');
    // A single quote may be an apostrophe, unless it starts the word.
    let is_single = word.starts_with(|c: char| matches!(c, '\u{2018}'..='\u{201b}'));
    let at = if is_single { Some(0) } else { word.find(is_double) };
    at.map(|at| (at, MESSAGE))
}

/// Returns a specific error message if `text` starts with a common JSON mistake.
pub(crate) fn diagnose_json_mistake(text: &str) -> Option<&'static str> {
    const JSON_MISTAKES: [(&str, &str); 9] = [
        ("'", "JSON needs double quotes, not single quotes; in Python, use json.dumps()"),
        ("None", "JSON needs null instead of Python's None; use json.dumps()"),
        ("True", "JSON needs true instead of Python's True; use json.dumps()"),
        ("False", "JSON needs false instead of Python's False; use json.dumps()"),
        ("NaN", "JSON has no NaN; write null or a string"),
        ("Infinity", "JSON has no infinity; write null or a string"),
        ("-Infinity", "JSON has no infinity; write null or a string"),
        ("//", "JSON does not allow comments"),
        ("#", "JSON does not allow comments"),
    ];
    if non_ascii_space_len(text.as_bytes()).is_some() {
        return Some("JSON does not allow non-ASCII whitespace, such as a no-break space");
    }
    if let Some((0, message)) = find_typographic_quote(text.split_ascii_whitespace().next()?) {
        return Some(message);
    }
    JSON_MISTAKES.iter().find(|(prefix, _)| text.starts_with(prefix)).map(|(_, message)| *message)
}
