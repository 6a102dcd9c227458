//! Plots the comparison.

use squall_view::{Compared, Comparison, Figures, Panel};

use super::{Bench, Row, shown};

impl Bench {
    pub(super) fn picture(&self) -> Comparison {
        let run = |row: &Row| Compared {
            values: row.values.iter().map(|value| shown(value).into_owned()).collect(),
            verdict: row.word.as_str().to_owned(),
        };
        let panels = [
            self.durations("latency of successes, ms", "latency"),
            self.durations("time to reach all nodes, ms", "stable"),
            self.amounts("successes / s", "ok-rate"),
            self.amounts("messages / op", "msgs-per-op"),
        ];
        Comparison {
            title: self.title(),
            remark: self.remark().to_owned(),
            varied: self.varied.iter().map(|it| it.flag.clone()).collect(),
            runs: self.rows.iter().map(run).collect(),
            panels: panels.into_iter().flatten().collect(),
            command: self.command.clone(),
        }
    }

    /// Returns a panel with the quantiles of a duration metric, if any run reports it.
    fn durations(&self, name: &str, figure: &str) -> Option<Panel> {
        let quantiles = |row: &Row| {
            let quantile = |which| row.millionths(&format!("{figure}-{which}"));
            let [p50, p95, p99, max] = ["p50", "p95", "p99", "max"].map(quantile);
            Some([p50?, p95?, p99?, max?])
        };
        let all: Vec<_> = self.rows.iter().map(quantiles).collect();
        let is_known = all.iter().any(Option::is_some);
        is_known.then(|| Panel { name: name.to_owned(), figures: Figures::Durations(all) })
    }

    fn amounts(&self, name: &str, figure: &str) -> Option<Panel> {
        let amount = |row: &Row| row.millionths(figure).map(|amount| amount / 1_000);
        let all: Vec<_> = self.rows.iter().map(amount).collect();
        let is_known = all.iter().any(Option::is_some);
        is_known.then(|| Panel { name: name.to_owned(), figures: Figures::Amounts(all) })
    }
}
