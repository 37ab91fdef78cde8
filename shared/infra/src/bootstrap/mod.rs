//! The bootstrap: the configuration an Envoy starts with, before it connects to the xDS server.
//!
//! It is built as one JSON document, in one place, from [`BootstrapOptions`]; the values are those of Envoy Gateway 1.9.

pub mod customize;
mod document;
mod edit;
pub mod lean;
pub mod log_layer;
mod merge;
mod metric_names;
mod metrics;
pub(super) mod oidc;
pub(super) mod options;
pub mod telemetry;
pub mod tuning;

use serde_json::{Value, json};

use self::document::{JsonObject, http2, socket_address};
use self::metrics::{prometheus_cluster, prometheus_listener, sink_cluster, stats_config, stats_sink};
pub use self::options::{
    AdminListener, BootstrapOptions, IpFamily, MetricSink, MetricSinkTls, Prometheus, StatsMatcher, XdsTransport,
};

/// The bootstrap document for these options, in the JSON form of `envoy.config.bootstrap.v3.Bootstrap`.
pub fn bootstrap(options: &BootstrapOptions) -> Value {
    let BootstrapOptions {
        xds_host,
        xds_port,
        reconnect_seconds,
        transport,
        admin,
        ip_family,
        prometheus,
        sinks,
        stats_matcher,
        local_cluster,
        zone,
        max_heap_bytes,
        claim_headers_guard,
    } = options;
    let admin_address = admin_address(admin, *ip_family);

    let mut document = JsonObject::default();
    document.set("admin", admin_interface(&admin_address));
    if let Some(name) = local_cluster {
        document.set("cluster_manager", json!({ "local_cluster_name": name }));
    }
    if let Some(zone) = zone {
        document.set("node", json!({ "locality": { "zone": zone } }));
    }
    document.set("deferredStatOptions", json!({ "enableDeferredCreationStats": true }));
    document.set("stats_config", stats_config(stats_matcher.as_ref()));
    document.set("layered_runtime", layered_runtime(*claim_headers_guard));
    document.set("dynamic_resources", dynamic_resources(*reconnect_seconds));
    if !sinks.is_empty() {
        let stats_sinks = sinks.iter().enumerate().map(|(index, sink)| stats_sink(index, sink));
        document.set("stats_sinks", stats_sinks.collect());
    }

    let mut statics = JsonObject::default();
    let mut clusters = Vec::new();
    if let Some(prometheus) = prometheus {
        statics.set("listeners", json!([prometheus_listener(prometheus, *ip_family)]));
        clusters.push(prometheus_cluster(&admin_address));
    }
    for (index, sink) in sinks.iter().enumerate() {
        clusters.push(sink_cluster(index, sink));
    }
    if let Some(name) = local_cluster {
        clusters.push(own_endpoints_cluster(name));
    }
    clusters.push(xds_cluster(xds_host, *xds_port, transport));
    statics.set("clusters", Value::Array(clusters));
    document.set("static_resources", statics.into());

    document.set("overload_manager", overload_manager(*max_heap_bytes));
    document.into()
}

/// The bootstrap document as YAML text, for `--config-yaml`.
pub fn to_yaml(document: &Value) -> String {
    // A JSON document always has a YAML form; JSON itself is YAML, should the emitter refuse one.
    serde_yaml::to_string(document).unwrap_or_else(|_| document.to_string())
}

fn admin_address(admin: &AdminListener, ip_family: IpFamily) -> Value {
    match admin {
        AdminListener::Port(port) if ip_family == IpFamily::V6 => socket_address("::1", u32::from(*port)),
        AdminListener::Port(port) | AdminListener::Ipv4Port(port) => socket_address("127.0.0.1", u32::from(*port)),
        AdminListener::Socket { path } => json!({ "pipe": { "path": path, "mode": 0o600 } }),
    }
}

fn admin_interface(address: &Value) -> Value {
    json!({
        "access_log": [{
            "name": "envoy.access_loggers.file",
            "typed_config": {
                "@type": "type.googleapis.com/envoy.extensions.access_loggers.file.v3.FileAccessLog",
                "path": "/dev/null",
            },
        }],
        "address": address,
    })
}

fn layered_runtime(claim_headers_guard: bool) -> Value {
    let mut layer = JsonObject::default();
    for (key, value) in oidc::SAFE_RUNTIME_KEYS {
        layer.set(key, json!(value));
    }
    if claim_headers_guard {
        layer.set(
            "envoy.reloadable_features.jwt_authn_sanitize_payload_headers_filter_wide",
            json!(false),
        );
    }
    layer.set("re2.max_program_size.error_level", json!(u32::MAX));
    layer.set("re2.max_program_size.warn_level", json!(1000));
    json!({ "layers": [{ "name": "global_config", "static_layer": Value::from(layer) }] })
}

fn dynamic_resources(reconnect_seconds: Option<u32>) -> Value {
    let mut server = JsonObject::default();
    server.set("cluster_name", json!("xds_cluster"));
    if let Some(seconds) = reconnect_seconds {
        let back_off = json!({ "base_interval": "0.1s", "max_interval": format!("{seconds}s") });
        server.set("retry_policy", json!({ "retry_back_off": back_off }));
    }
    let server = Value::from(server);

    let over_ads = json!({ "ads": {}, "initial_fetch_timeout": "0s", "resource_api_version": "V3" });
    json!({
        "ads_config": {
            "api_type": "DELTA_GRPC",
            "transport_api_version": "V3",
            "grpc_services": [{ "envoy_grpc": server }],
            "set_node_on_first_message_only": true,
        },
        "lds_config": over_ads,
        "cds_config": over_ads,
    })
}

/// Envoy's local cluster, which zone-aware routing needs: the proxies of its own fleet.
fn own_endpoints_cluster(name: &str) -> Value {
    json!({
        "connect_timeout": "10s",
        "eds_cluster_config": {
            "eds_config": { "ads": {}, "resource_api_version": "V3" },
            "service_name": name,
        },
        "load_balancing_policy": { "policies": [{ "typed_extension_config": {
            "name": "envoy.load_balancing_policies.least_request",
            "typed_config": {
                "@type": "type.googleapis.com/envoy.extensions.load_balancing_policies.least_request.v3.LeastRequest",
                "locality_lb_config": { "zone_aware_lb_config": { "min_cluster_size": "1" } },
            },
        } }] },
        "name": name,
        "type": "EDS",
    })
}

fn sds_from_file(name: &str, path: &str) -> Value {
    json!({
        "name": name,
        "sds_config": { "path_config_source": { "path": path }, "resource_api_version": "V3" },
    })
}

pub(crate) fn xds_cluster(host: &str, port: u16, transport: &XdsTransport) -> Value {
    let keepalive = json!({ "connection_keepalive": { "interval": "30s", "timeout": "5s" } });
    let filters = match transport {
        XdsTransport::ServiceAccountToken {
            trusted_ca_path: _,
            token_path,
        } => Some(token_filters(token_path)),
        _ => None,
    };
    let (address, discovery) = match transport {
        XdsTransport::Socket { path } => (json!({ "pipe": { "path": path } }), "STATIC"),
        _ => (socket_address(host, u32::from(port)), "STRICT_DNS"),
    };

    let mut cluster = JsonObject::default();
    cluster.set("connect_timeout", json!("10s"));
    cluster.set(
        "load_assignment",
        json!({
            "cluster_name": "xds_cluster",
            "endpoints": [{
                "load_balancing_weight": 1,
                "lb_endpoints": [{
                    "load_balancing_weight": 1,
                    "endpoint": { "address": address },
                }],
            }],
        }),
    );
    cluster.set("typed_extension_protocol_options", http2(keepalive, filters));
    cluster.set("name", json!("xds_cluster"));
    cluster.set("type", json!(discovery));
    cluster.set_some("transport_socket", xds_transport_socket(transport));
    cluster.into()
}

/// The TLS settings for the xDS server; `None` if the connection isn't encrypted.
fn xds_transport_socket(transport: &XdsTransport) -> Option<Value> {
    let (certificate_path, trusted_ca_path) = match transport {
        XdsTransport::Plaintext | XdsTransport::Socket { path: _ } => return None,
        XdsTransport::MutualTls {
            certificate_path,
            trusted_ca_path,
        } => (Some(certificate_path), trusted_ca_path),
        XdsTransport::ServiceAccountToken {
            trusted_ca_path,
            token_path: _,
        } => (None, trusted_ca_path),
    };

    let mut tls = JsonObject::default();
    tls.set("tls_params", json!({ "tls_maximum_protocol_version": "TLSv1_3" }));
    if let Some(path) = certificate_path {
        tls.set(
            "tls_certificate_sds_secret_configs",
            json!([sds_from_file("xds_certificate", path)]),
        );
    }
    tls.set(
        "validation_context_sds_secret_config",
        sds_from_file("xds_trusted_ca", trusted_ca_path),
    );

    Some(json!({
        "name": "envoy.transport_sockets.tls",
        "typed_config": {
            "@type": "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext",
            "common_tls_context": Value::from(tls),
        },
    }))
}

fn token_filters(token_path: &str) -> Value {
    json!([
        {
            "name": "envoy.filters.http.credential_injector",
            "typed_config": {
                "@type": "type.googleapis.com/envoy.extensions.filters.http.credential_injector.v3.CredentialInjector",
                "credential": {
                    "name": "envoy.http.injected_credentials.generic",
                    "typed_config": {
                        "@type": "type.googleapis.com/envoy.extensions.http.injected_credentials.generic.v3.Generic",
                        "credential": sds_from_file("jwt-sa-bearer", token_path),
                    },
                },
                "overwrite": true,
            },
        },
        {
            "name": "envoy.extensions.filters.http.upstream_codec.v3.UpstreamCodec",
            "typed_config": {
                "@type": "type.googleapis.com/envoy.extensions.filters.http.upstream_codec.v3.UpstreamCodec",
            },
        },
    ])
}

fn overload_manager(max_heap_bytes: Option<u64>) -> Value {
    let mut monitors = vec![json!({
        "name": "envoy.resource_monitors.global_downstream_max_connections",
        "typed_config": {
            "@type": "type.googleapis.com/envoy.extensions.resource_monitors.downstream_connections.v3.DownstreamConnectionsConfig",
            "max_active_downstream_connections": 50000,
        },
    })];

    let mut actions = None;
    if let Some(bytes) = max_heap_bytes {
        monitors.push(json!({
            "name": "envoy.resource_monitors.fixed_heap",
            "typed_config": {
                "@type": "type.googleapis.com/envoy.extensions.resource_monitors.fixed_heap.v3.FixedHeapConfig",
                "max_heap_size_bytes": bytes,
            },
        }));
        actions = Some(json!([
            heap_action("shrink_heap", 0.95),
            heap_action("stop_accepting_requests", 0.98)
        ]));
    }

    let mut manager = JsonObject::default();
    manager.set("refresh_interval", json!("0.25s"));
    manager.set("resource_monitors", Value::Array(monitors));
    manager.set_some("actions", actions);
    manager.into()
}

fn heap_action(action: &str, threshold: f64) -> Value {
    json!({
        "name": format!("envoy.overload_actions.{action}"),
        "triggers": [{ "name": "envoy.resource_monitors.fixed_heap", "threshold": { "value": threshold } }],
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at<'a>(document: &'a Value, pointer: &str) -> &'a Value {
        document.pointer(pointer).unwrap_or(&Value::Null)
    }

    #[test]
    fn standalone_bootstrap_has_plaintext_xds_and_a_private_admin_socket() {
        let document = bootstrap(&BootstrapOptions::standalone("127.0.0.1", 18000));
        assert_eq!(
            at(&document, "/admin/address"),
            &json!({ "pipe": { "path": "admin.sock", "mode": 384 } })
        );
        assert_eq!(at(&document, "/static_resources/listeners"), &Value::Null);
        assert_eq!(
            at(&document, "/static_resources/clusters/0/name"),
            &json!("xds_cluster")
        );
        assert_eq!(
            at(&document, "/static_resources/clusters/0/transport_socket"),
            &Value::Null
        );
        assert_eq!(at(&document, "/cluster_manager"), &Value::Null);
    }

    #[test]
    fn xds_cluster_on_a_unix_socket_is_static() {
        let transport = XdsTransport::Socket {
            path: "../xds.sock".to_owned(),
        };
        let document = bootstrap(&BootstrapOptions {
            transport,
            ..BootstrapOptions::standalone("", 0)
        });
        let endpoint = "/load_assignment/endpoints/0/lb_endpoints/0/endpoint/address";
        let cluster = at(&document, "/static_resources/clusters/0");
        assert_eq!(at(cluster, endpoint), &json!({ "pipe": { "path": "../xds.sock" } }));
        assert_eq!(at(cluster, "/type"), &json!("STATIC"));
    }

    #[test]
    fn container_bootstrap_has_mtls_and_a_local_cluster() {
        let document = bootstrap(&BootstrapOptions::in_container("envoy-gateway", "default/eg"));
        assert_eq!(
            at(&document, "/cluster_manager/local_cluster_name"),
            &json!("default/eg")
        );
        let names: Vec<&Value> = at(&document, "/static_resources/clusters")
            .as_array()
            .into_iter()
            .flatten()
            .map(|cluster| at(cluster, "/name"))
            .collect();
        assert_eq!(names, ["prometheus_stats", "default/eg", "xds_cluster"]);
        assert_eq!(
            at(
                &document,
                "/static_resources/clusters/2/transport_socket/typed_config/common_tls_context/tls_certificate_sds_secret_configs/0/sds_config/path_config_source/path"
            ),
            &json!("/sds/xds-certificate.json")
        );
    }

    #[test]
    fn bootstrap_survives_a_yaml_round_trip() {
        let document = bootstrap(&BootstrapOptions::in_container("envoy-gateway", "default/eg"));
        let back: Value = serde_yaml::from_str(&to_yaml(&document)).unwrap_or_default();
        assert_eq!(back, document);
    }
}
