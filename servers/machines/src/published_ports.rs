//! Host ports through which other programs reach the nodes, so that their requests can be shown.

use std::cell::RefCell;
use std::io;
use std::net::Ipv4Addr;
use std::rc::Rc;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::spawn_local;

use crate::protocol::CHUNK_BYTES;
use crate::proxies::{Proxies, listen};
use crate::{HttpMessage, http_messages};

impl Proxies {
    /// Relays the connections to a host port to `port` of `node`. Returns the host port, which is
    /// `preferred` if that is free.
    pub(crate) fn publish_port(
        self: &Rc<Self>,
        (node, port): (usize, u16),
        preferred: u16,
    ) -> io::Result<u16> {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, preferred))
            .and_then(|it| it.set_nonblocking(true).and_then(|()| TcpListener::from_std(it)))
            .or_else(|_| listen())?;
        let (own, proxies) = (listener.local_addr()?.port(), Rc::clone(self));
        spawn_local(async move {
            while let Ok((client, _)) = listener.accept().await {
                spawn_local(Rc::clone(&proxies).relay_exchanges(client, node, port));
            }
        });
        Ok(own)
    }

    /// Relays a connection, and records each HTTP response together with its request.
    async fn relay_exchanges(
        self: Rc<Self>,
        client: TcpStream,
        node: usize,
        port: u16,
    ) -> io::Result<()> {
        client.set_nodelay(true)?;
        let (server, client) = (self.connect(port).await?.into_split(), client.into_split());
        let pending = Rc::new(RefCell::new(None));
        let requests = Rc::clone(&pending);
        spawn_local(copy(client.0, server.1, move |bytes| {
            if let Some(request) = http_messages::parse(bytes) {
                requests.replace(Some(request));
            }
        }));
        copy(server.0, client.1, |bytes| {
            // `100 Continue` comes before the real response.
            if let Some((name, body)) = http_messages::parse(bytes).filter(|it| it.0 != "100")
                && let request @ Some(_) = pending.take()
            {
                let (src, dest, is_blocked) = (node, node, false);
                self.links.add_http_message(HttpMessage {
                    src,
                    dest,
                    name,
                    body,
                    is_blocked,
                    request,
                });
            }
        })
        .await
    }
}

/// Copies one direction of a connection, and shows each chunk to `observe`.
async fn copy(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    observe: impl Fn(&[u8]),
) -> io::Result<()> {
    let mut buffer = vec![0; CHUNK_BYTES];
    while let count @ 1.. = from.read(&mut buffer).await? {
        observe(&buffer[..count]);
        to.write_all(&buffer[..count]).await?;
    }
    to.shutdown().await
}
