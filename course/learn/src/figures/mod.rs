//! Live figures: small clusters in a lesson's text, each with a few controls and a goal.
//!
//! A figure is a `figure` code block; `contributing/write-lessons.md` has the format. Its run
//! depends only on the reader's settings and on the buttons pressed, so it is replayed after every
//! change. That provides undo, and shows the same actions under another setting.

mod run;
#[cfg(not(target_family = "wasm"))]
pub(crate) mod terminal;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};
use squall_terminal::exit::Failure;

pub(crate) use self::run::{Controls, FigureRun};
use crate::course::{Lesson, lessons, sessions};
use crate::terminal::code_blocks;

/// The language of a figure's code block.
pub(crate) const LANGUAGE: &str = "figure";
/// The definition of the figure on the front page.
pub(crate) const HOME_FIGURE: &str = include_str!("home.toml");

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Figure {
    /// The text of the code block. The site's engine has no lesson texts, so its page sends this.
    #[serde(skip_deserializing)]
    pub(crate) source: String,
    /// The argument of `squall play`.
    pub(crate) name: String,
    pub(crate) goal: String,
    /// The text for a reader who has reached the goal.
    explanation: String,
    /// The arguments of `squall play` that start the cluster.
    cluster: String,
    #[serde(default)]
    view: ViewKind,
    /// The fields of the nodes' views to draw.
    #[serde(default)]
    show: Vec<String>,
    /// The types of the messages to leave out, such as heartbeats.
    #[serde(default)]
    hide: Vec<String>,
    /// The commands that run before the reader's first action.
    #[serde(default)]
    setup: String,
    /// Each button's label and commands.
    buttons: Vec<(String, String)>,
    /// Whether each press starts a new run, for a figure that shows that a seed repeats.
    #[serde(default)]
    restarts: bool,
    #[serde(default, rename(deserialize = "setting"))]
    settings: Vec<Setting>,
    /// The checker's result that confirms the goal: an anomaly, or `held` for a finished run in
    /// which every button of the solution has been pressed.
    expect: String,
    /// The labels of the buttons that reach the goal, and `NAME: OPTION` for changed settings.
    solution: Vec<String>,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
enum ViewKind {
    #[default]
    Cluster,
    Ring,
    Quorums,
    Clocks,
    Gossip,
    Logs,
    Queue,
    Scale,
}

#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
struct Setting {
    name: String,
    /// Each option's label, and the arguments that it adds to `cluster`.
    options: Vec<(String, String)>,
    /// The index of the option that is selected at first.
    #[serde(default)]
    initial: usize,
}

impl Figure {
    pub(crate) fn parse(source: &str) -> Result<Self, Failure> {
        let figure = toml::from_str(source).map_err(|error: toml::de::Error| {
            Failure::data(format!("invalid figure: {}", error.message()))
        })?;
        Ok(Self { source: source.to_owned(), ..figure })
    }

    /// Parses a code block, which defines a figure or only names one from another lesson.
    pub(crate) fn from_block(block: &str) -> Result<Self, Failure> {
        if is_definition(block) {
            return Self::parse(block);
        }
        let name = block.trim();
        Self::find(name).ok_or_else(|| Failure::data(format!("unknown figure {name:?}")))
    }

    pub(crate) fn find(name: &str) -> Option<Self> {
        all().find(|figure| figure.name == name)
    }

    pub(crate) fn command(&self) -> String {
        format!("squall play {}", self.name)
    }

    pub(crate) fn initial_controls(&self) -> Controls {
        let settings = self.settings.iter().map(|setting| setting.initial).collect();
        Controls { settings, presses: Vec::new() }
    }

    pub(crate) fn solution_controls(&self) -> Result<Controls, Failure> {
        let mut controls = self.initial_controls();
        for label in &self.solution {
            if let Some(button) = self.buttons.iter().position(|(known, _)| known == label) {
                controls.presses.push(button);
            } else if let Some((_, setting, option)) = self.options().find(|it| it.0 == *label) {
                controls.settings[setting] = option;
            } else {
                return Err(Failure::data(format!("{}: unknown control {label:?}", self.name)));
            }
        }
        Ok(controls)
    }

    /// Returns the full label of every option, with the index of its setting and its own.
    fn options(&self) -> impl Iterator<Item = (String, usize, usize)> {
        self.settings.iter().enumerate().flat_map(|(setting, Setting { name, options, .. })| {
            let labels = options.iter().map(move |(label, _)| format!("{name}: {label}"));
            labels.zip(0..).map(move |(label, option)| (label, setting, option))
        })
    }
}

/// Returns every figure of the course once.
pub(crate) fn all() -> impl Iterator<Item = Figure> {
    let in_lessons = lessons().chain(sessions()).flat_map(blocks);
    in_lessons.chain([HOME_FIGURE.to_owned()]).filter_map(|block| Figure::parse(&block).ok())
}

/// Returns the text of a lesson's `figure` blocks.
pub(crate) fn blocks(lesson: &Lesson) -> impl Iterator<Item = String> {
    let blocks = code_blocks(lesson.text).into_iter();
    blocks.filter(|(language, _)| language == LANGUAGE).map(|(_, block)| block)
}

fn is_definition(block: &str) -> bool {
    block.contains('=')
}
