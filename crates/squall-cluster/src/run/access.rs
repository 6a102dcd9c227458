//! Access control: a member's passwords, certificates and file modes.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use rustix::fs::Mode;
use sha2::{Digest, Sha256};
use squall_tcp::TlsConfig;
use squall_web::{AccessControl, OriginFilter, Tls};

use super::Endpoint;
use crate::args::RunArgs;
use squall_terminal::exit::Failure;
use squall_terminal::out::print_stderr;

/// Minimum password length in bytes, since anyone who can reach a member can make many guesses.
const PASSWORD_BYTES_MIN: usize = 16;
/// Minimum key length for HS256 (RFC 7518, section 3.2).
const JWT_SECRET_BYTES_MIN: usize = 32;

/// Loads the TLS certificate named by the flags. `lines` are the passwords.
pub(super) fn load_access_config(
    args: &RunArgs,
    lines: &[String],
) -> Result<AccessControl, Failure> {
    let tls = match (&args.tls_cert, &args.tls_key) {
        (Some(certificate), Some(key)) => Some(
            Tls::read(certificate, key)
                .map_err(|error| Failure::configuration(error.to_string()))?,
        ),
        _ => None,
    };
    let (own, allowed) =
        (args.announce.as_deref().map(same_origin_predicate), args.allow_origin.clone());
    let pages: Option<Arc<OriginFilter>> = Some(Arc::new(move |origin| {
        allowed.iter().any(|it| it == origin) || own.as_ref().is_some_and(|own| own(origin))
    }));
    let Some(path) = &args.passwords else { return Ok(AccessControl { knows: None, tls, pages }) };
    if let Some(index) = lines.iter().position(|line| line.len() < PASSWORD_BYTES_MIN) {
        return Err(Failure::configuration(format!(
            "{}: line {}: passwords must be at least {PASSWORD_BYTES_MIN} characters long",
            path.display(),
            password_line_number(index)
        )));
    }
    let passwords = lines.iter().filter(|line| !is_restriction(line));
    let known: Vec<_> = passwords.map(|line| Sha256::digest(line.as_bytes())).collect();
    // Compare hashes, so that timing reveals nothing about a password except its length.
    let knows = move |password: &[u8]| known.contains(&Sha256::digest(password));
    Ok(AccessControl { knows: Some(Arc::new(knows)), tls, pages })
}

/// Returns whether a line restricts an access key of file storage. Such a line holds no secret, so
/// it is never a password, even in another system that shares the file.
fn is_restriction(line: &str) -> bool {
    let is_rule = |word: &&str| *word == "read-only" || word.starts_with("buckets=");
    let words: Vec<_> = line.split_whitespace().collect();
    matches!(&words[..], ["restrict", _, rules @ ..] if rules.iter().any(is_rule))
}

/// Returns a predicate that accepts the origins of a member announced as `HOST:PORT`.
fn same_origin_predicate(announced: &str) -> Arc<OriginFilter> {
    let announced = announced.to_owned();
    Arc::new(move |origin| {
        let address = origin.split_once("://").map_or(origin, |(_, address)| address);
        // Browsers and proxies omit the default ports.
        let spellings = [address.to_owned(), format!("{address}:80"), format!("{address}:443")];
        spellings.iter().any(|spelling| spelling.eq_ignore_ascii_case(&announced))
    })
}

/// Reads the passwords in a file, one per line. Blank lines and `#` comments are skipped.
pub fn read_passwords(path: &Path) -> Result<Vec<String>, Failure> {
    Ok(read_numbered_lines(path)?.into_iter().map(|(_, line)| line).collect())
}

static PASSWORD_LINE_NUMBERS: OnceLock<Vec<usize>> = OnceLock::new();

/// Reads the `--passwords` of the member that runs in this process.
pub(super) fn read_member_passwords(path: &Path) -> Result<Vec<String>, Failure> {
    let (numbers, lines) = read_numbered_lines(path)?.into_iter().unzip();
    PASSWORD_LINE_NUMBERS.get_or_init(|| numbers);
    Ok(lines)
}

/// Returns the line of the running member's `--passwords` file that holds the entry at `index`.
#[must_use]
pub fn password_line_number(index: usize) -> usize {
    PASSWORD_LINE_NUMBERS.get().and_then(|all| all.get(index).copied()).unwrap_or(index + 1)
}

fn read_numbered_lines(path: &Path) -> Result<Vec<(usize, String)>, Failure> {
    let wrong = |what: &str| Failure::configuration(format!("{}: {what}", path.display()));
    let text = fs::read_to_string(path).map_err(|error| wrong(&error.to_string()))?;
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
    for (number, line) in (1..).zip(lines.clone()) {
        if line.starts_with('#') && line.len() >= 16 && !line.contains(char::is_whitespace) {
            let file = path.display();
            print_stderr(&format!(
                "squall: {file}:{number} starts with #, so it is a comment, not a password"
            ));
        }
    }
    let lines = (1..).zip(lines).filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    let lines: Vec<_> = lines.map(|(number, line)| (number, line.to_owned())).collect();
    if lines.is_empty() {
        Err(wrong("no entries found; write one per line (lines that start with # are comments)"))
    } else {
        Ok(lines)
    }
}

/// Reads the secrets in `--jwt-secrets`, which has the same format as a file of passwords.
pub(super) fn read_jwt_secrets(args: &RunArgs) -> Result<Vec<String>, Failure> {
    let Some(path) = &args.jwt_secrets else { return Ok(Vec::new()) };
    let secrets = read_passwords(path)?;
    if secrets.iter().any(|secret| secret.len() < JWT_SECRET_BYTES_MIN) {
        let text = format!("secrets must be at least {JWT_SECRET_BYTES_MIN} characters long");
        return Err(Failure::configuration(format!("{}: {text}", path.display())));
    }
    Ok(secrets)
}

/// The claims that the flags require of every JSON Web Token.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RequiredClaims {
    /// The value of `--jwt-audience`.
    pub audience: Option<String>,
    /// The value of `--jwt-issuer`.
    pub issuer: Option<String>,
}

static REQUIRED_CLAIMS: OnceLock<RequiredClaims> = OnceLock::new();

impl RequiredClaims {
    /// Returns the claims for the member that runs in this process.
    #[must_use]
    pub fn global() -> Self {
        REQUIRED_CLAIMS.get().cloned().unwrap_or_default()
    }

    pub(super) fn init_global(args: &RunArgs) {
        let (audience, issuer) = (args.jwt_audience.clone(), args.jwt_issuer.clone());
        REQUIRED_CLAIMS.get_or_init(|| Self { audience, issuer });
    }
}

/// Makes the files and directories that this process creates accessible only to their owner.
pub fn make_new_files_private() {
    rustix::process::umask(Mode::RWXG | Mode::RWXO);
}

/// Loads the certificates with which members authenticate each other, if configured.
pub(super) fn load_peer_security(args: &RunArgs) -> Result<Option<TlsConfig>, Failure> {
    let Some(authorities) = &args.members_ca else { return Ok(None) };
    let own = args.member_cert.as_ref().zip(args.member_key.as_ref());
    let Some((certificate, key)) = own.or(args.tls_cert.as_ref().zip(args.tls_key.as_ref())) else {
        return Err(Failure::usage("--members-ca requires --member-cert or --tls-cert"));
    };
    let security = TlsConfig::read(certificate, key, authorities);
    security.map(Some).map_err(|error| Failure::configuration(error.to_string()))
}

/// Rejects unprotected addresses that are reachable from other machines.
pub(super) fn check_exposed_addresses(
    args: &RunArgs,
    entry: &AccessControl,
    endpoints: &[(&Endpoint, SocketAddr)],
    own: SocketAddr,
) -> Result<(), Failure> {
    let mut unguarded = endpoints.iter().filter(|(endpoint, address)| {
        entry.knows.is_some() && !endpoint.has_passwords && !address.ip().is_loopback()
    });
    if let Some((Endpoint { protocol, .. }, address)) = unguarded.next() {
        return Err(Failure::configuration(format!(
            "{address} would be open to anyone, because {protocol} does not support passwords. \
             Remove this address from --listen, or use a loopback address"
        )));
    }
    if entry.knows.is_some() && args.members_ca.is_none() {
        print_stderr(&format!(
            "squall: warning: --passwords does not protect the member port {own}, where anyone can \
             take a backup or add a member; pass --members-ca"
        ));
    }
    if args.insecure {
        return Ok(());
    }
    let has_both = entry.knows.is_some() && entry.tls.is_some();
    let why = |endpoint: &Endpoint| match endpoint.has_passwords {
        true if has_both => None,
        true => Some("pass --passwords, --tls-cert and --tls-key".to_owned()),
        false => Some(format!("{} does not support passwords", endpoint.protocol)),
    };
    let endpoints = endpoints.iter().map(|(endpoint, address)| (*address, why(endpoint)));
    let unsigned = "members do not authenticate each other; pass --members-ca";
    let own = (own, args.members_ca.is_none().then(|| unsigned.to_owned()));
    let open = endpoints.chain([own]).filter(|(address, _)| !address.ip().is_loopback());
    match open.filter_map(|(address, why)| Some((address, why?))).next() {
        None => Ok(()),
        Some((address, why)) => Err(Failure::configuration(format!(
            "{address} is reachable from other machines: {why}. On a trusted network, you can \
             pass --insecure instead"
        ))),
    }
}
