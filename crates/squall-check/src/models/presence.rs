//! Checks presence: users who keep sending heartbeats are listed as online, and users who stop are
//! soon removed.
//!
//! | operation | value | `ok` value |
//! |---|---|---|
//! | `alive` | `user`: the user sending the heartbeat | |
//! | `online` | | the names of the online users |
//!
//! | class | rule |
//! |---|---|
//! | `not-shown` | a user sent a heartbeat less than `ONLINE_NS` ago, but is not listed |
//! | `ghost` | a user is listed but has sent no heartbeat for `OFFLINE_NS`, or none at all |
//!
//! Between these two limits, either result is valid. An update may take [`Options::spread_ns`] to
//! reach other nodes. Reads that a fault may have affected are not checked, nor are users whose
//! last request got no response. Result: `:shown-count` and `:gone-count`, the number of times that
//! each rule was tested.

use squall_collections::SortedMap;
use squall_history::{History, Kind, Operation, PROBLEMS_MAX, Value};

use crate::base::anomaly::{Anomalies, Anomaly, Class, GHOST, NOT_SHOWN, format_client};
use crate::base::describe;
use crate::base::faults::{FaultSpan, in_force};
use crate::base::verdict::{Outcome, Reason, ReasonCode, Remedy, Verdict};
use crate::engines::dependencies::{DataFlow, DependencyOptions};
use crate::models::clocks::format_name;

/// Time after a heartbeat during which the user must be listed as online.
pub(crate) const ONLINE_NS: u64 = 4_000_000_000;
/// Time without a heartbeat after which the user must no longer be listed.
pub(crate) const OFFLINE_NS: u64 = 8_000_000_000;
/// Time after which a request that got no response is assumed to be lost rather than delayed.
const LOST_AFTER_NS: u64 = 30_000_000_000;

const FORMAT_HINT: &str = "expected {\"user\":\"u1\"} for alive, and a list of names for online";

/// Information that the checker needs in addition to the history.
#[derive(Clone, Debug)]
pub struct Options {
    /// The periods in which faults were active.
    pub faults: Vec<FaultSpan>,
    /// Maximum time for an update to reach other nodes.
    pub spread_ns: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self { faults: Vec::new(), spread_ns: 2_000_000_000 }
    }
}

/// A heartbeat from a user.
struct Heartbeat<'h> {
    op: &'h Operation<'h>,
    begin_ns: u64,
    /// The time of the acknowledgement, or `None` if it is unknown whether a node received the
    /// heartbeat.
    end_ns: Option<u64>,
}

/// Checks a history of `alive` and `online` requests.
#[must_use]
pub fn check(history: &History, options: &Options) -> Outcome {
    let mut outcome = find_anomalies(history, options);
    describe::shorten_descriptions(&mut outcome, history, REPORT_FIELDS);
    outcome
}

/// The fields by which reports describe each function.
pub(crate) const REPORT_FIELDS: describe::DisplayFields = &[("alive", &["user"])];

fn find_anomalies(history: &History, options: &Options) -> Outcome {
    let operations = history.operations();
    let (mut heartbeats, mut problems) =
        (SortedMap::<&Value, Vec<Heartbeat<'_>>>::new(), Vec::new());
    for op in operations.list.iter().filter(|op| op.f() == "alive") {
        let Some(user) = op.invocation.value.get("user") else {
            problems.push(op.malformed_value_problem(FORMAT_HINT));
            continue;
        };
        let end_ns = match op.outcome() {
            Kind::Fail => continue,
            Kind::Ok => Some(op.last_event().time),
            _ => None,
        };
        heartbeats.entry(user).or_default().push(Heartbeat {
            op,
            begin_ns: op.invocation.time,
            end_ns,
        });
    }
    let mut tally = PresenceChecker::default();
    let reads = operations.list.iter().filter(|op| op.f() == "online" && op.outcome() == Kind::Ok);
    for op in reads {
        match op.value().as_list() {
            Some(online) => {
                for (user, heartbeats) in &heartbeats {
                    tally.check_user(op, online.contains(user), (user, heartbeats), options);
                }
                let has_come = |user: &&Value| {
                    heartbeats
                        .get(*user)
                        .is_some_and(|heartbeats| Some(heartbeats[0].op.start) < op.end)
                };
                for user in online.iter().filter(|user| !has_come(user)) {
                    tally.found.add(&GHOST, || {
                        let (reader, who) = (format_client(op), format_name(user));
                        let title = format!(
                            "{reader} saw {who} listed as online, but that user had never been \
                             active"
                        );
                        build_anomaly(&GHOST, title, user, [op])
                    });
                }
            }
            None => problems.push(op.malformed_value_problem(FORMAT_HINT)),
        }
    }
    let PresenceChecker { found, online_checks, offline_checks } = tally;
    let (verdict, reason) = if !found.is_empty() {
        (Verdict::Broken, None)
    } else if online_checks == 0 || offline_checks == 0 {
        let text = match online_checks {
            0 => "no node was queried shortly after a user's heartbeat",
            _ => "no user was inactive for long enough",
        };
        let reason = Reason::new(ReasonCode::Empty, text, Remedy::MoreSuccesses);
        (Verdict::NotExercised, Some(reason))
    } else {
        (Verdict::Held, None)
    };
    let counts = [("shown-count", online_checks), ("gone-count", offline_checks)];
    let mut outcome = Outcome::new(verdict, counts.map(|(name, count)| (name, Value::uint(count))));
    outcome.anomalies = found.into_vec();
    outcome.reason = reason;
    problems.truncate(PROBLEMS_MAX);
    problems.extend(operations.problems);
    outcome.with_problems(problems)
}

/// The anomalies found, and the number of times that each rule was tested.
#[derive(Default)]
struct PresenceChecker {
    found: Anomalies,
    online_checks: u64,
    offline_checks: u64,
}

impl PresenceChecker {
    /// Checks a user's presence in one `online` response against that user's heartbeats.
    fn check_user<'h>(
        &mut self,
        op: &'h Operation<'h>,
        is_shown: bool,
        (user, heartbeats): (&Value, &[Heartbeat<'h>]),
        options: &Options,
    ) {
        let asked_ns = op.invocation.time;
        if let Some(sign) = latest_valid_heartbeat(heartbeats, op, options) {
            self.online_checks += 1;
            if !is_shown {
                self.found.add(&NOT_SHOWN, || {
                    let (who, ago) = (format_name(user), format_seconds(asked_ns - sign.begin_ns));
                    let title = format!(
                        "{} did not see {who} online {ago} s after that user's heartbeat",
                        format_client(op)
                    );
                    build_anomaly(&NOT_SHOWN, title, user, [sign.op, op])
                });
            }
        } else if has_expired(heartbeats, op, options) {
            self.offline_checks += 1;
            let last = heartbeats.iter().rev().find(|sign| sign.begin_ns < asked_ns);
            if let Some(last) = last.filter(|_| is_shown) {
                self.found.add(&GHOST, || {
                    let (who, ago) = (format_name(user), format_seconds(asked_ns - last.begin_ns));
                    let title = format!(
                        "{} still saw {who} online after {ago} s without a heartbeat",
                        format_client(op)
                    );
                    build_anomaly(&GHOST, title, user, [last.op, op])
                });
            }
        }
    }
}

/// Returns the latest heartbeat that requires `read` to list the user, if any.
fn latest_valid_heartbeat<'s, 'h>(
    heartbeats: &'s [Heartbeat<'h>],
    read: &Operation<'_>,
    options: &Options,
) -> Option<&'s Heartbeat<'h>> {
    let (asked_ns, told_ns) = (read.invocation.time, read.last_event().time);
    heartbeats.iter().rev().find(|sign| {
        let is_known = sign.end_ns.is_some_and(|end_ns| end_ns + options.spread_ns <= asked_ns);
        is_known
            && sign.begin_ns + ONLINE_NS >= told_ns
            && !in_force(&options.faults, sign.begin_ns, told_ns)
    })
}

/// Returns whether the user has been inactive for so long that `read` must not list them.
fn has_expired(heartbeats: &[Heartbeat<'_>], read: &Operation<'_>, options: &Options) -> bool {
    let (asked_ns, told_ns) = (read.invocation.time, read.last_event().time);
    let Some(since_ns) = asked_ns.checked_sub(OFFLINE_NS) else { return false };
    let is_over = |sign: &Heartbeat<'_>| match sign.end_ns {
        Some(end_ns) => end_ns <= since_ns || sign.begin_ns > told_ns,
        None => sign.begin_ns + LOST_AFTER_NS <= since_ns || sign.begin_ns > told_ns,
    };
    heartbeats.iter().all(is_over) && !in_force(&options.faults, since_ns, told_ns)
}

/// Formats nanoseconds as seconds with one decimal place.
fn format_seconds(ns: u64) -> String {
    let tenths = ns / 100_000_000;
    format!("{}.{}", tenths / 10, tenths % 10)
}

fn build_anomaly<'h>(
    class: &'static Class,
    title: String,
    user: &Value,
    ops: impl IntoIterator<Item = &'h Operation<'h>>,
) -> Anomaly {
    Anomaly::with_subject(class, title, ("user", user), ops)
}

/// Returns the dependencies for minimization: a read depends on the heartbeats of the users that it
/// lists.
pub(crate) fn data_flow(operations: &[Operation<'_>], _: DependencyOptions) -> Vec<DataFlow> {
    let traffic = |op: &Operation<'_>| {
        let mut traffic = DataFlow::default();
        match op.invocation.value.get("user") {
            Some(user) => traffic.link_by_value(&Value::Nil, user),
            None => {
                let online = op.value().as_list().unwrap_or_default();
                online.iter().for_each(|user| traffic.add_observed_value(&Value::Nil, user));
            }
        }
        traffic
    };
    operations.iter().map(traffic).collect()
}
