//! A queue that serves its clients round-robin, and each client's items in order.

use alloc::collections::VecDeque;

use squall_collections::SortedMap;

pub(super) struct FairQueue<T> {
    /// The items of each client. No queue is empty.
    by_client: SortedMap<u64, VecDeque<T>>,
    /// The keys of `by_client`, in the order in which they are served.
    rotation: VecDeque<u64>,
    len: usize,
}

impl<T> FairQueue<T> {
    pub(super) const fn new() -> Self {
        Self { by_client: SortedMap::new(), rotation: VecDeque::new(), len: 0 }
    }

    pub(super) const fn len(&self) -> usize {
        self.len
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(super) fn contains_client(&self, client: u64) -> bool {
        self.by_client.contains_key(&client)
    }

    /// Adds an item after the client's other items.
    pub(super) fn push_back(&mut self, client: u64, item: T) {
        self.items_mut(client).push_back(item);
        self.len += 1;
    }

    /// Adds an item before the client's other items.
    pub(super) fn push_front(&mut self, client: u64, item: T) {
        self.items_mut(client).push_front(item);
        self.len += 1;
    }

    /// Gives the next turn to the client that was added last.
    pub(super) fn prefer_newest_client(&mut self) {
        if let Some(client) = self.rotation.pop_back() {
            self.rotation.push_front(client);
        }
    }

    /// Removes the next item if it satisfies `predicate`, and moves on to the next client.
    pub(super) fn pop_if(&mut self, predicate: impl FnOnce(&T) -> bool) -> Option<T> {
        let client = *self.rotation.front()?;
        let items = self.by_client.get_mut(&client)?;
        if !predicate(items.front()?) {
            return None;
        }
        let item = items.pop_front();
        self.len -= 1;
        self.rotation.pop_front();
        if items.is_empty() {
            self.by_client.remove(&client);
        } else {
            self.rotation.push_back(client);
        }
        item
    }

    /// Removes a client's next item, out of turn, if it satisfies `predicate`.
    pub(super) fn pop_from_if(
        &mut self,
        client: u64,
        predicate: impl FnOnce(&T) -> bool,
    ) -> Option<T> {
        let items = self.by_client.get_mut(&client)?;
        if !predicate(items.front()?) {
            return None;
        }

        let item = items.pop_front();
        self.len -= 1;
        if items.is_empty() {
            self.by_client.remove(&client);
            self.rotation.retain(|other| *other != client);
        }
        item
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &T> {
        self.by_client.values().flatten()
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.by_client.values_mut().flatten()
    }

    fn items_mut(&mut self, client: u64) -> &mut VecDeque<T> {
        self.by_client.entry(client).or_insert_with(|| {
            self.rotation.push_back(client);
            VecDeque::new()
        })
    }
}
