//! Authentication: Signature Version 4, in a header, a presigned URL or a form. Version 2 is
//! accepted in presigned URLs and forms only, because boto3 still generates those by default.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Mutex;

use data_encoding::{BASE64, HEXLOWER};
use jiff::civil::DateTime;
use jiff::tz::Offset;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use ring::digest::{SHA256, digest};
use ring::hmac;
use squall_cluster::{Failure, lock};
use subtle::ConstantTimeEq;

use super::access::{Caller, FULL_ACCESS};
use super::error::Error;
use super::form::Fields;
use super::keys::{self, AccessKey};
use super::request::{S3Request, SUBRESOURCES, now_ms};

/// The access key and the secret of a member that listens only on loopback and has no others.
pub(crate) const DEFAULT_CREDENTIALS: (&str, &str) = ("squall", "squall-secret");
const ALGORITHM: &str = "AWS4-HMAC-SHA256";
const SKEW_SECONDS_MAX: i64 = 15 * 60;
const EXPIRES_SECONDS_MAX: i64 = 7 * 86_400;
pub(super) const UNSIGNED_PAYLOAD: &str = "UNSIGNED-PAYLOAD";

pub(super) const RESERVED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
pub(super) const RESERVED_IN_PATH: &AsciiSet = &RESERVED.remove(b'/');

/// The access keys, by name.
pub(crate) struct Credentials {
    keys: BTreeMap<String, AccessKey>,
    pub(super) are_default: bool,
    /// The last credential with its key. A client uses the same one all day.
    latest_signing_key: Mutex<Option<(String, hmac::Key)>>,
}

impl std::fmt::Debug for Credentials {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.keys.keys()).finish()
    }
}

/// Verifies a request's signature, and then those of its chunks, each of which covers the last.
#[derive(Debug)]
pub(super) struct SignatureVerifier {
    key: hmac::Key,
    /// The time and the credential scope, as two lines.
    context: String,
    previous: String,
}

/// The integrity check that a request's signature requires for its body.
#[derive(Debug)]
pub(super) struct SignedPayload<'h> {
    /// The body's SHA-256, or the name of another mode.
    pub(super) payload: &'h str,
    pub(super) signer: Option<SignatureVerifier>,
}

impl SignedPayload<'_> {
    /// The signature, if there is one, does not cover the body.
    pub(super) const NONE: Self = Self { payload: UNSIGNED_PAYLOAD, signer: None };
}

pub(super) fn sha256(bytes: &[u8]) -> String {
    HEXLOWER.encode(digest(&SHA256, bytes).as_ref())
}

fn malformed_auth_error(why: &str) -> Error {
    Error::new(400, "AuthorizationHeaderMalformed", why)
}

fn check_signatures_match(expected: &str, received: &str) -> Result<(), Error> {
    bool::from(expected.as_bytes().ct_eq(received.as_bytes()))
        .then_some(())
        .ok_or_else(Error::signature_mismatch)
}

impl SignatureVerifier {
    fn check(&mut self, text: &str, signature: &str) -> Result<(), Error> {
        self.previous = HEXLOWER.encode(hmac::sign(&self.key, text.as_bytes()).as_ref());
        check_signatures_match(&self.previous, signature)
    }

    pub(super) fn check_chunk(&mut self, hash: &str, signature: &str) -> Result<(), Error> {
        let (context, previous, empty) = (&self.context, &self.previous, sha256(b""));
        self.check(
            &format!("{ALGORITHM}-PAYLOAD\n{context}\n{previous}\n{empty}\n{hash}"),
            signature,
        )
    }

    pub(super) fn check_trailer(&mut self, trailer: &str, signature: &str) -> Result<(), Error> {
        let (context, previous, hash) = (&self.context, &self.previous, sha256(trailer.as_bytes()));
        self.check(&format!("{ALGORITHM}-TRAILER\n{context}\n{previous}\n{hash}"), signature)
    }
}

impl Credentials {
    /// Reads the lines of `--passwords`, for a member that listens on `address`.
    pub(crate) fn new(lines: &[String], address: SocketAddr) -> Result<Self, Failure> {
        if lines.is_empty() && !address.ip().is_loopback() {
            return Err(Failure::configuration(format!(
                "{address} is reachable from other machines, and everyone knows the default \
                 credentials: pass --passwords with a file of ACCESS_KEY:SECRET lines"
            )));
        }
        let (name, secret) = DEFAULT_CREDENTIALS;
        let mut keys = keys::parse_keys(lines)?;
        if lines.is_empty() {
            let key = AccessKey { secret: secret.to_owned(), grant: FULL_ACCESS.clone() };
            keys.insert(name.to_owned(), key);
        }
        Ok(Self { keys, are_default: lines.is_empty(), latest_signing_key: Mutex::default() })
    }

    /// Returns the sender of a request. A wrong signature is an error, even for a public file.
    pub(super) fn verify<'h>(
        &self,
        call: &S3Request<'h>,
    ) -> Result<(Caller<'_>, SignedPayload<'h>), Error> {
        self.check_host(call)?;
        if let Some(header) = call.header("authorization") {
            let fields = header.strip_prefix(ALGORITHM);
            let fields = fields
                .ok_or_else(|| Error::invalid_request("Sign requests with Signature Version 4"))?;
            let field = |name| {
                let value = fields.split(',').find_map(|field| field.trim().strip_prefix(name));
                value.ok_or_else(|| {
                    malformed_auth_error("Expected Credential, SignedHeaders and Signature")
                })
            };
            let fields = [field("Credential=")?, field("SignedHeaders=")?, field("Signature=")?];
            let time = call
                .header("x-amz-date")
                .ok_or_else(|| Error::access_denied("x-amz-date is missing"))?;
            if age_seconds(time)?.abs() > SKEW_SECONDS_MAX {
                return Err(Error::new(
                    403,
                    "RequestTimeTooSkewed",
                    "The client's clock is more than 15 minutes off",
                ));
            }
            let has_body = call.header("content-length").is_some_and(|length| length != "0")
                || call.header("transfer-encoding").is_some();
            let payload =
                call.header("x-amz-content-sha256").or((!has_body).then_some(EMPTY_SHA256));
            let payload =
                payload.ok_or_else(|| Error::invalid_request("x-amz-content-sha256 is missing"))?;
            let (caller, signer) = self.verify_v4(call, fields, time, payload)?;
            return Ok((caller, SignedPayload { payload, signer: Some(signer) }));
        }
        let parameter = |name| call.parameter(name).unwrap_or_default();
        let caller = if parameter("X-Amz-Algorithm") == ALGORITHM {
            let (time, expires) =
                (parameter("X-Amz-Date"), call.numeric_parameter("X-Amz-Expires")?.unwrap_or(0));
            if !(1..=EXPIRES_SECONDS_MAX).contains(&expires) {
                return Err(Error::new(
                    400,
                    "AuthorizationQueryParametersError",
                    "X-Amz-Expires must be 1 s to 7 days",
                ));
            } else if !(-SKEW_SECONDS_MAX..=expires).contains(&age_seconds(time)?) {
                return Err(Error::access_denied("The URL has expired, or is not valid yet"));
            }
            let fields =
                ["X-Amz-Credential", "X-Amz-SignedHeaders", "X-Amz-Signature"].map(parameter);
            self.verify_v4(call, fields, time, UNSIGNED_PAYLOAD)?.0
        } else if call.parameter("AWSAccessKeyId").is_some() {
            self.verify_v2(call)?
        } else {
            Caller::Anonymous
        };
        Ok((caller, SignedPayload::NONE))
    }

    /// Returns the signer of a form's policy.
    pub(super) fn verify_form(&self, fields: &Fields) -> Result<Caller<'_>, Error> {
        let field = |name: &str| {
            let value = fields.get(name).map(String::as_str);
            value.ok_or_else(|| Error::invalid_argument(format!("The form lacks the field {name}")))
        };
        if fields.contains_key("awsaccesskeyid") {
            return self.check_v2(field("awsaccesskeyid")?, field("policy")?, field("signature")?);
        } else if !fields.contains_key("policy") && !fields.contains_key("x-amz-signature") {
            return Err(Error::missing_signature());
        } else if field("x-amz-algorithm")? != ALGORITHM {
            return Err(Error::invalid_argument(format!("x-amz-algorithm must be {ALGORITHM}")));
        }
        let (credential, time) = (field("x-amz-credential")?, field("x-amz-date")?);
        // Only the date's format matters, since the policy has its own expiration.
        age_seconds(time)?;
        let (caller, mut signer) =
            self.derive_verifier(credential, time, |why| Error::invalid_argument(why))?;
        signer.check(field("policy")?, field("x-amz-signature")?)?;
        Ok(caller)
    }

    /// With the default credentials, any web page could sign requests after rebinding its name.
    pub(super) fn check_host(&self, call: &S3Request<'_>) -> Result<(), Error> {
        match !self.are_default || squall_web::is_allowed_host(&call.head.headers, "localhost") {
            true => Ok(()),
            false => Err(Error::access_denied(
                "Use this server's IP address or localhost, with path-style addressing",
            )),
        }
    }

    fn find_key(&self, access_key: &str) -> Result<&AccessKey, Error> {
        self.keys
            .get(access_key)
            .ok_or_else(|| Error::new(403, "InvalidAccessKeyId", "The access key is unknown"))
    }

    /// Derives the signing key of a credential. `malformed` creates the error for an invalid one.
    fn derive_verifier(
        &self,
        credential: &str,
        time: &str,
        malformed: fn(&str) -> Error,
    ) -> Result<(Caller<'_>, SignatureVerifier), Error> {
        let (access_key, scope) = credential.split_once('/').unwrap_or_default();
        let [date, _region, "s3", "aws4_request"] = scope.split('/').collect::<Vec<_>>()[..] else {
            return Err(malformed("The credential must be ACCESS_KEY/DATE/REGION/s3/aws4_request"));
        };
        if time.get(..8) != Some(date) {
            return Err(malformed("The credential's date is not that of the request"));
        }
        let AccessKey { secret, grant } = self.find_key(access_key)?;
        let mut latest = lock(&self.latest_signing_key);
        latest.take_if(|(known, _)| known != credential);
        let derive = || (credential.to_owned(), derive_signing_key(secret, scope));
        let key = latest.get_or_insert_with(derive).1.clone();
        let signer =
            SignatureVerifier { key, context: format!("{time}\n{scope}"), previous: String::new() };
        Ok((Caller::Key(grant), signer))
    }

    fn verify_v4(
        &self,
        call: &S3Request<'_>,
        [credential, names, signature]: [&str; 3],
        time: &str,
        payload: &str,
    ) -> Result<(Caller<'_>, SignatureVerifier), Error> {
        let (caller, mut signer) = self.derive_verifier(credential, time, malformed_auth_error)?;
        let is_signed = |name: &str| names.split(';').any(|signed| signed == name);
        let headers = call.head.headers.keys().map(|name| name.as_str());
        let mut needed =
            headers.filter(|name| name.starts_with("x-amz-") && *name != "x-amz-content-sha256");
        if !is_signed("host") || !needed.all(is_signed) {
            return Err(Error::access_denied("Host and all x-amz- headers must be signed"));
        }
        let hash = sha256(&canonical_request(call, names, payload));
        signer.check(&format!("{ALGORITHM}\n{}\n{hash}", signer.context), signature)?;
        Ok((caller, signer))
    }

    fn verify_v2(&self, call: &S3Request<'_>) -> Result<Caller<'_>, Error> {
        let parameter = |name| call.parameter(name).unwrap_or_default();
        if call.numeric_parameter("Expires")?.unwrap_or(0) < now_ms() / 1_000 {
            return Err(Error::access_denied("The URL has expired"));
        }
        let [md5, kind] = ["content-md5", "content-type"].map(|name| call.joined_header(name));
        let mut text = format!("{}\n{md5}\n{kind}\n{}\n", call.head.method, parameter("Expires"));
        let names = call.head.headers.keys().map(|name| name.as_str());
        let names = names.filter(|name| name.starts_with("x-amz-"));
        let mut own: BTreeMap<_, _> =
            names.map(|name| (name.to_owned(), call.joined_header(name))).collect();
        for (name, value) in call.query_headers() {
            // The signed text must not be the same for two different requests.
            let is_ambiguous = name.contains([':', '\n']) || value.contains('\n');
            if is_ambiguous || own.insert(name, value.to_owned()).is_some_and(|it| it != value) {
                return Err(Error::signature_mismatch());
            }
        }
        let query = || call.query.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        text.extend(own.iter().map(|(name, value)| format!("{name}:{value}\n")));
        text.push_str(call.head.uri.path());
        let is_signed = |name: &str| {
            SUBRESOURCES.contains(&name) || name == "partNumber" || name.starts_with("response-")
        };
        for (at, (name, value)) in query()
            .filter(|(name, _)| is_signed(name))
            .collect::<BTreeMap<_, _>>()
            .into_iter()
            .enumerate()
        {
            text.extend([
                if at == 0 { "?" } else { "&" },
                name,
                if value.is_empty() { "" } else { "=" },
                value,
            ]);
        }
        self.check_v2(parameter("AWSAccessKeyId"), &text, parameter("Signature"))
    }

    fn check_v2(&self, access_key: &str, text: &str, signature: &str) -> Result<Caller<'_>, Error> {
        let AccessKey { secret, grant } = self.find_key(access_key)?;
        let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret.as_bytes());
        check_signatures_match(
            &BASE64.encode(hmac::sign(&key, text.as_bytes()).as_ref()),
            signature,
        )?;
        Ok(Caller::Key(grant))
    }
}

const EMPTY_SHA256: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

fn derive_signing_key(secret: &str, scope: &str) -> hmac::Key {
    let key = |bytes: &[u8]| hmac::Key::new(hmac::HMAC_SHA256, bytes);
    let first = key(format!("AWS4{secret}").as_bytes());
    scope.split('/').fold(first, |last, part| key(hmac::sign(&last, part.as_bytes()).as_ref()))
}

fn age_seconds(time: &str) -> Result<i64, Error> {
    let time =
        DateTime::strptime("%Y%m%dT%H%M%SZ", time).and_then(|time| Offset::UTC.to_timestamp(time));
    let time =
        time.map_err(|_| Error::access_denied("The date must look like 20250131T235959Z"))?;
    Ok((now_ms() / 1_000).cast_signed() - time.as_second())
}

fn canonical_request(call: &S3Request<'_>, names: &str, payload: &str) -> Vec<u8> {
    let encoded = |text| Cow::from(utf8_percent_encode(text, RESERVED));
    let query = call.query.iter().filter(|(name, _)| name != "X-Amz-Signature");
    let mut query: Vec<_> = query.map(|(name, value)| (encoded(name), encoded(value))).collect();
    query.sort();
    let query: Vec<_> = query.iter().map(|(name, value)| [name, "=", value].concat()).collect();
    let path = utf8_percent_encode(&call.decoded, RESERVED_IN_PATH);
    let mut text = format!("{}\n{path}\n{}\n", call.head.method, query.join("&")).into_bytes();
    for name in names.split(';') {
        let sent = call.head.headers.get_all(name).iter().map(|value| value.as_bytes());
        // Some SDKs sign a header, and then move it into the query, which is signed as well.
        let moved = (!call.head.headers.contains_key(name)).then(|| call.amz_header(name));
        let values = sent.chain(moved.flatten().map(str::as_bytes)).map(|value| {
            let words = value.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
            words.collect::<Vec<_>>().join(&b' ')
        });
        text.extend(
            [name.as_bytes(), b":", &values.collect::<Vec<_>>().join(&b','), b"\n"].concat(),
        );
    }
    text.extend(format!("\n{names}\n{payload}").bytes());
    text
}
