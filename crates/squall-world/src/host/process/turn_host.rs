//! The host for a program whose turns are synchronous calls through a [`Transport`]. It sends the
//! same lines as the host of an ordinary process in virtual time, so both produce the same hash.

use squall_node::{ActorId, Instant, Moment};

use super::ProcessSpec;
use super::budget::MemoryBudgets;
use super::interrupt::is_interrupted;
use super::lines::{LINE_BYTES_MAX, LineSplitter, SplitLine};
use super::log::{Log, Stderr};
use super::program_clock::ProgramClock;
use super::protocol::{EndOfTurn, TURN_MESSAGES_MAX, encode_input, is_end_of_turn, start_record};
use super::stdout_parser::{NodeInfo, StdoutParser};
use super::step_watcher::StepWatcher;
use crate::faults::Skew;
use crate::host::interruption::{Interruption, WriteFaults};
use crate::host::{Host, HostInput, LifecycleChange, Output, Outputs, Progress};

/// The start of the lines that a transport may use for a protocol of its own.
const CONTROL_PREFIX: &[u8] = b"#squall ";

/// The output streams of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stream {
    Stdout,
    Stderr,
}

/// Takes a piece of output and the time of its turn. Returns whether the turn is over.
pub(super) type OutputReceiver<'a> = &'a mut dyn FnMut(Stream, &[u8], std::time::Instant) -> bool;

/// The reason why an incarnation cannot continue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TurnError {
    NotStarted,
    /// The program has exited or hangs.
    Unresponsive,
    InputClosed,
    Flood,
    /// It keeps its own time, or does not follow the turn protocol.
    NeedsRealTime,
}

/// Runs the incarnations of one node, one at a time.
pub(super) trait Transport {
    fn start(&mut self, spec: &ProcessSpec, variables: &[(&str, String)]) -> Result<(), TurnError>;

    /// Sends `input`, and passes on the output of the turn. Empty input is the end of the file.
    fn exchange(&mut self, input: &[u8], receive: OutputReceiver<'_>) -> Result<(), TurnError>;

    /// Kills the current incarnation, if there is one.
    fn stop(&mut self);

    /// Kills the current incarnation, and tells the World about its failure.
    fn fail(&mut self, error: TurnError, stderr: Option<&mut Stderr>, out: &mut Vec<Output>);
}

pub(super) struct TurnHost<T: Transport> {
    pub(super) transport: T,
    spec: ProcessSpec,
    node_info: NodeInfo,
    budgets: MemoryBudgets,
    log: Log,
    /// The record of the node's input, if one is kept.
    pub(super) input_log: Option<Log>,
    clock: ProgramClock,
    incarnation: Option<Incarnation>,
    watcher: StepWatcher,
    line: Vec<u8>,
}

struct Incarnation {
    lines: LineSplitter,
    parser: StdoutParser,
    stderr: Stderr,
    lines_sent: u64,
    /// The lines that arrived before `init`, or `None` once that has been sent.
    pre_init_input: Option<Vec<u8>>,
}

impl<T: Transport> TurnHost<T> {
    pub(super) fn new(transport: T, spec: ProcessSpec, node_info: NodeInfo, log: Log) -> Self {
        let budgets = MemoryBudgets::new();
        budgets.add_node();
        Self {
            transport,
            clock: ProgramClock::new(spec.has_shim()),
            watcher: StepWatcher::for_program(&spec),
            spec,
            node_info,
            budgets,
            log,
            input_log: None,
            incarnation: None,
            line: Vec::new(),
        }
    }

    fn start(&mut self, at: Moment, incarnation: u32) -> Result<(), TurnError> {
        self.clock.start_incarnation();
        if incarnation == 0 {
            self.spec.clear_data_dir().map_err(|_| TurnError::NotStarted)?;
        }

        let variables = self.spec.turn_protocol_env(incarnation, self.clock.local_time(at));
        if let Some(log) = &mut self.input_log {
            log.write(start_record(&self.spec, &variables).as_bytes());
        }
        self.transport.start(&self.spec, &variables)?;
        self.incarnation = Some(Incarnation {
            lines: LineSplitter::new(self.budgets.lines.new_reservation(), LINE_BYTES_MAX),
            parser: StdoutParser::new(self.node_info.clone()),
            stderr: Stderr::new(self.budgets.lines.new_reservation()),
            lines_sent: 0,
            pre_init_input: Some(Vec::new()),
        });
        Ok(())
    }

    fn stop(&mut self) {
        self.incarnation = None;
        self.transport.stop();
    }

    fn fail(&mut self, error: TurnError, out: &mut Vec<Output>) {
        let mut stderr = self.incarnation.take().map(|it| it.stderr);
        self.transport.fail(error, stderr.as_mut(), out);
    }

    /// Sends the current line, and collects the output until the end of the turn.
    fn run_turn(&mut self, at: Moment, out: &mut Vec<Output>) -> Result<(), TurnError> {
        let Incarnation { lines, parser, stderr, lines_sent, .. } =
            self.incarnation.as_mut().ok_or(TurnError::NotStarted)?;
        let (mut is_over, mut is_wrong, mut wake) = (false, false, None);
        let first_output = out.len();
        let is_flood = |out: &[Output]| (out.len() - first_output) as u64 > TURN_MESSAGES_MAX;
        let has_shim = self.spec.has_shim();
        let (log, node_info, clock) = (&mut self.log, &self.node_info, &self.clock);

        let result = self.transport.exchange(&self.line, &mut |stream, bytes, now| {
            if stream == Stream::Stderr {
                stderr.feed(bytes, now, (log, node_info), out);
                return false;
            }
            let mut printed = Vec::new();
            lines.feed(bytes, &mut |piece, number| match piece {
                SplitLine::Line(line) if line.starts_with(CONTROL_PREFIX) => is_wrong = true,
                piece => parser.parse_output(piece, number, &mut printed),
            });
            for mut output in printed {
                if let Output::Spoken(message) = &mut output {
                    if is_end_of_turn(&message.name, &message.dest) {
                        let turn = serde_json::from_slice::<EndOfTurn<'_>>(&message.body).ok();
                        wake = turn.as_ref().and_then(|turn| turn.wake);
                        is_wrong |= has_shim && wake.is_none();
                        is_over = turn.as_ref().is_some_and(|turn| turn.read >= *lines_sent);
                        is_wrong |= turn.is_none_or(|turn| turn.own.is_some());
                        continue;
                    }
                    clock.convert_sleep_request(message);
                }
                out.push(output);
            }
            is_over || is_wrong || is_flood(out)
        });

        if is_flood(out) {
            out.truncate(first_output);
            return Err(TurnError::Flood);
        }
        // A program without a library reports no turns, and may have left out a newline.
        let rest = lines.partial_line();
        if !is_over
            && !rest.is_empty()
            && parser.handle_partial_line(rest, lines.partial_line_number(), out)
        {
            lines.discard_partial();
        }
        result?;

        if let Some(Output::Spoken(mut sleep)) =
            self.clock.wake_up_request(at, wake, &self.node_info)
        {
            self.clock.convert_sleep_request(&mut sleep);
            out.push(Output::Spoken(sleep));
        }
        if is_wrong || is_interrupted() { Err(TurnError::NeedsRealTime) } else { Ok(()) }
    }
}

impl<T: Transport> Host for TurnHost<T> {
    fn step(&mut self, at: Moment, input: HostInput<'_>, out: &mut Outputs) -> Progress {
        let HostInput::Message { name, .. } = input else { return Progress::Quiescent };
        let Some(incarnation) = &mut self.incarnation else {
            out.stale = true;
            return Progress::Quiescent;
        };

        encode_input(&mut self.line, (at, &mut self.clock), input, &self.node_info.name);
        if let Some(log) = &mut self.input_log {
            log.write(&self.line);
        }
        incarnation.lines_sent += 1;
        match &mut incarnation.pre_init_input {
            Some(held_back) if name != "init" => held_back.extend_from_slice(&self.line),
            held_back => {
                self.line.extend(held_back.take().unwrap_or_default());
                if let Err(error) = self.run_turn(at, &mut out.list) {
                    self.fail(error, &mut out.list);
                }
            }
        }
        Progress::Quiescent
    }

    fn life(
        &mut self,
        at: Moment,
        _: ActorId,
        change: LifecycleChange,
        out: &mut Outputs,
    ) -> Progress {
        match change {
            LifecycleChange::Start { incarnation, .. } => {
                self.stop();
                if let Err(error) = self.start(at, incarnation) {
                    self.fail(error, &mut out.list);
                }
            }
            LifecycleChange::Kill { .. } | LifecycleChange::End => self.stop(),
            LifecycleChange::CloseInput if self.incarnation.is_some() => {
                // The program is expected to exit, and only its last output matters.
                self.line.clear();
                self.run_turn(at, &mut out.list).ok();
                self.fail(TurnError::InputClosed, &mut out.list);
            }
            LifecycleChange::CloseInput | LifecycleChange::Pause | LifecycleChange::Resume => {}
        }
        Progress::Quiescent
    }

    fn watch_files(&mut self) {
        self.watcher.watch_files(&self.spec.data);
    }

    fn tear_write(&mut self, key: u64) -> bool {
        self.watcher.tear_write(key)
    }

    fn start_checkpoints(&mut self) {
        self.watcher.start_checkpoints(&self.spec.data);
    }

    fn restore_checkpoint(&mut self, choices: &[usize]) -> Option<usize> {
        self.watcher.restore_checkpoint(&self.spec.data, choices)
    }

    fn interrupt_step(
        &mut self,
        faults: &WriteFaults,
        outputs: &mut Vec<Output>,
    ) -> Option<Interruption> {
        self.watcher.interrupt(&self.spec.data, faults, outputs)
    }

    fn has_clock(&self) -> bool {
        self.clock.is_in_use()
    }

    fn skew(&mut self, now: Instant, skew: Skew) {
        self.clock.add_skew(now, skew);
    }

    fn fork(&self) -> Option<Box<dyn Host>> {
        None
    }
}

impl<T: Transport> Drop for TurnHost<T> {
    fn drop(&mut self) {
        self.stop();
    }
}
