//! A blocking connection between an operator's tool and a member's port.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

use rustls::{Connection as Tls, Stream};

use crate::frame;
use crate::passwords::{Audience, Claimant, Passwords, Progress};
use crate::tls::TlsConfig;

/// The first frame, and the member's response. The blank line makes an HTTP or Redis server respond
/// at once if it is contacted by mistake.
pub(crate) const HANDSHAKE: &[u8] = b"squallop\r\n\r\n";
/// The member's response instead, until the connection has shown a password.
pub(crate) const PASSWORD_REQUIRED: &[u8] = b"squallpw";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout of each read and write. It exceeds the time for which a member retries a request.
const IO_TIMEOUT: Duration = Duration::from_secs(60);
const READ_BYTES: usize = 256 << 10;

/// The means by which an operator's tool gets access to member ports.
#[derive(Clone, Debug, Default)]
pub struct Credentials {
    /// The certificates, if the members use TLS with each other.
    pub tls: Option<TlsConfig>,
    /// The passwords to offer to a member that requires one.
    pub passwords: Option<Passwords>,
}

/// A connection that carries frames of up to 16 MiB in both directions.
#[derive(Debug)]
pub struct Channel {
    socket: TcpStream,
    tls: Option<Box<Tls>>,
    input: Vec<u8>,
}

impl Channel {
    /// Connects to the member port at `HOST:PORT`.
    ///
    /// # Errors
    /// Returns [`ErrorKind::PermissionDenied`] if the member requires a password that `credentials`
    /// lacks, and [`ErrorKind::InvalidData`] if something else listens there or the handshake
    /// fails.
    pub fn connect(address: &str, credentials: &Credentials) -> io::Result<Self> {
        let mut socket = Err(io::Error::other("host not found"));
        for address in address.to_socket_addrs()? {
            socket = socket.or_else(|_| TcpStream::connect_timeout(&address, CONNECT_TIMEOUT));
        }
        let tls = credentials.tls.as_ref().map(|tls| tls.client_session(address)).transpose()?;
        let mut channel = Self { socket: socket?, tls: tls.map(Box::new), input: Vec::new() };
        channel.set_timeout(CONNECT_TIMEOUT)?;

        let mut reply = channel.exchange(HANDSHAKE);
        if reply.as_ref().is_ok_and(|reply| reply == PASSWORD_REQUIRED) {
            channel.show_password(credentials.passwords.as_ref())?;
            reply = channel.exchange(HANDSHAKE);
        }
        let why = match reply {
            Ok(reply) if reply == HANDSHAKE => {
                return channel.set_timeout(IO_TIMEOUT).map(|()| channel);
            }
            Err(error) if error.get_ref().is_some_and(|it| it.is::<rustls::Error>()) => {
                format!("TLS: {error}")
            }
            Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                "no response".to_owned()
            }
            _ => "this is not a member's address from --members, or the member requires TLS or \
                  runs an older version"
                .to_owned(),
        };
        Err(io::Error::new(ErrorKind::InvalidData, why))
    }

    fn show_password(&mut self, passwords: Option<&Passwords>) -> io::Result<()> {
        let denied = |why: &str| io::Error::new(ErrorKind::PermissionDenied, why);
        let passwords = passwords
            .ok_or_else(|| denied("the member port requires a password; pass --passwords FILE"))?;

        let (mut claimant, mut frame) = Claimant::begin(passwords, &Audience::Operator);
        loop {
            match claimant.receive(&self.exchange(&frame)?) {
                Progress::Send(next) => frame = next,
                Progress::Confirmed(_) => return Ok(()),
                Progress::Failed(why) => return Err(denied(&why)),
            }
        }
    }

    fn exchange(&mut self, payload: &[u8]) -> io::Result<Vec<u8>> {
        self.send(payload)?;
        self.receive()
    }

    /// Takes over a connection whose greeting has been read.
    pub(crate) fn from_accepted(socket: TcpStream, tls: Option<Box<Tls>>) -> io::Result<Self> {
        socket.set_nonblocking(false)?;
        let mut channel = Self { socket, tls, input: Vec::new() };
        channel.set_timeout(IO_TIMEOUT)?;
        // This does not block, because nothing else has been sent yet.
        channel.send(HANDSHAKE).map(|()| channel)
    }

    fn set_timeout(&self, timeout: Duration) -> io::Result<()> {
        self.socket.set_nodelay(true)?;
        self.socket.set_read_timeout(Some(timeout))?;
        self.socket.set_write_timeout(Some(timeout))
    }

    fn with_stream<T>(&mut self, act: impl FnOnce(&mut dyn Duplex) -> T) -> T {
        match self.tls.as_deref_mut() {
            None => act(&mut self.socket),
            Some(Tls::Client(tls)) => act(&mut Stream::new(tls, &mut self.socket)),
            Some(Tls::Server(tls)) => act(&mut Stream::new(tls, &mut self.socket)),
        }
    }

    /// Sends one frame.
    ///
    /// # Errors
    /// Fails if the connection does, or if the frame is too long.
    pub fn send(&mut self, payload: &[u8]) -> io::Result<()> {
        let mut bytes = Vec::new();
        frame::put_payload(&mut bytes, payload);
        if bytes.is_empty() {
            return Err(io::Error::other("the frame is too long"));
        }
        self.with_stream(|stream| stream.write_all(&bytes).and_then(|()| stream.flush()))
    }

    /// Waits for the next frame.
    ///
    /// # Errors
    /// Fails if the connection does, or if it carries anything but frames.
    pub fn receive(&mut self) -> io::Result<Vec<u8>> {
        let mut buffer = vec![0; READ_BYTES];
        loop {
            if let Some((payload, used)) =
                frame::parse_frame(&self.input).map_err(io::Error::other)?
            {
                let payload = payload.to_vec();
                self.input.drain(..used);
                return Ok(payload);
            }
            match self.with_stream(|stream| stream.read(&mut buffer)) {
                Ok(0) => return Err(io::Error::other("the member closed the connection")),
                Ok(count) => self.input.extend_from_slice(&buffer[..count]),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }
}

trait Duplex: Read + Write {}

impl<T: Read + Write> Duplex for T {}
