//! Collects the messages in one direction of a stream. Of a large one, only the size is kept.

use super::grpc;
use crate::MESSAGE_BYTES_MAX;
use crate::text::describe_or_size;

/// A flag for compression and a length precede each message of gRPC.
const PREFIX_BYTES: usize = 5;

#[derive(Default)]
pub(super) struct Body {
    /// The start of the current message.
    kept: Vec<u8>,
    size: usize,
}

impl Body {
    /// Returns the whole body of a plain request or response, once it is complete.
    pub(super) fn add_plain(&mut self, data: &[u8], is_last: bool) -> Option<String> {
        self.add(data);
        is_last.then(|| match std::mem::take(self) {
            Self { kept, size } if kept.len() == size => describe_or_size(&kept),
            Self { size, .. } => format!("({size} bytes)"),
        })
    }

    /// Returns the messages of gRPC that the data completes, if there are any.
    pub(super) fn add_grpc(&mut self, mut data: &[u8]) -> Option<String> {
        let mut texts = Vec::new();
        while !data.is_empty() {
            let (part, rest) = data.split_at(self.missing_bytes().min(data.len()));
            self.add(part);
            data = rest;

            if self.missing_bytes() == 0 {
                let Self { kept, size } = std::mem::take(self);
                let is_readable = kept[0] == 0 && kept.len() == size;
                let fields = is_readable.then(|| grpc::describe_fields(&kept[PREFIX_BYTES..], 0));
                texts.push(fields.flatten().unwrap_or(format!("({} bytes)", size - PREFIX_BYTES)));
            }
        }
        (!texts.is_empty()).then(|| texts.join(" "))
    }

    fn add(&mut self, data: &[u8]) {
        self.size += data.len();
        self.kept.extend(&data[..data.len().min(MESSAGE_BYTES_MAX - self.kept.len())]);
    }

    /// Returns the distance to the end of the prefix, or else to the end of the message.
    fn missing_bytes(&self) -> usize {
        let prefix = self.kept.first_chunk::<PREFIX_BYTES>();
        let length = prefix.map_or(0, |[_, length @ ..]| u32::from_be_bytes(*length) as usize);
        PREFIX_BYTES + length - self.size
    }
}
