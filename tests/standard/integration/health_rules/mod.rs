//! The health rules for Argo CD and Flux in `examples/gitops`, on the statuses that the agent writes.

mod deployment_tools;
mod release;

use gateway_api::status::live::{LiveService, LiveWorkload};
use gateway_translate::status::subjects::StatusSubjectKind;
use serde_json::{Value, json};

use self::deployment_tools::{argo_cd, flux, flux_check, shipped_yaml};
use self::release::Health::{Degraded, Healthy, Progressing};
use self::release::Release;

const MISSING_USERS: &str = "basicAuth: {users: {name: absent}}";
const MISSING_CLIENT_CA: &str = "tls: {clientValidation: {caCertificateRefs: [{kind: ConfigMap, name: absent}]}}";

#[test]
fn every_kind_with_a_status_has_both_rules_and_a_sample() {
    let config_map = shipped_yaml("argocd-cm.yaml");
    let release = Release::unreconciled();
    for kind in StatusSubjectKind::all() {
        let names = kind.names();
        let key = format!("resource.customizations.health.{}_{}", names.group, names.kind);
        assert!(config_map["data"][&key].is_string(), "{key}");
        assert!(flux_check(&names.api_version(), names.kind)["failed"].is_string());
        let has_sample = release.objects.values().any(|object| object["kind"] == names.kind);
        assert!(has_sample, "release.yaml has no {}", names.kind);
    }
}

#[test]
fn valid_object_of_each_kind_is_healthy() {
    let release = Release::healthy();
    for name in release.names_with_status() {
        release.expect(&name, Healthy, "no error");
    }
}

#[test]
fn object_of_each_kind_with_a_stale_status_is_progressing() {
    let mut release = Release::healthy();
    for name in release.names_with_status() {
        release.edit(&name, "{}");
        release.expect(&name, Progressing, "Waiting");
    }
}

#[test]
fn repaired_objects_are_progressing_until_their_status_follows() {
    let mut release = Release::edited("HTTPRoute/web", "rules: [{backendRefs: [{name: absent, port: 80}]}]");
    release.edit("SecurityPolicy/login", MISSING_USERS);
    release.reconcile();
    release.edit("HTTPRoute/web", "rules: [{backendRefs: [{name: cart, port: 80}]}]");
    release.edit("SecurityPolicy/login", "basicAuth: null");
    release.expect("HTTPRoute/web", Progressing, "Waiting");
    release.expect("SecurityPolicy/login", Progressing, "generation 3");

    release.reconcile();
    release.expect("HTTPRoute/web", Healthy, "");
    release.expect("SecurityPolicy/login", Healthy, "");
}

#[test]
fn new_objects_without_a_status_are_progressing() {
    let release = Release::unreconciled();
    for name in ["Gateway/edge", "HTTPRoute/web", "SecurityPolicy/login"] {
        release.expect(name, Progressing, "Waiting for a status");
    }
}

#[test]
fn envoy_proxy_without_a_status_does_not_block_argo_cd() {
    let release = Release::unreconciled();
    let envoy_proxy = &release.objects["EnvoyProxy/proxies"];
    assert!(argo_cd(envoy_proxy).starts_with("STATUS: Healthy\n"));
    assert_eq!(flux(envoy_proxy), "Unknown");
}

#[test]
fn policy_with_a_missing_secret_degrades_itself_and_its_route() {
    let release = Release::edited("SecurityPolicy/login", MISSING_USERS);
    release.expect("SecurityPolicy/login", Degraded, "shop/absent");
    let message =
        "Rules [0, 1] return 500, because a setting can't be enforced. See the status of SecurityPolicy shop/login";
    release.expect("HTTPRoute/web", Degraded, message);
    release.expect("GRPCRoute/rpc", Healthy, "");
    let route_status = release.objects["HTTPRoute/web"]["status"].to_string();
    assert!(!route_status.contains("absent"), "{route_status}");
}

#[test]
fn broken_policy_of_a_gateway_degrades_the_routes_below_it() {
    let on_gateway = "targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]";
    let release = Release::edited("SecurityPolicy/login", &format!("{on_gateway}\n{MISSING_USERS}"));
    release.expect("GRPCRoute/rpc", Degraded, "SecurityPolicy shop/login");
}

#[test]
fn broken_client_traffic_policy_degrades_itself_and_only_the_routes_that_it_closes() {
    let release = Release::edited("ClientTrafficPolicy/clients", MISSING_CLIENT_CA);
    release.expect("ClientTrafficPolicy/clients", Degraded, "Accepted=False");
    release.expect("HTTPRoute/web", Degraded, "ClientTrafficPolicy shop/clients");
    release.expect("TCPRoute/database", Healthy, "");
}

#[test]
fn tcp_route_that_a_policy_closes_is_degraded() {
    let on_route = "targetRefs: [{group: gateway.networking.k8s.io, kind: TCPRoute, name: database}]";
    let release = Release::edited("SecurityPolicy/login", &format!("{on_route}\n{MISSING_USERS}"));
    release.expect("TCPRoute/database", Degraded, "The route forwards nothing");
}

#[test]
fn broken_backend_traffic_policy_degrades_itself_and_a_route() {
    let missing_body = "responseOverride: [{match: {statusCodes: [{type: Value, value: 404}]}, \
        response: {body: {type: ValueRef, valueRef: {group: '', kind: ConfigMap, name: absent}}}}]";
    let release = Release::edited("BackendTrafficPolicy/defaults", missing_body);
    release.expect("BackendTrafficPolicy/defaults", Degraded, "absent");
    release.expect("HTTPRoute/web", Degraded, "BackendTrafficPolicy shop/defaults");
}

#[test]
fn invalid_lua_degrades_its_policy_and_the_route() {
    let release = Release::edited(
        "EnvoyExtensionPolicy/script",
        "lua: [{type: Inline, inline: 'function ('}]",
    );
    release.expect("EnvoyExtensionPolicy/script", Degraded, "Accepted=False");
    release.expect("HTTPRoute/web", Degraded, "EnvoyExtensionPolicy shop/script");
}

#[test]
fn backend_tls_policy_without_its_ca_degrades_itself_and_the_route() {
    let missing_ca =
        "validation: {hostname: a.example.com, caCertificateRefs: [{group: '', kind: ConfigMap, name: absent}]}";
    let release = Release::edited("BackendTLSPolicy/vault", missing_ca);
    release.expect("BackendTLSPolicy/vault", Degraded, "absent");
    release.expect("HTTPRoute/web", Degraded, "");
}

#[test]
fn patch_that_does_not_apply_is_degraded() {
    let patches = "jsonPatches: [{type: type.googleapis.com/envoy.config.listener.v3.Listener, name: absent, \
        operation: {op: remove, path: /address}}]";
    let release = Release::edited("EnvoyPatchPolicy/buffers", patches);
    release.expect("EnvoyPatchPolicy/buffers", Degraded, "Programmed=False");
    release.expect("Gateway/edge", Degraded, "EnvoyPatchPolicy shop/buffers is not applied");
    release.expect(
        "HTTPRoute/web",
        Degraded,
        "EnvoyPatchPolicy shop/buffers is not applied",
    );
}

#[test]
fn policy_that_waits_for_oidc_discovery_and_its_route_are_progressing() {
    let mut release = Release::healthy();
    release.apply(
        "{apiVersion: v1, kind: Secret, metadata: {name: client, namespace: shop}, data: {client-secret: c2VjcmV0}}",
    );
    let oidc = "oidc: {provider: {issuer: 'https://login.example.com'}, clientID: shop, clientSecret: {name: client}}";
    release.edit("SecurityPolicy/login", oidc);
    release.reconcile();
    release.expect("SecurityPolicy/login", Progressing, "Accepted=Unknown");
    release.expect("HTTPRoute/web", Progressing, "PoliciesEnforced=Unknown");
}

#[test]
fn overridden_policy_is_healthy() {
    let mut release = Release::healthy();
    release.apply(
        "{apiVersion: gateway.envoyproxy.io/v1alpha1, kind: BackendTrafficPolicy, metadata: {name: own, namespace: shop},
          spec: {targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: web}], retry: {numRetries: 1}}}",
    );
    release.reconcile();
    release.expect_healthy_despite("BackendTrafficPolicy/defaults", "Overridden");
}

#[test]
fn policy_with_a_warning_is_healthy() {
    let deprecated = "{targetRefs: null, targetRef: {group: gateway.networking.k8s.io, kind: HTTPRoute, name: web}}";
    let release = Release::edited("SecurityPolicy/login", deprecated);
    release.expect_healthy_despite("SecurityPolicy/login", "Warning");
}

#[test]
fn policy_whose_target_is_missing_is_progressing_with_that_hint() {
    let target = "targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: absent}]";
    let release = Release::edited("SecurityPolicy/login", target);
    release.expect("SecurityPolicy/login", Progressing, "None comes unless the target");
}

#[test]
fn route_of_each_kind_with_a_missing_backend_is_degraded() {
    let mut release = Release::healthy();
    let mut routes = release.names_with_status();
    routes.retain(|name| name.contains("Route/"));
    for route in &routes {
        release.edit(route, "rules: [{backendRefs: [{name: absent, port: 80}]}]");
    }
    release.reconcile();
    for route in &routes {
        release.expect(route, Degraded, "ResolvedRefs=False");
    }
}

#[test]
fn route_with_one_dropped_rule_is_degraded() {
    let rules = "rules: [{backendRefs: [{name: cart, port: 80}]}, \
        {matches: [{path: {type: RegularExpression, value: '/('}}], backendRefs: [{name: cart, port: 80}]}]";
    let release = Release::edited("HTTPRoute/web", rules);
    release.expect("HTTPRoute/web", Degraded, "PartiallyInvalid=True");
}

#[test]
fn route_whose_backend_has_no_ready_endpoint_is_progressing() {
    let release = Release::edited("HTTPRoute/web", "rules: [{backendRefs: [{name: starting, port: 80}]}]");
    release.expect("HTTPRoute/web", Progressing, "BackendsAvailable=False");
}

#[test]
fn route_with_an_idle_canary_of_weight_0_is_healthy() {
    let rules = "rules: [{backendRefs: [{name: cart, port: 80}, {name: starting, port: 80, weight: 0}]}]";
    Release::edited("HTTPRoute/web", rules).expect("HTTPRoute/web", Healthy, "");
}

#[test]
fn route_with_one_missing_parent_is_progressing_and_names_it() {
    let release = Release::edited("HTTPRoute/web", "parentRefs: [{name: edge}, {name: absent}]");
    release.expect("HTTPRoute/web", Progressing, "Gateway shop/absent: Waiting");
}

#[test]
fn route_that_one_parent_rejects_is_degraded_while_another_has_no_status() {
    let parents = "parentRefs: [{name: absent}, {name: edge, sectionName: tcp}]";
    Release::edited("HTTPRoute/web", parents).expect("HTTPRoute/web", Degraded, "Accepted=False");
}

#[test]
fn route_with_the_leftover_entry_of_another_controller_is_healthy() {
    let mut release = Release::edited("HTTPRoute/web", "parentRefs: [{name: edge, sectionName: tcp}]");
    let route = release.objects.get_mut("HTTPRoute/web").unwrap();
    route["status"]["parents"][0]["controllerName"] = "example.com/other".into();
    release.edit("HTTPRoute/web", "parentRefs: [{name: edge, sectionName: http}]");
    release.reconcile();
    let parents = release.objects["HTTPRoute/web"]["status"]["parents"].as_array();
    assert_eq!(parents.unwrap().len(), 2);
    release.expect("HTTPRoute/web", Healthy, "");
}

#[test]
fn gateway_and_listener_set_with_one_broken_listener_are_degraded() {
    let listeners = |port: u16| {
        format!(
            "listeners: [{{name: http, protocol: HTTP, port: {port}}}, \
             {{name: https, protocol: HTTPS, port: 1{port}, tls: {{certificateRefs: [{{name: malformed}}]}}}}, \
             {{name: pending, protocol: HTTPS, port: 2{port}, tls: {{certificateRefs: [{{name: absent}}]}}}}]"
        )
    };
    let mut release = Release::healthy();
    release.apply(
        "{apiVersion: v1, kind: Secret, metadata: {name: malformed, namespace: shop}, type: kubernetes.io/tls,
          stringData: {tls.crt: a, tls.key: b}}",
    );
    release.edit("Gateway/edge", &listeners(8080));
    release.edit("ListenerSet/secure", &listeners(9090));
    release.reconcile();
    release.expect("Gateway/edge", Degraded, "Listener https: ResolvedRefs=False");
    release.expect("ListenerSet/secure", Degraded, "Listener https: ResolvedRefs=False");
}

#[test]
fn listener_whose_certificate_is_not_issued_yet_is_progressing_and_degrades_nothing() {
    for certificates in ["[{name: absent}]", "[{name: tls}, {name: absent}]"] {
        let only_listener = |port: u16| {
            format!(
                "listeners: [{{name: http, protocol: HTTPS, port: {port}, tls: {{certificateRefs: {certificates}}}}}]"
            )
        };
        let mut release = Release::healthy();
        // A patch for a listener that isn't served is an error of its own.
        release.objects.remove("EnvoyPatchPolicy/buffers");
        release.edit("Gateway/edge", &only_listener(8443));
        release.edit("ListenerSet/secure", &only_listener(9443));
        release.edit("HTTPRoute/web", "parentRefs: [{name: edge}]");
        release.reconcile();
        release.expect("Gateway/edge", Progressing, "no Secret shop/absent");
        release.expect("ListenerSet/secure", Progressing, "no Secret shop/absent");
        for name in ["HTTPRoute/web", "SecurityPolicy/login", "ClientTrafficPolicy/clients"] {
            release.expect(name, Healthy, "");
        }
    }
}

/// A release whose `HTTPRoute/web` has `parent`, and an entry of another controller without `observedGeneration`.
fn with_foreign_route(parent: &Value, reported: &Value, conditions: &[(&str, &str)]) -> Release {
    let mut release = Release::unreconciled();
    release.edit("HTTPRoute/web", &format!("parentRefs: [{parent}]"));
    let mut written = Vec::new();
    for (kind, status) in conditions {
        written.push(json!({"type": kind, "status": status, "reason": kind}));
    }
    let entry = json!({"controllerName": "example.com/other", "parentRef": reported, "conditions": written});
    release.objects.get_mut("HTTPRoute/web").expect("the route")["status"] = json!({"parents": [entry]});
    release
}

#[test]
fn route_of_a_mesh_is_healthy_without_a_generation_in_its_status_and_without_a_status() {
    let service = json!({"group": "core", "kind": "Service", "name": "cart", "port": 80});
    with_foreign_route(&service, &service, &[("Accepted", "True")]).expect("HTTPRoute/web", Healthy, "");

    let mut release = Release::unreconciled();
    release.edit("HTTPRoute/web", &format!("parentRefs: [{service}]"));
    release.expect("HTTPRoute/web", Healthy, "No parent is a Gateway");
}

#[test]
fn route_of_another_controller_is_degraded_only_if_a_current_parent_rejects_it() {
    let parent = json!({"name": "other"});
    let with_section = json!({"name": "other", "namespace": "shop", "sectionName": "http"});
    let notes = [
        ("Accepted", "True"),
        ("Programmed", "False"),
        ("PartiallyInvalid", "True"),
    ];
    with_foreign_route(&parent, &with_section, &notes).expect("HTTPRoute/web", Healthy, "");

    let mut rejected = with_foreign_route(&parent, &parent, &[("Accepted", "False")]);
    rejected.expect("HTTPRoute/web", Degraded, "Accepted=False");
    rejected.edit("HTTPRoute/web", "parentRefs: [{name: edge, sectionName: http}]");
    rejected.reconcile();
    rejected.expect("HTTPRoute/web", Healthy, "");
}

#[test]
fn gateway_with_the_default_status_of_its_crd_is_progressing() {
    let mut release = Release::unreconciled();
    let pending = json!({"type": "Accepted", "status": "Unknown", "reason": "Pending"});
    release.objects.get_mut("Gateway/edge").unwrap()["status"] = json!({"conditions": [pending]});
    release.expect("Gateway/edge", Progressing, "Accepted=Unknown");
}

#[test]
fn route_without_endpoints_does_not_block_a_sync_if_it_has_the_annotation_of_argo_cd() {
    let release = Release::edited("HTTPRoute/web", "rules: [{backendRefs: [{name: starting, port: 80}]}]");
    let mut route = release.objects["HTTPRoute/web"].clone();
    for (value, expected) in [("true", "STATUS: Healthy"), ("false", "STATUS: Progressing")] {
        route["metadata"]["annotations"] = json!({"argocd.argoproj.io/ignore-healthcheck": value});
        assert!(argo_cd(&route).starts_with(expected), "{value}");
    }
}

#[test]
fn listener_set_with_a_conflict_is_degraded() {
    let release = Release::edited(
        "ListenerSet/secure",
        "listeners: [{name: http, protocol: HTTP, port: 5432}]",
    );
    release.expect("ListenerSet/secure", Degraded, "Conflicted=True");
}

#[test]
fn gateway_without_an_address_or_a_proxy_is_progressing() {
    let mut release = Release::healthy();
    release.fleet.workload = Some(LiveWorkload::default());
    release.reconcile();
    release.expect("Gateway/edge", Progressing, "No proxy is available yet");

    release.fleet.service = Some(LiveService::default());
    release.reconcile();
    release.expect("Gateway/edge", Progressing, "no address yet");

    release.edit("Gateway/edge", "addresses: [{value: 192.0.2.9}]");
    release.reconcile();
    release.expect("Gateway/edge", Progressing, "192.0.2.9");
}

#[test]
fn gateway_that_requests_a_hostname_is_degraded() {
    let release = Release::edited("Gateway/edge", "addresses: [{type: Hostname, value: edge.example.com}]");
    release.expect("Gateway/edge", Degraded, "Programmed=False");
}

#[test]
fn gateway_whose_service_is_refused_is_degraded() {
    let mut release = Release::healthy();
    release.fleet.problem = Some("the API server refused the Service".to_owned());
    release.reconcile();
    release.expect("Gateway/edge", Degraded, "InfrastructureApplied=False");
}

#[test]
fn invalid_envoy_proxy_degrades_itself_and_its_gateway() {
    let invalid_label = "provider: {type: Kubernetes, kubernetes: {envoyDeployment: {pod: {labels: {team: 'a b'}}}}}";
    let release = Release::edited("EnvoyProxy/proxies", invalid_label);
    release.expect("EnvoyProxy/proxies", Degraded, "Accepted=False");
    release.expect("Gateway/edge", Degraded, "Accepted=False");
}

#[test]
fn gateway_class_with_missing_parameters_is_degraded() {
    let parameters = "parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: absent, namespace: shop}";
    Release::edited("GatewayClass/eg", parameters).expect("GatewayClass/eg", Degraded, "Accepted=False");
}

#[test]
fn rejected_backend_is_degraded() {
    let release = Release::edited(
        "Backend/resolver",
        "endpoints: [{fqdn: {hostname: localhost, port: 53}}]",
    );
    release.expect("Backend/resolver", Degraded, "Invalid=False");
}
