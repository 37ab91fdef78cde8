//! The Envoy resources of the HTTPRoute `shop/checkout`, translated with other objects and without an agent.

#![expect(clippy::expect_used, reason = "a test that can't go on has failed")]

use gateway_tests::manifests::{GATEWAY, file, http_route, service};
use serde_json::Value;

use crate::features::offline::{TranslatedManifests, translated};

const CONFIG: &str = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
provider: {type: Kubernetes}
extensionApis: {enableBackend: true, enableLua: true}
rateLimit: {backend: {type: Redis, redis: {url: 'redis.infra:6379'}}}";

/// The rule that forwards to the Service `shop/cart`.
pub(crate) const TO_CART: &str = "backendRefs: [{name: cart, port: 80}]";

/// The rule that forwards to the Backend `shop/named`.
pub(crate) const TO_BACKEND: &str = "backendRefs: [{group: gateway.envoyproxy.io, kind: Backend, name: named}]";

/// The HTTPRoute `shop/checkout` with one rule, which has these members.
pub(crate) fn checkout(rule: &str) -> String {
    http_route("checkout", &format!("  rules: [{{{rule}}}]"))
}

fn object(kind: &str, namespace: &str, name: &str, spec: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: {kind}\n\
         metadata: {{name: {name}, namespace: {namespace}}}\nspec: {{{spec}}}"
    )
}

/// The policy `shop/route` on the HTTPRoute.
pub(crate) fn route_policy(kind: &str, spec: &str) -> String {
    let target = "{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}";
    object(kind, "shop", "route", &format!("targetRefs: [{target}], {spec}"))
}

/// The policy `infra/gateway` on the Gateway.
pub(crate) fn gateway_policy(kind: &str, spec: &str) -> String {
    let target = "{group: gateway.networking.k8s.io, kind: Gateway, name: edge}";
    object(kind, "infra", "gateway", &format!("targetRefs: [{target}], {spec}"))
}

/// The Backend `shop/named` for `cart.example.com`, with `more` members of `spec`.
pub(crate) fn fqdn_backend(more: &str) -> String {
    let endpoints = "endpoints: [{fqdn: {hostname: cart.example.com, port: 80}}]";
    object("Backend", "shop", "named", &format!("{endpoints}, {more}"))
}

/// The Gateway, and its EnvoyProxy with these members of `spec`.
pub(crate) fn gateway_with_envoy_proxy(spec: &str) -> String {
    let reference = "  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: edge}}";
    let gateway = GATEWAY.replace("  listeners:", &format!("{reference}\n  listeners:"));
    file(&[&gateway, &object("EnvoyProxy", "infra", "edge", spec)])
}

/// Translates `documents` and the Service `shop/cart`, with Backends, Lua and global rate limits enabled.
pub(crate) fn translate(documents: &[&str]) -> TranslatedManifests {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    translated(&[], &file(&[CONFIG, &cart, &file(documents)]))
}

/// The first Envoy route.
pub(crate) fn envoy_route(output: &TranslatedManifests) -> &Value {
    output.xds("routes").first().and_then(|it| it.pointer("/virtualHosts/0/routes/0")).expect("there is a route")
}

/// The cluster of the rule.
pub(crate) fn envoy_cluster(output: &TranslatedManifests) -> &Value {
    named(output, "clusters", "httproute/shop/checkout/rule/0")
}

/// The Envoy resource of this type and name.
pub(crate) fn named<'a>(output: &'a TranslatedManifests, kind: &str, name: &str) -> &'a Value {
    output.xds(kind).iter().find(|it| it.get("name").is_some_and(|it| it == name)).expect("the resource exists")
}
