//! Clients that behave like browsers: they keep cookies, log in and submit forms.
//!
//! A *profile* is the state of one browser. The start-up logs some in, so that the runs of a hunt
//! share that work, which password hashing makes expensive. Each client takes a profile with its
//! first request. The workload replaces a client after an unknown outcome, and the successor takes
//! the profile over, as a user stays logged in after a timeout.
//!
//! Each named account has a [`Browsers`] of its own, so a client has a separate profile for it.
//!
//! `tab.rs` sends the requests, and `login.rs` keeps a profile logged in.

mod initiator;
mod jar;
mod login;
mod settings;
mod tab;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::Value;
use squall_collections::{SortedMap, SortedSet};

use self::jar::Jar;
pub(super) use self::settings::Settings;
pub(super) use self::tab::Tab;
use super::route::References;
use crate::{PROBE_CLIENT, Target};

/// The browsers of one cluster, for its numbered accounts or for one named account.
pub(super) struct Browsers {
    settings: Settings,
    references: Arc<References>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// There are at most as many as the workload has clients at a time.
    profiles: Vec<Profile>,
    /// The numbers of the users who have logged in, and therefore need no sign-up.
    known_users: SortedSet<usize>,
    /// The method and the path template of each route that has succeeded.
    working_routes: SortedSet<String>,
    /// Whether `setup` has ended. Until then, the accounts may not exist.
    may_log_in: bool,
}

#[derive(Default)]
struct Profile {
    /// The name of the client that uses it.
    client: Option<String>,
    /// The node at which it was last used, which may have its session in memory.
    node: usize,
    jar: Jar,
    /// The latest value for each placeholder such as `meta.csrf-token`.
    values: SortedMap<String, Value>,
    /// The time of its login, unless it needs a new one.
    login_ms: Option<i128>,
}

impl Browsers {
    pub(super) fn new(settings: Settings, references: Arc<References>) -> Self {
        Self { settings, references, state: Mutex::default() }
    }

    pub(super) const fn has_login(&self) -> bool {
        !self.settings.login.is_empty()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Ensures that the profile with this index exists, and allows logins from now on.
    pub(super) fn prepare_profile(&self, index: usize, node: usize) {
        let mut state = self.state();
        assert!(index <= state.profiles.len(), "profiles are prepared in order");
        if index == state.profiles.len() {
            state.profiles.push(Profile::default());
        }
        state.profiles[index].node = node;
        state.may_log_in = true;
    }

    /// Returns the index of a client's profile.
    pub(super) fn assign_profile(&self, target: &Target) -> usize {
        let profiles = &mut self.state().profiles;
        if profiles.is_empty() {
            profiles.push(Profile { node: target.node, ..Profile::default() });
        }

        // Probes are sent only while there is no load, so they can borrow a profile.
        if target.client == PROBE_CLIENT {
            return profiles.iter().position(|profile| profile.node == target.node).unwrap_or(0);
        }

        let is_own = |profile: &Profile| profile.client.as_ref() == Some(&target.client);
        let is_free = |profile: &Profile| profile.client.is_none();
        let is_near = |profile: &Profile| is_free(profile) && profile.node == target.node;
        let found = (profiles.iter().position(is_own))
            .or_else(|| profiles.iter().position(is_near))
            .or_else(|| profiles.iter().position(is_free));
        let index = found.unwrap_or_else(|| {
            profiles.push(Profile::default());
            profiles.len() - 1
        });
        profiles[index].client = Some(target.client.clone());
        profiles[index].node = target.node;
        index
    }

    /// Frees the profile of a client that sends no more requests.
    pub(super) fn release_profile(&self, client: &str) {
        for profile in &mut self.state().profiles {
            profile.client.take_if(|name| name == client);
        }
    }

    /// Returns the number of a profile's account, starting at 1.
    fn user(&self, profile: usize) -> usize {
        1 + self.settings.users.map_or(profile, |users| profile % users)
    }
}
