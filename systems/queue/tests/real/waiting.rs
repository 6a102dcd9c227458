//! Blocking reserves and closed connections.

use squall_harness::wait_for_value;
use squall_queue::beanstalk::Limits;

use crate::connection::Connection;
use crate::member::RunningMember;

#[test]
fn a_worker_waits_for_a_job() {
    let member = RunningMember::start(Limits::default());
    let (mut worker, mut producer) =
        (Connection::open(member.address), Connection::open(member.address));
    // The second request is queued behind the blocking `reserve`.
    worker.send(b"reserve\r\nlist-tube-used\r\n");
    assert_eq!(producer.call(b"put 1 0 600 3\r\nabc\r\n"), "INSERTED 1\r\n");
    assert_eq!(worker.read_reply(), "RESERVED 1 3\r\nabc\r\n");
    assert_eq!(worker.read_reply(), "USING default\r\n");
    assert_eq!(worker.call(b"delete 1\r\n"), "DELETED\r\n");
    assert_eq!(worker.call(b"reserve-with-timeout 0\r\n"), "TIMED_OUT\r\n");
}

#[test]
fn closing_a_connection_releases_its_jobs_to_others() {
    let member = RunningMember::start(Limits::default());
    let mut first = Connection::open(member.address);
    assert_eq!(first.call(b"put 1 0 600 3\r\nabc\r\n"), "INSERTED 1\r\n");
    assert_eq!(first.call(b"reserve\r\n"), "RESERVED 1 3\r\nabc\r\n");
    let mut second = Connection::open(member.address);
    second.send(b"reserve\r\n");
    drop(first);
    assert_eq!(second.read_reply(), "RESERVED 1 3\r\nabc\r\n");
}

#[test]
fn worker_gets_deadline_soon_before_its_lease_expires() {
    let member = RunningMember::start(Limits::default());
    let mut worker = Connection::open(member.address);
    assert_eq!(worker.call(b"put 1 0 1 3\r\nabc\r\n"), "INSERTED 1\r\n");
    assert_eq!(worker.call(b"reserve\r\n"), "RESERVED 1 3\r\nabc\r\n");
    // If the lease expires before the request is handled, the worker gets the job again.
    let reply = wait_for_value("a request within the lease", || {
        Some(worker.call(b"reserve\r\n")).filter(|reply| !reply.starts_with("RESERVED 1 "))
    });
    assert_eq!(reply, "DEADLINE_SOON\r\n");
}

#[test]
fn a_full_tube_refuses_jobs() {
    let member = RunningMember::start(Limits { waiting: 2, ..Limits::default() });
    let mut producer = Connection::open(member.address);
    for said in ["INSERTED 1\r\n", "INSERTED 2\r\n", "OUT_OF_MEMORY\r\n"] {
        assert_eq!(producer.call(b"put 1 0 10 3\r\nabc\r\n"), said);
    }
    assert_eq!(producer.call(b"delete 1\r\n"), "DELETED\r\n");
    assert_eq!(producer.call(b"put 1 0 10 3\r\nabc\r\n"), "INSERTED 3\r\n");
}
