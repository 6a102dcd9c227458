//! A non-blocking socket with input and output buffers and optional TLS.

use std::io::{self, ErrorKind, Read, Write};

use mio::net::TcpStream;
use rustls::Connection as Tls;

/// Maximum number of bytes encrypted at a time.
const ENCRYPTED_BYTES: usize = 64 << 10;
/// Maximum number of bytes read from one connection before the others get their turn.
const TURN_BYTES_MAX: usize = 128 << 10;
/// The capacity above which [`Connection::compact`] shrinks a buffer.
const IDLE_BUFFER_BYTES_MAX: usize = 256 << 10;
/// Maximum number of bytes per read call.
pub(crate) const READ_BYTES: usize = 64 << 10;

#[derive(Debug)]
pub(crate) struct Connection {
    pub(crate) stream: TcpStream,
    /// The TLS session, or `None` for a plaintext connection.
    tls: Option<Box<Tls>>,
    input: Vec<u8>,
    /// Number of bytes of `input` that have been consumed.
    consumed: usize,
    output: Vec<u8>,
    /// Number of bytes of `output` that have been written.
    written: usize,
}

/// The state of a socket after reading from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadStatus {
    /// No more data is available for now.
    Drained,
    /// More data may be available.
    More,
    /// The peer has closed the connection.
    Closed,
}

impl Connection {
    pub(crate) fn new(stream: TcpStream) -> Self {
        // Nagle's algorithm would delay small responses. Failing to disable it is harmless.
        stream.set_nodelay(true).ok();
        crate::os::enable_keep_alive(&stream);
        Self { stream, tls: None, input: Vec::new(), consumed: 0, output: Vec::new(), written: 0 }
    }

    /// Creates a connection that is encrypted if `tls` is given.
    pub(crate) fn with_tls(stream: TcpStream, tls: Option<Tls>) -> Self {
        Self { tls: tls.map(Box::new), ..Self::new(stream) }
    }

    /// Returns the socket and its TLS session, discarding any buffered bytes.
    pub(crate) fn into_parts(self) -> (TcpStream, Option<Box<Tls>>) {
        (self.stream, self.tls)
    }

    /// Reads the available input, using `buffer` as scratch space.
    pub(crate) fn fill_input(&mut self, buffer: &mut [u8]) -> io::Result<ReadStatus> {
        self.input.drain(..std::mem::take(&mut self.consumed));
        let enough = self.input.len() + TURN_BYTES_MAX;
        if self.tls.is_some() {
            return self.read_tls(buffer, enough);
        }
        loop {
            let read = self.stream.read(buffer);
            self.input.extend_from_slice(&buffer[..*read.as_ref().unwrap_or(&0)]);
            match read {
                Ok(0) => return Ok(ReadStatus::Closed),
                // A short read has drained the socket; new data will trigger another event.
                Ok(count) if count < buffer.len() => return Ok(ReadStatus::Drained),
                Ok(_) if self.input.len() >= enough => return Ok(ReadStatus::More),
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    return Ok(ReadStatus::Drained);
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }

    fn read_tls(&mut self, buffer: &mut [u8], enough: usize) -> io::Result<ReadStatus> {
        let Some(tls) = &mut self.tls else { return Ok(ReadStatus::Drained) };
        let filled = loop {
            match tls.read_tls(&mut self.stream) {
                Ok(0) => return Ok(ReadStatus::Closed),
                Ok(_) => {}
                Err(error) if error.kind() == ErrorKind::WouldBlock => break ReadStatus::Drained,
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(error) => return Err(error),
            }
            if let Err(error) = tls.process_new_packets() {
                // Try to send the TLS alert; the connection is closed either way.
                tls.write_tls(&mut self.stream).ok();
                return Err(io::Error::new(ErrorKind::InvalidData, error));
            }
            // An error means that no more plaintext is available.
            while let Ok(count @ 1..) = tls.reader().read(buffer) {
                self.input.extend_from_slice(&buffer[..count]);
            }
            if self.input.len() >= enough {
                break ReadStatus::More;
            }
        };
        // The handshake may need a reply, and buffered output can be sent once it completes.
        self.flush()?;
        Ok(filled)
    }

    /// Returns the input that has not been consumed yet.
    pub(crate) fn unread_input(&self) -> &[u8] {
        &self.input[self.consumed..]
    }

    /// Marks `used` bytes of input as consumed.
    pub(crate) const fn consume(&mut self, used: usize) {
        self.consumed += used;
    }

    /// Returns the output buffer.
    pub(crate) const fn output_mut(&mut self) -> &mut Vec<u8> {
        &mut self.output
    }

    /// Returns the number of bytes waiting to be sent.
    pub(crate) fn unsent_bytes(&self) -> usize {
        let encrypted = self.tls.as_ref().is_some_and(|tls| tls.wants_write());
        self.output.len() - self.written + usize::from(encrypted)
    }

    /// Frees the used parts of large buffers, which idle connections would otherwise keep.
    pub(crate) fn compact(&mut self) {
        if self.output.capacity() > IDLE_BUFFER_BYTES_MAX && 2 * self.written >= self.output.len() {
            self.output = self.output[std::mem::take(&mut self.written)..].to_vec();
        }
        if self.input.capacity() > IDLE_BUFFER_BYTES_MAX && self.consumed == self.input.len() {
            (self.input, self.consumed) = (Vec::new(), 0);
        }
    }

    /// Writes as much output as possible without blocking.
    pub(crate) fn flush(&mut self) -> io::Result<()> {
        if self.tls.is_some() {
            return self.write_tls();
        }
        while self.written < self.output.len() {
            match self.stream.write(&self.output[self.written..]) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(count) => self.written += count,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        self.written = 0;
        self.output.clear();
        Ok(())
    }

    fn write_tls(&mut self) -> io::Result<()> {
        let Some(tls) = &mut self.tls else { return Ok(()) };
        loop {
            while tls.wants_write() {
                match tls.write_tls(&mut self.stream) {
                    Ok(0) => return Err(ErrorKind::WriteZero.into()),
                    Ok(_) => {}
                    Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
                    Err(error) if error.kind() == ErrorKind::Interrupted => {}
                    Err(error) => return Err(error),
                }
            }
            let rest = &self.output[self.written..];
            // Application data cannot be sent until the handshake completes.
            if rest.is_empty() || tls.is_handshaking() {
                break;
            }
            let portion = rest.len().min(ENCRYPTED_BYTES);
            self.written += tls.writer().write(&rest[..portion])?;
        }
        if self.written == self.output.len() {
            self.written = 0;
            self.output.clear();
        }
        Ok(())
    }
}
