//! Operations on a cluster of any system: membership changes, backups and restores.
//!
//! The commands connect to a member's own port, where a thread serves them through the node's
//! control interface. Changes to the member list go through the log of group 0, which orders them.

mod protocol;

mod changes;
mod server;

mod backup;
mod membership;
mod session;

pub use self::backup::{
    BackupInput, BackupOutput, Provenance, SnapshotSummary, is_snapshot, restore, restore_from,
    save, save_survivors_to, save_to, verify,
};
pub(crate) use self::backup::{check_restore_is_complete, is_marked};
pub(crate) use self::membership::join_cluster;
pub use self::membership::{MEMBER_EXAMPLES, MemberArgs, member};
pub(crate) use self::server::{query_status, serve};
pub use self::session::{ADDRESS_HINT, Session, TlsArgs};
