//! `--start-time`: the wall clock with which simulated servers and commands begin.

use std::ops::Range;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use serde::{Deserialize, Serialize};
use squall_terminal::exit::Failure;
use squall_world::{ClockKind, Plan};

/// The default of the flag, for scripts that make many repeatable runs.
const VARIABLE: &str = "SQUALL_START_TIME";
const DAY_SECONDS: i64 = 86_400;
/// The years 1971 to 2199. Clocks count ns in 63 bits, and faults move them in both directions.
const VALID_SECONDS: Range<i64> = 31_536_000..7_258_118_400;
/// Files keep their real times only if they are a whole second older than the start.
const MARGIN_SECONDS: i64 = 2;

/// A time in whole seconds since 1970, which plans store as in RFC 3339.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub(crate) struct StartTime(i64);

impl StartTime {
    pub(crate) fn now() -> Self {
        Self(Timestamp::now().as_second() + MARGIN_SECONDS)
    }

    /// Returns the default for servers. Their hash covers the times in their logs, so this lets a
    /// seed keep its hash for the rest of the day.
    pub(crate) fn next_midnight() -> Self {
        Self((Self::now().0 / DAY_SECONDS + 1) * DAY_SECONDS)
    }

    /// Returns the time that the flag, or else the variable, has chosen.
    pub(crate) fn chosen(flag: Option<&str>) -> Result<Option<Self>, Failure> {
        if let Some(text) = flag {
            return Self::from_flag(text).map(Some);
        }
        let value = std::env::var(VARIABLE).ok().filter(|text| !text.is_empty());
        value.map(|text| Self::from_setting(VARIABLE, &text)).transpose()
    }

    pub(crate) fn from_flag(text: &str) -> Result<Self, Failure> {
        Self::from_setting("--start-time", text)
    }

    /// Returns `None` for the plans of older versions, which keep their fixed date.
    pub(crate) fn of(plan: &Plan) -> Result<Option<Self>, Failure> {
        let time = plan.knobs.servers.start_time.clone().map(Self::try_from).transpose();
        time.map_err(|error| Failure::data(format!("the plan's knob start_time: {error}")))
    }

    pub(crate) fn add_to(self, plan: &mut Plan) {
        plan.knobs.servers.start_time = Some(self.into());
    }

    pub(crate) const fn as_ns(self) -> u64 {
        self.0.unsigned_abs() * 1_000_000_000
    }

    fn from_setting(name: &str, text: &str) -> Result<Self, Failure> {
        if text == "now" {
            return Ok(Self::now());
        }
        Self::try_from(text.to_owned()).map_err(|why| Failure::usage(format!("{name}: {why}")))
    }
}

impl TryFrom<String> for StartTime {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let in_utc = |_| Offset::UTC.to_timestamp(text.parse::<DateTime>()?);
        match text.parse::<Timestamp>().or_else(in_utc).map(Timestamp::as_second) {
            Ok(seconds) if VALID_SECONDS.contains(&seconds) => Ok(Self(seconds)),
            _ => Err(format!(
                "expected a time from 1971 to 2199, such as 2028-02-29 or 2028-02-29T13:30Z, but \
                 found {text:?}"
            )),
        }
    }
}

impl From<StartTime> for String {
    fn from(time: StartTime) -> Self {
        Timestamp::from_second(time.0).unwrap_or_default().to_string()
    }
}

/// Applies the flag of `squall replay` to a plan other than that of a command.
pub(crate) fn replace_start_time(plan: &mut Plan, text: &str) -> Result<(), Failure> {
    if !plan.has_servers() || plan.clock != ClockKind::Virtual {
        return Err(Failure::usage("--start-time applies only to simulated servers and commands"));
    }
    StartTime::from_flag(text)?.add_to(plan);
    Ok(())
}
