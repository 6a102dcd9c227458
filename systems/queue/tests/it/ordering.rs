//! The order in which jobs are reserved.

use squall_queue::{Answer, Command, Put, Reserve};

use crate::client::{Clock, for_worker, put};

#[test]
fn jobs_are_ordered_by_priority_then_age() {
    let mut clock = Clock::default();
    for (body, priority) in [("c", 5), ("a", 1), ("d", 5), ("b", 1), ("e", 9)] {
        clock.put(Put { priority, ..put(body) });
    }
    let order: String = (0..5).map(|_| clock.next()).collect();
    assert_eq!(order, "abcde");
}

#[test]
fn priority_applies_across_tubes() {
    let mut clock = Clock::default();
    let at = |tube: &str, priority| Put { tube: tube.to_owned(), priority, ..put(tube) };
    clock.put(at("x", 2));
    clock.put(at("y", 1));
    clock.put(at("z", 0));
    let tubes = ["x".to_owned(), "y".to_owned(), "none".to_owned()].into();
    let wanted = Command::Reserve(Reserve { tubes, ..for_worker("w") });
    let mut next = || match clock.ask("w", wanted.clone()) {
        Ok(Answer::Job(job)) => Some(job.tube),
        _ => None,
    };
    assert_eq!([next(), next(), next()], [Some("y".to_owned()), Some("x".to_owned()), None]);
}

#[test]
fn paused_tube_yields_no_jobs_until_it_resumes() {
    let mut clock = Clock::default();
    clock.put(put("a"));
    let pause = Command::Pause { tube: "t".to_owned(), pause_ms: 50, is_used: false };
    assert_eq!(clock.ask("c", pause), Ok(Answer::Done));
    clock.pass(49);
    assert_eq!(clock.reserve("w"), None);
    clock.pass(1);
    assert_eq!(clock.next(), "a");
    let unknown = Command::Pause { tube: "u".to_owned(), pause_ms: 50, is_used: false };
    assert!(clock.ask("c", unknown).is_err());
}
