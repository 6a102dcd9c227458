//! The former names of public methods, which released programs still use.

use std::path::Path;

use crate::measure::{Median, Program};
use crate::scorecard::Target;

#[doc(hidden)]
impl Program {
    #[deprecated = "use `current_dir`"]
    pub fn in_folder(self, dir: &Path) -> Self {
        self.current_dir(dir)
    }
}

#[doc(hidden)]
impl Median {
    #[deprecated = "use `from_samples`"]
    pub fn of(all: Vec<f64>) -> Result<Self, crate::Error> {
        Self::from_samples(all)
    }
}

#[doc(hidden)]
impl Target {
    #[deprecated = "use `less_than`"]
    pub const fn less(number: f64, unit: &'static str) -> Self {
        Self::less_than(number, unit)
    }

    #[deprecated = "use `greater_than`"]
    pub const fn more(number: f64, unit: &'static str) -> Self {
        Self::greater_than(number, unit)
    }

    #[deprecated = "use `informational`"]
    pub const fn shown(unit: &'static str) -> Self {
        Self::informational(unit)
    }
}
