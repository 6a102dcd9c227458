//! The steps between the final reads and the end of a run.

use std::time::Duration;

use squall_node::Random;
use squall_workload::ProbeRequests;
use squall_world::operations::OPERATIONS;
use squall_world::real;

use crate::new_finding;
use crate::runtime::{Cluster, Observations};

/// The short runs of a hunt read only a sample, which is still likely to cover every shard.
const SAMPLED_WITNESSES_PER_NODE: usize = 6;

impl Cluster {
    /// Examines the cluster. `history` is `None` if the run was cut short.
    pub(crate) async fn run_final_checks(
        &self,
        mut history: Option<&str>,
        seen: &mut Observations,
    ) {
        let (connector, file) = (&self.connector, &self.connector.config.file);
        // A crash loop is the cause of whatever else would fail.
        if history.is_some() && !connector.await_stable_nodes().await {
            history = None;
        }
        if history.is_some() && (!self.followers.is_empty() || file.workload == OPERATIONS) {
            seen.findings.extend(connector.find_closed_port().await);
        }
        if let Some(drivers) = &self.drivers {
            if history.is_some() {
                drivers.finish().await;
            }
            drivers.report(seen);
        }
        // The check precedes the final writes, which are not in its history.
        if file.has_check() {
            let (attempts, finding) = match history {
                Some(history) => connector.run_final_check(history).await,
                None => (0, None),
            };
            seen.marks.push((real::CHECK_RUNS.to_owned(), attempts));
            seen.findings.extend(finding);
        }
        if let Some(probes) =
            self.probes.as_ref().filter(|it| history.is_some() && !it.writes.is_empty())
        {
            self.write_and_read_back(probes, seen).await;
        }
        if let Some((node, what)) = connector.machines.find_bypass().await {
            let help = "nodes must reach each other only at the addresses from placeholders such \
                        as {peers}; otherwise use the namespaces back end or a Compose file";
            let name = connector.machines.nodes()[node].machine.name.clone();
            seen.findings.push(new_finding(real::BYPASS, name, what, String::new(), help));
        }
    }

    async fn write_and_read_back(&self, probes: &ProbeRequests, seen: &mut Observations) {
        let connector = &self.connector;
        let before = connector.read_before_writes(probes).await;
        let mut delay = Duration::ZERO;
        let accepted = connector.retry_final_writes(&probes.writes, &mut delay).await;
        if accepted.is_ok() && !delay.is_zero() && connector.machines.simulation().is_some() {
            let delay_ms = u64::try_from(delay.as_millis()).unwrap_or(u64::MAX);
            seen.marks.push((real::WRITE_DELAY_MS.to_owned(), delay_ms));
        }
        let accepted = accepted.map_err(|finding| seen.findings.push(finding)).unwrap_or_default();
        seen.marks.push((real::FINAL_WRITES.to_owned(), accepted.len() as u64));
        if connector.config.plan.events.is_empty() {
            connector.errors.report_rejected_writes(&connector.config.file.operations, seen);
        }
        let written =
            probes.read_backs.iter().zip(accepted).filter(|(_, is_accepted)| *is_accepted);
        let written: Vec<_> = written.map(|(it, _)| it.clone()).collect();
        let mut witnesses = self.witnesses.clone();
        let plan = &connector.config.plan;
        if let Some(reseed) = plan.knobs.servers.reseeds.last() {
            Random::new(reseed.seed).shuffle(&mut witnesses);
            witnesses.truncate(SAMPLED_WITNESSES_PER_NODE * plan.nodes.len());
        }
        let count = (written.len() + witnesses.len()) as u64;
        seen.marks.extend((count > 0).then(|| (real::READ_BACKS.to_owned(), count)));
        for (written, when) in
            [(witnesses, "before the first fault"), (written, "after the last fault")]
        {
            if let Some(finding) =
                connector.read_back((probes, before.clone()), written, when).await
            {
                return seen.findings.push(finding);
            }
        }
    }
}
