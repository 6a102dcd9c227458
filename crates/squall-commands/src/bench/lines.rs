//! Formats the comparison as JSON lines.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde_json::{Map, Number, Value, json};

use super::{Bench, Row};

impl Bench {
    /// Returns the first line of `--json` output.
    pub(super) fn start(&self, count: usize) -> String {
        let varied = self.varied.iter().map(|it| (it.flag.clone(), json!(it.values)));
        json!({
            "v": 1, "type": "start", "squall": env!("CARGO_PKG_VERSION"), "verb": "bench",
            "combinations": count, "vary": varied.collect::<Map<String, Value>>(),
        })
        .to_string()
    }

    /// Returns the JSON line for one run.
    pub(super) fn line(&self, row: &Row) -> String {
        let values = self.varied.iter().zip(&row.values);
        let values = values.map(|(it, value)| (it.flag.clone(), json!(value)));
        let number = |text: &String| text.parse::<Number>().ok();
        let figures = row.figures.iter().map(|(name, text)| (*name, number(text)));
        json!({
            "v": 1, "type": "combination", "vary": values.collect::<Map<String, Value>>(),
            "verdict": row.word.as_str(), "why": row.why, "workload": row.plan.workload,
            "seed": format!("0x{:x}", row.plan.seed), "clock": row.plan.clock,
            "figures": figures.collect::<BTreeMap<_, _>>(), "run": row.folder,
        })
        .to_string()
    }

    /// Returns the last line of `--json` output.
    pub(super) fn verdict(&self, files: &[PathBuf]) -> String {
        json!({
            "v": 1, "type": "verdict", "verb": "bench", "verdict": self.word().as_str(),
            "exit": self.exit(), "remark": self.remark(), "paths": files,
        })
        .to_string()
    }
}
