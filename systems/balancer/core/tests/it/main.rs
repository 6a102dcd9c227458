//! The policies and the retry budget.

use squall_balance::{Candidate, Picker, Policy, RetryBudget};

fn pick_counts(policy: Policy, loads: &[u64]) -> Vec<u64> {
    let servers: Vec<_> = (0..).zip(loads).map(|(id, &load)| Candidate { id, load }).collect();
    let (mut picker, mut shares) = (Picker::new(policy, 1), vec![0; loads.len()]);
    for chosen in (0..6_000).filter_map(|key| picker.pick(&servers, key)) {
        shares[chosen] += 1;
    }
    shares
}

#[test]
fn every_policy_spreads_requests_evenly_over_idle_servers() {
    for policy in [Policy::RoundRobin, Policy::LeastLoaded, Policy::TwoChoices, Policy::Hash] {
        let even = pick_counts(policy, &[0; 4]);
        assert!(even.iter().all(|share| share.abs_diff(1_500) < 150), "{policy:?}: {even:?}");
        assert_eq!(pick_counts(policy, &[9]), [6_000]);
        assert_eq!(pick_counts(policy, &[]), []);
    }
}

#[test]
fn the_busiest_server_is_avoided() {
    assert_eq!(pick_counts(Policy::LeastLoaded, &[3, 1, 2]), [0, 6_000, 0]);
    let [busiest, idlest, other] = pick_counts(Policy::TwoChoices, &[3, 1, 2])[..] else {
        panic!()
    };
    assert!(busiest == 0 && idlest.abs_diff(2 * other) < 400, "{idlest} {other}");
}

#[test]
fn only_the_keys_of_a_server_that_leaves_move() {
    let servers: Vec<_> = (0..10).map(|id| Candidate { id, load: 0 }).collect();
    let mut picker = Picker::new(Policy::Hash, 1);
    for key in 0..1_000 {
        let (before, after) = (picker.pick(&servers, key), picker.pick(&servers[..9], key));
        assert_eq!(before == after, before != Some(9));
    }
}

#[test]
fn retries_add_a_tenth_to_the_load_after_one_burst() {
    let mut budget = RetryBudget::new(5);
    let mut retries = 0;
    for _ in 0..=1_000 {
        budget.deposit();
        while budget.withdraw() {
            retries += 1;
        }
    }
    assert_eq!(retries, 105);
}
