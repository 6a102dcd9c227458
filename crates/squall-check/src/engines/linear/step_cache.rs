//! A cache of recent state transitions.

/// A direct-mapped cache of transitions, keyed by state and action. A search repeats the same few
/// transitions many times.
#[derive(Default)]
pub(super) struct StepCache {
    steps: Vec<CachedStep>,
    /// Number of insertions since the last resize.
    insert_count: usize,
}

#[derive(Clone, Copy)]
pub(super) struct CachedStep {
    pub state: u32,
    pub action: u32,
    pub after: Option<u32>,
}

impl CachedStep {
    const EMPTY: Self = Self { state: u32::MAX, action: u32::MAX, after: None };
}

impl StepCache {
    const SLOTS_MIN: usize = 1 << 6;
    const SLOTS_MAX: usize = 1 << 20;

    fn slot_index(&self, state: u32, action: u32) -> usize {
        let key = u64::from(state) << 32 | u64::from(action);
        let hash = key.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 40;
        usize::try_from(hash).unwrap_or(0) & (self.steps.len() - 1)
    }

    /// Returns the memory usage in bytes.
    pub(super) fn size_bytes(&self) -> usize {
        self.steps.len() * size_of::<CachedStep>()
    }

    pub(super) fn get(&self, state: u32, action: u32) -> Option<Option<u32>> {
        if self.steps.is_empty() {
            return None;
        }
        let known = &self.steps[self.slot_index(state, action)];
        (known.state == state && known.action == action).then_some(known.after)
    }

    pub(super) fn insert(&mut self, step: CachedStep) {
        if self.insert_count >= self.steps.len() && self.steps.len() < Self::SLOTS_MAX {
            let places = (4 * self.steps.len()).max(Self::SLOTS_MIN);
            self.insert_count = 0;
            let before = std::mem::replace(&mut self.steps, vec![CachedStep::EMPTY; places]);
            before.into_iter().for_each(|step| self.write_slot(step));
        }
        self.insert_count += 1;
        self.write_slot(step);
    }

    fn write_slot(&mut self, step: CachedStep) {
        let place = self.slot_index(step.state, step.action);
        self.steps[place] = step;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Cached steps are found again, except for the few that collide.
    #[test]
    fn most_steps_are_known_again() {
        let mut lately = StepCache::default();
        let steps = (0..1000).flat_map(|state| [1, 2].map(|action| (state, action)));
        for (state, action) in steps.clone() {
            lately.insert(CachedStep { state, action, after: Some(state + action) });
        }
        let known =
            steps.filter_map(|(state, action)| Some((state + action, lately.get(state, action)?)));
        let known: Vec<(u32, Option<u32>)> = known.collect();
        assert!(known.iter().all(|&(after, known)| known == Some(after)));
        assert!(known.len() > 1200, "{}", known.len());
        assert_eq!(lately.get(1000, 1), None);
    }
}
