//! Translates user actions into changes to the plan.
//!
//! An action never changes the plan before its own time, so the run up to that point stays the
//! same.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use squall_node::ActorId;
use squall_workbench::{ManualActions, check_manual_request, workloads};
use squall_world::faults::{FaultAction, FaultKind};
use squall_world::knobs::{LoadChange, ManualRequest};
use squall_world::{ClockKind, Edit, EventPlan, OpsPlan, Plan, TimedMessageRef, node_id};

use squall_page::commands::{Action, MessageAction, MessageId};

/// Sender and receiver.
type Link = (ActorId, ActorId);

/// Adds an action to the plan, `at_us` after the start of the main phase.
///
/// # Errors
/// Returns the reason if the action is not possible at that time.
pub(super) fn add_action(plan: &mut Plan, at_us: u64, action: &Action) -> Result<(), String> {
    check_run_not_ended(plan, at_us, action)?;
    let mut hands = PlanEditor { plan, at_us };
    match action {
        Action::Kill(node) => hands.kill(node, None, false),
        Action::Power(_) if !can_lose_power(hands.plan) => {
            Err("these nodes have no disk that can lose power; use kill".to_owned())
        }
        Action::Power(node) => hands.kill(node, None, true),
        Action::Restart(node) => hands.kill(node, Some(0), false),
        Action::Start(node) => {
            let else_why = format!("was not killed; if it exited on its own, try: restart {node}");
            hands.end_matching_faults(FaultKind::Kill, node, &else_why)
        }
        Action::Pause(node) => hands.pause(node),
        Action::Resume(node) => {
            hands.check_node_up(node)?;
            hands.end_matching_faults(FaultKind::Pause, node, "is not paused")
        }
        Action::Isolate(nodes) => hands.isolate(nodes),
        Action::Cut { from, to, is_one_way } => hands.cut(from, to, *is_one_way),
        Action::Heal(nodes) => hands.heal(nodes),
        Action::Message(fate, message) => {
            hands.edit_message(*fate, message);
            Ok(())
        }
        Action::Ask { node, f, args } => hands.add_request(node, f, args),
        Action::Load(rate) => hands.set_load(*rate),
        Action::Put(_) => Err("this command needs a real queue; try: squall run queue".to_owned()),
        Action::Finish => hands.update_manual_ops(|it| it.finish_us = Some(at_us)),
        Action::Split
        | Action::Wait(_)
        | Action::Step
        | Action::Back(_)
        | Action::Return
        | Action::Status
        | Action::Help(_) => Ok(()),
    }
}

/// Sets the offset of a node's wall clock from `at_us` on, in place of any earlier one.
pub(super) fn set_clock_offset(plan: &mut Plan, at_us: u64, node: &str, offset_us: i64) {
    let mut editor = PlanEditor { plan, at_us };
    for event in editor.active_faults(FaultKind::ClockSkew, node) {
        editor.end_fault(event);
    }

    if offset_us != 0 {
        let parameters = json!({ "kind": "jump", "nodes": [node], "offset_us": offset_us });
        editor.begin_fault(FaultKind::ClockSkew, parameters, None);
    }
}

/// Rejects actions in the final phase, which has no faults and only the clients' final requests.
/// `finish` is still allowed if the main phase ended on its own.
fn check_run_not_ended(plan: &Plan, at_us: u64, action: &Action) -> Result<(), String> {
    let main_us = plan.phases.main_ms.saturating_mul(1_000);
    let is_ended = match plan.knobs.clients.finish_us {
        Some(finish_us) => finish_us <= at_us,
        None => main_us <= at_us && *action != Action::Finish,
    };
    if is_ended {
        return Err("all faults have ended, and the run can no longer be changed".to_owned());
    }
    Ok(())
}

/// Returns whether the nodes can lose their unsynced writes.
pub(super) fn can_lose_power(plan: &Plan) -> bool {
    plan.clock == ClockKind::Virtual || crate::platform::has_volatile_disks(plan)
}

/// Returns the links that are cut at `at_us`.
pub(super) fn cut_links_at(plan: &Plan, at_us: u64) -> BTreeSet<Link> {
    let in_force = plan.events.iter().filter(|event| is_in_force(event, at_us));
    in_force.flat_map(|event| event_links(plan, event)).collect()
}

/// Returns the most recently set background load in requests per second, or 0 if there is none.
pub(super) fn current_load(plan: &Plan) -> u64 {
    let loads = &plan.knobs.clients.loads;
    let gap_max_ns = loads.last().map_or(plan.ops.gap_max_ns, |load| load.gap_max_ns);
    2_000_000_000_u64.checked_div(gap_max_ns).map_or(0, |rate| rate.max(1))
}

fn event_links(plan: &Plan, event: &EventPlan) -> Vec<Link> {
    match event.to_action(&|name| node_id(&plan.nodes, name)) {
        Ok(FaultAction::Cut(links)) => links,
        _ => Vec::new(),
    }
}

fn is_in_force(event: &EventPlan, at_us: u64) -> bool {
    let begin = event.at_us.filter(|_| event.when.is_none());
    begin.is_some_and(|begin| begin <= at_us && at_us < begin.saturating_add(event.for_us))
}

struct PlanEditor<'a> {
    plan: &'a mut Plan,
    at_us: u64,
}

impl PlanEditor<'_> {
    /// Starts a fault. Without a duration, it lasts until the user ends it or the main phase is
    /// over.
    fn begin_fault(&mut self, kind: FaultKind, parameters: Value, for_us: Option<u64>) {
        let id = self.plan.events.iter().map(|event| event.id).max().unwrap_or(0) + 1;
        let rest = self.plan.phases.main_ms.saturating_mul(1_000).saturating_sub(self.at_us);
        let Value::Object(parameters) = parameters else { return };
        let event = EventPlan::at(kind, self.at_us, for_us.unwrap_or(rest.max(1)));
        self.plan.events.push(EventPlan { id, parameters, ..event });
    }

    /// Returns the indices of the faults of this kind that currently affect `node`.
    fn active_faults(&self, kind: FaultKind, node: &str) -> Vec<usize> {
        let is_struck = |event: &EventPlan| {
            let nodes = event.parameters.get("nodes").and_then(Value::as_array);
            event.kind == kind
                && is_in_force(event, self.at_us)
                && nodes.is_some_and(|nodes| nodes.iter().any(|name| name == node))
        };
        let events = self.plan.events.iter().enumerate();
        events.filter(|(_, event)| is_struck(event)).map(|(at, _)| at).collect()
    }

    fn end_fault(&mut self, event: usize) {
        let event = &mut self.plan.events[event];
        event.for_us = self.at_us - event.at_us.unwrap_or(self.at_us);
    }

    fn end_matching_faults(
        &mut self,
        kind: FaultKind,
        node: &str,
        else_why: &str,
    ) -> Result<(), String> {
        let events = self.active_faults(kind, node);
        if events.is_empty() {
            return Err(format!("{node} {else_why}"));
        }
        events.into_iter().for_each(|event| self.end_fault(event));
        Ok(())
    }

    fn check_node_up(&self, node: &str) -> Result<(), String> {
        if self.active_faults(FaultKind::Kill, node).is_empty() {
            return Ok(());
        }
        Err(format!("{node} is down; try: start {node}"))
    }

    fn kill(&mut self, node: &str, for_us: Option<u64>, power: bool) -> Result<(), String> {
        self.check_node_up(node)?;
        // In the simulator, every kill is a power loss.
        let power = power || self.plan.clock == ClockKind::Virtual;
        // An explicit start also revives a node that exited on its own.
        let parameters = json!({ "kind": "one", "nodes": [node], "power": power, "revives": true });
        self.begin_fault(FaultKind::Kill, parameters, for_us);
        Ok(())
    }

    fn pause(&mut self, node: &str) -> Result<(), String> {
        self.check_node_up(node)?;
        if !self.active_faults(FaultKind::Pause, node).is_empty() {
            return Err(format!("{node} is paused; try: resume {node}"));
        }
        self.begin_fault(FaultKind::Pause, json!({ "kind": "one", "nodes": [node] }), None);
        Ok(())
    }

    fn isolate(&mut self, nodes: &[String]) -> Result<(), String> {
        let others: Vec<_> = self.plan.nodes.iter().filter(|name| !nodes.contains(name)).collect();
        if others.is_empty() {
            return Err(format!("there are no nodes other than {}", nodes.join(", ")));
        }
        let kind = match nodes.len() {
            1 => "one",
            some if some < others.len() => "minority",
            _ => "majority",
        };
        let parameters = json!({ "kind": kind, "groups": [nodes, others] });
        self.begin_fault(FaultKind::Partition, parameters, None);
        Ok(())
    }

    fn cut(&mut self, from: &str, to: &str, is_one_way: bool) -> Result<(), String> {
        let id = |name: &str| node_id(&self.plan.nodes, name).unwrap_or_default();
        let (a, b) = (id(from), id(to));
        let cut = cut_links_at(self.plan, self.at_us);
        if cut.contains(&(a, b)) && (is_one_way || cut.contains(&(b, a))) {
            return Err(format!(
                "the link between {from} and {to} is already cut; try: heal {from} {to}"
            ));
        }
        let links = if is_one_way { vec![(a, b)] } else { vec![(a, b), (b, a)] };
        self.block_links(
            if is_one_way { FaultKind::PartitionOneWay } else { FaultKind::Partition },
            &links,
        );
        Ok(())
    }

    fn block_links(&mut self, kind: FaultKind, links: &[Link]) {
        let name = |id: ActorId| self.plan.nodes[id.index()].as_str();
        let mut blocked: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (from, to) in links {
            blocked.entry(name(*to)).or_default().push(name(*from));
        }
        let parameters = json!({ "kind": "link", "blocked": blocked });
        self.begin_fault(kind, parameters, None);
    }

    /// Heals all links, one node's links, or a single link. A fault that also cuts other links is
    /// ended, and each of those links is cut again separately.
    fn heal(&mut self, nodes: &[String]) -> Result<(), String> {
        let ids: Vec<_> = nodes.iter().filter_map(|name| node_id(&self.plan.nodes, name)).collect();
        let is_meant = |(from, to): &Link| ids.iter().all(|id| id == from || id == to);
        let events = self.plan.events.iter().enumerate();
        let events = events.filter(|(_, event)| is_in_force(event, self.at_us));
        let cuts: Vec<_> = events.map(|(at, event)| (at, event_links(self.plan, event))).collect();
        let mut has_healed = false;
        for (event, links) in cuts {
            let (healed, rest): (Vec<Link>, Vec<Link>) = links.into_iter().partition(is_meant);
            if healed.is_empty() {
                continue;
            }
            has_healed = true;
            self.end_fault(event);
            for (from, to) in rest.iter().copied() {
                let back = (to, from);
                if !rest.contains(&back) {
                    self.block_links(FaultKind::PartitionOneWay, &[(from, to)]);
                } else if from < to {
                    self.block_links(FaultKind::Partition, &[(from, to), back]);
                }
            }
        }
        if has_healed {
            return Ok(());
        }
        Err(match nodes {
            [] => "no link is cut".to_owned(),
            [node] => format!("none of {node}'s links is cut"),
            _ => format!("the link between {} is not cut", nodes.join(" and ")),
        })
    }

    fn edit_message(&mut self, fate: MessageAction, message: &MessageId) {
        let MessageId { from, to, name, link } = message.clone();
        let touched = TimedMessageRef { from, to, name, k: link, at_us: self.at_us };
        self.plan.edits.push(match fate {
            MessageAction::Drop => Edit::Lose(touched),
            MessageAction::Hold => Edit::Hold(touched),
            MessageAction::Deliver => Edit::Deliver(touched),
            MessageAction::Double => Edit::Repeat(touched),
        });
    }

    fn add_request(&mut self, node: &str, f: &str, args: &[String]) -> Result<(), String> {
        if f != super::scripted::GENERATED_REQUEST {
            check_manual_request(&self.plan.workload, f, args)?;
        }
        let at_us = self.at_us;
        let request =
            ManualRequest { at_us, node: node.to_owned(), f: f.to_owned(), args: args.to_vec() };
        self.update_manual_ops(|it| {
            let asks = it.asks.get_or_insert_default();
            asks.insert(asks.partition_point(|other| other.at_us <= at_us), request);
        })
    }

    /// Sets the background load. Gaps between requests are uniformly distributed from 0 to twice
    /// their mean.
    fn set_load(&mut self, rate: u64) -> Result<(), String> {
        let main_ms = self.plan.phases.main_ms.max(1);
        let rate_max = MEAN_REQUESTS_MAX.saturating_mul(1_000) / main_ms;
        if rate > rate_max {
            return Err(format!(
                "a run of {} s allows at most {rate_max} requests per second; shorten it with \
                 --time-limit to allow more",
                main_ms / 1_000
            ));
        }
        let gap_max_ns = 2_000_000_000_u64.checked_div(rate).map_or(0, |gap| gap.max(1));
        let load = LoadChange { at_us: self.at_us, gap_max_ns };
        self.update_manual_ops(|it| it.loads.push(load))
    }

    fn update_manual_ops(&mut self, change: impl FnOnce(&mut ManualActions)) -> Result<(), String> {
        let mut by_hand = ManualActions::from_plan(self.plan);
        change(&mut by_hand);
        by_hand.write_to(self.plan);
        self.plan.ops.to = required_slots(self.plan, &by_hand);
        Ok(())
    }
}

/// Minimum number of slots for background requests, regardless of the load.
const SLOTS_MIN: u64 = 20_000;
/// Maximum expected number of requests. Above this, a run might need more slots than a plan can
/// hold.
const MEAN_REQUESTS_MAX: u64 = OpsPlan::SLOTS_MAX / 16 * 15;

/// Returns enough slots for all background requests, assuming the highest load from the start. The
/// gaps are random, so a margin is added to the mean.
fn required_slots(plan: &Plan, by_hand: &ManualActions) -> u64 {
    let main_us = plan.phases.main_ms.saturating_mul(1_000);
    let end_us = by_hand.finish_us.map_or(main_us, |finish_us| finish_us.min(main_us));
    let gaps = by_hand.loads.iter().map(|load| load.gap_max_ns).chain([plan.ops.gap_max_ns]);
    let shortest = gaps.filter(|gap| *gap > 0).min();
    let mean = shortest.map_or(0, |gap| end_us.saturating_mul(2_000) / gap);
    mean.saturating_add(mean / 16 + 1_000).clamp(SLOTS_MIN, OpsPlan::SLOTS_MAX)
}

/// Prepares a plan for interactive use.
pub(super) fn prepare_interactive_plan(mut plan: Plan) -> Plan {
    let mut by_hand = ManualActions { asks: Some(Vec::new()), ..ManualActions::default() };
    if plan.ops.to == 0 {
        by_hand.loads.push(LoadChange { at_us: 0, gap_max_ns: 0 });
    }
    by_hand.write_to(&mut plan);
    let workload = workloads::find(&plan.workload);
    if workload.is_some_and(|it| it.shows_progress) && plan.clock == ClockKind::Virtual {
        plan.knobs.clients.progress = true;
    }
    plan.ops.to = required_slots(&plan, &by_hand);
    plan
}
