//! Previews of manifests on top of a small cluster.

use gateway_resources::decode;

use super::report::{ChangeKind, FindingState, PreviewFinding};
use super::*;

const BEFORE: &str = r#"
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec: {gatewayClassName: eg, listeners: [{name: http, port: 80, protocol: HTTP}]}
---
apiVersion: v1
kind: Service
metadata: {name: cart, namespace: shop}
spec: {clusterIP: 10.96.0.1, ports: [{name: http, port: 80, targetPort: 8080}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart-1, namespace: shop, labels: {kubernetes.io/service-name: cart}}
addressType: IPv4
endpoints: [{addresses: [10.0.0.1]}]
ports: [{name: http, port: 8080}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: cart, namespace: shop, generation: 3, creationTimestamp: "2026-01-01T00:00:00Z"}
spec:
  parentRefs: [{name: edge}]
  hostnames: [shop.example.com]
  rules: [{backendRefs: [{name: cart, port: 80}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: broken, namespace: shop}
spec: {parentRefs: [{name: edge}], hostnames: [b.example.com], rules: [{backendRefs: [{name: gone, port: 80}]}]}
"#;

fn objects(text: &str) -> Vec<AnyObject> {
    let decoded = decode::applied("f", text);
    assert_eq!(decoded.errors, []);
    decoded.objects.into_iter().map(|found| found.object).collect()
}

fn preview_of(manifests: &str) -> Preview {
    let mut before: Resources = objects(BEFORE).into_iter().collect();
    before.set_now("2026-02-01T00:00:00Z".parse().unwrap());
    let applied = objects(manifests);
    let config = Config::default();
    let cold = preview(&before, &applied, &config, &VisibleObjects::Everything);
    // An agent's cache may be newer than the previewed objects.
    let mut cache = pipeline::Cache::default();
    pipeline::run(
        &overlay::apply_manifests(&before, &applied).resources,
        &config,
        &mut cache,
    );
    assert_eq!(
        preview_with(cache, &before, &applied, &config, &VisibleObjects::Everything),
        cold
    );
    cold
}

/// `GET http://…: before -> after`.
fn response_changes(preview: &Preview) -> Vec<String> {
    let changes = preview.requests.iter();
    changes
        .map(|change| {
            format!(
                "{}: {} -> {}",
                change.request, change.before.answer, change.after.answer
            )
        })
        .collect()
}

fn route(name: &str, host: &str, more: &str, backend: &str) -> String {
    format!(
        "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {{name: {name}, namespace: shop}}\n\
         spec:\n  parentRefs: [{{name: edge}}]\n  hostnames: [{host}]\n  rules: [{{{more}backendRefs: [{{name: {backend}, port: 80}}]}}]\n"
    )
}

#[test]
fn preview_of_an_unchanged_route_has_no_changes() {
    let preview = preview_of(&route("cart", "shop.example.com", "", "cart"));
    assert_eq!(
        preview.objects[0].change,
        ChangeKind::Unchanged,
        "{:#?}",
        preview.objects
    );
    assert_eq!(preview.objects[0].object.generation, Some(3));
    assert_eq!(
        (preview.statuses, preview.resources, preview.requests),
        (vec![], vec![], vec![])
    );
    assert!(
        preview
            .findings
            .iter()
            .all(|judged| judged.state == FindingState::Unchanged)
    );
    assert!(!preview.findings.is_empty(), "that of the broken Route");
}

#[test]
fn missing_backend_shows_in_findings_statuses_requests_and_resources() {
    let preview = preview_of(&route("cart", "shop.example.com", "", "card"));
    assert!(preview.is_worse());
    let [object] = preview.objects.as_slice() else {
        panic!("{:#?}", preview.objects)
    };
    let paths: Vec<&str> = object.fields.iter().map(|field| field.path.as_str()).collect();
    assert_eq!(
        paths,
        ["spec.rules[0].backendRefs[cart]", "spec.rules[0].backendRefs[card]"]
    );
    let PreviewFinding { state, finding, .. } = preview.findings.first().unwrap();
    assert_eq!(
        (*state, &*finding.code, finding.object.name.as_str()),
        (FindingState::New, "EGX-2201", "cart")
    );
    let status = preview
        .statuses
        .iter()
        .find(|status| status.condition == "ResolvedRefs")
        .unwrap();
    assert!(status.place.ends_with("edge"), "{status:?}");
    assert_eq!(status.after.as_deref(), Some("False (BackendNotFound)"));
    let [answer] = response_changes(&preview).try_into().unwrap();
    assert!(
        answer.starts_with("GET http://shop.example.com/: the response of Service shop/cart:80 -> 500"),
        "{answer}"
    );
    let gone = preview
        .resources
        .iter()
        .find(|change| change.r#type == "cluster")
        .unwrap();
    assert_eq!(
        (gone.change, gone.name.as_str()),
        (ChangeKind::Removed, "httproute/shop/cart/rule/0")
    );
}

#[test]
fn new_route_takes_requests_only_if_its_match_is_more_specific() {
    let path = "matches: [{path: {type: PathPrefix, value: /api}}], ";
    let service =
        "---\napiVersion: v1\nkind: Service\nmetadata: {name: api, namespace: shop}\nspec: {ports: [{port: 80}]}\n";
    let preview = preview_of(&(route("api", "shop.example.com", path, "api") + service));
    assert_eq!(
        response_changes(&preview),
        [
            "GET http://shop.example.com/api: the response of Service shop/cart:80 -> the response of Service shop/api:80"
        ]
    );
    assert!(!preview.is_worse(), "{:#?}", preview.findings);
    assert_eq!(preview.assumed, ["the pods of the new Service shop/api will be ready"]);
    // The older one keeps them.
    let preview = preview_of(&route("another", "shop.example.com", "", "gone"));
    assert_eq!(response_changes(&preview), [""; 0]);
}

#[test]
fn corrected_finding_is_fixed_and_suppressed_finding_stays_listed() {
    let mut preview = preview_of(&route("broken", "b.example.com", "", "cart"));
    assert!(
        preview.findings.iter().all(|found| found.state == FindingState::Fixed),
        "{:#?}",
        preview.findings
    );
    preview = preview_of(&route("cart", "shop.example.com", "", "card"));
    let count = preview.findings.len();
    preview.suppress(&["egx-2201".to_owned()]);
    assert_eq!(preview.findings.len(), count);
    assert!(
        preview
            .findings
            .iter()
            .filter(|found| found.finding.code == "EGX-2201")
            .all(|found| found.suppressed.is_some())
    );
    let annotated = route("cart", "shop.example.com", "", "card").replace(
        "namespace: shop}",
        "namespace: shop, annotations: {explain.kubectl-gateway.io/suppress: 'EGX-1, EGX-2201'}}",
    );
    let of_cart = preview_of(&annotated)
        .findings
        .into_iter()
        .find(|found| found.finding.object.name == "cart")
        .unwrap();
    assert_eq!(of_cart.suppressed, Some(report::Suppression::Annotation));
}

#[test]
fn service_manifest_without_cluster_ip_is_unchanged() {
    let service = "apiVersion: v1\nkind: Service\nmetadata: {name: cart, namespace: shop}\n\
                   spec: {ports: [{name: http, port: 80, targetPort: 8080}]}\n";
    assert_eq!(preview_of(service).objects[0].change, ChangeKind::Unchanged);
}

#[test]
fn preview_of_a_changed_secret_contains_no_secret_value() {
    let secret = |word: &str| {
        format!(
            "apiVersion: v1\nkind: Secret\nmetadata: {{name: users, namespace: shop}}\nstringData: {{.htpasswd: '{word}'}}\n---\n"
        )
    };
    let policy = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: SecurityPolicy\nmetadata: {name: p, namespace: shop}\n\
                  spec:\n  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart}]\n  \
                  basicAuth: {users: {name: users}}\n";
    let mut before: Resources = objects(BEFORE).into_iter().collect();
    let [old, new] =
        ["0DPiKuNIrrVmD8IUCuw1hQxNqZc=", "ZlzQ8fbFZCyEXeL5BnVHh0ZHNKA="].map(|hash| format!("joe:{{SHA}}{hash}"));
    for object in objects(&(secret(&old) + policy)) {
        before.insert(object);
    }
    let preview = preview(
        &before,
        &objects(&secret(&new)),
        &Config::default(),
        &VisibleObjects::Everything,
    );
    assert_eq!(preview.objects[0].change, ChangeKind::Changed);
    assert!(!preview.resources.is_empty());
    let json = serde_json::to_string(&preview).unwrap();
    assert!(
        !json.contains("SHA") && !json.contains("joe") && !json.contains("0DPi") && !json.contains("ZlzQ"),
        "{json}"
    );
}

/// The code and cause of each new finding, if the agent serves `existing` with its default flags.
fn new_findings_of_agent(existing: &str, manifests: &str) -> Vec<String> {
    let mut before: Resources = objects(&format!("{BEFORE}---\n{existing}")).into_iter().collect();
    before.set_runtime_flags(Arc::default());
    let config = Config {
        envoy_patch_policy_enabled: true,
        ..Config::default()
    };
    let mut findings = preview(&before, &objects(manifests), &config, &VisibleObjects::Everything).findings;
    findings.retain(|judged| judged.state == FindingState::New);
    let texts = findings
        .iter()
        .map(|PreviewFinding { finding, .. }| format!("{} {}", finding.code, finding.cause));
    texts.collect()
}

#[test]
fn preview_of_a_patch_announces_the_end_of_the_slots_only_if_it_reaches_a_filter() {
    let patch = |operation: &str| {
        format!(
            "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyPatchPolicy\nmetadata: {{name: own, namespace: shop}}\n\
             spec: {{targetRef: {{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}, type: JSONPatch, jsonPatches: \
             [{{type: type.googleapis.com/envoy.config.route.v3.RouteConfiguration, name: shop/edge/http, operation: {operation}}}]}}"
        )
    };
    let header = patch("{op: add, path: /response_headers_to_remove, value: [cors]}");
    assert_eq!(new_findings_of_agent("", &header), [""; 0]);

    let cors = patch("{op: add, path: /virtual_hosts/0/cors, value: {max_age: '1'}}");
    let findings = new_findings_of_agent("", &cors).join("\n");
    assert!(
        findings.contains("EGX-2289 Envoy will drain listener http"),
        "{findings}"
    );
    let ended = "EGX-2293 the Gateway loses its filter slots, because spec.jsonPatches[0] of EnvoyPatchPolicy shop/own";
    assert!(findings.contains(ended), "{findings}");
    assert_eq!(new_findings_of_agent(&cors, &cors), [""; 0]);
}

#[test]
fn preview_of_another_cluster_for_a_processor_announces_cut_streams_only_if_they_need_it() {
    let policy = |settings: &str| {
        format!(
            "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyExtensionPolicy\nmetadata: {{name: own, namespace: shop}}\n\
             spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart}}], \
             extProc: [{{backendRefs: [{{name: cart, port: 80}}], {settings}}}]}}"
        )
    };
    let streamed = "processingMode: {response: {body: Streamed}}";
    let breaker = "backendSettings: {circuitBreaker: {maxConnections: 7}}";
    for (mode, change, is_cut) in [
        (streamed, breaker, true),
        (streamed, "messageTimeout: 3s", false),
        (&format!("{streamed}, failOpen: true"), breaker, false),
        ("processingMode: {response: {}}", breaker, false),
    ] {
        let findings = new_findings_of_agent(&policy(mode), &policy(&format!("{mode}, {change}")));
        assert_eq!(findings.len(), usize::from(is_cut), "{mode}, {change}: {findings:?}");
        for finding in findings {
            assert!(
                finding.ends_with("cuts the open streams of HTTPRoute shop/cart"),
                "{finding}"
            );
        }
    }
}
