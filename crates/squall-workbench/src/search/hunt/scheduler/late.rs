//! Chooses the messages that arrive late, or again.

use squall_collections::SortedMap;
use squall_node::Random;
use squall_world::faults::FaultKind;

use super::super::director::{Message, MessageState, RunController};
use super::super::plans::pick;
use super::super::scope::RunScope;

/// The late deliveries that a run may make.
#[derive(Clone, Copy, Debug)]
pub(super) struct LatePolicy {
    /// Whether a lost message may arrive after all.
    pub(super) may_delay: bool,
    /// The percentage of delivered messages that may arrive again.
    pub(super) copy_percent: u64,
}

impl LatePolicy {
    pub(super) fn new(scope: &RunScope<'_>, copy_percent: u64) -> Self {
        let copy_percent = if scope.allows(FaultKind::Dup) { copy_percent } else { 0 };
        Self { may_delay: scope.allows(FaultKind::Delay), copy_percent }
    }

    pub(super) fn allows(self, message: &Message, random: &mut Random) -> bool {
        message.from != message.to
            && match message.state {
                MessageState::Lost => self.may_delay,
                MessageState::Delivered => random.below(100) < self.copy_percent,
                MessageState::InFlight | MessageState::DeliveredLate => false,
            }
    }

    /// Delivers enough of the recent messages to `node` to complete a majority. If there is a
    /// `cause`, only responses to messages of that name.
    pub(super) fn deliver_recent(
        self,
        director: &mut RunController<'_>,
        (node, cause): (usize, Option<&str>),
        random: &mut Random,
    ) {
        let window = pick(random, &[2, 8, 64]);
        let chosen = (director.messages.iter().enumerate().rev())
            .filter(|(_, it)| it.to == node && (cause.is_none() || it.cause.as_deref() == cause))
            .filter(|(_, it)| self.allows(it, random));
        let mut chosen: Vec<usize> = chosen.map(|(index, _)| index).take(window).collect();
        random.shuffle(&mut chosen);
        chosen.truncate(director.cluster_size() / 2);
        chosen.into_iter().for_each(|index| director.deliver_late(index));
    }

    /// Delivers the message of this name that preceded the one which `node` has just handled.
    pub(super) fn deliver_previous(
        self,
        director: &mut RunController<'_>,
        (node, name): (usize, &str),
        random: &mut Random,
    ) {
        let all = director.messages.iter().enumerate().rev();
        let similar = all.filter(|(_, it)| it.to == node && *it.name == *name);
        let previous = similar.skip_while(|(_, it)| it.state != MessageState::Delivered).nth(1);
        if let Some((index, _)) = previous.filter(|(_, it)| self.allows(it, random)) {
            director.deliver_late(index);
        }
    }

    /// Delivers an old message, to `node` if that is given, and returns its recipient.
    pub(super) fn deliver_rare(
        self,
        director: &mut RunController<'_>,
        node: Option<usize>,
        random: &mut Random,
    ) -> Option<usize> {
        let index = self.choose_rare(director, node, random)?;
        director.deliver_late(index);
        Some(director.messages[index].to)
    }

    /// Draws an old message. All names are equally likely, so heartbeats do not drown out rare
    /// messages, except that forwarded requests count twice.
    pub(super) fn choose_rare(
        self,
        director: &RunController<'_>,
        node: Option<usize>,
        random: &mut Random,
    ) -> Option<usize> {
        let mut groups: SortedMap<Option<&str>, Vec<usize>> = SortedMap::new();
        for (index, message) in director.messages.iter().enumerate() {
            if node.is_none_or(|node| node == message.to) && self.allows(message, random) {
                groups.entry(Some(&message.name)).or_default().push(index);
                if message.is_forwarded {
                    groups.entry(None).or_default().push(index);
                }
            }
        }
        let groups: Vec<Vec<usize>> = groups.into_values().collect();
        let group = random.pick(&groups)?;
        // The oldest messages are the first to be forgotten.
        let few = group.len().min(3);
        let part = pick(random, &[&group[..few], &group[group.len() - few..], group]);
        random.pick(part).copied()
    }
}
