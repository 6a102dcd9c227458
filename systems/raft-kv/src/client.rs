//! A minimal Redis client for Rust programs. Any other Redis client also works.

use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use rustls::ClientConnection;

/// A connection to one member. Responses arrive in request order.
#[derive(Debug)]
pub struct Client {
    reader: BufReader<Stream>,
}

#[derive(Debug)]
struct Stream {
    socket: TcpStream,
    tls: Option<Box<ClientConnection>>,
}

impl Read for Stream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match &mut self.tls {
            Some(tls) => rustls::Stream::new(&mut **tls, &mut self.socket).read(buffer),
            None => self.socket.read(buffer),
        }
    }
}

impl Stream {
    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        let Some(tls) = &mut self.tls else { return self.socket.write_all(bytes) };
        let mut stream = rustls::Stream::new(&mut **tls, &mut self.socket);
        stream.write_all(bytes).and_then(|()| stream.flush())
    }
}

/// A Redis reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RedisReply {
    /// A simple string.
    Text(String),
    /// An error. If it starts with `UNKNOWN`, the request may or may not have taken effect.
    Error(String),
    /// An integer.
    Number(i64),
    /// A bulk string, or nil.
    Value(Option<Vec<u8>>),
    /// An array of replies.
    List(Vec<Self>),
}

impl Client {
    /// Connects to a member. `timeout` applies to connecting and to each reply.
    ///
    /// # Errors
    /// Fails if the connection cannot be established.
    pub fn connect(address: SocketAddr, timeout: Duration) -> io::Result<Self> {
        Self::connect_with(address, timeout, None)
    }

    pub(crate) fn connect_with(
        address: SocketAddr,
        timeout: Duration,
        tls: Option<ClientConnection>,
    ) -> io::Result<Self> {
        let socket = TcpStream::connect_timeout(&address, timeout)?;
        socket.set_read_timeout(Some(timeout))?;
        socket.set_write_timeout(Some(timeout))?;
        socket.set_nodelay(true)?;
        Ok(Self { reader: BufReader::new(Stream { socket, tls: tls.map(Box::new) }) })
    }

    /// Returns whether the connection still appears to be open.
    #[must_use]
    pub fn is_open(&self) -> bool {
        let stream = &self.reader.get_ref().socket;
        let seen = stream.set_nonblocking(true).and_then(|()| stream.peek(&mut [0]));
        let is_silent = matches!(seen, Err(error) if error.kind() == ErrorKind::WouldBlock);
        is_silent && stream.set_nonblocking(false).is_ok()
    }

    /// Sends a request and waits for the reply.
    ///
    /// # Errors
    /// Fails if the connection breaks or times out, in which case the outcome is unknown.
    pub fn call(&mut self, parts: &[&[u8]]) -> io::Result<RedisReply> {
        self.send(parts)?;
        self.read_reply()
    }

    /// Pipelines several requests and waits for all replies. The batch must be small enough for the
    /// member to accept all of it before any reply is read.
    ///
    /// # Errors
    /// Fails in the same cases as [`Client::call`].
    pub fn pipeline<'r>(
        &mut self,
        requests: impl Iterator<Item = &'r [&'r [u8]]>,
    ) -> io::Result<Vec<RedisReply>> {
        let (mut bytes, mut count) = (Vec::new(), 0);
        for parts in requests {
            write_request(&mut bytes, parts)?;
            count += 1;
        }
        self.reader.get_mut().write_all(&bytes)?;
        (0..count).map(|_| self.read_reply()).collect()
    }

    fn send(&mut self, parts: &[&[u8]]) -> io::Result<()> {
        let mut request = Vec::new();
        write_request(&mut request, parts)?;
        self.reader.get_mut().write_all(&request)
    }

    fn read_reply(&mut self) -> io::Result<RedisReply> {
        let mut line = String::new();
        self.reader.read_line(&mut line)?;
        // A connection that breaks mid-line must not yield a truncated number or string.
        if !line.ends_with('\n') {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        let (kind, rest) = line.trim_end().split_at_checked(1).unwrap_or_default();
        let number = || rest.parse::<i64>().map_err(|_| io::Error::other("invalid Redis reply"));
        Ok(match kind {
            "+" => RedisReply::Text(rest.to_owned()),
            "-" => RedisReply::Error(rest.to_owned()),
            ":" => RedisReply::Number(number()?),
            "$" => match usize::try_from(number()?) {
                Err(_) => RedisReply::Value(None),
                Ok(length) => {
                    let mut bytes = vec![0; length + 2];
                    self.reader.read_exact(&mut bytes)?;
                    bytes.truncate(length);
                    RedisReply::Value(Some(bytes))
                }
            },
            "*" => {
                let count = number()?.max(0);
                RedisReply::List((0..count).map(|_| self.read_reply()).collect::<Result<_, _>>()?)
            }
            _ => return Err(io::Error::other("invalid Redis reply")),
        })
    }
}

/// Writes a request as a RESP array of bulk strings.
pub(crate) fn write_request(out: &mut impl Write, parts: &[&[u8]]) -> io::Result<()> {
    write!(out, "*{}\r\n", parts.len())?;
    for part in parts {
        write!(out, "${}\r\n", part.len())?;
        out.write_all(part)?;
        out.write_all(b"\r\n")?;
    }
    Ok(())
}
