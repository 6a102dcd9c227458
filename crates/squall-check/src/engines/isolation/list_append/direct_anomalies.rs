//! List anomalies that are detectable without a graph, from one read, two reads or one key's order.

use squall_history::Value;

use super::orders::ElementOrders;
use crate::base::anomaly::{
    Anomalies, Anomaly, DIRTY_UPDATE, DUPLICATE_ELEMENTS, INCOMPATIBLE_ORDER,
};
use crate::engines::isolation::direct_anomalies::AnomalyFinder;
use crate::engines::isolation::transactions::{Access, MicroOp, NO_ID, TxnOutcome, to_u32};

/// Finds all list anomalies that need no graph.
pub(super) fn find_list_anomalies(
    finder: &AnomalyFinder<'_, '_>,
    orders: &ElementOrders,
    found: &mut Anomalies,
) {
    let lists = ListAnomalyFinder { finder, orders };
    lists.find_duplicates(found);
    lists.find_incompatible_orders(found);
    lists.find_reordered_appends(found);
    lists.find_dirty_updates(found);
    InternalAnomalyChecker::run(finder, found);
}

#[derive(Clone, Copy)]
struct ListAnomalyFinder<'a, 'h> {
    finder: &'a AnomalyFinder<'a, 'h>,
    orders: &'a ElementOrders,
}

impl ListAnomalyFinder<'_, '_> {
    fn find_duplicates(&self, found: &mut Anomalies) {
        let mut last_mop = vec![NO_ID; self.finder.txns.elements.len()];
        for (mop, read) in (0..).zip(&self.finder.txns.mops) {
            let Access::ReadList { len, odd } = read.access else { continue };
            let bound = self.finder.txns.lists.duplicate_prefix_len(read.key);
            if odd == NO_ID && bound.is_none_or(|bound| len < bound) {
                continue;
            }
            let twice =
                self.finder.txns.list_contents(*read).iter().find(|&&element| {
                    std::mem::replace(&mut last_mop[element as usize], mop) == mop
                });
            let Some(&twice) = twice else { continue };
            found.add(&DUPLICATE_ELEMENTS, || {
                let (k, e) =
                    (self.finder.mop_key(mop).to_edn(), self.finder.element_value(twice).to_edn());
                let title = format!("T1 read {e} more than once in key {k}");
                let details = [
                    ("key", self.finder.mop_key(mop).clone()),
                    ("element", self.finder.element_value(twice).clone()),
                ];
                self.finder.build_anomaly(
                    &DUPLICATE_ELEMENTS,
                    title,
                    [self.finder.txns.txn_index(mop)],
                    &details,
                )
            });
        }
    }

    fn find_incompatible_orders(&self, found: &mut Anomalies) {
        for case in &self.orders.incompatible {
            found.add(&INCOMPATIBLE_ORDER, || {
                let key = self.finder.mop_key(case.mop);
                let title = format!(
                    "T1 and T2 read the elements of key {} in different orders, starting at \
                     element {}",
                    key.to_edn(),
                    case.place + 1
                );
                let lists = [case.longest_mop, case.mop].map(|mop| self.finder.read_result(mop));
                let details = [("key", key.clone()), ("values", Value::list(lists))];
                let readers =
                    [case.longest_mop, case.mop].map(|mop| self.finder.txns.txn_index(mop));
                self.finder.build_anomaly(&INCOMPATIBLE_ORDER, title, readers, &details)
            });
        }
    }

    /// Reports elements that were read without, or ahead of, an earlier append by the same
    /// transaction.
    fn find_reordered_appends(&self, found: &mut Anomalies) {
        let mut last_append = vec![NO_ID; self.finder.txns.key_count()];
        for (mop, access) in (0_u32..).zip(&self.finder.txns.mops) {
            let Access::Write(second) = access.access else { continue };
            let before = std::mem::replace(&mut last_append[access.key as usize], mop);
            let place = self.orders.places[second as usize];
            if before == NO_ID || place == NO_ID {
                continue;
            }
            let Access::Write(first) = self.finder.txns.mops[before as usize].access else {
                continue;
            };
            let [a, b] =
                [first, second].map(|element| &self.finder.txns.elements[element as usize]);
            // Elements that were never read are ordered after all others.
            let is_after = self.orders.places[first as usize] > place;
            let is_elsewhere = a.reader_mop != NO_ID && a.place == NO_ID;
            if a.writer != b.writer || b.writer == NO_ID || !is_after || is_elsewhere {
                continue;
            }
            // A failed transaction may have tried to append the same element earlier.
            let own = self.finder.txns.mop_range(b.writer);
            let is_own = [before, mop].iter().all(|mop| own.contains(&(*mop as usize)));
            if self.finder.txns.has_failed(b.writer) || !is_own {
                continue;
            }
            found.add(&INCOMPATIBLE_ORDER, || {
                let key = self.finder.mop_key(mop);
                let [first, second] =
                    [first, second].map(|element| self.finder.element_value(element));
                let title = format!(
                    "T2 read {} from key {} but not {}, which T1 had appended first",
                    second.to_edn(),
                    key.to_edn(),
                    first.to_edn()
                );
                let values = Value::list([first.clone(), second.clone()]);
                let details = [("key", key.clone()), ("values", values)];
                let txns = [b.writer, self.finder.txns.txn_index(b.reader_mop)];
                self.finder.build_anomaly(&INCOMPATIBLE_ORDER, title, txns, &details)
            });
        }
    }

    /// Reports committed appends that follow an element from a failed transaction.
    fn find_dirty_updates(&self, found: &mut Anomalies) {
        for key in 0..to_u32(self.finder.txns.key_count()) {
            let mut failed = None;
            for &element in self.orders.ordered_elements(key) {
                let writer = self.finder.txns.elements[element as usize].writer;
                match self.finder.txns.fates.get(writer as usize) {
                    None => failed = None,
                    Some(TxnOutcome::Unknown) => {}
                    Some(TxnOutcome::Failed) => failed = Some(element),
                    Some(TxnOutcome::Ok) => {
                        if let Some(aborted) = failed.take() {
                            found.add(&DIRTY_UPDATE, || {
                                self.dirty_update_anomaly(key, aborted, element)
                            });
                        }
                    }
                }
            }
        }
    }

    fn dirty_update_anomaly(&self, key: u32, aborted: u32, element: u32) -> Anomaly {
        let key = self.finder.txns.key_name(key);
        let title = format!(
            "T2 appended {} to key {} after T1's {}, but T1 failed",
            self.finder.element_value(element).to_edn(),
            key.to_edn(),
            self.finder.element_value(aborted).to_edn()
        );
        let values = [aborted, element].map(|element| self.finder.element_value(element).clone());
        let writers = [aborted, element].map(|e| self.finder.txns.elements[e as usize].writer);
        let details = [("key", key.clone()), ("values", Value::list(values))];
        self.finder.build_anomaly(&DIRTY_UPDATE, title, writers, &details)
    }
}

/// A transaction's view of one key, updated as its micro-operations are scanned.
#[derive(Clone, Copy)]
struct KeyView {
    /// The transaction that this entry belongs to.
    txn: u32,
    /// The transaction's last read of the key.
    read: u32,
    /// The last append to the key since `read`. Earlier ones are linked through
    /// `InternalAnomalyChecker::previous`.
    append: u32,
    /// Number of appends since `read`.
    appends_count: usize,
    /// The length of the longest prefix read so far, and the micro-operation that read it.
    longest: (u32, u32),
}

/// Checks each committed transaction for `internal` and `future-read` anomalies.
struct InternalAnomalyChecker<'a, 'h> {
    finder: &'a AnomalyFinder<'a, 'h>,
    views: Vec<KeyView>,
    /// For each append, the previous append to the same key since the last read.
    previous: Vec<u32>,
}

impl<'a, 'h> InternalAnomalyChecker<'a, 'h> {
    fn run(finder: &'a AnomalyFinder<'a, 'h>, found: &mut Anomalies) {
        let nothing = KeyView {
            txn: NO_ID,
            read: NO_ID,
            append: NO_ID,
            appends_count: 0,
            longest: (0, NO_ID),
        };
        let mut walk = Self {
            finder,
            views: vec![nothing; finder.txns.key_count()],
            previous: vec![NO_ID; finder.txns.mops.len()],
        };
        let txns = finder.txns;
        for (txn, _) in (0..).zip(&txns.fates).filter(|(_, fate)| **fate == TxnOutcome::Ok) {
            let mops = txns.mop_range(txn);
            for (mop, access) in (to_u32(mops.start)..).zip(&txns.mops[mops]) {
                let known = &mut walk.views[access.key as usize];
                if known.txn != txn {
                    *known = KeyView { txn, ..nothing };
                }
                match access.access {
                    Access::Write(element) => walk.check_append(mop, *access, element, found),
                    Access::ReadList { .. } => walk.check_read(mop, *access, found),
                    Access::ReadVersion(_) | Access::UnknownRead => {}
                }
            }
        }
    }

    fn check_append(&mut self, mop: u32, access: MicroOp, element: u32, found: &mut Anomalies) {
        let known = &mut self.views[access.key as usize];
        self.previous[mop as usize] = known.append;
        known.append = mop;
        known.appends_count += 1;
        let place = self.finder.txns.elements[element as usize].place;
        let (len, read) = known.longest;
        if place < len {
            self.finder.report_future_read(read, element, found);
        }
    }

    fn check_read(&mut self, mop: u32, access: MicroOp, found: &mut Anomalies) {
        let known = self.views[access.key as usize];
        let txns = self.finder.txns;
        let contents = txns.list_contents(access);
        if !self.matches_view(&known, contents) {
            self.finder.report_internal_anomaly(mop, found);
        }
        let mut longest = known.longest;
        match access.access {
            Access::ReadList { len, odd: NO_ID } if len > longest.0 => longest = (len, mop),
            Access::ReadList { odd, .. } if odd != NO_ID => {
                let is_later = |element: &&u32| {
                    let element = &txns.elements[**element as usize];
                    element.writer == known.txn && element.writer_mop > mop
                };
                if let Some(&element) = contents.iter().find(is_later) {
                    self.finder.report_future_read(mop, element, found);
                }
            }
            Access::ReadList { .. }
            | Access::Write(_)
            | Access::ReadVersion(_)
            | Access::UnknownRead => {}
        }
        self.views[access.key as usize] =
            KeyView { read: mop, append: NO_ID, appends_count: 0, longest, ..known };
    }

    /// Returns whether a read equals the transaction's previous read followed by its own appends.
    fn matches_view(&self, known: &KeyView, contents: &[u32]) -> bool {
        let txns = self.finder.txns;
        let Some(head_len) = contents.len().checked_sub(known.appends_count) else { return false };
        if known.read != NO_ID
            && contents[..head_len] != *txns.list_contents(txns.mops[known.read as usize])
        {
            return false;
        }
        let mut append = known.append;
        for &element in contents[head_len..].iter().rev() {
            let is_it =
                matches!(txns.mops[append as usize].access, Access::Write(e) if e == element);
            if !is_it {
                return false;
            }
            append = self.previous[append as usize];
        }
        true
    }
}
