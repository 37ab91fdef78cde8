//! The connection settings of extension servers, validated before any call is made.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use gateway_shared::api::duration;
use gateway_shared::api::envoy_gateway::EnvoyGateway;
use gateway_shared::api::envoy_gateway::extension::{
    ExtensionManager, ExtensionService, ExtensionServiceRetry, ExtensionTls,
};
use gateway_shared::api::gateway_api::references::SecretObjectReference;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::extension_server::ExtensionServer;
use tonic::Code;

use crate::program::checks::positive;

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
        let servers = file.extension_managers().iter().enumerate().map(|(index, configured)| {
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
            Self::new(configured, namespace).context(field)
        });
        servers.collect()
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
        let limit = match &configured.max_message_size {
            None => None,
            Some(size) => {
                let bytes = size
                    .value()
                    .and_then(|bytes| usize::try_from(bytes).ok())
                    .filter(|bytes| *bytes > 0);
                Some(bytes.with_context(|| format!("maxMessageSize {size} is not a number of bytes"))?)
            }
        };
        Ok(Self {
            max_response_bytes: limit.unwrap_or(MESSAGE_LIMIT),
            max_request_bytes: limit.unwrap_or(usize::MAX),
            ..Self::of_service(&ExtensionServer::from(configured).name, service, namespace)?
        })
    }

    /// The server in a `service` field, with the default message limits.
    pub(crate) fn of_service(name: &str, service: &ExtensionService, namespace: &str) -> anyhow::Result<Self> {
        let plain = Self::plain(name, address(service).context("service")?)?;
        Ok(Self {
            tls: service
                .tls
                .as_ref()
                .map(|tls| ServerTls::new(tls, namespace))
                .transpose()
                .context("service.tls")?,
            retry: RetrySettings::new(service.retry.as_ref()).context("service.retry")?,
            timeout: positive(service.timeout, "service.timeout")?,
            ..plain
        })
    }

    /// A server without TLS, with the default retries and message limits.
    pub(crate) fn plain(name: &str, address: ServerAddress) -> anyhow::Result<Self> {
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
    let tcp = |host: &str, port: i32| {
        let port = u16::try_from(port).ok().filter(|port| *port > 0);
        Ok(ServerAddress::Tcp(
            host.to_owned(),
            port.with_context(|| format!("the port of {host} must be between 1 and 65535"))?,
        ))
    };
    match (fqdn, ip, unix, hostname.as_ref().or(host.as_ref())) {
        (Some(fqdn), ..) => tcp(&fqdn.hostname, fqdn.port),
        (_, Some(ip), ..) => tcp(&ip.address, ip.port),
        (_, _, Some(unix), _) => Ok(ServerAddress::Unix(unix.path.clone().into())),
        (_, _, _, Some(host)) => tcp(host, port.unwrap_or(80)),
        _ => bail!("no address: set fqdn, ip or unix"),
    }
}

impl ServerTls {
    fn new(configured: &ExtensionTls, namespace: &str) -> anyhow::Result<Self> {
        let ExtensionTls {
            certificate_ref,
            client_certificate_ref,
        } = configured;
        let secret = |reference: &SecretObjectReference| {
            let SecretObjectReference {
                group,
                kind,
                name,
                namespace: own,
            } = reference;
            let is_secret =
                group.as_deref().is_none_or(str::is_empty) && kind.as_deref().is_none_or(|it| it == "Secret");
            ensure!(is_secret && !name.is_empty(), "must refer to a Secret by name");
            let own = own.as_deref().filter(|own| !own.is_empty());
            Ok(ObjectKey::new(own.unwrap_or(namespace), name))
        };
        Ok(Self {
            ca: secret(certificate_ref).context("certificateRef")?,
            identity: client_certificate_ref
                .as_ref()
                .map(secret)
                .transpose()
                .context("clientCertificateRef")?,
        })
    }
}

impl RetrySettings {
    fn new(configured: Option<&ExtensionServiceRetry>) -> anyhow::Result<Self> {
        let nothing = ExtensionServiceRetry::default();
        let ExtensionServiceRetry {
            max_attempts,
            initial_backoff,
            max_backoff,
            backoff_multiplier,
            retryable_status_codes,
        } = configured.unwrap_or(&nothing);
        let pause = |configured: Option<duration::Duration>, default: Duration| {
            configured
                .and_then(|configured| u64::try_from(configured.as_nanos()).ok())
                .map_or(default, Duration::from_nanos)
        };
        let multiplier = backoff_multiplier.as_ref().map_or(2.0, |part| {
            f64::from(part.numerator) / f64::from(part.denominator.filter(|it| *it > 0).unwrap_or(100))
        });
        let codes = retryable_status_codes.iter().map(|name| {
            let code = (1..=16).map(Code::from_i32).find(|code| code_name(*code) == *name);
            code.with_context(|| {
                format!("RetryableStatusCodes: {name} is not a gRPC status code; use a name such as UNAVAILABLE")
            })
        });
        let codes: Vec<Code> = codes.collect::<anyhow::Result<_>>()?;
        Ok(Self {
            attempts: max_attempts.map_or(4, |most| u32::try_from(most).unwrap_or(1)).max(1),
            initial_backoff: pause(*initial_backoff, Duration::from_millis(100)),
            max_backoff: pause(*max_backoff, Duration::from_secs(1)),
            multiplier,
            retryable_codes: if codes.is_empty() {
                vec![Code::Unavailable]
            } else {
                codes
            },
        })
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
    use serde_json::{Value, json};

    use super::*;

    fn read(file: &Value) -> anyhow::Result<Vec<ServerSettings>> {
        ServerSettings::all(&serde_json::from_value(file.clone()).unwrap(), "gw")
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
