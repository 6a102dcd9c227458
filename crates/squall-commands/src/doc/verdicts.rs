//! Looks up verdicts and finding codes in the manual, where each has a section.

/// The name of the whole page.
pub(super) const TOPIC: &str = "verdicts";
const PAGE: &str = include_str!("../../../../docs/verdicts.md");

/// Returns each section with its name, such as `node-error` or `SQ09`.
fn sections() -> impl Iterator<Item = (String, &'static str)> {
    PAGE.split("\n### ").skip(1).map(|rest| {
        let text = rest.split("\n## ").next().unwrap_or(rest).trim();
        (text.split([':', '\n']).next().unwrap_or(text).replace(' ', "-"), text)
    })
}

pub(super) fn names() -> impl Iterator<Item = String> {
    sections().map(|(name, _)| name)
}

/// Returns the section for a verdict or a code, in any case.
pub(super) fn explain(word: &str) -> Option<String> {
    if word == TOPIC {
        return Some(PAGE.to_owned());
    }
    let word = word.replace([' ', '_'], "-");
    let (_, text) = sections().find(|(name, _)| name.eq_ignore_ascii_case(&word))?;
    Some(format!("## {text}"))
}
