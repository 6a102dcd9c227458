//! The access keys in `--passwords`.
//!
//! A line is either `ACCESS_KEY:SECRET`, or `restrict ACCESS_KEY [read-only] [buckets=A,B]`. A
//! secret may contain any character, so restrictions need a line of their own. That line has no
//! colon, so a version without restrictions refuses to start instead of granting full access.

use std::collections::{BTreeMap, BTreeSet};

use squall_cluster::Failure;

use super::access::{FULL_ACCESS, Grant};
use super::buckets::is_valid_name;

const SECRET_BYTES_MIN: usize = 16;

pub(super) struct AccessKey {
    pub(super) secret: String,
    pub(super) grant: Grant,
}

/// Errors never quote a line, because it may be a mistyped secret.
fn invalid_keys_error(why: &str) -> Failure {
    Failure::configuration(format!("--passwords: {why}"))
}

fn invalid_line_error() -> Failure {
    invalid_keys_error(&format!(
        "each line must be ACCESS_KEY:SECRET, with a secret of at least {SECRET_BYTES_MIN} \
         characters, or restrict ACCESS_KEY [read-only] [buckets=NAME,NAME]"
    ))
}

pub(super) fn parse_keys(lines: &[String]) -> Result<BTreeMap<String, AccessKey>, Failure> {
    let mut keys = BTreeMap::new();
    for (name, secret) in lines.iter().filter_map(|line| line.split_once(':')) {
        let (name, secret) = (name.trim(), secret.trim().to_owned());
        if name.is_empty() || secret.len() < SECRET_BYTES_MIN {
            return Err(invalid_line_error());
        }
        keys.insert(name.to_owned(), AccessKey { secret, grant: FULL_ACCESS.clone() });
    }
    let mut restricted = BTreeSet::new();
    for line in lines {
        let words: Vec<_> = line.split_whitespace().collect();
        match (&words[..], line.contains(':')) {
            // Taking this line for a key would leave the intended one unrestricted.
            (["restrict", name, ..], true) if keys.contains_key(name.trim_end_matches(':')) => {
                return Err(invalid_keys_error(&format!(
                    "the line that restricts {name} contains a colon"
                )));
            }
            (_, true) => {}
            (["restrict", name, restrictions @ ..], false) if !restrictions.is_empty() => {
                let key = keys.get_mut(*name);
                let key =
                    key.ok_or_else(|| invalid_keys_error(&format!("{name} is not an access key")))?;
                if !restricted.insert(*name) {
                    return Err(invalid_keys_error(&format!("{name} is restricted twice")));
                }
                key.grant = parse_grant(restrictions)?;
            }
            _ => return Err(invalid_line_error()),
        }
    }
    Ok(keys)
}

fn parse_grant(restrictions: &[&str]) -> Result<Grant, Failure> {
    let mut grant = FULL_ACCESS.clone();
    for restriction in restrictions {
        match restriction.split_once('=') {
            None if *restriction == "read-only" => grant.may_write = false,
            Some(("buckets", names)) if grant.buckets.is_none() => {
                if let Some(name) = names.split(',').find(|name| !is_valid_name(name)) {
                    return Err(invalid_keys_error(&format!(
                        "{name:?} is not a valid bucket name"
                    )));
                }
                grant.buckets = Some(names.split(',').map(str::to_owned).collect());
            }
            _ => return Err(invalid_line_error()),
        }
    }
    Ok(grant)
}
