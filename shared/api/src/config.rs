//! The settings that translation needs, from the EnvoyGateway configuration and the runtime environment.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

use crate::backend::cluster_settings::ClusterSettings;
use crate::duration::Duration;
use crate::envoy_gateway::behavior::Behavior;
use crate::envoy_gateway::extension::GroupVersionKind;
use crate::envoy_gateway::{EnvoyGateway, RuntimeFlag, RuntimeFlags};
use crate::envoy_proxy::envoy_version::EnvoyVersion;
use crate::envoy_proxy::profile::{ProfileChoice, ProxyProfile};
use crate::envoy_proxy::{EnvoyProxy, EnvoyProxySpec};
use crate::extension_server::ExtensionServer;

/// The default namespace of the control plane.
pub const DEFAULT_CONTROLLER_NAMESPACE: &str = "envoy-gateway-system";

/// The DNS domain of most clusters.
pub const DEFAULT_DNS_DOMAIN: &str = "cluster.local";

/// The port on which the agent serves Wasm modules to proxies.
pub const MODULE_PORT: u16 = 18002;

/// The settings of one control plane. They don't change while it runs: a new configuration starts from empty caches.
#[derive(Clone, Debug, PartialEq)]
pub struct Config {
    /// Classes with this `controllerName` are ours.
    pub controller_name: String,
    /// The release of Envoy Gateway to follow. Translation reads it only through its `Conventions`.
    pub behavior: Behavior,
    /// The namespace the control plane runs in, and by default its fleets.
    pub controller_namespace: String,
    /// The cluster's DNS domain.
    pub dns_domain: String,
    /// The primary IP family of the cluster's Services is IPv6, which is then the default `ipFamily` of proxies.
    pub ipv6_cluster: bool,
    /// Fleets run in their Gateway's namespace.
    pub gateway_namespace_mode: bool,
    /// Backend objects may be used.
    pub backend_enabled: bool,
    /// EnvoyPatchPolicies are applied.
    pub envoy_patch_policy_enabled: bool,
    /// Lua in EnvoyExtensionPolicies is applied.
    pub lua_enabled: bool,
    /// EnvoyExtensionPolicies may have `backends`.
    pub extension_backends_enabled: bool,
    /// Secrets may be references to an SDS server.
    pub sds_secret_ref_enabled: bool,
    /// How proxies call the global rate limit service, if one is configured.
    pub rate_limit_service: Option<RateLimitService>,
    /// The settings of the proxies' cluster for that service.
    pub rate_limit_cluster: Option<Box<ClusterSettings>>,
    /// `http1` of ClientTrafficPolicies doesn't affect clusters (runtime flag
    /// `ApplyClientTrafficPolicyHTTP1SettingsToClientsOnly`).
    pub http1_for_clients_only: bool,
    /// One secret for each object that uses the system's trust store, instead of one for all.
    pub per_resource_system_ca_secret: bool,
    /// xDS names of the second scheme (runtime flag `XDSNameSchemeV2`).
    pub xds_name_scheme_v2: bool,
    /// Routes are ranked by their own hostnames first (runtime flag `RouteHostnamePrecedence`).
    pub route_hostname_precedence: bool,
    /// The proxies run on this host, beside the control plane.
    pub running_on_host: bool,
    /// The version of the Envoy binary that they run. Only an agent that has found the binary sets this.
    pub host_envoy: Option<EnvoyVersion>,
    /// Where the xDS server of a standalone agent listens; `None` for the socket in its state directory.
    pub host_xds: Option<SocketAddr>,
    /// The mode is [`AgentMode::Cluster`]. Read it with [`Self::mode`].
    pub protects_loopback: bool,
    /// The input is a user's manifests, which don't include the control plane's own objects. If the proxies' certificate
    /// isn't among them, it is unknown rather than missing.
    pub input_lacks_control_plane: bool,
    /// EnvoyProxies may patch the Kubernetes objects of their fleets (runtime flag `EnvoyProxyPatch`).
    pub envoy_proxy_patch: bool,
    /// Dynamic resolvers don't connect to loopback or cloud metadata addresses (runtime flag
    /// `DynamicResolverProtection`).
    pub dynamic_resolver_protection: bool,
    /// Where proxies fetch Wasm modules over plain HTTP; `None` if a Service in the cluster serves them.
    pub module_server: Option<SocketAddr>,
    /// Proxies report the outcome of each request to the agent. Only an agent that runs its proxies sets this.
    pub request_log: bool,
    /// The proxies are managed by a remote infrastructure provider.
    pub infra_remotely_managed: bool,
    /// The extension servers, in the order they are called.
    pub extension_servers: Arc<[ExtensionServer]>,
    /// The key that signs OIDC cookies if the objects have no Secret `envoy-oidc-hmac`. Only a standalone agent sets it.
    pub oidc_hmac_key: Option<SecretKey>,
    /// The runtime flag `OIDCTokenCookieChunking`; `None` leaves it to the `Conventions`.
    pub oidc_token_cookie_chunking: Option<bool>,
    /// The defaults for every EnvoyProxy.
    pub default_envoy_proxy: Option<Arc<EnvoyProxySpec>>,
    /// The default profile, with `Compatible` for `LeanStatistics`. Read it with [`Self::profile`].
    pub proxy_profile: ProxyProfile,
    /// Proxies get the metadata of xDS resources even if nothing reads it (runtime flag `AlwaysSendMetadata`).
    pub always_send_metadata: bool,
    /// Envoy searches xDS resources for unknown and deprecated fields (runtime flag `UnknownFieldWarnings`).
    pub check_unknown_fields: bool,
}

/// A key that is never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretKey(pub Arc<[u8]>);

impl std::fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SecretKey(..)")
    }
}

/// How proxies call the global rate limit service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RateLimitService {
    /// The timeout of a call; `None` is Envoy's default.
    pub timeout: Option<Duration>,
    /// Whether requests are rejected while the service doesn't respond.
    pub fail_closed: bool,
}

/// Whether the control plane runs in a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AgentMode {
    /// It reads the objects of a cluster's tenants. The agent refuses to combine those with proxies on its own host.
    Cluster,
    /// It reads its operator's files.
    Standalone,
}

impl AgentMode {
    /// Whether objects may not name loopback addresses. In a pod, those lead to Envoy's admin interface.
    pub const fn refuses_loopback(self) -> bool {
        matches!(self, Self::Cluster)
    }
}

impl Default for Config {
    /// The settings of an empty configuration file.
    fn default() -> Self {
        Self::new(&EnvoyGateway::default())
    }
}

impl Config {
    /// The settings from `file`, with the default namespace and DNS domain.
    pub fn new(file: &EnvoyGateway) -> Self {
        let apis = file.extension_apis.clone().unwrap_or_default();
        Self {
            controller_name: file.controller_name().to_owned(),
            behavior: file.behavior.unwrap_or(Behavior::DEFAULT),
            controller_namespace: DEFAULT_CONTROLLER_NAMESPACE.to_owned(),
            dns_domain: DEFAULT_DNS_DOMAIN.to_owned(),
            ipv6_cluster: false,
            gateway_namespace_mode: file.gateway_namespace_mode(),
            backend_enabled: apis.enable_backend,
            envoy_patch_policy_enabled: apis.enable_envoy_patch_policy,
            lua_enabled: !apis.lua_disabled(),
            extension_backends_enabled: apis.enable_extension_backends,
            sds_secret_ref_enabled: apis.enable_sds_secret_ref,
            rate_limit_service: file.rate_limit.as_ref().map(|service| RateLimitService {
                timeout: service.timeout,
                fail_closed: service.fail_closed,
            }),
            rate_limit_cluster: file
                .rate_limit
                .as_ref()
                .and_then(|service| service.service_settings.clone()),
            http1_for_clients_only: file.runtime_flag(&RuntimeFlag::Http1SettingsForClientsOnly),
            per_resource_system_ca_secret: file.runtime_flag(&RuntimeFlag::PerResourceSystemCaSecret),
            xds_name_scheme_v2: file.runtime_flag(&RuntimeFlag::XdsNameSchemeV2),
            route_hostname_precedence: file.runtime_flag(&RuntimeFlag::RouteHostnamePrecedence),
            running_on_host: file.runs_on_host(),
            host_envoy: None,
            host_xds: None,
            protects_loopback: file.runs_on_kubernetes() && !file.runs_on_host(),
            input_lacks_control_plane: false,
            envoy_proxy_patch: file.runtime_flag(&RuntimeFlag::EnvoyProxyPatch),
            dynamic_resolver_protection: file.runtime_flag(&RuntimeFlag::DynamicResolverProtection),
            module_server: None,
            request_log: false,
            infra_remotely_managed: file.infra_is_remote(),
            extension_servers: file.extension_managers().iter().map(Into::into).collect(),
            oidc_hmac_key: None,
            oidc_token_cookie_chunking: file.listed_runtime_flag(&RuntimeFlag::OidcTokenCookieChunking),
            default_envoy_proxy: file.envoy_proxy.clone().map(Arc::new),
            proxy_profile: file.proxy_profile.unwrap_or_default(),
            always_send_metadata: file.runtime_flag(&RuntimeFlag::AlwaysSendMetadata),
            check_unknown_fields: file.runtime_flag(&RuntimeFlag::UnknownFieldWarnings),
        }
    }

    /// Whether the control plane runs in a cluster.
    pub const fn mode(&self) -> AgentMode {
        if self.protects_loopback {
            AgentMode::Cluster
        } else {
            AgentMode::Standalone
        }
    }

    /// The profile of a fleet with this effective EnvoyProxy, in an installation with these runtime `flags`. Callers report
    /// [`ProxyProfile::annotation_fault`] first: an EnvoyProxy that has one can't be used.
    pub fn profile(&self, flags: Option<&RuntimeFlags>, envoy_proxy: Option<&EnvoyProxy>) -> ProfileChoice {
        if let Some(annotated) = envoy_proxy.and_then(ProfileChoice::annotated) {
            return annotated;
        }
        match flags {
            Some(flags) => flags.profile(self.proxy_profile),
            None => self.proxy_profile.into(),
        }
    }

    /// `file` as JSON, with the extra keys that give a reader this namespace and DNS domain.
    pub fn with_extras(&self, file: &EnvoyGateway) -> serde_json::Value {
        let mut document = file.to_value();
        if let Some(fields) = document.as_object_mut() {
            fields.insert("x-namespace".to_owned(), self.controller_namespace.as_str().into());
            fields.insert("x-dnsDomain".to_owned(), self.dns_domain.as_str().into());
        }
        document
    }

    /// The kinds registered by extension servers, without duplicates.
    pub fn extension_kinds(&self) -> Vec<GroupVersionKind> {
        let mut kinds = BTreeSet::new();
        for server in self.extension_servers.iter() {
            for registered in [
                &server.filters,
                &server.backends,
                &server.policies,
                &server.certificates,
            ] {
                kinds.extend(registered.iter().cloned());
            }
        }
        kinds.into_iter().collect()
    }
}
