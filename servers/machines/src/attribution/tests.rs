use squall_kernel::CallEffect;

use super::{Attribution, Executor, FrameState, Owner, Strand, StrandId, Tracker};

const DISPATCHER: StrandId = StrandId::Thread(1);
const THREAD: StrandId = StrandId::Thread(2);
/// The positions in a worker's function of its handler, its response and its cleanup.
const HANDLE: u64 = 10;
const RESPOND: u64 = 20;
const CLEAN_UP: u64 = 30;

#[derive(Default)]
struct Machine {
    tracker: Tracker,
    calls: Vec<Option<usize>>,
    /// The variables of the worker's loop.
    job: u64,
}

impl Machine {
    fn executor(&self, ids: &[StrandId], instruction: u64) -> Executor {
        let path = vec![
            FrameState { function: 1, instruction: 0, variables: self.job },
            FrameState { function: 2, instruction, variables: 0 },
        ];
        let strand = |id: &StrandId| Strand { path: path.clone(), ..Strand::new(*id) };
        Executor::Strands(ids.iter().map(strand).collect())
    }

    const fn take_job(&mut self) -> &mut Self {
        self.job += 1;
        self
    }

    fn read(&mut self, id: StrandId, end: u64) -> &mut Self {
        let mut effect = CallEffect::default();
        effect.accepted_end = end;
        effect.received_ns = 1;
        self.tracker.add_transfer(&effect, Some(self.executor(&[id], 0)));
        self
    }

    fn respond(&mut self, id: StrandId, end: u64) -> &mut Self {
        let mut effect = CallEffect::default();
        effect.accepted_end = end;
        self.tracker.add_transfer(&effect, Some(self.executor(&[id], RESPOND)));
        self
    }

    fn call(&mut self, ids: &[StrandId], instruction: u64) -> &mut Self {
        let call = self.tracker.add_call(&CallEffect::default(), self.executor(ids, instruction));
        self.calls.push(call);
        self
    }

    /// Returns the end of each call's request.
    fn ends(&self) -> Vec<Option<u64>> {
        let end = |call: &Option<usize>| match self.tracker.attribute((*call)?) {
            Attribution::Whole(Owner::Request(request)) => Some(request.end),
            _ => None,
        };
        self.calls.iter().map(end).collect()
    }
}

#[test]
fn a_thread_serves_the_request_that_it_has_read_even_if_it_crashes() {
    let mut machine = Machine::default();
    machine.read(THREAD, 1).call(&[THREAD], HANDLE).respond(THREAD, 1);
    machine.take_job().call(&[THREAD], HANDLE).read(THREAD, 3).call(&[THREAD], HANDLE);
    assert_eq!(machine.ends(), [Some(1), None, Some(3)]);
}

#[test]
fn a_thread_with_two_open_requests_serves_neither() {
    let mut machine = Machine::default();
    machine.read(THREAD, 1).read(THREAD, 3).call(&[THREAD], HANDLE);
    machine.respond(THREAD, 3).respond(THREAD, 1);
    assert_eq!(machine.ends(), [None]);
}

#[test]
fn the_cleanup_of_a_job_does_not_belong_to_the_next_job() {
    let mut machine = Machine::default();
    machine.read(DISPATCHER, 1).read(DISPATCHER, 3);
    machine.call(&[THREAD], HANDLE).respond(THREAD, 1).call(&[THREAD], CLEAN_UP);

    // A WSGI application's generator continues at an earlier instruction.
    machine.call(&[THREAD], HANDLE);
    machine.take_job().call(&[THREAD], HANDLE).respond(THREAD, 3);
    assert_eq!(machine.ends(), [Some(1), Some(1), None, Some(3)]);
}

#[test]
fn the_calls_of_a_batch_do_not_all_belong_to_its_first_response() {
    let mut machine = Machine::default();
    machine.read(DISPATCHER, 1).read(DISPATCHER, 3);
    machine.call(&[THREAD], HANDLE).call(&[THREAD], HANDLE).respond(THREAD, 1).respond(THREAD, 3);
    assert_eq!(machine.ends(), [None, None]);
}

#[test]
fn a_task_serves_the_request_that_its_waiter_answers() {
    let [handler, child, worker] = [1, 2, 3].map(|address| StrandId::Task(address, 0));
    let mut machine = Machine::default();
    machine.read(DISPATCHER, 1).call(&[child, handler], HANDLE).call(&[worker], HANDLE);
    machine.respond(handler, 1).call(&[handler], CLEAN_UP);
    assert_eq!(machine.ends(), [Some(1), None, Some(1)]);
}

#[test]
fn the_thread_of_an_unknown_event_loop_owns_nothing() {
    let mut machine = Machine::default();
    let mut effect = CallEffect::default();
    effect.is_polled = true;
    machine.read(THREAD, 1);
    assert_eq!(machine.tracker.add_call(&effect, machine.executor(&[THREAD], HANDLE)), None);
}
