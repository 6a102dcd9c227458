//! Checked questions: the quiz that completes a lesson without a program, and the diagnosis of a
//! post-mortem, which earns nothing.

use std::io::{self, BufRead};

use serde::{Deserialize, Serialize};

use crate::course::{Lesson, LessonMetadata, Question};
use crate::location::LessonLocation;
use crate::progress::{Progress, STARS_MAX};
use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, print_stdout, write_paragraph};

const DIAGNOSIS_FILE: &str = "diagnosis.toml";

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct DiagnosisFile {
    question: Vec<DiagnosisQuestion>,
}

/// A question about an incident. Exactly one of its options is correct.
#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DiagnosisQuestion {
    ask: String,
    #[serde(rename(deserialize = "option"))]
    options: Vec<DiagnosisOption>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct DiagnosisOption {
    text: String,
    #[serde(default)]
    correct: bool,
    /// The evidence for or against the option.
    explanation: String,
}

/// The response to an answer.
enum Feedback {
    Correct(String),
    Wrong(String),
}

/// Asks the questions in order, repeating each until it is answered correctly.
pub(crate) fn run_quiz(place: &LessonLocation, facts: &LessonMetadata) -> Result<u8, Failure> {
    for (at, question) in facts.question.iter().enumerate() {
        let prompt = format_question(at, facts.question.len(), &question.ask);
        if !ask_until_correct(&prompt, &|answer| question.judge(answer))? {
            print_stdout("Answer all questions to complete the lesson.")?;
            return Ok(1);
        }
    }
    let mut progress = Progress::read(&place.course_dir)?;
    if progress.record_stars(place.lesson, STARS_MAX) {
        progress.write()?;
    }
    print_stdout("Lesson complete. Next: squall learn next")?;
    Ok(0)
}

/// `squall learn LESSON --diagnose`. A question may give away the answers to the earlier ones.
pub(crate) fn run_diagnosis(lesson: &Lesson) -> Result<u8, Failure> {
    let questions = lesson.diagnosis();
    if questions.is_empty() {
        return Err(Failure::usage("--diagnose applies only to a post-mortem"));
    }

    for (at, question) in questions.iter().enumerate() {
        let mut prompt = format_question(at, questions.len(), &question.ask) + "\n";
        for (option, number) in question.options.iter().zip(1..) {
            prompt.push_str(&format_marked(&format!("  {number}"), 3, &option.text));
        }
        prompt.push_str("\nType the number of your answer.");
        if !ask_until_correct(&prompt, &|answer| question.judge(answer))? {
            print_stdout("The diagnosis is not complete.")?;
            return Ok(1);
        }
    }
    print_stdout("Your diagnosis is complete. To test your fix: squall learn check")?;
    Ok(0)
}

/// Returns false if the input ends before a correct answer.
fn ask_until_correct(prompt: &str, judge: &dyn Fn(&str) -> Feedback) -> Result<bool, Failure> {
    print_stdout(prompt)?;
    for answer in io::stdin().lock().lines() {
        match judge(&answer?) {
            Feedback::Correct(text) => return print_stdout(&text).map(|()| true),
            Feedback::Wrong(text) => print_stdout(&text)?,
        }
        print_stdout(prompt)?;
    }
    Ok(false)
}

fn format_question(at: usize, count: usize, ask: &str) -> String {
    let mut text = String::new();
    write_paragraph(0, &format!("{} of {count}. {ask}", at + 1), &mut text);
    text
}

/// Formats a paragraph with a hanging mark, which is `width` columns wide.
fn format_marked(mark: &str, width: usize, paragraph: &str) -> String {
    let mut text = String::new();
    write_paragraph(width + 1, paragraph, &mut text);
    format!("{mark}{}", &text[width..])
}

impl Lesson {
    /// Returns the questions of a post-mortem. Other lessons have none.
    pub(crate) fn diagnosis(&self) -> Vec<DiagnosisQuestion> {
        let Some(text) = self.file(DIAGNOSIS_FILE) else { return Vec::new() };
        toml::from_str::<DiagnosisFile>(text).expect("every diagnosis.toml is tested").question
    }
}

impl DiagnosisQuestion {
    fn judge(&self, answer: &str) -> Feedback {
        let number = answer.trim().trim_end_matches('.').parse::<usize>().ok();
        let Some(option) = number.and_then(|number| self.options.get(number.checked_sub(1)?))
        else {
            return Feedback::Wrong(format!("Choose a number from 1 to {}.\n", self.options.len()));
        };

        let paint = Painter::stdout();
        let explanation = &option.explanation;
        if option.correct {
            let text = format!("Correct. {explanation}");
            Feedback::Correct(format_marked(&paint.success("✓"), 1, &text))
        } else {
            Feedback::Wrong(format_marked(&paint.failure("✗"), 1, &format!("No. {explanation}")))
        }
    }
}

impl Question {
    /// Returns the two answers that end the question, as in "… held or broken?".
    pub(crate) fn choices(&self) -> Option<[&str; 2]> {
        let (start, second) = self.ask.strip_suffix('?')?.rsplit_once(" or ")?;
        Some([start.rsplit(' ').next()?, second])
    }

    pub(crate) fn is_correct_answer(&self, answer: &str) -> bool {
        let answer = answer.trim().trim_end_matches('.').to_lowercase();
        // Also accept the answer's first letter.
        answer == self.answer || (answer.len() == 1 && self.answer.starts_with(&answer))
    }

    fn judge(&self, answer: &str) -> Feedback {
        let paint = Painter::stdout();
        if self.is_correct_answer(answer) {
            let proof = paint.code(&self.command);
            let mark = paint.success("✓");
            Feedback::Correct(format!("{mark} Correct. See for yourself: {proof}\n"))
        } else if answer.trim().is_empty() {
            Feedback::Wrong("Type your answer.".to_owned())
        } else {
            let text = format!("No. {} To check, run: {}", self.wrong, self.command);
            Feedback::Wrong(format_marked(&paint.failure("✗"), 1, &text))
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::course::lessons;

    #[test]
    fn each_post_mortem_offers_a_diagnosis_with_one_correct_option_per_question() {
        for lesson in lessons() {
            let questions = lesson.diagnosis();
            let is_post_mortem = lesson.metadata().title.starts_with("Post-mortem");
            let command = format!("```sh\nsquall learn {} --diagnose\n```", lesson.label());
            assert_eq!(!questions.is_empty(), is_post_mortem, "{}", lesson.name);
            assert_eq!(lesson.text.contains(&command), is_post_mortem, "{}", lesson.name);

            for question in questions {
                let correct = question.options.iter().filter(|option| option.correct);
                assert_eq!(correct.count(), 1, "{}", question.ask);
                assert!(question.options.len() >= 3, "{}", question.ask);
            }
        }
    }
}
