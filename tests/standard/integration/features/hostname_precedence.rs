//! The runtime flag `RouteHostnamePrecedence`: on one listener hostname, the route that names it most closely wins.

use gateway_tests::manifests::{GATEWAY, file, http_route, service};
use serde_json::json;

use crate::features::offline::{plugin_output, translated};

const ON: &str = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyGateway\nruntimeFlags: {enabled: [RouteHostnamePrecedence]}";
const OFF: &str = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyGateway";

/// Routes whose names sort from the least to the most specific hostname, on a listener for `shop.example.com`.
fn objects(configuration: &str, kind: &str, protocol: &str) -> String {
    let gateway = GATEWAY.replace(
        "protocol: HTTP",
        &format!("hostname: shop.example.com, protocol: {protocol}"),
    );
    let routes = [
        ("a", "'*.com'"),
        ("b", "'*.example.com'"),
        ("c", "'*.com', shop.example.com"),
    ]
    .map(|(name, hostnames)| {
        let spec = format!("  hostnames: [{hostnames}]\n  rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]");
        http_route(name, &spec).replace("HTTPRoute", kind)
    });
    let [a, b, c] = &routes;
    file(&[
        configuration,
        &gateway,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        a,
        b,
        c,
    ])
}

#[test]
fn hostname_precedence_flag_orders_routes_by_hostname_specificity() {
    for kind in ["HTTPRoute", "GRPCRoute"] {
        for (configuration, wanted) in [(OFF, ["a", "b", "c"]), (ON, ["c", "b", "a"])] {
            let objects = objects(configuration, kind, "HTTP");
            let routes = json!(translated(&[], &objects).xds("routes")).to_string();
            let places = wanted.map(|name| routes.find(&format!("route/shop/{name}/rule/0/match")).unwrap());
            assert!(places.is_sorted(), "{kind}: {routes}");
            let [winner, .., loser] = wanted;
            let (_, text) = plugin_output(
                &[
                    "explain",
                    &format!("{}/{loser}", kind.to_lowercase()),
                    "-n",
                    "shop",
                    "-o",
                    "json",
                ],
                &objects,
            );
            assert!(
                text.contains(&format!("{kind} shop/{winner} has the same match")),
                "{text}"
            );
        }
    }
}

#[test]
fn hostname_precedence_flag_picks_the_most_specific_tls_route() {
    for (configuration, winner) in [(OFF, "a"), (ON, "c")] {
        let made = translated(
            &[],
            &objects(configuration, "TLSRoute", "TLS, tls: {mode: Passthrough}"),
        );
        let listeners = json!(made.xds("listeners")).to_string();
        for name in ["a", "b", "c"] {
            assert_eq!(
                listeners.contains(&format!("tlsroute/shop/{name}")),
                name == winner,
                "{listeners}"
            );
        }
    }
}
