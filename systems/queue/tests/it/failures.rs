//! Failed attempts, retries and dead letters.

use squall_queue::{Command, Put, QueueResponse, Retry, Status};

use crate::client::{TestQueue, put_request};

const RETRY: Retry = Retry { attempts_max: 3, backoff_ms: 100, backoff_max_ms: 300 };

#[test]
fn job_becomes_a_dead_letter_after_its_last_attempt() {
    let mut clock = TestQueue::default();
    let id = clock.put(Put { retry: RETRY, ..put_request("a") });
    for (attempt, most_ms) in [(1, 200), (2, 300)] {
        let job = clock.reserve("w").expect("it is ready");
        let Ok(QueueResponse::Failed { failures, delay_ms, .. }) = clock.fail(&job) else {
            panic!("it has failed")
        };
        assert_eq!(failures, attempt);
        assert!(delay_ms <= most_ms, "{delay_ms}");
        clock.advance_time(delay_ms);
    }
    let job = clock.reserve("w").expect("it is ready");
    let dead = QueueResponse::Failed { status: Status::Buried, failures: 3, delay_ms: 0 };
    assert_eq!(clock.fail(&job), Ok(dead));
    assert_eq!(clock.reserve("w"), None);
    let dead = clock.job(id).expect("it is kept");
    assert_eq!((dead.is_dead, dead.error.as_str()), (true, "no luck"));
    assert_eq!(clock.apply("c", Command::KickJob { id }), Ok(QueueResponse::Done));
    let job = clock.reserve("w").expect("it is tried again");
    assert_eq!((job.counts.failures, job.is_dead), (0, false));
}

#[test]
fn job_that_keeps_timing_out_becomes_a_dead_letter() {
    let mut clock = TestQueue::default();
    let id = clock.put(Put { retry: RETRY, ..put_request("a") });
    for _ in 0..3 {
        clock.reserve("w").expect("it is ready");
        clock.advance_time(10_000 + 300);
    }
    assert_eq!(clock.reserve("w"), None);
    let dead = clock.job(id).expect("it is kept");
    assert_eq!((dead.is_dead, dead.counts.timeouts), (true, 3));
}

#[test]
fn retry_delays_are_jittered() {
    let mut clock = TestQueue::default();
    let retry = Retry { backoff_ms: 10_000, backoff_max_ms: 60_000, ..RETRY };
    for _ in 0..10 {
        clock.put(Put { retry, ..put_request("a") });
    }
    let jobs: Vec<_> = (0..10).map(|_| clock.reserve("w").expect("it is ready")).collect();
    let mut delays: Vec<u64> = Vec::new();
    for job in &jobs {
        let Ok(QueueResponse::Failed { delay_ms, .. }) = clock.fail(job) else {
            panic!("it has failed")
        };
        delays.push(delay_ms);
    }
    delays.sort_unstable();
    delays.dedup();
    assert!(delays.len() > 5, "{delays:?}");
}
