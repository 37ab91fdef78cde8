//! The command line of an Envoy.

use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_gateway::behavior::{Behavior, Conventions};
use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::kubernetes::quantity::Quantity;
use k8s_openapi::api::core::v1::ResourceRequirements;

use crate::bootstrap::{AdminListener, BootstrapOptions, XdsTransport, bootstrap, customize, lean, telemetry};
use crate::fleet::{FleetSpec, within_proxy_spec};
use crate::objects::config_map::{TOKEN, TRUSTED_CA};
use crate::pod::DRAIN_SECONDS;
use crate::pod::shutdown_container::seconds;

/// The arguments of the fleet's Envoys, whose container has this image and these resources.
///
/// # Errors
/// When the bootstrap overrides can't be applied.
pub(crate) fn arguments(
    fleet: &FleetSpec<'_>,
    image: &str,
    resources: &ResourceRequirements,
) -> Result<Vec<String>, Vec<Diagnostic>> {
    // If the tag has no version, each setting assumes the version that needs it. Other versions only log a message.
    let claim_headers_guard = conventions(fleet, image, EnvoyVersion::DEFAULT).claim_headers_guard;
    let cpuset_threads = conventions(fleet, image, EnvoyVersion::OLDEST).cpuset_threads;

    let document = bootstrap(&BootstrapOptions {
        claim_headers_guard,
        ..options(fleet, resources)
    });
    let document = customize::customized(document, fleet.spec.bootstrap.as_ref()).map_err(within_proxy_spec)?;
    let document = lean::with_profile(&document, fleet.proxy.profile, &fleet.spec).unwrap_or(document);
    let LogLevels { default, components } = log_levels(&fleet.spec);
    let drain_seconds = match fleet.spec.shutdown.as_ref().and_then(|shutdown| shutdown.drain_timeout) {
        Some(timeout) => format!("{:.0}", seconds(timeout)),
        None => DRAIN_SECONDS.to_string(),
    };

    // Flag and value are separate elements, since a parser may not support `--flag=value`.
    let mut arguments = vec!["--service-cluster".to_owned(), fleet.service_cluster()];
    let mut add = |more: &[&str]| arguments.extend(more.iter().map(|argument| (*argument).to_owned()));
    add(&["--service-node", "$(ENVOY_POD_NAME)"]);
    add(&["--config-yaml", &document]);
    add(&["--log-level", &default]);
    if cpuset_threads {
        add(&["--cpuset-threads"]);
    }
    add(&["--drain-strategy", "immediate"]);
    if let Some(concurrency) = fleet.spec.concurrency {
        add(&["--concurrency", &concurrency.to_string()]);
    }
    add(&["--component-log-level", &components]);
    add(&["--drain-time-s", &drain_seconds]);
    arguments.extend(fleet.spec.extra_args.iter().cloned());
    Ok(arguments)
}

/// The conventions for the Envoy in `image`. Its version is `assumed` if the tag has none.
fn conventions(fleet: &FleetSpec<'_>, image: &str, assumed: EnvoyVersion) -> Conventions {
    let behavior = fleet.settings.file.behavior.unwrap_or(Behavior::DEFAULT);
    Conventions::new(behavior, EnvoyVersion::of_image(image).unwrap_or(assumed))
}

/// The default options of a proxy container whose xDS server is `host`.
pub(crate) fn default_bootstrap_options(
    host: &str,
    service_cluster: String,
    in_gateway_namespace: bool,
) -> BootstrapOptions {
    // The trailing dot skips the pod's DNS search domains.
    let mut options = BootstrapOptions::in_container(format!("{host}."), service_cluster);
    if in_gateway_namespace {
        options.transport = XdsTransport::ServiceAccountToken {
            trusted_ca_path: format!("/sds/{TRUSTED_CA}"),
            token_path: format!("/sds/{TOKEN}"),
        };
    }
    options
}

fn options(fleet: &FleetSpec<'_>, resources: &ResourceRequirements) -> BootstrapOptions {
    let mut options = default_bootstrap_options(
        &fleet.settings.xds_host(),
        fleet.service_cluster(),
        fleet.in_gateway_namespace,
    );
    options.ip_family = telemetry::ip_family(&fleet.spec);
    // A port-forward reaches `::1` only on nodes that resolve `localhost` to it, and every pod has `127.0.0.1`.
    if fleet.settings.ipv6_cluster
        && let AdminListener::Port(port) = options.admin
    {
        options.admin = AdminListener::Ipv4Port(port);
    }

    let metrics = fleet.metrics();
    if !fleet.serves_prometheus() {
        options.prometheus = None;
    } else if let Some(listener) = &mut options.prometheus {
        let configured = metrics.and_then(|metrics| metrics.prometheus.as_ref());
        listener.compression = configured.and_then(telemetry::compression);
    }
    options.sinks = telemetry::sinks(fleet.proxy);
    options.stats_matcher = metrics.and_then(telemetry::stats_matcher);

    if fleet.settings.topology_injector_disabled() {
        options.local_cluster = None;
    }
    options.max_heap_bytes = max_heap_bytes(resources);
    options
}

/// Four fifths of the memory the container may use; none where there is no limit.
fn max_heap_bytes(resources: &ResourceRequirements) -> Option<u64> {
    let limit = resources.limits.as_ref()?.get("memory")?;
    let bytes = u64::try_from(Quantity(limit.0.clone()).value()?).ok()?;
    let heap_bytes = bytes.saturating_mul(4) / 5;
    (heap_bytes > 0).then_some(heap_bytes)
}

/// An Envoy's log levels, as command line values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogLevels {
    /// `--log-level`.
    pub default: String,
    /// `--component-log-level`.
    pub components: String,
}

/// The log levels of a fleet's Envoys.
pub fn log_levels(spec: &EnvoyProxySpec) -> LogLevels {
    let mut default = "warn".to_owned();
    let mut components = Vec::new();
    if let Some(logging) = &spec.logging {
        for (component, level) in &logging.level {
            if component == "default" {
                default = level.to_string();
            } else {
                components.push(format!("{component}:{level}"));
            }
        }
    }

    if components.is_empty() {
        components.push("misc:error".to_owned());
    }
    components.sort();
    LogLevels {
        default,
        components: components.join(","),
    }
}
