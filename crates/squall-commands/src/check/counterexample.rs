//! Writes a minimal counterexample for `--core`, with the settings needed to check it again.

use squall_check::checkers::{CheckSettings, Checker};
use squall_check::isolation::Registers;
use squall_check::linear::FailedCas;
use squall_check::{Outcome, Verdict};
use squall_history::{History, Value, jsonl};
use squall_terminal::files::{self, OutputKind};

use squall_terminal::exit::Failure;
use squall_terminal::out::{print_stderr, shell_quote};
use squall_terminal::secrets::Masker;

use super::flags::{FAILED_CAS_VALUES, NIL_READ_VALUES, THIN_AIR_VALUES, flag_value_name};

pub(super) const COUNTEREXAMPLE: OutputKind =
    OutputKind { writer: "--core", description: "a counterexample", is_own: is_counterexample };

/// A user's own history may have the same format, but not the full list of [`header_settings`].
fn is_counterexample(text: &str) -> bool {
    let line = text.lines().next().unwrap_or_default();
    let header: serde_json::Value = serde_json::from_str(line).unwrap_or_default();
    let has_all = |names: &[&str]| names.iter().all(|name| header["check"].get(name).is_some());

    line.starts_with("{\"v\":1,\"type\":\"history\"")
        && has_all(&["model", "real_time"])
        && (has_all(&["nil_read", "failed_cas", "independent"])
            || has_all(&["consistency_models", "thin_air", "version_order"]))
}

/// Returns the header settings that make a counterexample use the same options as the full history.
/// `check` holds the settings from the full history's header.
pub(super) fn header_settings(
    checker: &Checker,
    reading: &CheckSettings,
    is_keyed: bool,
    check: &Value,
) -> Value {
    let to_value = |to_value: Option<&'static str>| to_value.map_or(Value::Nil, Value::str);
    let models: Vec<_> = reading.models().iter().map(|model| model.friendly()).collect();
    let mut settings = vec![("model", Value::str(checker.name))];
    let pairs = |pairs: &[(Value, Value)]| {
        pairs.iter().map(|(key, value)| Value::list([key.clone(), value.clone()])).collect()
    };
    if checker.has_initial() {
        settings.push(("initial", pairs(&reading.registers.initial)));
    }
    if checker.has_models {
        settings.push(("consistency_models", models.join(",").into()));
        let Registers { linearizable_keys, sequential_keys, .. } = reading.registers;
        settings.push(("linearizable_keys", linearizable_keys.into()));
        settings.push(("sequential_keys", sequential_keys.into()));
        settings.push((
            "thin_air",
            to_value(flag_value_name(THIN_AIR_VALUES, reading.registers.thin_air)),
        ));
        let orders = reading.registers.version_order.iter();
        let orders = orders.map(|(key, values)| (key.clone(), Value::list(values.iter().cloned())));
        settings.push(("version_order", pairs(&orders.collect::<Vec<_>>())));
    } else {
        settings.push(("nil_read", to_value(flag_value_name(NIL_READ_VALUES, reading.nil_read))));
        let failed_cas = match reading.failed_cas {
            FailedCas::Observe => to_value(flag_value_name(FAILED_CAS_VALUES, reading.failed_cas)),
            // Unless `drop` was requested explicitly, the errors of failed operations still count.
            FailedCas::Drop => check.get("failed_cas").cloned().unwrap_or_default(),
        };
        settings.push(("failed_cas", failed_cas));
        settings.push(("independent", is_keyed.into()));
    }
    settings.push(("real_time", reading.has_real_time.into()));
    Value::record(settings)
}

/// Writes the minimal counterexample of the most severe anomaly that has one, along with the
/// settings for checking it.
pub(super) fn write_counterexample(
    to: &str,
    history: &History,
    settings: Value,
    outcome: &Outcome,
) -> Result<(), Failure> {
    let mut cores = outcome.anomalies.iter().filter_map(|anomaly| anomaly.core.as_ref());
    let Some(core) = cores.next() else {
        let why = match outcome.verdict {
            Verdict::Broken => "no subset of at most 64 operations shows the same anomaly",
            _ => "no violation was found",
        };
        print_stderr(&format!("squall: {} was not written: {why}", shell_quote(to)));
        return Ok(());
    };
    let cannot = |error| Failure::cannot_create(format!("{}: {error}", shell_quote(to)));
    let mut part = core.extract_from(history);
    part.header.check = settings;
    let text = jsonl::write(&part);
    files::replace(to.as_ref(), Masker::for_history().json(&text).as_bytes()).map_err(cannot)
}
