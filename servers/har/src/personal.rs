//! Finds the values that a user has typed, and that prove an identity or make a payment.

use serde_json::Value;
use squall_clients::to_plain_text;
use squall_terminal::secrets::split_name;

use super::graphql::Document;
use super::headers::is_from_browser;
use super::recording::{Body, Exchange};

/// The words, and pairs of words, in the names of such fields and of the objects that hold them.
#[rustfmt::skip]
const TERMS: &[&str] = &[
    "accountnumber", "bankaccount", "birth", "birthdate", "birthday", "captcha", "cardholder",
    "cardno", "cardnumber", "cardnum", "cc", "ccnumber", "ccnum", "creditcard", "csc", "cvc", "cvn",
    "cvv", "debitcard", "dob", "expdate", "expmonth", "expyear", "iban", "licensenumber", "mfa",
    "mnemonic", "nationalid", "onetime", "otp", "pan", "passcode", "passport", "recaptcha",
    "routingnumber", "secondfactor", "securityanswer", "seedphrase", "socialsecurity", "ssn", "tan",
    "taxid", "totp", "twofactor",
];
/// After one of these words, a code is public.
#[rustfmt::skip]
const PUBLIC_CODES: &[&str] = &[
    "airport", "area", "bar", "category", "color", "country", "course", "currency", "error", "item",
    "lang", "language", "locale", "post", "postal", "product", "region", "sku", "source", "state",
    "status", "zip",
];
/// The other fields of a request with a card number that describe the card.
const CARD_WORDS: &[&str] =
    &["card", "code", "exp", "expiration", "expires", "expiry", "holder", "month", "year"];
/// In a request whose path has one of these words, any short number is a code.
#[rustfmt::skip]
const LOGIN_WORDS: &[&str] = &[
    "activate", "auth", "challenge", "factor", "login", "magic", "mfa", "oauth", "otp", "recover",
    "recovery", "reset", "session", "sessions", "signin", "totp", "verification", "verify",
];
/// A shorter value may be equal to an unrelated one by chance, so only its own field is replaced.
const DISTINCT_BYTES_MIN: usize = 6;
const CODE_BYTES_MIN: usize = 4;

/// The private values in a recording, each with the name of its field.
pub(super) struct PersonalValues(Vec<(String, String)>);

/// A value in a request.
struct Field {
    /// The names of the objects around it and its own, or the segment before it in a path.
    path: String,
    name: String,
    value: String,
}

impl PersonalValues {
    pub(super) fn find(exchanges: &[Exchange]) -> Self {
        let mut found = Vec::new();
        for exchange in exchanges {
            let fields = fields_of(exchange);
            let has_card = fields.iter().any(|field| has_card_number(&field.value));
            let is_login = is_login_path(&exchange.path);

            for field in fields.into_iter().filter(|field| !field.value.is_empty()) {
                let is_of_card = has_card
                    && has_word(&field.path, CARD_WORDS)
                    && !has_word(&field.name, PUBLIC_CODES);
                if is_of_card || is_login && is_short_number(&field.value) || is_private(&field) {
                    found.push((field.name, field.value));
                }
            }
        }
        Self(found)
    }

    /// Returns whether a field has a private value, also as a copy or within a longer text.
    pub(super) fn is_in(&self, name: &str, value: &str) -> bool {
        self.0.iter().any(|(own_name, own)| {
            own == value && own_name == name
                || own.len() >= DISTINCT_BYTES_MIN && value.contains(own)
        })
    }
}

/// Returns whether a path may belong to a step of a login.
pub(super) fn is_login_path(path: &str) -> bool {
    path.contains("2fa") || has_word(path, LOGIN_WORDS)
}

fn fields_of(exchange: &Exchange) -> Vec<Field> {
    let mut fields = Vec::new();
    let form = match &exchange.body {
        Body::Form(form) => form.as_slice(),
        Body::Json { value, .. } => {
            add_json("", "", value, &mut fields);
            &[]
        }
        Body::Empty | Body::Other => &[],
    };
    let headers = exchange.headers.iter().filter(|(name, _)| !is_from_browser(name));
    for (name, value) in exchange.query.iter().chain(form).chain(headers) {
        fields.push(Field { path: name.clone(), name: name.clone(), value: value.clone() });
    }

    let documents = fields.iter().filter_map(|field| Document::parse(&field.name, &field.value));
    let literals = Vec::from_iter(documents.flat_map(|document| document.literals));
    for (name, value) in literals {
        fields.push(Field { path: name.clone(), name, value });
    }

    // A word in a path is a part of the route.
    let segments = Vec::from_iter(exchange.path.split('/'));
    for pair in segments.windows(2).filter(|pair| pair[1].len() >= CODE_BYTES_MIN) {
        if pair[1].bytes().filter(u8::is_ascii_digit).count() > 1 {
            let (path, value) = (pair[0].to_owned(), pair[1].to_owned());
            fields.push(Field { path, name: String::new(), value });
        }
    }
    fields
}

fn add_json(path: &str, name: &str, json: &Value, fields: &mut Vec<Field>) {
    match json {
        Value::Object(entries) => {
            for (name, value) in entries {
                add_json(&format!("{path}.{name}"), name, value, fields);
            }
        }
        Value::Array(items) => {
            for item in items {
                add_json(path, name, item, fields);
            }
        }
        Value::String(_) | Value::Number(_) => {
            let value = to_plain_text(json);
            fields.push(Field { path: path.to_owned(), name: name.to_owned(), value });
        }
        Value::Null | Value::Bool(_) => {}
    }
}

fn is_private(field: &Field) -> bool {
    let words = split_name(&field.path);
    let is_term = |words: &[String]| TERMS.contains(&&*words.concat());
    let has_term =
        words.windows(1).chain(words.windows(2)).any(is_term) || field.path.contains("2fa");

    // Source code has spaces, and the code of a country is short.
    let is_code = match &words[..] {
        [.., kind, _] if PUBLIC_CODES.contains(&&**kind) => false,
        [.., last] => {
            ["code", "codes"].contains(&&**last)
                && field.value.len() >= CODE_BYTES_MIN
                && (is_short_number(&field.value) || !field.value.contains(char::is_whitespace))
        }
        [] => false,
    };
    has_term || is_code || has_card_number(&field.value) || is_iban(&field.value)
}

fn has_word(path: &str, words: &[&str]) -> bool {
    split_name(path).iter().any(|word| words.contains(&&**word))
}

/// Returns whether a value is like the code in a text message.
fn is_short_number(value: &str) -> bool {
    value.bytes().all(|byte| byte.is_ascii_digit() || b" -".contains(&byte))
        && (CODE_BYTES_MIN..=10).contains(&value.len())
}

/// Returns whether a text has a number with the length and the Luhn checksum of a payment card.
fn has_card_number(text: &str) -> bool {
    let mut numbers = text.split(|letter: char| !letter.is_ascii_digit() && !" -".contains(letter));
    numbers.any(|number| {
        let digits = Vec::from_iter(number.chars().filter_map(|digit| digit.to_digit(10)));
        let weigh = |(index, digit): (usize, &u32)| match index % 2 {
            0 => *digit,
            _ => digit * 2 / 10 + digit * 2 % 10,
        };

        // A time in milliseconds starts with 1.
        (13..=19).contains(&digits.len())
            && (2..=6).contains(&digits[0])
            && digits.iter().rev().enumerate().map(weigh).sum::<u32>().is_multiple_of(10)
    })
}

/// Returns whether a value has the form and the checksum of an IBAN (ISO 13616).
fn is_iban(value: &str) -> bool {
    let symbols = value.chars().filter(|symbol| *symbol != ' ').map(|symbol| symbol.to_digit(36));
    let Some(mut symbols) = symbols.collect::<Option<Vec<u32>>>() else { return false };
    if !(15..=34).contains(&symbols.len())
        || !matches!(symbols[..], [10..36, 10..36, 0..10, 0..10, ..])
    {
        return false;
    }

    symbols.rotate_left(4);
    let append =
        |rest: u32, symbol: &u32| (rest * if *symbol < 10 { 10 } else { 100 } + symbol) % 97;
    symbols.iter().fold(0, append) == 1
}
