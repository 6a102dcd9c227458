//! Reads the results of the run with which a replay is compared.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::Path;

use squall_history::trace::Header;
use squall_workbench::restore_secrets;
use squall_world::Plan;

use super::{read_plan, relocate};
use crate::platform::Recording;

/// Returns whether the run in `dir` has this hash.
pub(crate) fn has_hash(dir: &Path, hash: u64) -> bool {
    PreviousRun::load(dir).is_some_and(|it| it.hash == format!("{hash:016x}"))
}

/// Returns whether a plan has changed since the run whose trace has this digest.
pub(crate) fn has_plan_changed(plan: &Plan, digest: Option<&str>) -> bool {
    match Recording::of(plan) {
        Some(recording) => recording.is_outdated(plan),
        None => digest.is_some_and(|digest| digest != format!("{:016x}", plan.digest())),
    }
}

/// The recorded results of the earlier run.
pub(super) struct PreviousRun {
    pub(super) hash: String,
    pub(super) verdict: String,
    pub(super) end: String,
    /// Digest of the plan that the earlier run used.
    plan: Option<String>,
    /// Whether it ran in another checkout.
    pub(super) is_relocated: bool,
}

impl PreviousRun {
    /// Returns whether the plan has changed since the earlier run.
    pub(super) fn has_plan_changed(&self, plan: &Plan) -> bool {
        has_plan_changed(plan, self.plan.as_deref())
    }

    /// Returns the earlier run of the plan that was read from `file`.
    pub(super) fn find(plan: &Plan, file: &Path, dir: Option<&Path>) -> Option<Self> {
        let mut run = Self::from_recording(plan).or_else(|| Self::load(dir?))?;

        // The paths of another checkout do not count as a change of the plan.
        if run.plan.is_some()
            && let Ok(mut saved) = read_plan(file)
            && restore_secrets(&mut saved).is_ok()
            && !run.has_plan_changed(&saved)
            && !relocate::relocate_plan_paths(&mut saved, file, true).is_empty()
            && saved == *plan
        {
            run.is_relocated = true;
            run.plan = Some(format!("{:016x}", plan.digest()));
        }
        Some(run)
    }

    fn from_recording(plan: &Plan) -> Option<Self> {
        let Recording { hash, verdict, .. } = Recording::of(plan)?;
        Some(Self { hash, verdict, end: String::new(), plan: None, is_relocated: false })
    }

    pub(super) fn load(dir: &Path) -> Option<Self> {
        let text = fs::read_to_string(dir.join("results.json")).ok()?;
        let results: serde_json::Value = serde_json::from_str(&text).ok()?;
        let text = |key: &str| results[key].as_str().map(str::to_owned);
        let mut first = String::new();
        let trace = File::open(dir.join("trace.jsonl")).ok();
        trace.and_then(|file| BufReader::new(file).read_line(&mut first).ok());
        let header: Option<Header> = serde_json::from_str(&first).ok();
        Some(Self {
            hash: text("hash")?,
            verdict: text("verdict")?,
            end: text("end").unwrap_or_default(),
            plan: header.map(|header| header.plan),
            is_relocated: false,
        })
    }
}
