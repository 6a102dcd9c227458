//! Derives the descriptor of a [`System`].

use std::marker::PhantomData;

use squall_cluster::{Descriptor, Endpoint, Failure, StartConfig, serve_failure, stop};
use squall_tcp::Handle;

use crate::System;

/// Returns the descriptor of `S`. `help` is a noun phrase for `squall run --help`.
#[must_use]
pub const fn descriptor<S: System>(help: &'static str) -> Descriptor {
    Descriptor::new(S::NAME, help, Endpoints::<S>::ALL, serve::<S>)
}

/// Holds the constant list of listeners for the system `S`.
struct Endpoints<S>(PhantomData<S>);

impl<S: System> Endpoints<S> {
    const ALL: &[Endpoint] = &[Endpoint::http(S::PORT)];
}

fn serve<S: System>(start: StartConfig, ready: &mut dyn FnMut(Handle)) -> Result<(), Failure> {
    crate::serve::<S>(start.options, start.entry, stop::flag(), ready).map_err(serve_failure)
}
