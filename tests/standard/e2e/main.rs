//! Real traffic through the real Envoy.

/// Makes two tests of `async fn $case(program: &Path)`: `$case::default_envoy` and `$case::oldest_envoy`.
macro_rules! test_on_both_envoys {
    ($case:ident) => {
        mod $case {
            #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn default_envoy() {
                super::$case(&gateway_tests::envoy::binary()).await;
            }

            #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn oldest_envoy() {
                super::$case(&gateway_tests::envoy::oldest()).await;
            }
        }
    };
}

mod atomic_changes;
mod authentication;
mod authorizer_headers;
mod backend_filters;
mod backend_refs;
mod backend_tls;
mod backend_traffic_policy;
mod backends;
mod bodies;
mod client_headers;
mod client_traffic_policy;
mod client_trust;
mod cluster_settings;
mod common_mistakes;
mod convert;
mod custom_backends;
mod dashboard;
mod dead_endpoints;
mod envoy_versions;
mod error_pages;
mod examples;
mod extension_code;
mod extension_server;
mod extensions;
mod fail_closed;
mod failed_calls;
mod file_permissions;
mod gateway_api;
mod geo_ip;
mod global_rate_limit;
mod grpc;
mod guard_process;
mod http_filters;
mod https;
mod invalid_values;
mod l4_routes;
mod listener_pairs;
mod listener_protocols;
mod listener_set;
mod listeners;
mod live_changes;
mod load_balancing;
mod log_counts;
mod log_credentials;
mod log_transport;
mod lua_validation;
mod merged_gateways;
mod metadata;
mod missing_backends;
mod monitoring;
mod nack;
mod neighbors;
mod oidc_login;
mod outages;
mod ports;
mod prefix_replacement;
mod protection;
mod proxy_statistics;
mod quarantine;
mod recipes;
mod reconnect;
mod registry;
mod reload;
mod remote_infrastructure;
mod replacement;
mod reported_bugs;
mod restart;
mod route_filters;
mod routing;
mod security_policy;
mod serving_patches;
mod slow_dns;
mod slow_health_checks;
mod standalone;
mod standby_backends;
mod telemetry;
mod tenants;
mod terminal;
mod trace;
mod traffic_metrics;
mod unreachable_settings;
mod wait_command;
mod wasm;
mod wasm_server;

use std::path::Path;

use gateway_tests::agent::Agent;
use gateway_tests::backend::EchoBackend;
use gateway_tests::client::{TestRequest, TestResponse};
use gateway_tests::envoy::{self, Envoy};
use gateway_tests::manifests::{GATEWAY, http_route, service};

/// An agent in this process, one Envoy and two backends, the Services `shop/cart` and `shop/stock`.
struct GatewayFixture {
    agent: Agent,
    envoy: Envoy,
    /// Where Envoy takes requests: [`gateway_tests::ports::HTTP`]. So only one fixture can run at a time.
    port: u16,
    cart: EchoBackend,
    stock: EchoBackend,
}

impl GatewayFixture {
    /// Starts everything, with these objects more.
    async fn start(documents: &[&str]) -> Self {
        let gateway = GATEWAY.replace("port: 8080", "port: PORT");
        Self::with_gateway(&gateway, documents).await
    }

    /// The same with another Gateway `infra/edge`, where `PORT` stands for the port of plain HTTP.
    async fn with_gateway(gateway: &str, documents: &[&str]) -> Self {
        Self::configured("", gateway, documents).await
    }

    /// The same with `more` at the end of the agent's configuration.
    async fn configured(more: &str, gateway: &str, documents: &[&str]) -> Self {
        let program = envoy::binary();
        let cart = EchoBackend::start("cart").await;
        let stock = EchoBackend::start("stock").await;
        let port = gateway_tests::ports::HTTP;
        let base = [
            gateway.replace("PORT", &port.to_string()),
            service("shop", "cart", &[("127.0.0.1", cart.port)]),
            service("shop", "stock", &[("127.0.0.1", stock.port)]),
        ];
        let all: Vec<&str> = base
            .iter()
            .map(String::as_str)
            .chain(documents.iter().copied())
            .collect();
        let agent = Agent::start_with_config(more, &all).await;
        let envoy = Envoy::start(&program, "infra/edge", agent.xds());
        Self {
            agent,
            envoy,
            port,
            cart,
            stock,
        }
    }

    /// With one HTTPRoute `shop/checkout` of this specification.
    async fn with_route(spec: &str) -> Self {
        Self::start(&[&http_route("checkout", spec)]).await
    }

    /// Replaces the Envoy with a new process of `program`.
    fn restart_envoy(&mut self, program: &Path) {
        self.envoy.stop();
        self.envoy = Envoy::start(program, "infra/edge", self.agent.xds());
    }

    /// Repeats the request until `is_expected` accepts the response.
    async fn wait_for_response(
        &self,
        request: &TestRequest,
        is_expected: impl Fn(&TestResponse) -> bool,
    ) -> TestResponse {
        request.send_until(self.port, is_expected, || self.envoy.log()).await
    }

    /// Repeats the request until its status is below 400. A starting Envoy refuses connections, or returns 404 or 503.
    async fn wait_for_success(&self, request: &TestRequest) -> TestResponse {
        self.wait_for_response(request, |response| response.status < 400).await
    }

    /// What Envoy refuses of what it was sent.
    fn nacks(&self) -> Vec<String> {
        let proxies = self.agent.ledger().read();
        let types = proxies.iter().flat_map(|proxy| proxy.types.values());
        types
            .filter_map(|of_type| of_type.rejected.as_ref())
            .map(|rejection| rejection.text.clone())
            .collect()
    }

    /// The status, once Envoy serves this question with another question.
    async fn status_once_serving(&self, serves: &TestRequest, request: &TestRequest) -> u16 {
        self.wait_for_success(serves).await;
        request.send(self.port).await.map_or(0, |response| response.status)
    }
}

/// The Gateway for [`GatewayFixture::with_gateway`], and an EnvoyProxy of its own with this `spec`.
fn gateway_with_envoy_proxy(spec: &str) -> String {
    let reference = "  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: edge}}";
    let gateway = GATEWAY
        .replace("port: 8080", "port: PORT")
        .replace("  listeners:", &format!("{reference}\n  listeners:"));
    format!(
        "{gateway}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {{name: edge, namespace: infra}}
spec: {{{spec}}}
"
    )
}

/// A policy of this kind on the HTTPRoute `name`, which takes requests for `name.example.com`.
fn route_with_policy(kind: &str, name: &str, spec: &str) -> String {
    let route = http_route(
        name,
        &format!("  hostnames: [{name}.example.com]\n  rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]"),
    );
    format!("{route}---{}", policy(kind, name, spec))
}

/// A policy of this kind for the HTTPRoute `name` alone.
fn policy(kind: &str, name: &str, spec: &str) -> String {
    format!(
        "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: {kind}
metadata: {{name: {name}, namespace: shop}}
spec:
  targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: {name}}}]
{spec}
"
    )
}

/// [`route_with_policy`] for a SecurityPolicy.
fn route_with_security_policy(name: &str, spec: &str) -> String {
    route_with_policy("SecurityPolicy", name, spec)
}

/// [`route_with_policy`] for a BackendTrafficPolicy.
fn route_with_traffic_policy(name: &str, spec: &str) -> String {
    route_with_policy("BackendTrafficPolicy", name, spec)
}
