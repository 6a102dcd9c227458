//! The names by which commands and URLs refer to a lesson.

use squall_terminal::exit::Failure;
use squall_terminal::suggestions::{is_typo, nearest};

use super::{HiddenBug, Lesson, lessons, sessions};

/// An error message leaves out any further lessons that match a query.
const SUGGESTIONS_MAX: usize = 4;

impl Lesson {
    /// Finds a lesson by its label (`partitions`), directory (`07-partitions`), number (`7`, `s3`)
    /// or title.
    pub(crate) fn find(query: &str) -> Result<&'static Self, Failure> {
        let query = query.trim().trim_end_matches('/').to_lowercase();
        if let Some(bug) = HiddenBug::find(&query) {
            return Ok(&bug.exercise);
        }

        let number = |prefix| query.trim_start_matches(prefix).parse::<u32>().ok();
        let session_number = number('s').filter(|_| query.starts_with('s'));
        let is_named = |it: &&Self| {
            let number = if it.is_session() { session_number } else { number('l') };
            query == it.name || number == Some(it.number()) || query == it.label()
        };
        // A project's name stands for its first session.
        let is_project = |it: &&Self| it.session.is_some_and(|it| it.project == query);
        let words = hyphenate(&query);

        let all = || lessons().chain(sessions());
        let kind = if session_number.is_some() { "session" } else { "lesson" };
        all()
            .find(is_named)
            .or_else(|| sessions().find(is_project))
            .or_else(|| all().find(|it| it.title_words() == words))
            .ok_or_else(|| unknown_lesson_error(kind, &query))
    }

    /// Returns the name that commands and messages show, such as `partitions` or `raft-election`.
    pub(crate) fn label(&self) -> String {
        match self.session.filter(|_| self.is_session()) {
            Some(session) => format!("{}-{}", session.project, self.topic()),
            None if HiddenBug::find(self.name).is_some() => self.name.to_owned(),
            None => self.topic().to_owned(),
        }
    }

    /// Returns the identifier in saved runs and exported grades, such as `7` or `s3`.
    pub(crate) fn stored_id(&self) -> String {
        if HiddenBug::find(self.name).is_some() {
            return self.name.to_owned();
        }
        format!("{}{}", if self.is_session() { "s" } else { "" }, self.number())
    }

    /// Uses the heading, so that a search need not parse every lesson's metadata.
    fn title_words(&self) -> String {
        hyphenate(self.text.lines().next().unwrap_or_default())
    }
}

/// Turns `Who is online?` into `who-is-online`.
fn hyphenate(text: &str) -> String {
    let words = text.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
    Vec::from_iter(words).join("-").to_lowercase()
}

/// Returns whether a query has the form `2.2`, which older syllabuses and scripts may still use.
fn is_position(query: &str) -> bool {
    let is_number = |text: &str| text.parse::<u32>().is_ok();
    query.split_once('.').is_some_and(|(section, entry)| is_number(section) && is_number(entry))
}

fn unknown_lesson_error(kind: &str, query: &str) -> Failure {
    if is_position(query) {
        return Failure::usage(format!(
            "positions such as {query} no longer select a lesson; use its name, as in squall learn \
             partitions; squall learn --path all lists the names"
        ));
    }

    let all = || lessons().chain(sessions());
    let labels = Vec::from_iter(all().map(Lesson::label));
    let labels = Vec::from_iter(labels.iter().map(String::as_str));

    let words = hyphenate(query);
    let mut similar = Vec::new();
    for (lesson, label) in all().zip(&labels).filter(|_| !words.is_empty()) {
        if label.contains(&words) || lesson.title_words().contains(&words) {
            similar.push(*label);
        }
    }
    if similar.is_empty() && is_typo(&words, &labels) {
        similar.extend(nearest(&words, &labels));
    }
    similar.truncate(SUGGESTIONS_MAX);

    let advice = if similar.is_empty() {
        "squall learn --path all lists the names".to_owned()
    } else {
        format!("did you mean {}?", similar.join(" or "))
    };
    Failure::usage(format!("unknown {kind} {query:?}; {advice}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_label_and_number_opens_its_own_lesson() {
        for lesson in lessons().chain(sessions()) {
            for query in [lesson.label(), lesson.stored_id()] {
                assert_eq!(Lesson::find(&query).unwrap().name, lesson.name);
                assert!(crate::guides::Guide::find(&query).is_none(), "{query}");
            }
        }
    }

    #[test]
    fn a_title_opens_its_lesson_and_a_part_of_it_gets_a_suggestion() {
        for query in ["Consistent hashing", "consistent-hashing"] {
            assert_eq!(Lesson::find(query).unwrap().name, "17-where-keys-live");
        }
        for query in ["hashing", "were-keys-live"] {
            assert!(Lesson::find(query).unwrap_err().text().contains("mean where-keys-live?"));
        }
    }

    #[test]
    fn no_text_or_hint_refers_to_a_lesson_by_number() {
        for lesson in lessons().chain(sessions()) {
            let text = format!("{}{}", lesson.text, lesson.metadata_toml).to_lowercase();
            for prefix in ["lesson ", "lessons ", "squall learn ", "learn start ", "learn check "] {
                let is_number = |rest: &str| rest.starts_with(|c: char| c.is_ascii_digit());
                assert!(!text.split(prefix).skip(1).any(is_number), "{}: {prefix}", lesson.name);
            }
        }
    }
}
