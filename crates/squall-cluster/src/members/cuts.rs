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
    count: u64,
}

#[derive(Debug)]
struct Cut {
    id: u64,
    links: BTreeSet<Link>,
}

/// The start or end of a cut, in the terms of the trace format; see `docs/trace.md`.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Change {
    pub(super) id: u64,
    pub(super) begins: bool,
    pub(super) targets: Value,
}

impl Cuts {
    /// Cuts those of `links` that are still intact. Returns `None` if all are already cut.
    pub(super) fn cut(&mut self, links: BTreeSet<Link>, nodes: &[String]) -> Option<Change> {
        let known: BTreeSet<_> = self.cuts.iter().flat_map(|cut| &cut.links).cloned().collect();
        let links: BTreeSet<_> = links.difference(&known).cloned().collect();
        (!links.is_empty()).then(|| self.begin(links, nodes))
    }

    fn begin(&mut self, links: BTreeSet<Link>, nodes: &[String]) -> Change {
        let (id, targets) = (self.count, targets(&links, nodes));
        self.count += 1;
        self.cuts.push(Cut { id, links });
        Change { id, begins: true, targets }
    }

    /// Heals the link between two members, all links of one member, or all links. A partly healed
    /// cut ends, and a new one starts with the remaining links.
    pub(super) fn heal(&mut self, names: &[String], nodes: &[String]) -> Vec<Change> {
        let is_healed = |(from, to): &Link| names.iter().all(|name| [from, to].contains(&name));
        let mut changes = Vec::new();
        for Cut { id, links } in std::mem::take(&mut self.cuts) {
            let rest: BTreeSet<_> = links.iter().filter(|link| !is_healed(link)).cloned().collect();
            if rest.len() == links.len() {
                self.cuts.push(Cut { id, links });
                continue;
            }
            changes.push(Change { id, begins: false, targets: targets(&links, nodes) });
            if !rest.is_empty() {
                changes.push(self.begin(rest, nodes));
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
    pub(super) fn in_force(&self, nodes: &[String]) -> Vec<Change> {
        let begun =
            |cut: &Cut| Change { id: cut.id, begins: true, targets: targets(&cut.links, nodes) };
        self.cuts.iter().map(begun).collect()
    }
}

/// Returns all links between the named members and the rest, in both directions.
pub(super) fn links_of(names: &[String], nodes: &[String]) -> BTreeSet<Link> {
    let others = nodes.iter().filter(|node| !names.contains(node));
    others.flat_map(|other| names.iter().flat_map(|name| both(name, other))).collect()
}

/// Returns both directions of a link.
pub(super) fn both(a: &str, b: &str) -> [Link; 2] {
    [(a.to_owned(), b.to_owned()), (b.to_owned(), a.to_owned())]
}

/// Describes the links for the trace: as two groups if one member is isolated, or else as each
/// member's blocked senders.
fn targets(links: &BTreeSet<Link>, nodes: &[String]) -> Value {
    if let Some(alone) =
        nodes.iter().find(|node| *links == links_of(std::slice::from_ref(node), nodes))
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
        let isolated = cuts.cut(links_of(&["n2".to_owned()], &nodes), &nodes);
        assert_eq!(isolated, Some(Change { id: 0, begins: true, targets: alone.clone() }));
        assert_eq!(cuts.cut(both("n1", "n2").into(), &nodes), None, "the link is already cut");
        let rest = json!({"blocked": {"n2": ["n3"], "n3": ["n2"]}});
        let ended = Change { id: 0, begins: false, targets: alone };
        let begun = Change { id: 1, begins: true, targets: rest };
        assert_eq!(cuts.heal(&[name(0), name(1)], &nodes), [ended, begun]);
        assert_eq!(cuts.blocked_senders("n2"), ["n3"]);
        assert_eq!(cuts.heal(&[name(0)], &nodes), [], "n1 has no cut links left");
        assert_eq!(cuts.heal(&[], &nodes).len(), 1);
        assert_eq!(cuts.blocked_senders("n2"), [""; 0]);
    }
}
