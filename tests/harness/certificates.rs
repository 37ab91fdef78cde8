//! Certificates for one test, signed by its own CA.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::net::SocketAddr;
use std::sync::Arc;

use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, CertifiedIssuer, DnType, IsCa, KeyIdMethod,
    KeyPair, RevokedCertParams, SerialNumber,
};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::client::WantsClientCert;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::{
    ALL_VERSIONS, ClientConfig, ConfigBuilder, RootCertStore, ServerConfig, SupportedProtocolVersion,
};

/// A certificate authority that exists for one test.
pub struct TestCa {
    issuer: CertifiedIssuer<'static, KeyPair>,
}

/// A certificate and its key, as PEM.
#[derive(Clone, Debug)]
pub struct CertAndKey {
    /// The certificate.
    pub certificate: String,
    /// The private key.
    pub key: String,
}

impl TestCa {
    /// A new CA.
    ///
    /// # Panics
    /// When no key can be made.
    pub fn new() -> Self {
        let mut params = CertificateParams::new(Vec::new()).expect("no names are good names");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        // With the name that all certificates get, those it signs would look as if they had signed themselves.
        params.distinguished_name.push(DnType::CommonName, "the authority of a test");
        let key = KeyPair::generate().expect("a key can be made");
        Self { issuer: CertifiedIssuer::self_signed(params, key).expect("an authority signs itself") }
    }

    /// An intermediate CA that this one signs.
    ///
    /// # Panics
    /// When no key can be made.
    #[must_use]
    pub fn intermediate(&self) -> Self {
        let mut params = CertificateParams::new(Vec::new()).expect("no names are good names");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, "the intermediate CA of a test");
        let key = KeyPair::generate().expect("a key can be made");
        Self { issuer: CertifiedIssuer::signed_by(params, key, &self.issuer).expect("the authority signs") }
    }

    /// A certificate for `host`.
    ///
    /// # Panics
    /// When `host` is no host name.
    pub fn certificate(&self, host: &str) -> CertAndKey {
        self.sign(params(host))
    }

    /// A certificate for `host` that was good from 2001 to 2002.
    ///
    /// # Panics
    /// When `host` is no host name.
    pub fn expired(&self, host: &str) -> CertAndKey {
        let mut params = params(host);
        params.not_before = rcgen::date_time_ymd(2001, 1, 1);
        params.not_after = rcgen::date_time_ymd(2002, 1, 1);
        self.sign(params)
    }

    /// A certificate for `host` that expires this long after the Unix epoch.
    ///
    /// # Panics
    /// When `host` is no host name.
    pub fn expiring_at(&self, host: &str, expiry: std::time::Duration) -> CertAndKey {
        let mut params = params(host);
        params.not_after = rcgen::date_time_ymd(1970, 1, 1) + expiry;
        self.sign(params)
    }

    fn sign(&self, params: CertificateParams) -> CertAndKey {
        let key = KeyPair::generate().expect("a key can be made");
        let certificate = params.signed_by(&key, &self.issuer).expect("the authority signs");
        CertAndKey { certificate: certificate.pem(), key: key.serialize_pem() }
    }

    /// The CA's certificate, as PEM.
    pub fn ca_pem(&self) -> String {
        self.issuer.pem()
    }

    /// A CRL of this CA that revokes the certificates for `hosts`, as PEM.
    ///
    /// # Panics
    /// When the CA can't sign it.
    pub fn crl(&self, hosts: &[&str]) -> String {
        let revoked = |host: &&str| RevokedCertParams {
            serial_number: serial_number(host),
            revocation_time: rcgen::date_time_ymd(2020, 1, 1),
            reason_code: None,
            invalidity_date: None,
        };
        let list = CertificateRevocationListParams {
            this_update: rcgen::date_time_ymd(2020, 1, 1),
            next_update: rcgen::date_time_ymd(2120, 1, 1),
            crl_number: SerialNumber::from(1),
            issuing_distribution_point: None,
            revoked_certs: hosts.iter().map(revoked).collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        list.signed_by(&self.issuer).expect("the authority signs").pem().expect("a list is text")
    }

    fn roots(&self) -> RootCertStore {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from(self.issuer.der().to_vec())).expect("the authority's certificate is good");
        roots
    }

    fn client(&self, versions: &[&'static SupportedProtocolVersion]) -> ConfigBuilder<ClientConfig, WantsClientCert> {
        let provider = Arc::new(tokio_rustls::rustls::crypto::ring::default_provider());
        ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(versions)
            .expect("the provider speaks TLS 1.2 and 1.3")
            .with_root_certificates(self.roots())
    }

    /// A client that trusts only this CA, and verifies the server name.
    ///
    /// # Panics
    /// When the CA's certificate can't be read.
    pub fn client_config(&self) -> Arc<ClientConfig> {
        Arc::new(self.client(ALL_VERSIONS).with_no_client_auth())
    }

    /// The same client, speaking this version of TLS alone.
    ///
    /// # Panics
    /// When the CA's certificate can't be read.
    pub fn client_with_version(&self, version: &'static SupportedProtocolVersion) -> Arc<ClientConfig> {
        Arc::new(self.client(&[version]).with_no_client_auth())
    }

    /// The same client, showing this certificate.
    ///
    /// # Panics
    /// When the CA's certificate or this one can't be read.
    pub fn client_with_certificate(&self, pair: &CertAndKey) -> Arc<ClientConfig> {
        let (chain, key) = pair.read();
        Arc::new(self.client(ALL_VERSIONS).with_client_auth_cert(chain, key).expect("they belong together"))
    }
}

/// What a certificate for `host` says. Its number is made from the name, by which it's found on a list of revoked ones.
fn params(host: &str) -> CertificateParams {
    let mut params = CertificateParams::new(vec![host.to_owned()]).expect("a host name");
    params.serial_number = Some(serial_number(host));
    params
}

fn serial_number(host: &str) -> SerialNumber {
    let mut hasher = DefaultHasher::new();
    host.hash(&mut hasher);
    SerialNumber::from(hasher.finish())
}

impl CertAndKey {
    fn read(&self) -> (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>) {
        let certificate = CertificateDer::from_pem_slice(self.certificate.as_bytes()).expect("a certificate");
        (vec![certificate], PrivateKeyDer::from_pem_slice(self.key.as_bytes()).expect("a key"))
    }

    /// An HTTP/2 and HTTP/1.1 server with this certificate. With a CA in `clients`, it requires a client certificate.
    ///
    /// # Panics
    /// When certificate or key can't be read.
    pub fn server_config(&self, clients: Option<&TestCa>) -> Arc<ServerConfig> {
        let provider = Arc::new(tokio_rustls::rustls::crypto::ring::default_provider());
        let builder = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .expect("the provider speaks TLS 1.2 and 1.3");
        let builder = match clients {
            None => builder.with_no_client_auth(),
            Some(authority) => {
                let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(authority.roots()), provider);
                builder.with_client_cert_verifier(verifier.build().expect("there is an authority"))
            }
        };
        let (chain, key) = self.read();
        let mut config = builder.with_single_cert(chain, key).expect("they belong together");
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Arc::new(config)
    }
}

/// Terminates TLS on a loopback port and forwards the plain text to the port `behind`, while the future runs.
///
/// # Panics
/// When loopback has no free port.
pub async fn tls_terminator(behind: u16, server: Arc<ServerConfig>) -> (SocketAddr, impl Future<Output = ()> + Send) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has a free port");
    let address = listener.local_addr().expect("a bound socket has an address");
    let acceptor = TlsAcceptor::from(server);
    let accepting = async move {
        while let Ok((stream, _)) = listener.accept().await {
            let acceptor = acceptor.clone();
            tokio::spawn(async move {
                let mut outside = acceptor.accept(stream).await?;
                let mut inside = TcpStream::connect(("127.0.0.1", behind)).await?;
                tokio::io::copy_bidirectional(&mut outside, &mut inside).await
            });
        }
    };
    (address, accepting)
}

impl Default for TestCa {
    fn default() -> Self {
        Self::new()
    }
}

/// The ConfigMap `namespace/name` with the CA's certificate.
pub fn config_map(namespace: &str, name: &str, authority: &TestCa) -> String {
    let own = authority.ca_pem();
    let indented: String = own.lines().map(|line| format!("    {line}\n")).collect();
    format!(
        "\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: {namespace}}}\ndata:\n  ca.crt: |\n{indented}"
    )
}

/// The Secret `namespace/name` with this pair.
pub fn secret(namespace: &str, name: &str, pair: &CertAndKey) -> String {
    let indented = |text: &str| text.lines().map(|line| format!("    {line}\n")).collect::<String>();
    format!(
        "
apiVersion: v1
kind: Secret
metadata: {{name: {name}, namespace: {namespace}}}
type: kubernetes.io/tls
stringData:
  tls.crt: |
{}  tls.key: |
{}",
        indented(&pair.certificate),
        indented(&pair.key)
    )
}
