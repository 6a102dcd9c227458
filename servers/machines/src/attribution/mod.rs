//! Finds the request that a machine was serving when it made a call or used a file.
//!
//! The kernel reports each read and write of an accepted connection, and each call. The readers in
//! `source_lines` name the *strand* behind them: a thread, an asyncio task or a goroutine. A call
//! belongs to the request that its strand has read and answered, or that a strand waiting for it
//! has; `rules.rs` has the conditions. Node.js has no strands, but a callback's variables lead to
//! the connection of its response.
//!
//! Timing is never evidence. A call that no rule covers has no request.

mod rules;
#[cfg(test)]
mod tests;

use squall_collections::SortedMap;
use squall_kernel::CallEffect;

use crate::SourceLine;

/// After this many transfers and calls, a machine's further calls have no owner.
const EVENTS_MAX: usize = 1 << 20;

/// The work that the calls in one write, or a file operation, belong to.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Attribution {
    /// All belong to one owner.
    Whole(Owner),
    /// A client has sent the calls of several owners together.
    Batch {
        /// Distinguishes the writes of a machine.
        write: usize,
        /// The owners of the latest calls on the connection, ending with the last one in the write.
        owners: Vec<Option<Owner>>,
        /// The application's lines behind the same calls.
        lines: Vec<Vec<SourceLine>>,
    },
}

/// The work that has made a call.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Owner {
    /// The handler of a request.
    Request(ServedRequest),
    /// A thread or task that was not seen serving a request, by its number on its machine.
    Worker(usize),
}

/// A request that a machine has read.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ServedRequest {
    /// The machine's end of the connection.
    pub end: u64,
    /// The thread that began to read it.
    pub thread: u32,
    /// The time of that read.
    pub received_ns: u64,
    /// The name of squall's client and the time in ms at which it sent the request, if one did.
    pub client: Option<(String, u64)>,
}

/// Identifies a sequential flow of control within a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum StrandId {
    /// A thread, which may run many unrelated jobs.
    Thread(u32),
    /// A task's address and a hash of its name, which no other task shares.
    Task(u64, u64),
    /// The address of a goroutine, a greenlet, a job or an `async` call. A later one may reuse it.
    Fiber(u64),
}

/// A strand at the moment of a system call.
#[derive(Clone, Debug)]
pub(crate) struct Strand {
    pub(crate) id: StrandId,
    /// Its frames, outermost first, if they are known.
    pub(crate) path: Vec<FrameState>,
    /// Whether it only performs one step of the strand that waits for it.
    pub(crate) is_helper: bool,
    /// The address of the job that it runs, if it is a pool's thread.
    pub(crate) job: Option<u64>,
}

/// The state of one frame of a stack.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FrameState {
    pub(crate) function: u64,
    pub(crate) instruction: u64,
    /// A hash of the addresses of its variables' values.
    pub(crate) variables: u64,
}

/// The work that a callback of an event loop continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Continuation {
    /// The unfinished response on the connection with this file descriptor.
    Response(u32),
    /// The `async` call at this address, for which nothing waits.
    Detached(u64),
}

/// The maker of a system call.
pub(crate) enum Executor {
    /// The running strand, followed by those that wait for it.
    Strands(Vec<Strand>),
    Callback(Continuation),
    /// See [`Attribution::Batch`].
    Batch {
        continuations: Vec<Option<Continuation>>,
        lines: Vec<Vec<SourceLine>>,
    },
}

struct Request {
    served: ServedRequest,
    /// The positions of its first read and of its response's first write among all events.
    read_at: usize,
    answered_at: Option<usize>,
}

/// A strand's read of a request, or its write of the response.
struct Transfer {
    at: usize,
    request: usize,
    is_read: bool,
    path: Vec<FrameState>,
}

/// The events of one strand, in order.
#[derive(Default)]
struct Timeline {
    transfers: Vec<Transfer>,
    /// The positions of the calls that it has made or waited for.
    calls: Vec<usize>,
}

enum Call {
    /// `strands` have their numbers, and `worker` is its owner if it has no request.
    Pending {
        at: usize,
        strands: Vec<(usize, Strand)>,
        worker: usize,
    },
    Known(Attribution),
}

/// Collects the events of one machine.
#[derive(Default)]
pub(crate) struct Tracker {
    events: usize,
    requests: Vec<Request>,
    calls: Vec<Call>,
    /// The timelines, by the numbers of their strands.
    timelines: Vec<Timeline>,
    /// The number of each process's strands.
    numbers: SortedMap<(u32, StrandId), usize>,
    /// The latest request at each end, and at each process's file descriptors.
    by_end: SortedMap<u64, usize>,
    by_descriptor: SortedMap<(u32, u32), usize>,
    /// The client at each end, and the time of its latest data.
    clients: SortedMap<u64, (String, u64)>,
}

impl Strand {
    pub(crate) const fn new(id: StrandId) -> Self {
        Self { id, path: Vec::new(), is_helper: false, job: None }
    }
}

impl Executor {
    /// Returns the thread of a program whose stacks cannot be read.
    pub(crate) fn thread(effect: &CallEffect) -> Self {
        Self::Strands(vec![Strand::new(StrandId::Thread(effect.thread))])
    }
}

impl Tracker {
    /// Notes that one of squall's clients has connected to an end.
    pub(crate) fn add_client(&mut self, end: u64, name: String) {
        self.clients.insert(end, (name, 0));
    }

    pub(crate) fn note_client_data(&mut self, end: u64, at_ms: u64) {
        if let Some((_, sent_ms)) = self.clients.get_mut(&end) {
            *sent_ms = at_ms;
        }
    }

    /// Adds a read or a write of an accepted connection.
    pub(crate) fn add_transfer(&mut self, effect: &CallEffect, executor: Option<Executor>) {
        let Some(at) = self.next_position() else { return };
        let &CallEffect { accepted_end: end, thread, received_ns, real_process, .. } = effect;
        let is_read = received_ns != 0;

        // The first read after a response begins the next request.
        let latest = self.by_end.get(&end).map(|request| &self.requests[*request]);
        if is_read && latest.is_none_or(|request| request.answered_at.is_some()) {
            let client = self.clients.get(&end).cloned();
            let served = ServedRequest { end, thread, received_ns, client };
            self.by_end.insert(end, self.requests.len());
            self.requests.push(Request { served, read_at: at, answered_at: None });
        }

        // A server's greeting answers no request.
        let Some(&request) = self.by_end.get(&end) else { return };
        if is_read {
            self.by_descriptor.insert((real_process, effect.descriptor), request);
        } else {
            self.requests[request].answered_at.get_or_insert(at);
        }

        let Some(Executor::Strands(strands)) = executor else { return };
        for Strand { id, path, is_helper, .. } in strands {
            let number = self.number(real_process, id);
            self.timelines[number].transfers.push(Transfer { at, request, is_read, path });
            if !is_helper {
                break;
            }
        }
    }

    /// Adds a request to another machine, or a file operation. Returns its number for
    /// [`Tracker::attribute`], unless it can have no owner.
    pub(crate) fn add_call(&mut self, effect: &CallEffect, executor: Executor) -> Option<usize> {
        let at = self.next_position()?;
        let process = effect.real_process;
        let call = match executor {
            Executor::Strands(strands) => {
                // An event loop's thread alternates between tasks that squall cannot see.
                if effect.is_polled && matches!(strands.first()?.id, StrandId::Thread(_)) {
                    return None;
                }

                // The jobs of a pool's thread are unrelated.
                let owner = strands.iter().find(|strand| !strand.is_helper)?;
                let worker = self.number(process, owner.job.map_or(owner.id, StrandId::Fiber));
                let number = |strand: Strand| {
                    let number = self.number(process, strand.id);
                    self.timelines[number].calls.push(at);
                    (number, strand)
                };
                Call::Pending { at, strands: strands.into_iter().map(number).collect(), worker }
            }
            Executor::Callback(continuation) => {
                Call::Known(Attribution::Whole(self.owner_of(process, continuation)?))
            }
            Executor::Batch { continuations, lines } if effect.is_whole_write => {
                let owner = |continuation: Option<_>| self.owner_of(process, continuation?);
                let owners = continuations.into_iter().map(owner).collect();
                Call::Known(Attribution::Batch { write: at, owners, lines })
            }
            Executor::Batch { .. } => return None,
        };
        self.calls.push(call);
        Some(self.calls.len() - 1)
    }

    /// Returns the owner of a call, once the run has ended.
    pub(crate) fn attribute(&self, call: usize) -> Attribution {
        let (at, strands, worker) = match &self.calls[call] {
            Call::Pending { at, strands, worker } => (*at, strands, *worker),
            Call::Known(attribution) => return attribution.clone(),
        };
        let request = strands.iter().find_map(|(number, strand)| {
            self.timelines[*number].request_at(at, strand, &self.requests)
        });
        Attribution::Whole(match request {
            Some(request) => Owner::Request(self.requests[request].served.clone()),
            None => Owner::Worker(worker),
        })
    }

    fn next_position(&mut self) -> Option<usize> {
        self.events += 1;
        (self.events <= EVENTS_MAX).then_some(self.events)
    }

    fn number(&mut self, process: u32, id: StrandId) -> usize {
        *self.numbers.entry((process, id)).or_insert_with(|| {
            self.timelines.push(Timeline::default());
            self.timelines.len() - 1
        })
    }

    fn owner_of(&mut self, process: u32, continuation: Continuation) -> Option<Owner> {
        Some(match continuation {
            Continuation::Response(descriptor) => {
                let request = self.by_descriptor.get(&(process, descriptor))?;
                Owner::Request(self.requests[*request].served.clone())
            }
            Continuation::Detached(call) => {
                Owner::Worker(self.number(process, StrandId::Fiber(call)))
            }
        })
    }
}
