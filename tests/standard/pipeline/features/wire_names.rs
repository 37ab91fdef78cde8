//! The names that proxies get: which changes give a resource another one, and which readers keep the usual one.

use gateway_pipeline_tests::certificates::{TestCa, secret};
use gateway_pipeline_tests::manifests::{GATEWAY, filter_ref, http_route, route_filter, service};
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_pipeline_tests::policies::referenced_objects;
use gateway_pipeline_tests::wire;
use gateway_xds::table::ResourceType::{Cluster, Endpoints, Listener, Route, Secret};
use gateway_xds::table::{ResourceType, XdsResources};
use gateway_xds::{HASH_MARK, with_plain_names};

const RULE: &str = "httproute/shop/web/rule/0";
const OTHER_RULE: &str = "httproute/shop/other/rule/0";

/// A Gateway with the Services `cart` and `stock`, and the HTTPRoute `other`.
struct Fleet(Pipeline);

impl Fleet {
    fn new() -> Self {
        let other = http_route(
            "other",
            "  hostnames: [other.org]\n  rules: [{backendRefs: [{name: cart, port: 80}]}]",
        );
        let cart = service("shop", "cart", &[("10.0.0.1", 80)]);
        let stock = service("shop", "stock", &[("10.0.0.2", 80)]);
        Self(Pipeline::new(&[GATEWAY, &other, &cart, &stock]))
    }

    fn write(&mut self, documents: &[&str]) -> XdsResources {
        self.0.write("team.yaml", documents);
        let snapshot = &self.0.output().snapshots["infra/edge"];
        assert_eq!(
            wire::violations(&snapshot.table, &snapshot.wire, &snapshot.metadata_readers),
            [""; 0]
        );
        XdsResources::clone(&snapshot.wire)
    }

    /// What is sent after an edit. It must be what another replica sends that starts now.
    fn sent(&mut self, documents: &[&str]) -> XdsResources {
        let sent = self.write(documents);
        assert!(sent == Self::new().write(documents), "the result depends on the cache");
        sent
    }
}

fn web(backend: &str, filters: &str) -> String {
    http_route(
        "web",
        &format!("  rules: [{{filters: [{filters}], backendRefs: [{{port: 80, name: {backend}}}]}}]"),
    )
}

fn policy(kind: &str, target_kind: &str, spec: &str) -> String {
    let [namespace, name] = if target_kind == "Gateway" {
        ["infra", "edge"]
    } else {
        ["shop", "web"]
    };
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: {kind}\nmetadata: {{name: policy, namespace: {namespace}}}\n\
         spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: {target_kind}, name: {name}}}], {spec}}}"
    )
}

fn patch(kind: ResourceType, name: &str, operation: &str) -> String {
    let target = format!("type: {}, name: {name}", kind.type_url());
    let spec = format!("type: JSONPatch, jsonPatches: [{{{target}, operation: {{{operation}}}}}]");
    policy("EnvoyPatchPolicy", "Gateway", &spec)
        .replace("targetRefs: [", "targetRef: ")
        .replace("edge}]", "edge}")
}

fn gateway(listener: &str) -> String {
    GATEWAY.replace("protocol: HTTP", listener)
}

#[track_caller]
fn name(sent: &XdsResources, kind: ResourceType, prefix: &str) -> String {
    let found = sent.of(kind).iter().find(|resource| resource.name.starts_with(prefix));
    found.unwrap().name.to_string()
}

#[test]
fn cluster_is_renamed_for_other_backends_or_settings_but_not_for_endpoints_or_weights() {
    let mut fleet = Fleet::new();
    let first = fleet.sent(&[&web("cart", "")]);
    let scaled = service("shop", "cart", &[("10.0.0.3", 80), ("10.0.0.4", 80)]);
    let same = fleet.sent(&[&web("cart, weight: 5", ""), &scaled]);
    assert_eq!(same.of(Route), first.of(Route));
    assert_eq!(same.of(Cluster), first.of(Cluster));
    assert_ne!(same.of(Endpoints), first.of(Endpoints));

    let proxy_protocol = policy("BackendTrafficPolicy", "HTTPRoute", "proxyProtocol: {version: V2}");
    for changed in [
        fleet.sent(&[&web("stock", "")]),
        fleet.sent(&[&web("cart", ""), &proxy_protocol]),
    ] {
        assert_ne!(name(&changed, Cluster, RULE), name(&first, Cluster, RULE));
        assert_eq!(name(&changed, Cluster, OTHER_RULE), name(&first, Cluster, OTHER_RULE));
        assert_eq!(changed.of(Listener), first.of(Listener));
    }
}

#[test]
fn injected_credential_is_renamed_for_another_backend_but_not_for_a_rotation_or_endpoints() {
    let filter = route_filter("key", "credentialInjection: {credential: {valueRef: {name: key}}}");
    let of_rule: fn(&str) -> String = |backend| web(backend, &filter_ref("key"));
    let of_backend: fn(&str) -> String = |backend| web(&format!("{backend}, filters: [{}]", filter_ref("key")), "");
    for (route, user, prefix) in [(of_rule, Route, ""), (of_backend, Cluster, RULE)] {
        let mut fleet = Fleet::new();
        let mut sent = |backend, value, endpoints: &[(&str, u16)]| {
            let head = "apiVersion: v1\nkind: Secret\nmetadata: {name: key, namespace: shop}";
            let key = format!("{head}\nstringData: {{credential: {value}}}");
            fleet.sent(&[&route(backend), &filter, &key, &service("shop", "stock", endpoints)])
        };
        let endpoints = [("10.0.0.2", 80)];
        let first = sent("stock", "old", &endpoints);
        let rotated = sent("stock", "new", &endpoints);
        assert_ne!(rotated.of(Secret), first.of(Secret));
        for kind in [Listener, Route, Cluster] {
            assert_eq!(rotated.of(kind), first.of(kind));
        }
        assert_eq!(sent("stock", "new", &[]).of(Listener), first.of(Listener));

        let moved = sent("cart", "new", &endpoints);
        assert_ne!(name(&moved, Secret, "credential"), name(&first, Secret, "credential"));
        assert_ne!(name(&moved, user, prefix), name(&first, user, prefix));
    }
}

const CLIENT_CA: &str = "infra/policy/ca.crt";
const HTTPS: &str = "protocol: HTTPS, tls: {certificateRefs: [{name: shop}]}";
const CRL: &str = "crl: {refs: [{group: '', kind: ConfigMap, name: revoked, namespace: trust}]}";

fn client_validation(checks: &str, more: &str) -> String {
    let spec = format!("tls: {{clientValidation: {{caCertificateRefs: [{{name: authority}}], {checks}}}}}, {more}");
    policy("ClientTrafficPolicy", "Gateway", &spec)
}

#[test]
fn client_ca_is_renamed_for_other_checks_but_not_for_a_renewal() {
    let old = referenced_objects(&TestCa::new(), &[]);
    let renewed = referenced_objects(&TestCa::new(), &["eve.example.com"]);
    let of_leaf = CRL.replace("refs:", "onlyVerifyLeafCertificate: true, refs:");
    for protocol in ["", "http3: {}"] {
        let mut fleet = Fleet::new();
        let mut names = Vec::new();
        for checks in [
            "",
            CRL,
            &of_leaf,
            "subjectAltNames: {dnsNames: [{value: ann.example.com}]}",
            "subjectAltNames: {dnsNames: [{value: bob.example.com}]}",
            "allowExpiredCertificate: true",
        ] {
            let policy = client_validation(checks, protocol);
            let first = fleet.sent(&[&gateway(HTTPS), &policy, &old]);
            let second = fleet.sent(&[&gateway(HTTPS), &policy, &renewed]);
            assert_ne!(second.of(Secret), first.of(Secret), "{checks}");
            assert_eq!(second.of(Listener), first.of(Listener), "{checks}");
            let ca = name(&first, Secret, CLIENT_CA);
            assert!(!names.contains(&ca), "{checks}");
            names.push(ca);
            // A connection that passed the old checks must not get the new routes.
            let routes = name(&first, Route, "");
            assert_eq!(first.of(Route).len(), 1, "{checks}");
            assert!(!names.contains(&routes), "{checks}");
            names.push(routes);
        }
        // A proxy may have the usual name from an older agent, with any checks.
        assert!(names.iter().all(|name| name.contains(HASH_MARK)), "{names:?}");
    }
}

#[test]
fn client_ca_keeps_its_name_if_a_patch_gives_it_to_a_cluster_or_another_source_but_not_for_a_header() {
    let message = "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext";
    let reference = format!("validation_context_sds_secret_config: {{name: {CLIENT_CA}, sds_config: {{ads: {{}}}}}}");
    let socket = format!("name: tls, typed_config: {{'@type': {message}, common_tls_context: {{{reference}}}}}");
    let of_cluster = patch(
        Cluster,
        OTHER_RULE,
        &format!("op: add, path: /transport_socket, value: {{{socket}}}"),
    );
    let from_file = patch(
        Listener,
        "infra/edge/http",
        "op: replace, jsonPath: '..validation_context_sds_secret_config.sds_config', \
         value: {path_config_source: {path: /ca.yaml}}",
    );
    let header = format!("requestHeaderModifier: {{set: [{{name: x-ca, value: {CLIENT_CA}}}]}}");
    let with_header = web("cart", &format!("{{type: RequestHeaderModifier, {header}}}"));
    let objects = referenced_objects(&TestCa::new(), &[]);
    let validation = client_validation(CRL, "");
    let mut fleet = Fleet::new();
    for (patch, has_hash) in [(&*of_cluster, false), ("", true), (&from_file, false)] {
        let sent = fleet.sent(&[&gateway(HTTPS), &validation, &objects, patch]);
        assert_eq!(name(&sent, Secret, CLIENT_CA).contains(HASH_MARK), has_hash, "{patch}");
    }

    // `Fleet::write` would take the header's value for a reference.
    fleet
        .0
        .write("team.yaml", &[&gateway(HTTPS), &validation, &objects, &with_header]);
    let sent = &fleet.0.output().snapshots["infra/edge"].wire;
    assert!(name(sent, Secret, CLIENT_CA).contains(HASH_MARK));
}

#[test]
fn policy_without_a_ca_does_not_change_the_ca_that_other_listeners_of_the_gateway_use() {
    let frontend =
        "tls: {frontend: {default: {validation: {caCertificateRefs: [{group: '', kind: Secret, name: authority}]}}}}";
    let listeners = format!("  {frontend}\n  listeners:\n  - {{name: any, port: 443, {HTTPS}}}");
    let gateway = gateway(HTTPS).replace("  listeners:", &listeners);
    let spec = format!(
        "tls: {{clientValidation: {{mode: RequireAny, subjectAltNames: {{dnsNames: [{{value: a.org}}]}}, {CRL}}}}}"
    );
    let policy = policy("ClientTrafficPolicy", "Gateway", &spec).replace("name: edge", "name: edge, sectionName: any");
    let objects = referenced_objects(&TestCa::new(), &[]);
    let mut fleet = Fleet::new();
    let without = fleet.sent(&[&gateway, &objects]);
    let with = fleet.sent(&[&gateway, &objects, &policy]);
    let listener = |sent: &XdsResources, name| sent.of(Listener).get(name).unwrap().version;
    assert_ne!(listener(&with, "infra/edge/any"), listener(&without, "infra/edge/any"));
    assert_eq!(
        listener(&with, "infra/edge/http"),
        listener(&without, "infra/edge/http")
    );
    assert_eq!(with.of(Secret), without.of(Secret));
}

#[test]
fn injected_credential_keeps_its_name_when_a_route_of_another_gateway_or_of_none_uses_it() {
    let filter = route_filter("key", "credentialInjection: {credential: {valueRef: {name: key}}}");
    let key = "apiVersion: v1\nkind: Secret\nmetadata: {name: key, namespace: shop}\nstringData: {credential: a}";
    let route = web("stock", &filter_ref("key"));
    let gateway = GATEWAY.split("---").nth(1).unwrap();
    let second_gateway = gateway.replace("name: edge", "name: second");
    let mut fleet = Fleet::new();
    let first = fleet.sent(&[&route, &filter, key, &second_gateway]);

    for parent in ["name: second", "name: missing", "name: edge, sectionName: missing"] {
        let other = web("cart", &filter_ref("key")).replace("name: web", "name: elsewhere");
        let other = other.replace("name: edge", parent);
        assert!(
            fleet.sent(&[&route, &filter, key, &second_gateway, &other]) == first,
            "{parent}"
        );
    }
}

#[test]
fn injected_credential_is_renamed_for_an_edit_of_only_its_filter_its_backend_or_a_parent() {
    let filter = route_filter("key", "credentialInjection: {credential: {valueRef: {name: key}}}");
    let key = "apiVersion: v1\nkind: Secret\nmetadata: {name: key, namespace: shop}\nstringData: {credential: a}";
    let backend = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: Backend\nmetadata: {name: api, namespace: shop}\n\
        spec: {endpoints: [{ip: {address: 10.1.0.1, port: 80}}]}";
    let route = web("api, group: gateway.envoyproxy.io, kind: Backend", &filter_ref("key"));
    let other = web("cart", &filter_ref("key")).replace("name: web", "name: elsewhere");
    let of_tenant = other.replace("name: edge, namespace: infra", "kind: ListenerSet, name: tenant");
    let tenant = "apiVersion: gateway.networking.k8s.io/v1\nkind: ListenerSet\nmetadata: {name: tenant, namespace: shop}\n\
        spec: {parentRef: {name: edge, namespace: infra}, listeners: [{name: http, port: 81, protocol: HTTP}]}";
    let gateway = GATEWAY.replace(
        "  listeners:",
        "  allowedListeners: {namespaces: {from: All}}\n  listeners:",
    );

    let mut fleet = Fleet::new();
    let mut credential = |edited: &[&str]| {
        let documents = [&[gateway.as_str(), &route, &of_tenant, key], edited].concat();
        name(&fleet.sent(&documents), Secret, "credential")
    };
    let first = credential(&[&filter, backend]);
    let with_header = filter.replace("credential: {", "header: x-key, credential: {");
    let moved = backend.replace("10.1.0.1", "10.1.0.2");
    let edits: [&[&str]; 3] = [
        &[&with_header, backend],
        &[&filter, &moved],
        &[&filter, backend, tenant],
    ];
    for edited in edits {
        assert_ne!(credential(edited), first, "{edited:?}");
        assert_eq!(credential(&[&filter, backend]), first, "{edited:?}");
    }
}

#[test]
fn renewed_ca_of_a_backend_or_a_processor_changes_only_its_secret() {
    let tls = "apiVersion: gateway.networking.k8s.io/v1\nkind: BackendTLSPolicy\nmetadata: {name: cart, namespace: shop}\n\
        spec: {targetRefs: [{group: '', kind: Service, name: cart}], \
        validation: {hostname: cart.org, caCertificateRefs: [{group: '', kind: Secret, name: ca}]}}";
    let processor = policy(
        "EnvoyExtensionPolicy",
        "HTTPRoute",
        "extProc: [{backendRefs: [{name: cart, port: 80}]}]",
    );
    let mut fleet = Fleet::new();
    let [old, new] = [(); 2].map(|()| {
        let ca = secret("shop", "ca", &TestCa::new().certificate("cart.org"));
        let ca = ca.replace("tls.crt", "ca.crt").replace("kubernetes.io/tls", "Opaque");
        fleet.sent(&[&web("cart", ""), tls, &processor, &ca])
    });
    assert_ne!(new.of(Secret), old.of(Secret));
    for kind in [Listener, Route, Cluster, Endpoints] {
        assert_eq!(new.of(kind), old.of(kind));
    }
}

#[test]
fn telemetry_keeps_the_usual_names_of_the_clusters_that_it_would_show() {
    let parameters = "parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: edge}";
    let gateway = GATEWAY.replace(
        "  listeners:",
        &format!("  infrastructure: {{{parameters}}}\n  listeners:"),
    );
    let collector = service("infra", "collector", &[("10.0.0.9", 80)]);
    let to_collector = "backendRefs: [{name: collector, port: 80}]";
    let authorizer = policy(
        "SecurityPolicy",
        "HTTPRoute",
        "extAuth: {http: {backendRefs: [{name: cart, port: 80}]}}",
    );
    let tracing = format!("tracing: {{provider: {{type: OpenTelemetry, {to_collector}}}}}");
    let log = format!("accessLog: {{settings: [{{sinks: [{{type: ALS, als: {{type: HTTP, {to_collector}}}}}]}}]}}");
    let cases: [(&str, &[&str], bool); 3] = [
        (&tracing, &[], true),
        (&log, &[OTHER_RULE, RULE], false),
        ("", &[], false),
    ];
    let mut fleet = Fleet::new();
    for (telemetry, rules, is_authorizer_kept) in cases {
        let head =
            "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyProxy\nmetadata: {name: edge, namespace: infra}";
        let proxy = format!("{head}\nspec: {{telemetry: {{{telemetry}}}}}");
        let sent = fleet.sent(&[&gateway, &proxy, &collector, &web("cart", ""), &authorizer]);
        assert_eq!(wire::clusters_with_usual_names(&sent), rules, "{telemetry}");
        assert_eq!(
            !name(&sent, Cluster, "securitypolicy").contains(HASH_MARK),
            is_authorizer_kept,
            "{telemetry}"
        );
    }
}

#[test]
fn disabled_hashes_leave_only_those_of_slots_and_without_slots_the_wire_is_the_table() {
    let filter = route_filter("key", "credentialInjection: {credential: {valueRef: {name: key}}}");
    let key = "apiVersion: v1\nkind: Secret\nmetadata: {name: key, namespace: shop}\nstringData: {credential: a}";
    let cart = service("shop", "cart", &[("10.0.0.1", 80)]);
    let documents = [GATEWAY, &web("cart", &filter_ref("key")), &filter, key, &cart];

    let with_slots = Pipeline::with_config("runtimeFlags: {disabled: [HashedNames]}", &documents);
    let snapshot = &with_slots.output().snapshots["infra/edge"];
    assert!(snapshot.wire.slot_inputs().is_some());
    for kind in [Cluster, Endpoints, Secret] {
        assert!(!snapshot.wire.of(kind).is_empty());
        assert_eq!(snapshot.wire.of(kind), snapshot.table.of(kind));
    }

    let plain = Pipeline::with_config("runtimeFlags: {disabled: [HashedNames, FilterSlots]}", &documents);
    let snapshot = &plain.output().snapshots["infra/edge"];
    for kind in ResourceType::ALL {
        assert_eq!(snapshot.wire.of(kind), with_plain_names(&snapshot.table).of(kind));
    }
    assert!(!name(&snapshot.wire, Route, "").contains('~'));
}

#[test]
fn oidc_client_secret_is_renamed_for_another_provider_but_not_for_a_rotation() {
    let mut fleet = Fleet::new();
    let mut secret_name = |host: &str, value: &str| {
        let url = format!("'https://{host}/'");
        let provider = format!("issuer: {url}, authorizationEndpoint: {url}, tokenEndpoint: {url}");
        let spec = format!("oidc: {{provider: {{{provider}}}, clientID: web, clientSecret: {{name: key}}}}");
        let head = "apiVersion: v1\nkind: Secret\nmetadata: {name: key, namespace: shop}";
        let key = format!("{head}\nstringData: {{client-secret: {value}}}");
        name(
            &fleet.sent(&[&web("cart", ""), &policy("SecurityPolicy", "HTTPRoute", &spec), &key]),
            Secret,
            "oauth2/client",
        )
    };
    let first = secret_name("a.example.com", "old");
    assert_eq!(secret_name("a.example.com", "new"), first);
    assert_ne!(secret_name("b.example.com", "new"), first);
}

#[test]
fn addresses_of_a_backend_rename_its_cluster_unless_they_are_those_of_a_service() {
    let route = web("own, group: gateway.envoyproxy.io, kind: Backend", "");
    let head = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: Backend\nmetadata: {name: own, namespace: shop}";
    let mut fleet = Fleet::new();
    for (spec, is_renamed) in [
        ("endpoints: [{ip: {address: ADDRESS, port: 80}}]", true),
        (
            "type: KubernetesService, kubernetesService: {name: cart, port: 80}",
            false,
        ),
    ] {
        let [old, new] = ["10.0.0.7", "10.0.0.8"].map(|address| {
            let backend = format!("{head}\nspec: {{{spec}}}").replace("ADDRESS", address);
            fleet.sent(&[&route, &backend, &service("shop", "cart", &[(address, 80)])])
        });
        assert_eq!(
            name(&old, Cluster, RULE) != name(&new, Cluster, RULE),
            is_renamed,
            "{spec}"
        );
    }
}

/// Envoy fails the calls in flight when it replaces a cluster.
#[test]
fn cluster_of_an_authorizer_never_changes_in_place() {
    let authorizer = |more: &str| {
        let spec = format!("extAuth: {{grpc: {{backendRefs: [{{name: cart, port: 80}}]{more}}}}}");
        policy("SecurityPolicy", "HTTPRoute", &spec)
    };
    let mut fleet = Fleet::new();
    let first = fleet.sent(&[&web("cart", ""), &authorizer("")]);
    let cluster = name(&first, Cluster, "securitypolicy");

    let reader =
        "{type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: a, value: '%CLUSTER_METADATA(a:b)%'}]}}";
    let with_reader = fleet.sent(&[&web("cart", reader), &authorizer("")]);
    assert_ne!(with_reader.of(Cluster), first.of(Cluster));
    assert_eq!(with_reader.of(Cluster).get(&cluster), first.of(Cluster).get(&cluster));

    let limit = ", backendSettings: {circuitBreaker: {maxConnections: 5}}";
    let limited = fleet.sent(&[&web("cart", ""), &authorizer(limit)]);
    assert_ne!(name(&limited, Cluster, "securitypolicy"), cluster);
    assert_ne!(name(&limited, Route, ""), name(&first, Route, ""));
}

fn tcp_route(backend: &str) -> String {
    web(backend, "")
        .replace("HTTPRoute", "TCPRoute")
        .replace("filters: [], ", "")
}

const ONLY_CHECKED: &str = "healthCheck: {panicThreshold: 0, active: {type: TCP, tcp: {}}}";
const TO_OWN: &str = "own, group: gateway.envoyproxy.io, kind: Backend";

fn own_backend(address: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: Backend\nmetadata: {{name: own, namespace: shop}}\n\
         spec: {{endpoints: [{{ip: {{address: {address}, port: 80}}}}]}}"
    )
}

#[test]
fn only_checked_endpoints_of_a_tcp_route_are_renamed_for_other_backends_or_written_addresses_but_not_for_pods() {
    let gateway = gateway("protocol: TCP");
    let mut fleet = Fleet::new();
    for (spec, is_renamed) in [
        (ONLY_CHECKED, true),
        ("healthCheck: {panicThreshold: 1, active: {type: TCP, tcp: {}}}", false),
        ("healthCheck: {active: {type: TCP, tcp: {}}}", false),
        ("healthCheck: {panicThreshold: 0}", false),
    ] {
        let policy = policy("BackendTrafficPolicy", "TCPRoute", spec);
        let mut sent = |backend, address| {
            let cart = service("shop", "cart", &[(address, 80)]);
            let sent = fleet.sent(&[&gateway, &tcp_route(backend), &policy, &own_backend(address), &cart]);
            [Cluster, Endpoints].map(|kind| name(&sent, kind, "tcproute"))
        };
        let first = sent("cart", "10.0.0.7");
        assert_eq!(sent("cart, weight: 5", "10.0.0.8"), first);

        for ([old_cluster, old_endpoints], [cluster, endpoints]) in [
            (first, sent("stock", "10.0.0.7")),
            (sent(TO_OWN, "10.0.0.7"), sent(TO_OWN, "10.0.0.8")),
        ] {
            assert_eq!(cluster, old_cluster);
            assert_eq!(endpoints != old_endpoints, is_renamed, "{spec}");
        }
    }
}

#[test]
fn only_checked_endpoints_of_a_merged_tcp_backend_are_renamed_for_another_address() {
    let reference = "  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: edge}}";
    let gateway = gateway("protocol: TCP").replace("  listeners:", &format!("{reference}\n  listeners:"));
    let proxy = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyProxy\nmetadata: {name: edge, namespace: infra}\n\
        spec: {mergeBackends: {}}";
    let policy = policy("BackendTrafficPolicy", "Gateway", ONLY_CHECKED);
    let mut fleet = Fleet::new();
    let [old, new] = ["10.0.0.7", "10.0.0.8"]
        .map(|address| fleet.sent(&[&gateway, proxy, &tcp_route(TO_OWN), &policy, &own_backend(address)]));
    assert_eq!(new.of(Listener), old.of(Listener));
    assert_ne!(name(&new, Endpoints, "backend/"), name(&old, Endpoints, "backend/"));
}

#[test]
fn cluster_of_a_tcp_route_is_only_renamed_with_its_filter_chain() {
    let gateway = gateway("protocol: TCP");
    let mut fleet = Fleet::new();
    let first = fleet.sent(&[&gateway, &tcp_route("cart")]);
    assert_eq!(
        fleet.sent(&[&gateway, &tcp_route("stock")]).of(Listener),
        first.of(Listener)
    );

    let denied = policy("SecurityPolicy", "TCPRoute", "authorization: {defaultAction: Deny}");
    let protected = fleet.sent(&[&gateway, &tcp_route("stock"), &denied]);
    assert_ne!(name(&protected, Cluster, "tcproute"), name(&first, Cluster, "tcproute"));
}

#[test]
fn client_settings_rename_the_route_configuration_and_http3_shares_it() {
    let gateway = gateway("protocol: HTTPS, tls: {certificateRefs: [{name: edge}]}");
    let certificate = secret("infra", "edge", &TestCa::new().certificate("other.org"));
    let ca = certificate
        .replace("edge", "ca")
        .replace("tls.crt", "ca.crt")
        .replace("kubernetes.io/tls", "Opaque");
    let mut fleet = Fleet::new();
    let mut sent = |spec| {
        fleet.sent(&[
            &gateway,
            &certificate,
            &ca,
            &policy("ClientTrafficPolicy", "Gateway", spec),
        ])
    };
    let default = name(&sent("tcpKeepalive: {}"), Route, "");
    for spec in [
        "tls: {clientValidation: {caCertificateRefs: [{name: ca}]}}",
        "clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}",
        "path: {disableMergeSlashes: true}",
        "proxyProtocol: {}",
        "tls: {minVersion: '1.3'}",
    ] {
        assert_ne!(name(&sent(spec), Route, ""), default, "{spec}");
    }
    assert_eq!(sent("http3: {}").of(Route).len(), 1);
}

#[test]
fn reader_keeps_the_usual_names_of_only_the_clusters_that_it_can_read() {
    let cel = |text: &str| {
        policy(
            "SecurityPolicy",
            "HTTPRoute",
            &format!("authorization: {{rules: [{{action: Deny, cel: \"{text}\"}}]}}"),
        )
    };
    let extension = |spec: &str| policy("EnvoyExtensionPolicy", "HTTPRoute", spec);
    let lua = |name: &str| {
        extension(&format!(
            "lua: [{{type: Inline, inline: \"function envoy_on_request(h) h:logInfo({name}) end\"}}]"
        ))
    };
    let error_page = |value: &str| {
        let response = format!("response: {{header: {{set: [{{name: a, value: '{value}'}}]}}}}");
        let spec = format!("responseOverride: [{{match: {{statusCodes: [{{type: Value, value: 500}}]}}, {response}}}]");
        policy("BackendTrafficPolicy", "HTTPRoute", &spec)
    };
    let header = |value: &str| {
        policy(
            "ClientTrafficPolicy",
            "Gateway",
            &format!("headers: {{lateResponseHeaders: {{set: [{{name: a, value: '{value}'}}]}}}}"),
        )
    };
    let cases: [(String, &[&str]); 10] = [
        (cel("xds.cluster_name == 'a'"), &[RULE]),
        (cel("xds.route_name == 'a'"), &[]),
        (cel("xds['cluster_' + 'name'] == 'a'"), &[RULE]),
        (lua(&format!("'{OTHER_RULE}'")), &[OTHER_RULE]),
        (lua("'httproute/shop/' .. 'web'"), &[OTHER_RULE, RULE]),
        (lua("'/httproute/'"), &[]),
        (error_page("%UPSTREAM_CLUSTER_RAW%"), &[RULE]),
        (error_page("%ROUTE_NAME%"), &[]),
        (header("%UPSTREAM_CLUSTER_RAW%"), &[OTHER_RULE, RULE]),
        (header("%UPSTREAM_CLUSTER%"), &[]),
    ];
    let mut fleet = Fleet::new();
    for (reader, expected) in cases {
        assert_eq!(
            wire::clusters_with_usual_names(&fleet.sent(&[&web("cart", ""), &reader])),
            expected,
            "{reader}"
        );
    }
}

#[test]
fn cluster_of_a_patched_grpc_service_keeps_its_name_unless_the_service_has_an_authority() {
    let mut fleet = Fleet::new();
    for (authority, expected) in [("", &[RULE][..]), (", authority: cart", &[])] {
        let message = "type.googleapis.com/envoy.extensions.filters.http.ext_authz.v3.ExtAuthz";
        let config = format!("'@type': {message}, grpc_service: {{envoy_grpc: {{cluster_name: {RULE}{authority}}}}}");
        let path = "/default_filter_chain/filters/0/typed_config/http_filters/0";
        let operation = format!("op: add, path: {path}, value: {{name: mine, typed_config: {{{config}}}}}");
        let patch = patch(Listener, "infra/edge/http", &operation);
        let sent = fleet.sent(&[&web("cart", ""), &patch]);
        assert_eq!(wire::clusters_with_usual_names(&sent), expected, "{authority}");
    }
}

#[test]
fn patch_addresses_a_cluster_by_its_usual_name_and_may_refer_to_it_anywhere() {
    let patch = |name: &str, operation: &str| patch(Cluster, name, &format!("op: add, {operation}"));
    let mut fleet = Fleet::new();
    let unpatched = name(&fleet.sent(&[&web("cart", "")]), Cluster, RULE);
    let patched = fleet.sent(&[&web("cart", ""), &patch(RULE, "path: /connect_timeout, value: 3s")]);
    assert!(![RULE, &unpatched].contains(&&*name(&patched, Cluster, RULE)));

    let aggregate = "'@type': type.googleapis.com/envoy.extensions.clusters.aggregate.v3.ClusterConfig";
    for fields in [
        format!("type: EDS, eds_cluster_config: {{service_name: {RULE}, eds_config: {{ads: {{}}}}}}"),
        format!("cluster_type: {{name: aggregate, typed_config: {{{aggregate}, clusters: [{RULE}]}}}}"),
    ] {
        let added = patch("mine", &format!("path: '', value: {{name: mine, {fields}}}"));
        assert_eq!(
            wire::clusters_with_usual_names(&fleet.sent(&[&web("cart", ""), &added])),
            [RULE]
        );
    }
}
