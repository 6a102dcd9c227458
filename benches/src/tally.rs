//! Counts agreements and disagreements between checkers.

use std::collections::BTreeMap;

/// A running comparison of two checkers' verdicts.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    /// The number of histories checked. Each can yield several verdicts.
    pub(crate) histories: u64,
    judgements: u64,
    /// The number of comparisons in which both checkers found a violation.
    broken: u64,
    /// The count, an example and any known reason for each kind of disagreement.
    apart: BTreeMap<String, Disagreement>,
}

#[derive(Debug)]
struct Disagreement {
    count: u64,
    example: String,
    reason: Option<&'static str>,
}

impl Tally {
    /// Records that both checkers reached the same verdict.
    pub(crate) fn agree(&mut self, is_broken: bool) {
        self.judgements += 1;
        self.broken += u64::from(is_broken);
    }

    /// Records a disagreement with its kind, an example and the reason, if known.
    pub(crate) fn differ(&mut self, kind: String, example: String, reason: Option<&'static str>) {
        self.judgements += 1;
        let apart = self.apart.entry(kind).or_insert(Disagreement { count: 0, example, reason });
        apart.count += 1;
    }

    /// Returns whether every disagreement has a known reason.
    pub(crate) fn is_explained(&self) -> bool {
        self.apart.values().all(|apart| apart.reason.is_some())
    }

    /// Prints the disagreements, followed by a JSON summary.
    pub(crate) fn tell(&self) {
        for (kind, apart) in &self.apart {
            println!("{:>7} times: {kind}", apart.count);
            println!("        first at {}", apart.example);
            println!("        {}", apart.reason.unwrap_or("NOT EXPLAINED"));
        }
        let apart: u64 = self.apart.values().map(|apart| apart.count).sum();
        let unexplained = self.apart.values().filter(|apart| apart.reason.is_none());
        let unexplained: u64 = unexplained.map(|apart| apart.count).sum();
        println!(
            "{{\"histories\":{},\"judgements\":{},\"both_broken\":{},\"differ\":{apart},\
             \"unexplained\":{unexplained}}}",
            self.histories, self.judgements, self.broken
        );
    }
}
