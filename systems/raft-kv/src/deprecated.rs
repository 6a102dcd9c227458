//! The former names of public methods, which released programs still use.

use crate::operations::{Kind, Score};

#[doc(hidden)]
impl Score {
    #[deprecated = "use `from_f64`"]
    pub fn of(number: f64) -> Option<Self> {
        Self::from_f64(number)
    }

    #[deprecated = "use `to_f64`"]
    pub fn number(self) -> f64 {
        self.to_f64()
    }
}

#[doc(hidden)]
impl Kind {
    #[deprecated = "use `from_name`"]
    pub fn find(name: &[u8]) -> Option<Self> {
        Self::from_name(name)
    }
}

#[cfg(feature = "doors")]
#[doc(hidden)]
impl crate::client::Client {
    #[deprecated = "use `call`"]
    pub fn ask(&mut self, parts: &[&[u8]]) -> std::io::Result<crate::client::RedisReply> {
        self.call(parts)
    }

    #[deprecated = "use `pipeline`"]
    pub fn ask_all<'r>(
        &mut self,
        requests: impl Iterator<Item = &'r [&'r [u8]]>,
    ) -> std::io::Result<Vec<crate::client::RedisReply>> {
        self.pipeline(requests)
    }
}

#[cfg(feature = "doors")]
#[doc(hidden)]
impl crate::redis::Dialect {
    #[deprecated = "use `admin_command`"]
    pub const fn looks(&self) -> crate::redis::AdminCommand {
        self.admin_command()
    }

    #[deprecated = "use `target_member`"]
    pub fn named(&self) -> &str {
        self.target_member()
    }

    #[deprecated = "use `is_resp3`"]
    pub const fn is_third(&self) -> bool {
        self.is_resp3()
    }

    #[deprecated = "use `is_subscribed`"]
    pub fn listens(&self) -> bool {
        self.is_subscribed()
    }

    #[deprecated = "use `try_run_exclusively`"]
    pub const fn serialize(&mut self) -> bool {
        self.try_run_exclusively()
    }

    #[deprecated = "use `pending_watch_keys`"]
    pub fn watching(&self) -> &[Vec<u8>] {
        self.pending_watch_keys()
    }
}
