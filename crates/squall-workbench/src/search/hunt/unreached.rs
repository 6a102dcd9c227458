//! Reads the code coverage that Python's launchers record; `squall_coverage.py` has the format.

use std::fs;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use squall_collections::SortedMap;

/// The body of a function, a branch or a loop in a program's source.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
#[non_exhaustive]
pub struct CodeBlock {
    /// The file's name, without its directory.
    pub file: String,
    /// The number of the block's first line.
    pub first_line: u64,
    /// The number of its last line.
    pub last_line: u64,
    /// The name of the function, if the block is a whole function.
    pub function: Option<String>,
}

/// Returns the blocks that no launcher of these pools has entered, or `None` if none kept a record.
pub(super) fn read(pool_dirs: &[PathBuf]) -> Option<Vec<CodeBlock>> {
    let mut entered: SortedMap<CodeBlock, bool> = SortedMap::new();
    for dir in pool_dirs {
        for file in fs::read_dir(dir.join("coverage")).into_iter().flatten() {
            let text = fs::read_to_string(file.ok()?.path()).ok()?;
            let (flags, blocks) = text.split_once('\n')?;
            let blocks: Vec<CodeBlock> = serde_json::from_str(blocks).ok()?;
            for (block, flag) in blocks.into_iter().zip(flags.bytes()) {
                *entered.entry(block).or_default() |= flag == b'1';
            }
        }
    }
    let is_known = !entered.is_empty();
    entered.retain(|_, is_entered| !*is_entered);
    is_known.then(|| entered.into_keys().collect())
}
