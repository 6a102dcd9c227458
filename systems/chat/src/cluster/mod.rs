//! The chat as `squall run` sees it. One port serves WebSockets, HTTP and the chat's own page.

mod load;
mod requests;

use squall_tcp::Handle;

use self::requests::RoomRequest;

use squall_cluster::Failure;
use squall_cluster::stop;
use squall_cluster::{ClientProfile, Descriptor, Endpoint, StartConfig, serve_failure};

/// The system's descriptor.
pub static DESCRIPTOR: Descriptor = Descriptor {
    clients: ClientProfile {
        functions: &[("say", &["room", "text"]), ("history", &["room"])],
        parse: RoomRequest::parse,
        load: Some(load::start_clients),
        // No default load, since its room would be visible to users.
        page_rate: 0,
        things: "messages",
        example: "say lobby hello at n1, load 12",
        table: "rooms",
        ..ClientProfile::EXTERNAL
    },
    setup: Some(|port| format!("List the rooms:\n\n  curl http://127.0.0.1:{port}/rooms\n")),
    announces: true,
    accepts_tokens: true,
    ..Descriptor::new("chat", "chat rooms over WebSockets", &[Endpoint::http(8_081)], serve)
};

/// Runs a member.
fn serve(start: StartConfig, ready: &mut dyn FnMut(Handle)) -> Result<(), Failure> {
    let address = start.doors[0];
    let announced = start.announced.unwrap_or_else(|| address.to_string());
    let place = crate::server::ClientAddresses { address, announced };
    let access = (start.entry, &start.jwt_secrets[..]);
    let administrators = crate::server::Administrators::from_environment()?;
    crate::server::run(start.options, place, access, administrators, stop::flag(), ready)
        .map_err(serve_failure)
}
