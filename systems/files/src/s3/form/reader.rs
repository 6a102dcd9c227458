//! Reads a `multipart/form-data` body: first its text fields, and then its file as a stream.

use std::convert::Infallible;
use std::fmt::Display;
use std::ops::RangeInclusive;
use std::pin::pin;
use std::sync::mpsc::{self, Sender, TryRecvError};
use std::task::Poll;

use axum::body::Body;
use futures_util::{FutureExt, stream};
use http_body_util::BodyExt;
use multer::{Field, Multipart};
use squall_shards::Bytes;

use super::Fields;
use crate::s3::error::Error;

/// Maximum size of everything before the file's contents. More is an error. The parser gets at most
/// this much at once, and at most this much more after the file has ended.
const FIELDS_BYTES_MAX: usize = 64 << 10;
/// Maximum number of fields before the file. More is an error.
const FIELDS_MAX: usize = 100;
const FILE_FIELD: &str = "file";

/// A form whose file comes next.
pub(super) struct FormFile {
    /// The client's name for it, without directories.
    pub(super) name: String,
    /// `None` once the whole form has been read.
    field: Option<Field<'static>>,
    parser: Multipart<'static>,
    input: BodyFeeder,
    size: u64,
}

/// Passes the body to the parser only when it needs more. Given the body itself, the parser would
/// buffer without a limit while it searches for a boundary or the end of a field's headers.
struct BodyFeeder {
    body: Body,
    /// The bytes that have arrived, and that the parser has not needed yet.
    unread: Bytes,
    /// `None` after the end of the body.
    to_parser: Option<Sender<Bytes>>,
    /// The number of further bytes that the parser may get.
    allowance: usize,
}

fn malformed_form_error(why: impl Display) -> Error {
    let text = format!("The body is not well-formed multipart/form-data: {why}");
    Error::new(400, "MalformedPOSTRequest", text)
}

fn too_long_error() -> Error {
    let kib = FIELDS_BYTES_MAX >> 10;
    let text = format!("Besides the file, a form can have {FIELDS_MAX} fields and {kib} KiB");
    Error::new(400, "MaxPostPreDataLengthExceeded", text)
}

fn file_count_error() -> Error {
    Error::invalid_argument("A form needs exactly one field named file, after all others")
}

/// Reads the fields that precede the file.
pub(super) async fn read_fields(
    content_type: &str,
    body: Body,
) -> Result<(Fields, FormFile), Error> {
    let boundary = multer::parse_boundary(content_type).map_err(malformed_form_error)?;
    let (to_parser, pieces) = mpsc::channel();
    // No waker is needed, because `BodyFeeder::drive` polls the parser again after each piece.
    let pieces = stream::poll_fn(move |_| match pieces.try_recv() {
        Ok(piece) => Poll::Ready(Some(Ok::<Bytes, Infallible>(piece))),
        Err(TryRecvError::Empty) => Poll::Pending,
        Err(TryRecvError::Disconnected) => Poll::Ready(None),
    });
    let (mut parser, mut fields) = (Multipart::new(pieces, boundary), Fields::new());
    let (unread, to_parser) = (Bytes::new(), Some(to_parser));
    let mut input = BodyFeeder { body, unread, to_parser, allowance: FIELDS_BYTES_MAX };
    loop {
        let field = input.drive(parser.next_field()).await?.ok_or_else(file_count_error)?;
        let name = field.name().ok_or_else(|| malformed_form_error("a field has no name"))?;
        let name = name.to_ascii_lowercase();
        if name == FILE_FIELD {
            let name = field.file_name().and_then(|path| path.rsplit(['/', '\\']).next());
            let name = name.unwrap_or_default().to_owned();
            input.allowance = usize::MAX;
            return Ok((fields, FormFile { name, field: Some(field), parser, input, size: 0 }));
        } else if fields.len() == FIELDS_MAX {
            return Err(too_long_error());
        }
        let value = String::from_utf8(input.drive(field.bytes()).await?.into());
        let value =
            value.map_err(|_| Error::invalid_argument(format!("{name} is not valid UTF-8")))?;
        if fields.insert(name.clone(), value).is_some() {
            return Err(Error::invalid_argument(format!("The field {name} appears twice")));
        }
    }
}

impl FormFile {
    /// Returns the contents. They end with an error unless their size is within `sizes` and the
    /// rest of the form is well-formed.
    pub(super) fn into_body(self, sizes: RangeInclusive<u64>) -> Body {
        Body::from_stream(stream::try_unfold((self, sizes), |(mut file, sizes)| async move {
            let piece = file.next_chunk(&sizes).await?;
            Ok::<_, Error>(piece.map(|piece| (piece, (file, sizes))))
        }))
    }

    async fn next_chunk(&mut self, sizes: &RangeInclusive<u64>) -> Result<Option<Bytes>, Error> {
        let Some(field) = &mut self.field else { return Ok(None) };
        let piece = self.input.drive(field.chunk()).await?;
        self.size += piece.as_ref().map_or(0, |piece| piece.len() as u64);
        if self.size > *sizes.end() {
            let text = format!("The policy allows at most {} bytes", sizes.end());
            return Err(Error::new(400, "EntityTooLarge", text));
        } else if piece.is_some() {
            return Ok(piece);
        }
        self.field = None;
        self.skip_rest().await?;
        if self.size < *sizes.start() {
            let text = format!("The policy requires at least {} bytes", sizes.start());
            return Err(Error::new(400, "EntityTooSmall", text));
        }
        Ok(None)
    }

    /// Fields after the file, such as a submit button, have no effect.
    async fn skip_rest(&mut self) -> Result<(), Error> {
        self.input.allowance = FIELDS_BYTES_MAX;
        while let Some(field) = self.input.drive(self.parser.next_field()).await? {
            if field.name().is_some_and(|name| name.eq_ignore_ascii_case(FILE_FIELD)) {
                return Err(file_count_error());
            }
            self.input.drive(field.bytes()).await?;
        }
        while self.input.next_chunk().await?.is_some() {}
        Ok(())
    }
}

impl BodyFeeder {
    /// Runs one step of the parser, and feeds it until that completes.
    async fn drive<T>(
        &mut self,
        step: impl Future<Output = multer::Result<T>>,
    ) -> Result<T, Error> {
        let mut step = pin!(step);
        loop {
            if let Some(result) = step.as_mut().now_or_never() {
                return result.map_err(malformed_form_error);
            }
            let to_parser =
                self.to_parser.take().ok_or_else(|| malformed_form_error("it ends too early"))?;
            if let Some(piece) = self.next_chunk().await? {
                to_parser.send(piece).map_err(malformed_form_error)?;
                self.to_parser = Some(to_parser);
            }
        }
    }

    /// Returns the next piece of the body, or `None` at its end.
    async fn next_chunk(&mut self) -> Result<Option<Bytes>, Error> {
        while self.unread.is_empty() {
            let Some(frame) = self.body.frame().await else { return Ok(None) };
            self.unread =
                frame.map_err(|_| Error::incomplete_body())?.into_data().unwrap_or_default();
        }
        let length = self.unread.len().min(self.allowance).min(FIELDS_BYTES_MAX);
        self.allowance -= length;
        if length == 0 { Err(too_long_error()) } else { Ok(Some(self.unread.split_to(length))) }
    }
}
