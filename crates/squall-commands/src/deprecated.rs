//! The former names of public methods, which released programs still use.

use squall_terminal::exit::Failure;
use squall_world::Plan;

use crate::cli::TestArgs;
use crate::test::{DecidingRun, ReportData};

#[doc(hidden)]
impl DecidingRun {
    #[deprecated = "use `from_plan`"]
    pub fn of_plan(args: &TestArgs, plan: &Plan) -> Result<Self, Failure> {
        Self::from_plan(args, plan)
    }

    #[deprecated = "use `has_skipped_seeds`"]
    pub const fn has_tried_one_of_many(&self) -> bool {
        self.has_skipped_seeds()
    }

    #[deprecated = "use `report_data`"]
    pub fn shown(&self) -> ReportData<'_> {
        self.report_data()
    }
}
