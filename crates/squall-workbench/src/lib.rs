//! Test runs. A run combines a workload, nodes, services and faults in one World. The history that
//! the clients observed is then checked, and the run is saved.
//!
//! **For users** who test a Rust node from `cargo test`, with `Trial`. The rest mainly serves the
//! `squall` binary.
//!
//! ```text
//! Settings + seed → plan → World → report → history → verdict → store
//! ```
//!
//! - [`workloads`] define what clients do, [`services`] are available for nodes to call, and
//!   [`nodes`] has correct built-in nodes for each workload.
//! - A run depends only on its plan, so a plan file can be replayed anywhere.
//! - Built-in nodes get timers from their runtime. The `timer` service exists only in runs with
//!   external programs.
//! - The lists of workloads and built-in nodes are computed from the workloads' descriptors.
//! - A violated guarantee makes the verdict `broken`, whatever else was wrong with a node.
//!   Otherwise, a protocol violation makes it `node error`.
//! - A run that could not be saved completely never becomes `store/latest`. Diagrams are drawn
//!   afterwards, and a failure to draw one affects nothing else.

mod deprecated;
mod run;
mod runner;
mod settings;

mod generate;
mod knobs;

mod clients;
mod panicking_clients;
mod progress;
pub mod workloads;

pub mod nodes;
pub mod services;
pub mod shim;

mod check;
mod fault_spans;
mod liveness;
mod perf;
mod recovery;
mod requests;
mod results;
mod run_history;
mod run_record;
mod sandbox;
mod servers;

mod asserts;
mod conflicts;
mod determinism;
mod diagrams;
mod difference;
mod elle;
pub mod hunt;
mod independent;
mod kafka_plots;
mod minimize;
mod store;
mod sweep;
mod traffic;
mod trial;

mod errors;
mod failures;

#[expect(deprecated, reason = "released programs may use them")]
pub use self::{sweep::sweep_twice, traffic::words_of};
pub use asserts::{Assertion, metric_value, metric_values};
pub use check::{AssertionResult, CheckedRun, check_run, check_saved_run};
pub use clients::{
    LoadChange, ManualActions, ManualRequest, check_manual_request, manual_functions,
};
pub use determinism::{Divergence, compare, double_run, run_with_trace};
pub use diagrams::DiagramErrors;
pub use difference::Difference;
pub use errors::ERRORS;
pub use fault_spans::{POWER, fault_name, is_fault_inapplicable};
pub use generate::{Clock, plan, plan_with, plan_with_traffic, setup_request};
pub use knobs::{LWW_REPLICAS_MAX, OPTION_LIMITS};
pub use liveness::OUTAGE_KINDS;
pub use minimize::{
    MinimizeError, MinimizeOptions, MinimizedFault, MinimizedPlan, OperationCounts, Scope,
    minimize, needed_faults,
};
pub use recovery::{required_recovery_secs, sufficient_recovery_secs};
pub use results::RunVerdict;
pub use run::{
    LAW_BREAKERS, ProcessEnvironment, RunError, WorldBuilder, build, build_processes,
    build_with_input_logs, check_plan, has_program, process_spec, run, timer_service_env_var,
    trace_header,
};
pub use run_record::SavedRunError;
pub use sandbox::set_guard_factory;
pub use settings::{NodeChoice, Settings};
pub use squall_node::mix;
pub use squall_view::is_drawing;
pub use squall_workload::Body;
pub use squall_workload::topology::{TOPOLOGIES, Topology};
pub use squall_world::interrupt_programs_on;
pub use store::{SavedRunDir, Store, StoreError, write_results};
pub use sweep::{
    SeedResult, Summary, TWICE_EVERY, sweep, sweep_plans, sweep_plans_twice, sweep_shard,
    sweep_with_exceptions,
};
pub use traffic::{LeaderMessage, TrafficSummary, observe_traffic};
pub use trial::Trial;

// Former names, which released programs still use.
#[doc(hidden)]
#[deprecated]
pub use self::{
    AssertionResult as Asserted, CheckedRun as Judged, DiagramErrors as MissingPictures,
    LeaderMessage as LeaderSign, LoadChange as Load, ManualActions as ByHand,
    ManualRequest as Asked, MinimizeError as NeededError, MinimizeOptions as Effort,
    MinimizedFault as NeededFault, MinimizedPlan as Needed, OperationCounts as NeededOperations,
    ProcessEnvironment as Habitat, RunVerdict as Word, SavedRunDir as Kept,
    SavedRunError as KeptError, SeedResult as Row, TrafficSummary as Talk, WorldBuilder as Build,
    check_manual_request as check_by_hand, check_run as judge, check_saved_run as judge_kept,
    is_fault_inapplicable as is_impossible, manual_functions as functions_by_hand,
    metric_value as figure, metric_values as figures, minimize as needed,
    observe_traffic as listen, plan_with_traffic as plan_aimed,
    required_recovery_secs as enough_recovery, run_with_trace as trace_of,
    set_guard_factory as guard_programs_with, sufficient_recovery_secs as recovery_for,
    timer_service_env_var as timer_is_here, trace_header as header,
};
