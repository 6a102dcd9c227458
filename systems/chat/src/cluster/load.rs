//! Background load for a chat server. Each client posts messages in sequence, rotating through the
//! members and retrying unacknowledged ones. Every member's history is read and checked.

mod checker;

use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Instant;

use squall_cluster::Client;

use self::checker::{Page, RoomChecker};
use crate::cluster::requests::{LOAD_ROOM, RoomRequest};
use squall_cluster::Cluster;
use squall_cluster::RequestOutcome;
use squall_cluster::load::Slot;
use squall_cluster::load::{
    Clients, FINISH_MAX, JUDGED_EVERY, Pacer, RETRY_DELAY, TIMEOUT, now_ms,
};
use squall_cluster::load::{Tally, User};
use squall_cluster::lock;

/// The guarantee that the load checks.
const GUARANTEE: &str =
    "every acknowledged message is stored exactly once and is the same on every member";
/// Maximum number of acknowledged messages not yet read from any member. At this limit, posting
/// pauses, because a room retains only its newest messages and evicted ones cannot be checked.
const UNREAD_MAX: u64 = crate::HISTORY_MAX / 2;

#[derive(Debug)]
struct LoadState {
    tally: Arc<Tally>,
    /// The members' names, by index.
    names: Vec<String>,
    checker: Mutex<RoomChecker>,
    /// The prefix of this run's message ids.
    run_id: u128,
}

/// Starts the clients of a chat server.
pub(super) fn start_clients(cluster: Arc<Mutex<Cluster>>, pacer: Arc<Pacer>) -> Arc<dyn Clients> {
    let names = lock(&cluster).names.clone();
    let tally = Arc::new(Tally::new(cluster, pacer, GUARANTEE));
    let (checker, run_id) = (Mutex::default(), now_ms());
    let shared = Arc::new(LoadState { tally: Arc::clone(&tally), names, checker, run_id });
    tally.start_clients(|| {
        let (shared, mut unsaid) = (Arc::clone(&shared), None);
        move |user, slot| shared.post_message(user, slot, &mut unsaid)
    });
    // Use one reader per member, so that an unresponsive member does not block the others.
    for (at, client) in tally.clients().into_iter().enumerate() {
        let shared = Arc::clone(&shared);
        thread::spawn(move || shared.poll_member(at, client));
    }
    shared
}

impl Clients for LoadState {
    /// Rereads the whole room from each member.
    fn finish(&self) -> bool {
        let deadline = Instant::now() + FINISH_MAX;
        let wait = || {
            thread::sleep(RETRY_DELAY);
            Instant::now() < deadline
        };
        while self.tally.is_busy() && wait() {}
        let is_complete = self.tally.clients().iter_mut().enumerate().all(|(at, client)| {
            let mut cursor = 0;
            while !self.read_from_member(at, client, &mut cursor) {
                if !wait() {
                    return false;
                }
            }
            true
        });
        self.tally.publish_verdict(0);
        is_complete
    }
}

impl LoadState {
    /// Posts a new message or retries an unacknowledged one, which is deduplicated by its id.
    fn post_message(&self, user: &mut User, slot: Slot, unsaid: &mut Option<u64>) {
        if lock(&self.checker).unread_count() >= UNREAD_MAX {
            return;
        }
        let number = unsaid.take().unwrap_or(slot.number);
        let id = format!("{}-{number}", self.run_id);
        let request = RoomRequest::Post {
            room: LOAD_ROOM.to_owned(),
            sender: LOAD_ROOM,
            text: format!("message {number}"),
            id: id.clone(),
        };
        let RequestOutcome::Done(found) = user.send_write(&request, slot.number, slot) else {
            *unsaid = Some(number);
            return;
        };
        if let Some(place) = found.and_then(|place| place.parse().ok()) {
            let key = checker::message_key(LOAD_ROOM, &id);
            self.run_check(|it| it.record_ack(place, &key).into_iter().collect());
        }
    }

    /// Runs a check and counts its violations while still holding the lock, since each is reported
    /// only once.
    fn run_check(&self, find: impl FnOnce(&mut RoomChecker) -> Vec<String>) {
        let mut checker = lock(&self.checker);
        let faults = find(&mut checker);
        self.tally.report_losses(&faults);
    }

    /// Keeps reading new messages from a member, and sleeps while there are none.
    fn poll_member(&self, at: usize, mut client: Client) {
        let mut cursor = 0;
        loop {
            let is_read =
                || !self.tally.is_busy() && lock(&self.checker).newest_acknowledged() <= cursor;
            self.tally.pacer.wait_for_change(JUDGED_EVERY, is_read);
            self.read_from_member(at, &mut client, &mut cursor);
        }
    }

    /// Reads from a member, starting at `cursor`, up to the newest acknowledged message. Returns
    /// whether the member responded.
    fn read_from_member(&self, at: usize, client: &mut Client, cursor: &mut u64) -> bool {
        let newest = lock(&self.checker).newest_acknowledged();
        loop {
            let path = format!("/rooms/{LOAD_ROOM}/messages?since={cursor}");
            let reply = client.request(&path, None, TIMEOUT).ok().filter(|it| it.status == 200);
            let Some(page) = reply.and_then(|it| Page::from_json(&it.body)) else { return false };
            self.run_check(|checker| checker.check_page(&self.names[at], *cursor, newest, &page));
            let before = std::mem::replace(cursor, page.end_sequence());
            if *cursor >= newest.min(page.last) || *cursor <= before {
                return true;
            }
        }
    }
}
