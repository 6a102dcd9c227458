//! Runs several seeds sequentially in real time, and summarizes the results.

use std::collections::BTreeMap;
use std::ops::Range;

use squall_workbench::Word;

use super::junit::Junit;
use super::report::{MARGIN, meaning};
use super::typed::CommandLine;
use super::{Request, once};
use squall_terminal::exit::{Failure, INTERRUPTED};
use squall_terminal::out::{Paint, grouped, paragraph, plain, remark, say};
use squall_terminal::stop;

/// Runs the seeds in order, stopping at the first failure.
pub(super) fn run(
    request: &mut Request,
    seeds: Range<u64>,
    mut junit: Option<Junit>,
) -> Result<u8, Failure> {
    let settings = request.settings.clone();
    let asked = seeds.end - seeds.start;
    let seconds = asked.saturating_mul(settings.time_limit_ms + settings.recovery_ms) / 1_000;
    remark(&format!(
        "squall: {asked} seeds take about {} in real time; the test stops at the first failure",
        duration(seconds)
    ));
    if let Some(why) = &request.timing.why {
        remark(&format!("squall: using real time: {}", plain(why)));
    }
    let mut words: BTreeMap<Word, u64> = BTreeMap::new();
    // Track the worst run, which determines the overall verdict.
    let (mut worst, mut again) = (Word::Held, None);
    for seed in seeds.clone() {
        let (word, replay) = once(request, seed, junit.as_mut())?;
        *words.entry(word).or_default() += 1;
        if word > worst {
            (worst, again) = (word, Some(replay));
        }
        if stop::is_asked() || matches!(worst, Word::Broken | Word::NodeError) {
            break;
        }
    }
    if let Some(junit) = junit {
        junit.write(settings.workload.name, worst)?;
    }
    if !request.is_json {
        let more = || {
            let command = more_seeds(&CommandLine::now()?, &seeds)?.lines(MARGIN);
            Some([vec!["for more confidence, try the next seeds:".to_owned()], command].concat())
        };
        let next = again.map(|again| vec![again]).or_else(more).unwrap_or_default();
        say(&total(settings.workload.name, (&words, asked), worst, &next))?;
    }
    Ok(if stop::is_asked() { INTERRUPTED } else { worst.exit() })
}

/// Returns the command that tests the next range of seeds of the same size.
pub(super) fn more_seeds(typed: &CommandLine, seeds: &Range<u64>) -> Option<CommandLine> {
    let end = seeds.end.checked_add(seeds.end - seeds.start)?;
    Some(typed.clone().with("--seeds", &format!("{}..{end}", seeds.end)))
}

fn total(
    workload: &str,
    (words, asked): (&BTreeMap<Word, u64>, u64),
    worst: Word,
    next: &[String],
) -> String {
    let paint = Paint::stdout();
    let counts: Vec<_> = words.iter().map(|(word, n)| format!("{} {n}", word.as_str())).collect();
    let done = words.values().sum::<u64>();
    let seeds = if done < asked {
        format!("{} of {} seeds", grouped(done), grouped(asked))
    } else {
        format!("{} seeds", grouped(done))
    };
    let head = match worst {
        Word::Held => paint.good("✓ held"),
        Word::Unknown | Word::NotExercised => paint.doubtful(&format!("? {}", worst.as_str())),
        Word::NodeError | Word::Broken => paint.bad(&format!("✗ {}", worst.as_str())),
    };
    let mut text = format!("\n{head}  {workload}  {seeds}: {}\n\n", counts.join(", "));
    if let Some(meaning) = meaning(worst) {
        paragraph(2, meaning, &mut text);
        text.push('\n');
    }
    for (at, line) in next.iter().enumerate() {
        let name = if at == 0 { "next" } else { "" };
        text.push_str(&format!("  {} {line}\n", paint.faint(&format!("{name:<10}"))));
    }
    text.push('\n');
    text.push_str(worst.closing());
    text
}

/// Formats a duration in seconds, minutes or hours.
fn duration(seconds: u64) -> String {
    match seconds {
        0..=120 => format!("{seconds} s"),
        121..=7_200 => format!("{} min", seconds / 60),
        _ => format!("{} h", seconds / 3_600),
    }
}
