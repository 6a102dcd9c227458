//! Changes one field of one response in a passing run, and expects the run to be rejected.
//!
//! Fields are discovered from the responses of the built-in nodes, and compared with the workload's
//! `rpcs`. Run with `--nocapture` to print a summary table.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use squall_harness::sample_or_all;
use squall_workbench::RunVerdict;
use squall_workbench::workloads::{WORKLOADS, Workload};

use super::wrapped::{Misbehavior, ResponseRecorder, run};
use super::{fault_free_settings, fully_implemented_nodes, is_rejected};

/// Ways to forge a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Forgery {
    /// A value of the right type that occurs nowhere in the run. Lists and maps gain such an entry.
    Invented,
    /// A value of the wrong type.
    Mistyped,
    /// The field is omitted.
    Missing,
    /// The value of the same field in the previous response of this type.
    Repeated,
}
use Forgery::{Invented, Missing, Mistyped, Repeated};

/// Fields for which a correct node could return a foreign, mistyped or missing value: workload (`*`
/// for all), field, the forgeries that still apply, and the reason.
const EXEMPT_FIELDS: &[(&str, &str, &[Forgery], &str)] = &[
    ("*", "error.text", &[], "free text"),
    ("*", "error.code", &[Mistyped], "codes from 1000 on are the node's own, and none means 0"),
    ("store", "read_ok.value", &[Invented, Mistyped], "JavaScript omits an undefined value"),
    ("unique-ids", "generate_ok.id", &[Missing, Repeated], "any new value is an id"),
];

/// A field of one response: the response's position in the run, and a JSON pointer.
type FieldLocation = (usize, String);

struct Forger {
    location: FieldLocation,
    /// `None` removes the field.
    value: Option<Value>,
    responses_seen: usize,
}

impl Misbehavior for Forger {
    fn edit_response(&mut self, response: &mut Value) {
        self.responses_seen += 1;
        if self.responses_seen - 1 != self.location.0 {
            return;
        }
        match self.value.take() {
            Some(value) => *response.pointer_mut(&self.location.1).unwrap() = value,
            None => _ = response.as_object_mut().unwrap().remove(&self.location.1[1..]).unwrap(),
        }
    }
}

/// Returns every field with its occurrences. Entries of lists and maps are named `*`; an array
/// inside a list is treated as a tuple, and its entries are numbered.
fn collect_fields(responses: &[Value]) -> BTreeMap<String, Vec<FieldLocation>> {
    fn collect_field_paths(
        value: &Value,
        is_tuple: bool,
        at: (String, String),
        all: &mut Vec<(String, String)>,
    ) {
        let below = |name: &str, key: &str| (format!("{}.{name}", at.0), format!("{}/{key}", at.1));
        for (key, entry) in value.as_object().into_iter().flatten() {
            collect_field_paths(entry, false, below("*", key), all);
        }
        for (index, entry) in value.as_array().into_iter().flatten().enumerate() {
            let index = index.to_string();
            collect_field_paths(
                entry,
                !is_tuple,
                below(if is_tuple { &index } else { "*" }, &index),
                all,
            );
        }
        all.push(at);
    }
    let mut fields: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (position, response) in responses.iter().enumerate() {
        let mut found = Vec::new();
        for (key, value) in response.as_object().unwrap() {
            let name = format!("{}.{key}", response["type"].as_str().unwrap());
            collect_field_paths(value, false, (name, format!("/{key}")), &mut found);
        }
        for (name, pointer) in found {
            fields.entry(name).or_default().push((position, pointer));
        }
    }
    fields
}

fn forge_value(value: &Value) -> Value {
    match value {
        Value::String(_) => json!("forged"),
        Value::Array(list) => {
            let entry = list.last().map_or(json!(987_654_321), forge_all_numbers);
            list.iter().cloned().chain([entry]).collect()
        }
        Value::Object(map) => {
            let entry = map.values().next().map_or(json!(987_654_321), forge_all_numbers);
            map.clone().into_iter().chain([("forged".to_owned(), entry)]).collect()
        }
        _ => json!(987_654_321),
    }
}

/// Returns a value of the same shape, with every number replaced by one that is not in the run.
fn forge_all_numbers(value: &Value) -> Value {
    match value {
        Value::Array(list) => list
            .iter()
            .map(|it| if it.is_string() { it.clone() } else { forge_all_numbers(it) })
            .collect(),
        _ => forge_value(value),
    }
}

/// Returns the response fields that the workload documents, such as `read_ok.value`.
fn documented_fields(workload: &Workload) -> Vec<String> {
    let responses = workload.rpcs.split("->").skip(1).map(str::trim_start);
    let of_response = |text: &str| {
        let (name, rest) = text.split_at(text.find([' ', ';', ':', ',']).unwrap_or(text.len()));
        let body = rest.strip_prefix(" {").map_or("", |body| body.split('}').next().unwrap());
        let keys = body.split("\":").filter_map(|part| Some(part.rsplit_once('"')?.1));
        let keys = keys.take(body.matches("\":").count()).chain(["type"]);
        keys.map(|key| format!("{name}.{key}")).collect::<Vec<_>>()
    };
    responses.filter(|text| !text.starts_with("topology_ok")).flat_map(of_response).collect()
}

fn applicable_forgeries(workload: &str, field: &str) -> &'static [Forgery] {
    let applies = |it: &&(&str, &str, _, _)| [workload, "*"].contains(&it.0) && it.1 == field;
    let is_nested = field.matches('.').count() > 1;
    let usual: &[_] =
        if is_nested { &[Invented, Mistyped] } else { &[Invented, Mistyped, Missing] };
    EXEMPT_FIELDS.iter().find(applies).map_or(usual, |it| it.2)
}

/// The results of the forgeries in one workload.
#[derive(Default)]
struct ForgeryResults {
    /// Each field, with the number of forgeries tried.
    fields: BTreeMap<String, usize>,
    missed: Vec<String>,
}

fn run_forgeries(workload: &Workload, forgeries_max: usize) -> ForgeryResults {
    let mut tally = ForgeryResults::default();
    for node in fully_implemented_nodes(workload) {
        let settings = fault_free_settings(node);
        let (checked, ResponseRecorder(responses)) = run(&settings, ResponseRecorder::default());
        assert_eq!(
            checked.verdict,
            RunVerdict::Held,
            "{}: {:?}",
            node.name,
            checked.explain_verdict()
        );
        for (field, places) in collect_fields(&responses) {
            if tally.fields.contains_key(&field) {
                continue;
            }
            let value = |(position, pointer): &FieldLocation| responses[*position].pointer(pointer);
            let mut tried = 0;
            for at in [places.len() / 3, places.len() / 2] {
                for forgery in
                    applicable_forgeries(workload.name, &field).iter().take(forgeries_max - tried)
                {
                    let value = match forgery {
                        Invented => value(&places[at]).map(forge_value),
                        Mistyped => Some(json!(true)),
                        Missing => None,
                        Repeated => value(&places[at - 1]).cloned(),
                    };
                    let forger = Forger { location: places[at].clone(), value, responses_seen: 0 };
                    let word = run(&settings, forger).0.verdict;
                    tried += 1;
                    if !is_rejected(word) {
                        let (name, response) = (workload.name, &responses[places[at].0]);
                        let response: String = response.to_string().chars().take(150).collect();
                        tally
                            .missed
                            .push(format!("{name} {field} {forgery:?}: {word:?}; {response}"));
                    }
                }
            }
            tally.fields.insert(field, tried);
        }
    }
    tally
}

#[test]
#[ignore = "slow: several seconds"]
fn one_forgery_of_each_field_is_caught() {
    assert_forgeries_detected(WORKLOADS.iter().copied().step_by(sample_or_all(4, 1)), 1);
}

#[test]
#[ignore = "slow: up to six runs for every field"]
fn a_forged_field_in_one_response_is_caught_in_every_workload() {
    let known = assert_forgeries_detected(WORKLOADS.iter().copied(), usize::MAX);
    for (workload, field, ..) in EXEMPT_FIELDS {
        let exists = known.iter().any(|it| [it.0, "*"].contains(workload) && it.1 == *field);
        assert!(exists, "the exception for {workload} {field} is unused");
    }
}

/// Tries at most `forgeries_max` forgeries of each field. Returns the workloads' fields.
fn assert_forgeries_detected(
    workloads: impl Iterator<Item = &'static Workload>,
    forgeries_max: usize,
) -> Vec<(&'static str, String)> {
    let mut missed = Vec::new();
    let mut known = Vec::new();
    println!("| workload | fields | tampered with | forgeries | caught |\n|---|---|---|---|---|");
    for workload in workloads {
        let tally = run_forgeries(workload, forgeries_max);
        let unseen =
            documented_fields(workload).into_iter().filter(|it| !tally.fields.contains_key(it));
        missed.extend(unseen.map(|field| format!("{} {field}: in no response", workload.name)));
        let tampered = tally.fields.values().filter(|tried| **tried > 0).count();
        let tried: usize = tally.fields.values().sum();
        let (fields, caught) = (tally.fields.len(), tried - tally.missed.len());
        println!("| {} | {fields} | {tampered} | {tried} | {caught} |", workload.name);
        missed.extend(tally.missed);
        known.extend(tally.fields.into_keys().map(|field| (workload.name, field)));
    }
    assert!(missed.is_empty(), "\n{}", missed.join("\n"));
    known
}
