//! Results that workers report while the disks are full.
//!
//! The queue's clock is paused during that time, so the lease stays valid. The member buffers the
//! report and submits it once there is space, whether or not the worker retries.

use std::sync::Arc;
use std::time::Duration;

use squall_node::{Refusal, code};
use squall_replica::is_disk_full;
use squall_web::Error;

use super::{AppState, refusal_to_error};
use crate::{Command, LeaseHolder, QueueResponse};

/// Maximum memory for buffered reports. Beyond it, workers must retry their reports themselves.
pub(super) const BUFFERED_BYTES_MAX: usize = 64 << 20;
/// Memory overhead of one report, excluding its result.
const REPORT_OVERHEAD_BYTES: usize = 4 << 10;
const RETRY_INTERVAL: Duration = Duration::from_millis(250);

impl AppState {
    /// Completes a task, either immediately or once there is disk space.
    pub(super) async fn complete(
        &self,
        id: u64,
        by: LeaseHolder,
        result: Arc<[u8]>,
    ) -> Result<QueueResponse, Error> {
        let size = u32::try_from(result.len() + REPORT_OVERHEAD_BYTES).unwrap_or(u32::MAX);
        let command = Command::Complete { id, by, result };
        let refusal = match self.execute(command.clone()).await {
            Err(refusal) if is_disk_full(&refusal) => refusal,
            answer => return answer.map_err(refusal_to_error),
        };
        let Ok(permit) = Arc::clone(&self.pending_report_permits).try_acquire_many_owned(size)
        else {
            return Err(refusal_to_error(refusal));
        };
        let shop = self.clone();
        tokio::spawn(async move {
            let may_pass = |refusal: Refusal| {
                [code::TIMEOUT, code::TEMPORARILY_UNAVAILABLE, code::ABORT].contains(&refusal.code)
            };
            tokio::time::sleep(RETRY_INTERVAL).await;
            while shop.execute(command.clone()).await.is_err_and(may_pass) {
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
            drop(permit);
        });
        Err(refusal_to_error(refusal)
            .with_field("detail", "the result will be stored once there is space"))
    }
}
