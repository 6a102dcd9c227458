//! Finds the shortest cycle of each class, following Adya (1999) and Elle (2020).
//!
//! | class | edges |
//! |---|---|
//! | `G0` | ww |
//! | `G1c` | ww, wr; at least one wr |
//! | `G-single-item` | ww, wr, exactly one rw |
//! | `G-nonadjacent-item` | ww, wr, rw; at least two rw, no two of them adjacent |
//! | `G2-item` | ww, wr, rw; at least two rw |
//!
//! Each class also has a `-process` and a `-realtime` form, for cycles that need at least one such
//! edge. The search for the last three classes starts from every rw edge: a path from its target
//! back to its source closes a cycle. Strongly connected components show in advance whether such a
//! path exists. The exception is `G-single-item`, whose path may not use a second rw edge; for it,
//! they only narrow the search. A class is skipped if it is implied by one already found in the
//! same component.
//!
//! For `G-nonadjacent-item`, every vertex has two states: reached by an rw edge, which no other rw
//! edge may follow, and reached by any other edge. If the component also contains `G0` or `G1c`,
//! the shortest return path may visit a transaction twice, in which case no cycle of this class is
//! reported.

use std::collections::VecDeque;

use squall_collections::{SortedSet, sort};

use super::components::strongly_connected_components;
use super::graph::{Graph, GraphArc, PROCESS, REALTIME, RW, TAINT_SHIFT, UNTAINTED_MASK, WR, WW};
use super::transactions::{NO_ID, to_u32};
use crate::base::anomaly::{
    Class, EdgeKind, G_NONADJACENT_ITEM, G_NONADJACENT_ITEM_PROCESS, G_NONADJACENT_ITEM_REALTIME,
    G_SINGLE_ITEM, G_SINGLE_ITEM_PROCESS, G_SINGLE_ITEM_REALTIME, G0, G0_PROCESS, G0_REALTIME, G1C,
    G1C_PROCESS, G1C_REALTIME, G2_ITEM, G2_ITEM_PROCESS, G2_ITEM_REALTIME,
};
use crate::engines::consistency;

/// The search parameters for one class of cycle.
struct CycleQuery {
    /// Indexed by form: plain, process, realtime.
    classes: [&'static Class; 3],
    /// The edge kind that a cycle must contain.
    required_kind: u8,
    /// The edge kinds allowed in the rest of the cycle.
    allowed_kinds: u8,
    /// Whether adjacent rw edges are forbidden.
    is_layered: bool,
}

/// The searches, in order of decreasing severity.
const CYCLE_QUERIES: [CycleQuery; 5] = [
    CycleQuery {
        classes: [&G0, &G0_PROCESS, &G0_REALTIME],
        required_kind: WW,
        allowed_kinds: WW,
        is_layered: false,
    },
    CycleQuery {
        classes: [&G1C, &G1C_PROCESS, &G1C_REALTIME],
        required_kind: WR,
        allowed_kinds: WW | WR,
        is_layered: false,
    },
    CycleQuery {
        classes: [&G_SINGLE_ITEM, &G_SINGLE_ITEM_PROCESS, &G_SINGLE_ITEM_REALTIME],
        required_kind: RW,
        allowed_kinds: WW | WR,
        is_layered: false,
    },
    CycleQuery {
        classes: [&G_NONADJACENT_ITEM, &G_NONADJACENT_ITEM_PROCESS, &G_NONADJACENT_ITEM_REALTIME],
        required_kind: RW,
        allowed_kinds: WW | WR | RW,
        is_layered: true,
    },
    CycleQuery {
        classes: [&G2_ITEM, &G2_ITEM_PROCESS, &G2_ITEM_REALTIME],
        required_kind: RW,
        allowed_kinds: WW | WR | RW,
        is_layered: false,
    },
];

/// The edge kinds common to all forms.
const DEPENDENCY_EDGES: u8 = WW | WR | RW;
/// The edge kinds that each form adds.
const EDGES_BY_FORM: [u8; 3] = [0, PROCESS, REALTIME];

/// Returns the `-realtime` form of a class.
pub(super) fn realtime_variant(class: &'static Class) -> &'static Class {
    let search = CYCLE_QUERIES.iter().find(|search| search.classes.contains(&class));
    search.map_or(class, |search| search.classes[2])
}

/// Returns the `-process` form of a class.
pub(super) fn process_variant(class: &'static Class) -> &'static Class {
    let search = CYCLE_QUERIES.iter().find(|search| search.classes[0] == class);
    search.map_or(class, |search| search.classes[1])
}

/// A cycle, as a list of transactions, each with the kind of its edge to the next. The last edge
/// leads back to the first transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Cycle {
    pub class: &'static Class,
    pub steps: Vec<(u32, EdgeKind)>,
    /// Whether the cycle needs an edge from a key whose order is unreliable.
    pub is_tainted: bool,
}

impl Cycle {
    /// Maximum number of transactions in a short cycle, one that is easy to follow in a report.
    pub(super) const SHORT_LEN_MAX: usize = 4;

    /// Returns a cycle of just two of the transactions, if time order alone contradicts one of the
    /// edges. `time` returns the kind of edge, if any, that orders its first argument before its
    /// second.
    pub(super) fn shorten_by_time_order(
        &self,
        time: impl Fn(u32, u32) -> Option<EdgeKind>,
    ) -> Option<Self> {
        let next = self.steps.iter().cycle().skip(1);
        self.steps.iter().zip(next).find_map(|(&(from, kind), &(to, _))| {
            if matches!(kind, EdgeKind::Process | EdgeKind::Realtime) {
                return None;
            }
            let steps = vec![(from, kind), (to, time(to, from)?)];
            Some(Self { class: classify_cycle(&steps), steps: rotate_to_rw_edge(steps), ..*self })
        })
    }
}

/// The result of a cycle search.
#[derive(Default)]
pub(crate) struct CycleSearchResult {
    /// The shortest cycle of each class in each component.
    pub list: Vec<Cycle>,
    /// Whether a search ran out of budget, so that cycles may have been missed.
    pub is_exhausted: bool,
}

/// Searches every component for cycles. The first `txns_count` vertices are transactions.
pub(crate) fn find_cycles(graph: &Graph, txns_count: usize, steps_max: u64) -> CycleSearchResult {
    let component = strongly_connected_components(graph.vertex_count(), |vertex, cursor| {
        let arc = graph.outgoing_arcs(vertex).get(*cursor as usize)?;
        *cursor += 1;
        Some(arc.to)
    });
    let mut cycles = CycleSearchResult::default();
    let mut local = vec![NO_ID; graph.vertex_count()];
    for members in nontrivial_components(&component, txns_count) {
        let mut found = SortedSet::new();
        for is_tainted in [false, true] {
            let Some(part) =
                Component::extract(graph, &members, &mut local, txns_count, is_tainted)
            else {
                continue;
            };
            part.search_cycles(steps_max, is_tainted, &mut found, &mut cycles);
        }
    }
    cycles
}

/// Returns the components that contain at least two of the first `txns_count` vertices, sorted by
/// size and then by first member.
pub(super) fn nontrivial_components(component: &[u32], txns_count: usize) -> Vec<Vec<u32>> {
    let mut sizes = vec![0_u32; component.len()];
    for &number in &component[..txns_count] {
        sizes[number as usize] += 1;
    }
    let mut places = vec![NO_ID; component.len()];
    let mut groups: Vec<Vec<u32>> = Vec::new();
    for (vertex, &number_of) in (0..).zip(component) {
        if sizes[number_of as usize] < 2 {
            continue;
        }
        let place = &mut places[number_of as usize];
        if *place == NO_ID {
            *place = to_u32(groups.len());
            groups.push(Vec::new());
        }
        groups[*place as usize].push(vertex);
    }
    sort::by_key(&mut groups[..], |members| (members.len(), members[0]));
    groups
}

/// A component of the graph, with locally numbered vertices.
struct Component {
    /// Maps local vertex numbers to those in the full graph.
    members: Vec<u32>,
    graph: Graph,
    /// Local vertices below this number are transactions.
    txns_count: u32,
    /// The union of all edge kinds in the component.
    kinds: u8,
    /// For each transaction, the barrier after its completion and the last one before its
    /// invocation.
    barriers: Vec<[u32; 2]>,
}

impl Component {
    /// Extracts a component. Returns `None` if `with_tainted` is set but it has no tainted edges.
    fn extract(
        graph: &Graph,
        members: &[u32],
        local: &mut [u32],
        txns_count: usize,
        with_tainted: bool,
    ) -> Option<Self> {
        for (own, &member) in (0..).zip(members) {
            local[member as usize] = own;
        }
        let own_graph = Self::induced_subgraph(graph, members, local, with_tainted);
        for &member in members {
            local[member as usize] = NO_ID;
        }
        let own_txns = members.partition_point(|&member| (member as usize) < txns_count);
        let mut part = Self {
            members: members.to_vec(),
            graph: own_graph?,
            txns_count: to_u32(own_txns),
            kinds: 0,
            barriers: Vec::new(),
        };
        part.compute_kinds_and_barriers();
        Some(part)
    }

    /// Builds the subgraph induced by `members`, with local numbering. See
    /// [`Component::from_arcs`].
    fn induced_subgraph(
        graph: &Graph,
        members: &[u32],
        local: &[u32],
        with_tainted: bool,
    ) -> Option<Graph> {
        let arcs = || {
            let arcs = (0..).zip(members).flat_map(|(own, &member)| {
                let arcs = graph.outgoing_arcs(member).iter();
                arcs.map(move |arc| {
                    (own, GraphArc { to: local[arc.to as usize], kinds: arc.kinds })
                })
            });
            arcs.filter(|(_, arc)| arc.to != NO_ID)
        };
        if with_tainted && !arcs().any(|(_, arc)| arc.kinds >> TAINT_SHIFT != 0) {
            return None;
        }
        Graph::from_arcs(members.len(), usize::MAX, |emit| {
            for (from, GraphArc { to, kinds }) in arcs() {
                let kinds =
                    kinds & UNTAINTED_MASK | if with_tainted { kinds >> TAINT_SHIFT } else { 0 };
                if kinds != 0 {
                    emit(from, GraphArc { to, kinds });
                }
            }
        })
    }

    /// Computes `kinds` and `barriers` from the edges.
    fn compute_kinds_and_barriers(&mut self) {
        let is_txn = |vertex: u32| vertex < self.txns_count;
        let has_barriers = self.members.len() > self.txns_count as usize;
        if has_barriers {
            self.barriers = vec![[NO_ID; 2]; self.txns_count as usize];
        }
        for from in 0..to_u32(self.members.len()) {
            for arc in self.graph.outgoing_arcs(from) {
                self.kinds |= arc.kinds;
                match (is_txn(from), is_txn(arc.to)) {
                    (true, false) => self.barriers[from as usize][0] = arc.to,
                    (false, true) => self.barriers[arc.to as usize][1] = from,
                    (true, true) | (false, false) => {}
                }
            }
        }
    }

    fn search_cycles(
        &self,
        steps_max: u64,
        is_tainted: bool,
        found: &mut SortedSet<&'static str>,
        cycles: &mut CycleSearchResult,
    ) {
        let mut paths = PathFinder::new(self, steps_max);
        for (form, extra) in EDGES_BY_FORM.into_iter().enumerate() {
            let is_done =
                CYCLE_QUERIES.iter().all(|search| found.contains(search.classes[form].name));
            // A form that adds no edges has the same cycles as the previous form.
            if is_done || extra & self.kinds != extra {
                continue;
            }
            // Every cycle of this form lies within one of these components.
            let component_of = self.component_ranks(DEPENDENCY_EDGES | extra, false);
            if component_of.iter().max().is_none_or(|&last| last as usize + 1 == component_of.len())
            {
                continue;
            }
            for search in &CYCLE_QUERIES {
                if found.contains(search.classes[form].name) {
                    continue;
                }
                let Some(path) = self.find_shortest_cycle(search, extra, &component_of, &mut paths)
                else {
                    continue;
                };
                let steps: Vec<(u32, EdgeKind)> =
                    path.iter().map(|&(own, kind)| (self.members[own as usize], kind)).collect();
                let class = classify_cycle(&steps);
                if !found.contains(class.name) {
                    cycles.list.push(Cycle { class, steps: rotate_to_rw_edge(steps), is_tainted });
                    found.extend(consistency::implied_anomalies([class.name]));
                }
            }
        }
        cycles.is_exhausted |= paths.is_exhausted;
    }

    /// Returns the first two-transaction cycle of a class, which can be found without a search.
    fn find_two_cycle(&self, search: &CycleQuery, extra: u8) -> Option<Vec<(u32, EdgeKind)>> {
        let allowed =
            (search.allowed_kinds | extra) & if search.is_layered { !RW } else { UNTAINTED_MASK };
        let back = |from: u32, to: u32| {
            let arcs = self.graph.outgoing_arcs(to);
            let direct = arcs.binary_search_by_key(&from, |arc| arc.to);
            let kinds = direct.map_or(0, |place| arcs[place].kinds & allowed);
            if kinds != 0 {
                return Some(primary_edge_kind(kinds));
            }
            let [end, begin] =
                [self.barriers.get(to as usize)?[0], self.barriers[from as usize][1]];
            let has_ended = end != NO_ID && begin != NO_ID && end <= begin;
            (has_ended && allowed & REALTIME != 0).then_some(EdgeKind::Realtime)
        };
        (0..self.txns_count).find_map(|from| {
            let mut anchors = self
                .graph
                .outgoing_arcs(from)
                .iter()
                .filter(|arc| arc.kinds & search.required_kind != 0);
            anchors.find_map(|arc| {
                Some(vec![
                    (from, primary_edge_kind(search.required_kind)),
                    (arc.to, back(from, arc.to)?),
                ])
            })
        })
    }

    /// Returns the shortest cycle of a class, in local numbering. `component_of` maps each vertex
    /// to its component in this form's graph.
    fn find_shortest_cycle(
        &self,
        search: &CycleQuery,
        extra: u8,
        component_of: &[u32],
        paths: &mut PathFinder<'_>,
    ) -> Option<Vec<(u32, EdgeKind)>> {
        if let Some(pair) = self.find_two_cycle(search, extra) {
            return Some(pair);
        }
        let allowed = search.allowed_kinds | extra;
        let own_rank;
        let rank = if allowed == DEPENDENCY_EDGES | extra && !search.is_layered {
            component_of
        } else {
            own_rank = self.component_ranks(allowed, search.is_layered);
            &own_rank
        };
        let mut best: Option<Vec<(u32, EdgeKind)>> = None;
        // If the return path may use the anchor's edge kind, the components prove that a cycle
        // exists, so the search for the first one ignores the budget.
        let mut is_sure = allowed & search.required_kind != 0;
        for from in 0..self.txns_count {
            let is_anchor = |arc: &&GraphArc| {
                let is_in_circle = component_of[from as usize] == component_of[arc.to as usize];
                arc.kinds & search.required_kind != 0 && is_in_circle
            };
            for arc in self.graph.outgoing_arcs(from).iter().filter(is_anchor) {
                let bound = match &best {
                    None => u32::MAX,
                    Some(best) if best.len() <= 2 || paths.is_exhausted => {
                        return Some(best.clone());
                    }
                    Some(best) => to_u32(best.len()) - 2,
                };
                if paths.is_exhausted && !is_sure {
                    return best;
                }
                // In a layered search, vertex v has the states 2v and 2v + 1.
                let (begin, end) = match search.is_layered {
                    true => (2 * arc.to + 1, 2 * from),
                    false => (arc.to, from),
                };
                let limits = PathConstraints {
                    allowed,
                    rank,
                    component_of,
                    is_layered: search.is_layered,
                    bound,
                };
                let Some(back) = paths.shortest_path(begin, end, &limits) else { continue };
                is_sure = false;
                let mut cycle = vec![(from, primary_edge_kind(search.required_kind))];
                cycle.extend(back);
                if is_simple_cycle(&cycle) {
                    best = Some(cycle);
                }
            }
        }
        best
    }

    /// Returns the component number of each state, considering only the `allowed` edge kinds.
    fn component_ranks(&self, allowed: u8, is_layered: bool) -> Vec<u32> {
        if !is_layered {
            return strongly_connected_components(self.members.len(), |vertex, cursor| {
                let arcs = &self.graph.outgoing_arcs(vertex)[*cursor as usize..];
                let place = arcs.iter().position(|arc| arc.kinds & allowed != 0)?;
                *cursor += to_u32(place) + 1;
                Some(arcs[place].to)
            });
        }
        strongly_connected_components(2 * self.members.len(), |state, cursor| {
            let arcs = self.graph.outgoing_arcs(state / 2);
            loop {
                let arc = arcs.get((*cursor / 2) as usize)?;
                let is_second = *cursor % 2 == 1;
                *cursor += 1;
                if is_second && state % 2 == 0 && arc.kinds & RW != 0 {
                    return Some(2 * arc.to + 1);
                }
                if !is_second && arc.kinds & allowed & !RW != 0 {
                    return Some(2 * arc.to);
                }
            }
        })
    }
}

/// Constraints on a path search.
struct PathConstraints<'r> {
    allowed: u8,
    /// The component of each state. Arcs never lead to a higher-numbered component.
    rank: &'r [u32],
    /// For each vertex, the component that contains every cycle through it.
    component_of: &'r [u32],
    is_layered: bool,
    /// Maximum path length.
    bound: u32,
}

/// Breadth-first search. Edges that leave a barrier cost nothing, so a path through consecutive
/// barriers counts as one step.
struct PathFinder<'p> {
    component: &'p Component,
    steps_left: u64,
    is_exhausted: bool,
    /// For each state, its distance from the start. `predecessors` holds its predecessor and the
    /// kinds of the arc between them.
    distance: Vec<u32>,
    predecessors: Vec<(u32, u8)>,
    touched: Vec<u32>,
}

impl<'p> PathFinder<'p> {
    fn new(component: &'p Component, steps_max: u64) -> Self {
        let states_count = 2 * component.members.len();
        Self {
            component,
            steps_left: steps_max,
            is_exhausted: false,
            distance: vec![NO_ID; states_count],
            predecessors: vec![(NO_ID, 0); states_count],
            touched: Vec::new(),
        }
    }

    /// Returns the transactions on the shortest path, excluding `end`, each with the kind of its
    /// outgoing edge.
    fn shortest_path(
        &mut self,
        begin: u32,
        end: u32,
        limits: &PathConstraints<'_>,
    ) -> Option<Vec<(u32, EdgeKind)>> {
        for state in self.touched.drain(..) {
            self.distance[state as usize] = NO_ID;
        }
        let floor = limits.rank[end as usize];
        if limits.rank[begin as usize] < floor {
            return None;
        }
        let mut queue = VecDeque::from([begin]);
        self.distance[begin as usize] = 0;
        self.touched.push(begin);
        while let Some(state) = queue.pop_front() {
            if state == end {
                return Some(self.labeled_path(begin, end, limits));
            }
            let vertex = if limits.is_layered { state / 2 } else { state };
            let arcs = self.component.graph.outgoing_arcs(vertex);
            self.steps_left = self.steps_left.saturating_sub(arcs.len() as u64 + 1);
            self.is_exhausted |= self.steps_left == 0;
            for arc in arcs {
                let kinds = arc.kinds & limits.allowed;
                let plain = if limits.is_layered { kinds & !RW } else { kinds };
                let to = if limits.is_layered { 2 * arc.to } else { arc.to };
                if plain != 0 {
                    self.visit_edge(state, to, plain, (floor, limits), &mut queue);
                }
                if limits.is_layered && state % 2 == 0 && kinds & RW != 0 {
                    self.visit_edge(state, to + 1, RW, (floor, limits), &mut queue);
                }
            }
        }
        None
    }

    fn visit_edge(
        &mut self,
        from: u32,
        to: u32,
        kinds: u8,
        (floor, limits): (u32, &PathConstraints<'_>),
        queue: &mut VecDeque<u32>,
    ) {
        let vertex = if limits.is_layered { from / 2 } else { from };
        // Only the step to the first of several consecutive barriers is counted.
        let is_free = vertex >= self.component.txns_count;
        let distance = self.distance[from as usize] + u32::from(!is_free);
        let known = self.distance[to as usize];
        if distance >= known || distance > limits.bound || limits.rank[to as usize] < floor {
            return;
        }
        let next = if limits.is_layered { to / 2 } else { to };
        if limits.component_of[next as usize] != limits.component_of[vertex as usize] {
            return;
        }
        if known == NO_ID {
            self.touched.push(to);
        }
        self.distance[to as usize] = distance;
        self.predecessors[to as usize] = (from, kinds);
        if is_free {
            queue.push_front(to);
        } else {
            queue.push_back(to);
        }
    }

    fn labeled_path(
        &self,
        begin: u32,
        end: u32,
        limits: &PathConstraints<'_>,
    ) -> Vec<(u32, EdgeKind)> {
        let mut steps = Vec::new();
        let mut state = end;
        while state != begin {
            let (from, kinds) = self.predecessors[state as usize];
            let vertex = if limits.is_layered { from / 2 } else { from };
            if vertex < self.component.txns_count {
                steps.push((vertex, primary_edge_kind(kinds)));
            }
            state = from;
        }
        steps.reverse();
        steps
    }
}

/// Returns the most informative edge kind in a bit set.
fn primary_edge_kind(kinds: u8) -> EdgeKind {
    match kinds {
        kinds if kinds & WW != 0 => EdgeKind::Ww,
        kinds if kinds & WR != 0 => EdgeKind::Wr,
        kinds if kinds & PROCESS != 0 => EdgeKind::Process,
        kinds if kinds & REALTIME != 0 => EdgeKind::Realtime,
        _ => EdgeKind::Rw,
    }
}

fn is_simple_cycle(cycle: &[(u32, EdgeKind)]) -> bool {
    let mut vertices: Vec<u32> = cycle.iter().map(|&(vertex, _)| vertex).collect();
    vertices.sort_unstable();
    vertices.windows(2).all(|pair| pair[0] != pair[1])
}

/// Classifies a cycle by its edges.
fn classify_cycle(steps: &[(u32, EdgeKind)]) -> &'static Class {
    let has = |kind: EdgeKind| steps.iter().any(|step| step.1 == kind);
    let form = match (has(EdgeKind::Realtime), has(EdgeKind::Process)) {
        (true, _) => 2,
        (false, true) => 1,
        (false, false) => 0,
    };
    let rw_count = steps.iter().filter(|step| step.1 == EdgeKind::Rw).count();
    let next = steps.iter().cycle().skip(1);
    let is_adjacent =
        steps.iter().zip(next).any(|(a, b)| a.1 == EdgeKind::Rw && b.1 == EdgeKind::Rw);
    let search = match rw_count {
        0 if !has(EdgeKind::Wr) => 0,
        0 => 1,
        1 => 2,
        _ if !is_adjacent => 3,
        _ => 4,
    };
    CYCLE_QUERIES[search].classes[form]
}

/// Rotates a cycle so that it ends with an rw edge. Ties are broken by starting at the earliest
/// transaction.
fn rotate_to_rw_edge(steps: Vec<(u32, EdgeKind)>) -> Vec<(u32, EdgeKind)> {
    let count = steps.len();
    let closes_with_rw = |first: usize| steps[(first + count - 1) % count].1 == EdgeKind::Rw;
    let first = (0..count).min_by_key(|&first| (!closes_with_rw(first), steps[first].0));
    let mut steps = steps.clone();
    steps.rotate_left(first.unwrap_or(0));
    steps
}
