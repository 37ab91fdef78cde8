//! Warnings about addresses: a client that can choose its own, and a backend that gets the container port.

use gateway_pipeline_tests::checkout::{TO_CART, checkout, gateway_policy, gateway_with_envoy_proxy, route_policy};
use gateway_tests::manifests::{GATEWAY, file, service};

use crate::features::offline::plugin_output;

/// What `analyze` prints, with single spaces.
fn analyze(documents: &[&str]) -> String {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let (_, output) = plugin_output(&["analyze"], &file(&[&cart, &file(documents)]));
    output.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn policy_by_address_is_a_warning_if_every_client_can_name_its_address() {
    let allow_list = route_policy(
        "SecurityPolicy",
        "authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {clientCIDRs: [198.51.100.0/24]}}]}",
    );
    let limit = route_policy(
        "BackendTrafficPolicy",
        "rateLimit: {local: {rules: [{clientSelectors: [{sourceCIDR: {type: Distinct, value: 0.0.0.0/0}}], \
         limit: {requests: 1, unit: Hour}}]}}",
    );
    let unrelated = route_policy("BackendTrafficPolicy", "loadBalancer: {type: Random}");
    let everyone = "clientIPDetection: {xForwardedFor: {trustedCIDRs: [10.0.0.0/8, '::/0']}}";
    for (clients, policy, expected) in [
        (
            everyone,
            &allow_list,
            "with X-Forwarded-For, and bypass the authorization rules",
        ),
        (everyone, &limit, "with X-Forwarded-For, and bypass the rate limit"),
        (everyone, &unrelated, "no findings"),
        (
            "clientIPDetection: {xForwardedFor: {trustedCIDRs: [10.0.0.0/8]}}",
            &allow_list,
            "no findings",
        ),
        (
            "proxyProtocol: {optional: true}",
            &allow_list,
            "the PROXY header is optional",
        ),
        ("proxyProtocol: {}", &allow_list, "no findings"),
    ] {
        let output = analyze(&[
            GATEWAY,
            &checkout(TO_CART),
            policy,
            &gateway_policy("ClientTrafficPolicy", clients),
        ]);
        assert!(output.contains(expected), "{clients}: {output}");
    }
}

#[test]
fn container_port_that_a_backend_gets_is_a_warning_if_it_is_not_the_listener_port() {
    let on_80 = |gateway: &str| gateway.replace("port: 8080", "port: 80");
    let unshifted =
        gateway_with_envoy_proxy("provider: {type: Kubernetes, kubernetes: {useListenerPortAsContainerPort: true}}");
    let route = checkout(TO_CART);
    let sending = route_policy("BackendTrafficPolicy", "proxyProtocol: {version: V1}");
    let receiving = gateway_policy("ClientTrafficPolicy", "proxyProtocol: {}");
    let with_header = checkout(&format!(
        "{TO_CART}, filters: [{{type: RequestHeaderModifier, requestHeaderModifier: \
         {{set: [{{name: x-forwarded-port, value: '%DOWNSTREAM_LOCAL_PORT%'}}]}}}}]"
    ));
    let as_tcp = |text: &str| {
        text.replace("protocol: HTTP,", "protocol: TCP,")
            .replace("HTTPRoute", "TCPRoute")
    };
    let shifted = "the PROXY header for the backend has the container port 10080 instead of the listener's port 80";
    for (manifests, expected) in [
        (file(&[&on_80(GATEWAY), &route, &sending]), shifted),
        (as_tcp(&file(&[&on_80(GATEWAY), &route, &sending])), shifted),
        (
            file(&[&on_80(GATEWAY), &with_header]),
            "the header x-forwarded-port has the container port 10080",
        ),
        (file(&[&on_80(GATEWAY), &route]), "no findings"),
        (file(&[GATEWAY, &route, &sending]), "no findings"),
        (file(&[&on_80(&unshifted), &route, &sending]), "no findings"),
        (file(&[&on_80(GATEWAY), &route, &sending, &receiving]), "no findings"),
    ] {
        let output = analyze(&[&manifests]);
        assert!(output.contains(expected), "{manifests}\n{output}");
        assert_eq!(
            output.contains("useListenerPortAsContainerPort"),
            expected != "no findings",
            "{output}"
        );
    }
}
