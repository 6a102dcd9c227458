//! The former names of public methods, which released programs still use.

use squall_node::ActorId;

use crate::broadcast::node::Broadcast;
use crate::clocks::node::Clocks;
use crate::lin_kv::abd::{Message, Replica, Tag};

#[doc(hidden)]
impl Broadcast {
    #[deprecated = "use `for_g_set`"]
    pub fn set(args: &[String]) -> Result<Self, String> {
        Self::for_g_set(args)
    }
}

#[doc(hidden)]
impl Clocks {
    #[deprecated = "use `with_vector_clock`"]
    pub fn vectors(args: &[String]) -> Result<Self, String> {
        Self::with_vector_clock(args)
    }
}

#[doc(hidden)]
impl Replica {
    #[deprecated = "use `replay`"]
    pub fn load(&mut self, payload: &[u8]) {
        self.replay(payload);
    }

    #[deprecated = "use `response_for_read`"]
    pub fn held(&self, key: &str) -> Message {
        self.response_for_read(key)
    }

    #[deprecated = "use `is_newer`"]
    pub fn is_news(&self, key: &str, tag: Tag) -> bool {
        self.is_newer(key, tag)
    }

    #[deprecated = "use `store_if_newer`"]
    pub fn keep(&mut self, key: String, tag: Tag, value: String) {
        self.store_if_newer(key, tag, value);
    }

    #[deprecated = "use `has_incomplete_write`"]
    pub fn is_half_done(tag: Tag, answers: &[(ActorId, Message)]) -> bool {
        Self::has_incomplete_write(tag, answers)
    }

    #[deprecated = "use `key_count`"]
    pub fn keys(&self) -> usize {
        self.key_count()
    }
}
