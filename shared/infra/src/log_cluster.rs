//! The cluster through which proxies send the request log: a copy of the bootstrap's `xds_cluster`.
//!
//! With circuit breakers of its own, calls to an agent that hangs can't delay the xDS stream. It is served over CDS, so
//! running proxies get it without a new bootstrap.

use gateway_api::config::Config;
use gateway_ir::infra::Infra;
use gateway_xds::LOG_CLUSTER;
use gateway_xds::message::json::from_json;
use gateway_xds::request_log::WORKERS_KEY;
use gateway_xds::table::{Resource, ResourceType};
use serde_json::{Value, json};

use crate::bootstrap::{BootstrapOptions, xds_cluster};
use crate::faults::rendered_bootstrap;
use crate::pod::arguments::default_bootstrap_options;
use crate::settings::xds_host;

/// The most calls that may be active, and the most that may wait for a connection, for all worker threads together.
/// It is higher with many workers, since all flush their two logs at the same time.
const MAX_CALLS: u32 = 128;

/// The workers that are assumed for a pod without `concurrency`. It has one for each core of its node.
const ASSUMED_POD_WORKERS: u32 = 16;

/// The log's cluster for a fleet. `None` if its EnvoyProxy changes `xds_cluster`, which the log then shares: a copy
/// could name files or environment variables that some of the fleet's proxies lack, and they would reject it.
pub fn log_cluster(infra: &Infra, config: &Config) -> Option<Resource> {
    let (actual_options, rendered_options) = if config.running_on_host {
        // `rendered_bootstrap` uses a placeholder for the address of the xDS server.
        (
            BootstrapOptions::for_standalone_agent(config.host_xds),
            BootstrapOptions::standalone("127.0.0.1", 0),
        )
    } else {
        let host = xds_host(&config.controller_namespace, &config.dns_domain);
        let options = default_bootstrap_options(&host, String::new(), config.gateway_namespace_mode);
        (options.clone(), options)
    };

    if let Some(Ok(bootstrap)) = rendered_bootstrap(infra, config)
        && !has_cluster(&bootstrap, &default_xds_cluster(&rendered_options))
    {
        return None;
    }

    let assumed_workers = if config.running_on_host { 1 } else { ASSUMED_POD_WORKERS };
    let workers = concurrency(infra).unwrap_or(assumed_workers);
    let cluster = copy_for_log(default_xds_cluster(&actual_options), workers);
    from_json(ResourceType::Cluster, &cluster).ok()
}

fn concurrency(infra: &Infra) -> Option<u32> {
    let envoy_proxy = infra.proxy.as_ref()?.config.as_ref()?;
    u32::try_from(envoy_proxy.spec.concurrency?).ok()
}

fn default_xds_cluster(options: &BootstrapOptions) -> Value {
    xds_cluster(&options.xds_host, options.xds_port, &options.transport)
}

/// The xDS `cluster` with the name and the limits of the log's.
fn copy_for_log(mut cluster: Value, workers: u32) -> Value {
    let max_calls = MAX_CALLS.max(workers.saturating_mul(16));
    let overrides = json!({
        "name": LOG_CLUSTER,
        "load_assignment": { "cluster_name": LOG_CLUSTER, "endpoints": cluster.pointer("/load_assignment/endpoints") },
        "circuit_breakers": { "thresholds": [{ "max_requests": max_calls, "max_pending_requests": max_calls }] },
        "metadata": { "filter_metadata": { LOG_CLUSTER: { WORKERS_KEY: workers.to_string() } } },
        // Nothing may wait for the agent's DNS name because of the log.
        "wait_for_warm_on_init": false,
    });
    if let Value::Object(fields) = &mut cluster
        && let Value::Object(overrides) = overrides
    {
        fields.extend(overrides);
    }
    cluster
}

/// Whether `cluster` is among the static clusters of `bootstrap`, in any spelling.
fn has_cluster(bootstrap: &str, cluster: &Value) -> bool {
    let document: Value = gateway_documents::yaml::embedded(bootstrap).unwrap_or_default();
    let statics = document
        .get("static_resources")
        .or_else(|| document.get("staticResources"));
    let Some(Value::Array(clusters)) = statics.and_then(|statics| statics.get("clusters")) else {
        return false;
    };

    let encoded = |cluster: &Value| from_json(ResourceType::Cluster, cluster).ok();
    clusters
        .iter()
        .any(|other| other.get("name") == cluster.get("name") && encoded(other) == encoded(cluster))
}

#[cfg(test)]
mod tests {
    use gateway_api::names::OWNING_GATEWAY_CLASS;
    use gateway_documents::reading;
    use gateway_xds::message::json::to_json;

    use super::*;

    fn cluster(config: &Config, spec: &Value) -> Option<String> {
        let fleet = json!({"proxy": {
            "name": "eg", "namespace": "n", "metadata": {"labels": {OWNING_GATEWAY_CLASS: "eg"}}, "config": {"spec": spec},
        }});
        let cluster = log_cluster(&reading::read(&fleet).unwrap(), config)?;
        Some(to_json(ResourceType::Cluster, &cluster).unwrap().to_string())
    }

    fn modes() -> [(Config, &'static str); 4] {
        let host = Config {
            running_on_host: true,
            ..Config::default()
        };
        [
            (Config::default(), "/sds/xds-certificate.json"),
            (
                Config {
                    gateway_namespace_mode: true,
                    ..Config::default()
                },
                "jwt-sa-bearer",
            ),
            (
                Config {
                    host_xds: Some(([0, 0, 0, 0], 18555).into()),
                    ..host.clone()
                },
                "18555",
            ),
            (host, "../../../sockets/xds.sock"),
        ]
    }

    #[test]
    fn the_log_cluster_has_the_address_and_credentials_of_each_mode() {
        let unrelated = json!({"bootstrap": {"type": "Merge", "value": "stats_flush_interval: 9s"}});
        for (config, expected) in modes() {
            let plain = cluster(&config, &json!({})).unwrap();
            assert!(plain.contains(expected) && !plain.contains("xds_cluster"), "{plain}");
            assert_eq!(cluster(&config, &unrelated), Some(plain));
        }
    }

    #[test]
    fn a_fleet_that_changes_the_xds_cluster_gets_no_log_cluster() {
        let path = "$.static_resources.clusters[?(@.name=='xds_cluster')].connect_timeout";
        let patches = json!([{"op": "replace", "jsonPath": path, "value": "3s"}]);
        for (config, _) in modes() {
            assert_eq!(
                cluster(
                    &config,
                    &json!({"bootstrap": {"type": "JSONPatch", "jsonPatches": patches}})
                ),
                None
            );
        }
    }
}
