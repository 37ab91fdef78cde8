//! One file for each feature: manifests are translated, and the xDS resources, statuses and reports compared as JSON.
//!
//! `make test-fast` runs these tests as threads of one process, so none may open a port.

mod backends;
mod compatibility;
mod filters;
mod links;
mod listeners;
mod metadata;
mod policies;
mod routing;
#[cfg(test)]
mod tenants;
#[cfg(test)]
mod traffic;
#[cfg(test)]
mod wire_names;

use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::proxy_config_for;
use gateway_pipeline_tests::proxy_config::ProxyConfig;

/// What a proxy of `infra/edge` is sent for one HTTPRoute `shop/checkout` with this specification, beside the Services
/// `cart` (10.0.0.1) and `stock` (10.0.0.2) in its namespace.
fn serve_route(spec: &str) -> ProxyConfig {
    let route = http_route("checkout", spec);
    proxy_config_for(&[
        GATEWAY,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &service("shop", "stock", &[("10.0.0.2", 8080)]),
        &route,
    ])
}
