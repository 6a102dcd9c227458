//! The figures that a user would choose squall by, each with its benchmark and target.
//!
//! Each topic lists its method and rows in one constant, which `topics.rs` places on the page. A
//! check that can only pass or fail belongs in a test instead.

mod benchmark;
mod build;
mod checkers;
mod checks;
mod full_store;
mod hunts;
mod machine;
mod peers;
mod report;
mod services;
mod simulation;
mod site;
mod systems;
#[cfg(test)]
mod tests;
mod topics;

use std::fmt;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use crate::measure::describe_load_average;
use crate::{Error, print_line, print_progress};

pub use topics::ROWS;

/// A benchmark and its target.
#[derive(Clone, Copy, Debug)]
pub struct Row {
    /// The row's topic, which selects it on the command line.
    pub topic: &'static str,
    /// The name of the metric, unique among all rows.
    pub figure: &'static str,
    /// The target that the result must meet.
    pub target: Target,
    /// Runs the benchmark. The result is in the target's unit.
    pub measure: fn(Effort) -> Result<Figure, Error>,
    /// The time budget of the scaled-down benchmark, or `None` if the row has none.
    pub quick: Option<Duration>,
}

/// How thoroughly to measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effort {
    /// A scaled-down run that gives a rough estimate.
    Quick,
    /// A full run, as used for the published results.
    Full,
}

/// The result of a benchmark.
#[derive(Clone, Debug)]
pub struct Figure {
    /// The measured value, in the target's unit.
    pub value: f64,
    /// The details beside the result, such as the two absolute figures of a ratio.
    pub note: String,
}

/// A bound on a result: a comparison operator, a number and a unit.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    relation: Relation,
    number: f64,
    unit: &'static str,
}

#[derive(Clone, Copy, Debug)]
enum Relation {
    Less,
    AtMost,
    AtLeast,
    Greater,
    Exactly,
    Informational,
}

impl Target {
    /// Requires a result less than `number`.
    #[must_use]
    pub const fn less_than(number: f64, unit: &'static str) -> Self {
        Self { relation: Relation::Less, number, unit }
    }

    /// Requires a result of at most `number`.
    #[must_use]
    pub const fn at_most(number: f64, unit: &'static str) -> Self {
        Self { relation: Relation::AtMost, number, unit }
    }

    /// Requires a result of at least `number`.
    #[must_use]
    pub const fn at_least(number: f64, unit: &'static str) -> Self {
        Self { relation: Relation::AtLeast, number, unit }
    }

    /// Requires a result greater than `number`.
    #[must_use]
    pub const fn greater_than(number: f64, unit: &'static str) -> Self {
        Self { relation: Relation::Greater, number, unit }
    }

    /// Requires a result equal to `number`. Intended for counts.
    #[must_use]
    pub const fn exactly(number: f64, unit: &'static str) -> Self {
        Self { relation: Relation::Exactly, number, unit }
    }

    /// Accepts any finite result, for figures that are only informational.
    #[must_use]
    pub const fn informational(unit: &'static str) -> Self {
        Self { relation: Relation::Informational, number: 0.0, unit }
    }

    /// Returns whether `value` meets the target. NaN never does.
    #[must_use]
    pub fn is_met_by(&self, value: f64) -> bool {
        match self.relation {
            Relation::Less => value < self.number,
            Relation::AtMost => value <= self.number,
            Relation::AtLeast => value >= self.number,
            Relation::Greater => value > self.number,
            Relation::Exactly => value.total_cmp(&self.number).is_eq(),
            Relation::Informational => value.is_finite(),
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let relation = match self.relation {
            Relation::Less => "<",
            Relation::AtMost => "≤",
            Relation::AtLeast => "≥",
            Relation::Greater => ">",
            Relation::Exactly => "=",
            Relation::Informational => return f.write_str("none"),
        };
        write!(f, "{relation} {}", report::format_quantity(self.number, self.unit))
    }
}

/// The options of `cargo xtask scorecard`.
#[derive(Clone, Debug)]
pub struct Options {
    /// If set, only the rows of this topic are measured.
    pub topic: Option<String>,
    /// How thoroughly to measure.
    pub effort: Effort,
    /// A file to write the results to, in addition to standard output.
    pub out: Option<PathBuf>,
}

impl Options {
    fn is_selected(&self, row: &Row) -> bool {
        self.topic.as_ref().is_none_or(|topic| topic == row.topic)
    }
}

/// The outcome of measuring a row.
#[derive(Clone, Debug)]
enum Outcome {
    Met(Figure),
    Missed(Figure),
    /// The benchmark failed, which counts as a missed target.
    Failed(String),
    /// The row was not selected, has not run yet, or has no scaled-down benchmark.
    NotRun,
}

/// Measures the selected rows, prints the results and returns whether all targets were met.
///
/// # Errors
/// Fails if the topic is unknown or the results cannot be written.
pub fn run(rows: &[Row], options: &Options) -> Result<bool, Error> {
    if let Some(topic) = &options.topic {
        check_topic(rows, topic)?;
    }
    let mut outcomes = vec![Outcome::NotRun; rows.len()];
    for (at, row) in rows.iter().enumerate().filter(|(_, row)| options.is_selected(row)) {
        outcomes[at] = measure_row(row, options);
        // A full run takes most of an hour, so save after each row in case it is interrupted.
        if let Some(path) = &options.out {
            report::write_page(path, rows, &outcomes)?;
        }
    }
    let selected = rows.iter().zip(&outcomes).filter(|(row, _)| options.is_selected(row));
    print_line(&report::render_table(selected))?;
    let is_short = |outcome: &Outcome| matches!(outcome, Outcome::Missed(_) | Outcome::Failed(_));
    Ok(!outcomes.iter().any(is_short))
}

fn check_topic(rows: &[Row], topic: &str) -> Result<(), Error> {
    let mut topics = rows.iter().map(|row| row.topic).collect::<Vec<_>>();
    topics.dedup();
    if topics.contains(&topic) {
        return Ok(());
    }
    let known = topics.join(", ");
    Err(Error::Usage(format!("unknown topic {topic:?}; the topics are {known}")))
}

fn measure_row(row: &Row, options: &Options) -> Outcome {
    if options.effort == Effort::Quick && row.quick.is_none() {
        return Outcome::NotRun;
    }
    print_progress(&format!("{}: {} ({}) …", row.topic, row.figure, describe_load_average()));
    let started = Instant::now();
    let measured = (row.measure)(options.effort);
    let spent = started.elapsed();
    match measured {
        Ok(figure) => {
            if let (Effort::Quick, Some(budget)) = (options.effort, row.quick)
                && spent > budget
            {
                let (spent, budget) = (spent.as_secs(), budget.as_secs());
                print_progress(&format!(
                    "took {spent} s, exceeding its --quick budget of {budget} s"
                ));
            }
            let held = row.target.is_met_by(figure.value);
            if held { Outcome::Met(figure) } else { Outcome::Missed(figure) }
        }
        Err(error) => Outcome::Failed(error.to_string()),
    }
}
