//! Reports an error in a rule's script as a malformed message from the program.

use mlua::{BString, Function, Lua, Result, Table, Value};

use super::values::to_text;
use crate::course::is_overridden;

/// It replaces the rule's hint, because the rule itself has not been decided.
pub(super) const HINT: &str = "Compare that message with the lesson's description. Does it have \
     every field, under the same name and with a value of the same type?";
/// A longer message is truncated.
const MESSAGE_CHARS_MAX: usize = 300;

/// Returns the text of the failure. Only the author of a lesson also gets Lua's own error.
pub(super) fn explain(lua: &Lua, error: &Value) -> Result<String> {
    let explain: Function = lua.globals().get::<Table>("malformed")?.get("explain")?;
    let (sentence, message): (BString, Option<Table>) = explain.call(error)?;
    let mut text = sentence.to_string();

    if let Some(body) = message.and_then(|it| to_text(&it.get::<Value>("body").ok()?).ok()) {
        let shown: String = body.chars().take(MESSAGE_CHARS_MAX).collect();
        let ellipsis = if shown.len() < body.len() { "…" } else { "" };
        text.push_str(&format!(" The program sent {shown}{ellipsis}"));
    }
    if is_overridden() {
        let error = error.to_string()?;
        text.push_str(&format!(" ({})", error.lines().next().unwrap_or_default()));
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use crate::rules::{script, values};

    /// Returns the explanation if `code` fails on a message with this body.
    fn explain(code: &str, body: &Json) -> Option<String> {
        let lua = script::new_interpreter("rules.lua").unwrap();
        lua.globals().set("body", values::to_lua(&lua, body).unwrap()).unwrap();
        let code = format!(
            "malformed.remember {{ body = body }}\n\
             local _, problem = pcall(function()\n{code}\nend)\nreturn problem\n"
        );
        let error = script::run(&lua, ("rules.lua", &code)).unwrap();
        (!error.is_nil()).then(|| super::explain(&lua, &error).unwrap())
    }

    #[test]
    fn a_malformed_field_is_named_instead_of_a_lua_error() {
        let uses = [
            "local _ = body.term + 1",
            "local _ = 1 < body.term",
            "local _ = #body.term",
            "local _ = body.term .. ''",
            "local _ = body.term[1]",
            "math.max(body.term, 1)",
            "local items = body.term\nipairs(items)",
        ];
        let values = [json!(null), json!(true), json!(1), json!("é"), json!([[]]), json!({})];
        let mut bodies = values.map(|it| json!({ "type": "vote", "term": it, "to": it })).to_vec();
        bodies.push(json!({ "type": "vote" }));

        for code in uses {
            let texts = Vec::from_iter(bodies.iter().filter_map(|body| explain(code, body)));
            assert!(texts.len() >= 4, "{code}: {texts:?}");
            for text in texts {
                assert!(text.starts_with("The test cannot read a \"vote\" message: "), "{text}");
                assert!(text.contains("field \"term\"") && !text.contains(".lua"), "{text}");
            }
        }
    }

    #[test]
    fn the_latest_message_is_shown_if_the_field_is_unknown() {
        let text = explain("error('internal')", &json!({ "type": "vote" })).unwrap();
        assert!(text.ends_with(r#"The program sent {"type":"vote"}"#), "{text}");
        assert!(!text.contains("internal"), "{text}");
    }
}
