//! The conditions under which a strand's call belongs to a request.

use std::cmp::Ordering;

use super::{Request, Strand, StrandId, Timeline, Transfer};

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
            .or_else(|| self.only_request(strand, last, requests))
            .or_else(|| self.next_job(at, strand, after, requests))
    }

    /// Returns the request of a strand that was created for it, as the task of an ASGI server is.
    fn only_request(
        &self,
        strand: &Strand,
        last: Option<&Transfer>,
        requests: &[Request],
    ) -> Option<usize> {
        let response = self.transfers.last().filter(|transfer| !transfer.is_read)?;
        let request = response.request;
        let is_only = self.transfers.iter().all(|transfer| transfer.request == request);
        let is_new = self.calls.first().is_some_and(|first| *first > requests[request].read_at);

        // A pool's thread may run an unrelated job after its only response.
        let is_same_job = match strand.id {
            StrandId::Task(..) => true,
            _ => last.is_some_and(|last| {
                !last.is_read && compare_paths(&last.path, &strand.path) == Some(Ordering::Less)
            }),
        };
        (is_only && is_new && is_same_job).then_some(request)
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
        let precedes = compare_paths(&strand.path, &response.path) == Some(Ordering::Less);

        // A strand that works in batches answers several requests without a call between them.
        let following = after.iter().find(|transfer| transfer.request != response.request);
        let next_call = self.calls.get(self.calls.partition_point(|call| *call < response.at));
        let may_be_batch = following.is_some_and(|following| {
            is_waiting(following) && next_call.is_none_or(|call| *call > following.at)
        });
        (is_waiting(response) && precedes && !may_be_batch).then_some(response.request)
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

/// Orders two stacks by their instructions in the innermost function that they share. They have no
/// order if one instruction has called two functions, as a pool does for two jobs.
fn compare_paths(first: &[(u64, u64)], second: &[(u64, u64)]) -> Option<Ordering> {
    // A suspended `await` is at another instruction than a running one.
    let is_shared = |depth: usize| {
        let callee = |path: &[(u64, u64)]| path.get(depth + 1).map(|frame| frame.0);
        let distance = first[depth].1.abs_diff(second[depth].1);
        first[depth].0 == second[depth].0
            && (distance == 0 || distance <= AWAIT_BYTES_MAX && callee(first) == callee(second))
    };
    let depth = (0..first.len().min(second.len())).find(|depth| !is_shared(*depth))?;
    let (own, other) = (first[depth], second[depth]);
    (own.0 == other.0).then(|| own.1.cmp(&other.1))
}
