//! One file for each feature.
//!
//! Most tests run a whole agent: they write manifests into a watched folder, subscribe over xDS as Envoy does, and
//! compare the resources as JSON. The others run the plugin on manifests.

mod allowed_routes;
mod app_protocol;
mod backend_filters;
mod backend_resource;
mod backend_tls;
mod backend_traffic_policy;
mod broken_backends;
mod bypass;
mod ca_references;
mod checkout;
mod client_addresses;
mod client_limits;
mod client_traffic_policy;
mod cluster_settings;
mod cors;
mod default_host;
mod envoy_gateway_compatibility;
mod envoy_proxy_settings;
mod extension_policy_targets;
mod extension_server;
mod external_auth;
mod fields_page;
mod fields_with_effect;
mod filter_configs;
mod from_files;
mod grpc_route;
mod header_match;
mod header_modifier;
mod hostname_precedence;
mod hostnames;
mod listener_conflict;
mod listener_order;
mod listener_set;
mod live_change;
mod lua;
mod method_match;
mod mirror;
mod named_rules;
mod offline;
mod oidc_issuer;
mod overlaps;
mod parents;
mod patches;
mod path_match;
mod policy_grants;
mod precedence;
mod quarantine;
mod query_match;
mod redirect;
mod reference_grant;
mod retry;
mod route_filters;
mod security_policy;
mod service_import;
mod services;
mod session_persistence;
mod shared_ports;
mod tenant_envoy_proxy;
mod tenant_policies;
mod timeouts;
mod tls_parameters;
mod tls_termination;
mod unenforced_policies;
mod unknown_fields;
mod unreachable_settings;
mod upstream_fixes;
mod url_rewrite;
mod version;
mod weights;

use gateway_tests::agent::proxy_config_for;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::proxy_config::ProxyConfig;

/// What a proxy of `infra/edge` is sent for one HTTPRoute `shop/checkout` with this specification, beside the Services
/// `cart` (10.0.0.1) and `stock` (10.0.0.2) in its namespace.
async fn serve_route(spec: &str) -> ProxyConfig {
    let route = http_route("checkout", spec);
    proxy_config_for(&[
        GATEWAY,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &service("shop", "stock", &[("10.0.0.2", 8080)]),
        &route,
    ])
    .await
}
