//! `squall learn`: lists the lessons, the learner's progress and the next step.

use crate::course::{Lesson, LessonMetadata, PARTS, Part, lessons};
use crate::here;
use crate::place::home_of;
use crate::progress::{Progress, STARS_MAX};
use squall_terminal::exit::Failure;
use squall_terminal::names::unknown;
use squall_terminal::out::{Paint, paragraph, say};

/// A learning path: a selection of lessons in a particular order.
struct Path {
    name: &'static str,
    about: &'static str,
    steps: &'static [Step],
}

/// One step of a path: its lesson numbers and an optional test command.
struct Step {
    title: &'static str,
    lessons: &'static [u32],
    command: &'static str,
}

const fn step(title: &'static str, lessons: &'static [u32]) -> Step {
    Step { title, lessons, command: "" }
}

const fn challenge(title: &'static str, lessons: &'static [u32], command: &'static str) -> Step {
    Step { title, lessons, command }
}

const PATHS: &[Path] = &[
    Path {
        name: "glomers",
        about: "The challenges from https://fly.io/dist-sys in order, with their commands. BIN is \
             your program.",
        steps: &[
            challenge("Challenge 1", &[1], "-w echo --bin BIN --node-count 1 --time-limit 10"),
            challenge(
                "Challenge 2",
                &[5],
                "-w unique-ids --bin BIN --time-limit 30 --rate 1000 --node-count 3 --availability \
                 total --nemesis partition",
            ),
            challenge(
                "Challenge 3b",
                &[6],
                "-w broadcast --bin BIN --node-count 5 --time-limit 20 --rate 10",
            ),
            challenge(
                "Challenge 3c",
                &[7],
                "-w broadcast --bin BIN --node-count 5 --time-limit 20 --rate 10 --nemesis \
                 partition",
            ),
            challenge(
                "Challenges 3d and 3e",
                &[8],
                "-w broadcast --bin BIN --node-count 25 --time-limit 20 --rate 100 --latency 100",
            ),
            challenge(
                "Challenge 4",
                &[10],
                "-w g-counter --bin BIN --node-count 3 --rate 100 --time-limit 20 --nemesis \
                 partition",
            ),
            challenge(
                "Challenges 5a to 5c",
                &[13],
                "-w kafka --bin BIN --node-count 2 --concurrency 2n --time-limit 20 --rate 1000",
            ),
            challenge(
                "Challenges 6a to 6c",
                &[26],
                "-w txn-rw-register --bin BIN --node-count 2 --concurrency 2n --time-limit 20 \
                 --rate 1000 --consistency-models read-committed --availability total --nemesis \
                 partition",
            ),
        ],
    },
    Path {
        name: "systems",
        about: "A queue, a store, a chat server and consensus, in 90-minute sessions.",
        steps: &[
            step("Preparation", &[0, 1, 2]),
            step("Sessions 1 and 2: a queue", &[11, 12]),
            step("Sessions 3 to 5: a store", &[14, 15, 16, 17]),
            step("Sessions 6 and 7: a chat server", &[19, 20]),
            step("Sessions 8 to 10: consensus", &[22, 23, 24, 25]),
        ],
    },
    Path {
        name: "weekend",
        about: "A short, hands-on introduction.",
        steps: &[step("Saturday", &[0, 1, 2, 5]), step("Sunday", &[6, 7, 11])],
    },
];

/// The value of `--path` that returns to the whole course.
const ALL: &str = "all";

/// The lessons under one heading, with an optional test command.
pub(crate) struct Section {
    pub(crate) title: &'static str,
    pub(crate) lessons: Vec<&'static Lesson>,
    command: &'static str,
}

/// Saves the chosen path for later commands in this directory.
pub(crate) fn choose(name: &str) -> Result<(), Failure> {
    let name = name.to_lowercase();
    let known: Vec<_> = PATHS.iter().map(|path| path.name).chain([ALL]).collect();
    if !known.contains(&name.as_str()) {
        return Err(Failure::usage(unknown("path", &name, &known)));
    }
    let mut progress = Progress::read(&home_of(&here()?))?;
    let chosen = (name != ALL).then_some(name);
    if std::mem::replace(&mut progress.chosen, chosen) == progress.chosen {
        return Ok(());
    }
    progress.write()
}

fn chosen(progress: &Progress) -> Option<&'static Path> {
    PATHS.iter().find(|path| Some(path.name) == progress.chosen.as_deref())
}

/// Returns the sections of the chosen path, or else of the whole course.
pub(crate) fn sections(progress: &Progress) -> Vec<Section> {
    let of_part =
        |part: &Part| Section { title: part.title, lessons: part.lessons().collect(), command: "" };
    let mut sections =
        chosen(progress).map_or_else(|| PARTS.iter().map(of_part).collect(), Path::sections);
    sections.retain(|section| !section.lessons.is_empty());
    sections
}

/// Prints the lessons of the chosen path, or else all lessons.
pub(crate) fn run() -> Result<u8, Failure> {
    let progress = Progress::read(&home_of(&here()?))?;
    let (mut text, sections) = (String::new(), sections(&progress));
    if let Some(path) = chosen(&progress) {
        text.push('\n');
        paragraph(2, path.about, &mut text);
    }
    for section in &sections {
        heading(section.title, &mut text);
        section.lessons.iter().for_each(|lesson| row(lesson, &progress, &mut text));
        if !section.command.is_empty() {
            paragraph(11, &format!("squall test {}", section.command), &mut text);
        }
    }
    text.push_str(&match chosen(&progress) {
        Some(Path { name, .. }) => {
            format!(
                "\n  You are on the {name} path. To list all lessons: squall learn --path {ALL}\n"
            )
        }
        None => {
            "\n  Gaps in the numbering are lessons that have not been written yet.\n".to_owned()
        }
    });
    let shown: Vec<_> = sections.into_iter().flat_map(|section| section.lessons).collect();
    text.push_str(&next(&shown, &progress));
    say(&text).map(|()| 0)
}

impl Path {
    /// Returns the path's steps, each preceded by any prerequisites that have not appeared yet.
    fn sections(&self) -> Vec<Section> {
        let (mut sections, mut seen) = (Vec::new(), Vec::new());
        for &Step { title, lessons: numbers, command } in self.steps {
            let is_own = |lesson: &&Lesson| numbers.contains(&lesson.number());
            let mut needed: Vec<String> = Vec::new();
            // Prerequisites are always earlier lessons, so one backward pass finds them all.
            for lesson in lessons().collect::<Vec<_>>().into_iter().rev() {
                if is_own(&lesson) || needed.iter().any(|name| name == lesson.name) {
                    needed.extend(lesson.facts().builds_on);
                }
            }
            let is_new = |it: &&Lesson| !is_own(it) && !seen.contains(&it.name);
            let background =
                lessons().filter(is_new).filter(|it| needed.iter().any(|name| name == it.name));
            let (background, own): (Vec<_>, Vec<_>) =
                (background.collect(), lessons().filter(is_own).collect());
            seen.extend(background.iter().chain(&own).map(|lesson| lesson.name));
            sections.push(Section {
                title: "Background for the next step",
                lessons: background,
                command: "",
            });
            sections.push(Section { title, lessons: own, command });
        }
        sections
    }
}

fn heading(title: &str, text: &mut String) {
    text.push_str(&format!("\n  {}\n", Paint::stdout().bold(title)));
}

/// The width of the title column.
const TITLE: usize = 34;

fn row(lesson: &Lesson, progress: &Progress, text: &mut String) {
    let paint = Paint::stdout();
    let LessonMetadata { title, minutes, .. } = lesson.facts();
    let mark = if progress.is_done(lesson) { paint.good("✓") } else { " ".to_owned() };
    let reached = match progress.stars(lesson) {
        0 => paint.faint(&format!("{minutes} min")),
        stars => stars_of(stars),
    };
    text.push_str(&format!("  {mark} {:>3}  {title:<TITLE$} {reached}\n", lesson.number()));
}

/// Formats a star count, such as `★★☆`.
pub(crate) fn stars_of(stars: u8) -> String {
    "★".repeat(stars.into()) + &"☆".repeat((STARS_MAX - stars.min(STARS_MAX)).into())
}

/// Summarizes the remaining work and gives the command for the next lesson.
fn next(shown: &[&Lesson], progress: &Progress) -> String {
    let left: Vec<_> = shown.iter().filter(|lesson| !progress.is_done(lesson)).collect();
    let minutes: u32 = left.iter().map(|lesson| lesson.facts().minutes).sum();
    let done = shown.len() - left.len();
    // If lessons were skipped, continue after the last completed one.
    let last = shown.iter().rposition(|lesson| progress.is_done(lesson)).unwrap_or(0);
    let later = shown[last..].iter().find(|lesson| !progress.is_done(lesson));
    let Some(first) = later.or(left.first().copied()) else {
        return format!("\n  All {} lessons are complete.\n", shown.len());
    };
    format!(
        "\n  {done} of {} done, about {} hours left\n\n  next  squall learn {}\n",
        shown.len(),
        minutes.div_ceil(60),
        first.number()
    )
}
