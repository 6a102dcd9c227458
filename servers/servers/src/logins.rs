//! Logs the clients in before the load, so that all runs of a hunt share that work.

use std::time::Duration;

use squall_clients::{PROBE_CLIENT, Protocol};
use squall_node::{Refusal, code};
use tokio::time::{Instant, sleep, timeout_at};

use crate::sessions::{Connector, timeout_refusal};
use crate::waits::Wait;

/// Maximum number of logins before the load. Further clients log in with their first request.
const LOGINS_MAX: usize = 32;
/// The pause after a first failed attempt. It doubles each time.
const FIRST_PAUSE: Duration = Duration::from_millis(250);

impl Connector {
    /// Logs in once for each of the workload's clients. Fails with the index of a node.
    pub(crate) async fn log_in(&self, protocol: &dyn Protocol) -> Result<(), (usize, Refusal)> {
        let _wait = Wait::begin("the clients to log in");
        let clients = self.config.plan.knobs.clients.concurrency.unwrap_or(1);
        let count = usize::try_from(clients).unwrap_or(LOGINS_MAX).clamp(1, LOGINS_MAX);

        // The clients are spread over the nodes in the same way.
        let nodes = self.client_facing_nodes().into_iter().cycle();
        for (index, node) in nodes.take(count).enumerate() {
            self.retry_login(protocol, index, node).await.map_err(|error| (node, error))?;
        }
        Ok(())
    }

    /// Repeats a login while the application may still be starting.
    async fn retry_login(
        &self,
        protocol: &dyn Protocol,
        index: usize,
        node: usize,
    ) -> Result<(), Refusal> {
        let deadline = Instant::now() + self.config.init_timeout();
        let mut pause = FIRST_PAUSE;
        loop {
            let attempt = protocol.log_in(self.target(node, PROBE_CLIENT), index);
            let error = match timeout_at(deadline, attempt).await {
                Ok(Ok(())) => return Ok(()),
                Ok(Err(error)) => error,
                Err(_) => {
                    let Refusal { code, text } = timeout_refusal();
                    Refusal { code, text: format!("login failed: {text}") }
                }
            };
            if error.code == code::PRECONDITION_FAILED || Instant::now() + pause >= deadline {
                return Err(error);
            }
            sleep(pause).await;
            pause *= 2;
        }
    }
}
