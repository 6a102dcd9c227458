//! `squall backup` and `squall restore`. A backup is a snapshot of any system, or the keys of a
//! store as Redis commands.

use std::fs::File;
use std::io::{self, BufWriter, ErrorKind, Read, Seek};
use std::path::Path;

use squall_cluster::operations::{
    self, ADDRESS_HINT, BackupInput, BackupOutput, Provenance, Session,
};
use squall_cluster::{make_new_files_private, read_passwords, resolve_address};
use squall_raft_kv::backup::{self, Target};
use squall_terminal::exit::Failure;
use squall_terminal::out::{format_thousands, pluralize, print_stderr, print_stdout, quote_path};

use crate::cli::{BackupArgs, RestoreArgs, StoreArgs};
use crate::systems::{CONTENT_CHECKERS, RESCUE_READERS, SYSTEMS};

/// The contents of a new backup.
enum Contents {
    Snapshot { system: &'static str, bytes: u64 },
    Keys(u64),
}

/// Writes the backup under a temporary name, and renames it once it is durable and has been read
/// back.
pub(crate) fn run_backup(args: &BackupArgs) -> Result<u8, Failure> {
    if args.verify {
        return run_verify(&args.file);
    }
    make_new_files_private();
    let name = quote_path(&args.file);
    let unwritable = |error| Failure::cannot_create(format!("{name}: {error}"));

    check_destination(args)?;
    let output = BackupOutput::create(&args.file).map_err(unwritable)?;
    let contents = write_backup(args, &output)?;
    read_back(output.sync_and_rewind().map_err(unwritable)?, &contents).map_err(|error| {
        let text = format!("{name} was not written, because reading it back failed: {error}");
        Failure::input_output(text)
    })?;

    // The destination may have appeared while the backup was being written.
    check_destination(args)?;
    if args.file.exists() {
        check_same_source(&args.file, output.file())?;
    }
    output.publish(args.replace).map_err(unwritable)?;
    BackupOutput::sync_name(&args.file).map_err(|error| {
        let text = format!("{name} was written, but may not survive a power failure: {error}");
        Failure::input_output(text)
    })?;

    let (contents, flags) = match contents {
        Contents::Snapshot { system, bytes } => {
            (format!("a snapshot of {system} ({} bytes)", format_thousands(bytes)), "--data DIR")
        }
        Contents::Keys(count) => (pluralize(count, "key"), "--at HOST:PORT"),
    };
    print_stdout(&format!(
        "{name} contains {contents}.\nTo restore it: squall restore {name} {flags}"
    ))
    .map(|()| 0)
}

/// Fails if the destination exists, unless it is a backup that may be replaced. No input of this
/// command is a backup, so none is ever replaced.
fn check_destination(args: &BackupArgs) -> Result<(), Failure> {
    let Ok(metadata) = args.file.symlink_metadata() else { return Ok(()) };
    let is_export =
        || File::open(&args.file).and_then(|mut file| backup::has_end_marker(&mut file));
    let problem = if !metadata.is_file() {
        "already exists, and is not a regular file; choose a new file name"
    } else if !operations::is_snapshot(&args.file) && !is_export().unwrap_or(false) {
        "already exists, and is not recognizable as a backup; choose a new file name"
    } else if !args.replace {
        "already exists; choose a new file name, or pass --replace"
    } else {
        return Ok(());
    };
    Err(Failure::cannot_create(format!("{} {problem}", quote_path(&args.file))))
}

/// Fails unless the backup at `path` comes from the same cluster as the `new` one.
fn check_same_source(path: &Path, new: &File) -> Result<(), Failure> {
    let new = read_provenance(new)?;
    let conflict = match File::open(path).and_then(|older| read_provenance(&older)) {
        Ok(older) => older.conflict_with(&new),
        Err(error) => Some(format!("cannot be attributed to a cluster: {error}")),
    };
    let Some(conflict) = conflict else { return Ok(()) };
    Err(Failure::cannot_create(format!(
        "{} was not replaced, because it {conflict}.\nCheck that you are backing up the right \
         cluster. If so, choose a new file name, or move that file aside.",
        quote_path(path)
    )))
}

fn read_provenance(mut file: &File) -> io::Result<Provenance> {
    // A snapshot may end with a stored export, so its own format is tried first.
    file.rewind()?;
    Provenance::of_snapshot(&mut file).or_else(|error| match backup::read_end_marker(&mut file)? {
        Some(end) => Ok(Provenance::of_export(end.cluster, end.keys)),
        None => Err(error),
    })
}

/// Writes the kind of backup that the source provides.
fn write_backup(args: &BackupArgs, output: &BackupOutput) -> Result<Contents, Failure> {
    let (at, StoreArgs { passwords, tls, tls_ca }) =
        (args.at.as_deref().unwrap_or_default(), &args.store);
    if !args.data.is_empty() {
        let (system, bytes) = operations::save_survivors_to(
            SYSTEMS,
            RESCUE_READERS,
            &args.data,
            args.skip_lost,
            output,
        )?;
        return Ok(Contents::Snapshot { system, bytes });
    }

    // Each kind of port has its own flags for TLS. Without any, the member port is tried first.
    let credentials = args.members_tls.load_with_passwords(passwords.as_deref())?;
    let session = match credentials.tls {
        Some(_) => Session::connect(at, credentials)?,
        None if *tls || tls_ca.is_some() => return export_store(args, at, output),
        None => match Session::open(at, credentials) {
            Ok(session) => session,
            Err(error) if error.kind() == ErrorKind::PermissionDenied => {
                return Err(Session::connect_failure(at, &error));
            }
            Err(_) => return export_store(args, at, output),
        },
    };
    let (system, bytes) = operations::save_to(SYSTEMS, session, output)?;
    Ok(Contents::Snapshot { system, bytes })
}

fn export_store(args: &BackupArgs, at: &str, output: &BackupOutput) -> Result<Contents, Failure> {
    let mut store = connect(at, &args.store)?;
    let mut out = BufWriter::new(output.file());
    let saved = if args.allow_incomplete {
        store.save_incomplete(&mut out)
    } else {
        store.save(&mut out).map(|count| (count, Vec::new()))
    };

    let (count, problems) = saved.map_err(|error| match error.kind() {
        ErrorKind::Unsupported => Failure::data(format!("cannot back up {at}: {error}")),
        ErrorKind::ResourceBusy => Failure::environment(format!(
            "the backup could lack keys: {error}\nTo export the keys that are there anyway, pass \
             --allow-incomplete."
        )),
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded | ErrorKind::FileTooLarge => {
            Failure::cannot_create(format!("{}: {error}", quote_path(&args.file)))
        }
        _ => Failure::input_output(format!(
            "cannot back up {at}: {error}\nIf the server needs a password, pass --passwords FILE. \
             If this is not a Redis port, {ADDRESS_HINT}"
        )),
    })?;
    for problem in problems {
        print_stderr(&format!("warning: the backup may lack keys: {problem}"));
    }
    Ok(Contents::Keys(count))
}

/// Checks a new backup as a restore would.
fn read_back(mut file: &File, contents: &Contents) -> io::Result<()> {
    match *contents {
        Contents::Snapshot { .. } => {
            operations::verify(SYSTEMS, CONTENT_CHECKERS, &mut file).map(drop)
        }
        Contents::Keys(_) => backup::verify(&mut file).map(drop),
    }
}

/// Reads a whole backup, and describes it.
fn run_verify(path: &Path) -> Result<u8, Failure> {
    let input = BackupInput::open(path)?;
    let describe = if input.is_snapshot() { describe_snapshot } else { describe_export };
    let text =
        describe(&mut input.into_stream()).map_err(|error| BackupInput::failure(path, &error))?;
    print_stdout(&format!("{} {text}", quote_path(path))).map(|()| 0)
}

fn describe_snapshot(file: &mut dyn Read) -> io::Result<String> {
    let summary = operations::verify(SYSTEMS, CONTENT_CHECKERS, file)?;
    Ok(format!("is intact: a snapshot of {}, taken at {}.", summary.system, summary.taken))
}

fn describe_export(file: &mut dyn Read) -> io::Result<String> {
    let summary = backup::verify(file)?;
    let keys = pluralize(summary.keys, "key");
    Ok(if summary.has_checksum {
        format!("is intact: {keys} as Redis commands.")
    } else {
        format!(
            "is well-formed: {keys} as Redis commands.\nIt has no checksum, so damage within a \
             name or a value cannot be detected."
        )
    })
}

/// Restores a snapshot into a new cluster, or validates an export and then imports it.
pub(crate) fn run_restore(args: &RestoreArgs) -> Result<u8, Failure> {
    make_new_files_private();
    let name = quote_path(&args.file);
    let input = BackupInput::open(&args.file)?;
    if input.is_snapshot() {
        if args.at.is_some() {
            return Err(Failure::usage(format!(
                "{name} is a snapshot, which is restored into a new cluster: replace --at with \
                 --data DIR"
            )));
        }
        let (data, me) = (args.data.as_deref(), args.me.as_deref());
        let text = operations::restore_from(SYSTEMS, input, data, &args.members, me)?;
        return print_stdout(&text).map(|()| 0);
    }

    let scratch = std::env::temp_dir();
    let mut file = input.into_file(&scratch).map_err(|error| {
        Failure::input_output(format!("cannot copy {name} to {}: {error}", quote_path(&scratch)))
    })?;
    backup::check(&mut file).map_err(|error| BackupInput::failure(&args.file, &error))?;
    let at = args.at.as_deref().ok_or_else(|| {
        Failure::usage(format!("{name} holds Redis commands; send them to a store with --at ADDR"))
    })?;
    let mut store = connect(at, &args.store)?;
    let known = store.count().map_err(|error| Failure::input_output(format!("{at}: {error}")))?;
    if known > 0 && !args.merge {
        return Err(Failure::usage(format!(
            "{at} already has {}. Restore into an empty store, or pass --merge to overwrite the \
             keys that are in the backup",
            pluralize(known.unsigned_abs(), "key")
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
        pluralize(count, "key"),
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
