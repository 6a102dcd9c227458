//! Formats the comparison as JSON lines.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde_json::{Map, Number, Value, json};

use super::{Bench, RunResult};

impl Bench {
    /// Returns the first line of `--json` output.
    pub(super) fn json_start_line(&self, count: usize) -> String {
        let varied = self.varied.iter().map(|it| (it.flag.clone(), json!(it.values)));
        json!({
            "v": 1, "type": "start", "squall": env!("CARGO_PKG_VERSION"), "verb": "bench",
            "combinations": count, "vary": varied.collect::<Map<String, Value>>(),
        })
        .to_string()
    }

    /// Returns the JSON line for one run.
    pub(super) fn json_run_line(&self, row: &RunResult) -> String {
        let values = self.varied.iter().zip(&row.values);
        let values = values.map(|(it, value)| (it.flag.clone(), json!(value)));
        let number = |text: &String| text.parse::<Number>().ok();
        let figures = row.metrics.iter().map(|(name, text)| (*name, number(text)));
        json!({
            "v": 1, "type": "combination", "vary": values.collect::<Map<String, Value>>(),
            "verdict": row.verdict.as_str(), "why": row.reason, "workload": row.plan.workload,
            "seed": format!("0x{:x}", row.plan.seed), "clock": row.plan.clock,
            "figures": figures.collect::<BTreeMap<_, _>>(), "run": row.dir,
        })
        .to_string()
    }

    /// Returns the last line of `--json` output.
    pub(super) fn json_verdict_line(&self, files: &[PathBuf]) -> String {
        json!({
            "v": 1, "type": "verdict", "verb": "bench", "verdict": self.overall_verdict().as_str(),
            "exit": self.exit_code(), "remark": self.measurement_note(), "paths": files,
        })
        .to_string()
    }
}
