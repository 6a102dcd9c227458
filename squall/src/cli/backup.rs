//! `squall backup` and `squall restore`.

use std::path::PathBuf;

use clap::Args;

pub(super) const EXAMPLES: &str = "\
Examples:
  squall backup monday.resp --at 127.0.0.1:7101      all keys of a running store
  squall restore monday.resp --at 127.0.0.1:7201     into an empty one
  redis-cli -p 6379 --pipe < monday.resp             or into Redis";

#[derive(Debug, Args)]
pub(crate) struct BackupArgs {
    /// The file to write. It must not exist.
    pub(crate) file: PathBuf,
    #[command(flatten)]
    pub(crate) store: StoreArgs,
}

#[derive(Debug, Args)]
pub(crate) struct RestoreArgs {
    /// What `squall backup` has written.
    pub(crate) file: PathBuf,
    #[command(flatten)]
    pub(crate) store: StoreArgs,
    /// Restore although there are keys. Those of the same names are replaced.
    #[arg(long)]
    pub(crate) merge: bool,
}

#[derive(Debug, Args)]
pub(crate) struct StoreArgs {
    /// Any member of the store, where Redis clients reach it: HOST:PORT.
    #[arg(long, value_name = "ADDR")]
    pub(crate) at: String,
    /// Authenticate with the first password in this file.
    #[arg(long, value_name = "FILE")]
    pub(crate) passwords: Option<PathBuf>,
    /// Require TLS [default: use it if the member requires it].
    #[arg(long)]
    pub(crate) tls: bool,
    /// Require TLS, and trust the authorities in this PEM file [default: SSL_CERT_FILE, or those of
    /// the system].
    #[arg(long, value_name = "FILE")]
    pub(crate) tls_ca: Option<PathBuf>,
}
