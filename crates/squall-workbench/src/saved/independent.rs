//! Per-key histories and results in `independent/KEY/`, for workloads that check each key
//! separately.

use squall_collections::SortedMap;
use squall_history::formats::edn;
use squall_history::{History, Value};
use squall_view::Conflict;

use crate::saved::conflicts;
use crate::verdict::check::CheckedRun;

/// The history and result of one key.
pub(crate) struct KeyHistory {
    key: i64,
    pub(crate) history: History,
    result: Value,
    /// The diagram of the key's first anomaly, if any.
    pub(crate) conflict: Option<Conflict>,
}

/// Splits a history by key, if its result has an entry per key. Workloads use integer keys, and no
/// other key is used as a directory name.
pub(crate) fn split_by_key(checked: &CheckedRun) -> Vec<KeyHistory> {
    let results = checked.results.get("workload").and_then(|workload| workload.get("results"));
    let results = results.and_then(Value::as_pairs).unwrap_or_default();
    let part = |(key, result): (&Value, &Value)| {
        let conflict = checked.promises.iter().flat_map(|(_, outcome)| &outcome.anomalies);
        let mut conflict = conflict.filter(|it| it.details.get("key") == Some(key));
        let conflict =
            conflict.next().map(|anomaly| conflicts::conflict_diagram(anomaly, &checked.history));
        let (key, history, result) = (key.as_int()?, History::default(), result.clone());
        Some(KeyHistory { key, history, result, conflict })
    };
    let mut parts: Vec<KeyHistory> = results.into_iter().filter_map(part).collect();
    let places: SortedMap<i64, usize> = parts.iter().map(|part| part.key).zip(0..).collect();
    for event in &checked.history.events {
        if !event.process.is_client() {
            // Faults apply to all keys.
            parts.iter_mut().for_each(|part| part.history.events.push(event.clone()));
        } else if let Some((key, value)) = event.value.as_pair()
            && let Some(place) = key.as_int().and_then(|key| places.get(&key))
        {
            let event = squall_history::Event { value: value.clone(), ..event.clone() };
            parts[*place].history.events.push(event);
        }
    }
    parts
}

impl KeyHistory {
    /// Returns the path of the file `name` in this key's directory.
    pub(crate) fn file_path(&self, name: &str) -> String {
        format!("independent/{}/{name}", self.key)
    }

    pub(crate) fn history_edn(&self) -> String {
        edn::write(&self.history)
    }

    pub(crate) fn results_edn(&self) -> String {
        format!("{}\n", self.result.to_edn_pretty().trim_end())
    }
}
