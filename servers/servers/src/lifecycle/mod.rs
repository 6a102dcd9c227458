//! A node's life cycle, with Compose's meanings: its start order, health check and restart policy.

mod restarts;
mod settings;
mod start_order;

pub(crate) use self::restarts::Restarts;
pub(crate) use self::settings::{Lifecycle, RestartPolicy, link_dependencies};
pub(crate) use self::start_order::StartOrder;
