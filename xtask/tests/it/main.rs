//! Checks the repository conventions that lints cannot enforce.
//!
//! Each rule in [`rules::RULES`] inspects all tracked files. It also has samples that it must
//! reject and samples that it must accept, which exposes a rule that can no longer fail.

mod rules;
mod source;
mod tree;

use crate::rules::{RULES, Rule};
use crate::tree::{Finding, Tree};

/// Runs every rule on the working tree.
#[test]
fn the_repository_keeps_its_rules() {
    let tree = Tree::load_repository();
    let of_rule = |rule: &Rule| {
        let name = rule.name;
        (rule.check)(&tree).into_iter().map(move |finding| format!("{finding}  [{name}]"))
    };
    let complaints: Vec<_> = RULES.iter().flat_map(of_rule).collect();
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

/// Every rule must reject each of its `bad` samples, applied to an otherwise tidy tree.
#[test]
fn every_rule_can_fail() {
    for rule in RULES {
        assert!(!rule.bad.is_empty(), "{} has no bad sample", rule.name);
        for sample in rule.bad {
            let found = findings_for_sample(rule, sample);
            assert!(!found.is_empty(), "{} accepts a bad sample: {sample:?}", rule.name);
        }
    }
}

/// Every rule must accept the tidy sample tree and each of its `good` samples.
#[test]
fn every_rule_can_hold() {
    for rule in RULES {
        assert_eq!(
            findings_for_sample(rule, &[]),
            [],
            "{} rejects the tidy sample tree",
            rule.name
        );
        for sample in rule.good {
            assert_eq!(
                findings_for_sample(rule, sample),
                [],
                "{} rejects a good sample",
                rule.name
            );
        }
    }
}

#[test]
fn rules_have_names_of_their_own() {
    for (place, rule) in RULES.iter().enumerate() {
        let twice = RULES[..place].iter().any(|other| other.name == rule.name);
        assert!(!twice, "two rules are named {:?}", rule.name);
    }
}

/// Returns the rule's findings for the tidy sample tree overlaid with the files in `sample`.
fn findings_for_sample(rule: &Rule, sample: &[(&str, &str)]) -> Vec<Finding> {
    let mut tree = Tree::valid_sample();
    for (path, text) in sample {
        tree.write(path, text);
    }
    (rule.check)(&tree)
}
