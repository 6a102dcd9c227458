//! The access keys in `--passwords`.
//!
//! A line is either `ACCESS_KEY:SECRET`, or `restrict ACCESS_KEY [read-only] [buckets=A,B]`. A
//! secret may contain any character, so restrictions need a line of their own. That line has no
//! colon, so a version without restrictions refuses to start instead of granting full access.

use std::collections::{BTreeMap, BTreeSet};

use squall_cluster::{Failure, password_line_number};

use super::access::{FULL_ACCESS, Grant};
use super::buckets::is_valid_name;

const SECRET_BYTES_MIN: usize = 16;

pub(super) struct AccessKey {
    pub(super) secret: String,
    pub(super) grant: Grant,
}

pub(super) fn parse_keys(lines: &[String]) -> Result<BTreeMap<String, AccessKey>, Failure> {
    // Errors never quote a line, because it may be a mistyped secret.
    let error_at = |index: usize, why: String| {
        Failure::configuration(format!("--passwords: line {}: {why}", password_line_number(index)))
    };
    let (mut keys, mut restricted) = (BTreeMap::new(), BTreeSet::new());
    let pairs = lines.iter().enumerate().filter_map(|(at, line)| Some((at, line.split_once(':')?)));
    let names: BTreeSet<_> = pairs.clone().map(|(_, (name, _))| name.trim()).collect();
    for (index, (name, secret)) in pairs {
        if resembles_restriction(name.trim(), secret.trim(), &names) {
            let why = "a restriction has no colon, and the name of an access key has no spaces";
            return Err(error_at(index, why.to_owned()));
        }
        add_key(&mut keys, name.trim(), secret.trim()).map_err(|why| error_at(index, why))?;
    }
    for (index, line) in lines.iter().enumerate().filter(|(_, line)| !line.contains(':')) {
        let (name, grant) = parse_restriction(line).map_err(|why| error_at(index, why))?;
        let unknown = || error_at(index, format!("{name} is not an access key"));
        keys.get_mut(name).ok_or_else(unknown)?.grant = grant;
        if !restricted.insert(name) {
            return Err(error_at(index, format!("{name} is restricted twice")));
        }
    }
    Ok(keys)
}

fn expected_syntax() -> String {
    format!(
        "expected ACCESS_KEY:SECRET, with a secret of at least {SECRET_BYTES_MIN} characters, or \
         restrict ACCESS_KEY [read-only] [buckets=NAME,NAME]"
    )
}

fn add_key(keys: &mut BTreeMap<String, AccessKey>, name: &str, secret: &str) -> Result<(), String> {
    if name.is_empty() || secret.len() < SECRET_BYTES_MIN {
        return Err(expected_syntax());
    }
    let key = AccessKey { secret: secret.to_owned(), grant: FULL_ACCESS.clone() };
    match keys.insert(name.to_owned(), key) {
        Some(earlier) if earlier.secret != secret => Err(format!("{name} already has a secret")),
        _ => Ok(()),
    }
}

/// Taking such a line for a key would leave the intended key unrestricted, and create another whose
/// secret can be guessed. The words of a rule are otherwise allowed in a secret.
fn resembles_restriction(name: &str, secret: &str, names: &BTreeSet<&str>) -> bool {
    let is_rule = |word: &&str| *word == "read-only" || word.starts_with("buckets=");
    let words: Vec<_> = secret.split([' ', '\t', ':']).filter(|it| !it.is_empty()).collect();
    name.contains(char::is_whitespace)
        || name.eq_ignore_ascii_case("restrict") && words.len() > 1
        || !words.is_empty() && words.iter().all(is_rule)
        || words.windows(2).any(|pair| names.contains(pair[0]) && is_rule(&pair[1]))
}

fn parse_restriction(line: &str) -> Result<(&str, Grant), String> {
    let words: Vec<_> = line.split_whitespace().collect();
    let ["restrict", name, rules @ ..] = &words[..] else { return Err(expected_syntax()) };
    let mut grant = FULL_ACCESS.clone();
    for rule in rules {
        match rule.split_once('=') {
            None if *rule == "read-only" => grant.may_write = false,
            Some(("buckets", names)) if grant.buckets.is_none() => {
                if let Some(name) = names.split(',').find(|name| !is_valid_name(name)) {
                    return Err(format!("{name:?} is not a valid bucket name"));
                }
                grant.buckets = Some(names.split(',').map(str::to_owned).collect());
            }
            _ => return Err(expected_syntax()),
        }
    }
    if rules.is_empty() { Err(expected_syntax()) } else { Ok((name, grant)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHOP: &str = "shop:the secret of the shop";

    /// Replaces or inserts a separator or a letter at each position of a valid line.
    #[test]
    fn no_typo_in_a_restriction_grants_more() {
        for line in ["restrict shop read-only", "restrict shop buckets=photos,invoices"] {
            let edits = (0..=line.len()).flat_map(|at| [(at, at), (at, line.len().min(at + 1))]);
            for (from, to) in edits {
                for typed in [":", ": ", " :", " ", "=", ",", "X", ""] {
                    let typo = format!("{}{typed}{}", &line[..from], &line[to..]);
                    let Ok(keys) = parse_keys(&[SHOP.to_owned(), typo.clone()]) else { continue };
                    let Grant { may_write, buckets } = &keys["shop"].grant;
                    assert!(keys.len() == 1 && (!may_write || buckets.is_some()), "{typo}");
                }
            }
        }
    }

    #[test]
    fn an_error_names_its_line_but_no_secret() {
        for line in ["shop:another secret of the shop", "my app:the secret of the app"] {
            let error = parse_keys(&[SHOP.to_owned(), line.to_owned()]).err().expect(line);
            let text = format!("{error:?}");
            assert!(text.contains("line 2") && !text.contains("secret of the"), "{text}");
        }
    }
}
