//! Counts agreements and disagreements between checkers.

use std::collections::BTreeMap;

/// A running comparison of two checkers' verdicts.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    /// The number of histories checked. Each can yield several verdicts.
    pub(crate) histories: u64,
    comparisons: u64,
    /// The number of comparisons in which both checkers found a violation.
    both_broken: u64,
    /// The count, an example and any known reason for each kind of disagreement.
    disagreements: BTreeMap<String, Disagreement>,
}

#[derive(Debug)]
struct Disagreement {
    count: u64,
    example: String,
    reason: Option<&'static str>,
}

impl Tally {
    /// Records that both checkers reached the same verdict.
    pub(crate) fn record_agreement(&mut self, is_broken: bool) {
        self.comparisons += 1;
        self.both_broken += u64::from(is_broken);
    }

    /// Records a disagreement with its kind, an example and the reason, if known.
    pub(crate) fn record_disagreement(
        &mut self,
        kind: String,
        example: String,
        reason: Option<&'static str>,
    ) {
        self.comparisons += 1;
        let disagreement =
            self.disagreements.entry(kind).or_insert(Disagreement { count: 0, example, reason });
        disagreement.count += 1;
    }

    /// Returns whether every disagreement has a known reason.
    pub(crate) fn is_explained(&self) -> bool {
        self.disagreements.values().all(|disagreement| disagreement.reason.is_some())
    }

    /// Prints the disagreements, followed by a JSON summary.
    pub(crate) fn print_report(&self) {
        for (kind, disagreement) in &self.disagreements {
            println!("{:>7} times: {kind}", disagreement.count);
            println!("        first at {}", disagreement.example);
            println!("        {}", disagreement.reason.unwrap_or("NOT EXPLAINED"));
        }
        let total: u64 = self.disagreements.values().map(|disagreement| disagreement.count).sum();
        let unexplained =
            self.disagreements.values().filter(|disagreement| disagreement.reason.is_none());
        let unexplained: u64 = unexplained.map(|disagreement| disagreement.count).sum();
        println!(
            "{{\"histories\":{},\"judgements\":{},\"both_broken\":{},\"differ\":{total},\
             \"unexplained\":{unexplained}}}",
            self.histories, self.comparisons, self.both_broken
        );
    }
}
