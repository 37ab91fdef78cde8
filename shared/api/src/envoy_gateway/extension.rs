//! Extension servers in the EnvoyGateway configuration: their hooks and connection settings.

use serde::{Deserialize, Serialize};

use crate::backend::{FqdnEndpoint, IpEndpoint, UnixSocket};
use crate::duration::Duration;
use crate::gateway_api::fraction::Fraction;
use crate::gateway_api::references::SecretObjectReference;
use crate::kubernetes::quantity::Quantity;
use crate::schema::string_enum::string_enum;

/// An extension server: your own service that modifies the proxies' xDS configuration and handles custom kinds.
#[apply(api_struct!)]
pub struct ExtensionManager {
    /// Name of the server in logs and metrics. Required, and must be unique, in `extensionManagers`.
    pub name: Option<String>,
    /// Kinds that the server handles as route filters.
    pub resources: Vec<GroupVersionKind>,
    /// Kinds that the server handles as policies attached to Gateways in the same namespace.
    pub policy_resources: Vec<GroupVersionKind>,
    /// Kinds that the server handles as route backends.
    pub backend_resources: Vec<GroupVersionKind>,
    /// Kinds that the server handles as listener certificates, in the `Secret` hook.
    pub secret_resources: Vec<GroupVersionKind>,
    /// The hooks for which the server is called. Required.
    pub hooks: Option<ExtensionHooks>,
    /// Address of the server. Required.
    pub service: Option<ExtensionService>,
    /// Behavior when the server fails: with `true`, proxies get the configuration without its changes; with `false`,
    /// they keep their current configuration. `false` when absent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fail_open: bool,
    /// Maximum size of messages to and from the server, in bytes, such as `8M`. `4M` when absent.
    pub max_message_size: Option<Quantity>,
}

/// A kind of object.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupVersionKind {
    /// API group, such as `example.com`.
    pub group: String,
    /// Version of the group, such as `v1alpha1`.
    pub version: String,
    /// Name of the kind, such as `Widget`.
    pub kind: String,
}

impl GroupVersionKind {
    /// The plural resource name for URLs, derived the way CRD generators do it, since API discovery may be unavailable.
    pub fn plural(&self) -> String {
        let kind = self.kind.to_lowercase();
        match kind.strip_suffix('y') {
            Some(stem) if !stem.ends_with(['a', 'e', 'i', 'o', 'u']) => format!("{stem}ies"),
            _ if ["s", "x", "z", "ch", "sh"].iter().any(|ending| kind.ends_with(ending)) => format!("{kind}es"),
            _ => format!("{kind}s"),
        }
    }
}

/// The hooks for which an extension server is called.
#[apply(api_struct!)]
pub struct ExtensionHooks {
    /// Hooks in xDS translation, where the server can inspect and modify the resources sent to proxies.
    pub xds_translator: Option<XdsTranslatorHooks>,
}

/// Address of an extension server. One of `fqdn`, `ip` and `unix` is required.
#[apply(api_struct!)]
pub struct ExtensionService {
    /// Not used for extension servers.
    pub hostname: Option<String>,
    /// Domain name and port of the server.
    pub fqdn: Option<FqdnEndpoint>,
    /// IP address and port of the server.
    pub ip: Option<IpEndpoint>,
    /// Path of the server's Unix socket.
    pub unix: Option<UnixSocket>,
    /// Not used for extension servers.
    pub zone: Option<String>,
    /// Deprecated: use `fqdn` or `ip`. Name or address of the server.
    pub host: Option<String>,
    /// Deprecated: use `fqdn` or `ip`. Port of `host`; 80 when absent.
    pub port: Option<i32>,
    /// TLS certificates for the connection. Plaintext when absent.
    pub tls: Option<ExtensionTls>,
    /// Timeout of a call, including the connection and all retries. When absent, each attempt has its own timeout.
    pub timeout: Option<Duration>,
    /// Retry settings for failed calls.
    pub retry: Option<ExtensionServiceRetry>,
}

/// The points in xDS translation at which an extension server is called.
#[apply(api_struct!)]
pub struct XdsTranslatorHooks {
    /// Has no effect: the server is never called before a resource is generated.
    pub pre: Vec<XdsTranslatorHook>,
    /// Generated resources that the server receives and may modify: each `VirtualHost`, `Route`, `HTTPListener`,
    /// `Cluster` or `Endpoints`, or all at once (`Translation`). `Secret` resolves objects of `secretResources`.
    pub post: Vec<XdsTranslatorHook>,
    /// Which resources are sent to the server in the `Translation` hook.
    pub translation: Option<TranslationConfig>,
}

string_enum! {
    /// A hook, named after the resources that the extension server receives.
    pub closed enum XdsTranslatorHook {
        VirtualHost = "VirtualHost",
        Route = "Route",
        HttpListener = "HTTPListener",
        Cluster = "Cluster",
        Endpoints = "Endpoints",
        Translation = "Translation",
        Secret = "Secret",
    }
}

/// Certificates for the connection to an extension server.
#[apply(api_struct!)]
pub struct ExtensionTls {
    /// Secret with the CA certificate that signs the server's certificate, under `tls.crt`.
    pub certificate_ref: SecretObjectReference,
    /// Secret with the client certificate and key that the agent presents to the server, under `tls.crt` and `tls.key`.
    /// No client certificate when absent.
    pub client_certificate_ref: Option<SecretObjectReference>,
}

/// Retry settings for failed calls to an extension server.
#[apply(api_struct!)]
pub struct ExtensionServiceRetry {
    /// Maximum number of attempts per call. 4 when absent.
    pub max_attempts: Option<i64>,
    /// Backoff before the first retry. `100ms` when absent.
    pub initial_backoff: Option<Duration>,
    /// Maximum backoff between attempts. `1s` when absent.
    pub max_backoff: Option<Duration>,
    /// Factor by which the backoff grows with each retry. It doubles when absent.
    pub backoff_multiplier: Option<Fraction>,
    /// Names of the gRPC status codes that trigger a retry. Only `UNAVAILABLE` when absent. In the file this field is
    /// capitalized: `RetryableStatusCodes`.
    #[serde(rename = "RetryableStatusCodes")]
    pub retryable_status_codes: Vec<String>,
}

/// Which resources are sent to an extension server in the `Translation` hook.
#[apply(api_struct!)]
pub struct TranslationConfig {
    /// Whether listeners are sent.
    pub listener: Option<ListenerTranslationConfig>,
    /// Whether routes are sent.
    pub route: Option<RouteTranslationConfig>,
    /// Whether clusters are sent.
    pub cluster: Option<ClusterTranslationConfig>,
    /// Whether secrets are sent.
    pub secret: Option<SecretTranslationConfig>,
}

/// Whether an extension server gets listeners.
#[apply(api_struct!)]
pub struct ListenerTranslationConfig {
    /// `true` sends all listeners. `false` when absent.
    pub include_all: Option<bool>,
}

/// Whether an extension server gets routes.
#[apply(api_struct!)]
pub struct RouteTranslationConfig {
    /// `true` sends all routes. `false` when absent.
    pub include_all: Option<bool>,
}

/// Whether an extension server gets clusters.
#[apply(api_struct!)]
pub struct ClusterTranslationConfig {
    /// `false` sends no clusters. `true` when absent.
    pub include_all: Option<bool>,
}

/// Whether an extension server gets secrets.
#[apply(api_struct!)]
pub struct SecretTranslationConfig {
    /// `false` sends no secrets, which contain private keys. `true` when absent.
    pub include_all: Option<bool>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kind_plural_follows_the_rules_of_crd_generators() {
        for (kind, plural) in [
            ("Widget", "widgets"),
            ("RatePolicy", "ratepolicies"),
            ("EdgeGateway", "edgegateways"),
            ("Mesh", "meshes"),
            ("GatewayClass", "gatewayclasses"),
        ] {
            let kind = GroupVersionKind {
                kind: kind.to_owned(),
                ..GroupVersionKind::default()
            };
            assert_eq!(kind.plural(), plural);
        }
    }
}
