//! Systems that implement [`squall_system::System`].

use std::marker::PhantomData;

use squall_tcp::Handle;

use super::{Door, Start, System};
use crate::exit::Failure;
use crate::page::members::HTTP;
use crate::stop;

/// Holds the constant list of listeners for the system `S`.
struct Doors<S>(PhantomData<S>);

impl<S: squall_system::System> Doors<S> {
    const ALL: &[Door] = &[Door::http(S::PORT)];
}

impl System {
    /// Returns the descriptor for the system `S`.
    pub(super) const fn http<S: squall_system::System>() -> Self {
        let (name, doors) = (S::NAME, Doors::<S>::ALL);
        let (has_workers, announces, grows) = (false, false, false);
        Self { name, doors, serve: serve::<S>, talk: &HTTP, has_workers, announces, grows }
    }
}

fn serve<S: squall_system::System>(
    start: Start,
    ready: &mut dyn FnMut(Handle),
) -> Result<(), Failure> {
    Ok(squall_system::serve::<S>(start.options, start.entry, stop::flag(), ready)?)
}
