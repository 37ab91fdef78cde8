//! An agent's settings, merged from the command line and the configuration file.

mod logging;
mod providers;
#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use gateway_shared::api::envoy_gateway::{EnvoyGateway, EnvoyGatewayAdminAddress};
use gateway_shared::config::{Config, MODULE_PORT};
use gateway_shared::infra::rate_limit::{CONFIGURATION_PORT, check, render};
use gateway_shared::install::API_PORT;
use gateway_shared::install::values::DEFAULT_IMAGE;
use gateway_shared::names::HOST_STATE;
use gateway_shared::resources::decode::{self, DecodedConfig, ManifestFinding};
use gateway_shared::translate::policies::cluster_settings::of_rate_limit_service;

use self::logging::{log_format, log_level};
pub use self::providers::HostSettings;
use self::providers::{host_settings, providers, runs_in_cluster};
use crate::cluster::ClusterSettings;
use crate::extension_servers::settings::ServerSettings;
use crate::externals::start::ExternalsSettings;
use crate::infra::remote::settings::RemoteSettings;
use crate::program::args::{Args, LogFormat};
use crate::program::checks::{self, positive};
use crate::program::sockets;
use crate::rate_limit::RateLimitSettings;
use crate::telemetry::settings::TelemetrySettings;

/// The port of the xDS server, as in Envoy Gateway's Service.
const XDS_PORT: u16 = 18000;

/// Where the certificates of the control plane are mounted, as in Envoy Gateway's Deployment.
const CERTIFICATES: &str = "/certs";

/// Where Wasm modules are cached. In a cluster: our own directory in the Wasm volume of Envoy Gateway's Deployment. On
/// a host: in the state directory.
const CLUSTER_MODULES: &str = "/var/lib/eg/wasm/modules";
const HOST_MODULES: &str = "wasm";

/// The default metrics port.
const METRICS_PORT: u16 = 19001;

/// The port for the kubelet's health probes, as in Envoy Gateway's Deployment.
const HEALTH_PORT: u16 = 8081;

/// An agent's settings.
#[derive(Clone, Debug, PartialEq)]
pub struct Settings {
    /// The configuration file.
    pub file: Arc<EnvoyGateway>,
    /// The files and folders objects are read from; none when they come from a cluster.
    pub files: Vec<PathBuf>,
    /// The cluster that objects come from; `None` for files.
    pub cluster: Option<ClusterSettings>,
    /// The translation settings.
    pub translation: Config,
    /// How Envoys run on this host; `None` when they are not run by the agent on this host.
    pub host: Option<HostSettings>,
    /// The remote infrastructure provider, if one runs the Envoys.
    pub remote: Option<RemoteSettings>,
    /// The directory of our certificates; `None` to speak plain text.
    pub certificates: Option<PathBuf>,
    /// Where the xDS server listens; `None` for a socket in the state directory, which only Envoys of this host open.
    pub xds_address: Option<SocketAddr>,
    /// The global rate limit service; `None` if none is configured.
    pub rate_limit: Option<RateLimitSettings>,
    /// The extension servers, in the order they are called.
    pub extension_servers: Vec<ServerSettings>,
    /// The settings for fetching external data: OIDC discovery documents and Wasm modules.
    pub externals: ExternalsSettings,
    /// The largest request the xDS server accepts, in bytes.
    pub xds_max_receive_bytes: Option<usize>,
    /// The age at which the xDS server asks a client to reconnect.
    pub xds_max_connection_age: Option<Duration>,
    /// The grace period after the maximum connection age.
    pub xds_max_connection_age_grace: Option<Duration>,
    /// Where the plugin's API listens; `None` for a socket in the state directory, which only our own user opens.
    pub api_address: Option<SocketAddr>,
    /// Where health and log level are served.
    pub admin_address: SocketAddr,
    /// Where metrics are served; `None` when they are switched off.
    pub metrics_address: Option<SocketAddr>,
    /// Where the kubelet's health and readiness probes are served; `None` if they aren't.
    pub health_address: Option<SocketAddr>,
    /// The OpenTelemetry exports.
    pub telemetry: TelemetrySettings,
    /// The log level.
    pub log_level: String,
    /// The log format.
    pub log_format: LogFormat,
    /// Warnings about the configuration file, such as unknown fields.
    pub warnings: Vec<ManifestFinding>,
}

/// The settings that come from the process environment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProcessEnvironment {
    /// The user's home directory.
    pub home: Option<PathBuf>,
    /// The namespace of our pod.
    pub namespace: Option<String>,
    /// The cluster's DNS domain.
    pub dns_domain: Option<String>,
    /// The image of our container.
    pub image: String,
    /// The name of our pod.
    pub pod: String,
    /// Whether the primary IP family of the cluster's Services is IPv6.
    pub ipv6_cluster: bool,
    /// Where certificates are mounted, if any are.
    pub certificates: Option<PathBuf>,
}

impl ProcessEnvironment {
    /// Reads this process's environment. The variable names are those Envoy Gateway's Deployment sets.
    pub fn of_process() -> Self {
        let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
        Self {
            home: std::env::var_os("HOME").map(PathBuf::from),
            namespace: variable("ENVOY_GATEWAY_NAMESPACE"),
            dns_domain: variable("KUBERNETES_CLUSTER_DOMAIN"),
            image: variable("GATEWAY_AGENT_IMAGE").unwrap_or_else(|| DEFAULT_IMAGE.to_owned()),
            pod: variable("POD_NAME")
                .or_else(|| variable("HOSTNAME"))
                .unwrap_or_else(|| "gateway-agent".to_owned()),
            ipv6_cluster: variable("KUBERNETES_SERVICE_HOST").is_some_and(|host| host.parse::<Ipv6Addr>().is_ok()),
            certificates: Some(PathBuf::from(CERTIFICATES)).filter(|directory| directory.join("tls.crt").exists()),
        }
    }
}

impl Settings {
    /// Reads the configuration file; the command line overrides it.
    ///
    /// # Errors
    /// When the file can't be read or asks for what this agent can't do.
    pub fn read(args: &Args, environment: &ProcessEnvironment) -> anyhow::Result<Self> {
        let name = args.config.display().to_string();
        let text = super::input_file::read(&args.config)
            .and_then(|bytes| String::from_utf8(bytes).map_err(std::io::Error::other))
            .with_context(|| format!("can't read the configuration file {name}"))?;
        let decoded = decode::config(&name, &text).map_err(|findings| {
            let lines: Vec<String> = findings.iter().map(ToString::to_string).collect();
            anyhow::anyhow!("invalid configuration file:\n  {}", lines.join("\n  "))
        })?;
        Self::new(args, decoded, environment).with_context(|| format!("invalid configuration file {name}"))
    }

    fn new(args: &Args, decoded: DecodedConfig, environment: &ProcessEnvironment) -> anyhow::Result<Self> {
        let DecodedConfig {
            config,
            extras,
            mut warnings,
        } = decoded;
        let mut translation = Config::new(&config);
        if let Some(namespace) = environment.namespace.clone().or(extras.namespace) {
            translation.controller_namespace = namespace;
        }
        if let Some(domain) = environment.dns_domain.clone().or(extras.dns_domain) {
            translation.dns_domain = domain;
        }
        warnings.extend(checks::warnings(
            &args.config.display().to_string(),
            &config,
            &translation,
        )?);
        let remote = RemoteSettings::new(&config, &translation.controller_namespace)?;
        let cluster = runs_in_cluster(&config).then(|| ClusterSettings {
            file: Arc::new(config.clone()),
            controller_namespace: translation.controller_namespace.clone(),
            dns_domain: translation.dns_domain.clone(),
            ipv6_cluster: environment.ipv6_cluster,
            image: environment.image.clone(),
            pod: environment.pod.clone(),
        });
        cluster.as_ref().map_or(Ok(()), ClusterSettings::check_election)?;
        let (files, host) = if cluster.is_some() {
            (Vec::new(), None)
        } else {
            providers(&config)?
        };
        let host = host
            .map(|host| host_settings(args, host.unwrap_or_default(), environment.home.as_deref()))
            .transpose()?;
        let metrics_off = config
            .telemetry
            .as_ref()
            .and_then(|telemetry| telemetry.metrics.as_ref()?.prometheus.as_ref())
            .is_some_and(|prometheus| prometheus.disable);
        let xds = config.xds_server.clone().unwrap_or_default();
        let in_cluster = cluster.is_some();
        // In a pod, listen on all interfaces; on a host, only on loopback.
        let here = |port| {
            SocketAddr::new(
                if in_cluster {
                    sockets::ANY
                } else {
                    Ipv4Addr::LOCALHOST.into()
                },
                port,
            )
        };
        translation.ipv6_cluster = in_cluster && environment.ipv6_cluster;
        let mounted = environment.certificates.clone().filter(|_| in_cluster);
        let certificates = args.certs_dir.clone().or(mounted);
        // When Envoys run on this host, the default is a Unix socket.
        let listens = |named: Option<SocketAddr>, port| named.or_else(|| host.is_none().then(|| here(port)));
        let xds_address = listens(args.xds_address, XDS_PORT);
        let api_address = listens(args.api_address, API_PORT);
        if in_cluster && certificates.is_none() {
            refuse_plain_text(xds_address, "the xDS server", "--xds-address 127.0.0.1:18000")?;
            refuse_plain_text(api_address, "the API", "--api-address 127.0.0.1:19010")?;
        }
        if host.is_some() && certificates.is_some() {
            bail!("in standalone mode, Envoy connects to the agent without TLS: remove --certs-dir");
        }
        let rate_limit = config.rate_limit.clone().map(|service| RateLimitSettings {
            service,
            address: args.rate_limit_address.unwrap_or_else(|| here(CONFIGURATION_PORT)),
            program: args.rate_limit_binary.clone(),
        });
        if let Some(rate_limit) = &rate_limit {
            let namespace = &translation.controller_namespace;
            check_rate_limit(rate_limit, cluster.as_ref(), namespace, certificates.is_some())?;
        }
        let extension_servers = ServerSettings::all(&config, &translation.controller_namespace)?;
        let externals = ExternalsSettings {
            modules: if in_cluster {
                Some(PathBuf::from(CLUSTER_MODULES))
            } else {
                let home = || environment.home.as_ref().map(|home| home.join(HOST_STATE));
                let state = host
                    .as_ref()
                    .map(|host| host.state_dir.clone())
                    .or_else(|| args.state_dir.clone());
                state.or_else(home).map(|state| state.join(HOST_MODULES))
            },
            // Without certificates, only Envoys on this machine are served by default.
            address: args
                .wasm_address
                .or_else(|| certificates.as_ref().map(|_| here(MODULE_PORT))),
            allow_private_redirects: args.allow_private_redirects,
            in_cluster,
            insecure_registries: args.insecure_registry.clone(),
        };
        if in_cluster && certificates.is_none() {
            refuse_plain_text(
                externals.address,
                "the Wasm module server",
                "--wasm-address 127.0.0.1:18002",
            )?;
        }
        Ok(Self {
            files,
            cluster,
            translation,
            host,
            remote,
            certificates,
            xds_address,
            rate_limit,
            extension_servers,
            externals,
            xds_max_receive_bytes: xds
                .max_receive_message_size
                .as_ref()
                .map(|size| {
                    let bytes = size.value().and_then(|bytes| usize::try_from(bytes).ok());
                    bytes.with_context(|| format!("xdsServer.maxReceiveMessageSize {size} is not a number of bytes"))
                })
                .transpose()?,
            xds_max_connection_age: positive(xds.max_connection_age, "xdsServer.maxConnectionAge")?,
            xds_max_connection_age_grace: positive(xds.max_connection_age_grace, "xdsServer.maxConnectionAgeGrace")?,
            api_address,
            admin_address: match args.admin_address {
                Some(address) => address,
                None => admin_address(config.admin.as_ref().and_then(|admin| admin.address.as_ref()))?,
            },
            metrics_address: (!metrics_off).then_some(args.metrics_address.unwrap_or_else(|| here(METRICS_PORT))),
            health_address: args.health_address.or_else(|| in_cluster.then(|| here(HEALTH_PORT))),
            telemetry: TelemetrySettings::new(&config, &environment.pod)?,
            log_level: args.log_level.clone().unwrap_or_else(|| log_level(&config)),
            log_format: args.log_format.unwrap_or_else(|| log_format(&config)),
            warnings,
            file: Arc::new(config),
        })
    }

    /// Human-readable names of the settings that differ in `newer` and need a restart: all except logging.
    pub fn differences(&self, newer: &Self) -> Vec<&'static str> {
        let Self {
            files,
            cluster,
            translation,
            host,
            remote,
            certificates,
            xds_address,
            rate_limit,
            extension_servers,
            externals,
            xds_max_receive_bytes,
            xds_max_connection_age,
            xds_max_connection_age_grace,
            api_address,
            admin_address,
            metrics_address,
            health_address,
            telemetry,
            log_level: _,
            log_format: _,
            warnings: _,
            file: _,
        } = self;
        [
            (*files != newer.files, "manifest paths"),
            (*cluster != newer.cluster, "Kubernetes provider settings"),
            (*translation != newer.translation, "translation settings"),
            (
                *host != newer.host || *remote != newer.remote,
                "infrastructure provider",
            ),
            (*certificates != newer.certificates, "certificate directory"),
            (*xds_address != newer.xds_address, "xDS address"),
            (*rate_limit != newer.rate_limit, "rate limit service"),
            (*extension_servers != newer.extension_servers, "extension servers"),
            (
                *externals != newer.externals,
                "OIDC discovery and Wasm download settings",
            ),
            (
                *xds_max_receive_bytes != newer.xds_max_receive_bytes
                    || *xds_max_connection_age != newer.xds_max_connection_age
                    || *xds_max_connection_age_grace != newer.xds_max_connection_age_grace,
                "xDS server limits",
            ),
            (*api_address != newer.api_address, "API address"),
            (*admin_address != newer.admin_address, "admin address"),
            (*metrics_address != newer.metrics_address, "metrics address"),
            (*health_address != newer.health_address, "health probe address"),
            (*telemetry != newer.telemetry, "OpenTelemetry settings"),
        ]
        .into_iter()
        .filter_map(|(differs, what)| differs.then_some(what))
        .collect()
    }
}

/// Rejects a rate limit configuration that can't be rendered or would be served to anyone in plain text.
fn check_rate_limit(
    settings: &RateLimitSettings,
    cluster: Option<&ClusterSettings>,
    namespace: &str,
    has_certificates: bool,
) -> anyhow::Result<()> {
    if cluster.is_some() && !has_certificates {
        let flag = "--rate-limit-address 127.0.0.1:18001";
        refuse_plain_text(Some(settings.address), "the rate limit configuration server", flag)?;
    }
    let mut faults = match cluster {
        Some(cluster) => render(&cluster.infra()).err().unwrap_or_default(),
        None => check(&settings.service, namespace),
    };
    faults.extend(
        settings
            .service
            .service_settings
            .as_deref()
            .and_then(|it| of_rate_limit_service(it).err()),
    );
    if faults.is_empty() {
        return Ok(());
    }
    bail!(
        "{}",
        faults.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
    )
}

/// In a cluster, rejects a plain-text listener on anything but loopback.
fn refuse_plain_text(address: Option<SocketAddr>, what: &str, flag: &str) -> anyhow::Result<()> {
    let Some(address) = address.filter(|address| !address.ip().is_loopback()) else {
        return Ok(());
    };
    bail!(
        "{what} would listen on {address} in plain text, because there are no certificates in {CERTIFICATES}. Create \
         them with `gateway-agent certgen` and mount the Secret envoy-gateway there, pass another directory with \
         --certs-dir, or listen on loopback with {flag}"
    )
}

fn admin_address(address: Option<&EnvoyGatewayAdminAddress>) -> anyhow::Result<SocketAddr> {
    let host = address
        .and_then(|address| address.host.as_deref())
        .filter(|host| !host.is_empty());
    let port = address
        .and_then(|address| address.port)
        .filter(|port| *port != 0)
        .unwrap_or(19000);
    let host: IpAddr = match host {
        None | Some("localhost") => IpAddr::V4(Ipv4Addr::LOCALHOST),
        Some(host) => host
            .parse()
            .with_context(|| format!("admin.address.host {host} is not an IP address"))?,
    };
    let port = u16::try_from(port).with_context(|| format!("admin.address.port {port} is not a valid port"))?;
    Ok(SocketAddr::new(host, port))
}
