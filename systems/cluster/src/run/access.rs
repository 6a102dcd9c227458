//! Access control: a member's passwords, certificates and file modes.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::{Arc, OnceLock};

use rustix::fs::Mode;
use sha2::{Digest, Sha256};
use squall_tcp::{Credentials, DataDirectory, Passwords, TlsConfig};
use squall_terminal::files::read_text;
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

    // A key for some buckets opens none of the routes that concern the whole cluster.
    let passwords = passwords_without(lines, is_bucket_rule);
    let known: Vec<_> = passwords.iter().map(|line| Sha256::digest(line.as_bytes())).collect();
    // Compare hashes, so that timing reveals nothing about a password except its length.
    let knows = move |password: &[u8]| known.contains(&Sha256::digest(password));
    Ok(AccessControl { knows: Some(Arc::new(knows)), tls, pages })
}

/// Returns the passwords that open the member port, which excludes all restricted keys.
pub(crate) fn member_port_passwords(lines: &[String]) -> Passwords {
    Passwords::new(&passwords_without(lines, is_rule))
}

/// Returns the passwords among `lines`, without the access keys that have an `is_excluded` rule. A
/// restriction holds no secret, so it is never a password, even in a system that shares the file.
fn passwords_without(lines: &[String], is_excluded: fn(&str) -> bool) -> Vec<&str> {
    let excluded: Vec<_> =
        lines.iter().filter_map(|line| restricted_key(line, is_excluded)).collect();
    let is_password = |line: &&str| {
        let key = line.split_once(':').map(|(key, _)| key.trim());
        restricted_key(line, is_rule).is_none() && key.is_none_or(|key| !excluded.contains(&key))
    };
    lines.iter().map(String::as_str).filter(is_password).collect()
}

/// Returns the access key of file storage that a line restricts, if one of its rules `is_wanted`.
fn restricted_key(line: &str, is_wanted: fn(&str) -> bool) -> Option<&str> {
    let mut words = line.split_whitespace();
    let (first, key) = (words.next()?, words.next()?);
    (first == "restrict" && words.any(is_wanted)).then_some(key)
}

fn is_rule(word: &str) -> bool {
    word == "read-only" || is_bucket_rule(word)
}

fn is_bucket_rule(word: &str) -> bool {
    word.starts_with("buckets=")
}

/// Fails if the member's port requires a password that the member does not have.
pub(super) fn check_passwords_are_given(args: &RunArgs, data: &Path) -> Result<(), Failure> {
    match DataDirectory(data).password_marker() {
        Some(marker) if args.passwords.is_none() => Err(Failure::configuration(format!(
            "the data in {} is protected by passwords; pass --passwords. To run the cluster \
             without them, stop all members, and delete {} and its counterpart on each of them",
            data.display(),
            marker.display()
        ))),
        _ => Ok(()),
    }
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
    let text = read_text(path).map_err(|error| wrong(&error.to_string()))?;
    let lines = text.lines().map(str::trim);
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

/// Returns the means by which members authenticate each other. `lines` are the passwords.
pub(super) fn load_credentials(args: &RunArgs, lines: &[String]) -> Result<Credentials, Failure> {
    let passwords = args.passwords.is_some().then(|| member_port_passwords(lines));
    Ok(Credentials { tls: load_peer_security(args)?, passwords })
}

/// Loads the certificates with which members authenticate each other, if configured.
fn load_peer_security(args: &RunArgs) -> Result<Option<TlsConfig>, Failure> {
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
    // A loopback address is still open to every user and program on the machine.
    let mut unguarded = endpoints.iter().filter(|(endpoint, address)| {
        let is_accepted = address.ip().is_loopback() && args.insecure;
        entry.knows.is_some() && !endpoint.has_passwords && !is_accepted
    });
    if let Some((Endpoint { protocol, .. }, address)) = unguarded.next() {
        return Err(Failure::configuration(format!(
            "{address} would serve data without a password, because {protocol} does not support \
             passwords. Remove this address from --listen, or use a loopback address and pass \
             --insecure"
        )));
    }
    if args.insecure {
        return Ok(());
    }

    // A proxy makes even a loopback address reachable.
    if let Some(address) = args.announce.as_deref().filter(|address| is_public(address))
        && entry.knows.is_none()
    {
        return Err(Failure::configuration(format!(
            "--announce {address}: anyone who can reach that address could read and change all \
             data; pass --passwords. If a proxy authenticates the clients, or the network is \
             trusted, you can pass --insecure instead"
        )));
    }

    let has_both = entry.knows.is_some() && entry.tls.is_some();
    let why = |endpoint: &Endpoint| match endpoint.has_passwords {
        true if has_both => None,
        true => Some("pass --passwords, --tls-cert and --tls-key".to_owned()),
        false => Some(format!("{} does not support passwords", endpoint.protocol)),
    };
    let endpoints = endpoints.iter().map(|(endpoint, address)| (*address, why(endpoint)));
    let unencrypted = "the connections between members are not encrypted; pass --members-ca";
    let own = (own, args.members_ca.is_none().then(|| unencrypted.to_owned()));
    let open = endpoints.chain([own]).filter(|(address, _)| !address.ip().is_loopback());
    match open.filter_map(|(address, why)| Some((address, why?))).next() {
        None => Ok(()),
        Some((address, why)) => Err(Failure::configuration(format!(
            "{address} is reachable from other machines: {why}. On a trusted network, you can \
             pass --insecure instead"
        ))),
    }
}

/// Returns whether `HOST:PORT` may lead other machines to this one. Nothing is resolved, since a
/// name can have another address elsewhere.
fn is_public(address: &str) -> bool {
    /// The top-level domains that RFC 6761 keeps out of the DNS.
    const UNROUTABLE_DOMAINS: [&str; 3] = ["localhost", "example", "invalid"];

    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
    if let Ok(ip) = host.parse::<IpAddr>() {
        return !ip.to_canonical().is_loopback();
    }
    let domain = host.trim_end_matches('.').rsplit('.').next().unwrap_or_default();
    !UNROUTABLE_DOMAINS.iter().any(|reserved| reserved.eq_ignore_ascii_case(domain))
}
