//! Runs the queue with its listeners and its settings from the environment.

use std::env;

use squall_queue::beanstalk::Limits;
use squall_queue::http::Settings;
use squall_queue::server::{Http, serve_with};
use squall_tcp::Handle;

use super::Start;
use crate::exit::Failure;
use crate::stop;

/// Runs a member.
pub(super) fn serve(start: Start, ready: &mut dyn FnMut(Handle)) -> Result<(), Failure> {
    let settings = Settings::read(|name| env::var(name).ok()).map_err(Failure::configuration)?;
    let http = Http { address: start.doors[0], settings, entry: start.entry };
    let mut options = start.options;
    let beanstalk = start.doors.get(1).map(|address| {
        options.clients = *address;
        Limits { waiting: settings.waiting_max, bytes: settings.bytes_max, ..Limits::default() }
    });
    Ok(serve_with(options, beanstalk, http, stop::flag(), ready)?)
}
