//! The configuration that is assumed for a directory without one.

use gateway_plugin_input::exit::Exit;

use crate::trees::{ROUTE, Repository, SERVICE, joined};

const DEFAULTS: &str = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyGateway\n";

#[test]
fn optional_feature_is_an_error_only_if_a_configuration_disables_it() {
    let lua = "lua: [{type: Inline, inline: 'function envoy_on_request(handle) end'}], \
        backends: [{name: auth, backendRef: {name: cart, port: 80}}]";
    let limit = "rateLimit: {global: {rules: [{limit: {requests: 1, unit: Second}}]}}";
    for (kind, settings, assumed) in [
        ("EnvoyExtensionPolicy", lua, "enables Lua and extension backends, since"),
        ("BackendTrafficPolicy", limit, "enables global rate limits, since"),
    ] {
        let policy = format!(
            "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: {kind}\nmetadata: {{name: a, namespace: shop}}\n\
             spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: shop}}], {settings}}}\n"
        );
        let repository = Repository::with_gateway(&[("shop.yaml", &joined(&[ROUTE, SERVICE, &policy]))]);
        repository.analyze().is_clean(&[assumed]);
        repository
            .run("trace http://shop.example.com/ -f TREE")
            .is(Exit::Success, &["shop/cart"]);

        repository.write("agent.yaml", DEFAULTS);
        repository
            .analyze()
            .is(Exit::Problem, &["in the EnvoyGateway configuration"]);
    }
}
