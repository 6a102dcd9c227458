//! View changes (§4.4 and §4.5.2).
//!
//! A replica whose request is not executed in time leaves its view, and reports the proposals that
//! it has prepared. The next primary begins its view with a quorum of reports, from which every
//! replica derives the same proposals. A committed request is in at least one honest report, so it
//! keeps its sequence number.

use serde::{Deserialize, Serialize};
use squall_collections::SortedMap;
use squall_node::{ActorId, Ctx, Duration};
use squall_workload::model::digest;

use super::normal::Proposal;
use super::rules::CARRY_OVER;
use super::{Message, Pbft, Record};

/// The time allowed for a request or a view change. It doubles with each consecutive view change,
/// up to [`DOUBLINGS_MAX`] times.
const TIMEOUT: Duration = Duration::from_millis(600);
const DOUBLINGS_MAX: u32 = 3;

/// The content of a `view-change` message.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(in crate::lin_kv) struct ViewChangeReport {
    stable: u64,
    prepared: Vec<Proposal>,
}

impl Pbft {
    /// Returns the number of replicas, this one included, that have reached `view`.
    fn replicas_at_view(&self, view: u64) -> usize {
        self.views.values().filter(|&&other| other >= view).count() + usize::from(self.view >= view)
    }

    pub(super) fn check_timeout(&mut self, ctx: &mut Ctx<'_, Self>) {
        // The timer for a view change starts only once a quorum has joined it. Otherwise an
        // isolated replica would run ahead of the others.
        let waiting_since = match self.is_changing_view {
            true => (self.replicas_at_view(self.view) >= self.quorum_size()).then_some(self.since),
            false => self.waiting.iter().map(|it| it.since.max(self.since)).min(),
        };
        let timeout = TIMEOUT.saturating_mul(1 << self.failures.min(DOUBLINGS_MAX));
        match waiting_since {
            None => self.since = ctx.now(),
            Some(since) if ctx.now().since(since) >= timeout => {
                self.start_view_change(ctx, self.view + 1);
            }
            Some(_) => {}
        }
    }

    fn start_view_change(&mut self, ctx: &mut Ctx<'_, Self>, view: u64) {
        self.persist_and_apply(ctx, Record::ViewChange(view));
        (self.since, self.failures) = (ctx.now(), self.failures + 1);
        self.send_view_change(ctx);
    }

    pub(super) fn send_view_change(&mut self, ctx: &mut Ctx<'_, Self>) {
        let prepared = self.slots.values().filter_map(|slot| slot.prepared.clone()).collect();
        let (view, report) = (self.view, ViewChangeReport { stable: self.stable.seq, prepared });
        Self::broadcast(ctx, Message::ViewChange { view, report: report.clone() });
        self.handle_view_change(ctx, self.me, view, report);
    }

    /// Joins a higher view once f + 1 replicas have reached it, since one of them is honest.
    pub(super) fn observe_view(&mut self, ctx: &mut Ctx<'_, Self>, from: ActorId, view: u64) {
        if from != self.me {
            let known = self.views.entry(from).or_default();
            *known = view.max(*known);
        }
        let higher = self.views.values().copied().filter(|&other| other > self.view);
        if let Some(view) =
            higher.filter(|&other| self.replicas_at_view(other) > self.max_faulty()).max()
        {
            self.start_view_change(ctx, view);
        }
    }

    pub(super) fn handle_view_change(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        from: ActorId,
        view: u64,
        report: ViewChangeReport,
    ) {
        if self.primary(view) == self.me && view >= self.view {
            self.view_changes.entry(view).or_default().insert(from, report);
        }
        self.observe_view(ctx, from, view);
        if self.is_changing_view
            && let Some(reports) = self.view_changes.get(&self.view)
            && reports.len() >= self.quorum_size()
        {
            let (view, reports) = (self.view, Vec::from_iter(reports.values().cloned()));
            Self::broadcast(ctx, Message::NewView { view, reports: reports.clone() });
            self.handle_new_view(ctx, view, reports);
        }
    }

    /// Handles `new-view`, which any replica may pass on. Only the first one for a view counts.
    pub(super) fn handle_new_view(
        &mut self,
        ctx: &mut Ctx<'_, Self>,
        view: u64,
        reports: Vec<ViewChangeReport>,
    ) {
        let is_new = view > self.view || view == self.view && self.is_changing_view;
        if !is_new || reports.len() < self.quorum_size() {
            return;
        }
        self.persist_and_apply(ctx, Record::NewView(view, reports));
        self.since = ctx.now();
        ctx.sometimes(self.inherited > self.executed, "a new view took over unfinished requests");
        let accepted = self.slots.values().filter_map(|slot| slot.accepted.as_ref());
        let inherited = accepted.filter(|it| it.view == view).map(|it| (it.seq, digest(&it.entry)));
        for (seq, digest) in Vec::from_iter(inherited) {
            if self.primary(view) != self.me {
                Self::broadcast(ctx, Message::Prepare { view, seq, digest });
            }
            self.advance_slot(ctx, seq);
        }
    }

    /// Enters a view, and accepts the proposals that its reports determine: for each sequence
    /// number after the latest checkpoint, the entry that was prepared in the highest view, or a
    /// no-op.
    pub(super) fn install_view(&mut self, view: u64, reports: Vec<ViewChangeReport>) {
        let mut latest: SortedMap<u64, &Proposal> = SortedMap::new();
        let prepared = reports.iter().flat_map(|report| &report.prepared);
        for proposal in prepared.filter(|_| self.rules.is_enabled(&CARRY_OVER)) {
            let known = latest.entry(proposal.seq).or_insert(proposal);
            if proposal.view > known.view {
                *known = proposal;
            }
        }
        let stable = reports.iter().map(|report| report.stable).max().unwrap_or(0);
        self.inherited = latest.keys().copied().fold(stable, u64::max);
        (self.view, self.is_changing_view, self.assigned) = (view, false, self.inherited);
        for seq in stable.max(self.stable.seq) + 1..=self.inherited {
            let entry = latest.get(&seq).and_then(|proposal| proposal.entry.clone());
            self.accept(Proposal { view, seq, entry });
        }
        self.view_changes.retain(|&other, _| other > view);
        self.reports = reports;
    }
}
