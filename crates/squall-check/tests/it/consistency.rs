//! Compares the lattice of consistency models with independently derived tables.

use std::collections::BTreeSet;

use squall_check::ANOMALIES;
use squall_check::consistency::{
    Model, has_evidence_for, implied_anomalies, not_ruled_out, prohibited_anomalies, ruled_out,
};

fn model_by_name(name: &str) -> Model {
    Model::from_name(name).unwrap_or_else(|| panic!("{name}"))
}

fn friendly_names(models: &[Model]) -> Vec<&'static str> {
    let mut names: Vec<&str> = models.iter().map(|model| model.friendly()).collect();
    names.sort_unstable();
    names
}

/// Checks the weakest models that each anomaly rules out on its own.
#[test]
fn weakest_models_ruled_out() {
    let session_si = ["strong-session-snapshot-isolation"].as_slice();
    for (anomalies, weakest) in [
        ("G0 duplicate-elements cyclic-versions", ["read-uncommitted"].as_slice()),
        (
            "G1a G1b G1c incompatible-order dirty-update future-read thin-air-read",
            &["read-committed"],
        ),
        ("internal", &["read-atomic"]),
        ("lost-update", &["cursor-stability", "update-atomic"]),
        ("G-single-item", &["consistent-view", "repeatable-read"]),
        ("G-nonadjacent-item", &["repeatable-read", "snapshot-isolation"]),
        ("G2-item", &["repeatable-read"]),
        ("G2 write-skew", &["serializable"]),
        ("G0-process", &["strong-session-read-uncommitted"]),
        ("G1c-process", &["strong-session-read-committed"]),
        ("G-single-item-process G-nonadjacent-item-process", session_si),
        ("G2-item-process", &["strong-session-serializable"]),
        ("G0-realtime", &["strong-read-uncommitted"]),
        ("G1c-realtime", &["strong-read-committed"]),
        ("G-single-item-realtime G-nonadjacent-item-realtime", &["strong-snapshot-isolation"]),
        ("G2-item-realtime", &["strict-serializable"]),
    ] {
        for anomaly in anomalies.split(' ') {
            assert_eq!(friendly_names(&ruled_out([anomaly]).weakest), weakest, "{anomaly}");
        }
    }
    assert_eq!(ruled_out([]).weakest, []);
}

#[test]
fn anomalies_prohibited_by_read_committed() {
    let expected: BTreeSet<&str> = "G0 G1 G1a G1b G1c dirty-update future-read incompatible-order \
         duplicate-elements cyclic-versions PL-1-cycle-exists PL-2-cycle-exists thin-air-read"
        .split_whitespace()
        .collect();
    assert_eq!(prohibited_anomalies(&[model_by_name("read-committed")]), expected);
    assert_eq!(prohibited_anomalies(&[]), BTreeSet::new());
}

#[test]
fn strongest_models_not_ruled_out() {
    let told = |anomalies: &[&str]| {
        let (models, others) = not_ruled_out(anomalies.iter().copied());
        (models.iter().map(|model| model.friendly()).collect::<Vec<_>>(), others)
    };
    assert_eq!(told(&[]).0, ["strict-serializable"]);
    let (models, others) = told(&["G2-item-realtime"]);
    assert_eq!(models[..2], ["strong-session-serializable", "strong-snapshot-isolation"]);
    // The remaining models are session-serializable and linearizable; only one of them is listed.
    assert_eq!((models.len(), others), (3, 1));
    assert_eq!(told(&["G-single-item"]).0[0], "parallel-snapshot-isolation");
}

#[test]
fn relations_are_partial_orders() {
    for a in Model::all() {
        assert_eq!(Model::from_name(a.canonical()), Some(a));
        assert_eq!(Model::from_name(a.friendly()), Some(a));
        assert_eq!(format!("{a:?}"), a.canonical());
        for b in Model::all() {
            let both = a.implies(b) && b.implies(a);
            assert_eq!(both, a == b, "{a:?} {b:?}");
            // A stronger model prohibits everything that a weaker one does.
            assert!(
                !a.implies(b)
                    || prohibited_anomalies(&[a]).is_superset(&prohibited_anomalies(&[b]))
            );
            // Stronger models come first in the table.
            assert!(!a.implies(b) || a <= b, "{a:?} {b:?}");
        }
    }
    assert_eq!(model_by_name("conflict-serializable"), model_by_name("PL-3"));
    assert_eq!(model_by_name("strong-serializable"), Model::STRICT_SERIALIZABLE);
    assert_eq!(Model::from_name("eventual"), None);
    assert!(implied_anomalies(["G0"]).contains("G1-realtime"));
    assert!(!implied_anomalies(["G1c"]).contains("G2"));
}

/// Evidence for a model also supports all weaker models, whichever anomalies were found.
#[test]
fn evidence_for_a_model_supports_weaker_models() {
    let mut doubtful_count = 0;
    for class in ANOMALIES {
        let out = ruled_out([class.name]);
        let is_backed = |model: Model| {
            let is_out = out.weakest.contains(&model) || out.others.contains(&model);
            !is_out && has_evidence_for(model, [class.name], true)
        };
        for strong in Model::all().filter(|&model| is_backed(model)) {
            for weak in Model::all().filter(|&weak| strong.implies(weak)) {
                assert!(is_backed(weak), "{}: {strong:?} {weak:?}", class.name);
            }
        }
        doubtful_count += Model::all().filter(|&model| !is_backed(model)).count();
    }
    assert!(doubtful_count > 200, "{doubtful_count}");
    assert!(Model::all().all(|model| has_evidence_for(model, [], true)));
}

/// Checks that every name in the tables is defined, since a typo would otherwise go unnoticed.
#[test]
fn every_model_can_be_ruled_out_or_forbids_nothing() {
    let free = "session-serializable 1SR view-serializable linearizable sequential causal PRAM \
         writes-follow-reads monotonic-reads monotonic-writes read-your-writes";
    let free: BTreeSet<&str> = free.split_whitespace().collect();
    for model in Model::all() {
        let forbids_nothing = prohibited_anomalies(&[model]).is_empty();
        assert_eq!(forbids_nothing, free.contains(model.canonical()), "{model:?}");
    }
    let strict = prohibited_anomalies(&[Model::STRICT_SERIALIZABLE]);
    let weakest_fall = |name: &&str| ruled_out([*name]).weakest.is_empty();
    assert_eq!(strict.iter().find(|name| weakest_fall(name)), None);
}
