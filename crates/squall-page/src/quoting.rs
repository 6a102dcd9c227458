//! Quoted arguments of commands, as in `set "my key" "" at n1`.
//!
//! A quoted argument is a JSON string, as in the plans of saved runs. Any other quotation mark is
//! ordinary text, so `say lobby she said "hi"` and `{"to": "you"}` need no escaping.

/// The name of an argument that is JSON itself, and therefore keeps its quotation marks.
const JSON_ARGUMENT: &str = "payload";

/// Splits a command at whitespace, except within quoted words. These keep their quotation marks.
pub(crate) fn split_words(command: &str) -> Vec<&str> {
    let mut words = Vec::new();
    let mut rest = command.trim_start();
    while !rest.is_empty() {
        let length = quoted_length(rest).or_else(|| rest.find(char::is_whitespace));
        let (word, after) = rest.split_at(length.unwrap_or(rest.len()));
        words.push(word);
        rest = after.trim_start();
    }
    words
}

/// Returns the text of each argument, for an operation whose arguments have these `names`. A last
/// argument of several words is returned as typed.
#[must_use]
pub fn unquote_arguments(names: &[&str], words: &[String]) -> Vec<String> {
    let single_count = names.len().saturating_sub(usize::from(words.len() > names.len()));
    let texts = words.iter().enumerate().map(|(index, word)| {
        let may_be_quoted = index < single_count && names[index] != JSON_ARGUMENT;
        unquote(word).filter(|_| may_be_quoted).unwrap_or_else(|| word.clone())
    });
    texts.collect()
}

/// Returns the text of a quoted word, or `None` if the word is not one.
pub(crate) fn unquote(word: &str) -> Option<String> {
    serde_json::from_str(word).ok()
}

/// Returns the length in bytes of the quoted word at the start of `text`, if there is one.
fn quoted_length(text: &str) -> Option<usize> {
    let mut strings = serde_json::Deserializer::from_str(text).into_iter::<String>();
    strings.next()?.ok()?;

    let length = strings.byte_offset();
    text[length..].chars().next().is_none_or(char::is_whitespace).then_some(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arguments(names: &[&str], typed: &str) -> Vec<String> {
        let words: Vec<_> = split_words(typed).into_iter().map(str::to_owned).collect();
        unquote_arguments(names, &words)
    }

    #[test]
    fn any_text_can_be_a_key_or_a_value() {
        for text in ["my key", "", " two  spaces ", "\"", "\"7\"", "a\\b", "at", "größe 😀", "a\nb"]
        {
            let quoted = serde_json::json!(text);
            assert_eq!(arguments(&["key", "value"], &format!("{quoted} {quoted}")), [text, text]);
        }
    }

    #[test]
    fn other_quotation_marks_are_text() {
        for text in [r#"she said "hi""#, r#""hi" she said"#, "it's", r#"5" disk"#, r#""open"#] {
            assert_eq!(arguments(&["room", "text"], &format!("lobby {text}"))[1..].join(" "), text);
        }
        for json in [r#"{ "to" : "a  b" }"#, r#""7""#] {
            let words = arguments(&["type", "payload"], &format!("email {json}"));
            assert_eq!(words[1..].join(" "), json);
        }
    }
}
