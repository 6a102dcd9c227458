//! The `aws-chunked` encoding. Each chunk is `SIZE[;chunk-signature=HEX]`, a line break, the data
//! and another line break. An empty chunk ends the data, and trailers may follow it.

use data_encoding::HEXLOWER;
use ring::digest::{Context, SHA256};

use super::auth::SignatureVerifier;
use super::error::Error;

/// Maximum length of a chunk's first line, and of all trailers.
const LINE_BYTES_MAX: usize = 1_024;
const TRAILER_SIGNATURE: &str = "x-amz-trailer-signature:";

#[derive(Clone, Copy, PartialEq, Eq)]
enum DecoderState {
    Size,
    /// This many bytes of data remain.
    Data(usize),
    LineBreak,
    Trailers,
}

pub(super) struct ChunkDecoder {
    /// `None` if the chunks are unsigned.
    signer: Option<SignatureVerifier>,
    state: DecoderState,
    line: Vec<u8>,
    /// The current chunk's signature, and the hash of its data so far.
    signature: String,
    hash: Context,
}

fn invalid_chunk_error() -> Error {
    Error::invalid_request("The body is not valid aws-chunked")
}

impl ChunkDecoder {
    pub(super) fn new(signer: Option<SignatureVerifier>) -> Self {
        let (line, signature) = Default::default();
        Self { signer, state: DecoderState::Size, line, signature, hash: Context::new(&SHA256) }
    }

    /// Decodes the next bytes of the body, and appends the data to `out`.
    pub(super) fn feed(&mut self, mut input: &[u8], out: &mut Vec<u8>) -> Result<(), Error> {
        while let Some((&byte, rest)) = input.split_first() {
            if let DecoderState::Data(left) = self.state {
                let data;
                (data, input) = input.split_at(left.min(input.len()));
                out.extend_from_slice(data);
                if self.signer.is_some() {
                    self.hash.update(data);
                }
                self.state = if data.len() < left {
                    DecoderState::Data(left - data.len())
                } else {
                    DecoderState::LineBreak
                };
                continue;
            }
            input = rest;
            self.line.push(byte);
            if self.line.len() > LINE_BYTES_MAX {
                return Err(invalid_chunk_error());
            } else if byte == b'\n' && self.state != DecoderState::Trailers {
                self.end_line()?;
            }
        }
        Ok(())
    }

    fn end_line(&mut self) -> Result<(), Error> {
        let line =
            String::from_utf8(std::mem::take(&mut self.line)).map_err(|_| invalid_chunk_error())?;
        let line = line.strip_suffix("\r\n").ok_or_else(invalid_chunk_error)?;
        if self.state == DecoderState::LineBreak {
            self.state = DecoderState::Size;
            return if line.is_empty() { self.end_chunk() } else { Err(invalid_chunk_error()) };
        }
        let (size, signature) = line.split_once(";chunk-signature=").unwrap_or((line, ""));
        signature.clone_into(&mut self.signature);
        let size = usize::from_str_radix(size, 16).map_err(|_| invalid_chunk_error())?;
        self.state = if size == 0 { DecoderState::Trailers } else { DecoderState::Data(size) };
        if size == 0 { self.end_chunk() } else { Ok(()) }
    }

    fn end_chunk(&mut self) -> Result<(), Error> {
        let Some(signer) = &mut self.signer else { return Ok(()) };
        let hash = std::mem::replace(&mut self.hash, Context::new(&SHA256)).finish();
        signer.check_chunk(&HEXLOWER.encode(hash.as_ref()), &self.signature)
    }

    /// Checks that the body is complete, and returns the value of the trailer `name`.
    pub(super) fn finish(mut self, name: Option<&str>) -> Result<Option<String>, Error> {
        if self.state != DecoderState::Trailers {
            return Err(Error::incomplete_body());
        }
        let Some(name) = name else { return Ok(None) };
        let text = String::from_utf8_lossy(&self.line);
        let find =
            |prefix: &str| text.lines().find_map(|line| line.strip_prefix(prefix)).map(str::trim);
        let value = find(&format!("{name}:"));
        let value = value.ok_or_else(|| {
            Error::new(400, "MalformedTrailerError", format!("The trailer {name} is missing"))
        })?;
        if let Some(signer) = &mut self.signer {
            signer.check_trailer(
                &format!("{name}:{value}\n"),
                find(TRAILER_SIGNATURE).unwrap_or_default(),
            )?;
        }
        Ok(Some(value.to_owned()))
    }
}
