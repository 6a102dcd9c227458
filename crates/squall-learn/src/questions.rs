//! Lessons without a program, which are completed by answering their questions.

use std::io::{self, BufRead};

use crate::course::{LessonMetadata, Question};
use crate::place::Place;
use crate::progress::{Progress, STARS_MAX};
use squall_terminal::exit::Failure;
use squall_terminal::out::{Paint, paragraph, say};

/// Asks the questions in order, repeating each until it is answered correctly.
pub(crate) fn ask(place: &Place, facts: &LessonMetadata) -> Result<u8, Failure> {
    let mut answers = io::stdin().lock().lines();
    for (at, question) in facts.question.iter().enumerate() {
        let mut text = String::new();
        let (number, count) = (at + 1, facts.question.len());
        paragraph(0, &format!("{number} of {count}. {}", question.ask), &mut text);
        say(&text)?;
        loop {
            let Some(answer) = answers.next().transpose()? else {
                say("Answer all questions to complete the lesson.")?;
                return Ok(1);
            };
            if question.is_answered_by(&answer) {
                break;
            }
            say(&question.after_wrong(&answer))?;
        }
        let paint = Paint::stdout();
        let proof = paint.code(&question.command);
        say(&format!("{} Correct. See for yourself: {proof}\n", paint.good("✓")))?;
    }
    let mut progress = Progress::read(&place.home)?;
    if progress.reach(place.lesson, STARS_MAX) {
        progress.write()?;
    }
    say("Lesson complete. Next: squall learn")?;
    Ok(0)
}

impl Question {
    fn is_answered_by(&self, answer: &str) -> bool {
        let answer = answer.trim().trim_end_matches('.').to_lowercase();
        // Also accept the answer's first letter.
        answer == self.answer || (answer.len() == 1 && self.answer.starts_with(&answer))
    }

    fn after_wrong(&self, answer: &str) -> String {
        let mut text = String::new();
        if answer.trim().is_empty() {
            return "Type your answer.".to_owned();
        }
        let mark = Paint::stdout().bad("✗");
        paragraph(2, &format!("No. {} To check, run: {}", self.wrong, self.command), &mut text);
        format!("{mark}{}", &text[1..])
    }
}
