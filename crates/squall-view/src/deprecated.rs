//! The former names of public methods, which released programs still use.

use squall_history::History;

use crate::{Comparison, DrawError, Run, Scene, SentenceKind};

#[doc(hidden)]
impl Comparison {
    #[deprecated = "use `render_files`"]
    pub fn files(&self) -> Result<[(&'static str, Vec<u8>); 2], DrawError> {
        self.render_files()
    }
}

#[doc(hidden)]
impl<'h> Run<'h> {
    #[deprecated = "use `with_history`"]
    pub fn of<'p>(&self, part: &'p History) -> Run<'p> {
        self.with_history(part)
    }
}

#[doc(hidden)]
impl Scene {
    #[deprecated = "use `common_prefix_len`"]
    pub fn shared_with(&self, other: &Self) -> usize {
        self.common_prefix_len(other)
    }

    #[deprecated = "use `add_narration`"]
    pub fn say(&mut self, t: u64, tone: SentenceKind, text: &str) {
        self.add_narration(t, tone, text);
    }

    #[deprecated = "use `add_message_count`"]
    pub fn count(&mut self, t: u64, from: &str, to: &str, count: u64) {
        self.add_message_count(t, from, to, count);
    }
}
