//! Finds the nodes that have stopped responding for good. Even a node that may not serve clients
//! can refuse their requests.

use squall_history::{History, Operation};
use squall_workload::CRASH;
use squall_world::{End, Finding, Plan};

use super::progress::is_baseline;
use super::requests::{UNANSWERED, is_unanswered};
use super::run_record::RunRecord;

/// Outside hunts, a node has hung if its last requests, which were sent over at least this long,
/// got no response.
const SILENCE_NS_MIN: u64 = 2_000_000_000;

/// Returns the nodes whose silence no fault explains.
pub(super) fn find_hung_nodes<'p>(plan: &'p Plan, run: &RunRecord) -> Vec<&'p str> {
    let knobs = &plan.knobs;
    let has_cause = run.end != End::Done || !run.exits.is_empty() || run.has_message_storm();
    if has_cause || plan.has_servers() || knobs.checks.maelstrom_checks {
        return Vec::new();
    } else if knobs.checks.requires_responses {
        return find_silent_nodes(plan, &run.history);
    }

    // A node with a service time may be overloaded on purpose.
    let is_calm = match knobs.hunt {
        true => is_baseline(plan) && plan.edits.is_empty(),
        false => run.fault_spans.is_empty() && knobs.nodes.service_time_us.is_none(),
    };
    if !is_calm || run.history.events.iter().all(|event| event.error.is_none()) {
        return Vec::new();
    }

    let requests = client_requests(&run.history);
    let has_hung = |node: &&str| {
        let own = requests.iter().filter(|it| is_sent_to(it, node) && it.completion.is_some());
        let ignored = own.rev().take_while(|it| is_unanswered(it)).map(|it| it.invocation.time);
        let times_ns = Vec::from_iter(ignored);
        let [last_ns, .., first_ns] = times_ns[..] else { return false };
        match knobs.hunt {
            true => first_ns < plan.phases.main_ms * 1_000_000 / 2,
            false => last_ns - first_ns >= SILENCE_NS_MIN,
        }
    };
    plan.nodes.iter().map(String::as_str).filter(has_hung).collect()
}

/// Returns the nodes that received final requests, and responded to none.
pub(crate) fn find_silent_nodes<'p>(plan: &'p Plan, history: &History) -> Vec<&'p str> {
    let requests = client_requests(history);
    let is_silent = |node: &&str| {
        let mut last =
            requests.iter().filter(|it| is_sent_to(it, node) && it.is_final()).peekable();
        last.peek().is_some() && last.all(is_unanswered)
    };
    plan.nodes.iter().map(String::as_str).filter(is_silent).collect()
}

/// Makes sure that each of the `hung` nodes has a finding. The first `recorded` findings are those
/// of the run itself, and the others those of its checkers.
pub(super) fn add_findings(
    plan: &Plan,
    hung: &[&str],
    findings: &mut Vec<(Finding, u64)>,
    recorded: usize,
) {
    for node in hung {
        let is_own = |finding: &Finding| finding.code == UNANSWERED && finding.node == *node;

        // After faults, the single timeouts say less than that the node never recovered.
        if plan.knobs.checks.requires_responses {
            findings.extract_if(recorded.., |(finding, _)| is_own(finding)).for_each(drop);
        }
        if !findings.iter().any(|(finding, _)| is_own(finding)) {
            findings.push((to_finding(node), 1));
        }
    }
}

fn to_finding(node: &str) -> Finding {
    Finding {
        code: UNANSWERED,
        node: node.to_owned(),
        line_no: None,
        column: None,
        raw: String::new(),
        what: "the node stopped responding for good".to_owned(),
        help: "look for a wait without a timeout, such as for a lost message; respond with error \
               11 if the node cannot serve a request, or pass --accept hang"
            .to_owned(),
    }
}

pub(crate) fn client_requests(history: &History) -> Vec<Operation<'_>> {
    let mut requests = history.operations().list;
    requests.retain(|it| it.invocation.process.is_client() && it.f() != CRASH);
    requests
}

fn is_sent_to(request: &Operation<'_>, node: &str) -> bool {
    request.invocation.node.as_deref() == Some(node)
}
