//! Turns: a process that says when it is done with what it was told, so that time can jump.
//!
//! ```text
//! World      one line ──▶ process    {"src":"c1","dest":"n0","body":{…}}
//!            ◀── its lines, then     {"src":"n0","dest":"timer","body":{"type":"turn","read":17}}
//! ```
//!
//! The World hands over one line and waits until the process has read all lines that it was ever
//! told. What it says meanwhile is said at the moment of that line. A process that keeps time in
//! another way, by threads or by sleeping, would be cheated of its time: it is told as a finding.

use std::borrow::Cow;
use std::time::{Duration, Instant};

use serde::Deserialize;

use super::child::{Loan, Process};
use super::linux::{busy_time, own_queue_time};
use super::poller::{self, READ_BYTES};
use super::speech::Speaker;
use super::together;
use crate::host::Output;

/// Who hears that a turn is over; see `docs/timer.md`.
const SERVICE: &str = "timer";
const TURN: &str = "turn";
/// A process that computes for so long at a time is given up.
const TURN_MAX: Duration = Duration::from_secs(5);
/// Where it has to wait for a processor, it gets that time in addition, up to this in all.
const BUSY_MACHINE_MAX: Duration = Duration::from_secs(30);
/// Between two looks at a process that says nothing.
const LOOK: Duration = Duration::from_millis(100);
/// How long a process that has closed its stdout may take to end.
const END_MAX: Duration = Duration::from_millis(500);
/// A turn that took longer is looked at: the process may have slept.
const SLOW: Duration = Duration::from_millis(10);
/// What a process may wait in all, for its files and the like. It counts as sleeping only if that
/// is also more than half of its time: a busy machine makes everybody wait.
const SLEPT_MAX: Duration = Duration::from_millis(60);

/// How far a life of a process is.
#[derive(Debug)]
pub(super) struct Turns {
    /// Whether a process that keeps time by itself ends the run.
    is_strict: bool,
    /// Lines that it was told.
    told: u64,
    /// Nothing more is to be expected of it.
    is_lost: bool,
    /// Whether it was told that the process keeps time by itself.
    has_own_time: bool,
    /// How long the World has waited for it since its first turn, and how much of that cannot be
    /// sleep: what it and the World had used by then.
    waited: Option<(Duration, Duration)>,
    buffer: Vec<u8>,
    outputs: Vec<Output>,
}

/// What a process says at the end of a turn.
#[derive(Deserialize)]
struct Turn<'a> {
    read: u64,
    /// What keeps time for it beside the service, if something does.
    #[serde(borrow)]
    own: Option<Cow<'a, str>>,
}

impl Turns {
    pub(super) fn new(is_strict: bool) -> Self {
        Self {
            is_strict,
            told: 0,
            is_lost: false,
            has_own_time: false,
            waited: None,
            buffer: vec![0; READ_BYTES],
            outputs: Vec::new(),
        }
    }

    /// Another life begins.
    pub(super) fn begin(&mut self) {
        (self.told, self.is_lost, self.waited) = (0, false, None);
    }

    /// The process was told another line.
    pub(super) fn tell(&mut self) {
        self.told += 1;
    }

    /// Takes what the process says until it has read every line. Says whether it still lives.
    pub(super) fn hear(
        &mut self,
        process: &Process,
        speaker: &Speaker,
        out: &mut Vec<Output>,
    ) -> bool {
        if self.is_lost {
            return false;
        }
        let begun = poller::now();
        loop {
            let loan =
                &mut Loan { now: begun, buffer: &mut self.buffer, outputs: &mut self.outputs };
            let is_open = process.listen(LOOK, loan);
            if self.is_over(speaker, out) {
                self.look_for_sleep(process, speaker, begun, out);
                return true;
            }
            let waited = poller::now().duration_since(begun);
            if !is_open {
                self.is_lost = true;
                self.bury(process, out);
                return false;
            }
            if waited >= TURN_MAX && waited >= patience(process) {
                self.is_lost = true;
                self.give_up(process, speaker, out);
                return false;
            }
        }
    }

    /// Hands on what was said. Says whether the turn is over.
    fn is_over(&mut self, speaker: &Speaker, out: &mut Vec<Output>) -> bool {
        let mut is_over = false;
        for output in std::mem::take(&mut self.outputs) {
            match &output {
                Output::Spoken(spoken) if is_end_of_turn(&spoken.name, &spoken.dest) => {
                    let turn: Option<Turn<'_>> = serde_json::from_slice(&spoken.body).ok();
                    let Some(Turn { read, own }) = turn else { continue };
                    is_over = read >= self.told;
                    if let Some(own) = own {
                        self.keeps_time(speaker, &own, out);
                    }
                }
                _ => out.push(output),
            }
        }
        is_over
    }

    /// Looks whether a process that took its time has used it.
    fn look_for_sleep(
        &mut self,
        process: &Process,
        speaker: &Speaker,
        begun: Instant,
        out: &mut Vec<Output>,
    ) {
        let took = poller::now().duration_since(begun);
        let Some((waited, used)) = &mut self.waited else {
            // Until now it was starting, which several do at once.
            together::join(process.group());
            self.waited = Some((Duration::ZERO, awake_time(process).unwrap_or_default()));
            return;
        };
        *waited += took;
        if took < SLOW {
            return;
        }
        // Without scheduler statistics, sleeping cannot be told from computing.
        let Some(awake) = awake_time(process) else { return };
        let slept = waited.saturating_sub(awake.saturating_sub(*used));
        if slept > SLEPT_MAX && slept > *waited / 2 {
            let own = format!("it waited for {} ms while it handled messages", slept.as_millis());
            self.keeps_time(speaker, &own, out);
        }
    }

    fn keeps_time(&mut self, speaker: &Speaker, own: &str, out: &mut Vec<Output>) {
        if std::mem::replace(&mut self.has_own_time, true) {
            return;
        }
        let what = format!("the node keeps time by itself: {own}");
        let help = "wait by the timers of the library, or let time be real: --clock wall";
        out.push(speaker.finding(OWN_TIME, String::new(), what, help));
        if self.is_strict {
            out.push(Output::Done);
        }
    }

    /// The process has closed its stdout: its end is near.
    pub(super) fn bury(&mut self, process: &Process, out: &mut Vec<Output>) {
        let begun = poller::now();
        let pause = Duration::from_micros(200);
        loop {
            let now = poller::now();
            let loan = &mut Loan { now, buffer: &mut self.buffer, outputs: &mut self.outputs };
            if process.ended(loan) {
                break;
            }
            if now.duration_since(begun) > END_MAX {
                process.look(loan);
                break;
            }
            std::thread::sleep(pause);
        }
        process.collect(out);
    }

    fn give_up(&mut self, process: &Process, speaker: &Speaker, out: &mut Vec<Output>) {
        process.condemn();
        if self.is_strict {
            let own = format!("it was busy with a message for {} s", TURN_MAX.as_secs());
            return self.keeps_time(speaker, &own, out);
        }
        let what = format!(
            "the node was given up: after {} s it was still busy with a message",
            TURN_MAX.as_secs()
        );
        let help = match self.waited {
            Some(_) => "look for a handler that never ends, or computes for too long",
            None => "it never said that it is done, as squall's libraries do: try --clock wall",
        };
        out.push(speaker.finding("SQ07", process.last_told(), what, help));
    }
}

/// How long a process has computed, or waited for a processor; and how long this thread has waited
/// for one, while the process may have been done already.
fn awake_time(process: &Process) -> Option<Duration> {
    let [computed, queued] = busy_time(process.group())?;
    Some(computed + queued + own_queue_time())
}

/// How long a process may take for one turn.
fn patience(process: &Process) -> Duration {
    let [_, queued] = busy_time(process.group()).unwrap_or([BUSY_MACHINE_MAX; 2]);
    (TURN_MAX + queued).min(BUSY_MACHINE_MAX)
}

/// The code of findings about a process that keeps time by itself.
pub const OWN_TIME: &str = "SQ15";

/// Whether a message says that a turn is over.
pub(super) fn is_end_of_turn(name: &str, dest: &str) -> bool {
    name == TURN && dest == SERVICE
}
