//! `squall learn check`: awards stars to a program, explains the first failure and gives a hint.

use std::env;
use std::path::{Path, PathBuf};

use clap::Parser;
use serde_json::json;
use squall_check::Verdict;
use squall_workbench::{Judged, Word, figure};

use crate::cli::LessonArgs;
use crate::course::{LessonMetadata, Star};
use crate::map::stars_of;
use crate::new;
use crate::place::Place;
use crate::progress::{DONE, Progress};
use crate::watch::newest;
use crate::{questions, storm};
use squall_commands::cli::{Cli, TestArgs, Verb};
use squall_commands::test::{Decisive, report};
use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::{Paint, Status, paragraph, plain, say};
use squall_terminal::stop;

/// The star and seed that failed last, which are tried first next time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LastFailure {
    star: usize,
    seed: u64,
}

/// Maximum number of findings shown for a star that the program earned anyway.
const FINDINGS_MAX: usize = 3;

/// Checks a lesson's program once.
pub(crate) fn run(args: &LessonArgs) -> Result<u8, Failure> {
    let place = Place::find(args.lesson.as_deref())?;
    let facts = place.lesson.facts();
    if facts.star.is_empty() {
        return questions::ask(&place, &facts);
    }
    Grader { place: &place, facts: &facts, args }.judge(&mut None, false)
}

/// Awards stars to a lesson's program.
pub(crate) struct Grader<'a> {
    pub(crate) place: &'a Place,
    pub(crate) facts: &'a LessonMetadata,
    pub(crate) args: &'a LessonArgs,
}

impl Grader<'_> {
    /// Tries each star in turn until one fails. Returns 0 if the lesson is complete, and otherwise
    /// the failed test's exit code. If a watched directory changes, the verdict is discarded,
    /// because nodes that started later ran a different program.
    pub(crate) fn judge(
        &self,
        suspect: &mut Option<LastFailure>,
        is_watched: bool,
    ) -> Result<u8, Failure> {
        let main = self.main()?;
        // Runs are saved in the lesson's directory.
        env::set_current_dir(&self.place.folder)?;
        if !self.args.json {
            let title = self.place.lesson.text.lines().next().unwrap_or_default();
            let name = main.file_name().unwrap_or_default().to_string_lossy();
            let title = Paint::stdout().bold(title.trim_start_matches("# "));
            say(&format!("{title}  {name}\n"))?;
        }
        let program = new::build(&main)?;
        let seen = is_watched.then(|| newest(&self.place.folder));
        let is_outdated = || seen.is_some_and(|seen| seen != newest(&self.place.folder));
        // Start with the star that failed last time.
        let first = *suspect;
        let (mut held, mut missed) = (vec![false; self.facts.star.len()], None);
        let mut is_storm_missed = false;
        for at in self.order(first) {
            let star = &self.facts.star[at];
            let mut status = Status::new();
            status.set(&format!("{} {} …", "★".repeat(at + 1), star.title));
            let seed = first.filter(|it| it.star == at).map(|it| it.seed);
            let decisive = star.judge(self.facts, &program, seed)?;
            status.clear();
            if is_outdated() {
                return Ok(INTERRUPTED);
            }
            say(&self.line(Some(at), &decisive))?;
            held[at] = decisive.judged.word == Word::Held;
            if !held[at] || stop::is_asked() {
                *suspect = Some(LastFailure { star: at, seed: decisive.plan.seed });
                missed = Some(decisive);
                break;
            }
            *suspect = None;
            let Some(storm) = self.storm_after(at, &program)? else { continue };
            if is_outdated() {
                return Ok(INTERRUPTED);
            }
            say(&self.line(None, &storm))?;
            if storm.judged.word != Word::Held {
                (missed, is_storm_missed) = (Some(storm), true);
                break;
            }
        }
        let stars = held.iter().take_while(|is_held| **is_held).count();
        let exit = self.finish(u8::try_from(stars).unwrap_or(u8::MAX), missed.as_ref())?;
        if is_storm_missed && !self.args.json {
            say("  The third star requires surviving your own faults (or deleting storm.json).")?;
        }
        Ok(exit)
    }

    /// Runs the learner's saved faults, if there are any and star `at` completes the lesson.
    fn storm_after(&self, at: usize, program: &Path) -> Result<Option<Decisive>, Failure> {
        if at + 1 != usize::from(DONE) || self.args.star.is_some() {
            return Ok(None);
        }
        let Some(plan) = storm::kept(&self.place.folder, program)? else { return Ok(None) };
        let first = &self.facts.star[0];
        Decisive::of_plan(&first.test(&first.flags, self.facts, program)?, &plan).map(Some)
    }

    /// Returns the program's path, made absolute because the current directory will change.
    fn main(&self) -> Result<PathBuf, Failure> {
        if let Some(program) = &self.args.bin {
            return Ok(std::path::absolute(program)?);
        }
        let (number, folder) = (self.place.lesson.number(), &self.place.folder);
        new::main_in(folder).ok_or_else(|| {
            Failure::no_input(format!(
                "no program for lesson {number} in {}: create one with squall learn start \
                 {number}, or specify yours with --bin FILE",
                folder.display()
            ))
        })
    }

    /// Returns the indices of the stars to try, in order.
    fn order(&self, first: Option<LastFailure>) -> Vec<usize> {
        if let Some(only) = self.args.star {
            return vec![usize::from(only) - 1];
        }
        let first = first.map(|it| it.star);
        let others = (0..self.facts.star.len()).filter(|at| Some(*at) != first);
        first.into_iter().chain(others).collect()
    }

    /// Formats the result of the star at index `at`, or of the learner's saved faults if it is
    /// `None`.
    fn line(&self, at: Option<usize>, decisive: &Decisive) -> String {
        let judged = &decisive.judged;
        if self.args.json {
            return json!({
                "v": 1, "type": if at.is_some() { "star" } else { "storm" },
                "star": at.map(|at| at + 1), "verdict": judged.word.as_str(),
                "seed": format!("0x{:x}", decisive.plan.seed), "signs": signs(judged),
                "hint": hint(self.facts, judged), "msgs-per-op": cost(judged),
            })
            .to_string();
        }
        let paint = Paint::stdout();
        let word = match judged.word {
            Word::Held => paint.good("✓ held"),
            Word::Broken => paint.bad("✗ broken"),
            Word::NodeError => paint.bad("! node error"),
            Word::Unknown | Word::NotExercised => {
                paint.doubtful(&format!("? {}", judged.word.as_str()))
            }
        };
        let cost = cost(judged).filter(|cost| judged.word == Word::Held && *cost > 0.0);
        let digits = |cost: f64| if cost < 0.1 { 3 } else { 1 };
        let cost = cost.map(|cost| format!("  {cost:.*} messages per request", digits(cost)));
        let mut cost = cost.unwrap_or_default();
        if decisive.has_tried_one_of_many() {
            cost.push_str("  in real time, one seed only");
        }
        let (stars, cost) = ("★".repeat(at.map_or(0, |at| at + 1)), paint.faint(&cost));
        let title = at.map_or("Your own faults", |at| &self.facts.star[at].title);
        let mut text = format!("  {stars:<4} {title:<36} {word}{cost}");
        // A program can earn a star and still have findings.
        let findings = judged.findings.iter().filter(|_| judged.word == Word::Held);
        for (finding, _) in findings.take(FINDINGS_MAX) {
            text.push_str(&format!(
                "\n       {} {}",
                paint.doubtful("!"),
                plain(&finding.to_string())
            ));
        }
        text
    }

    /// Saves the stars and prints the next steps.
    fn finish(&self, stars: u8, missed: Option<&Decisive>) -> Result<u8, Failure> {
        let mut progress = Progress::read(&self.place.home)?;
        if progress.reach(self.place.lesson, stars) {
            progress.write()?;
        }
        let is_done = stars >= DONE;
        let exit = missed.filter(|_| !is_done).map_or(0, |missed| missed.judged.word.exit());
        if self.args.json {
            let name = self.place.lesson.name;
            let line = json!({
                "v": 1, "type": "lesson", "lesson": name, "stars": stars, "exit": exit,
            });
            return say(&line.to_string()).map(|()| exit);
        }
        let mut text = missed.map_or_else(String::new, |missed| self.explained(missed));
        if is_done {
            let (reached, number) = (stars_of(stars), self.place.lesson.number());
            text.push_str(&format!(
                "\n  {reached} Lesson complete. Next: squall learn\n  Compare with a sample \
                 solution: squall learn solution {number}\n"
            ));
        }
        say(&text).map(|()| exit)
    }

    /// Explains why a star was missed, and adds the lesson's hint.
    fn explained(&self, missed: &Decisive) -> String {
        let mut text = String::from("\n");
        // The clock is irrelevant for a program that does not even start.
        let matters = missed.judged.word == Word::Broken && !self.facts.without_library;
        if let Some(why) = missed.why_real.as_ref().filter(|_| matters) {
            let why = format!(
                "This test ran in real time: {why}. A program that waits only with node.after and \
                 node.every is checked in seconds, and does not miss messages while it waits."
            );
            paragraph(2, &why, &mut text);
            text.push('\n');
        }
        text.push_str(&report::reasons(&missed.shown()));
        if let Some(hint) = hint(self.facts, &missed.judged) {
            paragraph(2, &format!("Hint: {hint}"), &mut text);
            text.push('\n');
        }
        text + "  see it      squall view latest\n"
    }
}

/// Returns the number of messages between nodes per request.
fn cost(judged: &Judged) -> Option<f64> {
    figure(&judged.results, "msgs-per-op")?.parse().ok()
}

/// The default hint for an uncaught exception, shared by all lessons.
const FAILED: &str = "A function in your program failed with an error. The lines marked ! show \
     why, and the node's log in store/latest/node-logs shows where.";

/// Returns the lesson's hint for the first problem that has one, preferring a hint specific to a
/// fault that occurred.
fn hint<'f>(facts: &'f LessonMetadata, judged: &Judged) -> Option<&'f str> {
    let of = |name: &String| {
        let mut faults = judged.faults.keys();
        let after = faults.find_map(|it| facts.hints.get(&format!("{name} after {it}")));
        let own = after.or_else(|| facts.hints.get(name)).map(String::as_str);
        own.or_else(|| (name == "SQ12").then_some(FAILED))
    };
    signs(judged).iter().find_map(of)
}

/// Returns the names of a run's problems, with node findings before the anomalies that clients
/// observed.
fn signs(judged: &Judged) -> Vec<String> {
    let codes = judged.findings.iter().map(|(finding, _)| finding.code.to_owned());
    let outcomes = judged.promises.iter().filter(|(_, it)| it.verdict == Verdict::Broken);
    let anomalies = outcomes.flat_map(|(_, outcome)| &outcome.anomalies);
    let classes = anomalies.filter(|it| !it.is_allowed).map(|it| it.class.name.to_owned());
    let asserted = judged.asserted.iter().filter(|it| it.verdict == Verdict::Broken);
    let is_end = |c: char| "<>=".contains(c);
    let figures = asserted.map(|it| it.text.split(is_end).next().unwrap_or_default().to_owned());
    codes.chain(classes).chain(figures).collect()
}

impl Star {
    /// Returns the first of the star's runs that does not hold, or else its main run.
    fn judge(
        &self,
        facts: &LessonMetadata,
        program: &Path,
        seed: Option<u64>,
    ) -> Result<Decisive, Failure> {
        let main = Decisive::find(&self.test(&self.flags, facts, program)?, seed)?;
        if main.judged.word == Word::Held {
            for flags in self.also.iter().take_while(|_| !stop::is_asked()) {
                let further = Decisive::find(&self.test(flags, facts, program)?, seed)?;
                if further.judged.word != Word::Held {
                    return Ok(further);
                }
            }
        }
        Ok(main)
    }

    /// Parses the flags of one run as if they had been typed.
    fn test(
        &self,
        flags: &str,
        facts: &LessonMetadata,
        program: &Path,
    ) -> Result<TestArgs, Failure> {
        let workload = self.workload.as_deref().unwrap_or(&facts.workload);
        let program = program.to_string_lossy();
        let words = ["squall", "test", "-w", workload, "--bin", &program];
        let words = words.into_iter().chain(flags.split_whitespace());
        match Cli::try_parse_from(words).map(|cli| cli.verb) {
            Ok(Some(Verb::Test(args))) => Ok(*args),
            other => Err(Failure::usage(format!("{flags}: {other:?}"))),
        }
    }
}
