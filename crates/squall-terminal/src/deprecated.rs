//! The former names of public methods, which released programs still use.

use std::process::ExitCode;

use crate::exit::Failure;
use crate::out::Painter;

#[doc(hidden)]
impl Failure {
    #[deprecated = "use `report`"]
    pub fn tell(&self) -> ExitCode {
        self.report()
    }
}

#[doc(hidden)]
impl Painter {
    #[deprecated = "use `is_enabled`"]
    pub const fn is_on(self) -> bool {
        self.is_enabled()
    }

    #[deprecated = "use `success`"]
    pub fn good(self, text: &str) -> String {
        self.success(text)
    }

    #[deprecated = "use `failure`"]
    pub fn bad(self, text: &str) -> String {
        self.failure(text)
    }

    #[deprecated = "use `warning`"]
    pub fn doubtful(self, text: &str) -> String {
        self.warning(text)
    }
}
