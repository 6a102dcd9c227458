//! Detects an application that rejects every write, as it does if a CSRF token is missing.

use squall_clients::HttpStatus;
use squall_collections::SortedMap;
use squall_world::operations::OperationSpec;

const FORBIDDEN: u64 = 403;

/// For each operation that was sent, its latest status if all were 4xx statuses that the mapping
/// lacks, and otherwise 0.
#[derive(Default)]
pub(super) struct Rejections(SortedMap<String, u64>);

impl Rejections {
    pub(super) fn record(&mut self, operation: &str, status: Option<&HttpStatus>) {
        let rejection = status.filter(|status| !status.is_mapped && status.code / 100 == 4);
        let code = rejection.map_or(0, |status| status.code.into());
        let known = self.0.entry(operation.to_owned()).or_insert(code);
        if *known != 0 {
            *known = code;
        }
    }

    /// Returns a status, preferably 403, if each writing operation has always been rejected or
    /// depends on the result of another write.
    pub(super) fn status_of_writes(&self, operations: &[OperationSpec]) -> Option<u64> {
        let writes = || operations.iter().filter(|operation| !operation.read_only);
        let is_write = |name: &str| writes().any(|write| write.name == name);

        let mut status = None;
        for write in writes() {
            match self.0.get(&write.name) {
                None if write.prerequisites().any(is_write) => {}
                None | Some(0) => return None,
                Some(code) if status != Some(FORBIDDEN) => status = Some(*code),
                Some(_) => {}
            }
        }
        status
    }
}
