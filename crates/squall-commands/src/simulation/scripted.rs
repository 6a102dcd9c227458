//! A run of built-in nodes in which only commands advance time, for the figures of lessons.
//!
//! It accepts the commands of `squall play`, and those in `contributing/write-lessons.md`.
//! Nothing is saved, and nothing depends on real time.

use std::sync::Arc;

use serde_json::Value;
use squall_page::RunSource;
use squall_page::commands::{Action, MessageId};
use squall_terminal::exit::Failure;
use squall_workbench::{ManualActions, check_manual_request, check_run};
use squall_world::knobs::ManualRequest;

use super::actions::set_clock_offset;
use super::simulator::Simulator;
use super::{AppliedAction, InteractiveRun, STEP_NS, to_nanos};
use crate::cli::PlayArgs;
use crate::test::TestRequest;

/// The function in a plan that stands for one of the workload's own requests.
pub(super) const GENERATED_REQUEST: &str = "@slot";
/// A page replays and draws the whole run after each click. A longer run refuses to continue.
const ROWS_MAX: usize = 100_000;
/// The interval between the requests of a burst, which is longer than a round trip to a node.
const BURST_INTERVAL_US: u64 = 2_000;
const DEFAULT_SEED: u64 = 1;

/// A simulated cluster that follows a script.
#[derive(Debug)]
pub struct ScriptedRun(InteractiveRun);

impl ScriptedRun {
    /// Starts the cluster.
    pub fn new(args: PlayArgs) -> Result<Self, Failure> {
        let (test, _) = args.into_test_args();
        if !test.bin.is_empty() || test.cluster.is_some() {
            return Err(Failure::usage("a figure can run only built-in nodes"));
        }

        let request = TestRequest::from_args(&test)?;
        let mut plan = request.generate_plan(request.seed.unwrap_or(DEFAULT_SEED));
        // `--byzantine` comes with random partitions, but here the script makes them.
        plan.events.retain(|event| event.parameters.get("kind").is_none_or(|kind| kind != "twins"));
        InteractiveRun::new(plan, request.store).map(Self)
    }

    /// Executes a command, and returns a description of its effects.
    ///
    /// # Errors
    /// Returns the reason if the command is invalid, or not possible now.
    pub fn execute(&mut self, command: &str) -> Result<String, String> {
        let words: Vec<_> = command.split_whitespace().collect();
        if words == ["status"] {
            return self.0.act(None, command);
        }
        self.check_open()?;

        let first_event = self.0.stage.observer.descriptions.len();
        match words[..] {
            ["until", node, field, ref value @ ..] => {
                self.wait_for_field(node, field, &value.join(" "))?;
            }
            [verb @ ("drop" | "hold" | "deliver" | "double"), from, to, name] => {
                let message = self.wait_for_message([from, to, name])?;
                self.0.act(None, &format!("{verb} {message}"))?;
            }
            ["skew", node, offset_ms] => self.skew_clock(node, offset_ms)?,
            [ref request @ .., "&"] => {
                let action = self.parse(request)?;
                self.0.apply(self.0.now_ns(), action)?;
            }
            _ => {
                let action = self.parse(&words)?;
                self.perform(action)?;
            }
        }

        // Findings belong to the verdict, and background clients matter only for `request`.
        let shows_clients = words.first() == Some(&"request");
        let events = self.0.stage.observer.descriptions.iter().skip(first_event).filter(|event| {
            !event.is_finding && event.process.is_none_or(|process| process < 0 || shows_clients)
        });
        Ok(Vec::from_iter(events.map(|event| event.text.as_str())).join("\n"))
    }

    /// Sends many requests at short intervals. Adding them one by one takes quadratic time.
    ///
    /// # Errors
    /// Returns the reason if a command is not a valid request. None is sent then.
    pub fn send_burst(&mut self, commands: &[String]) -> Result<(), String> {
        self.check_open()?;
        let mut plan = (*self.0.stage.plan).clone();
        let mut manual = ManualActions::from_plan(&plan);
        let mut applied = Vec::new();
        let mut at_us = self.0.stage.to_plan_us(self.0.now_ns()) + BURST_INTERVAL_US;

        for command in commands {
            let action = self.0.parse_action(None, command)?;
            let Action::Ask { node, f, args } = action.clone() else {
                return Err("a burst consists of requests".to_owned());
            };
            check_manual_request(&plan.workload, &f, &args)?;
            manual.asks.get_or_insert_default().push(ManualRequest { at_us, node, f, args });
            applied.push(AppliedAction { at_us, action, plan_change: None });
            at_us += BURST_INTERVAL_US;
        }

        manual.write_to(&mut plan);
        self.0.stage.amend_plan(&Arc::new(plan))?;
        self.0.actions.extend(applied);
        self.0.stage.run_until(self.0.stage.to_run_ns(at_us));
        Ok(())
    }

    /// Returns the simulated time, in µs since the start.
    #[must_use]
    pub const fn now_us(&self) -> u64 {
        self.0.stage.simulated_ns / 1_000
    }

    /// Returns whether the run has ended.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.0.stage.world.end().is_some()
    }

    /// Returns the rows of the run's [`squall_view::Scene`], as JSON.
    #[must_use]
    pub fn rows(&self) -> String {
        self.0.stage.observer.scene.json_from(0)
    }

    /// Checks the history so far, and returns the contents of `results.json`.
    pub fn check(&self) -> Result<Value, Failure> {
        let Simulator { plan, world, .. } = &self.0.stage;
        // Only a complete run's report has the findings of the final phase.
        let report = if self.is_over() {
            squall_workbench::run(plan, None)?
        } else {
            world.partial_report()
        };
        serde_json::from_str(&check_run(plan, report).results.to_json())
            .map_err(|error| Failure::data(error.to_string()))
    }

    fn parse(&mut self, words: &[&str]) -> Result<Action, String> {
        let ["request", args @ .., "at", node] = words else {
            return self.0.parse_action(None, &words.join(" "));
        };

        let is_valid = (1..=2).contains(&args.len())
            && args.iter().all(|arg| arg.parse::<u16>().is_ok())
            && self.0.base_plan.nodes.iter().any(|name| name == node);
        if !is_valid {
            return Err("expected a number and a node, as in: request 3 at n1".to_owned());
        }
        let args = args.iter().map(|arg| (*arg).to_owned()).collect();
        Ok(Action::Ask { node: (*node).to_owned(), f: GENERATED_REQUEST.to_owned(), args })
    }

    fn perform(&mut self, action: Action) -> Result<(), String> {
        let now_ns = self.0.now_ns();
        match action {
            Action::Wait(time) => self.wait_until(now_ns.saturating_add(to_nanos(time)))?,
            Action::Finish => {
                self.0.apply(now_ns, action)?;
                self.0.stage.run_to_end();
            }
            Action::Ask { ref f, .. } => {
                // A generated request comes from one of the background clients.
                let is_generated = f == GENERATED_REQUEST;
                let first = self.0.apply(now_ns, action)?;
                self.0.advance_until(|stage| {
                    let events = stage.observer.descriptions[first..].iter();
                    events.filter_map(|it| it.process).find(|it| is_generated || *it < 0)
                });
            }
            Action::Back(_) | Action::Return => return Err("type undo to go back".to_owned()),
            _ => drop(self.0.act(None, &action.to_string())?),
        }
        Ok(())
    }

    fn skew_clock(&mut self, node: &str, offset_ms: &str) -> Result<(), String> {
        let Ok(offset_ms) = offset_ms.parse::<i32>() else {
            return Err("expected a node and an offset in ms, as in: skew n1 -1000".to_owned());
        };

        // A plan can be amended only in the future.
        let at_us = self.0.stage.to_plan_us(self.0.now_ns()) + 1;
        let mut plan = (*self.0.stage.plan).clone();
        set_clock_offset(&mut plan, at_us, node, i64::from(offset_ms) * 1_000);

        self.0.stage.amend_plan(&Arc::new(plan))?;
        self.0.stage.run_until(self.0.stage.to_run_ns(at_us) + 1);
        Ok(())
    }

    fn wait_until(&mut self, end_ns: u64) -> Result<(), String> {
        while self.0.now_ns() < end_ns && !self.is_over() {
            self.check_open()?;
            self.0.stage.run_until(end_ns.min(self.0.now_ns() + STEP_NS));
        }
        Ok(())
    }

    fn wait_for_field(&mut self, node: &str, field: &str, value: &str) -> Result<(), String> {
        let find = |stage: &Simulator| stage.observer.field(node, field).filter(|it| it == value);
        let timed_out = || format!("{node}'s {field} did not become {value} within 10 s");
        self.0.advance_until(find).map(drop).ok_or_else(timed_out)
    }

    /// Returns the oldest matching message in flight, or else the next one. `*` matches any name.
    fn wait_for_message(&mut self, pattern: [&str; 3]) -> Result<MessageId, String> {
        let is_match = |message: &&MessageId| {
            let names = [&message.from, &message.to, &message.name];
            pattern.into_iter().zip(names).all(|(wanted, name)| wanted == "*" || wanted == name)
        };
        let find = |stage: &Simulator| stage.observer.in_flight.values().find(is_match).cloned();
        self.0.advance_until(find).ok_or_else(|| "no such message was sent".to_owned())
    }

    fn check_open(&self) -> Result<(), String> {
        if self.is_over() {
            return Err("this run is over".to_owned());
        } else if self.0.stage.observer.scene.len() > ROWS_MAX {
            return Err("this run is too long to continue; start over".to_owned());
        }
        Ok(())
    }
}
