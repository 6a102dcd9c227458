//! Converts a run's results into the verdict that the page displays.

use serde_json::{Value, json};
use squall_check::ANOMALIES;

use squall_terminal::out::label_interactive_clients;

/// Maximum number of operations in a displayed counterexample. For a longer one, which remains in
/// `results.json`, the page shows the operations that the anomaly names.
const PROOF_OPS_MAX: usize = 7;

/// Builds the page's verdict from a run's `results.json`:
///
/// ```json
/// {"word":"broken","text":"client 0 read 1 from key 0, but the value was 4",
///  "class":"not-linearizable","meaning":"No order …","advice":"look at …",
///  "promise":"every key …","ops":[19,21,23],"minimal":true,
///  "promises":[{"name":"every key …","verdict":"broken"}]}
/// ```
///
/// `ops` are indices into the history. If a node failed but no guarantee was violated, `text`
/// describes the failure, and `node` and `code` identify the node and the kind of failure.
pub fn verdict_from_results(results: &Value) -> Value {
    let promises = results["promises"].as_array().map(Vec::as_slice).unwrap_or_default();
    let brief = |promise: &Value| json!({"name": promise["name"], "verdict": promise["verdict"]});
    let mut verdict = json!({
        "word": results["verdict"],
        "promises": promises.iter().map(brief).collect::<Vec<_>>(),
    });
    let found = promises.iter().find_map(|promise| {
        let anomaly = promise["anomalies"].as_array()?.first()?;
        Some((promise, anomaly))
    });
    if let Some((promise, anomaly)) = found {
        let class = ANOMALIES.iter().find(|class| anomaly["class"] == class.name);
        let own = anomaly["ops"].as_array().map(Vec::as_slice).unwrap_or_default();
        let own = || own.iter().map(|op| op["index"].clone()).collect::<Value>();
        let core = &anomaly["core"];
        verdict["text"] =
            label_interactive_clients(anomaly["title"].as_str().unwrap_or_default()).into();
        verdict["class"] = anomaly["class"].clone();
        verdict["meaning"] = class.map_or("", |class| class.meaning).into();
        verdict["advice"] = results.get("advice").unwrap_or(&anomaly["suggestion"]).clone();
        verdict["promise"] = promise["name"].clone();
        let proof = core["ops"].as_array().filter(|ops| ops.len() <= PROOF_OPS_MAX);
        verdict["ops"] = proof.map_or_else(own, |ops| ops.clone().into());
        verdict["minimal"] = core["minimal"].clone();
    } else if let Some(finding) = results["findings"].as_array().and_then(|all| all.first()) {
        verdict["text"] = finding["what"].clone();
        verdict["advice"] = finding["help"].clone();
        verdict["node"] = finding["node"].clone();
        verdict["code"] = finding["code"].clone();
    }
    verdict
}
