//! What a workload's descriptor contributes to the page.

use serde_json::Value;
use squall_history::trace::Header;
use squall_view::Wording;
use squall_workbench::workloads::descriptor;

/// Returns the wording of the trace's workload.
pub(crate) fn workload_wording(header: &Header) -> Wording {
    descriptor(&header.workload).map_or(|_, _| None, |known| known.wording)
}

/// Adds the layout of the table and the request form to a run's description.
pub(crate) fn with_page_layout(mut about: Value) -> Value {
    if let Some(known) = about["workload"].as_str().and_then(descriptor) {
        about["table"] = known.table.into();
        about["keyed"] =
            known.manual.functions.iter().any(|(_, args)| args.contains(&"key")).into();
    }
    about
}
