//! Derives the descriptor of a [`System`].

use std::marker::PhantomData;

use squall_cluster::{Descriptor, Door, Failure, Start, serve_failure, stop};
use squall_tcp::Handle;

use crate::System;

/// Returns the descriptor of `S`. `help` is a noun phrase for `squall run --help`.
#[must_use]
pub const fn descriptor<S: System>(help: &'static str) -> Descriptor {
    Descriptor::new(S::NAME, help, Doors::<S>::ALL, serve::<S>)
}

/// Holds the constant list of listeners for the system `S`.
struct Doors<S>(PhantomData<S>);

impl<S: System> Doors<S> {
    const ALL: &[Door] = &[Door::http(S::PORT)];
}

fn serve<S: System>(start: Start, ready: &mut dyn FnMut(Handle)) -> Result<(), Failure> {
    crate::serve::<S>(start.options, start.entry, stop::flag(), ready).map_err(serve_failure)
}
