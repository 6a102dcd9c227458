//! Applies the changes to each node in order, without delaying those to other nodes.

use std::pin::Pin;

use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;
use tokio::task::spawn_local;

type Job = Pin<Box<dyn Future<Output = ()>>>;

/// A queue for each machine. The plan's faults bound their lengths.
pub(crate) struct JobQueues(Vec<UnboundedSender<Job>>);

impl JobQueues {
    pub(crate) fn new(machines: usize) -> Self {
        let queue = |_| {
            let (sender, mut jobs) = unbounded_channel::<Job>();
            spawn_local(async move {
                while let Some(job) = jobs.recv().await {
                    job.await;
                }
            });
            sender
        };
        Self((0..machines).map(queue).collect())
    }

    pub(crate) fn push(&self, node: usize, job: impl Future<Output = ()> + 'static) {
        self.0[node].send(Box::pin(job)).ok();
    }

    /// Waits for the jobs that are in a node's queue now.
    pub(crate) async fn drain(&self, node: usize) {
        let (sender, done) = oneshot::channel();
        self.push(node, async { sender.send(()).unwrap_or_default() });
        done.await.ok();
    }
}
