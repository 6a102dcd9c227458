//! Access control: passwords and TLS.

use std::fmt;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::{AUTHORIZATION, HeaderValue, WWW_AUTHENTICATE};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::{self, PemObject};
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{self, ServerConfig};
use tokio_rustls::server::TlsStream;

use crate::Error;

/// Timeout for a TLS handshake, after which the connection is closed.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(30);

/// A function that returns whether a password is valid.
pub type PasswordValidator = dyn Fn(&[u8]) -> bool + Send + Sync;

/// A function that returns whether an origin, such as `http://127.0.0.1:8082`, is allowed.
pub type OriginFilter = dyn Fn(&str) -> bool + Send + Sync;

/// A server's access requirements. The default has none, and suits only a single machine.
#[derive(Clone, Default)]
pub struct AccessControl {
    /// If set, clients must send a valid password as `Authorization: Bearer …`.
    pub knows: Option<Arc<PasswordValidator>>,
    /// If set, connections use TLS.
    pub tls: Option<Tls>,
    /// The other origins whose pages may send requests. `None` allows only the server's own pages.
    pub pages: Option<Arc<OriginFilter>>,
}

impl fmt::Debug for AccessControl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let has_passwords = self.knows.is_some();
        f.debug_struct("Entry").field("has_passwords", &has_passwords).finish_non_exhaustive()
    }
}

/// A TLS certificate and its private key.
#[derive(Clone)]
pub struct Tls(TlsAcceptor);

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tls").finish_non_exhaustive()
    }
}

impl Tls {
    /// Loads the certificate chain and key from PEM files.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or if the key does not match the certificate.
    #[allow(
        deprecated,
        reason = "the replacement provider requires CMake and takes minutes to build"
    )]
    pub fn read(certificates: &Path, key: &Path) -> io::Result<Self> {
        let wrong = |path: &Path, why: &dyn fmt::Display| {
            io::Error::new(io::ErrorKind::InvalidData, format!("{}: {why}", path.display()))
        };
        let chain = CertificateDer::pem_file_iter(certificates).and_then(Iterator::collect);
        let chain: Vec<_> = chain.map_err(|error| wrong(certificates, &error))?;
        if chain.is_empty() {
            return Err(wrong(certificates, &"no certificate found"));
        }
        let secret = PrivateKeyDer::from_pem_file(key).map_err(|error| match error {
            pem::Error::NoItemsFound => wrong(key, &"no private key found"),
            error => wrong(key, &error),
        })?;
        let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(|error| wrong(certificates, &error))?
            .with_no_client_auth()
            .with_single_cert(chain, secret)
            .map_err(|error| match error {
                rustls::Error::InconsistentKeys(_) => {
                    wrong(key, &format!("this key does not match {}", certificates.display()))
                }
                error => wrong(certificates, &error),
            })?;
        Ok(Self(TlsAcceptor::from(Arc::new(config))))
    }

    /// Performs the server's side of a handshake.
    ///
    /// # Errors
    /// Fails if the handshake fails or takes more than 30 s.
    pub async fn accept(&self, stream: TcpStream) -> io::Result<TlsStream<TcpStream>> {
        timeout(HANDSHAKE_TIMEOUT, self.0.accept(stream)).await?
    }
}

/// Rejects requests without a valid password.
pub(crate) async fn require_password(
    State(knows): State<Arc<PasswordValidator>>,
    request: Request,
    next: Next,
) -> Response {
    let header = request.headers().get(AUTHORIZATION).map(HeaderValue::as_bytes);
    let password = header.and_then(|header| {
        let (scheme, password) = header.split_at_checked("Bearer ".len())?;
        scheme.eq_ignore_ascii_case(b"Bearer ").then_some(password)
    });
    if password.is_some_and(|password| knows(password)) {
        return next.run(request).await;
    }
    let text = if header.is_some() { "Wrong password" } else { "Password required" };
    let mut response = Error::new(StatusCode::UNAUTHORIZED, text).into_response();
    response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    response
}
