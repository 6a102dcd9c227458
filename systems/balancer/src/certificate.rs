//! The TLS certificate, which is reloaded when its files change.

use std::path::PathBuf;
use std::time::Duration;
use std::{fs, thread};

use squall_cluster::Failure;
use squall_cluster::out::print_stderr;
use squall_web::Tls;
use tokio::sync::watch;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The latest valid certificate.
pub(crate) type Certificate = watch::Receiver<Tls>;

/// Loads a certificate and its key, and starts a thread that watches both files.
pub(crate) fn load_and_watch([chain, key]: [PathBuf; 2]) -> Result<Certificate, Failure> {
    // Comparing the contents also notices a replaced link, and a copy that kept an old time.
    let read_files = |chain: &PathBuf, key: &PathBuf| [chain, key].map(|it| fs::read(it).ok());
    let mut seen = read_files(&chain, &key);
    let tls = Tls::read(&chain, &key).map_err(|error| Failure::configuration(error.to_string()))?;
    let (sender, receiver) = watch::channel(tls);
    thread::spawn(move || {
        while !sender.is_closed() {
            thread::sleep(POLL_INTERVAL);
            let current = read_files(&chain, &key);
            // A file is also unreadable while the process has no free descriptor.
            if current == seen || current.contains(&None) {
                continue;
            }
            seen = current;
            match Tls::read(&chain, &key) {
                Ok(tls) => {
                    sender.send_replace(tls);
                    print_stderr(&format!("Reloaded the certificate {}.", chain.display()));
                }
                Err(error) => print_stderr(&format!("Keeping the old certificate: {error}.")),
            }
        }
    });
    Ok(receiver)
}
