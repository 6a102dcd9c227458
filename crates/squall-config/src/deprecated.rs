//! The former names of public methods, which released programs still use.

use crate::Entry;

#[doc(hidden)]
impl Entry {
    #[deprecated = "use `check_known_keys`"]
    pub fn only(&self, known: &[&str]) -> Result<(), crate::Error> {
        self.check_known_keys(known)
    }
}
