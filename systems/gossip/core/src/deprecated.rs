//! The former names of public methods, which released programs still use.

use crate::Swim;

#[doc(hidden)]
impl Swim {
    #[deprecated = "use `health_multiplier`"]
    pub const fn slowness(&self) -> u64 {
        self.health_multiplier()
    }
}
