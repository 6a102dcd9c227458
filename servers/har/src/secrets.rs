//! Finds the credentials and tokens in a recording, and the placeholders that replace them.

use percent_encoding::percent_decode_str;
use squall_terminal::secrets::{Masker, find_secret_name};

use super::recording::{Exchange, leaves};

/// A word of this length with letters and digits is taken for a token, whatever its name.
const TOKEN_BYTES_MIN: usize = 20;
/// A shorter value may be equal to a cookie by chance.
const COOKIE_BYTES_MIN: usize = 8;
/// Where frameworks keep the token of a header, for recordings without cookies or bodies.
const CONVENTIONS: [(&str, &str); 5] = [
    ("x-csrftoken", "cookie.csrftoken"),
    ("x-xsrf-token", "cookie.XSRF-TOKEN"),
    ("x-csrf-token", "meta.csrf-token"),
    ("csrf-token", "meta.csrf-token"),
    ("csrfmiddlewaretoken", "cookie.csrftoken"),
];

/// The place from which the browser had a token.
pub(super) struct Origin {
    /// The name of a placeholder.
    pub(super) name: String,
    /// The index of the exchange whose response had it, if that is known.
    pub(super) exchange: Option<usize>,
}

pub(super) fn is_password(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    name.contains("passw") || ["pass", "pwd", "pw", "passphrase"].contains(&&*name)
}

pub(super) fn is_identity(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let last = name.trim_end_matches(']').rsplit('[').next().unwrap_or_default();
    ["user", "mail", "login", "ident", "account", "name"].iter().any(|part| last.contains(part))
}

pub(super) fn is_csrf_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    ["csrf", "xsrf", "authenticity", "verificationtoken"].iter().any(|part| name.contains(part))
        || name == "_token"
}

pub(super) fn is_uuid(value: &str) -> bool {
    value.split('-').map(str::len).eq([8, 4, 4, 4, 12])
        && value.bytes().all(|byte| byte == b'-' || byte.is_ascii_hexdigit())
}

/// Returns whether a value must not appear in the draft.
pub(super) fn is_secret(name: &str, value: &str, all: &[Exchange]) -> bool {
    // A slug or an address has short words between its punctuation.
    let is_random = |word: &str| {
        word.len() >= TOKEN_BYTES_MIN
            && word.contains(char::is_numeric)
            && word.contains(char::is_alphabetic)
    };
    let has_random_word =
        value.split(|letter: char| !letter.is_ascii_alphanumeric()).any(is_random);
    let mut cookies = all.iter().flat_map(|exchange| &exchange.cookies);
    let is_cookie = cookies.any(|(_, own)| own.len() >= COOKIE_BYTES_MIN && value.contains(own));
    let has_secret_name = is_csrf_name(name) || find_secret_name(name).is_some() || name == "key";
    let masker = Masker::new();
    let has_key = masker.is_key(name, value) || !masker.find(value).is_empty();
    !value.is_empty() && (has_secret_name || has_random_word || is_cookie || has_key)
}

/// Finds the origin of a token that the last of these exchanges sends under this name.
pub(super) fn find_origin(name: &str, value: &str, so_far: &[Exchange]) -> Option<Origin> {
    let is_same = |own: &str| own == value || percent_decode_str(own).decode_utf8_lossy() == value;
    let mut cookies = so_far.iter().flat_map(|exchange| &exchange.cookies);
    if let Some((cookie, _)) = cookies.find(|(_, own)| is_same(own)) {
        return Some(Origin { name: format!("cookie.{cookie}"), exchange: None });
    }

    let (_, earlier) = so_far.split_last()?;
    let in_response = earlier.iter().enumerate().find_map(|(index, exchange)| {
        Some(Origin { name: find_in_response(exchange, value)?, exchange: Some(index) })
    });
    in_response.or_else(|| {
        let (_, usual) = CONVENTIONS.iter().find(|(known, _)| name.eq_ignore_ascii_case(known))?;
        Some(Origin { name: (*usual).to_owned(), exchange: None })
    })
}

fn find_in_response(exchange: &Exchange, value: &str) -> Option<String> {
    let mut names = Vec::new();
    if let Some(page) = &exchange.page {
        let metas = page.metas.iter().filter(|meta| meta.1 == value);
        names.extend(metas.map(|meta| format!("meta.{}", meta.0)));
        let fields = page.fields.iter().filter(|field| field.value == value);
        names.extend(fields.map(|field| format!("field.{}", field.name)));
    }
    let json = leaves(&exchange.json).into_iter().filter(|(_, leaf)| *leaf == value);
    names.extend(json.map(|(path, _)| format!("json.{path}")));
    let headers = exchange.response_headers.iter().filter(|header| header.1 == value);
    names.extend(headers.map(|header| format!("header.{}", header.0)));

    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "_-.".contains(letter);
    names.into_iter().find(|name| name.chars().all(is_allowed) && !name.ends_with('.'))
}

/// Returns the placeholder for the bearer token in a login's response, if it has one.
pub(super) fn find_bearer_token(login: &Exchange) -> Option<String> {
    let is_token = |path: &str| {
        let name = path.rsplit('.').next().unwrap_or_default().to_ascii_lowercase();
        ["access", "access_token", "accesstoken", "jwt", "token"].contains(&&*name)
    };
    let mut fields = leaves(&login.json).into_iter();
    let (path, _) = fields.find(|(path, value)| is_token(path) && value.is_string())?;
    Some(format!("json.{path}"))
}
