//! Checks the layout of this repository, where no lint can.
//!
//! Each of the [`rules::RULES`] inspects all tracked files. It has samples that it must reject and
//! accept, so that a rule that can no longer fail is noticed.

mod rules;
mod source;
mod tree;

use crate::rules::{RULES, Rule};
use crate::tree::{Finding, Tree};

/// The repository as it is.
#[test]
fn the_repository_keeps_its_rules() {
    let tree = Tree::of_this_repository();
    let of_rule = |rule: &Rule| {
        let name = rule.name;
        (rule.check)(&tree).into_iter().map(move |finding| format!("{finding}  [{name}]"))
    };
    let complaints: Vec<_> = RULES.iter().flat_map(of_rule).collect();
    assert!(complaints.is_empty(), "\n{}\n", complaints.join("\n"));
}

/// A rule that cannot fail is no rule: each sample of `bad` changes a tree that is tidy.
#[test]
fn every_rule_can_fail() {
    for rule in RULES {
        assert!(!rule.bad.is_empty(), "{} has no bad sample", rule.name);
        for sample in rule.bad {
            let found = check(rule, sample);
            assert!(!found.is_empty(), "{} accepts a bad sample: {sample:?}", rule.name);
        }
    }
}

/// A rule that always fails is no rule either.
#[test]
fn every_rule_can_hold() {
    for rule in RULES {
        assert_eq!(check(rule, &[]), [], "{} rejects the tidy sample tree", rule.name);
        for sample in rule.good {
            assert_eq!(check(rule, sample), [], "{} rejects a good sample", rule.name);
        }
    }
}

#[test]
fn rules_have_names_of_their_own() {
    for (place, rule) in RULES.iter().enumerate() {
        let twice = RULES[..place].iter().any(|other| other.name == rule.name);
        assert!(!twice, "two rules are called {:?}", rule.name);
    }
}

/// What the rule says of the tidy sample tree with these files written over it.
fn check(rule: &Rule, sample: &[(&str, &str)]) -> Vec<Finding> {
    let mut tree = Tree::tidy_sample();
    for (path, text) in sample {
        tree.write(path, text);
    }
    (rule.check)(&tree)
}
