//! Recognizes the keys of common providers by their shape, and values that look generated.

use std::ops::Range;

use self::Alphabet::{
    Alphanumeric, Base64, Base64Url, Dotted, Hexadecimal, Path, Tilde, Uppercase,
};
use super::dictionary::{WINDOW_BYTES, starts_with_ellipsis};

/// A shorter prefix is also the end of ordinary words, as `sk-` is of `task-`.
const DISTINCT_PREFIX_BYTES_MIN: usize = 4;
/// A truncated key is masked if this much follows its prefix.
const TRUNCATED_BYTES_MIN: usize = 4;
const GENERATED_BYTES_MIN: usize = 8;
const KEY_BYTES_MIN: usize = 16;
const RANDOM_BYTES_MIN: usize = 20;

/// The characters that follow a prefix.
#[derive(Clone, Copy)]
enum Alphabet {
    /// Digits and `a` to `f`, in either case.
    Hexadecimal,
    /// Digits and capitals.
    Uppercase,
    Alphanumeric,
    /// Also `-` and `_`.
    Base64Url,
    /// Also `.` and `=`.
    Dotted,
    /// The characters of [`Base64Url`], and `/`.
    Path,
    /// The characters of [`Path`], `+` and `=`.
    Base64,
    /// The characters of [`Dotted`], and `~`.
    Tilde,
}

/// The prefixes of a provider's keys, their alphabet, and the least number of bytes after a prefix.
/// That is often below the real length, which providers change. A prefix that starts with
/// punctuation is in the middle of its key. The rules of Gitleaks describe most of these formats.
#[rustfmt::skip]
const FORMATS: &[(&[&str], Alphabet, usize)] = &[
    (&["ops_eyJ"], Base64, 32),                                          // 1Password
    (&["p8e-"], Alphanumeric, 32),                                       // Adobe
    (&["AGE-SECRET-KEY-1"], Uppercase, 32),                              // age
    (&["LTAI"], Alphanumeric, 20),                                       // Alibaba Cloud
    (&["sk-ant-"], Base64Url, 16),                                       // Anthropic
    (&["AKCp", "cmVmd"], Alphanumeric, 59),                              // Artifactory
    (&["ATATT3"], Dotted, 32),                                           // Atlassian
    (&["AKIA", "ASIA", "ABIA", "ACCA"], Uppercase, 16),                  // AWS
    (&["A3T"], Uppercase, 17),                                           // AWS
    (&["ABSK", "bedrock-api-key-"], Base64, 28),                         // AWS Bedrock
    (&["Q~"], Tilde, 31),                                                // Azure
    (&[".webhook.office.com/webhookb2/"], Path, 32),                     // Azure, for Teams
    (&["xkeysib-"], Base64Url, 64),                                      // Brevo
    (&["CLOJARS_"], Alphanumeric, 60),                                   // Clojars
    (&["v1.0-"], Base64Url, 160),                                        // Cloudflare
    (&["dapi"], Hexadecimal, 32),                                        // Databricks
    (&["dop_v1_", "doo_v1_", "dor_v1_"], Alphanumeric, 32),              // DigitalOcean
    (&["discord.com/api/webhooks/"], Path, 32),                          // Discord
    (&["dckr_pat_", "dckr_oat_"], Base64Url, 16),                        // Docker Hub
    (&["dp.pt.", "dp.st."], Dotted, 32),                                 // Doppler
    (&["duffel_live_", "duffel_test_"], Dotted, 32),                     // Duffel
    (&["dt0c01."], Dotted, 64),                                          // Dynatrace
    (&["EZAK", "EZTK"], Alphanumeric, 54),                               // EasyPost
    (&["EAAC", "EAAM"], Alphanumeric, 100),                              // Facebook
    (&["figd_"], Base64Url, 32),                                         // Figma
    (&["FLWSECK-", "FLWSECK_TEST-"], Base64Url, 12),                     // Flutterwave
    (&["fo1_", "fm1a_", "fm1r_", "fm2_"], Base64, 43),                   // Fly.io
    (&["fio-u-"], Dotted, 64),                                           // Frame.io
    (&["ghp_", "gho_", "ghu_", "ghs_", "ghr_"], Alphanumeric, 16),       // GitHub
    (&["github_pat_"], Base64Url, 20),                                   // GitHub
    (&["glpat-", "gldt-", "glrt-", "glptt-"], Dotted, 16),               // GitLab
    (&["glcbt-", "glffct-", "glft-", "glimt-"], Dotted, 16),             // GitLab
    (&["glagent-", "gloas-", "glsoat-", "GR1348941"], Dotted, 16),       // GitLab
    (&["AIza"], Base64Url, 30),                                          // Google
    (&["ya29.", "GOCSPX-"], Dotted, 20),                                 // Google
    (&["glsa_", "glc_"], Base64, 32),                                    // Grafana
    (&["eyJrIjoi"], Base64, 32),                                         // Grafana
    (&["gsk_"], Alphanumeric, 32),                                       // Groq
    (&[".atlasv1."], Dotted, 32),                                        // HashiCorp Terraform
    (&["hvs.", "hvb."], Base64Url, 24),                                  // HashiCorp Vault
    (&["HRKU-"], Base64Url, 32),                                         // Heroku
    (&["hf_"], Alphanumeric, 30),                                        // Hugging Face
    (&["api_org_"], Alphanumeric, 30),                                   // Hugging Face
    (&[".eyJ"], Dotted, 10),                                             // JSON Web Tokens
    (&["lin_api_"], Alphanumeric, 32),                                   // Linear
    (&["key-"], Hexadecimal, 32),                                        // Mailgun
    (&["nfp_"], Alphanumeric, 32),                                       // Netlify
    (&["NRAK-"], Uppercase, 20),                                         // New Relic
    (&["ntn_"], Alphanumeric, 32),                                       // Notion
    (&["npm_"], Alphanumeric, 30),                                       // npm
    (&["sk-proj-", "sk-svcacct-", "sk-admin-"], Base64Url, 16),          // OpenAI
    (&["sk-", "sk-or-v1-"], Alphanumeric, 20),                           // OpenAI, OpenRouter
    (&["sha256~"], Base64Url, 43),                                       // OpenShift
    (&["pplx-"], Alphanumeric, 32),                                      // Perplexity
    (&["pscale_tkn_", "pscale_oauth_", "pscale_pw_"], Dotted, 32),       // PlanetScale
    (&["PMAK-"], Base64Url, 32),                                         // Postman
    (&["pnu_"], Alphanumeric, 36),                                       // Prefect
    (&["pul-"], Hexadecimal, 40),                                        // Pulumi
    (&["pypi-Ag"], Base64Url, 32),                                       // PyPI
    (&["rdme_"], Alphanumeric, 70),                                      // ReadMe
    (&["r8_"], Alphanumeric, 32),                                        // Replicate
    (&["rubygems_"], Hexadecimal, 32),                                   // RubyGems
    (&["tk-us-"], Base64Url, 48),                                        // Scalingo
    (&["SG."], Dotted, 40),                                              // SendGrid
    (&["sntrys_", "sntryu_"], Base64, 32),                               // Sentry
    (&["shippo_live_", "shippo_test_"], Hexadecimal, 40),                // Shippo
    (&["shpat_", "shpss_", "shpca_", "shppa_"], Alphanumeric, 24),       // Shopify
    (&["xoxb-", "xoxp-", "xoxa-", "xoxr-", "xoxs-"], Base64Url, 10),     // Slack
    (&["xoxe-", "xoxc-", "xapp-", "xoxo-"], Base64Url, 10),              // Slack
    (&["hooks.slack.com/services/"], Path, 20),                          // Slack
    (&["sgp_"], Base64Url, 40),                                          // Sourcegraph
    (&["sq0atp-", "sq0csp-"], Base64Url, 20),                            // Square
    (&["EAAA"], Base64Url, 60),                                          // Square
    (&["sk_live_", "sk_test_", "sk_prod_"], Alphanumeric, 10),           // Stripe
    (&["rk_live_", "rk_test_", "rk_prod_"], Alphanumeric, 10),           // Stripe
    (&["whsec_"], Alphanumeric, 20),                                     // Stripe
    (&["sbp_", "sb_secret_"], Base64Url, 30),                            // Supabase
    (&["tskey-"], Base64Url, 20),                                        // Tailscale
    (&[":AA"], Base64Url, 32),                                           // Telegram
    (&["SK", "AC"], Hexadecimal, 32),                                    // Twilio
    (&["xai-"], Alphanumeric, 32),                                       // xAI
];

impl Alphabet {
    const fn contains(self, byte: u8) -> bool {
        match self {
            Hexadecimal => byte.is_ascii_hexdigit(),
            Uppercase => byte.is_ascii_uppercase() || byte.is_ascii_digit(),
            Alphanumeric => byte.is_ascii_alphanumeric(),
            Base64Url => byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'),
            Dotted => Base64Url.contains(byte) || matches!(byte, b'.' | b'='),
            Path => Base64Url.contains(byte) || byte == b'/',
            Base64 => Path.contains(byte) || matches!(byte, b'+' | b'='),
            Tilde => Dotted.contains(byte) || byte == b'~',
        }
    }
}

/// Returns all the bytes with which a match can start.
pub(super) fn starts() -> Vec<Vec<u8>> {
    let mut starts = Vec::new();
    for (prefixes, alphabet, _) in FORMATS {
        for prefix in prefixes.iter().map(|prefix| prefix.as_bytes()) {
            if prefix.len() >= WINDOW_BYTES {
                starts.push(prefix.to_vec());
            } else {
                let next = (0..=u8::MAX).filter(|byte| alphabet.contains(*byte));
                starts.extend(next.map(|byte| [prefix, &[byte]].concat()));
            }
        }
    }
    starts
}

/// Returns the key whose prefix is at `at`. The key does not start before `earliest`.
pub(super) fn match_at(text: &str, at: usize, earliest: usize) -> Option<Range<usize>> {
    let (before, rest) = text.as_bytes().split_at(at);
    FORMATS.iter().find_map(|(prefixes, alphabet, bytes_min)| {
        let is_next =
            |prefix: &&&str| prefix.as_bytes()[0] == rest[0] && rest.starts_with(prefix.as_bytes());
        let prefix = prefixes.iter().rfind(is_next)?;

        // A key that is split by punctuation also has a part before its prefix.
        let mut start = at;
        if !rest[0].is_ascii_alphanumeric() {
            let own = before[earliest..].iter().rev().take_while(|byte| Base64Url.contains(**byte));
            start -= own.count();
        } else if prefix.len() < DISTINCT_PREFIX_BYTES_MIN
            && prefix.bytes().all(|byte| byte != b'~')
            && continues_word(before)
        {
            return None;
        }

        // A full stop ends the sentence.
        let body = &rest[prefix.len()..];
        let mut length = body.iter().take_while(|byte| alphabet.contains(**byte)).count();
        while body[..length].ends_with(b".") {
            length -= 1;
        }
        let end = at + prefix.len() + length;
        let is_truncated = length >= TRUNCATED_BYTES_MIN && starts_with_ellipsis(&text[end..]);
        (length >= *bytes_min || is_truncated).then_some(start..end)
    })
}

/// Returns whether a text ends within a word, rather than with an escape such as `\n` or `%20`.
fn continues_word(before: &[u8]) -> bool {
    match before {
        [.., b'\\', _] | [.., b'%', _, _] | [.., b'[' | b'0'..=b'9', b'm'] => false,
        [.., last] => last.is_ascii_alphanumeric(),
        [] => false,
    }
}

/// Returns whether a value is unlike a word, a number and a sentence.
pub(super) fn looks_generated(value: &str) -> bool {
    let has = |class: fn(&u8) -> bool| value.bytes().any(|byte| class(&byte));
    value.len() >= GENERATED_BYTES_MIN
        && !has(u8::is_ascii_whitespace)
        && has(u8::is_ascii_alphabetic)
        && (has(u8::is_ascii_digit) || alternates(value) || match_at(value, 0, 0).is_some())
}

/// Returns whether a value is so much like random Base64 that it is a secret under any name.
/// Hashes and UUIDs are not, because their letters have only one case.
pub(super) fn looks_random(value: &str) -> bool {
    let has = |class: fn(&u8) -> bool| value.bytes().any(|byte| class(&byte));
    value.len() >= RANDOM_BYTES_MIN
        && value.bytes().all(|byte| Base64Url.contains(byte) || b"+/=".contains(&byte))
        && has(u8::is_ascii_digit)
        && has(u8::is_ascii_uppercase)
        && has(u8::is_ascii_lowercase)
        && alternates(value)
}

/// Returns whether a word is probably a key, given that a name near it suggests one. Identifiers in
/// code are not, and neither are UUIDs.
pub(super) fn looks_like_key(word: &str) -> bool {
    let is_hexadecimal = word.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_uuid = word.len() == 36 && word.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
    word.len() >= KEY_BYTES_MIN
        && word.bytes().all(|byte| Base64.contains(byte))
        && looks_generated(word)
        && !is_uuid
        && (is_hexadecimal || class_runs(word) * 3 >= word.len())
}

/// Returns whether capitals, small letters and digits alternate more often than in camelCase.
fn alternates(value: &str) -> bool {
    value.len() >= RANDOM_BYTES_MIN && class_runs(value) * 20 >= value.len() * 9
}

/// Counts the runs of capitals, of digits and of other characters.
fn class_runs(value: &str) -> usize {
    let class = |byte: &u8| (byte.is_ascii_uppercase(), byte.is_ascii_digit());
    value.as_bytes().chunk_by(|one, next| class(one) == class(next)).count()
}
