//! Tells a store's files from others in its directory, such as a core dump or a backup.

use std::fs;
use std::io;
use std::path::Path;

use squall_collections::sort;

use crate::cell::parse_size_class;
use crate::log::parse_epoch;
use crate::store::is_valid_name;

/// The temporary suffix of a file while its directory entry is being rewritten.
pub(crate) const RENAME_SUFFIX: &str = ".renewed";

/// Returns the sorted names of the files that hold a directory's cells and logs. No file is opened.
///
/// # Errors
/// Fails if the directory cannot be read.
pub fn list_store_files(directory: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if let Ok(name) = entry.file_name().into_string()
            && is_store_file(&name)
            && entry.file_type()?.is_file()
        {
            names.push(name);
        }
    }
    sort::ascending(&mut names);
    Ok(names)
}

fn is_store_file(file_name: &str) -> bool {
    let file_name = file_name.strip_suffix(RENAME_SUFFIX).unwrap_or(file_name);
    let Some((name, _)) = file_name.split_once('.') else { return false };
    is_valid_name(name)
        && (parse_size_class(file_name, name).is_some() || parse_epoch(file_name, name).is_some())
}
