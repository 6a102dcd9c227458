//! The row in which a passing hunt lists what it could not vary.

use serde::{Deserialize, Serialize};
use squall_terminal::out::escape_for_display;
use squall_world::variations::Variation;

use super::write_row;

/// A condition that was the same in all runs, and the flag or other step that would change it.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct NotVaried {
    what: String,
    flag: String,
}

impl NotVaried {
    pub(crate) fn new(what: &str, flag: &str) -> Self {
        Self { what: what.to_owned(), flag: flag.to_owned() }
    }

    pub(super) fn mentions(&self, condition: &str) -> bool {
        self.what.contains(condition)
    }

    pub(crate) fn in_real_time() -> Self {
        Self::new("thread delays, split reads and the date", "--clock virtual")
    }

    /// Returns one entry for those of `all` variations that are not `enabled`.
    pub(crate) fn variations(all: &[Variation], enabled: &[Variation]) -> Option<Self> {
        let names = all.iter().filter(|it| !enabled.contains(it)).map(|it| it.name());
        let names = Vec::from_iter(names).join(", ");
        (!names.is_empty()).then(|| Self::new(&names, "--variations all"))
    }

    pub(super) fn of_servers(is_simulated: bool, enabled: &[Variation]) -> Vec<Self> {
        if !is_simulated {
            return vec![Self::in_real_time()];
        }

        let mut list = vec![Self::new("the date and time", "--start-time")];
        list.extend(Self::variations(Variation::ALL, enabled));
        list
    }

    pub(crate) fn write_row(list: &[Self], out: &mut String) {
        // No-break spaces keep a flag on one line.
        let describe = |Self { what, flag }: &Self| {
            let flag = escape_for_display(flag).replace(' ', "\u{a0}");
            format!("{} ({flag})", escape_for_display(what))
        };
        if !list.is_empty() {
            write_row("not varied", &Vec::from_iter(list.iter().map(describe)).join("; "), out);
        }
    }
}
