//! A hunt without a report, for `squall learn check`, which prints its own.

use std::time::Duration;

use clap::Parser;
use squall_terminal::exit::Failure;
use squall_terminal::stop;

use super::request::HuntRequest;
use super::{report, search_in_virtual_time};
use crate::cli::hunt::{HuntArgs, adapt_for_hunt};
use crate::test::{ClockChoice, DecidingRun, RunPurpose};

/// The verdict does not depend on shrinking, so a learner need not wait long for it.
const SHRINK_TIME: Duration = Duration::from_secs(6);

#[derive(Parser)]
#[command(mut_args = adapt_for_hunt, args_override_self = true)]
struct HuntCommand {
    #[command(flatten)]
    args: HuntArgs,
}

/// Performs the hunt that `words` describe, which must include `--runs`. Returns its finding, or
/// `None` if there is none or the program needs real time.
///
/// # Errors
/// If the words are invalid, or the program cannot be run.
pub fn find_violation(words: &[String]) -> Result<Option<DecidingRun>, Failure> {
    let command = HuntCommand::try_parse_from(["hunt".to_owned()].iter().chain(words))
        .map_err(|error| Failure::usage(format!("{}: {error}", words.join(" "))))?;
    let mut request = HuntRequest::from_args(&command.args)?;
    (request.shrink_time, request.shows_progress) = (Some(SHRINK_TIME), false);
    stop::install_handler();
    let mut timing =
        ClockChoice::select(&command.args.test.clock, &request.test, RunPurpose::Hunt)?;
    while timing.is_virtual() {
        let hunt = request.build_hunt(&timing)?;
        let searched = match hunt.real_time_reason() {
            Some(why) => Err(why.to_owned()),
            None => search_in_virtual_time(&mut request, &hunt, timing.has_shims)?,
        };
        match searched {
            Ok(outcome) => {
                return Ok(outcome.finding.map(|found| {
                    let mut events = String::new();
                    report::write_event_sequence(&found.metadata.sequence, &mut events);
                    DecidingRun::from_finding(found.plan, found.checked, found.dir, events)
                }));
            }
            Err(why) => timing = timing.fallback(&request.test.settings, why)?.unwrap_or_default(),
        }
    }
    Ok(None)
}
