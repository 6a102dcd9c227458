//! Mutual TLS between members: each must present a certificate from a trusted authority.

use std::fmt;
use std::io;
use std::path::Path;
use std::sync::Arc;

use rustls::crypto::ring;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::WebPkiClientVerifier;
use rustls::{
    ClientConfig, ClientConnection, Connection, RootCertStore, ServerConfig, ServerConnection,
};

/// A member's TLS certificate and key, and the authorities that it trusts.
#[derive(Clone)]
pub struct TlsConfig {
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
}

impl fmt::Debug for TlsConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Security").finish_non_exhaustive()
    }
}

impl TlsConfig {
    /// Loads a member's certificate chain, its private key and the trusted CA certificates from PEM
    /// files. The certificate must be valid for the host in the member's address.
    ///
    /// # Errors
    /// Fails if a file cannot be read, or if the key does not match the certificate.
    #[allow(
        deprecated,
        reason = "the replacement provider requires CMake and takes minutes to build"
    )]
    pub fn read(certificates: &Path, key: &Path, authorities: &Path) -> io::Result<Self> {
        let wrong = |path: &Path, why: &dyn fmt::Display| {
            io::Error::new(io::ErrorKind::InvalidData, format!("{}: {why}", path.display()))
        };
        let read = |path: &Path| {
            let all = CertificateDer::pem_file_iter(path)
                .and_then(Iterator::collect::<Result<Vec<_>, _>>);
            let all = all.map_err(|error| wrong(path, &error))?;
            if all.is_empty() { Err(wrong(path, &"no certificate found")) } else { Ok(all) }
        };
        let chain = read(certificates)?;
        let secret = PrivateKeyDer::from_pem_file(key).map_err(|error| wrong(key, &error))?;
        let mut roots = RootCertStore::empty();
        for authority in read(authorities)? {
            roots.add(authority).map_err(|error| wrong(authorities, &error))?;
        }
        let (roots, provider) = (Arc::new(roots), Arc::new(ring::default_provider()));
        let verifier =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(&provider))
                .build()
                .map_err(|error| wrong(authorities, &error))?;
        let server = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .and_then(|it| {
                it.with_client_cert_verifier(verifier)
                    .with_single_cert(chain.clone(), secret.clone_key())
            });
        let client = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .and_then(|it| it.with_root_certificates(roots).with_client_auth_cert(chain, secret));
        Ok(Self {
            server: Arc::new(server.map_err(|error| wrong(certificates, &error))?),
            client: Arc::new(client.map_err(|error| wrong(certificates, &error))?),
        })
    }

    /// Creates the TLS session for an incoming connection.
    pub(crate) fn server_session(&self) -> io::Result<Connection> {
        let connection =
            ServerConnection::new(Arc::clone(&self.server)).map_err(io::Error::other)?;
        Ok(connection.into())
    }

    /// Creates the TLS session for a connection to the member at `HOST:PORT`.
    pub(crate) fn client_session(&self, address: &str) -> io::Result<Connection> {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
        let name = ServerName::try_from(host).map_err(io::Error::other)?;
        let link = ClientConnection::new(Arc::clone(&self.client), name);
        Ok(link.map_err(io::Error::other)?.into())
    }
}
