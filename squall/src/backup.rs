//! `squall backup` and `squall restore`: copy all keys of a running store to and from a file.

use std::fs::{self, File};
use std::io::{self, BufWriter, ErrorKind};
use std::path::Path;

use squall_raft_kv::backup::{self, Target};

use crate::cli::{BackupArgs, RestoreArgs, StoreArgs};
use squall_cluster::{address, passwords};
use squall_terminal::exit::Failure;
use squall_terminal::out::{grouped, say, shell_word};

/// Writes the backup under a temporary name, and renames it once it is complete and durable.
pub(crate) fn save(args: &BackupArgs) -> Result<u8, Failure> {
    let name = args.file.display().to_string();
    let name = shell_word(&name);
    if args.file.exists() {
        return Err(Failure::cannot_create(format!(
            "{name} already exists; choose a new file name"
        )));
    }
    let mut store = connect(&args.store)?;
    let mut part = args.file.clone().into_os_string();
    part.push(".part");
    let part = Path::new(&part);
    let failed = |error: io::Error| Failure::cannot_create(format!("{name}: {error}"));
    let mut out = BufWriter::new(File::create(part).map_err(failed)?);
    let count = store.save(&mut out).map_err(|error| {
        fs::remove_file(part).ok();
        Failure::input_output(format!("cannot back up {}: {error}", args.store.at))
    })?;
    out.get_ref().sync_all().map_err(failed)?;
    fs::rename(part, &args.file).map_err(failed)?;
    // The rename is durable only once the directory has been synced.
    let directory = args.file.parent().filter(|parent| !parent.as_os_str().is_empty());
    File::open(directory.unwrap_or(Path::new("."))).and_then(|it| it.sync_all()).map_err(failed)?;
    let restore = format!("To restore it: squall restore {name} --at HOST:PORT");
    say(&format!("{name} contains {}.\n{restore}", keys(count))).map(|()| 0)
}

fn keys(count: u64) -> String {
    format!("{} key{}", grouped(count), if count == 1 { "" } else { "s" })
}

/// Validates the whole file, and then restores it.
pub(crate) fn restore(args: &RestoreArgs) -> Result<u8, Failure> {
    let (name, at) = (args.file.display().to_string(), &args.store.at);
    let name = shell_word(&name);
    let mut file =
        File::open(&args.file).map_err(|error| Failure::no_input(format!("{name}: {error}")))?;
    backup::check(&mut file).map_err(|error| match error.kind() {
        ErrorKind::InvalidData => Failure::data(format!("{name}: {error}")),
        _ => Failure::input_output(format!("{name}: {error}")),
    })?;
    let mut store = connect(&args.store)?;
    let known = store.count().map_err(|error| Failure::input_output(format!("{at}: {error}")))?;
    if known > 0 && !args.merge {
        return Err(Failure::usage(format!(
            "{at} already has {}. Restore into an empty store, or pass --merge to overwrite the \
             keys that are in the backup",
            keys(known.unsigned_abs())
        )));
    }
    let count = store.load(&mut file).map_err(|error| {
        let advice = "the restore is incomplete; to finish it, run it again with --merge";
        Failure::input_output(format!("{at}: {error}\n{advice}"))
    })?;
    say(&format!("{} {} restored.", keys(count), if count == 1 { "was" } else { "were" }))
        .map(|()| 0)
}

/// Returns a client for the store named by the flags. Uses TLS if a flag requests it or the member
/// requires it.
fn connect(args: &StoreArgs) -> Result<Target, Failure> {
    let passwords = args.passwords.as_deref().map(passwords).transpose()?;
    let password = passwords.and_then(|all| all.into_iter().next());
    let address = address(&args.at)?;
    // Verify the certificate against the host name as typed, not the resolved address.
    let host = args.at.rsplit_once(':').map(|(host, _)| host.trim_matches(['[', ']']).to_owned());
    let host = host.filter(|host| !host.is_empty()).unwrap_or_else(|| address.ip().to_string());
    let store = Target::new(&host, address.port(), password.as_deref().map(str::as_bytes));
    let unreachable = |error| Failure::input_output(format!("{}: {error}", args.at));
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
