//! Tells whether a finding goes beyond what Maelstrom, or a Gossip Glomers challenge, would test.

use squall_workloads::maelstrom::{self, MaelstromWorkload};
use squall_world::knobs::{CheckKnobs, NilRead};
use squall_world::{Plan, Shape};

use super::fault_counts;
use super::verdict::is_failure;
use crate::verdict::results::RunVerdict;

/// A way in which a finding is stricter than Maelstrom or the workload's challenge.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct Caveat {
    /// The difference, as a sentence.
    pub text: String,
    /// The flag with which a hunt leaves it out.
    pub flag: String,
}

/// Returns the caveats of a finding in a program. `recheck` judges the same run under a plan with
/// other checks.
pub fn find_caveats(plan: &Plan, recheck: impl Fn(&Plan) -> Option<RunVerdict>) -> Vec<Caveat> {
    let known =
        maelstrom::find(&plan.workload).filter(|_| plan.has_program() && !plan.has_servers());
    let Some(known) = known else { return Vec::new() };
    let passes_with = |relax: &dyn Fn(&mut CheckKnobs)| {
        let mut lenient = plan.clone();
        relax(&mut lenient.knobs.checks);
        recheck(&lenient).is_some_and(|verdict| !is_failure(verdict))
    };
    let mut caveats = Vec::from_iter(fault_caveat(plan, known));
    let mut add = |text: String, flag: String| caveats.push(Caveat { text, flag });
    if let Some(challenge) = &known.challenge {
        let nodes = challenge.nodes;
        if plan.nodes.len() > nodes && nodes > 1 {
            add(format!("The challenge has only {nodes} nodes."), format!("--node-count {nodes}"));
        }
        if plan.network.dist != Shape::Constant && plan.network.latency_us > 0 {
            let text = "The challenge has a constant latency, which keeps messages in order.";
            add(text.to_owned(), "--latency-dist constant".to_owned());
        }
        if let Some(model) = challenge
            .model
            .filter(|it| passes_with(&|checks| checks.consistency_models = Some((*it).to_owned())))
        {
            add(
                format!("The challenge requires only {model}."),
                format!("--consistency-models {model}"),
            );
            return caveats;
        }
    }
    if plan.knobs.checks.nil_read == Some(NilRead::Initial)
        && passes_with(&|checks| checks.nil_read = Some(NilRead::Any))
    {
        add("Maelstrom ignores a read of null.".to_owned(), "--nil-read any".to_owned());
    } else if passes_with(&|checks| checks.maelstrom_checks = true) {
        add("Maelstrom does not check this.".to_owned(), "--maelstrom-checks".to_owned());
    }
    caveats
}

fn fault_caveat(plan: &Plan, known: &MaelstromWorkload) -> Option<Caveat> {
    let own = known.challenge.as_ref().map_or(maelstrom::FAULTS, |challenge| challenge.faults);
    let kinds: Vec<String> = fault_counts(plan).into_keys().collect();
    let beyond = |own: &[&str]| {
        let others: Vec<&str> =
            kinds.iter().map(String::as_str).filter(|it| !own.contains(it)).collect();
        (!others.is_empty()).then(|| others.join(" or "))
    };
    let text = match (beyond(maelstrom::FAULTS), beyond(own)?) {
        (Some(kinds), _) => format!("Maelstrom has no {kinds} fault."),
        (None, kinds) => format!("The challenge has no {kinds} fault."),
    };
    Some(Caveat { text, flag: format!("--nemesis {}", own.first().unwrap_or(&"''")) })
}
