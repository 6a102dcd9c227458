//! The former names of public methods, which released programs still use.

use std::time::Duration;

use axum::http::Method;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

use crate::Warnings;
use crate::client::{Client, Reply, RequestError};

#[doc(hidden)]
impl Client {
    #[deprecated = "use `request`"]
    pub fn ask(
        &mut self,
        path: &str,
        body: Option<&Value>,
        timeout: Duration,
    ) -> Result<Reply, RequestError> {
        self.request(path, body, timeout)
    }
}

#[doc(hidden)]
impl crate::Error {
    #[deprecated = "use `with_field`"]
    pub fn with(self, name: &str, value: impl Into<Value>) -> Self {
        self.with_field(name, value)
    }

    #[deprecated = "use `method_not_allowed`"]
    pub async fn no_such_method(method: Method) -> Self {
        Self::method_not_allowed(method).await
    }
}

#[doc(hidden)]
impl Warnings {
    #[deprecated = "use `deserialize`"]
    pub fn read<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
        &self,
        from: D,
    ) -> Result<T, D::Error> {
        self.deserialize::<T, D>(from)
    }
}
