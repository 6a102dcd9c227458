//! EDN, Clojure's data notation. Jepsen, Knossos, Elle and Maelstrom use it for histories and
//! results.

mod literals;
mod read;
mod write;

pub(crate) use literals::{is_tag_entry, parse_unix_nanos};
pub use read::EdnReader;
pub(crate) use write::{is_keyword_name, write_name};
