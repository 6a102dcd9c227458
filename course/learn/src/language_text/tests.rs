use super::*;
use crate::course::{lessons, sessions};

fn text(lesson: &str, language: &str) -> String {
    text_for(Lesson::find(lesson).unwrap(), language)
}

#[test]
fn a_go_reader_is_not_told_about_pythons_disk() {
    let go = text("12", "go");
    assert!(go.contains("squall.OpenLog") && go.contains("```go"));
    for foreign in ["durable_set", "appendFileSync", "```python", "```typescript", "<span"] {
        assert!(!go.contains(foreign), "{foreign}");
    }
}

#[test]
fn names_match_the_starter_but_message_fields_stay() {
    let go = text("11", "go");
    for name in ["`jobOf`", "`node.Now()`", "`lease_ms`", "`dead_letters`"] {
        assert!(go.contains(name), "{name}");
    }
    assert!(text("s9", "typescript").contains("`appendRequest`"));
}

#[test]
fn a_language_without_a_starter_gets_the_python_text() {
    assert_eq!(text("s1", "ruby"), text("s1", "python"));
}

#[test]
fn an_omitted_passage_leaves_no_separator() {
    let source = join_alternatives(
        "Use <span data-language=\"python\">a</span> / <span data-language=\"go rust\">b</span>. \
         <span data-language=\"python\">More.</span>\n",
    );
    assert_eq!(select_passages(&source, "python"), "Use a. More.\n");
    assert_eq!(select_passages(&source, "go"), "Use b.\n");
}

#[test]
fn every_passage_ends_on_its_line_and_names_languages_of_its_lesson() {
    for lesson in lessons().chain(sessions()) {
        for piece in lesson.text.lines().flat_map(|line| line.split(PASSAGE_START).skip(1)) {
            let (languages, rest) = piece.split_once("\">").expect(piece);
            assert!(languages.split(' ').all(|name| lesson.has_starter(name)), "{piece}");
            assert_eq!(rest.matches(PASSAGE_END).count(), 1, "{piece}");
        }
    }
}
