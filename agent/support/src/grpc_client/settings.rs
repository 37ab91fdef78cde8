//! The connection settings of extension servers, validated before any call is made.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use gateway_api::duration;
use gateway_api::envoy_gateway::EnvoyGateway;
use gateway_api::envoy_gateway::extension::{ExtensionManager, ExtensionService, ExtensionServiceRetry, ExtensionTls};
use gateway_api::extension_server::ExtensionServer;
use gateway_api::gateway_api::references::SecretObjectReference;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::kubernetes::quantity::Quantity;
use tonic::Code;

use crate::program::durations::positive;

/// The default maximum size of a response, in bytes.
const MESSAGE_LIMIT: usize = 4 * 1024 * 1024;

/// One server.
#[derive(Clone, Debug, PartialEq)]
pub struct ServerSettings {
    /// Its name, by which requests refer to it.
    pub name: Arc<str>,
    /// Where it is.
    pub address: ServerAddress,
    /// Set where the connection is encrypted.
    pub tls: Option<ServerTls>,
    /// Its retry policy.
    pub retry: RetrySettings,
    /// The timeout of a call with all its attempts, if one is configured.
    pub timeout: Option<Duration>,
    /// The maximum response size, in bytes.
    pub max_response_bytes: usize,
    /// The maximum request size, in bytes; unlimited by default.
    pub max_request_bytes: usize,
}

/// Where a server is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServerAddress {
    /// A name or IP address, and a port.
    Tcp(String, u16),
    /// A socket of this host.
    Unix(PathBuf),
}

/// The Secrets of a connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerTls {
    /// The Secret whose `tls.crt` is the CA of the server's certificate.
    pub ca: ObjectKey,
    /// The Secret with our client certificate.
    pub identity: Option<ObjectKey>,
}

/// The retry policy for calls.
#[derive(Clone, Debug, PartialEq)]
pub struct RetrySettings {
    /// The maximum number of attempts.
    pub attempts: u32,
    /// The initial backoff.
    pub initial_backoff: Duration,
    /// The maximum backoff.
    pub max_backoff: Duration,
    /// The backoff multiplier.
    pub multiplier: f64,
    /// The status codes that are retried.
    pub retryable_codes: Vec<Code>,
}

impl ServerSettings {
    /// All servers that `file` names; Secrets without a namespace are in `namespace`.
    ///
    /// # Errors
    /// When a server's configuration is invalid.
    pub fn all(file: &EnvoyGateway, namespace: &str) -> anyhow::Result<Vec<Self>> {
        ensure!(
            file.extension_manager.is_none() || file.extension_managers.is_empty(),
            "extensionManager and extensionManagers are both set: list all servers in extensionManagers"
        );
        let mut names = BTreeSet::new();
        let mut servers = Vec::new();
        for (index, configured) in file.extension_managers().iter().enumerate() {
            let field = if file.extension_managers.is_empty() {
                "extensionManager".to_owned()
            } else {
                let name = configured.name.as_deref().unwrap_or_default();
                ensure!(!name.is_empty(), "extensionManagers[{index}].name is missing");
                ensure!(
                    names.insert(name),
                    "extensionManagers[{index}].name: duplicate name {name}"
                );
                format!("extensionManagers[{index}]")
            };
            servers.push(Self::new(configured, namespace).context(field)?);
        }
        Ok(servers)
    }

    fn new(configured: &ExtensionManager, namespace: &str) -> anyhow::Result<Self> {
        let hooks = configured
            .hooks
            .as_ref()
            .and_then(|hooks| hooks.xds_translator.as_ref());
        ensure!(
            hooks.is_some_and(|hooks| !hooks.pre.is_empty() || !hooks.post.is_empty()),
            "hooks.xdsTranslator.post is missing: list the hooks that the server implements"
        );
        let service = configured
            .service
            .as_ref()
            .context("service is missing: set the server's address")?;
        let limit = configured.max_message_size.as_ref().map(message_limit).transpose()?;
        Ok(Self {
            max_response_bytes: limit.unwrap_or(MESSAGE_LIMIT),
            max_request_bytes: limit.unwrap_or(usize::MAX),
            ..Self::of_service(&ExtensionServer::from(configured).name, service, namespace)?
        })
    }

    /// The server in a `service` field, with the default message limits.
    pub fn of_service(name: &str, service: &ExtensionService, namespace: &str) -> anyhow::Result<Self> {
        let plain = Self::plain(name, address(service).context("service")?)?;
        let tls = match &service.tls {
            Some(tls) => Some(ServerTls::new(tls, namespace).context("service.tls")?),
            None => None,
        };
        Ok(Self {
            tls,
            retry: RetrySettings::new(service.retry.as_ref()).context("service.retry")?,
            timeout: positive(service.timeout, "service.timeout")?,
            ..plain
        })
    }

    /// A server without TLS, with the default retries and message limits.
    pub fn plain(name: &str, address: ServerAddress) -> anyhow::Result<Self> {
        Ok(Self {
            name: name.into(),
            address,
            tls: None,
            retry: RetrySettings::new(None)?,
            timeout: None,
            max_response_bytes: MESSAGE_LIMIT,
            max_request_bytes: usize::MAX,
        })
    }
}

/// `maxMessageSize` in bytes.
fn message_limit(size: &Quantity) -> anyhow::Result<usize> {
    match size.value().map(usize::try_from) {
        Some(Ok(bytes)) if bytes > 0 => Ok(bytes),
        _ => bail!("maxMessageSize {size} is not a number of bytes"),
    }
}

/// The address of `service`, from the first of its fields that is set.
fn address(service: &ExtensionService) -> anyhow::Result<ServerAddress> {
    let ExtensionService {
        hostname,
        fqdn,
        ip,
        unix,
        zone: _,
        host,
        port,
        tls: _,
        timeout: _,
        retry: _,
    } = service;
    if let Some(fqdn) = fqdn {
        tcp_address(&fqdn.hostname, fqdn.port)
    } else if let Some(ip) = ip {
        tcp_address(&ip.address, ip.port)
    } else if let Some(unix) = unix {
        Ok(ServerAddress::Unix(unix.path.clone().into()))
    } else if let Some(host) = hostname.as_ref().or(host.as_ref()) {
        tcp_address(host, port.unwrap_or(80))
    } else {
        bail!("no address: set fqdn, ip or unix")
    }
}

fn tcp_address(host: &str, port: i32) -> anyhow::Result<ServerAddress> {
    match u16::try_from(port) {
        Ok(port) if port > 0 => Ok(ServerAddress::Tcp(host.to_owned(), port)),
        _ => bail!("the port of {host} must be between 1 and 65535"),
    }
}

/// The Secret that `reference` names. Without a namespace, it is in `default_namespace`.
fn secret_key(reference: &SecretObjectReference, default_namespace: &str) -> anyhow::Result<ObjectKey> {
    let SecretObjectReference {
        group,
        kind,
        name,
        namespace,
    } = reference;
    let is_secret = group.as_deref().is_none_or(str::is_empty) && kind.as_deref().is_none_or(|kind| kind == "Secret");
    ensure!(is_secret && !name.is_empty(), "must refer to a Secret by name");
    let namespace = namespace.as_deref().filter(|namespace| !namespace.is_empty());
    Ok(ObjectKey::new(namespace.unwrap_or(default_namespace), name))
}

impl ServerTls {
    fn new(configured: &ExtensionTls, namespace: &str) -> anyhow::Result<Self> {
        let ExtensionTls {
            certificate_ref,
            client_certificate_ref,
        } = configured;
        let ca = secret_key(certificate_ref, namespace).context("certificateRef")?;
        let identity = match client_certificate_ref {
            Some(reference) => Some(secret_key(reference, namespace).context("clientCertificateRef")?),
            None => None,
        };
        Ok(Self { ca, identity })
    }
}

impl RetrySettings {
    fn new(configured: Option<&ExtensionServiceRetry>) -> anyhow::Result<Self> {
        let defaults = ExtensionServiceRetry::default();
        let ExtensionServiceRetry {
            max_attempts,
            initial_backoff,
            max_backoff,
            backoff_multiplier,
            retryable_status_codes,
        } = configured.unwrap_or(&defaults);

        // A call is attempted at least once, whatever the number.
        let attempts = match max_attempts {
            Some(attempts) => u32::try_from(*attempts).unwrap_or(1).max(1),
            None => 4,
        };
        let multiplier = match backoff_multiplier {
            Some(fraction) => {
                let denominator = fraction
                    .denominator
                    .filter(|denominator| *denominator > 0)
                    .unwrap_or(100);
                f64::from(fraction.numerator) / f64::from(denominator)
            }
            None => 2.0,
        };
        let mut retryable_codes = Vec::new();
        for name in retryable_status_codes {
            retryable_codes.push(parse_code(name)?);
        }
        if retryable_codes.is_empty() {
            retryable_codes.push(Code::Unavailable);
        }

        Ok(Self {
            attempts,
            initial_backoff: backoff(*initial_backoff).unwrap_or(Duration::from_millis(100)),
            max_backoff: backoff(*max_backoff).unwrap_or(Duration::from_secs(1)),
            multiplier,
            retryable_codes,
        })
    }
}

/// A configured backoff. A negative one counts as not set: it only decides how soon a failed call is repeated.
fn backoff(configured: Option<duration::Duration>) -> Option<Duration> {
    let nanos = u64::try_from(configured?.as_nanos()).ok()?;
    Some(Duration::from_nanos(nanos))
}

/// The gRPC error code with this name.
fn parse_code(name: &str) -> anyhow::Result<Code> {
    match (1..=16).map(Code::from_i32).find(|code| code_name(*code) == name) {
        Some(code) => Ok(code),
        None => bail!("RetryableStatusCodes: {name} is not a gRPC status code; use a name such as UNAVAILABLE"),
    }
}

/// A status as the configuration spells it: `DEADLINE_EXCEEDED`.
fn code_name(code: Code) -> String {
    let mut spelt = String::new();
    for (index, letter) in format!("{code:?}").char_indices() {
        if index > 0 && letter.is_ascii_uppercase() {
            spelt.push('_');
        }
        spelt.push(letter.to_ascii_uppercase());
    }
    spelt
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use serde_json::{Value, json};

    use super::*;

    fn read(file: &Value) -> anyhow::Result<Vec<ServerSettings>> {
        ServerSettings::all(&reading::read(file).unwrap(), "gw")
    }

    #[test]
    fn extension_server_settings_are_read_from_the_configuration() {
        let hooks = json!({"xdsTranslator": {"post": ["Route"]}});
        let servers = read(
            &json!({"extensionManager": {"hooks": hooks, "maxMessageSize": "8M", "service": {
                "fqdn": {"hostname": "a.example.com", "port": 5005}, "timeout": "3s",
                "tls": {"certificateRef": {"name": "ca"}, "clientCertificateRef": {"name": "own", "namespace": "x"}},
                "retry": {"maxAttempts": 2, "initialBackoff": "5ms", "RetryableStatusCodes": ["DEADLINE_EXCEEDED", "CANCELLED"]},
            }}}),
        );
        let servers = servers.unwrap();
        let [
            ServerSettings {
                name,
                address,
                tls,
                retry,
                timeout,
                max_response_bytes,
                max_request_bytes,
            },
        ] = servers.as_slice()
        else {
            panic!()
        };
        assert_eq!(
            (&**name, address),
            ("extension", &ServerAddress::Tcp("a.example.com".into(), 5005))
        );
        let secrets = ServerTls {
            ca: ObjectKey::new("gw", "ca"),
            identity: Some(ObjectKey::new("x", "own")),
        };
        assert_eq!(tls, &Some(secrets));
        assert_eq!((*max_response_bytes, *max_request_bytes), (8_000_000, 8_000_000));
        let wanted = RetrySettings {
            attempts: 2,
            initial_backoff: Duration::from_millis(5),
            max_backoff: Duration::from_secs(1),
            multiplier: 2.0,
            retryable_codes: vec![Code::DeadlineExceeded, Code::Cancelled],
        };
        assert_eq!((retry, *timeout), (&wanted, Some(Duration::from_secs(3))));
    }

    #[test]
    fn invalid_extension_server_setting_is_reported_with_its_field() {
        let hooks = json!({"xdsTranslator": {"post": ["Route"]}});
        let unix = json!({"unix": {"path": "/run/x"}});
        for (file, words) in [
            (
                json!({"extensionManager": {"service": unix}}),
                "extensionManager: hooks.xdsTranslator.post is missing",
            ),
            (
                json!({"extensionManager": {"hooks": hooks}}),
                "extensionManager: service is missing",
            ),
            (
                json!({"extensionManager": {"hooks": hooks, "service": {}}}),
                "extensionManager: service: no address",
            ),
            (
                json!({"extensionManager": {"hooks": hooks, "service": {"unix": {"path": "/x"}, "timeout": "0s"}}}),
                "service.timeout must be greater than zero",
            ),
            (
                json!({"extensionManagers": [{"hooks": hooks, "service": unix}]}),
                "extensionManagers[0].name is missing",
            ),
            (
                json!({"extensionManagers": [{"name": "a", "hooks": hooks, "service": unix}, {"name": "a", "hooks": hooks, "service": unix}]}),
                "extensionManagers[1].name: duplicate name a",
            ),
            (
                json!({"extensionManager": {"hooks": hooks, "service": {"unix": {"path": "/x"}, "retry": {"RetryableStatusCodes": ["Unavailable"]}}}}),
                "Unavailable is not a gRPC status code",
            ),
        ] {
            let error = format!("{:#}", read(&file).unwrap_err());
            assert!(error.contains(words), "{error}");
        }
    }
}
