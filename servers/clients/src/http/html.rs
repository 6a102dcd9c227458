//! The parts of an HTML page that a client uses: forms, meta tags and visible text.

use html5gum::{DefaultEmitter, StartTag, Token, Tokenizer};

/// Only this much of a page's text is kept, for error messages.
const TEXT_BYTES_MAX: usize = 8 << 10;
/// The elements whose contents a reader does not see.
const HIDDEN_ELEMENTS: [&[u8]; 3] = [b"script", b"style", b"textarea"];

/// A parsed HTML page.
#[derive(Debug, Default)]
pub struct Page {
    /// The `action` of each form.
    pub(super) actions: Vec<String>,
    /// The controls of all forms.
    pub fields: Vec<Field>,
    /// The `name` and `content` of each meta tag.
    pub metas: Vec<(String, String)>,
    /// The start of the title and the visible text.
    pub(super) text: String,
}

/// A control of a form.
#[derive(Debug)]
pub struct Field {
    /// An index into [`Page::actions`], unless the field is outside all forms.
    pub(super) form: Option<usize>,
    /// The `name`.
    pub name: String,
    /// The `value`.
    pub value: String,
    /// The `type`, in lower case.
    pub kind: String,
}

impl Page {
    /// Parses a page. Like a browser, it accepts any text.
    #[must_use]
    pub fn parse(html: &str) -> Self {
        // Otherwise, markup in the strings of a script would count.
        let mut emitter = DefaultEmitter::default();
        emitter.naively_switch_states(true);

        let mut page = Self::default();
        let mut form = None;
        let mut is_visible = true;
        for Ok(token) in Tokenizer::new_with_emitter(html, emitter) {
            match token {
                Token::StartTag(tag) => {
                    is_visible = !HIDDEN_ELEMENTS.contains(&tag.name.as_slice());
                    page.add_element(&tag, &mut form);
                }
                Token::EndTag(tag) => {
                    is_visible = true;
                    if tag.name.as_slice() == b"form" {
                        form = None;
                    }
                }
                Token::String(text) if is_visible => page.add_text(&text.value),
                _ => {}
            }
        }
        page
    }

    fn add_element(&mut self, tag: &StartTag<()>, form: &mut Option<usize>) {
        let attribute = |name: &str| {
            let value = tag.attributes.get(name.as_bytes());
            value.map_or_else(String::new, |value| String::from_utf8_lossy(&value.value).into())
        };
        match tag.name.as_slice() {
            b"form" => {
                *form = Some(self.actions.len());
                self.actions.push(attribute("action"));
            }
            b"input" | b"select" | b"textarea" | b"button" => self.fields.push(Field {
                form: *form,
                name: attribute("name"),
                value: attribute("value"),
                kind: attribute("type").to_ascii_lowercase(),
            }),
            b"meta" => self.metas.push((attribute("name"), attribute("content"))),
            _ => {}
        }
    }

    fn add_text(&mut self, bytes: &[u8]) {
        for word in String::from_utf8_lossy(bytes).split_whitespace() {
            if self.text.len() >= TEXT_BYTES_MAX {
                return;
            } else if !self.text.is_empty() {
                self.text.push(' ');
            }
            self.text.push_str(word);
        }
    }

    pub(super) fn asks_for_password(&self) -> bool {
        self.fields.iter().any(|field| field.kind == "password")
    }

    /// Returns the hidden fields of the form that a request submits. That is the one whose action
    /// `is_target`, and which has the most of these `names`.
    pub(super) fn hidden_fields(
        &self,
        is_target: &dyn Fn(&str) -> bool,
        names: &[&str],
    ) -> Vec<(String, String)> {
        let fields_of = |form| self.fields.iter().filter(move |field| field.form == Some(form));
        let fit = |form: &usize| {
            let known = fields_of(*form).filter(|field| names.contains(&field.name.as_str()));
            (is_target(&self.actions[*form]), known.count())
        };

        // Among equal forms, `max_by_key` returns the last, which is the first on the page.
        let Some(form) = (0..self.actions.len()).rev().max_by_key(fit) else { return Vec::new() };
        let hidden =
            fields_of(form).filter(|field| field.kind == "hidden" && !field.name.is_empty());
        hidden.map(|field| (field.name.clone(), field.value.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: &str = r#"<!doctype html><title>Shop</title><META name=csrf content='a&amp;b'>
        <script>let html = "<form><input type=password name=x>";</script>
        <!-- <input type=hidden name=old value=0> -->
        <form action=/logout><input type=hidden name=token value=1></form>
        <form action=/buy><input type=HIDDEN name=token value=2><input name=item value=3></form>
        <p>Sold   out</p>"#;

    #[test]
    fn scripts_and_comments_are_not_markup() {
        let page = Page::parse(PAGE);
        assert_eq!(page.metas, [("csrf".to_owned(), "a&b".to_owned())]);
        assert_eq!(page.text, "Shop Sold out");
        assert!(!page.asks_for_password());
    }

    #[test]
    fn a_form_is_chosen_by_its_action_and_then_by_its_fields() {
        let page = Page::parse(PAGE);
        let token = |value: &str| [("token".to_owned(), value.to_owned())];
        assert_eq!(page.hidden_fields(&|action| action == "/logout", &["item"]), token("1"));
        assert_eq!(page.hidden_fields(&|_| false, &["item"]), token("2"));
    }
}
