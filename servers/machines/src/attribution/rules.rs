//! The conditions under which a strand's call belongs to a request.

use super::{FrameState, Request, Strand, StrandId, Timeline, Transfer};

/// This many of a strand's earlier transfers are searched for a request that is still open.
const LOOK_BACK_MAX: usize = 64;
/// The instructions of one `await` are at most this far apart.
const AWAIT_BYTES_MAX: u64 = 6;

impl Timeline {
    /// Returns the request that the strand was serving when it made or awaited the call `at`.
    pub(super) fn request_at(
        &self,
        at: usize,
        strand: &Strand,
        requests: &[Request],
    ) -> Option<usize> {
        let (before, after) =
            self.transfers.split_at(self.transfers.partition_point(|transfer| transfer.at < at));

        // A strand that has read several requests may be working on any of them.
        let last = before.last();
        let is_other_open = |transfer: &Transfer| {
            transfer.is_read
                && last.is_some_and(|last| last.request != transfer.request)
                && requests[transfer.request].answered_at.is_some_and(|answer| answer > at)
        };
        if before.iter().rev().take(LOOK_BACK_MAX).any(is_other_open) {
            return None;
        }

        served_in_turn(last, after, requests)
            .or_else(|| self.only_request(strand, requests))
            .or_else(|| self.next_job(at, strand, after, requests))
            .or_else(|| self.finished_job(at, strand, before, requests))
    }

    /// Returns the request of a task that was created for it, as that of an ASGI server is.
    fn only_request(&self, strand: &Strand, requests: &[Request]) -> Option<usize> {
        let request = self.transfers.last().filter(|transfer| !transfer.is_read)?.request;
        let is_only = self.transfers.iter().all(|transfer| transfer.request == request);
        let is_new = self.calls.first().is_some_and(|first| *first > requests[request].read_at);
        (matches!(strand.id, StrandId::Task(..)) && is_only && is_new).then_some(request)
    }

    /// Returns the request that the strand answers next, if a dispatcher has read it.
    fn next_job(
        &self,
        at: usize,
        strand: &Strand,
        after: &[Transfer],
        requests: &[Request],
    ) -> Option<usize> {
        let response = after.first().filter(|transfer| !transfer.is_read)?;
        let is_waiting = |transfer: &Transfer| requests[transfer.request].read_at < at;

        // Work that follows the previous response appears later in the code than a response does.
        let precedes = find_fork(&strand.path, &response.path)
            .is_some_and(|(call, response)| call.instruction < response.instruction);

        // A strand that works in batches answers several requests without a call between them.
        let following = after.iter().find(|transfer| transfer.request != response.request);
        let next_call = self.calls.get(self.calls.partition_point(|call| *call < response.at));
        let may_be_batch = following.is_some_and(|following| {
            is_waiting(following) && next_call.is_none_or(|call| *call > following.at)
        });
        (is_waiting(response) && precedes && !may_be_batch).then_some(response.request)
    }

    /// Returns the request that the strand has answered, if it is still in the same function call.
    fn finished_job(
        &self,
        at: usize,
        strand: &Strand,
        before: &[Transfer],
        requests: &[Request],
    ) -> Option<usize> {
        let response = before.last().filter(|transfer| !transfer.is_read)?;
        let (call, answer) = find_fork(&strand.path, &response.path)?;
        let mut own = before.iter().rev().take_while(|own| own.request == response.request);
        let reads_requests = own.any(|transfer| transfer.is_read);

        // The objects of a job that has arrived since then may have the same addresses.
        let later = &requests[requests.partition_point(|request| request.read_at < response.at)..];
        let next = self.transfers.get(before.len()).map(|next| requests[next.request].read_at);
        let may_be_next_job = later
            .iter()
            .take_while(|request| request.read_at < at)
            .any(|request| request.answered_at.is_none() || next == Some(request.read_at));

        let follows = reads_requests || answer.instruction < call.instruction && !may_be_next_job;
        (follows && call.variables == answer.variables).then_some(response.request)
    }
}

/// Returns the request that the strand has read or begun to answer, and answers before it turns to
/// any other.
fn served_in_turn(
    last: Option<&Transfer>,
    after: &[Transfer],
    requests: &[Request],
) -> Option<usize> {
    let request = last?.request;
    let mut own = after.iter().take_while(|transfer| transfer.request == request);

    // A crash or a closed connection leaves a request without any response.
    let is_served =
        own.any(|transfer| !transfer.is_read) || requests[request].answered_at.is_none();
    is_served.then_some(request)
}

/// Returns the two states of the frame at which two stacks part, if they can be those of one job.
/// They cannot if an outer frame has other variables, or has called another function.
fn find_fork(first: &[FrameState], second: &[FrameState]) -> Option<(FrameState, FrameState)> {
    for (depth, (own, other)) in first.iter().zip(second).enumerate() {
        if own.function != other.function {
            return None;
        }

        // A suspended `await` is at another instruction than a running one.
        let callee = |path: &[FrameState]| path.get(depth + 1).map(|frame| frame.function);
        let distance = own.instruction.abs_diff(other.instruction);
        if distance > AWAIT_BYTES_MAX || distance > 0 && callee(first) != callee(second) {
            return Some((*own, *other));
        } else if own.variables != other.variables {
            return None;
        }
    }
    None
}
