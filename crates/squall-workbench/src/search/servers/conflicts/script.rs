//! Builds a plan in which every request is chosen. Each entity gets an episode of its own, so that
//! shrinking can remove the others.

use squall_node::Random;
use squall_world::Plan;
use squall_world::knobs::ManualRequest;
use squall_world::operations::{ArgumentSpec, ChosenRequest};
use squall_world::variations::Reseed;

use super::super::ServerHunt;
use super::super::episode::MS;
use super::super::schedules::targets;
use super::catalog::Catalog;
use super::experiments::Likeness;
use super::requests::{Request, Scene, rotate};
use crate::plan::manual::{ManualActions, SLOT_FUNCTION};

/// A run gets no further trial once it has this many requests, or has lasted this long.
const REQUESTS_MAX: usize = 110;
const LENGTH_US_MAX: u64 = 40_000 * MS;
/// An episode skips up to this many slots to reach hot keys that no request has used.
const SKIPPED_SLOTS_MAX: u64 = 64;
/// A survey has this many entities, and sends each operation twice for each, within the limits.
const SURVEY_ENTITIES: usize = 4;
const SURVEY_REQUESTS_MAX: usize = 48;
/// The time for one request of a survey, and for the workers after the last one.
pub(super) const SURVEY_GAP_MS: u64 = 200;
const SURVEY_TAIL_US: u64 = 1_500 * MS;
/// A request may take this much longer than in the survey, for example to open a connection.
pub(super) const MARGIN_MS: u64 = 10;

pub(super) struct Script<'a> {
    pub(super) hunt: &'a ServerHunt,
    pub(super) catalog: &'a Catalog,
    pub(super) plan: Plan,
    pub(super) random: Random,
    pub(super) now_us: u64,
    reseeds: Vec<Reseed>,
    sends: Vec<ManualRequest>,
    chosen: Vec<ChosenRequest>,
    /// The first slot of the current episode, which determines its hot keys, and the next slot.
    first_slot: u64,
    slot: u64,
    /// Moves the keys that come from a fixed set, so that episodes take turns on them.
    rotation: u64,
}

impl<'a> Script<'a> {
    pub(super) fn new(hunt: &'a ServerHunt, catalog: &'a Catalog, plan: Plan, seed: u64) -> Self {
        Self {
            hunt,
            catalog,
            plan,
            random: Random::new(seed),
            now_us: 0,
            reseeds: Vec::new(),
            sends: Vec::new(),
            chosen: Vec::new(),
            first_slot: 0,
            slot: 0,
            rotation: 0,
        }
    }

    pub(super) fn is_full(&self) -> bool {
        self.sends.len() >= REQUESTS_MAX || self.now_us >= LENGTH_US_MAX
    }

    /// Moves on to another entity. A `rotation` of 0 keeps the keys of a fixed set as they are.
    pub(super) fn begin_episode(&mut self, rotation: u64) {
        let specs = self.catalog.operations.iter().flat_map(|it| it.spec.args.values());
        let periods = specs.filter_map(|spec| match spec {
            ArgumentSpec::HotKey { keys, uses } => Some(u64::from(*keys) * u64::from(*uses)),
            _ => None,
        });
        if !self.reseeds.is_empty() {
            let period = periods.max().unwrap_or(0).min(SKIPPED_SLOTS_MAX);
            self.slot = self.slot.max(self.first_slot + period);
        }
        self.first_slot = self.slot;
        self.rotation = rotation;

        // On average, the run stays within a rate that the user has chosen.
        if self.hunt.has_fixed_rate {
            let least_us = self.sends.len() as u64 * (self.plan.ops.gap_max_ns / 2_000);
            self.now_us = self.now_us.max(least_us.next_multiple_of(MS));
        }

        let mut reseed = Reseed::default();
        reseed.at_us = self.now_us;
        reseed.seed = self.random.next_u64() >> 32;
        self.reseeds.push(reseed);
        self.now_us += MS;
    }

    pub(super) fn episodes(&self) -> u64 {
        self.reseeds.len() as u64
    }

    /// Sends a request now, to another node than `avoided` if there is one. Returns the node.
    pub(super) fn send(&mut self, request: &Request, avoided: &str) -> String {
        let spec = &self.catalog.operations[request.operation].spec;
        let mut chosen = ChosenRequest::default();
        chosen.slot = self.slot;
        chosen.operation.clone_from(&spec.name);
        for (name, argument) in &spec.args {
            let steps = if self.catalog.is_key(name, argument) { self.rotation } else { 0 };
            let value = request.args.get(name).and_then(|value| rotate(argument, value, steps));
            let Some(mut value) = value else { continue };
            if let (ArgumentSpec::HotKey { uses, .. }, Some(key)) = (argument, value.as_u64()) {
                value = (key + self.first_slot / u64::from(*uses).max(1)).into();
            }
            chosen.args.insert(name.clone(), value);
        }

        // A lock within one process does not exclude a replica.
        let mut nodes = targets(&self.plan);
        nodes.retain(|node| spec.is_sent_to(node));
        if nodes.len() > 1 {
            nodes.retain(|node| node != avoided);
        }
        let Some(node) = self.random.pick(&nodes).cloned() else { return String::new() };

        self.sends.push(ManualRequest {
            at_us: self.now_us,
            node: node.clone(),
            f: SLOT_FUNCTION.to_owned(),
            args: vec![self.slot.to_string()],
        });
        self.chosen.push(chosen);
        self.slot += 1;
        node
    }

    /// Sends a request, and waits for its response and for some of its background work.
    pub(super) fn send_and_wait(&mut self, request: &Request, background_ms_max: u64) {
        let operation = &self.catalog.operations[request.operation];
        self.send(request, "");
        let background_ms = operation.background_ms.min(background_ms_max);
        self.now_us += (operation.latency_ms + background_ms + MARGIN_MS) * MS;
    }

    /// Draws requests for one entity: each operation `count` times, in a random order.
    fn draw_tour(&mut self, count: usize, first: usize) -> Vec<Request> {
        let operations = self.catalog.operations.len();
        let mut order =
            Vec::from_iter((0..operations).cycle().skip(first).take(count * operations));
        self.random.shuffle(order.get_mut(1..).unwrap_or_default());

        let mut tour: Vec<Request> = Vec::new();
        for next in order {
            for operation in
                self.catalog.missing_prerequisites(next, &tour).into_iter().chain([next])
            {
                // Until a survey has shown which arguments are keys, any may be one.
                let is_repeated = tour.iter().any(|it| it.operation == operation);
                let varies = is_repeated && self.random.below(2) == 0;
                let likeness = if varies { Likeness::SameKeys } else { Likeness::Identical };
                tour.push(self.catalog.draw_request(operation, &tour, &likeness, &mut self.random));
            }
        }
        tour
    }

    /// Sends each operation once without a fault, which the verdict requires.
    pub(super) fn warm_up(&mut self) {
        self.begin_episode(0);
        for request in self.draw_tour(1, 0) {
            self.send_and_wait(&request, u64::MAX);
        }
    }

    /// Sends requests one at a time, so that each call has an evident cause.
    pub(super) fn add_survey(&mut self) -> Vec<Scene> {
        let mut scenes = Vec::new();
        for entity in 0..SURVEY_ENTITIES {
            self.begin_episode(0);
            let tour = self.draw_tour(2, entity);
            for (index, request) in tour.iter().enumerate() {
                scenes.push(Scene { at_us: self.now_us, requests: tour[..=index].to_vec() });
                self.send_and_wait(request, 0);
                self.now_us += SURVEY_GAP_MS * MS;
            }
            if scenes.len() >= SURVEY_REQUESTS_MAX {
                break;
            }
        }
        self.now_us += SURVEY_TAIL_US;
        scenes
    }

    pub(super) fn finish(self) -> Plan {
        let Self { mut plan, reseeds, sends, chosen, .. } = self;
        assert!(sends.is_sorted_by_key(|request| request.at_us));

        // The end of the range numbers the final requests, whose arguments must stay unique.
        plan.ops.to = plan.ops.to.max(self.slot);
        plan.ops.from = plan.ops.to;
        plan.phases.main_ms = self.now_us.div_ceil(MS);
        plan.knobs.servers.reseeds = reseeds;
        plan.knobs.workload.chosen_requests = chosen;
        ManualActions { asks: Some(sends), ..ManualActions::default() }.write_to(&mut plan);
        self.hunt.finish_holds(&mut plan);
        plan
    }
}
