//! `redeploy`: a service stops gracefully, and starts again in a new container.
//!
//! The World counts the node as down from the start of the fault, and restarts it at the end. That
//! restart waits in the node's queue, so the old container always gets its whole grace period.

use std::rc::Rc;

use super::Nemesis;

impl Nemesis {
    pub(super) fn redeploy(&mut self, node: usize) {
        if self.finished.contains(&node) {
            return;
        }
        self.redeployed.insert(node);
        self.connector.restarts.set_incarnation(node, None);

        let grace_period = self.connector.config.file.nodes[node].lifecycle.grace_period;
        let machines = Rc::clone(&self.connector.machines);
        let logs = Rc::clone(&self.logs);
        self.connector.queues.push(node, async move {
            let report = |text: &str| {
                logs.append_marker(node, text);
                logs.add_line_to_trace(node, &format!("[squall] the service {text}"));
            };
            if let Some(simulation) = machines.simulation() {
                simulation.redeploy(node, grace_period, &report).await;
            } else {
                machines.replace_container(node).await;
                report("gets a new container, and loses the files outside its volumes");
            }
        });
    }
}
