//! The former names of public methods, which released programs still use.

use squall_node::Refusal;

use crate::Reason;
use crate::json_lines::Message;
use crate::service::ServiceMessage;

#[doc(hidden)]
impl Message {
    #[deprecated = "use `to_service_message`"]
    pub fn to_word(&self) -> Option<ServiceMessage> {
        self.to_service_message()
    }
}

#[doc(hidden)]
impl Reason {
    #[deprecated = "use `from_refusal`"]
    pub fn of(refusal: &Refusal) -> Option<Self> {
        Self::from_refusal(refusal)
    }
}
