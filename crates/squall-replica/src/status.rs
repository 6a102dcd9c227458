//! A member's status in human-readable form.

use alloc::borrow::ToOwned;
use alloc::format;
use alloc::string::String;

use squall_node::{Field, View};

/// Returns a sentence that names the leader, given the view of a [`Replicated`](crate::Replicated).
/// Returns `None` while the member is starting.
#[must_use]
pub fn summary(node: &View) -> Option<String> {
    let text = |name: &str| match node.fields.iter().find(|(it, _)| it == name) {
        Some((_, Field::Text(text))) => text.as_str(),
        _ => "",
    };
    Some(match (text("leader"), text("role")) {
        (_, "") => return None,
        (_, "leader") => "this member is now the leader".to_owned(),
        ("", _) => "this member has no known leader".to_owned(),
        (leader, _) => format!("{leader} is now the leader"),
    })
}
