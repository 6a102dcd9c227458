//! The former names of public methods, which released programs still use.

use serde_json::Value;
use squall_history::trace::Line;

use crate::PollResponse;
use crate::commands::MessageId;

#[doc(hidden)]
impl PollResponse {
    #[deprecated = "use `to_json`"]
    pub fn json(&self, about: Option<&Value>) -> String {
        self.to_json(about)
    }
}

#[doc(hidden)]
impl MessageId {
    #[deprecated = "use `from_line`"]
    pub fn of(line: &Line<'_>) -> Self {
        Self::from_line(line)
    }
}
