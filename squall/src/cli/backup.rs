//! Arguments of `squall backup` and `squall restore`.

use std::path::PathBuf;

use clap::Args;

pub(super) const EXAMPLES: &str = "\
Examples:
  squall backup monday.resp --at 127.0.0.1:7101      back up a running store
  squall restore monday.resp --at 127.0.0.1:7201     restore into an empty store
  redis-cli -p 6379 --pipe < monday.resp             restore into Redis";

#[derive(Debug, Args)]
pub(crate) struct BackupArgs {
    /// Backup file to create. It must not already exist.
    pub(crate) file: PathBuf,
    #[command(flatten)]
    pub(crate) store: StoreArgs,
}

#[derive(Debug, Args)]
pub(crate) struct RestoreArgs {
    /// Backup file created by `squall backup`.
    pub(crate) file: PathBuf,
    #[command(flatten)]
    pub(crate) store: StoreArgs,
    /// Restore even if the store is not empty. Existing keys with the same names are overwritten.
    #[arg(long)]
    pub(crate) merge: bool,
}

#[derive(Debug, Args)]
pub(crate) struct StoreArgs {
    /// Redis client address (HOST:PORT) of any member of the store.
    #[arg(long, value_name = "ADDR")]
    pub(crate) at: String,
    /// Authenticate with the first password in this file.
    #[arg(long, value_name = "FILE")]
    pub(crate) passwords: Option<PathBuf>,
    /// Require TLS [default: use it if the member requires it].
    #[arg(long)]
    pub(crate) tls: bool,
    /// Require TLS, and trust the certificate authorities in this PEM file [default: SSL_CERT_FILE,
    /// or the system's trust store].
    #[arg(long, value_name = "FILE")]
    pub(crate) tls_ca: Option<PathBuf>,
}
