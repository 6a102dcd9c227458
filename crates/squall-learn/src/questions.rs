//! Lessons without a program, which are completed by answering their questions.

use std::io::{self, BufRead};

use crate::course::{LessonMetadata, Question};
use crate::location::LessonLocation;
use crate::progress::{Progress, STARS_MAX};
use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, print_stdout, write_paragraph};

/// Asks the questions in order, repeating each until it is answered correctly.
pub(crate) fn run_quiz(place: &LessonLocation, facts: &LessonMetadata) -> Result<u8, Failure> {
    let mut answers = io::stdin().lock().lines();
    for (at, question) in facts.question.iter().enumerate() {
        let mut text = String::new();
        let (number, count) = (at + 1, facts.question.len());
        write_paragraph(0, &format!("{number} of {count}. {}", question.ask), &mut text);
        print_stdout(&text)?;
        loop {
            let Some(answer) = answers.next().transpose()? else {
                print_stdout("Answer all questions to complete the lesson.")?;
                return Ok(1);
            };
            if question.is_correct_answer(&answer) {
                break;
            }
            print_stdout(&question.wrong_answer_feedback(&answer))?;
            print_stdout(&text)?;
        }
        let paint = Painter::stdout();
        let proof = paint.code(&question.command);
        print_stdout(&format!("{} Correct. See for yourself: {proof}\n", paint.success("✓")))?;
    }
    let mut progress = Progress::read(&place.course_dir)?;
    if progress.record_stars(place.lesson, STARS_MAX) {
        progress.write()?;
    }
    print_stdout("Lesson complete. Next: squall learn next")?;
    Ok(0)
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

    fn wrong_answer_feedback(&self, answer: &str) -> String {
        let mut text = String::new();
        if answer.trim().is_empty() {
            return "Type your answer.".to_owned();
        }
        let mark = Painter::stdout().failure("✗");
        write_paragraph(
            2,
            &format!("No. {} To check, run: {}", self.wrong, self.command),
            &mut text,
        );
        format!("{mark}{}", &text[1..])
    }
}
