//! Polls the data of a system's own panel.

use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use squall_web::client::Client;

use super::cluster::Cluster;
use super::lock;
use crate::Panel;

/// The polling interval while a page is open.
const PANEL_POLL_INTERVAL: Duration = Duration::from_millis(150);

/// Keeps [`Cluster::panel`] up to date while a page is open.
pub(super) fn spawn_panel_poller(cluster: Arc<Mutex<Cluster>>, panel: Panel) {
    thread::spawn(move || {
        let members = lock(&cluster).addresses();
        let mut client = Client::new(members.iter().map(|at| format!("http://{at}")).collect());
        loop {
            thread::sleep(PANEL_POLL_INTERVAL);
            if !lock(&cluster).is_watched() {
                continue;
            }

            // After a failure, the client turns to the next member.
            let data = members.iter().find_map(|_| (panel.fetch)(&mut client));
            let mut cluster = lock(&cluster);
            cluster.is_panel_stale = data.is_none();
            if let Some(data) = data {
                cluster.panel = Some((panel.name, data));
            }
        }
    });
}
