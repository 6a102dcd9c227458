//! Tests backups during leader changes and failures, against scripted mock members.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use squall_raft_kv::backup;
use squall_wire::resp::{ParseState, read_request};

/// The slot range and the only key of each of two groups.
const GROUPS: [(u16, u16, &str); 2] = [(0, 8_191, "b"), (8_192, 16_383, "a")];

/// The behavior of three mock members. The backup starts at member 0, which leads no group.
#[derive(Default)]
struct MockCluster {
    /// The leader of each group.
    leaders: [usize; 2],
    /// Stale leader assignments for member 0 to return in its next responses.
    stale_leaders: Vec<[usize; 2]>,
    /// The leaders that take over once a key has been read.
    next_leaders: Option<[usize; 2]>,
    /// Number of upcoming scans that fail because a group has no leader.
    refusals: u32,
}

impl MockCluster {
    fn respond(&mut self, me: usize, members: &[SocketAddr], verb: &[u8]) -> String {
        match verb {
            b"CLUSTER" => {
                let outdated = if me == 0 { self.stale_leaders.pop() } else { None };
                let part = |((first, last, _), leader): (&(u16, u16, &str), usize)| {
                    let port = members[leader].port();
                    format!("*3\r\n:{first}\r\n:{last}\r\n*2\r\n$9\r\n127.0.0.1\r\n:{port}\r\n")
                };
                let parts = GROUPS.iter().zip(outdated.unwrap_or(self.leaders)).map(part);
                format!("*2\r\n{}", parts.collect::<String>())
            }
            b"SCAN" if self.refusals > 0 => {
                self.refusals -= 1;
                "-CLUSTERDOWN some keys have no leader: try again\r\n".to_owned()
            }
            b"SCAN" => {
                let led = GROUPS.iter().zip(self.leaders).filter(|(_, leader)| *leader == me);
                let keys: Vec<_> = led.map(|((.., key), _)| format!("$1\r\n{key}\r\n")).collect();
                format!("*2\r\n$1\r\n0\r\n*{}\r\n{}", keys.len(), keys.concat())
            }
            b"GET" => {
                self.leaders = self.next_leaders.take().unwrap_or(self.leaders);
                "$1\r\nv\r\n".to_owned()
            }
            b"TYPE" => "+string\r\n".to_owned(),
            b"PEXPIRETIME" => ":-1\r\n".to_owned(),
            _ => "+OK\r\n".to_owned(),
        }
    }
}

/// Serves one connection, choosing each response by the command name.
fn serve(mut stream: TcpStream, answer: impl Fn(&[u8]) -> String) {
    let (mut bytes, mut partial, mut buffer) = (Vec::new(), ParseState::default(), [0; 512]);
    while let Ok(read @ 1..) = stream.read(&mut buffer) {
        bytes.extend_from_slice(&buffer[..read]);
        while let Some(request) = read_request(&mut partial, &bytes).unwrap() {
            stream.write_all(answer(&bytes[request.parts[0].clone()]).as_bytes()).unwrap();
            bytes.drain(..request.used);
        }
    }
}

/// Asserts that the backup contains each key exactly once and reports the right count.
#[track_caller]
fn assert_backup_complete(script: MockCluster) {
    let listeners = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let members = listeners.each_ref().map(|listener| listener.local_addr().unwrap());
    let (script, is_over, mut file) = (&Mutex::new(script), &AtomicBool::new(false), Vec::new());
    let count = thread::scope(|scope| {
        for (me, listener) in listeners.iter().enumerate() {
            let answer = move |verb: &[u8]| script.lock().unwrap().respond(me, &members, verb);
            let streams = listener.incoming().take_while(|_| !is_over.load(Ordering::SeqCst));
            scope.spawn(move || streams.for_each(|stream| serve(stream.unwrap(), answer)));
        }
        let count = backup::save(members[0], None, &mut file);
        is_over.store(true, Ordering::SeqCst);
        for member in members {
            TcpStream::connect(member).unwrap();
        }
        count
    });
    let file = String::from_utf8(file).unwrap();
    let written = GROUPS.map(|(.., key)| file.matches(&format!("SET\r\n$1\r\n{key}")).count());
    assert_eq!((count.unwrap(), written), (2, [1, 1]), "{file}");
}

#[test]
fn backup_includes_a_group_whose_new_leader_is_not_yet_known() {
    assert_backup_complete(MockCluster {
        leaders: [1, 2],
        stale_leaders: vec![[1, 1]; 3],
        ..MockCluster::default()
    });
}

#[test]
fn backup_counts_the_keys_of_a_moving_group_once() {
    assert_backup_complete(MockCluster {
        leaders: [1, 2],
        next_leaders: Some([2, 2]),
        ..MockCluster::default()
    });
}

#[test]
fn a_backup_waits_while_a_group_has_no_leader() {
    assert_backup_complete(MockCluster { leaders: [1, 2], refusals: 1, ..MockCluster::default() });
}

#[test]
fn a_backup_fails_if_a_replica_loses_its_link_after_the_last_key() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let (is_linked, is_over) = (AtomicBool::new(true), AtomicBool::new(false));
    let answer = |verb: &[u8]| match verb {
        b"INFO" => {
            let status = if is_linked.load(Ordering::SeqCst) { "up" } else { "down" };
            let text = format!("role:slave\r\nmaster_link_status:{status}\r\n");
            format!("${}\r\n{text}\r\n", text.len())
        }
        b"CLUSTER" => "-ERR This instance has cluster support disabled\r\n".to_owned(),
        b"DBSIZE" => ":0\r\n".to_owned(),
        b"SCAN" => {
            is_linked.store(false, Ordering::SeqCst);
            "*2\r\n$1\r\n0\r\n*0\r\n".to_owned()
        }
        _ => "+OK\r\n".to_owned(),
    };

    let saved = thread::scope(|scope| {
        let streams = listener.incoming().take_while(|_| !is_over.load(Ordering::SeqCst));
        scope.spawn(|| streams.for_each(|stream| serve(stream.unwrap(), answer)));
        let saved = backup::save(address, None, &mut io::sink());
        is_over.store(true, Ordering::SeqCst);
        TcpStream::connect(address).unwrap();
        saved
    });
    let error = saved.unwrap_err().to_string();
    assert!(error.ends_with("is a replica without a link to its primary"), "{error}");
}

/// Backs up a server with one hash, for whose two fields `HPEXPIRETIME` gets this reply.
fn save_hash(expiry_times: &'static str) -> io::Result<u64> {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, is_over) = (listener.local_addr().unwrap(), &AtomicBool::new(false));
    let answer = move |verb: &[u8]| {
        let port = address.port();
        let slots = format!("*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$9\r\n127.0.0.1\r\n:{port}\r\n");
        let reply = match verb {
            b"CLUSTER" => &slots,
            b"SCAN" => "*2\r\n$1\r\n0\r\n*1\r\n$4\r\ncart\r\n",
            b"TYPE" => "+hash\r\n",
            b"HGETALL" => "*4\r\n$1\r\na\r\n$1\r\n1\r\n$1\r\nb\r\n$1\r\n2\r\n",
            b"PEXPIRETIME" => ":-1\r\n",
            b"HPEXPIRETIME" => expiry_times,
            _ => "+OK\r\n",
        };
        reply.to_owned()
    };
    thread::scope(|scope| {
        let streams = listener.incoming().take_while(|_| !is_over.load(Ordering::SeqCst));
        scope.spawn(move || streams.for_each(|stream| serve(stream.unwrap(), answer)));
        let count = backup::save(address, None, &mut Vec::new());
        is_over.store(true, Ordering::SeqCst);
        TcpStream::connect(address).unwrap();
        count
    })
}

#[test]
#[ignore = "slow: several seconds"]
fn a_hash_whose_fields_expire_is_refused_instead_of_losing_their_expiry() {
    let error = save_hash("*2\r\n:-1\r\n:1900000000000\r\n").unwrap_err();
    assert!(error.to_string().contains("\"cart\" has fields that expire"), "{error}");

    // A field that is gone a moment after the hash was read may have expired.
    let error = save_hash("*2\r\n:-1\r\n:-2\r\n").unwrap_err();
    assert!(error.to_string().contains("changes faster"), "{error}");

    assert_eq!(save_hash("*2\r\n:-1\r\n:-1\r\n").unwrap(), 1);
    assert_eq!(save_hash("-ERR unknown command 'HPEXPIRETIME'\r\n").unwrap(), 1);
}
