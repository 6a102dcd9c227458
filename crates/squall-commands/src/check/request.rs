//! The options of `squall check`, from its flags and from a history's header.

use std::path::{Path, PathBuf};

use squall_check::checkers::{self, CHECKERS, CheckSettings, Checker};
use squall_check::consistency::Model;
use squall_check::isolation::{Registers, ThinAir};
use squall_check::linear::{self, FailedCas, NilRead};
use squall_check::sessions::Guarantee;
use squall_history::Value;
use squall_history::formats::{self, FORMATS, Format, FormatConventions};

use crate::cli::CheckArgs;
use squall_terminal::exit::Failure;

use super::counterexample::COUNTEREXAMPLE;
use super::flags::parse_models;
use super::flags::{
    EventOrder, FAILED_CAS_VALUES, NIL_READ_VALUES, ORDER_VALUES, THIN_AIR_VALUES, find_flag_value,
    parse_flag_value, parse_number, parse_register_options, parse_version_orders,
};

use super::STDIN;

/// Default memory limit for the search of each key, in MB.
const DEFAULT_MEMORY_MB: u64 = linear::MEMO_BYTES_USUAL as u64 >> 20;

/// The parsed and validated arguments.
#[derive(Clone)]
pub(super) struct CheckRequest<'a> {
    pub(super) files: &'a [String],
    /// The flags that affect the verdict, as given, each with a leading space.
    pub(super) flags: String,
    /// Like `flags`, but with `--nil-read initial`.
    pub(super) flags_if_initial: String,
    /// Output path for the minimal counterexample.
    pub(super) core: Option<&'a str>,
    pub(super) checker: Option<&'static Checker>,
    pub(super) format: Option<&'static Format>,
    pub(super) nil_read: Option<NilRead>,
    pub(super) failed_cas: Option<FailedCas>,
    pub(super) is_keyed: Option<bool>,
    pub(super) models: Vec<Model>,
    /// The meaning of `--consistency` if the history has reads and writes, not transactions.
    pub(super) guarantee: Option<Guarantee>,
    pub(super) registers: Registers,
    /// If `None`, the file format decides.
    pub(super) has_real_time: Option<bool>,
    pub(super) steps_max: u64,
    pub(super) memory_max: u64,
    /// If `None`, events are taken in file order, and a note is added if timestamp order would
    /// change the verdict.
    pub(super) order: Option<EventOrder>,
    pub(super) skips_bad_lines: bool,
    pub(super) op_names: Vec<String>,
    pub(super) reuses_processes: bool,
    pub(super) jobs: usize,
}

impl<'a> CheckRequest<'a> {
    pub(super) fn from_args(args: &'a CheckArgs) -> Result<Self, Failure> {
        let names: Vec<_> = CHECKERS.iter().map(|checker| checker.name).collect();
        let checker = args.model.as_deref().map(|name| {
            checkers::find(name).ok_or_else(|| {
                Failure::usage(squall_terminal::suggestions::unknown_name_message(
                    "model", name, &names,
                ))
            })
        });
        let names: Vec<_> = FORMATS.iter().map(|format| format.name).collect();
        let format = args.format.as_deref().map(|name| {
            formats::find(name).ok_or_else(|| {
                Failure::usage(squall_terminal::suggestions::unknown_name_message(
                    "format", name, &names,
                ))
            })
        });
        let nil_read = parse_flag_value("--nil-read", args.nil_read.as_deref(), NIL_READ_VALUES);
        let failed_cas =
            parse_flag_value("--failed-cas", args.failed_cas.as_deref(), FAILED_CAS_VALUES);
        let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        let jobs = parse_number("--jobs", args.jobs.as_deref(), cores as u64)?;
        if args.files.iter().filter(|file| *file == STDIN).count() > 1 {
            return Err(Failure::usage("- (standard input) can be given only once"));
        }
        if args.core.is_some() && args.files.len() > 1 {
            return Err(Failure::usage("--core needs exactly one FILE"));
        }
        if let (Some(core), [file]) = (&args.core, args.files.as_slice()) {
            let history = if file == STDIN { "/dev/stdin" } else { file };
            let inputs = [history].into_iter().chain(args.version_order.as_deref());
            let inputs = Vec::from_iter(inputs.map(PathBuf::from));
            COUNTEREXAMPLE.check(Path::new(core), &inputs)?;
        }
        Ok(Self {
            files: &args.files,
            flags: args.verdict_flags(args.nil_read.as_deref()),
            flags_if_initial: args.verdict_flags(Some("initial")),
            core: args.core.as_deref(),
            checker: checker.transpose()?,
            format: format.transpose()?,
            nil_read: nil_read?,
            failed_cas: failed_cas?,
            is_keyed: (args.independent || args.no_independent).then_some(args.independent),
            models: parse_models(args.consistency_models.as_deref())?,
            guarantee: args.consistency_models.as_deref().and_then(Guarantee::from_name),
            registers: parse_register_options(args)?,
            has_real_time: None,
            steps_max: parse_number("--steps", args.steps.as_deref(), linear::STEPS_USUAL)?,
            memory_max: parse_number("--memory", args.memory.as_deref(), DEFAULT_MEMORY_MB)?,
            order: parse_flag_value("--order", args.order.as_deref(), ORDER_VALUES)?,
            skips_bad_lines: args.skip_bad_lines,
            op_names: args
                .op_names
                .iter()
                .flat_map(|it| it.split(','))
                .map(str::to_owned)
                .collect(),
            reuses_processes: args.reuse_processes,
            jobs: usize::try_from(jobs).unwrap_or(usize::MAX).min(args.files.len()),
        })
    }

    /// Fills in unspecified options from a history's header, where a minimal counterexample records
    /// how it must be checked.
    pub(super) fn with_header_defaults(&self, settings: &Value) -> Self {
        let text = |key: &str| settings.get(key).and_then(Value::as_text);
        let is = |key: &str| settings.get(key).map(|value| *value == Value::Bool(true));
        let models = text("consistency_models").into_iter().flat_map(|list| list.split(','));
        let mut all = self.clone();
        all.checker = self.checker.or_else(|| text("model").and_then(checkers::find));
        all.nil_read =
            self.nil_read.or_else(|| find_flag_value(NIL_READ_VALUES, text("nil_read")?));
        all.failed_cas =
            self.failed_cas.or_else(|| find_flag_value(FAILED_CAS_VALUES, text("failed_cas")?));
        all.is_keyed = self.is_keyed.or_else(|| is("independent"));
        all.has_real_time = is("real_time");
        if self.models.is_empty() {
            all.models = models.filter_map(Model::from_name).collect();
        }
        let registers = &mut all.registers;
        registers.linearizable_keys |= is("linearizable_keys") == Some(true);
        registers.sequential_keys |= is("sequential_keys") == Some(true);
        if registers.thin_air == ThinAir::Broken {
            let thin_air = text("thin_air").and_then(|name| find_flag_value(THIN_AIR_VALUES, name));
            registers.thin_air = thin_air.unwrap_or(ThinAir::Broken);
        }
        if registers.initial.is_empty() {
            let pairs = settings.get("initial").and_then(Value::as_list).unwrap_or_default().iter();
            let pairs = pairs.filter_map(Value::as_pair);
            registers.initial = pairs.map(|(key, value)| (key.clone(), value.clone())).collect();
        }
        if registers.version_order.is_empty() {
            let known = settings.get("version_order").and_then(parse_version_orders);
            registers.version_order = known.unwrap_or_default();
        }
        all
    }

    /// Returns how to interpret the history, using the format's conventions unless a flag overrides
    /// them.
    pub(super) fn to_check_settings(&self, facts: FormatConventions) -> CheckSettings {
        let is_initial = |is_initial| if is_initial { NilRead::Initial } else { NilRead::Any };
        let is_seen = |is_seen| if is_seen { FailedCas::Observe } else { FailedCas::Drop };
        CheckSettings {
            nil_read: self.nil_read.unwrap_or_else(|| is_initial(facts.is_nil_initial)),
            failed_cas: self.failed_cas.unwrap_or_else(|| is_seen(facts.is_failed_cas_observed)),
            is_keyed: self.is_keyed,
            has_real_time: self.has_real_time.unwrap_or(facts.has_real_time),
            models: self.models.clone(),
            registers: self.registers.clone(),
            steps_max: self.steps_max,
            memo_bytes_max: usize::try_from(self.memory_max.saturating_mul(1 << 20))
                .unwrap_or(usize::MAX),
        }
    }
}
