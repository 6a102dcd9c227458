//! Runs a single member in the test process.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};

use squall_queue::beanstalk::{Beanstalk, Limits};
use squall_queue::node;
use squall_queue::service::QueueService;
use squall_tcp::{Member, Options, Peer};

/// A member that serves beanstalk clients until it is dropped.
pub(crate) struct RunningMember {
    pub(crate) address: SocketAddr,
    data: PathBuf,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl RunningMember {
    pub(crate) fn start(limits: Limits) -> Self {
        let data = tempfile::tempdir().expect("a temporary directory").keep();
        let local_port = "127.0.0.1:0";
        let options = Options {
            members: vec![Peer { name: "n1".to_owned(), address: local_port.to_owned() }],
            me: 0,
            clients: local_port.parse().expect("an address"),
            data: data.clone(),
            recovers: false,
            trace: None,
            fail_sync: None,
            remark: |text| println!("{text}"),
        };
        let make = |recovers| node::<QueueService>(squall_replica::Options::local(recovers));
        let member = Member::open(options, make, Beanstalk::new(limits)).expect("it starts");
        let address = member.clients_address().expect("it has an address");
        let stop = Arc::new(AtomicBool::new(false));
        let (flag, handle) = (Arc::clone(&stop), member.handle());
        let thread = thread::spawn(move || member.run(&flag).expect("it ends well"));
        // Wait until the member is the leader and can serve requests.
        while handle.status().is_some_and(|it| squall_replica::summary(&it.node).is_none()) {}
        Self { address, data, stop, thread: Some(thread) }
    }
}

impl Drop for RunningMember {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        // Wake the member so that it checks the stop flag.
        std::net::TcpStream::connect(self.address).ok();
        if let Some(thread) = self.thread.take() {
            thread.join().ok();
        }
        fs::remove_dir_all(&self.data).ok();
    }
}
