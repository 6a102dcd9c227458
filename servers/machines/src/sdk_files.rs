//! Collects the output of Antithesis's SDKs.
//!
//! Most SDKs truncate their file when they start. So a simulated process writes to a stream of its
//! own, and in real time each command gets a file of its own.

use std::cell::{Cell, RefCell};
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use squall_collections::SortedMap;
use squall_kernel::{DATA_DIR, SDK_DIR};
use squall_node::hash_text;

use crate::Machines;

const CHUNK_BYTES: u64 = 64 << 10;

/// Some bytes from an SDK.
#[derive(Debug)]
#[non_exhaustive]
pub struct SdkChunk {
    /// The writer's machine, or the guest if that is unknown.
    pub machine: usize,
    /// Identifies the file or the process. A line can span several chunks of one stream.
    pub stream: u64,
    /// The simulation's time, or 0.
    pub at_ms: u64,
    /// The bytes.
    pub bytes: Vec<u8>,
}

#[derive(Debug, Default)]
pub(crate) struct SdkFiles {
    count: Cell<u64>,
    readers: RefCell<SortedMap<String, Reader>>,
}

#[derive(Debug, Default)]
struct Reader {
    offset: u64,
    /// The bytes before the offset. If they change, the file has been truncated.
    last_chunk: Vec<u8>,
    truncations: u64,
}

pub(crate) fn variables(dir: &Path, name: &str) -> [(String, String); 2] {
    [
        ("ANTITHESIS_OUTPUT_DIR".to_owned(), dir.display().to_string()),
        ("ANTITHESIS_SDK_LOCAL_OUTPUT".to_owned(), format!("{}/{name}.jsonl", dir.display())),
    ]
}

impl Machines {
    /// Returns a directory to which the guest's commands can write, as they see it.
    #[must_use]
    pub fn guest_dir(&self) -> &Path {
        if self.simulation().is_some() { Path::new(DATA_DIR) } else { self.scratch_dir() }
    }

    /// Returns the variables that direct the SDK output of a new command on this machine.
    #[must_use]
    pub fn sdk_variables(&self, machine: usize) -> [(String, String); 2] {
        if self.simulation().is_some() {
            return variables(Path::new(SDK_DIR), "local");
        }
        fs::create_dir(self.sdk_dir()).ok();
        self.sdk_files.count.update(|count| count + 1);
        variables(&self.sdk_dir(), &format!("{machine}-{}", self.sdk_files.count.get()))
    }

    /// Passes on the SDK output since the previous call.
    pub fn read_sdk_output(&self, each: &mut dyn FnMut(SdkChunk)) {
        if let Some(simulation) = self.simulation() {
            return simulation.take_sdk_output().into_iter().for_each(each);
        }
        for entry in fs::read_dir(self.sdk_dir()).into_iter().flatten().flatten() {
            // A file that cannot be read now is tried again in the next call.
            self.read_sdk_file(&entry, each).ok();
        }
    }

    fn sdk_dir(&self) -> PathBuf {
        self.scratch_dir().join("antithesis")
    }

    fn read_sdk_file(
        &self,
        entry: &fs::DirEntry,
        each: &mut dyn FnMut(SdkChunk),
    ) -> io::Result<()> {
        let name = entry.file_name().to_string_lossy().into_owned();
        if name != "sdk.json" && entry.path().extension().is_none_or(|it| it != "jsonl") {
            return Ok(());
        }
        let machine = name.split('-').next().and_then(|it| it.parse().ok()).unwrap_or(usize::MAX);
        let machine = machine.min(self.client_machine());
        let mut file = File::open(entry.path())?;
        let mut read = |offset, length| {
            let mut bytes = Vec::new();
            file.seek(SeekFrom::Start(offset))?;
            (&file).take(length).read_to_end(&mut bytes).map(|_| bytes)
        };
        let mut readers = self.sdk_files.readers.borrow_mut();
        let reader = readers.entry(name.clone()).or_default();
        let known = reader.last_chunk.len() as u64;
        if read(reader.offset - known, known)? != reader.last_chunk {
            *reader = Reader { truncations: reader.truncations + 1, ..Reader::default() };
        }
        let stream = hash_text(&name) ^ reader.truncations;
        for _ in 0..entry.metadata()?.len().saturating_sub(reader.offset).div_ceil(CHUNK_BYTES) {
            let bytes = read(reader.offset, CHUNK_BYTES)?;
            reader.offset += bytes.len() as u64;
            reader.last_chunk.clone_from(&bytes);
            each(SdkChunk { machine, stream, at_ms: 0, bytes });
        }
        Ok(())
    }
}
