//! A poll: `POST /vote/tea` casts a vote, and `GET /votes` returns the count for each choice.
//!
//! **Internal to squall.** It is the smallest example of a system.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use squall_system::axum::Router;
use squall_system::axum::extract::Path;
use squall_system::axum::routing::{get, post};
use squall_system::{
    ApplyContext, Descriptor, Error, Group, Json, Refusal, System, descriptor, route_index,
};

/// The system's descriptor.
pub static DESCRIPTOR: Descriptor = descriptor::<Poll>("a vote counter, the smallest example");

/// The number of votes for each choice.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Poll(BTreeMap<String, u64>);

impl System for Poll {
    const NAME: &str = "poll";
    const PORT: u16 = 4100;
    /// The choice to vote for.
    type Command = String;
    /// The new vote count for that choice.
    type Answer = u64;

    fn apply(&mut self, _: ApplyContext, choice: &String) -> Result<u64, Refusal> {
        let votes = self.0.entry(choice.clone()).or_default();
        *votes += 1;
        Ok(*votes)
    }

    fn routes(group: Group<Self>) -> Router {
        let other = group.clone();
        let vote = async move |Path(choice): Path<String>| {
            Ok::<_, Error>(Json(other.apply(choice).await?))
        };
        let votes = async move || Ok::<_, Error>(Json(group.read().await?));
        let index = [("POST /vote/{choice}", "cast a vote"), ("GET /votes", "count the votes")];
        route_index(&index).route("/vote/{choice}", post(vote)).route("/votes", get(votes))
    }

    fn memory_bytes(&self) -> usize {
        self.0.keys().map(|choice| choice.len() + 64).sum()
    }

    fn may_free_space(_: &String) -> bool {
        false
    }
}
