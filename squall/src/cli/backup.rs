//! Arguments of `squall backup` and `squall restore`.

use std::path::PathBuf;

use clap::Args;
use squall_cluster::operations::TlsArgs;

pub(super) const EXAMPLES: &str = "\
Examples:
  squall backup monday.backup --at 127.0.0.1:13000   snapshot a running system
  squall backup rescue.backup --data queue/n1        snapshot a stopped member
  squall backup monday.backup --verify               check an existing backup
  squall restore monday.backup --data restored       create a cluster's files
  squall backup monday.resp --at 127.0.0.1:7001      export keys as commands
  squall restore monday.resp --at 127.0.0.1:7501     import them into a store
  redis-cli -p 6379 --pipe < monday.resp             import them into Redis";

#[derive(Debug, Args)]
pub(crate) struct BackupArgs {
    /// Backup file to create. It must not already exist, except with --replace or --verify.
    pub(crate) file: PathBuf,
    /// Address (HOST:PORT) of any member, as in --members. With a Redis client address instead, the
    /// keys are exported as Redis commands.
    #[arg(long, value_name = "ADDR", required_unless_present_any = ["data", "verify"])]
    pub(crate) at: Option<String>,
    /// Read the data directory of a stopped member, such as queue/n1; repeat the flag for each
    /// surviving member. No majority is needed, but the backup lacks any write that none of these
    /// members received.
    #[arg(long, value_name = "DIR", conflicts_with = "at")]
    pub(crate) data: Vec<PathBuf>,
    /// With --data, skip data that cannot be recovered: files with too few surviving shards, and
    /// slot groups with no surviving replica. A damaged log is read up to its first damaged record.
    #[arg(long, requires = "data", conflicts_with = "at")]
    pub(crate) skip_lost: bool,
    /// Replace an older backup of the same cluster in FILE, once the new one has been synced and
    /// read back.
    #[arg(long)]
    pub(crate) replace: bool,
    /// Check that the existing backup in FILE is complete and undamaged, and write nothing.
    #[arg(long, conflicts_with_all = ["at", "data", "skip_lost", "replace", "allow_incomplete"])]
    pub(crate) verify: bool,
    /// Export from a Redis server that may lack keys, such as a replica without a link to its
    /// primary, or a cluster that is migrating slots.
    #[arg(long, conflicts_with = "data", help_heading = "Redis commands")]
    pub(crate) allow_incomplete: bool,
    #[command(flatten)]
    pub(crate) members_tls: TlsArgs,
    #[command(flatten)]
    pub(crate) store: StoreArgs,
}

#[derive(Debug, Args)]
pub(crate) struct RestoreArgs {
    /// Backup file created by `squall backup`. It may be a pipe, such as /dev/stdin.
    pub(crate) file: PathBuf,
    /// Data directory of the new cluster, as for `squall run` [default: the system's name].
    #[arg(long, value_name = "DIR", conflicts_with = "at")]
    pub(crate) data: Option<PathBuf>,
    /// Comma-separated names of the new cluster's members.
    #[arg(long, value_name = "LIST", value_delimiter = ',', conflicts_with = "at")]
    #[arg(default_value = "n1,n2,n3")]
    pub(crate) members: Vec<String>,
    /// Restore only this member's directory.
    #[arg(long, value_name = "NAME", conflicts_with = "at")]
    pub(crate) me: Option<String>,
    /// Import the keys through this Redis client address (HOST:PORT).
    #[arg(long, value_name = "ADDR", help_heading = "Redis commands")]
    pub(crate) at: Option<String>,
    /// Import even if the store is not empty. Existing keys with the same names are overwritten.
    #[arg(long, requires = "at", help_heading = "Redis commands")]
    pub(crate) merge: bool,
    #[command(flatten)]
    pub(crate) store: StoreArgs,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "Redis commands")]
pub(crate) struct StoreArgs {
    /// Authenticate with a password from this file. A Redis port gets the first one.
    #[arg(long, value_name = "FILE", help_heading = None)]
    pub(crate) passwords: Option<PathBuf>,
    /// Require TLS [default: use it if the member requires it].
    #[arg(long)]
    pub(crate) tls: bool,
    /// Require TLS, and trust the certificate authorities in this PEM file [default: SSL_CERT_FILE,
    /// or the system's trust store].
    #[arg(long, value_name = "FILE")]
    pub(crate) tls_ca: Option<PathBuf>,
}
