//! Shows what a database's commands cost, beside those of the sample solution.

use serde_json::json;
use squall_terminal::exit::Failure;
use squall_terminal::out::{Painter, print_stdout, write_paragraph};
use squall_terminal::stop;

use super::{Grader, TestSubject};
use crate::language_text::DEFAULT_LANGUAGE;
use crate::project;
use crate::rules::{Cost, Costs, measure_costs};
use crate::status_line::StatusTicker;

/// The script that sends the commands, in any lesson of the project.
const SCRIPT_FILE: &str = "costs.lua";
/// A cost gets advice if it exceeds the sample's by this factor.
const EXCESS_FACTOR: f64 = 2.0;
/// Fewer syncs per read may be those of a timer.
const READ_SYNCS_MIN: f64 = 0.05;

const READ_ADVICE: &str = "Your nodes sync files while they serve reads. That is safe, but slow: \
    a read changes nothing, so it needs no entry in the log. The leader only has to know that its \
    state is current, for example through a read index.";
const SYNC_ADVICE: &str = "Your writes need more than twice the sample's syncs. Commands that \
    arrive while a sync is due can share it, unless each holds a lock until its own sync has \
    ended. This is called group commit.";
const MESSAGE_ADVICE: &str = "Your commands need more than twice the sample's messages. Does \
    one request to a follower serve all commands that are waiting, and get only one response?";

impl Grader<'_> {
    /// Measures a program that has passed its tests, if its lesson has the sample's figures.
    pub(super) fn report_costs(&self, subject: &TestSubject) -> Result<(), Failure> {
        let language = project::detect_language(&self.location.dir).unwrap_or(DEFAULT_LANGUAGE);
        let sample = self.metadata.sample_costs.get(language);
        let script = self.location.lesson.session.and_then(|it| it.project_file(SCRIPT_FILE));
        let (TestSubject::Service(service), Some(sample), Some(script)) = (subject, sample, script)
        else {
            return Ok(());
        };

        let title = String::from("Counting syncs and messages");
        let ticker = self.listener.is_none().then(|| StatusTicker::start(title));
        let own = measure_costs(script, &service.for_rules()?);
        drop(ticker);

        match own.filter(|_| !stop::is_requested()) {
            Some(own) if self.args.json => {
                let line = json!({ "v": 1, "type": "costs", "own": own, "sample": sample });
                print_stdout(&line.to_string())
            }
            Some(own) => print_stdout(format_costs(&own, sample, Painter::stdout()).trim_end()),
            None => Ok(()),
        }
    }
}

fn format_costs(own: &Costs, sample: &Costs, paint: Painter) -> String {
    let heading =
        format!("{:<7}{:>7}{:>9}{:>13}{:>9}", "", "syncs", "sample", "messages", "sample");
    let mut text = format!(
        "\n  {}, with 8 clients at the leader of 3 nodes\n  {}\n",
        paint.bold("Cost per command"),
        paint.faint(&heading)
    );
    for (name, own, sample) in [("SET", own.set, sample.set), ("GET", own.get, sample.get)] {
        let Cost { syncs, messages } = own;
        let [sample_syncs, sample_messages] =
            [sample.syncs, sample.messages].map(|count| paint.faint(&format!("{count:>9.2}")));
        text.push_str(&format!(
            "    {name:<5}{syncs:>7.2}{sample_syncs}{messages:>13.2}{sample_messages}\n"
        ));
    }

    for advice in choose_advice(own, sample) {
        text.push('\n');
        write_paragraph(2, advice, &mut text);
    }
    text
}

fn choose_advice(own: &Costs, sample: &Costs) -> impl Iterator<Item = &'static str> {
    let exceeds = |own: f64, sample: f64| own > EXCESS_FACTOR * sample;
    let messages = |costs: &Costs| costs.set.messages + costs.get.messages;
    let conditions = [
        (READ_ADVICE, own.get.syncs >= READ_SYNCS_MIN && exceeds(own.get.syncs, sample.get.syncs)),
        (SYNC_ADVICE, exceeds(own.set.syncs, sample.set.syncs)),
        (MESSAGE_ADVICE, exceeds(messages(own), messages(sample))),
    ];
    conditions.into_iter().filter_map(|(advice, applies)| applies.then_some(advice))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE: Costs =
        Costs { set: Cost { syncs: 0.5, messages: 1.0 }, get: Cost { syncs: 0.0, messages: 0.5 } };

    #[test]
    fn only_an_observed_excess_gets_advice() {
        assert_eq!(choose_advice(&SAMPLE, &SAMPLE).count(), 0);

        let logs_reads = Costs { get: SAMPLE.set, ..SAMPLE };
        assert_eq!(Vec::from_iter(choose_advice(&logs_reads, &SAMPLE)), [READ_ADVICE]);

        let one_at_a_time = Costs { set: Cost { syncs: 3.0, messages: 4.0 }, ..SAMPLE };
        let advice = Vec::from_iter(choose_advice(&one_at_a_time, &SAMPLE));
        assert_eq!(advice, [SYNC_ADVICE, MESSAGE_ADVICE]);
    }
}
