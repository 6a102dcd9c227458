//! Who may enter: the passwords and the certificate that a member is given.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use sha2::{Digest, Sha256};
use squall_tcp::Security;
use squall_web::{Entry, Pages, Tls};

use super::Door;
use crate::cli::RunArgs;
use crate::exit::Failure;
use crate::out::remark;

/// Minimum bytes of a password: whoever reaches a member can try many.
const PASSWORD_BYTES_MIN: usize = 16;

/// Reads what the flags name.
pub(super) fn entry(args: &RunArgs) -> Result<Entry, Failure> {
    let tls = match (&args.tls_cert, &args.tls_key) {
        (Some(certificate), Some(key)) => Some(
            Tls::read(certificate, key)
                .map_err(|error| Failure::configuration(error.to_string()))?,
        ),
        _ => None,
    };
    let pages = args.announce.as_deref().map(own_origin);
    let Some(path) = &args.passwords else { return Ok(Entry { knows: None, tls, pages }) };
    let lines = passwords(path)?;
    if lines.iter().any(|line| line.len() < PASSWORD_BYTES_MIN) {
        let text = format!("a password needs {PASSWORD_BYTES_MIN} characters or more");
        return Err(Failure::configuration(format!("{}: {text}", path.display())));
    }
    let known: Vec<_> = lines.iter().map(|line| Sha256::digest(line.as_bytes())).collect();
    // How long it takes says nothing about a password but its length.
    let knows = move |said: &[u8]| known.contains(&Sha256::digest(said));
    Ok(Entry { knows: Some(Arc::new(knows)), tls, pages })
}

/// Recognizes the origins of a member that is announced as `HOST:PORT`.
fn own_origin(announced: &str) -> Arc<Pages> {
    let announced = announced.to_owned();
    Arc::new(move |origin| {
        let address = origin.split_once("://").map_or(origin, |(_, address)| address);
        // Browsers and proxies omit the default ports.
        let spellings = [address.to_owned(), format!("{address}:80"), format!("{address}:443")];
        spellings.iter().any(|spelling| spelling.eq_ignore_ascii_case(&announced))
    })
}

/// The passwords in a file, one per line. Blank lines and `#` comments are skipped.
pub(crate) fn passwords(path: &Path) -> Result<Vec<String>, Failure> {
    let wrong = |what: &str| Failure::configuration(format!("{}: {what}", path.display()));
    let text = fs::read_to_string(path).map_err(|error| wrong(&error.to_string()))?;
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
    for (number, line) in (1..).zip(lines.clone()) {
        if line.starts_with('#') && line.len() >= 16 && !line.contains(char::is_whitespace) {
            let file = path.display();
            remark(&format!("squall: {file}:{number} begins with #, so it is not a password"));
        }
    }
    let lines = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
    let lines: Vec<_> = lines.map(str::to_owned).collect();
    if lines.is_empty() {
        Err(wrong(
            "there is no password; write one per line (lines that begin with # are comments)",
        ))
    } else {
        Ok(lines)
    }
}

/// What members show to each other, if they do.
pub(super) fn security(args: &RunArgs) -> Result<Option<Security>, Failure> {
    let Some(authorities) = &args.members_ca else { return Ok(None) };
    let own = args.member_cert.as_ref().zip(args.member_key.as_ref());
    let Some((certificate, key)) = own.or(args.tls_cert.as_ref().zip(args.tls_key.as_ref())) else {
        return Err(Failure::usage("--members-ca needs --member-cert or --tls-cert"));
    };
    let security = Security::read(certificate, key, authorities);
    security.map(Some).map_err(|error| Failure::configuration(error.to_string()))
}

/// Looks whether other machines can reach an address that nothing protects.
pub(super) fn check(
    args: &RunArgs,
    entry: &Entry,
    doors: &[(&Door, SocketAddr)],
    own: SocketAddr,
) -> Result<(), Failure> {
    let mut unguarded = doors.iter().filter(|(door, address)| {
        entry.knows.is_some() && !door.has_passwords && !address.ip().is_loopback()
    });
    if let Some((Door { protocol, .. }, address)) = unguarded.next() {
        return Err(Failure::configuration(format!(
            "{address} would let in everybody: {protocol} knows no passwords. Leave this address \
             out of --listen, or let it be one of this machine"
        )));
    }
    if args.insecure {
        return Ok(());
    }
    let has_both = entry.knows.is_some() && entry.tls.is_some();
    let why = |door: &Door| match door.has_passwords {
        true if has_both => None,
        true => Some("give it --passwords, --tls-cert and --tls-key".to_owned()),
        false => Some(format!("{} knows no passwords", door.protocol)),
    };
    let doors = doors.iter().map(|(door, address)| (*address, why(door)));
    let unsigned = "members do not ask each other for a certificate: give it --members-ca";
    let own = (own, args.members_ca.is_none().then(|| unsigned.to_owned()));
    let open = doors.chain([own]).filter(|(address, _)| !address.ip().is_loopback());
    match open.filter_map(|(address, why)| Some((address, why?))).next() {
        None => Ok(()),
        Some((address, why)) => Err(Failure::configuration(format!(
            "{address} can be reached from other machines: {why}. Say --insecure if it is on a \
             network that others cannot enter"
        ))),
    }
}
