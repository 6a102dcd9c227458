//! `operations`: the requests that a cluster file defines. It tests only real servers, whose own
//! check and assertions decide the verdict.

mod check;
mod client;

use squall_workload::Descriptor;

/// The workload's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor::new(&client::WORKLOAD, &[]);
