//! Scripted TCP clients and peers, for services whose protocol is not HTTP.

use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use mlua::{BString, UserData, UserDataMethods};
use squall_machines::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::mpsc::UnboundedReceiver;

use super::network::{Endpoint, Network};

/// How long a write waits for a service that does not read.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// Every wait takes some time, so that a polling loop ends in virtual time too.
const WAIT_MIN: Duration = Duration::from_millis(1);
const CHUNK_BYTES: usize = 64 << 10;

/// One end of a connection. `sockets.lua` adds the buffering.
pub(super) struct Socket {
    /// `None` once the rule has closed it.
    stream: Option<Stream>,
    network: Rc<Network>,
}

impl Socket {
    pub(super) fn connect(network: &Rc<Network>) -> Option<Self> {
        Self::connect_to(network, &network.service)
    }

    pub(super) fn connect_to(network: &Rc<Network>, endpoint: &Endpoint) -> Option<Self> {
        let stream = network.wait(WRITE_TIMEOUT, endpoint.connect())?.ok()?;
        Some(Self { stream: Some(stream), network: Rc::clone(network) })
    }

    /// Returns the bytes that arrive within the time, or `None` if the connection has ended.
    fn read(&mut self, seconds: f64) -> Option<BString> {
        let mut bytes = Vec::with_capacity(CHUNK_BYTES);
        let read = self.stream.as_mut()?.read_buf(&mut bytes);
        match self.network.wait(to_duration(seconds), read) {
            Some(Ok(0) | Err(_)) => None,
            _ => Some(bytes.into()),
        }
    }

    fn write(&mut self, bytes: &[u8]) -> Option<()> {
        self.network.wait(WRITE_TIMEOUT, self.stream.as_mut()?.write_all(bytes))?.ok()
    }
}

impl UserData for Socket {
    fn add_methods<M: UserDataMethods<Self>>(methods: &mut M) {
        methods.add_method_mut("read", |_, it, seconds| Ok(it.read(seconds)));
        methods.add_method_mut("write", |_, it, bytes: BString| Ok(it.write(&bytes).is_some()));
        methods.add_method_mut("close", |_, it, ()| Ok(it.stream.take().is_some()));
    }
}

/// The port of a scripted peer.
pub(super) struct Listener {
    address: SocketAddr,
    streams: UnboundedReceiver<Stream>,
    network: Rc<Network>,
}

impl Listener {
    pub(super) fn new(network: &Rc<Network>, name: &str) -> io::Result<Self> {
        let (address, streams) = network.listen(name)?;
        Ok(Self { address, streams, network: Rc::clone(network) })
    }

    fn accept(&mut self, seconds: f64) -> Option<Socket> {
        let stream = self.network.wait(to_duration(seconds), self.streams.recv())??;
        Some(Socket { stream: Some(stream), network: Rc::clone(&self.network) })
    }
}

impl UserData for Listener {
    fn add_methods<M: UserDataMethods<Self>>(methods: &mut M) {
        methods.add_method("address", |_, it, ()| Ok(it.address.to_string()));
        methods.add_method_mut("accept", |_, it, seconds| Ok(it.accept(seconds)));
    }
}

fn to_duration(seconds: f64) -> Duration {
    Duration::try_from_secs_f64(seconds).unwrap_or_default().max(WAIT_MIN)
}
