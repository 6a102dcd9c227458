//! The former names of public methods, which released programs still use.

use crate::{Group, System};

#[doc(hidden)]
impl<S: System> Group<S> {
    #[deprecated = "use `apply`"]
    pub async fn change(&self, command: S::Command) -> Result<S::Answer, squall_web::Error> {
        self.apply(command).await
    }

    #[deprecated = "use `read`"]
    pub async fn look(&self) -> Result<S, squall_web::Error> {
        self.read().await
    }
}
