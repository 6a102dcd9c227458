//! `squall backup` and `squall restore`. A backup is a snapshot of any system, or the keys of a
//! store as Redis commands.

use std::fs::{self, File};
use std::io::{self, BufWriter, ErrorKind};
use std::path::Path;

use squall_cluster::operations::{self, ADDRESS_HINT, Session};
use squall_cluster::{make_new_files_private, read_passwords, resolve_address};
use squall_raft_kv::backup::{self, Target};
use squall_terminal::exit::Failure;
use squall_terminal::out::{format_thousands, print_stdout, shell_quote};

use crate::cli::{BackupArgs, RestoreArgs, StoreArgs};
use crate::systems::{RESCUE_READERS, SYSTEMS};

/// Writes the backup under a temporary name, and renames it once it is complete and durable.
pub(crate) fn run_backup(args: &BackupArgs) -> Result<u8, Failure> {
    make_new_files_private();
    let name = args.file.display().to_string();
    let name = shell_quote(&name);
    if args.file.exists() {
        return Err(Failure::cannot_create(format!(
            "{name} already exists; choose a new file name"
        )));
    }
    let mut part = args.file.clone().into_os_string();
    part.push(".part");
    let part = Path::new(&part);
    let (contents, flags) =
        write_backup(args, part).inspect_err(|_| drop(fs::remove_file(part)))?;
    let failed = |error: io::Error| Failure::cannot_create(format!("{name}: {error}"));
    fs::rename(part, &args.file).map_err(failed)?;
    // The rename is durable only once the directory has been synced.
    let directory = args.file.parent().filter(|parent| !parent.as_os_str().is_empty());
    File::open(directory.unwrap_or(Path::new("."))).and_then(|it| it.sync_all()).map_err(failed)?;
    print_stdout(&format!(
        "{name} contains {contents}.\nTo restore it: squall restore {name} {flags}"
    ))
    .map(|()| 0)
}

/// Writes the kind of backup that the source provides. Returns a description of its contents, and
/// the flags that restore it.
fn write_backup(args: &BackupArgs, path: &Path) -> Result<(String, &'static str), Failure> {
    let (at, StoreArgs { passwords, tls, tls_ca }) =
        (args.at.as_deref().unwrap_or_default(), &args.store);
    let (system, bytes) = match (&args.data[..], args.members_tls.load()?) {
        (data @ [_, ..], _) => {
            operations::save_survivors(SYSTEMS, RESCUE_READERS, data, args.skip_lost, path)?
        }
        ([], security @ Some(_)) => {
            operations::save(SYSTEMS, Session::connect(at, security)?, path)?
        }
        _ if passwords.is_some() || *tls || tls_ca.is_some() => {
            return export_store(args, at, path);
        }
        _ => match Session::open(at, None) {
            Ok(session) => operations::save(SYSTEMS, session, path)?,
            Err(_) => return export_store(args, at, path),
        },
    };
    Ok((format!("a snapshot of {system} ({} bytes)", format_thousands(bytes)), "--data DIR"))
}

fn export_store(
    args: &BackupArgs,
    at: &str,
    path: &Path,
) -> Result<(String, &'static str), Failure> {
    let mut store = connect(at, &args.store)?;
    let failed = |error| Failure::cannot_create(format!("{}: {error}", args.file.display()));
    let mut out = BufWriter::new(File::create(path).map_err(failed)?);
    let count = store.save(&mut out).map_err(|error| {
        if error.kind() == ErrorKind::Unsupported {
            return Failure::data(format!("cannot back up {at}: {error}"));
        }
        let hint = format!(
            "If the server needs a password, pass --passwords FILE. If this is not a Redis port, \
             {ADDRESS_HINT}"
        );
        Failure::input_output(format!("cannot back up {at}: {error}\n{hint}"))
    })?;
    out.get_ref().sync_all().map_err(failed)?;
    Ok((format_key_count(count), "--at HOST:PORT"))
}

fn format_key_count(count: u64) -> String {
    format!("{} key{}", format_thousands(count), if count == 1 { "" } else { "s" })
}

/// Validates the whole file, and then restores it.
pub(crate) fn run_restore(args: &RestoreArgs) -> Result<u8, Failure> {
    make_new_files_private();
    let name = args.file.display().to_string();
    let name = shell_quote(&name);
    if operations::is_snapshot(&args.file) {
        if args.at.is_some() {
            return Err(Failure::usage(format!(
                "{name} is a snapshot, which is restored into a new cluster: replace --at with \
                 --data DIR"
            )));
        }
        let members = (&args.members[..], args.me.as_deref());
        let text = operations::restore(SYSTEMS, &args.file, args.data.as_deref(), members)?;
        return print_stdout(&text).map(|()| 0);
    }
    let mut file =
        File::open(&args.file).map_err(|error| Failure::no_input(format!("{name}: {error}")))?;
    backup::check(&mut file).map_err(|error| match error.kind() {
        ErrorKind::InvalidData => Failure::data(format!("{name}: {error}")),
        _ => Failure::input_output(format!("{name}: {error}")),
    })?;
    let at = args.at.as_deref().ok_or_else(|| {
        Failure::usage(format!("{name} holds Redis commands; send them to a store with --at ADDR"))
    })?;
    let mut store = connect(at, &args.store)?;
    let known = store.count().map_err(|error| Failure::input_output(format!("{at}: {error}")))?;
    if known > 0 && !args.merge {
        return Err(Failure::usage(format!(
            "{at} already has {}. Restore into an empty store, or pass --merge to overwrite the \
             keys that are in the backup",
            format_key_count(known.unsigned_abs())
        )));
    }
    let count = store.load(&mut file).map_err(|error| {
        let advice = match error.kind() {
            ErrorKind::Unsupported => "nothing was restored",
            _ => "the restore is incomplete; to finish it, run it again with --merge",
        };
        Failure::input_output(format!("{at}: {error}\n{advice}"))
    })?;
    print_stdout(&format!(
        "{} {} restored.",
        format_key_count(count),
        if count == 1 { "was" } else { "were" }
    ))
    .map(|()| 0)
}

/// Returns a client for the store named by the flags. Uses TLS if a flag requests it or the member
/// requires it.
fn connect(at: &str, args: &StoreArgs) -> Result<Target, Failure> {
    let passwords = args.passwords.as_deref().map(read_passwords).transpose()?;
    let password = passwords.and_then(|all| all.into_iter().next());
    let address = resolve_address(at)?;
    // Verify the certificate against the host name as typed, not the resolved address.
    let host = at.rsplit_once(':').map(|(host, _)| host.trim_matches(['[', ']']).to_owned());
    let host = host.filter(|host| !host.is_empty()).unwrap_or_else(|| address.ip().to_string());
    let store = Target::new(&host, address.port(), password.as_deref().map(str::as_bytes));
    let unreachable = |error| Failure::input_output(format!("{at}: {error}"));
    if !args.tls && args.tls_ca.is_none() && !store.requires_tls().map_err(unreachable)? {
        return Ok(store);
    }
    store.with_tls(args.tls_ca.as_deref()).map_err(|error| match &args.tls_ca {
        Some(path) => Failure::configuration(format!("--tls-ca {}: {error}", path.display())),
        None => Failure::configuration(format!(
            "TLS: {error}; specify a CA certificate with --tls-ca FILE"
        )),
    })
}
