//! Memory limits.

use squall_harness::wait_until;
use squall_raft_kv::client::RedisReply;

use crate::http_requests::{send, wait_until_ready};
use crate::members::Cluster;
use crate::store::try_call;

#[test]
fn above_the_limit_writes_are_refused_and_deletes_make_room() {
    for system in ["raft-kv", "store"] {
        let mut cluster = Cluster::for_system(system, 3);
        (0..3).for_each(|at| cluster.start(at, "--max-memory 4MB"));
        let (value, mut count) = (vec![b'x'; 100_000], 0_u8);
        let is_refused = |cluster: &Cluster, key: &[u8]| {
            let answer = try_call(cluster, 0, &[b"SET", key, &value]);
            matches!(answer, Ok(RedisReply::Error(text)) if text.starts_with("OOM"))
        };
        cluster.wait_until_all_serve();
        cluster.call(0, &[b"SET", b"{k}", b"small"]);
        while !is_refused(&cluster, &[b'{', b'k', b'}', count]) {
            count = count.checked_add(1).expect("25 MB were accepted");
        }
        assert!(count > 10, "{system} refused after {count} writes");
        // Members can still restart when their data exceeds the limit.
        (0..3).for_each(|at| cluster.kill(at));
        (0..3).for_each(|at| cluster.start(at, "--max-memory 1MB"));
        assert_eq!(cluster.call(1, &[b"STRLEN", b"{k}\x09"]), RedisReply::Number(100_000));
        wait_until("a refusal", || is_refused(&cluster, b"{k}"));
        assert!(!matches!(cluster.call(0, &[b"RENAME", b"{k}", b"{k}"]), RedisReply::Error(_)));
        for key in 0..count {
            cluster.call(2, &[b"DEL", &[b'{', b'k', b'}', key]]);
        }
        cluster.call(0, &[b"SET", b"{k}", &value]);
    }
}

#[test]
fn a_queue_above_the_limit_refuses_tasks_and_can_be_drained() {
    let mut cluster = Cluster::for_system("queue", 1);
    cluster.start(0, "--max-memory 1MB");
    let queue = cluster.addresses()[0];
    wait_until_ready(queue, "/stats");
    let ask = |request: &str| send(queue, request, "").unwrap();
    let task = format!(r#"POST /task {{"type":"a","payload":"{}"}}"#, "x".repeat(100_000));
    let accepted = (0..100).take_while(|_| ask(&task).0 == 202).count();
    assert!((3..30).contains(&accepted), "{accepted}");
    assert!(ask(&task).1["error"].as_str().unwrap().contains("memory"));
    for _ in 0..accepted {
        let taken = ask("POST /dequeue {}").1;
        assert_eq!(ask(&format!("POST /complete/{} {{}}", taken["id"].as_str().unwrap())).0, 200);
    }
    wait_until("room for a task", || ask(&task).0 == 202);
}
