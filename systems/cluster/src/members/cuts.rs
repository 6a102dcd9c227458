//! Links between members that the user has cut.

use std::collections::BTreeSet;

use serde_json::{Value, json};

/// A directed link, as the names of its sender and receiver.
type Link = (String, String);

/// All active cuts.
#[derive(Debug, Default)]
pub(super) struct Cuts {
    cuts: Vec<Cut>,
    /// The total number of cuts so far, which is also the next id.
    next_id: u64,
}

#[derive(Debug)]
struct Cut {
    id: u64,
    links: BTreeSet<Link>,
}

/// The start or end of a cut, in the terms of the trace format; see `docs/trace.md`.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct CutChange {
    pub(super) id: u64,
    pub(super) is_start: bool,
    pub(super) targets: Value,
}

impl Cuts {
    /// Cuts those of `links` that are still intact. Returns `None` if all are already cut.
    pub(super) fn cut_links(
        &mut self,
        links: BTreeSet<Link>,
        nodes: &[String],
    ) -> Option<CutChange> {
        let known: BTreeSet<_> = self.cuts.iter().flat_map(|cut| &cut.links).cloned().collect();
        let links: BTreeSet<_> = links.difference(&known).cloned().collect();
        (!links.is_empty()).then(|| self.add_cut(links, nodes))
    }

    fn add_cut(&mut self, links: BTreeSet<Link>, nodes: &[String]) -> CutChange {
        let (id, targets) = (self.next_id, links_to_trace_json(&links, nodes));
        self.next_id += 1;
        self.cuts.push(Cut { id, links });
        CutChange { id, is_start: true, targets }
    }

    /// Heals the link between two members, all links of one member, or all links. A partly healed
    /// cut ends, and a new one starts with the remaining links.
    pub(super) fn heal(&mut self, names: &[String], nodes: &[String]) -> Vec<CutChange> {
        let is_healed = |(from, to): &Link| names.iter().all(|name| [from, to].contains(&name));
        let mut changes = Vec::new();
        for Cut { id, links } in std::mem::take(&mut self.cuts) {
            let rest: BTreeSet<_> = links.iter().filter(|link| !is_healed(link)).cloned().collect();
            if rest.len() == links.len() {
                self.cuts.push(Cut { id, links });
                continue;
            }
            changes.push(CutChange {
                id,
                is_start: false,
                targets: links_to_trace_json(&links, nodes),
            });
            if !rest.is_empty() {
                changes.push(self.add_cut(rest, nodes));
            }
        }
        changes
    }

    /// Returns the peers whose messages a member must ignore.
    pub(super) fn blocked_senders(&self, name: &str) -> Vec<String> {
        let links = self.cuts.iter().flat_map(|cut| &cut.links);
        links.filter(|(_, to)| to == name).map(|(from, _)| from.clone()).collect()
    }

    /// Returns the start event of every active cut.
    pub(super) fn active_cuts(&self, nodes: &[String]) -> Vec<CutChange> {
        let begun = |cut: &Cut| CutChange {
            id: cut.id,
            is_start: true,
            targets: links_to_trace_json(&cut.links, nodes),
        };
        self.cuts.iter().map(begun).collect()
    }
}

/// Returns all links between the named members and the rest, in both directions.
pub(super) fn boundary_links(names: &[String], nodes: &[String]) -> BTreeSet<Link> {
    let others = nodes.iter().filter(|node| !names.contains(node));
    others.flat_map(|other| names.iter().flat_map(|name| both_directions(name, other))).collect()
}

/// Returns both directions of a link.
pub(super) fn both_directions(a: &str, b: &str) -> [Link; 2] {
    [(a.to_owned(), b.to_owned()), (b.to_owned(), a.to_owned())]
}

/// Describes the links for the trace: as two groups if one member is isolated, or else as each
/// member's blocked senders.
fn links_to_trace_json(links: &BTreeSet<Link>, nodes: &[String]) -> Value {
    if let Some(alone) =
        nodes.iter().find(|node| *links == boundary_links(std::slice::from_ref(node), nodes))
    {
        let others: Vec<_> = nodes.iter().filter(|node| *node != alone).collect();
        return json!({"groups": [[alone], others]});
    }
    let mut blocked = serde_json::Map::new();
    for (from, to) in links {
        let silent = blocked.entry(to.clone()).or_insert_with(|| json!([]));
        if let Value::Array(silent) = silent {
            silent.push(from.clone().into());
        }
    }
    json!({"blocked": blocked})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cut_that_is_healed_in_part_goes_on_with_the_rest() {
        let nodes = ["n1", "n2", "n3"].map(str::to_owned);
        let name = |at: usize| nodes[at].clone();
        let mut cuts = Cuts::default();
        let alone = json!({"groups": [["n2"], ["n1", "n3"]]});
        let isolated = cuts.cut_links(boundary_links(&["n2".to_owned()], &nodes), &nodes);
        assert_eq!(isolated, Some(CutChange { id: 0, is_start: true, targets: alone.clone() }));
        assert_eq!(
            cuts.cut_links(both_directions("n1", "n2").into(), &nodes),
            None,
            "the link is already cut"
        );
        let rest = json!({"blocked": {"n2": ["n3"], "n3": ["n2"]}});
        let ended = CutChange { id: 0, is_start: false, targets: alone };
        let begun = CutChange { id: 1, is_start: true, targets: rest };
        assert_eq!(cuts.heal(&[name(0), name(1)], &nodes), [ended, begun]);
        assert_eq!(cuts.blocked_senders("n2"), ["n3"]);
        assert_eq!(cuts.heal(&[name(0)], &nodes), [], "n1 has no cut links left");
        assert_eq!(cuts.heal(&[], &nodes).len(), 1);
        assert_eq!(cuts.blocked_senders("n2"), [""; 0]);
    }
}
