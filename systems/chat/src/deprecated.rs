//! The former names of public methods, which released programs still use.

use crate::json_lines::JsonMessage;
use crate::service::ServiceMessage;

#[doc(hidden)]
impl JsonMessage {
    #[deprecated = "use `to_service_message`"]
    pub fn to_word(&self) -> Option<ServiceMessage> {
        self.to_service_message()
    }
}
