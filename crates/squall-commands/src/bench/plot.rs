//! Plots the comparison.

use squall_view::{ComparedRun, Comparison, MetricValues, Panel};

use super::{Bench, RunResult, display_value};

impl Bench {
    pub(super) fn plot(&self) -> Comparison {
        let run = |row: &RunResult| ComparedRun {
            values: row.values.iter().map(|value| display_value(value).into_owned()).collect(),
            verdict: row.verdict.as_str().to_owned(),
        };
        let panels = [
            self.duration_panel("latency of successes, ms", "latency"),
            self.duration_panel("time to reach all nodes, ms", "stable"),
            self.amount_panel("successes / s", "ok-rate"),
            self.amount_panel("messages / op", "msgs-per-op"),
        ];
        Comparison {
            title: self.title(),
            remark: self.measurement_note().to_owned(),
            varied: self.varied.iter().map(|it| it.flag.clone()).collect(),
            runs: self.rows.iter().map(run).collect(),
            panels: panels.into_iter().flatten().collect(),
            command: self.command.clone(),
        }
    }

    /// Returns a panel with the quantiles of a duration metric, if any run reports it.
    fn duration_panel(&self, name: &str, figure: &str) -> Option<Panel> {
        let quantiles = |row: &RunResult| {
            let quantile = |which| row.metric_millionths(&format!("{figure}-{which}"));
            let [p50, p95, p99, max] = ["p50", "p95", "p99", "max"].map(quantile);
            Some([p50?, p95?, p99?, max?])
        };
        let all: Vec<_> = self.rows.iter().map(quantiles).collect();
        let is_known = all.iter().any(Option::is_some);
        is_known.then(|| Panel { name: name.to_owned(), figures: MetricValues::Durations(all) })
    }

    fn amount_panel(&self, name: &str, figure: &str) -> Option<Panel> {
        let amount = |row: &RunResult| row.metric_millionths(figure).map(|amount| amount / 1_000);
        let all: Vec<_> = self.rows.iter().map(amount).collect();
        let is_known = all.iter().any(Option::is_some);
        is_known.then(|| Panel { name: name.to_owned(), figures: MetricValues::Amounts(all) })
    }
}
