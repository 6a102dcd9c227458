//! Assigns actors to the columns of the message diagram.

use squall_collections::SortedSet;
use squall_history::trace::Role;

use crate::run::Run;

/// With more clients than this, all share one column.
const CLIENTS_MAX: usize = 3;
const WIDTH_MIN: f32 = 1_200.0;
const COLUMN_WIDTH_MIN: f32 = 40.0;
/// Width reserved for timestamps, left of the columns.
const GUTTER: f32 = 70.0;

/// The columns: clients, then nodes, then services, each in trace order.
pub(super) struct Columns {
    pub(super) width: f32,
    /// The center x coordinate and name of each column.
    pub(super) headers: Vec<(f32, String)>,
    /// Number of clients that share a column, or 0 if each has its own.
    pub(super) folded_client_count: usize,
    /// The role and column of each actor.
    actor_columns: Vec<(Role, usize)>,
}

impl Columns {
    pub(super) fn from_run(run: &Run<'_>) -> Self {
        let messages = run.first.iter().chain(&run.last);
        let seen: SortedSet<usize> = messages.flat_map(|it| [it.from, it.to]).collect();
        let actors = &run.actors.list;
        let of_role = |role| seen.iter().copied().filter(move |it| actors[*it].1 == role);
        let clients: Vec<usize> = of_role(Role::Client).collect();
        let is_folded = clients.len() > CLIENTS_MAX;
        let mut names = Vec::new();
        let mut actor_columns = vec![(Role::Fault, 0); actors.len()];
        if is_folded {
            names.push("clients".to_owned());
            clients.iter().for_each(|client| actor_columns[*client] = (Role::Client, 0));
        }
        let alone = if is_folded { Vec::new() } else { clients.clone() };
        let others = of_role(Role::Node).chain(of_role(Role::Service));
        for actor in alone.into_iter().chain(others) {
            actor_columns[actor] = (actors[actor].1, names.len());
            names.push(actors[actor].0.clone());
        }
        let count = names.len().max(1) as f32;
        let width = WIDTH_MIN.max(GUTTER + COLUMN_WIDTH_MIN * count);
        let x = |column: usize| GUTTER + (width - GUTTER) * (column as f32 + 0.5) / count;
        let headers = names.into_iter().enumerate().map(|(at, name)| (x(at), name)).collect();
        Self {
            width,
            headers,
            folded_client_count: if is_folded { clients.len() } else { 0 },
            actor_columns,
        }
    }

    /// Returns the x coordinate of the center of an actor's column.
    pub(super) fn x(&self, actor: usize) -> f32 {
        self.headers[self.actor_columns[actor].1].0
    }

    pub(super) fn is_client(&self, actor: usize) -> bool {
        self.actor_columns[actor].0 == Role::Client
    }

    /// Returns whether the actor shares its column with other clients.
    pub(super) fn shares_column(&self, actor: usize) -> bool {
        self.folded_client_count > 0 && self.is_client(actor)
    }
}
