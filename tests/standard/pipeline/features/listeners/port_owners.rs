//! What the owner of a port keeps when it makes a mistake, and when another team's listener comes later.

use gateway_pipeline_tests::certificates::{TestCa, config_map, secret};
use gateway_pipeline_tests::manifests::{GATEWAY, file, http_route, service};
use gateway_pipeline_tests::translated::{TranslatedManifests, translated};

const HTTP: &str = "protocol: HTTP, hostname: TEAM.example.com";
const HTTPS: &str = "protocol: HTTPS, hostname: TEAM.example.com, tls: {certificateRefs: [{name: tls}]}";
const WITHOUT_SECRET: &str = "protocol: HTTPS, hostname: TEAM.example.com, tls: {certificateRefs: [{name: missing}]}";
const PATCHES_ENABLED: &str =
    "{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: EnvoyGateway, extensionApis: {enableEnvoyPatchPolicy: true}}";

/// The ListenerSets `blog` and `shop`, in that order of age, in namespaces of their own. Each has the fields of its
/// listener on port 8443, and those of its ClientTrafficPolicy unless they are empty.
fn manifests(teams: [(&str, &str); 2]) -> String {
    let authority = TestCa::new();
    let mut documents = vec![GATEWAY.replace(
        "  listeners:",
        "  allowedListeners: {namespaces: {from: All}}\n  listeners:",
    )];
    for ((team, year), (listener, settings)) in [("blog", 2001), ("shop", 2002)].into_iter().zip(teams) {
        let listener = listener.replace("TEAM", team);
        documents.push(format!(
            "{{apiVersion: gateway.networking.k8s.io/v1, kind: ListenerSet, \
             metadata: {{name: {team}, namespace: {team}, creationTimestamp: '{year}-01-01T00:00:00Z'}}, \
             spec: {{parentRef: {{name: edge, namespace: infra}}, listeners: [{{name: web, port: 8443, {listener}}}]}}}}"
        ));
        documents.push(secret(
            team,
            "tls",
            &authority.certificate(&format!("{team}.example.com")),
        ));
        if !settings.is_empty() {
            documents.push(format!(
                "{{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: ClientTrafficPolicy, metadata: {{name: {team}, namespace: {team}}}, \
                 spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: ListenerSet, name: {team}}}], {settings}}}}}"
            ));
        }
    }
    file(&documents.iter().map(String::as_str).collect::<Vec<_>>())
}

fn on_one_port(teams: [(&str, &str); 2]) -> TranslatedManifests {
    translated(&manifests(teams))
}

/// The Envoy listeners on the port, as JSON text.
fn port(made: &TranslatedManifests) -> String {
    let listeners = made.xds("listeners").iter();
    let on_port = listeners.filter(|listener| listener["address"]["socketAddress"]["portValue"] == 8443);
    on_port.map(ToString::to_string).collect()
}

fn requires_proxy_header(made: &TranslatedManifests) -> bool {
    assert!(port(made).contains("shop"), "the later listener is served");
    port(made).contains("envoy.filters.listener.proxy_protocol")
}

#[test]
fn mistake_of_the_owner_leaves_its_socket_to_the_other_team() {
    let later = (HTTPS, "proxyProtocol: {}");
    for owner in [
        (HTTPS, "proxyProtocol: {}, tls: {ciphers: [TYPO]}"),
        (WITHOUT_SECRET, "proxyProtocol: {}"),
    ] {
        let made = on_one_port([owner, later]);
        assert!(requires_proxy_header(&made), "{owner:?}");
        assert_eq!(made.problems("ClientTrafficPolicy", "shop"), "", "{owner:?}");
    }
}

#[test]
fn missing_secret_of_the_owner_gives_the_socket_to_no_other_team() {
    let made = on_one_port([(WITHOUT_SECRET, ""), (HTTPS, "proxyProtocol: {}")]);
    assert!(!requires_proxy_header(&made));
}

#[test]
fn missing_secret_of_the_owner_gives_the_port_to_no_other_protocol() {
    let made = on_one_port([(WITHOUT_SECRET, ""), (HTTP, "")]);
    assert!(made.problems("ListenerSet", "shop").contains("ProtocolConflict"));
    assert_eq!(port(&made), "");
}

#[test]
fn later_listener_on_a_plain_port_is_refused_if_it_would_get_the_client_settings_of_the_owner() {
    let made = on_one_port([(HTTP, "headers: {earlyRequestHeaders: {remove: [x-user]}}"), (HTTP, "")]);
    assert!(port(&made).contains("x-user"));
    assert_eq!(made.problems("ClientTrafficPolicy", "blog"), "");
    let problems = made.problems("ListenerSet", "shop");
    assert!(
        problems.contains("PortUnavailable") && !problems.contains("blog"),
        "{problems}"
    );

    for harmless in ["tcpKeepalive: {probes: 3}", "tls: {minVersion: '1.3'}, http3: {}"] {
        let made = on_one_port([(HTTP, harmless), (HTTP, "")]);
        assert_eq!(made.problems("ListenerSet", "shop"), "", "{harmless}");
    }
}

#[test]
fn owners_policy_with_a_protection_that_a_plain_port_cannot_enforce_leaves_the_port_to_the_other_team() {
    let settings = "headers: {earlyRequestHeaders: {remove: [x-user]}}, \
                    tls: {clientValidation: {caCertificateRefs: [{name: tls}]}}";
    let made = on_one_port([(HTTP, settings), (HTTP, "")]);
    assert!(made.problems("ClientTrafficPolicy", "blog").contains("terminates TLS"));
    assert_eq!(made.problems("ListenerSet", "shop"), "");
    assert!(!port(&made).contains("x-user"));

    // Otherwise the other team would change the owner's settings by adding its listener.
    let alone = on_one_port([(HTTP, settings), ("protocol: UDP", "")]);
    assert!(port(&alone).contains("infra/edge/blog/blog/web") && !port(&alone).contains("x-user"));
}

#[test]
fn later_udp_listener_is_refused_if_the_owner_uses_http3() {
    let made = on_one_port([(HTTPS, "http3: {}"), ("protocol: UDP", "")]);
    assert!(port(&made).contains("quicOptions"));
    assert!(made.problems("ListenerSet", "shop").contains("PortUnavailable"));

    let made = on_one_port([(HTTPS, ""), ("protocol: UDP", "")]);
    assert_eq!(made.problems("ListenerSet", "shop"), "");
}

#[test]
fn second_listener_that_the_policy_of_the_owner_lacks_leaves_its_socket_to_the_other_team() {
    let second = "{name: more, port: 8443, protocol: HTTP, hostname: more.example.com}";
    let manifests = manifests([(HTTP, "proxyProtocol: {}"), (HTTP, "")])
        .replace(
            "kind: ListenerSet, name: blog}",
            "kind: ListenerSet, name: blog, sectionName: web}",
        )
        .replace(
            "hostname: blog.example.com}",
            &format!("hostname: blog.example.com}}, {second}"),
        );
    assert!(port(&translated(&manifests)).contains("envoy.filters.listener.proxy_protocol"));
}

#[test]
fn patch_for_a_listener_reaches_the_whole_port_only_if_that_listener_is_the_owners() {
    let patch = "{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: EnvoyPatchPolicy, metadata: {name: timeout, namespace: infra}, \
        spec: {type: JSONPatch, targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}, \
        jsonPatches: [{type: type.googleapis.com/envoy.config.listener.v3.Listener, name: infra/edge/TEAM/TEAM/web, \
        operation: {op: add, value: 77s, PLACE}}]}}";
    let whole_port = "path: /listener_filters_timeout";
    let own_chain = r#"jsonPath: "$.filter_chains[?(@.name=='infra/edge/shop/shop/web')]", path: /transport_socket_connect_timeout"#;
    for (owner, team, place, applies) in [
        (WITHOUT_SECRET, "blog", whole_port, true),
        (HTTPS, "shop", whole_port, false),
        (HTTPS, "shop", own_chain, true),
    ] {
        let patch = patch.replace("TEAM", team).replace("PLACE", place);
        let made = translated(&file(&[
            PATCHES_ENABLED,
            &manifests([(owner, ""), (HTTPS, "")]),
            &patch,
        ]));
        assert_eq!(port(&made).contains("77s"), applies, "{team}: {place}");
    }
}

#[test]
fn certificate_with_the_name_of_the_backend_ca_of_another_team_is_a_secret_of_its_own() {
    let authority = TestCa::new();
    let listener = "protocol: HTTPS, hostname: TEAM.example.com, tls: {certificateRefs: [{name: shop-ca}]}";
    let policy = "{apiVersion: gateway.networking.k8s.io/v1, kind: BackendTLSPolicy, metadata: {name: blog, namespace: shop}, \
        spec: {targetRefs: [{group: '', kind: Service, name: cart}], \
        validation: {hostname: cart.internal, caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]}}}";
    let made = translated(&file(&[
        &manifests([(listener, ""), (HTTPS, "")]),
        &secret("blog", "shop-ca", &authority.certificate("blog.example.com")),
        &config_map("shop", "ca", &authority),
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &http_route("cart", "  rules: [{backendRefs: [{name: cart, port: 80}]}]"),
        policy,
    ]));
    let names: Vec<_> = made.xds("secrets").iter().map(|secret| &secret["name"]).collect();
    assert_eq!(names, ["blog/shop-ca", "blog/shop-ca/trusted", "shop/tls"]);
}

#[test]
fn listener_of_a_tenant_is_refused_on_a_port_that_a_patch_opens_for_another_listener() {
    let patch = "{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: EnvoyPatchPolicy, metadata: {name: added, namespace: infra}, \
        spec: {type: JSONPatch, targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}, \
        jsonPatches: [{type: type.googleapis.com/envoy.config.listener.v3.Listener, name: NAME, operation: {op: add, CHANGE}}]}}";
    let address = "address: {socket_address: {address: '::', port_value: 8443}}";
    let additional = format!("path: /additional_addresses, value: [{{{address}}}]");
    for (name, change, is_refused) in [
        ("added", &*format!("path: '', value: {{name: added, {address}}}"), true),
        ("infra/edge/http", &additional, true),
        (
            "infra/edge/http",
            "path: /address/socket_address/port_value, value: 8443",
            true,
        ),
        ("infra/edge/blog/blog/web", &additional, false),
    ] {
        let patch = patch.replace("NAME", name).replace("CHANGE", change);
        let made = translated(&file(&[
            PATCHES_ENABLED,
            &manifests([(HTTP, ""), ("protocol: UDP", "")]),
            &patch,
        ]));
        assert_eq!(
            made.problems("ListenerSet", "blog").contains("PortUnavailable"),
            is_refused,
            "{name}: {change}"
        );
        assert_eq!(made.problems("ListenerSet", "shop"), "");
    }
}
