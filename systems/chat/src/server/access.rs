//! Who may use the chat: programs with a password, and users with a token (JWT) that the operator's
//! application has signed.

use std::sync::Arc;

use axum::extract::{Query, Request, State};
use axum::http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use jsonwebtoken::crypto::{CryptoProvider, JwtVerifier, KeyUtils};
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{Algorithm, DecodingKey, Validation};
use ring::hmac;
use serde::Deserialize;
use squall_cluster::RequiredClaims;
use squall_web::{Error, PasswordValidator};

use super::frames;
use super::hub::now_ms;

/// A time in the year 5138. A later expiry is in milliseconds, and would never be reached.
const EXPIRY_MAX: f64 = 1e11;

/// The user that a token names.
#[derive(Clone, Debug, Deserialize)]
pub(super) struct User {
    #[serde(rename = "sub")]
    pub(super) name: String,
    /// Whether the user may delete messages.
    #[serde(default)]
    pub(super) admin: bool,
    /// When the token expires, in seconds since the Unix epoch.
    exp: f64,
}

impl User {
    pub(super) fn has_expired(&self) -> bool {
        self.exp * 1e3 < now_ms() as f64
    }
}

/// The passwords, and the keys that verify tokens.
pub(super) struct Authenticator {
    password_check: Option<Arc<PasswordValidator>>,
    keys: Vec<DecodingKey>,
    validation: Validation,
}

/// HS256 from `ring`, which TLS needs anyway. The built-in providers take minutes to compile.
struct Hs256(hmac::Key);

impl signature::Verifier<Vec<u8>> for Hs256 {
    fn verify(&self, message: &[u8], tag: &Vec<u8>) -> Result<(), signature::Error> {
        hmac::verify(&self.0, message, tag).map_err(|_| signature::Error::new())
    }
}

impl JwtVerifier for Hs256 {
    fn algorithm(&self) -> Algorithm {
        Algorithm::HS256
    }
}

static PROVIDER: CryptoProvider = CryptoProvider {
    signer_factory: |_, _| Err(ErrorKind::InvalidAlgorithm.into()),
    verifier_factory: |algorithm, key| match algorithm {
        Algorithm::HS256 => {
            Ok(Box::new(Hs256(hmac::Key::new(hmac::HMAC_SHA256, key.try_get_as_bytes()?))))
        }
        _ => Err(ErrorKind::InvalidAlgorithm.into()),
    },
    key_utils: KeyUtils::new_unimplemented(),
};

impl Authenticator {
    pub(super) fn new(password_check: Option<Arc<PasswordValidator>>, secrets: &[String]) -> Self {
        // This fails only if a provider is already installed.
        PROVIDER.install_default().ok();
        let keys = secrets.iter().filter_map(|it| DecodingKey::from_secret(it.as_bytes()).ok());
        let RequiredClaims { audience, issuer, .. } = RequiredClaims::global();
        let mut validation = Validation::new(Algorithm::HS256);
        validation.validate_nbf = true;
        // A token that names another audience must not open the chat.
        validation.set_audience(&[audience.as_deref().unwrap_or("chat")]);
        issuer.iter().for_each(|issuer| validation.set_issuer(&[issuer]));
        let required = [audience.map(|_| "aud"), issuer.map(|_| "iss")];
        validation.required_spec_claims.extend(required.into_iter().flatten().map(str::to_owned));
        Self { password_check, keys: keys.collect(), validation }
    }

    fn verify(&self, token: &str) -> Result<User, String> {
        let mut why = "the password or the signature is wrong".to_owned();
        for key in &self.keys {
            let decoded = jsonwebtoken::decode::<User>(token, key, &self.validation);
            match decoded.map_err(|it| it.into_kind()) {
                Ok(token) if token.claims.exp > EXPIRY_MAX => {
                    return Err("exp must be in seconds, not milliseconds".to_owned());
                }
                Ok(token) if !token.claims.has_expired() => {
                    let name = &token.claims.name;
                    frames::validate_name(name, true)
                        .map_err(|why| format!("invalid sub: {why}"))?;
                    // Subjects are compared exactly (RFC 7519, section 2), so normalizing one would
                    // merge two users.
                    if frames::normalize_nfc(name) != *name {
                        return Err("sub must be in Unicode NFC, without surrounding spaces".into());
                    }
                    return Ok(token.claims);
                }
                Ok(_) | Err(ErrorKind::ExpiredSignature) => {
                    why = "the token has expired".to_owned();
                }
                Err(ErrorKind::InvalidSignature | ErrorKind::InvalidToken) => {}
                Err(ErrorKind::InvalidAlgorithm) => why = "tokens must use HS256".to_owned(),
                Err(ErrorKind::InvalidAudience) => {
                    let audience = self.validation.aud.iter().flatten().next();
                    why = format!("aud must be {:?}", audience.map_or("", String::as_str));
                }
                Err(other) => {
                    why = format!("invalid token: {}", jsonwebtoken::errors::Error::from(other));
                }
            }
        }
        Err(why)
    }
}

/// Returns the password or token in `Authorization: Bearer`.
pub(super) fn bearer_credential(headers: &HeaderMap) -> Option<&str> {
    let (scheme, credential) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then_some(credential)
}

#[derive(Deserialize)]
struct AuthParams {
    access_token: String,
}

/// Admits a request with a password or a token, and attaches a token's [`User`] to it. Browsers
/// cannot add headers to a WebSocket handshake, so a token may also be in the query.
pub(super) async fn authenticate(
    State(gate): State<Arc<Authenticator>>,
    mut request: Request,
    next: Next,
) -> Response {
    let bearer = bearer_credential(request.headers()).map(str::to_owned);
    if bearer
        .as_ref()
        .zip(gate.password_check.as_ref())
        .is_some_and(|(it, knows)| knows(it.as_bytes()))
    {
        return next.run(request).await;
    }
    let in_query =
        || Query::<AuthParams>::try_from_uri(request.uri()).ok().map(|it| it.0.access_token);
    let missing = || "a password or a token is required".to_owned();
    match bearer.or_else(in_query).ok_or_else(missing).and_then(|token| gate.verify(&token)) {
        Ok(user) => {
            request.extensions_mut().insert(user);
            next.run(request).await
        }
        Err(why) => {
            let error =
                Error::new(StatusCode::UNAUTHORIZED, "Unauthorized").with_field("detail", why);
            ([(WWW_AUTHENTICATE, "Bearer")], error).into_response()
        }
    }
}
